/*
 * Other endings of a seed with synchronous replication. All is well; then something happens after which a standby
 * may lack an acknowledged commit, and the master dies for good. commits.c checks whoever takes over.
 */
#include "tests/sim/sim.h"

/* Until the master's agent has noticed, and every node has been told. */
#define NOTICED (2 * USEC_PER_SEC)
#define LONG_AFTER (FAILOVER_RETURN_WAIT + 15 * USEC_PER_SEC)

static struct database *database_of(struct machine *m)
{
        return &m->hands[0].database;
}

static void end(struct sim *s, struct occurrence *o)
{
        (void)o;
        s->tally.takeovers_refused += s->accepting[0] == NODE_NOBODY;
        s->over = true;
}

static void forget(struct sim *s, struct occurrence *o)
{
        engine_crash(s, o->machine);
}

/* A standby may forget what it knew, and outlast any wait for the master. */
static void lose_master(struct sim *s, struct occurrence *o)
{
        node_id forgets = (node_id)sim_between(s, 1, s->plan.n_candidates);
        bool is_long = sim_chance(s, 200);

        machine_crash(s, o->machine, USEC_INFINITY / 2);
        s->dead |= node_set_of(o->machine->id);
        if (is_long && forgets != o->machine->id)
                (void)sim_plan_at(s, s->now + sim_between(s, 0, s->plan.ttl), forget,
                                  sim_machine(s, forgets));
        (void)sim_plan_at(s, s->now + (is_long ? LONG_AFTER : 3 * s->plan.ttl), end, NULL);
}

static void unknown_client_acknowledges(struct sim *s, struct occurrence *o)
{
        STORY(s, o->machine, "a stranger acknowledges its commits");
        database_of(o->machine)->unknown_client = UNKNOWN_CLIENT_ACKNOWLEDGES;
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                database_lag(s, sim_machine(s, id), 0, sim_between(s, 0, 4 * s->plan.ttl));
}

static void unknown_client_leaves(struct sim *s, struct occurrence *o)
{
        STORY(s, o->machine, "the stranger has left");
        database_of(o->machine)->unknown_client = UNKNOWN_CLIENT_NONE;
        commits_answer_again(s, o->machine, 0);
}

/* A base backup, or a replica that is no member. */
static usec_t let_unknown_client_in(struct sim *s, struct machine *master)
{
        usec_t dies_at = s->now + NOTICED + sim_between(s, 0, 2 * s->plan.ttl);

        STORY(s, master, "a stranger connects as a synchronous standby");
        database_of(master)->unknown_client = UNKNOWN_CLIENT_CONNECTED;
        commits_answer_again(s, master, 0);
        (void)sim_plan_at(s, s->now + NOTICED, unknown_client_acknowledges, master);
        if (sim_chance(s, 500))
                (void)sim_plan_at(s, sim_between(s, s->now + NOTICED, dies_at),
                                  unknown_client_leaves, master);
        return dies_at;
}

static void replace_data(struct sim *s, struct occurrence *o)
{
        struct database *d = database_of(o->machine);

        STORY(s, o->machine, "its data are replaced with an older copy");
        database_close(s, o->machine, 0, true);
        d->lsn = o->number;
        d->lags_until = s->now + sim_between(s, 0, 4 * s->plan.ttl);
        hands_report(s, o->machine, 0);
}

/* A clone or a backup, begun now. The standby acknowledges commits until that takes its place. */
static usec_t copy_standby(struct sim *s, struct machine *standby)
{
        sim_plan_at(s, s->now + NOTICED, replace_data, standby)->number = database_of(standby)->lsn;
        return s->now + NOTICED + sim_between(s, 0, 2 * s->plan.ttl);
}

/* No report shows that a commit is missing, so it may take over. But it must not deny the loss. */
static void roll_back(struct sim *s, struct occurrence *o)
{
        struct database *d = database_of(o->machine);

        if (!d->streaming || d->lsn <= s->timeline_fork[0][d->timeline])
                return;
        STORY(s, o->machine, "it returns from a snapshot that is one commit old");
        database_close(s, o->machine, 0, false);
        d->lsn--;
        s->is_forced[0] = true;
        hands_report(s, o->machine, 0);
}

static usec_t restore_snapshot(struct sim *s, struct machine *standby)
{
        (void)sim_plan_at(s, s->now + NOTICED, roll_back, standby);
        return s->now + NOTICED;
}

static usec_t find_difference(struct sim *s, struct machine *standby)
{
        STORY(s, standby, "its data are found to differ");
        database_of(standby)->differs = true;
        hands_report(s, standby, 0);
        return s->now + NOTICED;
}

/* Its target may be promoted before anybody hears of a doubt. */
static bool is_switching_over(const struct sim *s, const struct machine *master)
{
        struct node_service_view v;

        node_service_view(master->engine.node, 0, machine_clock(s, master), &v);
        return v.order.type != FAILOVER_ORDER_NONE;
}

bool doubts_start(struct sim *s)
{
        node_id master = s->accepting[0], standby;
        usec_t dies_at;

        if (s->plan.sync.mode == SYNC_ASYNC || s->plan.seed % 4 != 0 || master == NODE_NOBODY ||
            s->is_forced[0] || !commits_are_protected(s, 0) ||
            is_switching_over(s, sim_machine(s, master)))
                return false;
        standby = (node_id)sim_between(s, 1, s->plan.n_candidates - 1);
        if (standby >= master)
                standby++;
        if (s->plan.seed % 20 == 0)
                dies_at = restore_snapshot(s, sim_machine(s, standby));
        else if (sim_chance(s, 400))
                dies_at = let_unknown_client_in(s, sim_machine(s, master));
        else if (sim_chance(s, 700))
                dies_at = copy_standby(s, sim_machine(s, standby));
        else
                dies_at = find_difference(s, sim_machine(s, standby));
        (void)sim_plan_at(s, dies_at, lose_master, sim_machine(s, master));
        return true;
}
