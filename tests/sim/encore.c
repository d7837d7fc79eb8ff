/*
 * How a seed with --varied ends: in rounds that each begin when all is well. The standbys of one service
 * get different handicaps, then one thing happens, and the result is compared with what the manual
 * promises. All is mended, and must be well again without a trace. Often the same thing happens next.
 */
#include "tests/sim/encore.h"

#define LOOK_EVERY (20 * USEC_PER_MSEC)
/* Until every node knows of a handicap, and has drawn its conclusions. */
#define NOTICED (8 * USEC_PER_SEC)
#define REPORTED (2 * USEC_PER_SEC) /* likewise of the last write */
/* Trouble that comes back is borne longer each time. */
#define BACKOFF_MAX (320 * USEC_PER_SEC)

enum { ROUNDS = 4 };

static struct machine *master_of(struct sim *s)
{
        return sim_machine(s, s->encore.master);
}

static struct machine *standby_of(struct sim *s)
{
        return sim_machine(s, s->encore.standby);
}

static struct sim_settings *masters_settings(struct sim *s)
{
        return &master_of(s)->settings[s->encore.service];
}

/* For how long nothing must happen, to show that it does not. */
static usec_t watch_length(const struct sim *s)
{
        return 2 * s->plan.ttl + NOTICED;
}

static void master_dies(struct sim *s)
{
        machine_crash(s, master_of(s), USEC_INFINITY / 2);
}

static void master_is_cut_off(struct sim *s)
{
        for (node_id id = s->plan.has_etcd ? SIM_ETCD : 1; id <= (node_id)s->plan.n_machines;
             id++) {
                network_cut(s, s->encore.master, id, watch_length(s));
                network_cut(s, id, s->encore.master, watch_length(s));
        }
}

static void database_crashes(struct sim *s)
{
        database_crash(s, master_of(s), s->encore.service);
}

static void switchover(struct sim *s)
{
        client_order(s, standby_of(s), NODE_ORDER_SWITCHOVER, s->encore.service, NODE_NOBODY);
}

static void forced_failover(struct sim *s)
{
        s->is_forced[s->encore.service] = true;
        client_order(s, master_of(s), NODE_ORDER_FAILOVER, s->encore.service, s->encore.standby);
}

static void drain(struct sim *s)
{
        client_drain(s, master_of(s), FAILOVER_DRAIN_MOVE, watch_length(s));
}

static void master_is_unhealthy(struct sim *s)
{
        hands_find_unhealthy(s, master_of(s), BACKOFF_MAX);
}

static void master_is_red(struct sim *s)
{
        masters_settings(s)->is_red = true;
        variety_tell_checks(s, master_of(s));
}

static void master_is_outranked(struct sim *s)
{
        masters_settings(s)->options.priority = 0;
        masters_settings(s)->options.failback = true;
        variety_reload(s, master_of(s));
}

static void restart(struct sim *s)
{
        client_order(s, sim_chance(s, 500) ? master_of(s) : standby_of(s), NODE_ORDER_RESTART,
                     s->encore.service, s->encore.master);
}

static void masters_engine_restarts(struct sim *s)
{
        engine_crash(s, master_of(s));
        hands_start_engine(s, master_of(s), USEC_PER_MSEC);
}

static void standby_dies(struct sim *s)
{
        machine_crash(s, standby_of(s), USEC_INFINITY / 2);
}

static void standbys_engine_crashes(struct sim *s)
{
        engine_crash(s, standby_of(s));
}

static void standbys_database_crashes(struct sim *s)
{
        database_crash(s, standby_of(s), s->encore.service);
}

