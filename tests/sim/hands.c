/*
 * The hands of a machine, by the contract of executor and agent: they hold each lease's deadlines
 * by their own clock and let go by themselves, whatever the engine does; they carry out steps, but
 * nothing that opens a service unless the lease lasts; they survive the engine.
 */
#include <stdlib.h>
#include <string.h>

#include "election/base/chain.h"
#include "election/base/memory.h"
#include "tests/sim/sim.h"

#define TALK_MIN 20
#define TALK_MAX (2 * USEC_PER_MSEC)
#define TALK_SLOW (30 * USEC_PER_MSEC)
/* What must be left of a lease when something is opened under it (rule L11). */
#define ACTION_BUDGET (2 * USEC_PER_MSEC)
#define KERNEL_LATE_MAX (80 * USEC_PER_MSEC)
#define ADDRESS_STEP_MAX (20 * USEC_PER_MSEC)
#define AGENT_RESTART_MAX (1 * USEC_PER_SEC)
#define SUSPENSION_LOOK (100 * USEC_PER_MSEC)
#define REPORT_EVERY (1 * USEC_PER_SEC)
#define UNPLUGGED "address 10.0.0.100: eth1 has no carrier"

/* An event for the engine with what it points to. */
struct told {
        struct node_event event;
        struct node_database_status status;
};

bool hands_executor_awake(const struct sim *s, const struct machine *m)
{
        return machine_is_awake(s, m) && m->executor_up && s->now >= m->executor_paused_until;
}

bool hands_agent_awake(const struct sim *s, const struct machine *m)
{
        return machine_is_awake(s, m) && m->agent_up && s->now >= m->agent_paused_until;
}

static usec_t later(usec_t a, usec_t b)
{
        return a > b ? a : b;
}

/* Whether the executor that @o is meant for takes it now. If it sleeps, @o is planned again. */
static bool executor_takes(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;

        if (!m->up || !m->executor_up || o->life != m->executor_life)
                return false;
        if (hands_executor_awake(s, m))
                return true;
        queue_plan_again(&s->queue, o, later(m->suspended_until, m->executor_paused_until));
        return false;
}

static usec_t talk_delay(struct sim *s)
{
        return sim_chance(s, 20) ? sim_between(s, TALK_MIN, TALK_SLOW)
                                 : sim_between(s, TALK_MIN, TALK_MAX);
}

/* To the engine. */

static void engine_hears(struct sim *s, struct occurrence *o)
{
        struct told *t = o->data;

        if (!engine_takes(s, o))
                return;
        t->event.status = &t->status;
        engine_feed(s, o->machine, &t->event);
}

void hands_tell(struct sim *s, struct machine *m, const struct node_event *event)
{
        struct occurrence *o;
        struct told *t;

        if (!m->engine.running)
                return;
        m->to_engine_last = later(m->to_engine_last, s->now + talk_delay(s));
        o = sim_plan_at(s, m->to_engine_last, engine_hears, m);
        o->life = m->engine.life;
        o->data = t = must_alloc(1, sizeof(*t));
        t->event = *event;
        if (event->status)
                t->status = *event->status;
        else
                database_status(s, m, event->service, &t->status);
}

void hands_report(struct sim *s, struct machine *m, size_t service)
{
        if (hands_executor_awake(s, m) && twin_home(m) <= s->plan.n_candidates)
                hands_tell(s, m,
                           &(struct node_event){ .type = NODE_HANDS_STATUS, .service = service });
}

static void report_regularly(struct sim *s, struct occurrence *o)
{
        if (!executor_takes(s, o))
                return;
        for (size_t i = 0; i < s->plan.n_services; i++)
                hands_report(s, o->machine, i);
        queue_plan_again(&s->queue, o, s->now + REPORT_EVERY);
}

static bool is_unplugged(const struct sim *s, const struct machine *m)
{
        return s->now < m->unplugged_until;
}

static void tell_addresses(struct sim *s, struct machine *m, size_t service)
{
        hands_tell(s, m,
                   &(struct node_event){ .type = NODE_HANDS_ADDRESSES,
                                         .service = service,
                                         .ok = m->hands[service].address && !is_unplugged(s, m),
                                         .text = is_unplugged(s, m) ? UNPLUGGED : NULL });
}

static bool has_gate(const struct sim *s, const struct machine *m)
{
        return !(s->plan.ungated >> m->id & 1);
}

