/*
 * Whether a node has every acknowledged commit, by the record of synchronous replication (sync.h). A commit is on more
 * than `copies` of the members, so any `members - copies` of them include one that has it.
 *
 * That takes members which keep what they have acknowledged. A database that has been stopped may have been restored
 * or cloned meanwhile, so it is unconfirmed until it has caught up with a master again.
 *
 * The node itself need not be a member: whoever has more than one that vouches has what that one has.
 */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "election/failover/failover-internal.h"

static void confirm(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v), *master = &v->reports[v->holder];
        struct failover_confirmation *c = &f->confirmation;

        if (own->database != FAILOVER_DATABASE_RUNNING && own->database != FAILOVER_DATABASE_HUNG) {
                *c = (struct failover_confirmation){ .running_since = INSTANT_NEVER,
                                                     .frozen = c->frozen };
                return;
        }
        if (c->running_since.usec == INSTANT_NEVER.usec)
                c->running_since = v->now;
        if (upgrade_vouches(f, v) || f->state == FAILOVER_MASTER)
                c->is_given = true;
        if (v->lease != FAILOVER_LEASE_THEIRS || !care_master_serves(f, v) ||
            !instant_reached(c->running_since, master->heard) ||
            !position_says_how_far(&master->position))
                return;
        if (c->epoch != v->epoch) {
                c->epoch = v->epoch;
                c->goal = master->position.lsn;
        }
        if (own->streaming && own->upstream == v->holder && own->position.lsn >= c->goal)
                c->is_given = true;
}

/*
 * A frozen standby acknowledges nothing, so it has lost nothing if it comes back at the same position. Otherwise a
 * lease that was granted too late, and so has shut it down, would leave the service without a master.
 */
static void confirm_without_master(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        struct failover_confirmation *c = &f->confirmation;

        if (v->lease == FAILOVER_LEASE_THEIRS || f->state == FAILOVER_PROMOTING || own->streaming)
                c->frozen = (struct failover_position){ 0 };
        else if (own->database != FAILOVER_DATABASE_RUNNING || !own->frozen)
                return;
        else if (c->is_given)
                c->frozen = own->position;
        else
                c->is_given = position_says_how_far(&c->frozen) &&
                              position_compare(&own->position, &c->frozen, NULL) == POSITION_SAME;
}

void quorum_look(struct failover *f, const struct failover_view *v)
{
        unsigned before = f->sync.conditions;

        confirm(f, v);
        confirm_without_master(f, v);
        f->sync.conditions = 0;
        if (sync_exists(&v->sync) && !f->confirmation.is_given)
                f->sync.conditions |= CONDITION_UNCONFIRMED;
        if (f->sync.bypassed_epoch != 0 && f->sync.bypassed_epoch == v->sync.epoch)
                f->sync.conditions |= CONDITION_FOREIGN_ACKS;
        if (f->sync.conditions != before)
                failover_add(f, FAILOVER_REPORT);
}

unsigned failover_sync_conditions(const struct failover *f)
{
        return f->sync.conditions;
}

uint64_t failover_followed(const struct failover *f)
{
        return f->confirmation.is_given ? f->stream.streamed_epoch : 0;
}

