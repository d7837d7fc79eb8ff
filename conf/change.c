/*
 * Two configurations of one node: what differs, how that takes effect, and the taking over of what can
 * change while failoverd runs.
 */
#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "conf/internal.h"
#include "conf/options.h"
#include "election/base/memory.h"
#include "election/base/words.h"

enum {
        VALUE_SHOWN_MAX = 80, /* characters of a value in a sentence */
};

/* What to type, for all but a reload. */
static const char *const advices[EFFECTS] = {
        [BY_RESTART] = "systemctl restart failoverd",
        [BY_STANDBY] = ("systemctl restart failoverd, while another member is the master "
                        "(failoverctl switchover)"),
        [BY_ALL] = "systemctl restart failoverd on all members, one at a time",
        [BY_STOP] =
                ("systemctl restart failoverd if the database already uses the new value; otherwise "
                 "stop failoverd and the database on all members, then start failoverd again"),
        [BY_MEMBER] = "failoverctl member update",
};

/* Two blocks that are the same one, before and now. */
struct pair {
        const struct conf *now, *next;
        const void *a, *b; /* their structures */
        const struct conf_section *section; /* NULL: the files as a whole */
        char where[CONF_CHANGE_SIZE]; /* "service "orders"" */
        struct conf_changes *changes;
};

/* How a reload treats the blocks of one kind inside the block around them. */
struct block_rule {
        const char *section;
        void (*compare)(const struct pair *outer, const struct conf_section *section);
        void (*take)(const struct conf_section *section, void *now, void *next);
};

static void compare_block(const struct pair *p);
static void take_block(const struct conf_section *section, void *now, void *next);

void conf_changes_done(struct conf_changes *c)
{
        free(c->list);
        *c = (struct conf_changes){ 0 };
}

__attribute__((format(printf, 3, 4))) static void add(struct conf_changes *c,
                                                      enum conf_effect effect, const char *format,
                                                      ...)
{
        struct conf_change *change;
        va_list ap;

        MUST_GROW(c->list, c->n, c->n_max);
        change = &c->list[c->n++];
        *change = (struct conf_change){ .is_taken = effect == BY_RELOAD,
                                        .needs = conf_effects[effect] };
        if (advices[effect])
                (void)snprintf(change->advice, sizeof(change->advice), "%s",
                               advices[effect]); /* fits */
        va_start(ap, format);
        (void)vsnprintf(change->text, sizeof(change->text), format, ap); /* may be cut */
        va_end(ap);
}

/* --- Comparing */

/* Who may hold a service is the same as long as nobody is named. */
static bool is_left_open(const struct conf_option *o, const void *object)
{
        return !o->type->parse && !((const struct conf_service *)object)->has_member_list;
}

static void compare_option(const struct pair *p, const struct conf_option *o,
                           enum conf_effect effect)
{
        _cleanup_(freep) char *a = conf_value_text(p->now, o, p->a);
        _cleanup_(freep) char *b = conf_value_text(p->next, o, p->b);
        bool was_open = is_left_open(o, p->a), is_open = is_left_open(o, p->b);

        if ((was_open && is_open) || (was_open == is_open && strcmp(a, b) == 0))
                return;
        if (o->is_secret || strlen(a) + strlen(b) > VALUE_SHOWN_MAX)
                add(p->changes, effect, "%s: %s has changed", p->where, o->key);
        else
                add(p->changes, effect, "%s: %s = %s instead of %s", p->where, o->key,
                    is_open ? o->computed : b, was_open ? o->computed : a);
}

static const char *title_of(const void *block)
{
        return *(char *const *)block;
}

static void *block_by_title(const struct conf_section *section, const void *parent,
                            const char *title)
{
        void *block;

        for (size_t i = 0; (block = conf_block_get(section, parent, i)); i++) {
                if (strcmp(title_of(block), title) == 0)
                        break;
        }
        return block;
}

static size_t count_blocks(const struct conf_section *section, const void *parent)
{
        size_t n = 0;

        while (conf_block_get(section, parent, n))
                n++;
        return n;
}

/* Whose blocks these are, for a sentence; "" if that goes without saying. */
static const char *owner_of(const struct pair *outer, const struct conf_section *section)
{
        if (section == conf_section_find("fence"))
                return "the cluster";
        return outer->section == conf_section_find("service") ? outer->where : "";
}

