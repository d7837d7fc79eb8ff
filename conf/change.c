/*
 * Two configurations of one node: what differs, how that takes effect, and the taking over of what can
 * change while failoverd runs.
 */
#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "conf/complaint.h"
#include "conf/options.h"
#include "election/base/memory.h"
#include "election/base/words.h"

enum {
        VALUE_SHOWN_MAX = 80, /* characters of a value in a sentence */
        WHERE_SIZE = 2 * NAME_SIZE + 32,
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
        const char *where; /* "service "orders"" */
        struct conf_changes *changes;
};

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
        *change = (struct conf_change){ .is_taken = effect == BY_RELOAD };
        if (advices[effect])
                (void)snprintf(change->advice, sizeof(change->advice), "%s",
                               advices[effect]); /* fits */
        va_start(ap, format);
        (void)vsnprintf(change->text, sizeof(change->text), format, ap); /* may be cut */
        va_end(ap);
}

/* Options. */

static char *print_value(const struct conf *conf, const struct conf_option *o, const void *object)
{
        char *text = NULL;
        size_t n = 0;
        FILE *file = open_memstream(&text, &n);

        assert(file); /* fails only without memory */
        conf_print_value(conf, o, object, file);
        (void)fclose(file); /* as above */
        assert(text);
        return text;
}

/* Who may hold a service is the same as long as nobody is named. */
static bool is_left_open(const struct conf_option *o, const void *object)
{
        return !o->type->parse && !((const struct conf_service *)object)->has_member_list;
}

static void compare_option(const struct pair *p, const struct conf_option *o,
                           enum conf_effect effect)
{
        _cleanup_(freep) char *a = print_value(p->now, o, p->a);
        _cleanup_(freep) char *b = print_value(p->next, o, p->b);
        bool was_open = is_left_open(o, p->a), is_open = is_left_open(o, p->b);

        if ((was_open && is_open) || (was_open == is_open && strcmp(a, b) == 0))
                return;
        if (o->is_secret || strlen(a) + strlen(b) > VALUE_SHOWN_MAX)
                add(p->changes, effect, "%s: %s has changed", p->where, o->key);
        else
                add(p->changes, effect, "%s: %s = %s instead of %s", p->where, o->key,
                    is_open ? o->computed : b, was_open ? o->computed : a);
}

static void compare_options(const struct pair *p, const char *section)
{
        for (const struct conf_option *o = NULL;
             (o = conf_option_next(conf_section_find(section), o));)
                compare_option(p, o, o->effect);
}

/* Blocks. */

static bool same_vip(const struct conf_vip *a, const struct conf_vip *b)
{
        return address_equal(&a->address, &b->address) && a->prefix == b->prefix &&
               strcmp(a->interface, b->interface) == 0 && strcmp(a->label, b->label) == 0;
}

static bool has_vip(const struct conf_service *s, const struct conf_vip *vip)
{
        for (size_t i = 0; i < s->n_vips; i++) {
                if (same_vip(s->vips[i], vip))
                        return true;
        }
        return false;
}

/* Those of @a that @b has not. */
static void compare_vips(const struct pair *p, const struct conf_service *a,
                         const struct conf_service *b, const char *verdict)
{
        char text[ADDRESS_SIZE];

        for (size_t i = 0; i < a->n_vips; i++) {
                const struct conf_vip *vip = a->vips[i];

                if (has_vip(b, vip))
                        continue;
                address_print(&vip->address, text, sizeof(text));
                add(p->changes, BY_RELOAD, "%s: vip %s/%u%s%s%s%s %s", p->where, text, vip->prefix,
                    vip->interface[0] ? " at " : "", vip->interface, vip->label[0] ? " as " : "",
                    vip->label, verdict);
        }
}

