/*
 * A modelled database: primary or standby, with a position along a line of timelines. It accepts
 * writes when it is an open primary that clients can reach, which is what must never be true of
 * two at a time.
 */
#include <stdio.h>
#include <string.h>

#include "tests/sim/sim.h"

#define LSN_FIRST 1000
#define TIMELINES_MAX (sizeof(((struct sim *)0)->timeline_fork[0]) / sizeof(uint64_t))
/* How long a stopped server is asked in vain before the agent says that it hangs. */
#define HANG_NOTICED (2 * USEC_PER_SEC)

static struct database *database_of(struct machine *m, size_t service)
{
        return &m->hands[service].database;
}

static enum failover_database_state state_of(const struct sim *s, const struct machine *m,
                                             const struct database *d)
{
        if (!hands_agent_awake(s, m))
                return FAILOVER_DATABASE_UNKNOWN;
        if (!d->exists)
                return FAILOVER_DATABASE_ABSENT;
        if (d->running && d->recovering)
                return FAILOVER_DATABASE_STARTING;
        if (d->running)
                return d->noticed ? FAILOVER_DATABASE_HUNG : FAILOVER_DATABASE_RUNNING;
        return d->crashed ? FAILOVER_DATABASE_CRASHED : FAILOVER_DATABASE_DOWN;
}

static enum failover_database_role role_of(const struct database *d)
{
        if (!d->exists)
                return FAILOVER_ROLE_NONE;
        return d->primary && !d->guarded ? FAILOVER_ROLE_PRIMARY : FAILOVER_ROLE_STANDBY;
}

/* Each timeline is a server that writes one transaction a byte, and the next one goes on with the numbers. */
static void name_transactions(const struct sim *s, size_t service, const struct database *d, struct gtid_set *ret)
{
        uint64_t timeline = d->timeline, last = d->lsn;

        while (timeline != 0 && s->plan.gtids != GTID_NONE) {
                uint64_t fork = s->timeline_fork[service][timeline], parent = s->timeline_parent[service][timeline];
                struct gtid_range r = { .last = last };

                gtid_set_mariadb_source(&r, 0, (uint32_t)timeline);
                if (s->plan.gtids == GTID_MYSQL)
                        r.first = parent == 0 ? 1 : fork + 1;
                if (parent == 0 || last > fork)
                        gtid_add(ret, s->plan.gtids, &r);
                last = fork < last ? fork : last;
                timeline = parent;
        }
}

void database_status(const struct sim *s, const struct machine *m, size_t service,
                     struct node_database_status *ret)
{
        const struct database *d = &m->hands[service].database;

        *ret = (struct node_database_status){
                .at = machine_clock(s, m),
                .state = state_of(s, m, d),
                .role = role_of(d),
                .healthy = d->running && !d->noticed && !d->recovering,
                .writable = d->running && d->open && !d->noticed,
                .streaming = d->running && d->streaming,
                .facts.deposed = disaster_tells(s, d, service),
                .frozen = d->frozen,
                .facts.clean = !d->running && d->clean,
                .position = { .system_id = d->system_id, .timeline = d->timeline, .lsn = d->lsn },
                .upstream = d->streaming ? d->upstream : NODE_NOBODY,
                .sync = d->answer,
                .facts.stall = d->running && d->open ? d->stall : 0,
                .facts.differs = d->differs,
                .proofs[PROOF_PROMOTION].state = d->is_flawed ? PROOF_FAILED : PROOF_NOT_OFFERED,
        };
        name_transactions(s, service, d, &ret->position.gtids);
        answers_report(s, m, service, ret);
        conversion_report(s, d, ret);
        tail_report(s, m, service, ret);
        if (s->plan.has_own_agents && d->running && d->recovering && d->recovered_at > s->now) {
                ret->facts.working = true;
                ret->facts.crashed_at = d->crashed_at;
                ret->facts.replay_left = d->recovered_at - s->now;
        }
        if (!s->plan.has_database) {
                ret->state = FAILOVER_DATABASE_RUNNING;
                ret->healthy = true;
        }
        if (s->now < m->unhealthy_until)
                ret->healthy = false;
        if (!ret->healthy)
                (void)snprintf(ret->reason, sizeof(ret->reason), "the database does not answer");
}

bool database_has_all(const struct sim *s, size_t service, const struct database *b,
                      const struct database *a)
{
        uint64_t timeline = b->timeline, lsn = b->lsn;

        if (a->system_id != b->system_id)
                return false;
        while (timeline != a->timeline) {
                if (timeline == 0)
                        return false;
                if (s->timeline_fork[service][timeline] < lsn)
                        lsn = s->timeline_fork[service][timeline];
                timeline = s->timeline_parent[service][timeline];
        }
        return a->lsn <= lsn;
}