/* Either of @a and @b may be NULL; both, if the blocks have no titles. */
static struct pair inner_pair(const struct pair *outer, const struct conf_section *section,
                              const void *a, const void *b)
{
        const char *owner = owner_of(outer, section), *of = owner[0] ? " of " : "";
        struct pair p = *outer;

        p.section = section;
        p.a = a;
        p.b = b;
        if (section->is_titled && section->max > 1)
                words_print(p.where, sizeof(p.where), "%s \"%s\"%s%s", section->name,
                            title_of(a ? a : b), of, owner);
        else
                words_print(p.where, sizeof(p.where), "%s%s%s", section->name, of, owner);
        return p;
}

/* The first block with the first, and so on. Only a restart changes their number. */
static void compare_by_position(const struct pair *outer, const struct conf_section *section)
{
        size_t n_a = count_blocks(section, outer->a), n_b = count_blocks(section, outer->b);

        for (size_t i = 0; i < n_a || i < n_b; i++) {
                struct pair p = inner_pair(outer, section, conf_block_get(section, outer->a, i),
                                           conf_block_get(section, outer->b, i));

                if (n_a != n_b) {
                        add(p.changes, BY_RESTART, "%s was %s", p.where,
                            n_a < n_b ? "added" : "removed");
                        return;
                }
                compare_block(&p);
        }
}

/* Calls @compare once for each title in either configuration. Returns whether a block has moved. */
static bool each_title(const struct pair *outer, const struct conf_section *section,
                       void (*compare)(const struct pair *p))
{
        bool has_moved = false;
        const void *block;

        for (size_t i = 0; (block = conf_block_get(section, outer->a, i)); i++) {
                struct pair p = inner_pair(outer, section, block,
                                           block_by_title(section, outer->b, title_of(block)));

                has_moved |= p.b != conf_block_get(section, outer->b, i);
                compare(&p);
        }
        for (size_t i = 0; (block = conf_block_get(section, outer->b, i)); i++) {
                struct pair p = inner_pair(outer, section, NULL, block);

                if (!block_by_title(section, outer->a, title_of(block)))
                        compare(&p);
        }
        return has_moved;
}

/* Of a pair that may lack one side; a block comes or goes with @effect. */
static void compare_optional(const struct pair *p, enum conf_effect effect)
{
        if (p->a && p->b) {
                compare_block(p);
                return;
        }
        add(p->changes, effect, "%s was %s", p->where, p->a ? "removed" : "added");
        p->changes->list[p->changes->n - 1].drops_service = p->a && effect == BY_ALL;
}

static void compare_list_item(const struct pair *p)
{
        compare_optional(p, BY_RELOAD);
}

/* Blocks with titles that are used in the order of the files. */
static void compare_list(const struct pair *outer, const struct conf_section *section)
{
        const char *owner = owner_of(outer, section);
        size_t n_before = outer->changes->n;

        if (each_title(outer, section, compare_list_item) && outer->changes->n == n_before)
                add(outer->changes, BY_RELOAD, "the %ss%s%s were reordered", section->name,
                    owner[0] ? " of " : "", owner);
}

static void compare_service(const struct pair *p)
{
        compare_optional(p, BY_ALL);
        /* To a standby that still runs the service, a master without it has failed. */
        if (!p->b)
                words_print(
                        p->changes->list[p->changes->n - 1].advice, CONF_ADVICE_SIZE,
                        "systemctl restart failoverd on all members, this service's master last");
}

static void compare_services(const struct pair *outer, const struct conf_section *section)
{
        (void)each_title(outer, section, compare_service); /* they are sorted */
}

/*
 * The cluster has a list of its own, and what differs there is the business of conf_compare_members(). Of
 * ours the agents are told where the members are, and the pool is looked for at their ports.
 */
static void compare_member(const struct pair *p)
{
        const struct conf_member *m = p->a;

        if (!p->a || !p->b) {
                compare_optional(p, BY_RELOAD);
                return;
        }
        compare_option(p, conf_option_find("member", "address"), BY_RELOAD);
        compare_option(p, conf_option_find("member", "host_name"), BY_RELOAD);
        compare_option(p, conf_option_find("member", "site"), BY_RELOAD);
        compare_option(p, conf_option_find("member", "gossip_port"),
                       m->id == p->now->self ? BY_RESTART : BY_RELOAD);
}