/* Of the addresses that stay. */
static void compare_routing(const struct pair *of_service, const struct conf_service *a,
                            const struct conf_service *b)
{
        char where[WHERE_SIZE + 2 * ADDRESS_SIZE], text[ADDRESS_SIZE];
        struct pair p = *of_service;

        p.where = where;
        for (size_t i = 0; i < a->n_vips; i++) {
                address_print(&a->vips[i]->address, text, sizeof(text));
                (void)snprintf(where, sizeof(where), "vip %s of %s", text, of_service->where);
                for (size_t k = 0; k < b->n_vips; k++) {
                        if (!same_vip(a->vips[i], b->vips[k]))
                                continue;
                        p.a = a->vips[i];
                        p.b = b->vips[k];
                        compare_option(&p, conf_option_find("vip", "routes"), BY_RELOAD);
                        compare_option(&p, conf_option_find("vip", "rules"), BY_RELOAD);
                }
        }
}

static void compare_elastic_ips(const struct pair *of_service, const struct conf_service *a,
                                const struct conf_service *b)
{
        char where[WHERE_SIZE + NAME_SIZE];
        struct pair p = *of_service;

        (void)snprintf(where, sizeof(where), "elastic_ip of %s", of_service->where); /* fits */
        p.where = where;
        if (a->n_elastic_ips != b->n_elastic_ips) {
                add(p.changes, BY_RESTART, "%s was %s", where,
                    a->n_elastic_ips < b->n_elastic_ips ? "added" : "removed");
                return;
        }
        for (size_t i = 0; i < a->n_elastic_ips; i++) {
                p.a = a->elastic_ips[i];
                p.b = b->elastic_ips[i];
                compare_options(&p, "elastic_ip");
        }
}

static bool same_kind(const struct conf_database *a, const struct conf_database *b)
{
        return a && b && strcmp(a->kind, b->kind) == 0;
}

static void compare_databases(const struct pair *of_service, const struct conf_database *a,
                              const struct conf_database *b)
{
        struct pair p = *of_service;
        char where[WHERE_SIZE + NAME_SIZE];

        p.a = a;
        p.b = b;
        p.where = where;
        if (same_kind(a, b)) {
                (void)snprintf(where, sizeof(where), "%s of %s", a->kind,
                               of_service->where); /* fits */
                compare_options(&p, a->kind);
                return;
        }
        if (a)
                add(p.changes, BY_ALL, "%s of %s was removed", a->kind, of_service->where);
        if (b)
                add(p.changes, BY_ALL, "%s of %s was added", b->kind, of_service->where);
}

static const char *title_of(const void *block)
{
        return *(char *const *)block;
}

static const void *block_by_title(const struct conf_section *section, const void *parent,
                                  const char *title)
{
        const void *block;

        for (size_t i = 0; (block = conf_block_get(section, parent, i)); i++) {
                if (strcmp(title_of(block), title) == 0)
                        break;
        }
        return block;
}

/* The blocks of a @kind with titles inside of a pair; a reload takes them as a whole. */
static void compare_titled(const struct pair *outer, const char *kind)
{
        const struct conf_section *section = conf_section_find(kind);
        size_t n_before = outer->changes->n;
        char where[2 * WHERE_SIZE];
        bool has_moved = false;
        struct pair p = *outer;

        p.where = where;
        for (size_t i = 0; (p.a = conf_block_get(section, outer->a, i)); i++) {
                /* fits */
                (void)snprintf(where, sizeof(where), "%s \"%s\" of %s", kind, title_of(p.a),
                               outer->where);
                p.b = block_by_title(section, outer->b, title_of(p.a));
                has_moved |= p.b != conf_block_get(section, outer->b, i);
                if (p.b)
                        compare_options(&p, kind);
                else
                        add(p.changes, BY_RELOAD, "%s was removed", where);
        }
        for (size_t i = 0; (p.b = conf_block_get(section, outer->b, i)); i++) {
                if (!block_by_title(section, outer->a, title_of(p.b)))
                        add(p.changes, BY_RELOAD, "%s \"%s\" of %s was added", kind, title_of(p.b),
                            outer->where);
        }
        if (has_moved && p.changes->n == n_before)
                add(p.changes, BY_RELOAD, "the %ss of %s were reordered", kind, outer->where);
}