void hands_greet(struct sim *s, struct machine *m)
{
        for (size_t i = 0; i < s->plan.n_services && twin_home(m) <= s->plan.n_candidates; i++) {
                hands_report(s, m, i);
                if (s->plan.has_address)
                        tell_addresses(s, m, i);
                hands_tell(s, m,
                           &(struct node_event){ .type = NODE_HANDS_GATE,
                                                 .service = i,
                                                 .gate = has_gate(s, m) ? GATE_ON : GATE_OFF });
        }
}

/* The address, with a lifetime that the kernel keeps. */

static void remove_address(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];

        h->address_wanted = false;
        if (!h->address)
                return;
        h->address = false;
        STORY(s, m, "its address is taken away");
        check_resources(s, m, service);
}

static void kernel_removes(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;
        struct hands *h = &m->hands[o->service];

        if (o->life != m->boot || !h->address || !m->up)
                return;
        if (!machine_is_awake(s, m)) {
                queue_plan_again(&s->queue, o, m->suspended_until);
                return;
        }
        if (!instant_reached(h->address_until, machine_clock(s, m)))
                return;
        h->address = false;
        STORY(s, m, "the kernel takes its address away");
        check_resources(s, m, o->service);
        if (hands_executor_awake(s, m))
                tell_addresses(s, m, o->service);
}

static void plan_removal(struct sim *s, struct machine *m, size_t service)
{
        usec_t at = sim_clock_when(&m->clock, m->hands[service].address_until, s->now);
        struct occurrence *o = sim_plan_at(s, at + sim_between(s, 0, KERNEL_LATE_MAX), kernel_removes, m);

        o->service = service;
        o->life = m->boot;
}

/* Whole seconds, rounded down; a lease that has no whole second left is not prolonged. */
static void prolong_address(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];
        struct instant now = machine_clock(s, m);
        usec_t whole = instant_until(h->hold.close_by, now) / USEC_PER_SEC * USEC_PER_SEC;

        if (whole == 0 || h->suspended)
                return;
        h->address_until = instant_after(now, whole);
        plan_removal(s, m, service);
        if (!h->address && h->address_wanted && !is_unplugged(s, m)) {
                h->address = true;
                STORY(s, m, "its address is put back");
                check_resources(s, m, service);
                tell_addresses(s, m, service);
        }
}

/* It goes, or comes back. */
static void look_at_link(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;

        if (!m->up || !m->executor_up)
                return; /* who starts looks */
        if (!hands_executor_awake(s, m)) {
                queue_plan_again(&s->queue, o, later(m->suspended_until, m->executor_paused_until));
                return;
        }
        for (size_t i = 0; i < s->plan.n_services; i++) {
                if (m->hands[i].armed && m->hands[i].address_wanted)
                        prolong_address(s, m, i);
                tell_addresses(s, m, i);
        }
}

void hands_unplug(struct sim *s, struct machine *m, usec_t length)
{
        if (!m->up || m->id > s->plan.n_candidates || is_unplugged(s, m))
                return;
        m->unplugged_until = s->now + length;
        s->tally.unplugged++;
        STORY(s, m, "no client reaches it for %llu ms", (unsigned long long)length / 1000);
        (void)sim_plan_at(s, s->now, look_at_link, m);
        (void)sim_plan_at(s, m->unplugged_until, look_at_link, m);
}

static void look_at_health(struct sim *s, struct occurrence *o)
{
        for (size_t i = 0; i < s->plan.n_services && o->machine->up; i++)
                hands_report(s, o->machine, i);
}

void hands_find_unhealthy(struct sim *s, struct machine *m, usec_t length)
{
        if (!m->up || m->id > s->plan.n_candidates || s->now < m->unhealthy_until)
                return;
        m->unhealthy_until = s->now + length;
        s->tally.unhealthy++;
        STORY(s, m, "its services are found unhealthy for %llu ms", (unsigned long long)length / 1000);
        (void)sim_plan_at(s, s->now, look_at_health, m);
        (void)sim_plan_at(s, m->unhealthy_until, look_at_health, m);
}

/* The gate, which the kernel closes. */

bool hands_gate_is_closed(const struct sim *s, const struct machine *m, size_t service)
{
        const struct hands *h = &m->hands[service];

        return h->armed && instant_reached(h->gate_until, machine_clock(s, m));
}