static void compare_members(const struct pair *outer, const struct conf_section *section)
{
        (void)each_title(outer, section, compare_member); /* they are sorted */
}

static const struct conf_vip *find_vip(const struct conf_service *s, const struct conf_vip *like)
{
        for (size_t i = 0; i < s->n_vips; i++) {
                const struct conf_vip *vip = s->vips[i];

                if (address_equal(&vip->address, &like->address) && vip->prefix == like->prefix &&
                    strcmp(vip->interface, like->interface) == 0 &&
                    strcmp(vip->label, like->label) == 0)
                        return vip;
        }
        return NULL;
}

/* Those of @a that @b has not. */
static void add_extra_vips(const struct pair *p, const struct conf_service *a,
                           const struct conf_service *b, const char *verdict)
{
        char text[ADDRESS_SIZE];

        for (size_t i = 0; i < a->n_vips; i++) {
                const struct conf_vip *vip = a->vips[i];

                if (find_vip(b, vip))
                        continue;
                address_print(&vip->address, text, sizeof(text));
                add(p->changes, BY_RELOAD, "%s: vip %s/%u%s%s%s%s %s", p->where, text, vip->prefix,
                    vip->interface[0] ? " at " : "", vip->interface, vip->label[0] ? " as " : "",
                    vip->label, verdict);
        }
}

static void compare_vips(const struct pair *outer, const struct conf_section *section)
{
        const struct conf_service *a = outer->a, *b = outer->b;
        char text[ADDRESS_SIZE];

        add_extra_vips(outer, a, b, "was removed");
        add_extra_vips(outer, b, a, "was added");
        for (size_t i = 0; i < a->n_vips; i++) {
                struct pair p = inner_pair(outer, section, a->vips[i], find_vip(b, a->vips[i]));

                address_print(&a->vips[i]->address, text, sizeof(text));
                words_print(p.where, sizeof(p.where), "vip %s of %s", text, outer->where);
                if (p.b)
                        compare_block(&p);
        }
}

/* If the kind has changed, the old kind lists both its removal and the addition of the new one. */
static void compare_database(const struct pair *outer, const struct conf_section *section)
{
        const struct conf_service *a = outer->a, *b = outer->b;
        struct pair p = inner_pair(outer, section, conf_block_get(section, a, 0),
                                   conf_block_get(section, b, 0));
        bool is_replaced = section->is_database && a->database && b->database && !(p.a && p.b);

        if (p.a || (p.b && !is_replaced))
                compare_optional(&p, BY_ALL);
        if (p.a && is_replaced)
                add(p.changes, BY_ALL, "%s of %s was added", b->database->kind, outer->where);
}

/* --- Taking over: fields and blocks change places, so that each is released once */

static void take_by_position(const struct conf_section *section, void *now, void *next)
{
        size_t n = count_blocks(section, now);

        if (n != count_blocks(section, next))
                return;
        for (size_t i = 0; i < n; i++)
                take_block(section, conf_block_get(section, now, i),
                           conf_block_get(section, next, i));
}

static void take_by_title(const struct conf_section *section, void *now, void *next)
{
        void *a;

        for (size_t i = 0; (a = conf_block_get(section, now, i)); i++) {
                void *b = block_by_title(section, next, title_of(a));

                if (b)
                        take_block(section, a, b);
        }
}

static void take_list(const struct conf_section *section, void *now, void *next)
{
        char *a = now, *b = next;

        memory_swap(a + section->at, b + section->at, section->max * sizeof(void *));
        memory_swap(a + section->n_at, b + section->n_at, sizeof(size_t));
}

/* A member that has left the files too gets no service back if its name is used again. */
static void forget_absent(struct conf *now, const struct conf *next)
{
        for (size_t i = 0; i < now->n_services; i++)
                for (size_t k = 0; k < MEMBERS_MAX; k++)
                        if (!conf_member_by_name(next, now->services[i]->absent[k]))
                                now->services[i]->absent[k][0] = '\0';
}

/* Our own sockets stay where they are. */
static void take_members(struct conf *now, const struct conf *next)
{
        struct conf_member members[MEMBERS_MAX];
        size_t n = next->cluster.n_members;

        for (size_t i = 0; i < n; i++) {
                members[i] = *next->cluster.members[i];
                if (members[i].id == next->self)
                        members[i].gossip_port = conf_member_by_id(now, now->self)->gossip_port;
        }
        conf_adopt(now, members, n);
        forget_absent(now, next);
}

