/* Defaults first, then what can be said only when all blocks are known. */
#include "conf/internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "conf/checks/check.h"
#include "conf/options.h"
#include "election/base/memory.h"
#include "system/distribution.h"

/* The renewal that fits every TTL; renew may be longer, up to a fifth. */
enum { RENEW_PART_OF_TTL = 10 };

static int complete_option(const struct loading *l, const struct conf_option *option, void *object)
{
        const char *value = conf_option_default(option, l->conf->cluster.profile);
        const struct place *block;
        int r;

        if (places_find(l->places, object, option->key))
                return 0;
        if (value) {
                r = option->type->parse(option, value, conf_option_field(option, object));
                assert(r == 0); /* the table accepts its own defaults */
                return 0;
        }
        if (option->computed)
                return 0;
        block = places_find(l->places, object, NULL);
        return complain(l->complaint, block->file, block->line,
                        "%s is missing in this %s block; write %s", option->key, option->section,
                        option->type->accepted);
}

/* The profile stands before all that depends on it, in the table and in the order of blocks. */
static int set_defaults(const struct conf_section *section, void *block, void *userdata)
{
        int r = 0;

        for (const struct conf_option *o = NULL; r == 0 && (o = conf_option_next(section, o));)
                r = complete_option(userdata, o, block);
        return r < 0 ? r : conf_each_inner(section, block, set_defaults, userdata);
}

static int complete_block(const struct conf_section *section, void *block, void *userdata)
{
        int r = section->complete ? section->complete(userdata, block) : 0;

        return r < 0 ? r : conf_each_inner(section, block, complete_block, userdata);
}

static int compare_members(const void *a, const void *b)
{
        const struct conf_member *const *x = a, *const *y = b;

        return strcmp((*x)->name, (*y)->name);
}

static int compare_services(const void *a, const void *b)
{
        const struct conf_service *const *x = a, *const *y = b;

        return strcmp((*x)->name, (*y)->name);
}

/* Each node counts the members alike, whatever the order in its files. */
static void number_members(struct conf_cluster *cluster)
{
        qsort(cluster->members, cluster->n_members, sizeof(cluster->members[0]), compare_members);
        for (size_t i = 0; i < cluster->n_members; i++)
                cluster->members[i]->id = (node_id)(i + 1);
}

#define FNV_OFFSET UINT64_C(0xcbf29ce484222325)

/* FNV-1a (Fowler, Noll, Vo), 64 bits, with the final NUL as a separator. */
static uint64_t hash_string(uint64_t hash, const char *s)
{
        do {
                hash ^= (unsigned char)*s;
                hash *= UINT64_C(0x100000001b3);
        } while (*s++);
        return hash;
}

static uint64_t hash_cluster(const struct conf_cluster *cluster)
{
        uint64_t name = hash_string(FNV_OFFSET, cluster->name), founding = FNV_OFFSET;

        for (size_t i = 0; i < cluster->n_members; i++)
                founding = hash_string(founding, cluster->members[i]->name);
        return (name ^ name >> 32) << 32 | ((founding ^ founding >> 32) & UINT32_MAX);
}

enum { MEMBER_LIST_SIZE = MEMBERS_MAX * (NAME_SIZE + 4) };

/* The names of all members, or of those that may hold a service, for a complaint. */
static const char *list_members(const struct conf_cluster *cluster, bool holders_only,
                                char ret[static MEMBER_LIST_SIZE])
{
        size_t n = 0;

        ret[0] = '\0';
        for (size_t i = 0; i < cluster->n_members; i++) {
                const struct conf_member *m = cluster->members[i];

                if (!holders_only || m->role == CONF_MEMBER)
                        n += (size_t)snprintf(ret + n, MEMBER_LIST_SIZE - n, "%s\"%s\"",
                                              n ? ", " : "", m->name);
        }
        return ret;
}

/*
 * The default when there was no other place: "config dump" wrote it into files that are still read where
 * failoverd is installed elsewhere.
 */
#define LIBEXEC_DIR_DUMPED "/usr/local/libexec/failoverd"

int complete_node(const struct loading *l, void *block)
{
        struct conf *conf = l->conf;
        struct conf_node *node = block;
        const struct conf_cluster *cluster = &conf->cluster;
        const struct conf_member *self = conf_member_by_name(conf, node->name);
        const struct place *place = places_find(l->places, node, NULL);
        char members[MEMBER_LIST_SIZE];

        if (!self)
                return complain(l->complaint, place->file, place->line,
                                "node \"%s\" is not a member of cluster \"%s\"; add member \"%s\" "
                                "there, or name this node as one of its members: %s",
                                node->name, cluster->name, node->name,
                                list_members(cluster, false, members));
        conf->self = self->id;
        if (!places_find(l->places, node, "address"))
                node->address = self->address;
        if (strcmp(node->libexec_dir, LIBEXEC_DIR_DUMPED) == 0)
                node->libexec_dir[0] = '\0';
        return 0;
}

