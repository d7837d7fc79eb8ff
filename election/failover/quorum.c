/*
 * Whether a node has every acknowledged commit, by the record of synchronous replication (sync.h). A commit is on more
 * than `copies` of the members, so any `members - copies` of them include one that has it.
 */
#include <stdio.h>
#include <string.h>

#include "election/failover/failover-internal.h"

/* Whether @other has nothing that @node lacks. While there is a master: whether it could say so afterwards. */
static bool vouches(const struct failover_config *c, const struct failover_view *v, node_id other,
                    node_id node)
{
        const struct failover_report *r = &v->reports[other];
        const struct failover_position *position = &v->reports[node].position;

        if (other == node)
                return true;
        if (!rank_is_fresh(c, v, other) || r->database != FAILOVER_DATABASE_RUNNING ||
            !position_is_known(&r->position) || r->position.system_id != position->system_id)
                return false;
        if (v->lease != FAILOVER_LEASE_FREE)
                return other != v->holder && other != v->sync.master;
        return r->frozen && r->round == v->freed && position_missing(position, &r->position) == 0;
}

static void name_doubtful(const struct failover_config *c, node_set doubtful,
                          char ret[static FAILOVER_REASON_SIZE])
{
        const char *separator = "acknowledged commits may be only on ";

        ret[0] = '\0';
        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++) {
                size_t n = strlen(ret);

                if (!node_set_has(doubtful, node))
                        continue;
                (void)snprintf(ret + n, FAILOVER_REASON_SIZE - n, "%s%s", separator,
                               failover_member(c, node));
                separator = " and ";
        }
}

bool quorum_admits(const struct failover_config *c, const struct failover_view *v, node_id node,
                   char ret_why_not[static FAILOVER_REASON_SIZE])
{
        const struct sync_record *r = &v->sync;
        node_set doubtful = 0;

        if (!node_set_has(r->members, node)) {
                (void)snprintf(
                        ret_why_not, FAILOVER_REASON_SIZE,
                        "not a synchronous standby: it may lack commits that %s has acknowledged",
                        failover_member(c, r->master));
                return false;
        }
        if (v->reports[node].position.lsn < r->floor) {
                (void)snprintf(ret_why_not, FAILOVER_REASON_SIZE,
                               "it lacks commits that may have been acknowledged");
                return false;
        }
        for (node_id other = 1; other <= (node_id)MEMBERS_MAX; other++)
                if (node_set_has(r->members, other) && !vouches(c, v, other, node))
                        doubtful |= node_set_of(other);
        if (!node_set_has(doubtful, r->master) || node_set_count(doubtful) <= r->copies)
                return true;
        name_doubtful(c, doubtful, ret_why_not);
        return false;
}