static void compare_service(const struct conf *now, const struct conf *next,
                            const struct conf_service *a, struct conf_changes *ret)
{
        const struct conf_service *b = conf_service_by_name(next, a->name);
        char where[WHERE_SIZE];
        struct pair p = {
                .now = now, .next = next, .a = a, .b = b, .where = where, .changes = ret
        };

        (void)snprintf(where, sizeof(where), "service \"%s\"", a->name); /* fits */
        if (!b) {
                /* To a standby that still runs the service, a master without it has failed. */
                add(ret, BY_ALL, "%s was removed", where);
                words_print(
                        ret->list[ret->n - 1].advice, sizeof(ret->list->advice),
                        "systemctl restart failoverd on all members, this service's master last");
                return;
        }
        compare_options(&p, "service");
        compare_titled(&p, "check");
        compare_titled(&p, "hook");
        compare_elastic_ips(&p, a, b);
        compare_vips(&p, a, b, "was removed");
        compare_vips(&p, b, a, "was added");
        compare_routing(&p, a, b);
        compare_databases(&p, a->observer, b->observer);
        compare_databases(&p, a->database, b->database);
}

static void compare_services(const struct conf *now, const struct conf *next,
                             struct conf_changes *ret)
{
        for (size_t i = 0; i < now->n_services; i++)
                compare_service(now, next, now->services[i], ret);
        for (size_t i = 0; i < next->n_services; i++) {
                if (!conf_service_by_name(now, next->services[i]->name))
                        add(ret, BY_ALL, "service \"%s\" was added", next->services[i]->name);
        }
}

static const struct conf_handler *handler_by_name(const struct conf *conf, const char *name)
{
        for (size_t i = 0; i < conf->gossip.n_handlers; i++) {
                if (strcmp(conf->gossip.handlers[i]->name, name) == 0)
                        return conf->gossip.handlers[i];
        }
        return NULL;
}

/* Handlers of one event run in the order of the files. */
static bool same_order(const struct conf_gossip *a, const struct conf_gossip *b)
{
        bool same = a->n_handlers == b->n_handlers;

        for (size_t i = 0; same && i < a->n_handlers; i++)
                same = strcmp(a->handlers[i]->name, b->handlers[i]->name) == 0;
        return same;
}

static void compare_handlers(const struct conf *now, const struct conf *next,
                             struct conf_changes *ret)
{
        size_t n_before = ret->n;
        char where[WHERE_SIZE];

        for (size_t i = 0; i < now->gossip.n_handlers; i++) {
                const struct conf_handler *a = now->gossip.handlers[i];
                struct pair p = { .now = now,
                                  .next = next,
                                  .a = a,
                                  .b = handler_by_name(next, a->name),
                                  .where = where,
                                  .changes = ret };

                (void)snprintf(where, sizeof(where), "handler \"%s\"", a->name); /* fits */
                if (p.b)
                        compare_options(&p, "handler");
                else
                        add(ret, BY_RELOAD, "%s was removed", where);
        }
        for (size_t i = 0; i < next->gossip.n_handlers; i++) {
                if (!handler_by_name(now, next->gossip.handlers[i]->name))
                        add(ret, BY_RELOAD, "handler \"%s\" was added",
                            next->gossip.handlers[i]->name);
        }
        if (ret->n == n_before && !same_order(&now->gossip, &next->gossip))
                add(ret, BY_RELOAD, "the handlers were reordered");
}

/*
 * The cluster has a list of its own, and what is another there is the business of conf_compare_members(). Of
 * ours the agents are told where the members are, and the pool is looked for at their ports.
 */
static void compare_member(const struct pair *p, bool is_self)
{
        compare_option(p, conf_option_find("member", "address"), BY_RELOAD);
        compare_option(p, conf_option_find("member", "site"), BY_RELOAD);
        compare_option(p, conf_option_find("member", "gossip_port"),
                       is_self ? BY_RESTART : BY_RELOAD);
}

static void compare_members(const struct conf *now, const struct conf *next,
                            struct conf_changes *ret)
{
        char where[WHERE_SIZE];