static int add_holder(const struct loading *l, struct conf_service *s, const struct place *place)
{
        const struct conf_member *m = conf_member_by_name(l->conf, place->value);
        char found[QUOTED_SIZE], members[MEMBER_LIST_SIZE];

        if (!m)
                return complain(l->complaint, place->file, place->line,
                                "members: %s is not a member of cluster \"%s\"; choose from %s",
                                quoted(place->value, found), l->conf->cluster.name,
                                list_members(&l->conf->cluster, true, members));
        if (m->role != CONF_MEMBER)
                return complain(l->complaint, place->file, place->line,
                                "members: \"%s\" is %s, which cannot hold a service; choose from "
                                "%s",
                                m->name, m->role == CONF_WITNESS ? "a witness" : "an observer",
                                list_members(&l->conf->cluster, true, members));
        if (conf_service_has_member(s, m->id))
                return complain(l->complaint, place->file, place->line,
                                "members: \"%s\" is given twice; write each name once", m->name);
        s->members[s->n_members++] = m->id;
        return 0;
}

static int compare_ids(const void *a, const void *b)
{
        return *(const node_id *)a - *(const node_id *)b;
}

void conf_let_all_hold(struct conf_service *s, const struct conf_cluster *cluster)
{
        s->n_members = 0;
        for (size_t i = 0; i < cluster->n_members; i++) {
                if (cluster->members[i]->role == CONF_MEMBER)
                        s->members[s->n_members++] = cluster->members[i]->id;
        }
}

static int complete_holders(const struct loading *l, struct conf_service *s)
{
        int r;

        s->has_member_list = places_find(l->places, s, "members") != NULL;
        for (size_t i = 0; i < l->places->n; i++) {
                const struct place *place = &l->places->entries[i];

                if (place->object != s || !place->key || strcmp(place->key, "members") != 0)
                        continue;
                if (strcmp(place->value, CONF_ALL_MEMBERS) == 0) {
                        s->has_member_list = false;
                        continue;
                }
                r = add_holder(l, s, place);
                if (r < 0)
                        return r;
        }
        if (!s->has_member_list)
                conf_let_all_hold(s, &l->conf->cluster);
        qsort(s->members, s->n_members, sizeof(s->members[0]), compare_ids);
        return 0;
}

int complete_service(const struct loading *l, void *block)
{
        struct conf_service *s = block;

        if (!places_find(l->places, s, "renew"))
                s->renew = s->ttl / RENEW_PART_OF_TTL;
        if (s->reads_from[0] != '\0' && !places_find(l->places, s, "fencing"))
                s->fencing = CONF_FENCING_OFF;
        s->is_sync_by_default = !places_find(l->places, s, "replication") &&
                                conf_service_can_be_synchronous(s);
        if (s->is_sync_by_default)
                s->replication = CONF_SYNC;
        complete_demotion(l, s);
        return complete_holders(l, s);
}

int complete_postgres(const struct loading *l, void *block)
{
        struct conf_postgres *pg = block;
        char path[CONF_PATH_SIZE];

        (void)l;
        if (pg->bin_dir[0] != '\0' || pg->version == 0)
                return 0;
        distribution_find_postgres("", pg->version, path, sizeof(path));
        free(pg->bin_dir);
        pg->bin_dir = must_copy(path, strlen(path));
        return 0;
}

void complete_mysql_socket(const struct loading *l, const void *block, char **socket)
{
        const char *usual = distribution_find("")->mysql_socket;

        if (places_find(l->places, block, "socket"))
                return;
        free(*socket);
        *socket = must_copy(usual, strlen(usual));
}

int complete_mysql(const struct loading *l, void *block)
{
        complete_mysql_socket(l, block, &((struct conf_mysql *)block)->socket);
        return 0;
}

/* The title stands for the event, where it is the name of one. */
int complete_handler(const struct loading *l, void *block)
{
        struct conf_handler *h = block;
        const struct place *place = places_find(l->places, h, NULL);

        if (places_find(l->places, h, "events") ||
            type_events.parse(conf_option_find("handler", "events"), h->name, &h->events) == 0)
                return 0;
        return complain(l->complaint, place->file, place->line,
                        "this handler block has no events; write events = { … } with one or more of %s",
                        type_events.accepted);
}

int complete_gossip(const struct loading *l, void *block)
{
        struct conf_gossip *gossip = block;

        if (!places_find(l->places, gossip, "advertise"))
                gossip->advertise = conf_member_by_id(l->conf, l->conf->self)->address;
        return 0;
}

int conf_complete(const struct loading *l)
{
        struct conf *conf = l->conf;
        int r;

        r = conf_each_inner(NULL, conf, set_defaults, (void *)(uintptr_t)l);
        if (r < 0)
                return r;
        number_members(&conf->cluster);
        conf->cluster_id = hash_cluster(&conf->cluster);
        r = conf_each_inner(NULL, conf, complete_block, (void *)(uintptr_t)l);
        qsort(conf->services, conf->n_services, sizeof(conf->services[0]), compare_services);
        return r;
}