/* --- The two walks */

/* In the order in which changes are listed. A new plain block or database needs no row. */
/* clang-format off */
static const struct block_rule rules[] = {
        { NULL,            compare_by_position, take_by_position }, /* first: all that have no row */
        { "member",        compare_members,     NULL },             /* see take_members() */
        { "fence",         compare_list,        take_list },
        { "service",       compare_services,    take_by_title },
        { "check",         compare_list,        take_list },
        { "hook",          compare_list,        take_list },
        { "elastic_ip",    compare_by_position, take_by_position },
        { "vip",           compare_vips,        take_list },
        { "mysql_cluster", compare_database,    take_by_position },
        { "gossip",        compare_by_position, take_by_position },
        { "handler",       compare_list,        take_list },
        { NULL,            compare_database,    take_by_position }, /* last: the managed databases */
};
/* clang-format on */

enum { N_RULES = sizeof(rules) / sizeof(rules[0]) };

static const struct block_rule *rule_for(const struct conf_section *section)
{
        for (size_t i = 0; i < N_RULES; i++)
                if (rules[i].section && strcmp(rules[i].section, section->name) == 0)
                        return &rules[i];
        return &rules[section->is_database ? N_RULES - 1 : 0];
}

/* No reload adds or removes a database, so none may change the replication that follows from it. */
static bool follows_the_database(const struct conf_option *o, const void *now, const void *next)
{
        return o->type == &type_replication &&
               conf_service_can_be_synchronous(now) != conf_service_can_be_synchronous(next);
}

static void compare_block(const struct pair *p)
{
        for (const struct conf_option *o = NULL;
             p->section && (o = conf_option_next(p->section, o));)
                if (!follows_the_database(o, p->a, p->b))
                        compare_option(p, o, o->effect);
        for (const struct block_rule *rule = rules; rule < rules + N_RULES; rule++) {
                for (size_t i = 0; i < conf_n_sections; i++) {
                        const struct conf_section *inner = &conf_sections[i];

                        if (conf_section_is_inside(inner, p->section) && rule_for(inner) == rule)
                                rule->compare(p, inner);
                }
        }
}

static void take_option(const struct conf_option *o, void *now, void *next)
{
        memory_swap(conf_option_field(o, now), conf_option_field(o, next), o->type->size);
        if (o->type == &type_replication)
                ((struct conf_service *)now)->is_sync_by_default =
                        ((const struct conf_service *)next)->is_sync_by_default;
}

static void take_block(const struct conf_section *section, void *now, void *next)
{
        for (const struct conf_option *o = NULL; section && (o = conf_option_next(section, o));)
                if (o->effect == BY_RELOAD && !follows_the_database(o, now, next))
                        take_option(o, now, next);
        for (size_t i = 0; i < conf_n_sections; i++) {
                const struct conf_section *inner = &conf_sections[i];
                const struct block_rule *rule = rule_for(inner);

                if (conf_section_is_inside(inner, section) && rule->take)
                        rule->take(inner, now, next);
        }
}

static bool names_differ(const struct conf *a, const struct conf *b)
{
        return strcmp(a->node.name, b->node.name) != 0 ||
               strcmp(a->cluster.name, b->cluster.name) != 0;
}

bool conf_is_renamed(const struct conf *now, const struct conf *next)
{
        return names_differ(now, next) && strcmp(now->node.data_dir, next->node.data_dir) == 0;
}

int conf_compare(const struct conf *now, const struct conf *next, struct conf_changes *ret)
{
        const struct pair files = { .now = now, .next = next, .a = now, .b = next, .changes = ret };

        if (names_differ(now, next))
                return -EINVAL;
        compare_block(&files);
        return 0;
}

void conf_take(struct conf *now, struct conf *next)
{
        take_members(now, next);
        take_block(NULL, now, next);
}

/* --- The files against the cluster's own list of members */

/* What the files and the cluster's own list have in its place, as far as it is not the same. */
struct difference {
        char files[CONF_CHANGE_SIZE / 3], cluster[CONF_CHANGE_SIZE / 3];
        size_t n_files, n_cluster;
};

