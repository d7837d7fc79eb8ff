/*
 * What replication does not carry to the next master: the rows of unlogged tables, and logical
 * slots. Only a failure or the operator's consent may cost them.
 */
#include "election/base/words.h"
#include "election/failover/failover-internal.h"

/* PostgreSQL's shutdown checkpoint, with the header of a WAL page in its middle. Two are longer. */
enum { SHUTDOWN_RECORD_MAX = 200 };

static bool has_crashed(const struct failover_report *r)
{
        return r->facts.crashed_at != 0 || r->database == FAILOVER_DATABASE_CRASHED ||
               (r->database == FAILOVER_DATABASE_DOWN && !r->facts.clean);
}

/* A crash empties them wherever the next master is. */
bool cost_has_unlogged(const struct failover_report *master)
{
        return master->facts.unlogged[0] && !has_crashed(master);
}

static bool lacks_failover_slots(const struct failover *f, const struct failover_view *v,
                                 node_id target)
{
        const struct failover_report *own = own_report(f, v);
        uint64_t n = own->database == FAILOVER_DATABASE_RUNNING ? own->facts.failover_slots
                                                                : f->primary.failover_slots;

        return target != NODE_NOBODY && n > v->reports[target].facts.failover_slots;
}

bool cost_of_handover(const struct failover *f, const struct failover_view *v, node_id target,
                      char ret[static FAILOVER_REASON_SIZE])
{
        const struct failover_report *own = own_report(f, v);

        if (cost_has_unlogged(own))
                words_print(ret, FAILOVER_REASON_SIZE,
                            "a switchover would empty unlogged tables (%.80s)",
                            own->facts.unlogged);
        else if (own->facts.local_slots[0])
                words_print(ret, FAILOVER_REASON_SIZE,
                            "a switchover would lose logical slots (%.80s)",
                            own->facts.local_slots);
        else if (lacks_failover_slots(f, v, target))
                words_print(ret, FAILOVER_REASON_SIZE,
                            "a switchover would lose failover slots that are not ready on %s",
                            failover_member(&f->config, target));
        else
                return false;
        return true;
}

/* A stopped primary reports where its last record begins, and a standby where that ends. */
static bool has_latest_data(const struct failover_config *c, const struct failover_view *v)
{
        const struct failover_position *own = &v->reports[v->holder].position;
        enum position_relation relation = position_compare(own, &v->recorded, NULL);

        for (unsigned i = 0; i < c->n_members; i++) {
                const struct failover_position *there = &v->reports[c->members[i]].position;

                if (position_is_known(there) && there->system_id == own->system_id &&
                    (there->timeline > own->timeline ||
                     there->lsn > own->lsn + SHUTDOWN_RECORD_MAX))
                        return false;
        }
        return v->has_recorded && (relation == POSITION_SAME || relation == POSITION_AHEAD);
}

/*
 * Nobody is promoted without the lease, so nobody has been since its last holder. That node goes on
 * with its timeline, which would corrupt the standbys if its data were an earlier copy.
 */
bool cost_lets_resume(const struct failover_config *c, const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];

        return v->lease == FAILOVER_LEASE_FREE && node == v->holder && !v->follows &&
               r->database == FAILOVER_DATABASE_DOWN && r->facts.resumable &&
               r->disk == FAILOVER_DISK_WELL && !failover_cause_is_fault(r->yielded) &&
               has_latest_data(c, v);
}

bool failover_asks_to_be_awaited(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        return v->drain == FAILOVER_DRAIN_STOP && f->drain.costly == v->drain_id &&
               f->drain.costly != 0 && v->holder == f->config.self && !has_crashed(own);
}

/* It may come back with other data, or with a database that does not start. */
static bool has_returned_in_vain(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        return last->database == FAILOVER_DATABASE_ABSENT ||
               failover_cause_is_fault(last->yielded) ||
               (last->frozen && last->round == v->freed &&
                position_order(&last->position, &own_report(f, v)->position) < 0);
}

bool cost_last_master_has_unlogged(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        return (last->known ? last : own_report(f, v))->facts.unlogged[0];
}

/* After a reboot the last master no longer knows that it has asked, so that is remembered here. */
static bool is_worth_waiting_for(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *last = &v->reports[v->holder];

        if ((last->conditions & CONDITION_AWAITED) && last->epoch == v->epoch)
                f->candidacy.awaited_epoch = v->epoch;
        if (f->candidacy.awaited_epoch == v->epoch)
                return !has_returned_in_vain(f, v);
        if (!last->known) /* all nodes were stopped, and this one is back first */
                return cost_last_master_has_unlogged(f, v);
        return cost_lets_resume(&f->config, v, v->holder) &&
               rank_is_eligible(&f->config, v, v->holder);
}

bool cost_awaits_last_master(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(f->candidacy.since,
                                             f->config.options.recovery_timeout);

        if (v->holder == NODE_NOBODY || v->holder == f->config.self ||
            v->reserved_for != NODE_NOBODY || instant_reached(limit, v->now) ||
            !is_worth_waiting_for(f, v))
                return false;
        f->wake = instant_earlier(f->wake, limit);
        return true;
}
