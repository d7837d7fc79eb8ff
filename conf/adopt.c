/* The member list that the cluster has agreed on, in place of the one in the files. */
#include <stdlib.h>
#include <string.h>

#include "conf/internal.h"
#include "conf/options.h"
#include "election/base/memory.h"
#include "election/base/words.h"

static struct conf_member *copy_member(const struct conf_member *m)
{
        struct conf_member *copy = must_copy(m, sizeof(*m));

        copy->name = must_copy(m->name, strlen(m->name));
        return copy;
}

static void note_absent(struct conf_service *s, const char *name)
{
        size_t i = 0;

        while (i < MEMBERS_MAX && s->absent[i][0])
                i++;
        if (i < MEMBERS_MAX) /* no more were named */
                words_print(s->absent[i], NAME_SIZE, "%s", name);
}

static int compare_holders(const void *a, const void *b)
{
        return *(const node_id *)a - *(const node_id *)b;
}

/* The holders of @s by their new ids; those who are gone are left out until they are back. */
static void renumber_holders(struct conf_service *s, const struct conf_cluster *old,
                             const struct conf *conf)
{
        node_id holders[MEMBERS_MAX];
        size_t n = 0;

        for (size_t i = 0; i < old->n_members; i++) {
                const struct conf_member *m = old->members[i];
                const struct conf_member *now = conf_member_by_name(conf, m->name);

                if (conf_service_has_member(s, m->id) && now && now->role == CONF_MEMBER)
                        holders[n++] = now->id;
                else if (conf_service_has_member(s, m->id))
                        note_absent(s, m->name);
        }
        for (size_t i = 0; i < MEMBERS_MAX; i++) {
                const struct conf_member *now = conf_member_by_name(conf, s->absent[i]);

                if (now && now->role == CONF_MEMBER) {
                        holders[n++] = now->id;
                        s->absent[i][0] = '\0';
                }
        }
        qsort(holders, n, sizeof(holders[0]), compare_holders);
        memcpy(s->members, holders, n * sizeof(holders[0]));
        s->n_members = n;
}

static int compare_ids(const void *a, const void *b)
{
        const struct conf_member *const *x = a, *const *y = b;

        return (*x)->id - (*y)->id;
}

/* Who is no member any more has nothing but itself to go by. */
static void keep_own(struct conf *conf, const struct conf_cluster *old)
{
        struct conf_cluster *cluster = &conf->cluster;

        for (size_t i = 0; i < old->n_members && cluster->n_members < MEMBERS_MAX; i++) {
                struct conf_member *m;

                if (strcmp(old->members[i]->name, conf->node.name) != 0)
                        continue;
                m = copy_member(old->members[i]);
                if (conf_member_by_id(conf, m->id))
                        m->id = conf->self = NODE_NOBODY;
                m->role = CONF_OBSERVER;
                cluster->members[cluster->n_members++] = m;
        }
}

/* The list of the cluster does not say where gossip is spoken. */
static void complete_port(struct conf_member *m, const struct conf_cluster *old)
{
        const struct conf_option *o = conf_option_find("member", "gossip_port");

        for (size_t i = 0; i < old->n_members && m->gossip_port == 0; i++) {
                if (strcmp(old->members[i]->name, m->name) == 0)
                        m->gossip_port = old->members[i]->gossip_port;
        }
        if (m->gossip_port == 0)
                (void)o->type->parse(o, o->defaults[0], &m->gossip_port); /* as its own default */
}

/* The address for the pool was that of our entry, unless the files say another. */
static void follow_own_address(struct conf *conf, const struct conf_cluster *old)
{
        const struct conf_member *now = conf_member_by_name(conf, conf->node.name);

        for (size_t i = 0; i < old->n_members && now; i++) {
                if (strcmp(old->members[i]->name, now->name) == 0 &&
                    address_equal(&old->members[i]->address, &conf->gossip.advertise))
                        conf->gossip.advertise = now->address;
        }
}

void conf_adopt(struct conf *conf, const struct conf_member *members, size_t n)
{
        struct conf_cluster old = conf->cluster;
        struct conf_cluster *cluster = &conf->cluster;
        node_id self;

        for (size_t i = 0; i < n; i++) {
                cluster->members[i] = copy_member(&members[i]);
                complete_port(cluster->members[i], &old);
        }
        cluster->n_members = n;
        self = conf_member_id(conf, conf->node.name);
        if (self != NODE_NOBODY)
                conf->self = self;
        else
                keep_own(conf, &old);
        qsort(cluster->members, cluster->n_members, sizeof(cluster->members[0]), compare_ids);
        for (size_t i = 0; i < conf->n_services; i++) {
                if (conf->services[i]->has_member_list)
                        renumber_holders(conf->services[i], &old, conf);
                else
                        conf_let_all_hold(conf->services[i], cluster);
        }
        follow_own_address(conf, &old);
        for (size_t i = 0; i < old.n_members; i++) {
                free(old.members[i]->name);
                free(old.members[i]);
        }
}