static bool can_stream(struct sim *s, struct machine *m, size_t service, node_id from)
{
        struct machine *peer;
        struct database *d;

        if (from == NODE_NOBODY || from == m->id)
                return false;
        peer = sim_machine(s, from);
        d = database_of(peer, service);
        return machine_is_awake(s, peer) && d->running && !d->hung && !d->suspended &&
               ((d->primary && d->open) || d->leads) &&
               !network_is_cut(s, from, m->id) && !network_is_cut(s, m->id, from);
}

static void catch_up(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = database_of(m, service);
        const struct database *from = database_of(sim_machine(s, d->upstream), service);

        d->timeline = from->timeline;
        d->lsn = from->lsn;
}

/* Some of what it lacks, which may end on an older timeline than its primary's. */
static void receive(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = database_of(m, service);
        const struct database *from = database_of(sim_machine(s, d->upstream), service);
        uint64_t timeline = from->timeline;

        if (s->now < d->lags_until)
                return;
        if (!sim_chance(s, s->plan.lag_permille)) {
                catch_up(s, m, service);
                return;
        }
        d->lsn = sim_between(s, d->lsn, from->lsn);
        while (timeline != d->timeline && d->lsn < s->timeline_fork[service][timeline])
                timeline = s->timeline_parent[service][timeline];
        d->timeline = timeline;
}

/* Follows its primary, as far as it reaches it. */
static void follow(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = database_of(m, service);
        bool was_streaming = d->streaming;

        if (!d->running || d->hung || d->primary || d->frozen)
                return;
        d->streaming = can_stream(s, m, service, d->upstream) &&
                       database_of(sim_machine(s, d->upstream), service)->edition.origin ==
                               d->edition.origin &&
                       database_has_all(s, service,
                                        database_of(sim_machine(s, d->upstream), service), d);
        if (d->streaming)
                receive(s, m, service);
        if (d->streaming != was_streaming) {
                d->streaming_since = s->now;
                STORY(s, m, "its standby %s", d->streaming ? "streams" : "does not stream");
                hands_report(s, m, service);
        }
}

static void take_writes(struct sim *s, struct machine *m, size_t service)
{
        if (s->accepting[service] != m->id || s->encore.is_idle)
                return;
        database_of(m, service)->lsn += sim_between(s, 1, SIM_WRITE_MAX);
        s->tally.database_writes++;
        answers_write(s, m, service);
}

void database_tick(struct sim *s, struct occurrence *o)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++)
                if (machine_is_awake(s, sim_machine(s, (node_id)i)))
                        for (size_t k = 0; k < s->plan.n_services; k++) {
                                take_writes(s, sim_machine(s, (node_id)i), k);
                                follow(s, sim_machine(s, (node_id)i), k);
                        }
        for (size_t k = 0; k < s->plan.n_services; k++)
                commits_acknowledge(s, k);
        records_check(s);
        queue_plan_again(&s->queue, o, s->now + SIM_TICK);
}

/* What the standbys still lack when a primary ends in good order, they get first. */
static void drain(struct sim *s, struct machine *m, size_t service)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++) {
                struct machine *standby = sim_machine(s, (node_id)i);
                struct database *d = database_of(standby, service);

                if (!d->streaming || d->upstream != m->id || !machine_is_awake(s, standby))
                        continue;
                follow(s, standby, service);
                if (d->streaming && s->now >= d->lags_until)
                        catch_up(s, standby, service);
        }
}

void database_close(struct sim *s, struct machine *m, size_t service, bool clean)
{
        struct database *d = database_of(m, service);

        if (!d->running)
                return;
        clean = clean && !d->suspended;
        d->suspended = false;
        if (clean && d->open) {
                drain(s, m, service);
                answers_shut_down(s, m, service);
        }
        STORY(s, m, "its database is closed%s", clean ? "" : " by force");
        d->running = false;
        d->hung = false;
        d->noticed = false;
        d->open = false;
        d->streaming = false;
        d->recovering = false;
        d->guarded = false;
        d->crashed = false;
        d->clean = clean;
        check_resources(s, m, service);
}

void database_crash(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = database_of(m, service);

        if (!d->running || !machine_is_awake(s, m))
                return;
        STORY(s, m, "its database crashes");
        d->suspended = false;
        d->running = false;
        d->hung = false;
        d->noticed = false;
        d->open = false;
        d->streaming = false;
        d->recovering = false;
        d->guarded = false;
        d->crashed = true;
        d->clean = false;
        check_resources(s, m, service);
        hands_report(s, m, service);
}

static void hang_ends(struct sim *s, struct occurrence *o)
{
        struct database *d = database_of(o->machine, o->service);

        if (!d->hung || o->life != o->machine->boot)
                return;
        STORY(s, o->machine, "its database goes on");
        d->hung = false;
        d->noticed = false;
        check_resources(s, o->machine, o->service);
        hands_report(s, o->machine, o->service);
}