static void renew_gate(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];

        h->gate_until = lease_gate_closes_at(h->hold.ttl, h->hold.demote_at, h->hold.close_by);
        if (!instant_reached(h->hold.demote_at, h->gate_until))
                sim_fail(s, "the gate of %s would close on a master whose lease is valid",
                         sim_node_name(s, m->id));
}

/* Letting go. */

static void end_step(struct sim *s, struct machine *m, size_t service, struct hands_step *step,
                     const char *failure)
{
        step->running = false;
        STORY(s, m, "step %llu, %s, ended%s%s", (unsigned long long)step->id,
              failover_step_name(step->run.step), failure ? ": " : "", failure ? failure : "");
        if (step->engine_life != m->engine.life)
                return; /* a later engine counts its own steps */
        hands_tell(s, m,
                   &(struct node_event){ .type = NODE_HANDS_DONE,
                                         .service = service,
                                         .epoch = step->epoch,
                                         .id = step->id,
                                         .ok = !failure,
                                         .text = failure ? failure : "" });
}

static void cancel_steps(struct sim *s, struct machine *m, size_t service, const char *why)
{
        for (size_t i = 0; i < SIM_STEPS_MAX; i++)
                if (m->hands[service].steps[i].running)
                        end_step(s, m, service, &m->hands[service].steps[i], why);
        m->hands[service].database.busy_until = s->now;
}

/* Both ends of the hands have a part: the agent the database, the executor all. */
static void let_go_now(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];

        database_close(s, m, service, false);
        remove_address(s, m, service);
        h->armed = false;
        h->epoch_dead = h->epoch;
        h->letting_go = h->suspended = false;
        h->deadline_life++;
        s->tally.let_go++;
        STORY(s, m, "the hands have let go of epoch %llu", (unsigned long long)h->epoch);
        hands_report(s, m, service);
        if (s->plan.has_address)
                tell_addresses(s, m, service);
        hands_tell(s, m,
                   &(struct node_event){ .type = NODE_HANDS_CLOSED,
                                         .service = service,
                                         .epoch = h->epoch,
                                         .ok = true,
                                         .text = "the deadline came" });
}

static usec_t when_somebody_wakes(const struct sim *s, const struct machine *m)
{
        usec_t until = USEC_INFINITY;

        if (m->executor_up)
                until = later(m->executor_paused_until, m->suspended_until);
        if (m->agent_up && later(m->agent_paused_until, m->suspended_until) < until)
                until = later(m->agent_paused_until, m->suspended_until);
        return later(until, s->now);
}

static void last_moment(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;
        struct hands *h = &m->hands[o->service];

        if (!m->up || !h->armed || o->life != h->deadline_life)
                return;
        if (hands_executor_awake(s, m)) {
                let_go_now(s, m, o->service);
                return;
        }
        if (hands_agent_awake(s, m)) {
                /* The executor does its part when it can; the kernel looks after the address. */
                database_close(s, m, o->service, false);
                if (m->executor_up)
                        queue_plan_again(&s->queue, o,
                                         later(m->executor_paused_until, m->suspended_until));
                return;
        }
        if (when_somebody_wakes(s, m) != USEC_INFINITY)
                queue_plan_again(&s->queue, o, when_somebody_wakes(s, m));
}

/* The guard is for those who wake late: all of it is used sometimes. */
static struct instant latest(struct sim *s, const struct node_hold *h)
{
        usec_t guard = instant_until(h->valid_until, h->close_by);

        if (guard == 0 || guard == USEC_INFINITY)
                return h->close_by;
        return instant_after(h->close_by,
                             sim_chance(s, 500) ? guard - 1 : sim_between(s, 0, guard - 1));
}

static void begin_to_let_go(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];
        struct instant now = machine_clock(s, m), by = latest(s, &h->hold);
        struct occurrence *o;
        usec_t at;

        h->letting_go = true;
        h->suspended = false;
        STORY(s, m, "the hands begin to let go of epoch %llu", (unsigned long long)h->epoch);
        if (hands_executor_awake(s, m)) {
                cancel_steps(s, m, service, "the deadline came");
                remove_address(s, m, service);
        }
        if (instant_reached(h->hold.close_by, now))
                at = s->now;
        else
                at = sim_clock_when(&m->clock, by, s->now);
        if (at > s->now && sim_chance(s, 500))
                at = sim_between(s, s->now, at);
        o = sim_plan_at(s, at, last_moment, m);
        o->service = service;
        o->life = ++h->deadline_life;
}

/* Suspending. An address behind the closed gate counts as absent. */

