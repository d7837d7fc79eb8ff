/*
 * Whether the members' host names still lead to them. An established node goes by the member list,
 * so a broken name does no harm until a machine is installed from the same files.
 */
#include "daemon/failoverctl/machine/machine.h"
#include "system/lookup.h"

static void judge(struct machine *m, const struct conf_member *member, struct lookup_answer *a)
{
        char used[ADDRESS_SIZE], found[ADDRESS_SIZE];

        /* Debian gives a machine's own name a loopback address. */
        if (lookup_has(a, &member->address) ||
            (lookup_drop_loopback(a) && member->id == m->conf->self))
                return;
        if (a->n == 0) {
                machine_find(m, MACHINE_WRONG, "cannot resolve %s, the name of member %s: %s",
                             member->host_name, member->name, a->error);
        } else if (member->address.family != AF_UNSPEC) {
                address_print(&member->address, used, sizeof(used));
                address_print(&a->list[0], found, sizeof(found));
                machine_find(m, MACHINE_WRONG, "%s leads to %s, but member %s is at %s",
                             member->host_name, found, member->name, used);
        }
}

/* All at once, so that a silent name server is waited for only once. */
void machine_look_at_names(struct machine *m)
{
        const struct conf_cluster *cluster = &m->conf->cluster;
        usec_t deadline = ctl_now() + LOOKUP_PATIENCE;
        struct lookup *lookups[MEMBERS_MAX] = { 0 };

        for (size_t i = 0; i < cluster->n_members; i++)
                if (cluster->members[i]->host_name[0])
                        lookups[i] = lookup_new(cluster->members[i]->host_name);
        for (size_t i = 0; i < cluster->n_members; i++) {
                struct lookup_answer a;

                if (!lookups[i])
                        continue;
                (void)lookup_wait(lookups[i], ctl_time_until(deadline), &a); /* @a tells */
                judge(m, cluster->members[i], &a);
                lookup_free(lookups[i]);
        }
}