/* clang-format off */
static const struct happening happenings[] = {
        { "the master dies",               master_dies,               LOSS,     FAILOVER_CAUSE_EXPIRED,   TRIGGER_SILENCE,    0 },
        { "the master dies",               master_dies,               LOSS,     FAILOVER_CAUSE_EXPIRED,   TRIGGER_SILENCE,    0 },
        { "the master is cut off",         master_is_cut_off,         LOSS,     FAILOVER_CAUSE_EXPIRED,   TRIGGER_SILENCE,    0 },
        { "the master's database crashes", database_crashes,          CRASH,    FAILOVER_CAUSE_RELEASED,  TRIGGER_DATABASE,   OF_DATABASE | OF_ONE_SERVICE },
        { "a switchover",                  switchover,                HANDOVER, FAILOVER_CAUSE_HANDOVER,  TRIGGER_SWITCHOVER, IS_ORDERED | OF_ONE_SERVICE },
        { "a forced failover",             forced_failover,           FORCED,   FAILOVER_CAUSE_HANDOVER,  TRIGGER_FAILOVER,   IS_ORDERED | OF_ONE_SERVICE },
        { "the master is drained",         drain,                     HANDOVER, FAILOVER_CAUSE_HANDOVER,  TRIGGER_DRAIN,      IS_ORDERED },
        { "the master is unhealthy",       master_is_unhealthy,       HANDOVER, FAILOVER_CAUSE_UNHEALTHY, TRIGGER_HEALTH,     BACKS_OFF },
        { "the master's checks fail",      master_is_red,             HANDOVER, FAILOVER_CAUSE_CHECK,     TRIGGER_HEALTH,     BACKS_OFF | OF_ONE_SERVICE },
        { "the master is outranked",       master_is_outranked,       HANDOVER, FAILOVER_CAUSE_HANDOVER,  TRIGGER_FAILBACK,   BACKS_OFF | OF_ONE_SERVICE },
        { "a restart of the database",     restart,                   RESTART,  FAILOVER_CAUSE_NONE,      TRIGGER_UNKNOWN,    OF_DATABASE | IS_ORDERED | OF_ONE_SERVICE },
        { "the master's engine restarts",  masters_engine_restarts,   HARMLESS, FAILOVER_CAUSE_NONE,      TRIGGER_UNKNOWN,    0 },
        { "a kept master is cut off",      master_is_cut_off,         HARMLESS, FAILOVER_CAUSE_NONE,      TRIGGER_UNKNOWN,    IS_KEPT },
        { "a standby dies",                standby_dies,              HARMLESS, FAILOVER_CAUSE_NONE,      TRIGGER_UNKNOWN,    0 },
        { "a standby's engine crashes",    standbys_engine_crashes,   HARMLESS, FAILOVER_CAUSE_NONE,      TRIGGER_UNKNOWN,    0 },
        { "a standby's database crashes",  standbys_database_crashes, HARMLESS, FAILOVER_CAUSE_NONE,      TRIGGER_UNKNOWN,    OF_DATABASE },
};
/* clang-format on */

static void begin_round(struct sim *s);

static void await_rest(struct sim *s, struct occurrence *o)
{
        struct encore *e = &s->encore;

        for (unsigned i = 1; i <= s->plan.n_candidates; i++)
                orders_end_maintenance(s, &s->machines[i]);
        if (heal_is_at_rest(s) && traces_are_gone(s)) {
                verdict_check_history(s);
                s->over = s->over || e->n_rounds++ == ROUNDS;
                if (!s->over)
                        begin_round(s);
        } else if (s->now > o->number + BACKOFF_MAX) {
                sim_fail(s, "all is mended, but %s", s->waiting_for);
        } else {
                queue_plan_again(&s->queue, o, s->now + 5 * LOOK_EVERY);
        }
}

static void end_round(struct sim *s)
{
        STORY(s, NULL, "all is mended");
        s->encore.is_idle = s->encore.is_paused = s->encore.must_serve = false;
        for (unsigned i = 1; i <= s->plan.n_machines; i++) {
                s->machines[i].unhealthy_until = 0;
                machine_boot(s, &s->machines[i]);
                handicap_mend(s, &s->machines[i]);
                variety_calm(s, &s->machines[i]);
        }
        sim_plan_at(s, s->now + REPORTED, await_rest, NULL)->number = s->now;
}