static bool may_suspend(const struct sim *s, const struct machine *m, size_t service)
{
        const struct hands *h = &m->hands[service];

        return has_gate(s, m) && m->executor_up &&
               !instant_reached(h->hold.suspend_until, machine_clock(s, m)) &&
               (!s->plan.has_database || (m->agent_up && h->database.running && h->database.open));
}

static void end_suspension(struct sim *s, struct machine *m, size_t service)
{
        m->hands[service].hold.suspend_until = INSTANT_NEVER;
        if (m->hands[service].suspended)
                begin_to_let_go(s, m, service);
}

static void look_at_suspension(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;
        struct hands *h = &m->hands[o->service];
        struct database *d = &h->database;

        if (!m->up || !h->suspended || o->life != h->deadline_life)
                return;
        queue_plan_again(&s->queue, o, s->now + SUSPENSION_LOOK);
        if (!hands_executor_awake(s, m) && !hands_agent_awake(s, m))
                return;
        if (may_suspend(s, m, o->service) && s->plan.has_database && hands_agent_awake(s, m) &&
            !d->suspended) {
                STORY(s, m, "its database is frozen");
                d->suspended = true;
                check_resources(s, m, o->service);
        }
        if (!may_suspend(s, m, o->service) || (s->plan.has_database && !d->suspended))
                end_suspension(s, m, o->service);
}

static void suspend(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];
        usec_t by = sim_clock_when(&m->clock, h->hold.close_by, s->now);
        struct occurrence *o = sim_plan_at(s, sim_between(s, s->now, later(by, s->now)),
                                           look_at_suspension, m);

        STORY(s, m, "the hands suspend epoch %llu", (unsigned long long)h->epoch);
        s->tally.suspensions++;
        h->suspended = true;
        o->service = service;
        o->life = ++h->deadline_life;
        if (!hands_executor_awake(s, m) || !s->plan.has_address)
                return;
        h->address = false;
        check_resources(s, m, service);
        tell_addresses(s, m, service);
}

/* The answers that were held back reach their clients now. */
static void resume(struct sim *s, struct machine *m, const struct node_effect *e)
{
        struct hands *h = &m->hands[e->service];

        if (s->epoch_accepted[e->service] > h->epoch && s->tally.etcd_forks == 0 &&
            s->disaster.survivor == NODE_NOBODY)
                sim_fail(s, "%s continues after a suspension, but %s was master meanwhile",
                         sim_node_name(s, m->id), sim_node_name(s, s->accepted_last[e->service]));
        STORY(s, m, "the hands continue under epoch %llu", (unsigned long long)e->epoch);
        s->tally.resumed++;
        s->tally.resumed_anew += e->epoch != h->epoch;
        h->suspended = h->database.suspended = false;
}

void hands_engine_gone(struct sim *s, struct machine *m)
{
        for (size_t i = 0; i < s->plan.n_services; i++)
                end_suspension(s, m, i);
}

static void deadline_comes(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;
        struct hands *h = &m->hands[o->service];

        if (!m->up || !h->armed || h->letting_go || o->life != h->deadline_life)
                return;
        if (!hands_executor_awake(s, m) && !hands_agent_awake(s, m)) {
                usec_t at = when_somebody_wakes(s, m);

                if (at != USEC_INFINITY && at > s->now)
                        queue_plan_again(&s->queue, o, at);
                return;
        }
        if (may_suspend(s, m, o->service))
                suspend(s, m, o->service);
        else
                begin_to_let_go(s, m, o->service);
}

static void arm_deadline(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];
        struct occurrence *o = sim_plan_at(s, sim_clock_when(&m->clock, h->hold.demote_at, s->now),
                                           deadline_comes, m);

        o->service = service;
        o->life = ++h->deadline_life;
}

void hands_unpause(struct sim *s, struct machine *m)
{
        for (size_t i = 0; i < s->plan.n_services; i++) {
                const struct hands *h = &m->hands[i];

                if (h->armed && !h->letting_go && !h->suspended)
                        arm_deadline(s, m, i);
                if (h->address && !h->is_disowned)
                        plan_removal(s, m, i);
        }
}