        for (size_t i = 0; i < now->cluster.n_members; i++) {
                const struct conf_member *a = now->cluster.members[i];
                struct pair p = { .now = now,
                                  .next = next,
                                  .a = a,
                                  .b = conf_member_by_name(next, a->name),
                                  .where = where,
                                  .changes = ret };

                (void)snprintf(where, sizeof(where), "member \"%s\"", a->name); /* fits */
                if (p.b)
                        compare_member(&p, a->id == now->self);
                else
                        add(ret, BY_RELOAD, "%s was removed", where);
        }
        for (size_t i = 0; i < next->cluster.n_members; i++) {
                if (!conf_member_by_name(now, next->cluster.members[i]->name))
                        add(ret, BY_RELOAD, "member \"%s\" was added",
                            next->cluster.members[i]->name);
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
        struct pair p = { .now = now, .next = next, .changes = ret };

        if (names_differ(now, next))
                return -EINVAL;
        p.a = &now->node;
        p.b = &next->node;
        p.where = "node";
        compare_options(&p, "node");
        p.a = &now->cluster;
        p.b = &next->cluster;
        p.where = "cluster";
        compare_options(&p, "cluster");
        compare_members(now, next, ret);
        p.a = &now->tls;
        p.b = &next->tls;
        p.where = "tls";
        compare_options(&p, "tls");
        p.a = &now->etcd;
        p.b = &next->etcd;
        p.where = "etcd";
        compare_options(&p, "etcd");
        p.a = &now->watchdog;
        p.b = &next->watchdog;
        p.where = "watchdog";
        compare_options(&p, "watchdog");
        p.a = now;
        p.b = next;
        p.where = "the cluster";
        compare_titled(&p, "fence");
        compare_services(now, next, ret);
        p.a = &now->gossip;
        p.b = &next->gossip;
        p.where = "gossip";
        compare_options(&p, "gossip");
        compare_handlers(now, next, ret);
        return 0;
}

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

                if (!m)
                        continue;
                compare_place(m, &places[i], ret);
                compare_role(m, &places[i], ret);
        }
}

/* Taking over: fields and blocks change places, so that each is released once. */

static void take_options(const char *section, void *now, void *next)
{
        for (const struct conf_option *o = NULL;
             (o = conf_option_next(conf_section_find(section), o));) {
                if (o->effect == BY_RELOAD)
                        memory_swap(conf_option_field(o, now), conf_option_field(o, next),
                                    o->type->size);
        }
}

static void take_service(struct conf_service *now, struct conf_service *next)
{
        take_options("service", now, next);
        if (same_kind(now->observer, next->observer))
                take_options(now->observer->kind, now->observer, next->observer);
        if (same_kind(now->database, next->database))
                take_options(now->database->kind, now->database, next->database);
        memory_swap(now->checks, next->checks, sizeof(now->checks));
        memory_swap(&now->n_checks, &next->n_checks, sizeof(now->n_checks));
        memory_swap(now->hooks, next->hooks, sizeof(now->hooks));
        memory_swap(&now->n_hooks, &next->n_hooks, sizeof(now->n_hooks));
        memory_swap(now->vips, next->vips, sizeof(now->vips));
        memory_swap(&now->n_vips, &next->n_vips, sizeof(now->n_vips));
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
}

void conf_take(struct conf *now, struct conf *next)
{
        take_members(now, next);
        take_options("node", &now->node, &next->node);
        take_options("tls", &now->tls, &next->tls);
        take_options("gossip", &now->gossip, &next->gossip);
        memory_swap(now->gossip.handlers, next->gossip.handlers, sizeof(now->gossip.handlers));
        memory_swap(&now->gossip.n_handlers, &next->gossip.n_handlers,
                    sizeof(now->gossip.n_handlers));
        memory_swap(now->fences, next->fences, sizeof(now->fences));
        memory_swap(&now->n_fences, &next->n_fences, sizeof(now->n_fences));
        for (size_t i = 0; i < now->n_services; i++) {
                for (size_t k = 0; k < next->n_services; k++) {
                        if (strcmp(now->services[i]->name, next->services[k]->name) == 0)
                                take_service(now->services[i], next->services[k]);
                }
        }
}