/* @number: the end of the timeout. */
static void look(struct sim *s, struct occurrence *o)
{
        if (verdict_look(s, s->now >= o->number))
                end_round(s);
        else
                queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

static void second_fault_comes(struct sim *s, struct occurrence *o)
{
        fault_strike(s, o->machine, sim_chance(s, 500) ? FAULT_ENGINE_CRASH : FAULT_MACHINE_CRASH);
}

static usec_t timeout(const struct sim *s)
{
        const struct encore *e = &s->encore;

        if (!e->must_serve || e->must_stay)
                return watch_length(s);
        if (e->happening->flags & BACKS_OFF || e->has_second_fault)
                return BACKOFF_MAX;
        return e->happening->kind == LOSS ? successor_patience(s, false) + s->plan.step_max / 2
                                          : 2 * watch_length(s);
}

static void strike(struct sim *s, struct occurrence *o)
{
        struct encore *e = &s->encore;

        if (s->accepting[e->service] != e->master || s->accepting_since[e->service] > o->number) {
                sim_fail(s, "the handicaps of its standbys have disturbed the master");
                return;
        }
        STORY(s, NULL, "round %u: %s", e->n_rounds, e->happening->name);
        verdict_foresee(s);
        e->happening->strike(s);
        if (e->has_second_fault)
                (void)sim_plan_at(s, s->now + sim_about(s, s->plan.step_max / 4),
                                  second_fault_comes, standby_of(s));
        sim_plan_at(s, s->now, look, NULL)->number = s->now + timeout(s);
}

static void clients_go_idle(struct sim *s, struct occurrence *o)
{
        (void)o;
        s->encore.is_idle = true;
}

/* A pause, or the manual mode. */
static void forbid_moves(struct sim *s)
{
        struct encore *e = &s->encore;

        e->is_paused = e->happening->flags & IS_KEPT || sim_chance(s, 500);
        if (e->is_paused)
                client_order(s, master_of(s),
                             e->happening->flags & IS_KEPT ? NODE_ORDER_KEEP_MASTER
                                                           : NODE_ORDER_PAUSE,
                             e->service, NODE_NOBODY);
        for (unsigned i = 1; !e->is_paused && i <= s->plan.n_machines; i++) {
                s->machines[i].settings[e->service].options.automatic = false;
                variety_reload(s, &s->machines[i]);
        }
}

/* The successor of the other service would power a kept master off. */
static bool is_possible(const struct sim *s, const struct happening *h)
{
        return (!(h->flags & OF_DATABASE) || s->plan.has_database) &&
               (!(h->flags & IS_KEPT) || s->plan.fencing.when == FENCING_OFF);
}

static void draw_round(struct sim *s)
{
        struct encore *e = &s->encore;

        if (!e->happening || sim_chance(s, 600)) {
                e->service = (size_t)sim_between(s, 0, s->plan.n_services - 1);
                do
                        e->happening = &happenings[random_below(
                                &s->random, sizeof(happenings) / sizeof(happenings[0]))];
                while (!is_possible(s, e->happening));
        }
        e->master = s->accepting[e->service];
        e->epoch = master_of(s)->hands[e->service].epoch;
        e->standby = (node_id)sim_between(s, 1, s->plan.n_candidates - 1);
        if (e->standby >= e->master)
                e->standby++;
        e->is_held = e->happening->flags & IS_KEPT ||
                     (!(e->happening->flags & IS_ORDERED) && sim_chance(s, 150));
        e->has_second_fault = e->happening->kind != HARMLESS && sim_chance(s, 200);
        e->successor = NODE_NOBODY;
}

static void begin_round(struct sim *s)
{
        struct encore *e = &s->encore;
        /* Whoever has started lately agrees to no expiry before a TTL is over (rule L6). */
        usec_t at = s->now + usec_longer(NOTICED, s->plan.ttl + REPORTED) +
                    sim_between(s, 0, USEC_PER_SEC);

        draw_round(s);
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                if (id != e->master)
                        handicap_give(s, sim_machine(s, id));
        if (e->is_held)
                forbid_moves(s);
        if (sim_chance(s, 600))
                (void)sim_plan_at(s, at - REPORTED, clients_go_idle, NULL);
        sim_plan_at(s, at, strike, NULL)->number = s->now;
}

void encore_start(struct sim *s)
{
        s->plan.lag_permille = 0;
        sim_plan_at(s, s->now, await_rest, NULL)->number = s->now;
}