void hands_catch_up(struct sim *s, struct machine *m)
{
        struct instant now = machine_clock(s, m);

        for (size_t i = 0; i < s->plan.n_services; i++) {
                struct hands *h = &m->hands[i];

                if (h->address && instant_reached(h->address_until, now))
                        h->address = false;
                if (!h->armed || !instant_reached(h->hold.close_by, now))
                        continue;
                if (h->suspended && !h->address && (h->database.suspended || !s->plan.has_database))
                        continue;
                if (hands_executor_awake(s, m))
                        let_go_now(s, m, i);
                else if (hands_agent_awake(s, m))
                        database_close(s, m, i, false);
        }
}

/* From the engine. */

static void acknowledge(struct sim *s, struct machine *m, const struct node_effect *e)
{
        hands_tell(s, m,
                   &(struct node_event){ .type = NODE_HANDS_ACK,
                                         .service = e->service,
                                         .epoch = e->epoch,
                                         .close_by = m->hands[e->service].hold.close_by,
                                         .ok = may_suspend(s, m, e->service) });
}

static void take_hold(struct sim *s, struct machine *m, const struct node_effect *e)
{
        struct hands *h = &m->hands[e->service];
        bool continues = h->armed && (e->epoch == h->epoch || e->hold.resumes == h->epoch);

        if (e->epoch > h->epoch && !continues && h->suspended)
                end_suspension(s, m, e->service);
        if (h->letting_go || e->epoch < h->epoch_seen || e->epoch <= h->epoch_dead ||
            (e->hold.resumes != 0 && !continues))
                return;
        if (h->suspended && instant_reached(e->hold.demote_at, machine_clock(s, m))) {
                acknowledge(s, m, e);
                return;
        }
        if (h->suspended)
                resume(s, m, e);
        if (!h->armed || e->epoch > h->epoch || instant_until(h->hold.close_by, machine_clock(s, m)) > s->plan.ttl) {
                h->hold = e->hold;
                h->epoch = e->epoch;
                h->armed = true;
                h->is_disowned = false;
        } else {
                h->hold.incarnation = e->hold.incarnation;
                h->hold.suspend_until = e->hold.suspend_until;
                h->hold.demote_at = instant_later(h->hold.demote_at, e->hold.demote_at);
                h->hold.close_by = instant_later(h->hold.close_by, e->hold.close_by);
                h->hold.valid_until = instant_later(h->hold.valid_until, e->hold.valid_until);
        }
        h->epoch_seen = e->epoch;
        arm_deadline(s, m, e->service);
        renew_gate(s, m, e->service);
        if (h->address || h->address_wanted)
                prolong_address(s, m, e->service);
        check_resources(s, m, e->service);
        acknowledge(s, m, e);
}

static void take_let_go(struct sim *s, struct machine *m, const struct node_effect *e)
{
        struct hands *h = &m->hands[e->service];

        if (h->suspended && e->epoch >= h->epoch)
                end_suspension(s, m, e->service);
        if (!h->armed || h->epoch != e->epoch)
                return;
        /* Rule K5: no clock ends a lasting hold, so its release is the order to close. */
        if (lease_lasts(h->hold.close_by, machine_clock(s, m)) && (h->database.open || h->address) &&
            h->epoch_lost == e->epoch) {
                cancel_steps(s, m, e->service, "the lease is lost");
                let_go_now(s, m, e->service);
                return;
        }
        h->armed = false;
        h->epoch_dead = h->epoch;
        h->letting_go = false;
        h->deadline_life++;
        h->address_wanted = false;
        if (h->database.open || h->address)
                sim_fail(s, "%s is told that all of epoch %llu is closed, but it is not",
                         sim_node_name(s, m->id), (unsigned long long)e->epoch);
}

/* A database stays open and keeps its address. An address alone is taken away. */
static void take_removal(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];

        end_suspension(s, m, service);
        if (!h->armed || h->letting_go)
                return;
        s->tally.removals++;
        if (!s->plan.has_database) {
                let_go_now(s, m, service);
                return;
        }
        STORY(s, m, "the hands leave %s to itself", s->services[service].name);
        h->is_disowned = true;
        h->armed = h->address_wanted = false;
        h->address_until = INSTANT_FOREVER;
        h->epoch_dead = h->epoch;
        h->deadline_life++;
}

static bool opens(enum failover_step step)
{
        return step == FAILOVER_STEP_PROMOTE || step == FAILOVER_STEP_RESTART ||
               step == FAILOVER_STEP_ADDRESS_ADD || step == FAILOVER_STEP_POWER_OFF;
}

static bool is_for_address(enum failover_step step)
{
        return step == FAILOVER_STEP_ADDRESS_ADD || step == FAILOVER_STEP_ADDRESS_REMOVE;
}