static void hang_noticed(struct sim *s, struct occurrence *o)
{
        struct database *d = database_of(o->machine, o->service);

        if (!d->hung || o->life != o->machine->boot)
                return;
        d->noticed = true;
        hands_report(s, o->machine, o->service);
}

void database_hang(struct sim *s, struct machine *m, size_t service, usec_t length)
{
        struct database *d = database_of(m, service);
        struct occurrence *o;

        if (!d->running || d->hung)
                return;
        STORY(s, m, "its database stands still for %llu ms",
              (unsigned long long)(length / USEC_PER_MSEC));
        d->hung = true;
        check_resources(s, m, service);
        o = sim_plan_at(s, s->now + length, hang_ends, m);
        o->service = service;
        o->life = m->boot;
        o = sim_plan_at(s, s->now + HANG_NOTICED, hang_noticed, m);
        o->service = service;
        o->life = m->boot;
}

/* Whoever starts the data directory of a primary, the server itself among them, gets one without writes. */
static void recovery_ends(struct sim *s, struct occurrence *o)
{
        struct database *d = database_of(o->machine, o->service);

        if (!d->recovering || o->life != o->machine->boot)
                return;
        STORY(s, o->machine, "its database has recovered");
        d->recovering = false;
        d->guarded = true;
        hands_report(s, o->machine, o->service);
}

void database_recover(struct sim *s, struct machine *m, size_t service, usec_t length)
{
        struct database *d = database_of(m, service);
        struct occurrence *o;

        if (!d->running || d->hung || d->suspended || !d->open || !machine_is_awake(s, m))
                return;
        STORY(s, m, "its database recovers for %llu ms",
              (unsigned long long)(length / USEC_PER_MSEC));
        d->recovering = true;
        d->crashed_at = s->now;
        d->recovered_at = s->now + length;
        d->open = false;
        s->tally.recoveries++;
        check_resources(s, m, service);
        hands_report(s, m, service);
        o = sim_plan_at(s, s->now + length, recovery_ends, m);
        o->service = service;
        o->life = m->boot;
}

void database_lag(struct sim *s, struct machine *m, size_t service, usec_t length)
{
        struct database *d = database_of(m, service);

        if (!d->streaming || s->now < d->lags_until)
                return;
        STORY(s, m, "its standby receives nothing for %llu ms",
              (unsigned long long)(length / USEC_PER_MSEC));
        d->lags_until = s->now + length;
        s->tally.lags++;
}

static void run_as(struct database *d, bool primary)
{
        d->exists = true;
        d->suspended = false;
        d->running = true;
        d->hung = false;
        d->noticed = false;
        d->recovering = false;
        d->guarded = false;
        d->crashed = false;
        d->primary = primary;
        d->open = primary;
        d->leads = false;
        d->frozen = false;
        d->streaming = false;
}

void database_new_timeline(struct sim *s, size_t service, struct database *d)
{
        uint64_t timeline = s->timelines[service] + 1;

        if (timeline >= TIMELINES_MAX)
                return;
        s->timelines[service] = timeline;
        s->timeline_fork[service][timeline] = d->lsn;
        s->timeline_parent[service][timeline] = d->timeline;
        d->timeline = timeline;
}

static const char *promote(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = database_of(m, service);

        if (!d->running || d->hung || d->recovering)
                return "the database does not run";
        check_promotion(s, m, service);
        commits_open(s, m, service);
        if (!d->primary || d->guarded)
                database_new_timeline(s, service, d);
        run_as(d, true);
        s->tally.promotions++;
        return NULL;
}

static const char *restart(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = database_of(m, service);

        if (!d->exists || !d->primary)
                return "there is no primary to start";
        if (d->running && d->recovering)
                return "the database recovers";
        commits_open(s, m, service);
        if (d->guarded)
                database_new_timeline(s, service, d);
        run_as(d, true);
        return NULL;
}

static const char *start_standby(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = database_of(m, service);

        if (!d->exists)
                return "there is no data directory";
        run_as(d, false);
        follow(s, m, service);
        return NULL;
}

static const char *rejoin(struct sim *s, struct machine *m, size_t service,
                          const struct node_run *run)
{
        node_id peer = run->peer;
        struct database *d = database_of(m, service);
        const struct database *from;
        bool fits;

        if (!can_stream(s, m, service, peer))
                return "the master cannot be reached";
        if (d->is_stuck) {
                run_as(d, false);
                return "it cannot be rewound";
        }
        from = database_of(sim_machine(s, peer), service);
        fits = d->exists && d->edition.origin == from->edition.origin;
        if (d->exists && !fits && run->step == FAILOVER_STEP_REJOIN)
                return "the master has another version";
        fits = fits && database_has_all(s, service, from, d);
        d->edition = from->edition;
        d->is_retired = false;
        run_as(d, false);
        d->system_id = from->system_id;
        d->upstream = peer;
        d->is_unflushed = false;
        if (fits)
                receive(s, m, service);
        else
                catch_up(s, m, service);
        d->streaming = true;
        d->streaming_since = s->now;
        return NULL;
}