static size_t append(char *text, size_t n, const char *key, const char *value)
{
        const size_t size = CONF_CHANGE_SIZE / 3;
        int added = snprintf(text + n, size - n, "%s%s = %s", n > 0 ? ", " : "", key, value);

        return n + (size_t)added < size ? n + (size_t)added : size - 1;
}

static void note_difference(struct difference *d, const char *key, const char *files,
                            const char *cluster)
{
        if (strcmp(files, cluster) == 0)
                return;
        d->n_files = append(d->files, d->n_files, key, files);
        d->n_cluster = append(d->cluster, d->n_cluster, key, cluster);
}

static void note_ports(struct difference *d, const char *key, uint16_t files, uint16_t cluster)
{
        char a[8], b[8];

        (void)snprintf(a, sizeof(a), "%u", files); /* both fit */
        (void)snprintf(b, sizeof(b), "%u", cluster);
        note_difference(d, key, a, b);
}

/* failoverctl member update NAME ADDRESS, and where clients find it, if that is another, too. */
static void print_update(const struct conf_member *m, const struct conf_place *place,
                         char ret[static CONF_ADVICE_SIZE])
{
        const struct endpoint peer = { m->address, m->raft_port },
                              api = { m->address, m->api_port };
        char peer_text[ADDRESS_SIZE], api_text[ADDRESS_SIZE], now_text[ADDRESS_SIZE];
        bool is_api_same;

        endpoint_print(&peer, peer_text, sizeof(peer_text));
        endpoint_print(&api, api_text, sizeof(api_text));
        endpoint_print(&place->api, now_text, sizeof(now_text));
        is_api_same = strcmp(api_text, now_text) == 0;
        (void)snprintf(ret, CONF_ADVICE_SIZE, "failoverctl member update %s %s%s%s", m->name,
                       peer_text, is_api_same ? "" : " ", is_api_same ? "" : api_text); /* fits */
}

static void compare_place(const struct conf_member *m, const struct conf_place *place,
                          struct conf_changes *ret)
{
        struct difference d = { .n_files = 0 };
        char files[ADDRESS_SIZE], cluster[ADDRESS_SIZE];

        /* The files have one address for both, the list may have two. */
        if (!address_equal(&m->address, &place->api.address)) {
                address_print(&m->address, files, sizeof(files));
                address_print(&place->peer.address, cluster, sizeof(cluster));
                note_difference(&d, "address", files, cluster);
        }
        note_ports(&d, "raft_port", m->raft_port, place->peer.port);
        note_ports(&d, "api_port", m->api_port, place->api.port);
        if (d.n_files == 0)
                return;
        add(ret, BY_MEMBER, "member \"%s\": %s in the files, but %s in the cluster's own list",
            m->name, d.files, d.cluster);
        print_update(m, place, ret->list[ret->n - 1].advice);
}

static void compare_role(const struct conf_member *m, const struct conf_place *place,
                         struct conf_changes *ret)
{
        static const char *const roles[] = {
                [CONF_MEMBER] = "member", [CONF_WITNESS] = "witness", [CONF_OBSERVER] = "observer"
        };
        const char *role = roles[m->role];
        struct conf_change *change;

        if (!place->role[0] || strcmp(role, place->role) == 0)
                return;
        add(ret, BY_MEMBER,
            "member \"%s\": role = %s in the files, but role = %s in the cluster's own list",
            m->name, role, place->role);
        change = &ret->list[ret->n - 1];
        if (m->role == CONF_MEMBER && strcmp(place->role, roles[CONF_OBSERVER]) == 0)
                (void)snprintf(change->advice, sizeof(change->advice),
                               "failoverctl member promote %s", m->name); /* fits */
        else
                (void)snprintf(change->advice, sizeof(change->advice),
                               "failoverctl member remove %s, then add it as a new member",
                               m->name); /* fits */
}

void conf_compare_members(const struct conf *conf, const struct conf_place *places, size_t n,
                          struct conf_changes *ret)
{
        for (size_t i = 0; i < n; i++) {
                const struct conf_member *m = conf_member_by_name(conf, places[i].name);
                struct conf_member located;

                if (!m)
                        continue;
                located = *m;
                if (m->address.family == AF_UNSPEC)
                        located.address = places[i].api.address;
                compare_place(&located, &places[i], ret);
                compare_role(m, &places[i], ret);
        }
}