/* Why nothing may be opened now, with a fresh look at the clock; NULL if it may. */
static const char *why_not_open(const struct sim *s, const struct machine *m, size_t service,
                                const struct hands_step *step)
{
        const struct hands *h = &m->hands[service];

        if (!h->armed || h->epoch != step->epoch)
                return "no lease is held";
        if (h->letting_go ||
            instant_reached(h->hold.demote_at, instant_after(machine_clock(s, m), ACTION_BUDGET)))
                return "the lease ends too soon";
        return NULL;
}

static const char *address_step(struct sim *s, struct machine *m, size_t service,
                                const struct hands_step *step)
{
        struct hands *h = &m->hands[service];

        if (step->run.step == FAILOVER_STEP_ADDRESS_REMOVE) {
                remove_address(s, m, service);
        } else {
                h->address_wanted = true;
                prolong_address(s, m, service);
                if (is_unplugged(s, m)) {
                        tell_addresses(s, m, service);
                        return UNPLUGGED;
                }
                if (!h->address)
                        return "the lease ends too soon";
        }
        tell_addresses(s, m, service);
        return NULL;
}

static const char *perform(struct sim *s, struct machine *m, size_t service,
                           const struct hands_step *step)
{
        const char *failure;

        if (opens(step->run.step)) {
                failure = why_not_open(s, m, service, step);
                if (failure)
                        return failure;
        }
        if (is_for_address(step->run.step))
                return address_step(s, m, service, step);
        if (step->run.step == FAILOVER_STEP_POWER_OFF)
                return fence_power_off(s, m, step);
        if (failover_step_is_hook(step->run.step))
                return NULL;
        if (!hands_agent_awake(s, m))
                return "the agent does not answer";
        if (step->run.step == FAILOVER_STEP_BOOTSTRAP && m->hands[service].is_disowned)
                remove_address(s, m, service); /* the operator's part of the return */
        failure = database_step(s, m, service, step);
        check_resources(s, m, service);
        hands_report(s, m, service);
        return failure;
}

static void step_ends(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;
        struct hands_step *step = &m->hands[o->service].steps[o->number];
        const char *failure = NULL;

        if (o->epoch != step->life || !step->running || !executor_takes(s, o))
                return;
        if (!s->faults_stopped && sim_chance(s, s->plan.step_failure_permille))
                failure = "it failed";
        /* A step may fail with or without what it was for. */
        if (!failure || sim_chance(s, 300)) {
                const char *other = perform(s, m, o->service, step);

                failure = failure ? failure : other;
        }
        end_step(s, m, o->service, step, failure);
}

static usec_t step_length(struct sim *s, const struct hands_step *step)
{
        if (is_for_address(step->run.step))
                return sim_between(s, 100, ADDRESS_STEP_MAX);
        if ((step->run.step == FAILOVER_STEP_POWER_OFF || failover_step_is_hook(step->run.step)) && !s->faults_stopped)
                return sim_between(s, USEC_PER_MSEC, 2 * s->plan.ttl);
        if (s->faults_stopped || sim_chance(s, 800))
                return sim_between(s, USEC_PER_MSEC, s->plan.step_max / 10);
        return sim_between(s, USEC_PER_MSEC, s->plan.step_max);
}

static struct hands_step *free_step(struct hands *h)
{
        for (size_t i = 0; i < SIM_STEPS_MAX; i++)
                if (!h->steps[i].running)
                        return &h->steps[i];
        return NULL;
}

static void begin_step(struct sim *s, struct machine *m, size_t service, struct hands_step *step)
{
        struct hands *h = &m->hands[service];
        bool is_for_agent = !is_for_address(step->run.step) && step->run.step != FAILOVER_STEP_POWER_OFF &&
                            !failover_step_is_hook(step->run.step);
        usec_t begin = s->now, end;
        struct occurrence *o;

        if (is_for_agent)
                begin = later(begin, h->database.busy_until);
        end = begin + step_length(s, step);
        if (step->run.step == FAILOVER_STEP_SEND_TAIL) /* any other step ends it */
                end += TAIL_OFFER_LASTS;
        else if (is_for_agent)
                h->database.busy_until = end;
        step->life = random_next(&s->random);
        if (failover_step_is_tail(step->run.step))
                tail_begin(s, m, service, step, end);
        o = sim_plan_at(s, end, step_ends, m);
        o->service = service;
        o->number = (uint64_t)(step - h->steps);
        o->life = m->executor_life;
        o->epoch = step->life;
}