static const char *bootstrap(struct sim *s, struct machine *m, size_t service,
                             enum failover_bootstrap how)
{
        struct database *d = database_of(m, service);

        if (how == FAILOVER_BOOTSTRAP_ADOPT && !d->exists)
                return "there is no data directory";
        if (!d->exists) {
                d->system_id = random_next(&s->random) | 1;
                d->lsn = LSN_FIRST;
                d->timeline = 0;
                database_new_timeline(s, service, d);
        }
        s->upgrades[service].is_replaced |=
                s->upgrades[service].record.version != 0 &&
                conversion_version(d) != upgrade_in_force(&s->upgrades[service].record);
        /* The primary of a removed service is adopted without a break. */
        if (d->running && d->open)
                return how >= FAILOVER_BOOTSTRAP_ADOPT && how <= FAILOVER_BOOTSTRAP_ADOPT_STANDBY ? NULL : "a primary runs here";
        /* It opens with the promotion, under a lease. */
        run_as(d, false);
        return NULL;
}

/* The upstream is idle. */
static const char *lead(struct database *d)
{
        if (!d->exists || d->hung || d->recovering || (d->running && d->open))
                return "there is no standby";
        run_as(d, false);
        d->upstream = NODE_NOBODY;
        d->leads = true;
        return NULL;
}

static const char *freeze(struct database *d)
{
        if (!d->running || d->hung || d->recovering)
                return "the database does not run";
        if (d->primary && !d->guarded)
                return "it is no standby";
        d->frozen = true;
        d->leads = false;
        d->streaming = false;
        return NULL;
}

static const char *demote(struct sim *s, struct machine *m, size_t service, enum failover_mode mode)
{
        struct database *d = database_of(m, service);

        if (d->hung && mode == FAILOVER_MODE_FAST)
                return "the database does not end";
        database_close(s, m, service, mode == FAILOVER_MODE_FAST);
        d->crashed = false;
        return NULL;
}

const char *database_step(struct sim *s, struct machine *m, size_t service,
                          const struct hands_step *step)
{
        struct database *d = database_of(m, service);

        if (conversion_refuses(d, step->run.step))
                return "an upgrade has not been concluded";
        switch (step->run.step) {
        case FAILOVER_STEP_PROMOTE:
                return promote(s, m, service);
        case FAILOVER_STEP_DEMOTE:
                return demote(s, m, service, step->run.mode);
        case FAILOVER_STEP_RESTART:
                return restart(s, m, service);
        case FAILOVER_STEP_START:
                return start_standby(s, m, service);
        case FAILOVER_STEP_LEAD:
                return lead(d);
        case FAILOVER_STEP_FREEZE:
                return freeze(d);
        case FAILOVER_STEP_REJOIN:
        case FAILOVER_STEP_CLONE:
                return rejoin(s, m, service, &step->run);
        case FAILOVER_STEP_BOOTSTRAP:
                return bootstrap(s, m, service, step->run.bootstrap);
        case FAILOVER_STEP_UPGRADE:
                return conversion_step(s, m, service, &step->run);
        case FAILOVER_STEP_SEND_TAIL:
                return d->running ? "the database runs" : NULL;
        case FAILOVER_STEP_FETCH_TAIL:
                return tail_fetch(s, m, service, &step->run);
        case FAILOVER_STEP_CHECKPOINT:
        case FAILOVER_STEP_POSITION:
                return d->running && !d->hung ? NULL : "the database does not run";
        case FAILOVER_STEP_NONE:
        case FAILOVER_STEP_ADDRESS_ADD:
        case FAILOVER_STEP_ADDRESS_REMOVE:
        case FAILOVER_STEP_BEFORE_PROMOTE:
        case FAILOVER_STEP_AFTER_PROMOTE:
        case FAILOVER_STEP_BEFORE_DEMOTE:
        case FAILOVER_STEP_BEFORE_RESTART:
        case FAILOVER_STEP_AFTER_DEMOTE:
        case FAILOVER_STEP_POWER_OFF:
        case FAILOVER_STEP_FOLLOW:
        case FAILOVER_STEP_UNFREEZE:
        case FAILOVER_STEP_SLOTS:
        case FAILOVER_STEPS:
                break;
        }
        return "no step for a database";
}