/* Whether @other has nothing that @node lacks. While there is a master: whether it could say so afterwards. */
static bool vouches(const struct failover_config *c, const struct failover_view *v, node_id other,
                    node_id node)
{
        const struct failover_report *r = &v->reports[other];
        const struct failover_position *position = &v->reports[node].position;

        /* It may have been started because the power had failed. */
        if (r->facts.forgetful && (r->conditions & CONDITION_UNCONFIRMED) &&
            other != v->sync.master)
                return false;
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

/*
 * The unconfirmed members that may be older copies. It is not enough that @candidate has the recorded
 * position: commits were acknowledged after that, perhaps by such a member alone.
 */
static node_set find_suspects(const struct failover_view *v, node_id candidate)
{
        node_set set = 0;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                if ((v->reports[node].conditions & CONDITION_UNCONFIRMED) &&
                    (rank_is_behind_record(v, node) || rank_is_behind_record(v, candidate)))
                        set |= node_set_of(node);
        return set & v->sync.members;
}

/* Whether each acknowledged commit is on a member that is not in @doubtful. */
static bool is_covered(const struct sync_record *r, unsigned copies, node_set doubtful)
{
        assert((doubtful & ~r->members) == 0);
        return !node_set_has(doubtful, r->master) || node_set_count(doubtful) <= copies;
}

static node_set find_doubtful(const struct failover_config *c, const struct failover_view *v,
                              node_id node)
{
        node_set set = 0;

        for (node_id other = 1; other <= (node_id)MEMBERS_MAX; other++)
                if (node_set_has(v->sync.members, other) && !vouches(c, v, other, node))
                        set |= node_set_of(other);
        return set;
}

/* An unconfirmed member that has all that was reported may take over, but it may be a recent snapshot. */
bool quorum_proves(const struct failover_config *c, const struct failover_view *v, node_id node)
{
        node_set doubtful = find_doubtful(c, v, node);

        for (node_id other = 1; other <= (node_id)MEMBERS_MAX; other++)
                if (v->reports[other].conditions & CONDITION_UNCONFIRMED)
                        doubtful |= node_set_of(other) & v->sync.members;
        return is_covered(&v->sync, v->sync.copies, doubtful);
}

/*
 * A member that was promoted would have to rewind such a standby, while commits wait for it. Positions
 * prove that only within one history, so it must have had its data from the master of the record.
 * If the member has pledged, the master may have gone on alone, and the record says too much (P1).
 */
static bool is_ahead_of_member(const struct failover_config *c, const struct failover_view *v,
                               node_id node)
{
        const struct failover_report *r = &v->reports[node];

        if (v->lease != FAILOVER_LEASE_FREE || v->sync.copies == 0 ||
            r->followed != v->sync.epoch || r->n_errant > 0)
                return false;
        for (node_id other = 1; other <= (node_id)MEMBERS_MAX; other++) {
                const struct failover_position *there = &v->reports[other].position;

                if (node_set_has(v->sync.members, other) && vouches(c, v, other, node) &&
                    !(v->reports[other].conditions & CONDITION_PLEDGED) &&
                    position_compare(&r->position, there, NULL) == POSITION_AHEAD)
                        return true;
        }
        return false;
}

bool quorum_admits(const struct failover_config *c, const struct failover_view *v, node_id node,
                   char ret_why_not[static FAILOVER_REASON_SIZE])
{
        const struct sync_record *r = &v->sync;
        /* The master may have been unable to record it. */
        bool has_foreign_acks = v->reports[r->master].conditions & CONDITION_FOREIGN_ACKS;
        unsigned copies = has_foreign_acks ? 0 : r->copies;
        node_set doubtful = find_doubtful(c, v, node);

        assert(sync_exists(r));
        if (!node_set_has(r->members, node) && !is_ahead_of_member(c, v, node)) {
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
        if (!is_covered(r, copies, doubtful)) {
                name_doubtful(c, doubtful, ret_why_not);
                if (has_foreign_acks)
                        (void)snprintf(
                                ret_why_not, FAILOVER_REASON_SIZE,
                                "something other than a standby can acknowledge the commits of %s, so it may lack some",
                                failover_member(c, r->master));
                else if (node_set_has(doubtful, node))
                        (void)snprintf(
                                ret_why_not, FAILOVER_REASON_SIZE,
                                "it has restarted with sync_relay_log = false, so acknowledged commits may be only on %s",
                                failover_member(c, r->master));
                return false;
        }
        /* Once all members have been compared, there is no better copy to wait for. */
        if (doubtful == 0 || is_covered(r, copies, doubtful | find_suspects(v, node)))
                return true;
        (void)snprintf(ret_why_not, FAILOVER_REASON_SIZE,
                       "it may lack acknowledged commits: %s has less than %s had, and a database "
                       "was restarted or restored since",
                       rank_is_behind_record(v, node) ? "it" : "another node",
                       failover_member(c, r->master));
        return false;
}
