/* What sets one standby apart from the others in a round of encore.c: its settings, or its history. */
#include "tests/sim/encore.h"

/* Far less than a standby misses before a round strikes, and more than one write. */
enum { MAX_LOSS = 2000 };

static struct database *database_of(struct sim *s, struct machine *m)
{
        return &m->hands[s->encore.service].database;
}

static struct sim_settings *settings_of(struct sim *s, struct machine *m)
{
        return &m->settings[s->encore.service];
}

static void begin_maintenance(struct sim *s, struct machine *m)
{
        orders_set_maintenance(s, m, true);
}

static void exclude(struct sim *s, struct machine *m)
{
        settings_of(s, m)->options.exclusions = CONDITION_NEVER_PROMOTED;
}

static void turn_red(struct sim *s, struct machine *m)
{
        settings_of(s, m)->is_red = true;
}

static void restart_engine(struct sim *s, struct machine *m)
{
        engine_crash(s, m);
        hands_start_engine(s, m, USEC_PER_MSEC);
}

static void fail_proof(struct sim *s, struct machine *m)
{
        database_of(s, m)->is_flawed = true;
}

static void find_difference(struct sim *s, struct machine *m)
{
        database_of(s, m)->differs = true;
}

static void hold_back(struct sim *s, struct machine *m)
{
        database_of(s, m)->lags_until = USEC_INFINITY;
}

static void hold_back_too_far(struct sim *s, struct machine *m)
{
        struct failover_options *o = &settings_of(s, m)->options;

        hold_back(s, m);
        o->max_loss = o->max_lost_transactions = MAX_LOSS;
}

/* Its new data seem to be far ahead, and no rejoin succeeds. */
static struct database *replace_data(struct sim *s, struct machine *m)
{
        struct database *d = database_of(s, m);

        database_close(s, m, s->encore.service, true);
        d->is_stuck = true;
        d->lsn += 10000000;
        return d;
}

static void give_other_system(struct sim *s, struct machine *m)
{
        replace_data(s, m)->system_id += 2;
}

/* Like a former master that went on writing. */
static void give_old_timeline(struct sim *s, struct machine *m)
{
        struct database *d = replace_data(s, m);

        d->timeline = s->timeline_parent[s->encore.service][d->timeline];
}

/* clang-format off */
static const struct {
        const char *name;
        void (*give)(struct sim *s, struct machine *m);
        bool bars;
} handicaps[HANDICAPS] = {
        [HANDICAP_MAINTENANCE]  = { "it is in maintenance",         begin_maintenance, true },
        [HANDICAP_EXCLUDED]     = { "it may not be promoted",       exclude,           true },
        [HANDICAP_RED]          = { "its checks fail",              turn_red,          true },
        [HANDICAP_RESTARTED]    = { "its engine restarts",          restart_engine,    false },
        [HANDICAP_FLAWED]       = { "a proof fails",                fail_proof,        false },
        [HANDICAP_DIFFERS]      = { "its data differ",              find_difference,   true },
        [HANDICAP_BEHIND]       = { "it receives nothing",          hold_back,         false },
        [HANDICAP_FAR_BEHIND]   = { "it falls beyond max_loss",     hold_back_too_far, false },
        [HANDICAP_OTHER_SYSTEM] = { "it has another database",      give_other_system, true },
        [HANDICAP_OLD_TIMELINE] = { "it has diverged some time ago", give_old_timeline, true },
};
/* clang-format on */

void handicap_give(struct sim *s, struct machine *m)
{
        enum handicap last = s->plan.has_database ? HANDICAP_OLD_TIMELINE : HANDICAP_RESTARTED;
        enum handicap drawn;

        if (s->timeline_parent[s->encore.service][database_of(s, m)->timeline] == 0 &&
            s->plan.has_database)
                last--;
        drawn = sim_chance(s, 400) ? HANDICAP_NONE : (enum handicap)sim_between(s, 1, last);
        s->encore.handicaps[m->id] = drawn;
        if (drawn == HANDICAP_NONE)
                return;
        STORY(s, m, "handicap for %s: %s", s->services[s->encore.service].name,
              handicaps[drawn].name);
        handicaps[drawn].give(s, m);
        variety_reload(s, m);
        hands_report(s, m, s->encore.service);
}

void handicap_mend(struct sim *s, struct machine *m)
{
        struct database *d = database_of(s, m);

        d->is_stuck = d->is_flawed = d->differs = false;
        d->lags_until = 0;
        s->encore.handicaps[m->id] = HANDICAP_NONE;
}

bool handicap_bars(const struct sim *s, node_id id)
{
        const struct encore *e = &s->encore;

        /* An engine that starts knows no results of checks yet. */
        if (e->handicaps[id] == HANDICAP_RED)
                return !e->has_second_fault || id != e->standby;
        /* Without synchronous replication, max_loss decides, unless the standby has fetched the rest. */
        if (e->handicaps[id] == HANDICAP_FAR_BEHIND)
                return sim_sync(s, e->service)->mode == SYNC_ASYNC && !node_set_has(e->fetched, id);
        return handicaps[e->handicaps[id]].bars;
}