static void take_run(struct sim *s, struct machine *m, const struct node_effect *e,
                     uint64_t engine_life)
{
        struct hands *h = &m->hands[e->service];
        struct hands_step *step;

        if (e->run.step == FAILOVER_STEP_DEMOTE)
                cancel_steps(s, m, e->service, "a stop came between");
        step = free_step(h);
        if (!step) {
                sim_fail(s, "%s has %d steps at a time", sim_node_name(s, m->id), SIM_STEPS_MAX);
                return;
        }
        *step = (struct hands_step){
                .running = true,
                .id = e->id ? e->id : e->run.id,
                .epoch = e->epoch,
                .run = e->run,
                .engine_life = engine_life,
        };
        if (e->epoch < h->epoch_seen) {
                end_step(s, m, e->service, step, "an older epoch");
                return;
        }
        if (h->suspended &&
            (e->run.step == FAILOVER_STEP_DEMOTE || e->run.step == FAILOVER_STEP_ADDRESS_REMOVE))
                let_go_now(s, m, e->service);
        h->epoch_seen = e->epoch;
        h->database.ordered = e->sync;
        begin_step(s, m, e->service, step);
}

static void take_cancel(struct sim *s, struct machine *m, const struct node_effect *e,
                        uint64_t engine_life)
{
        struct hands *h = &m->hands[e->service];

        for (size_t i = 0; i < SIM_STEPS_MAX; i++)
                if (h->steps[i].running && h->steps[i].id == e->id &&
                    h->steps[i].engine_life == engine_life)
                        end_step(s, m, e->service, &h->steps[i], "it was cancelled");
}

static void executor_hears(struct sim *s, struct occurrence *o)
{
        const struct node_effect *e = o->data;
        struct machine *m = o->machine;

        if (!executor_takes(s, o))
                return;
        switch (e->type) {
        case NODE_HOLD:
                take_hold(s, m, e);
                if (o->number != m->engine.life)
                        end_suspension(s, m, e->service);
                return;
        case NODE_LET_GO:
                if (e->is_removed)
                        take_removal(s, m, e->service);
                else
                        take_let_go(s, m, e);
                return;
        case NODE_RUN:
                take_run(s, m, e, o->number);
                return;
        case NODE_SYNC:
                commits_order(s, m, e);
                return;
        case NODE_CANCEL:
                take_cancel(s, m, e, o->number);
                return;
        case NODE_PERSIST:
        case NODE_SEND:
        case NODE_ANSWERED:
        case NODE_WOKEN:
        case NODE_MEMBERS:
        case NODE_SNAPSHOT_TAKE:
        case NODE_SNAPSHOT_READ:
        case NODE_SNAPSHOT_WRITE:
        case NODE_ETCD:
        case NODE_MEMO:
        case NODE_KNOCK:
        case NODE_NOTE:
                return;
        }
}

static void pass_on(struct sim *s, struct machine *m, const struct node_effect *e)
{
        struct occurrence *o;

        m->to_hands_last = later(m->to_hands_last, s->now + talk_delay(s));
        o = sim_plan_at(s, m->to_hands_last, executor_hears, m);
        o->life = m->executor_life;
        o->number = m->engine.life;
        o->data = must_copy(e, sizeof(*e));
}

void hands_hold(struct sim *s, struct machine *m, const struct node_effect *e)
{
        pass_on(s, m, e);
}

void hands_let_go(struct sim *s, struct machine *m, const struct node_effect *e)
{
        pass_on(s, m, e);
}

void hands_run(struct sim *s, struct machine *m, const struct node_effect *e)
{
        pass_on(s, m, e);
}

void hands_cancel(struct sim *s, struct machine *m, const struct node_effect *e)
{
        pass_on(s, m, e);
}

/* Start and end of the processes. */

static void start_engine(struct sim *s, struct occurrence *o)
{
        if (executor_takes(s, o))
                engine_start(s, o->machine);
}

void hands_start_engine(struct sim *s, struct machine *m, usec_t delay)
{
        struct occurrence *o = sim_plan_at(s, s->now + delay, start_engine, m);

        o->life = m->executor_life;
}

size_t hands_adopted(const struct sim *s, const struct machine *m, struct node_adopted *ret)
{
        size_t n = 0;

        for (size_t i = 0; i < s->plan.n_services; i++) {
                const struct hands *h = &m->hands[i];

                if (!h->armed || h->letting_go)
                        continue;
                ret[n++] = (struct node_adopted){ .service = i,
                                                  .epoch = h->epoch,
                                                  .incarnation = h->hold.incarnation,
                                                  .demote_at = h->hold.demote_at,
                                                  .close_by = h->hold.close_by };
        }
        return n;
}

/* A hold of an earlier executor is taken up if it lasts; what nobody holds is closed. */
static void take_up(struct sim *s, struct machine *m, size_t service)
{
        struct hands *h = &m->hands[service];

        h->letting_go = h->suspended = false;
        h->hold.suspend_until = INSTANT_NEVER;
        for (size_t i = 0; i < SIM_STEPS_MAX; i++)
                h->steps[i].running = false;
        h->database.busy_until = s->now;
        if (h->armed && !instant_reached(h->hold.demote_at, machine_clock(s, m))) {
                h->address_wanted = h->address;
                arm_deadline(s, m, service);
                return;
        }
        if (h->armed)
                h->epoch_dead = h->epoch;
        h->armed = false;
        h->deadline_life++;
        if (h->is_disowned)
                return;
        if (h->database.open)
                database_close(s, m, service, false);
        remove_address(s, m, service);
}

void hands_start(struct sim *s, struct machine *m)
{
        struct occurrence *o;

        m->executor_up = true;
        m->executor_life++;
        m->executor_paused_until = 0;
        m->agent_up = true;
        m->agent_life++;
        m->agent_paused_until = 0;
        m->to_hands_last = m->to_engine_last = s->now;
        for (size_t i = 0; i < s->plan.n_services; i++)
                take_up(s, m, i);
        hands_start_engine(s, m, sim_between(s, USEC_PER_MSEC, 30 * USEC_PER_MSEC));
        o = sim_plan_at(s, s->now + sim_between(s, 0, REPORT_EVERY), report_regularly, m);
        o->life = m->executor_life;
}

/* The engine never outlives its parent. */
void hands_executor_crash(struct sim *s, struct machine *m)
{
        if (!m->executor_up)
                return;
        STORY(s, m, "the executor dies");
        engine_crash(s, m);
        m->executor_up = false;
        m->executor_life++;
        for (size_t i = 0; i < s->plan.n_services; i++) {
                for (size_t k = 0; k < SIM_STEPS_MAX; k++)
                        m->hands[i].steps[k].running = false;
                m->hands[i].address_wanted = false;
        }
}

static void agent_returns(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;

        if (o->life != m->agent_life || !m->executor_up)
                return;
        if (!hands_executor_awake(s, m)) {
                queue_plan_again(&s->queue, o,
                                 later(s->now + USEC_PER_MSEC,
                                       later(m->suspended_until, m->executor_paused_until)));
                return;
        }
        m->agent_up = true;
        m->agent_paused_until = 0;
        STORY(s, m, "the agent is back");
        for (size_t i = 0; i < s->plan.n_services; i++)
                hands_report(s, m, i);
}

void hands_agent_crash(struct sim *s, struct machine *m)
{
        struct occurrence *o;

        if (!m->agent_up)
                return;
        STORY(s, m, "the agent dies");
        m->agent_up = false;
        m->agent_life++;
        for (size_t i = 0; i < s->plan.n_services; i++) {
                cancel_steps(s, m, i, "the agent died");
                hands_report(s, m, i);
        }
        o = sim_plan_at(s, s->now + sim_between(s, 10 * USEC_PER_MSEC, AGENT_RESTART_MAX),
                        agent_returns, m);
        o->life = m->agent_life;
}

void hands_machine_crash(struct sim *s, struct machine *m)
{
        m->executor_up = false;
        m->executor_life++;
        m->agent_up = false;
        m->agent_life++;
        for (size_t i = 0; i < s->plan.n_services; i++) {
                struct hands *h = &m->hands[i];
                struct database *d = &h->database;

                h->armed = h->is_disowned = false;
                h->letting_go = h->suspended = d->suspended = false;
                h->address = false;
                h->address_wanted = false;
                h->deadline_life++;
                for (size_t k = 0; k < SIM_STEPS_MAX; k++)
                        h->steps[k].running = false;
                d->clean = d->running ? false : d->clean;
                d->running = d->hung = d->open = d->streaming = d->noticed = false;
                d->crashed = false;
                check_resources(s, m, i);
        }
}
