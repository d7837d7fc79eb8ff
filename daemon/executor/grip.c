/*
 * The grip on a service: a hold of the engine arms it, and when no newer one comes in time it lets
 * go by itself, step by step, until it is proved that nothing of the service acts any more.
 */
#include "daemon/executor/grip.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/executor/holding.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/scripts/hooks.h"

/* Explained in packaging/failoverd.catalog. */
#define MESSAGE_LETTING_GO "2f0d8f7a4c5b4b0e9d3c6a1e7b85d210"
#define MESSAGE_CLOSED "6b1f0a8de3f74d5c8f6f2f0b9a4c7e33"
#define MESSAGE_UNPROVED "a9d3c0e15b0f4e7bb2d45c8f10e6973a"

/* What could not be proved closed is tried again that often. */
#define UNPROVED_RETRY (200 * USEC_PER_MSEC)

/* An executor that is late itself still gives the agent so long to freeze the database. */
#define FREEZE_MIN (100 * USEC_PER_MSEC)

static bool is_letting_go(const struct service *s)
{
        return s->grip >= GRIP_SOFT;
}

/* Never more than a release leaves the agent, so that a short lease still ends with the kill. */
static usec_t time_to_freeze(const struct conf_service *c)
{
        usec_t until_kill = c->demote_soft + c->demote_hard / 2;

        return until_kill < FREEZE_MIN ? until_kill : FREEZE_MIN;
}

/* When the next thing happens in the state that @s is in. */
static struct instant next_alarm(const struct service *s, struct instant now)
{
        usec_t hard = s->conf->demote_hard;

        switch (s->grip) {
        case GRIP_NONE:
                return INSTANT_FOREVER;
        case GRIP_HELD:
                return s->hold.demote_at;
        case GRIP_SUSPENDING:
                return instant_later(instant_before(s->hold.close_by, hard),
                                     instant_after(now, time_to_freeze(s->conf)));
        case GRIP_SUSPENDED:
                return s->hold.suspend_until;
        case GRIP_SOFT:
                return instant_before(s->hold.close_by, hard);
        case GRIP_HARD:
                return instant_before(s->hold.close_by, hard / 2);
        case GRIP_KILL:
                /* After a pause of ours it is late already, and killing still takes its time. */
                return instant_later(s->hold.close_by, instant_after(now, hard / 2));
        case GRIP_UNPROVED:
                return instant_after(now, UNPROVED_RETRY);
        }
        return INSTANT_FOREVER;
}

static int arm(struct service *s)
{
        int r = clock_arm(s->timer_fd, s->alarm);

        if (r < 0) {
                /* Without a timer nothing may be held; the others' deadlines still stand. */
                s->executor->result = log_error(r, "cannot arm the timer of %s", s->conf->name);
                (void)event_base_loopbreak(s->executor->base); /* fails only without a loop */
        }
        return r;
}

static int set_grip(struct service *s, enum grip grip)
{
        s->grip = grip;
        s->alarm = next_alarm(s, clock_now());
        if (grip != GRIP_HELD)
                fence_cancel(s); /* F4 */
        return arm(s);
}

void grip_tell_closed(struct service *s)
{
        struct executor *x = s->executor;

        if (!s->closed_untold || !x->engine.supervisor.link)
                return;
        s->closed_untold = false;
        executor_tell_engine(x, json_pack("{s:s, s:s, s:I, s:b, s:s}", "type", "closed", "service",
                                          s->conf->name, "epoch", (json_int_t)s->hold.epoch, "ok",
                                          (int)s->closed_ok, "reason", s->closed_reason));
}

static void say_closed(struct service *s, bool ok, const char *reason)
{
        s->closed_untold = true;
        s->closed_ok = ok;
        (void)snprintf(s->closed_reason, sizeof(s->closed_reason), "%s", reason); /* may be cut */
        grip_tell_closed(s);
}

/* Nothing of the service acts: whoever keeps a deadline of this epoch may forget it. */
static void forget_hold(struct service *s)
{
        holdings_released(s);
        hooks_released(s);
        hold_file_remove(s);
        s->epoch_dead = s->hold.epoch;
        (void)set_grip(s, GRIP_NONE); /* logged, and ends the executor */
}

static void finish(struct service *s)
{
        usec_t took = instant_until(clock_now(), s->letting_go_since);

        log_event(&(struct log_fields){ .priority = LOG_NOTICE,
                                        .service = s->conf->name,
                                        .epoch = s->hold.epoch,
                                        .took = took,
                                        .message_id = MESSAGE_CLOSED },
                  "released: verified that this machine no longer serves it");
        forget_hold(s);
        say_closed(s, true, "the lease was not renewed in time");
}

static void let_go_softly(struct service *s)
{
        holdings_let_go(s, LET_GO_SOFTLY);
}

static void let_go_hard(struct service *s)
{
        holdings_let_go(s, LET_GO_HARD);
}

static void kill_ourselves(struct service *s)
{
        holdings_let_go(s, LET_GO_KILL);
}

static void raise_alarm(struct service *s)
{
        char reason[REASON_SIZE];

        holdings_describe(s, reason, sizeof(reason));
        log_event(&(struct log_fields){ .priority = LOG_ALERT,
                                        .service = s->conf->name,
                                        .epoch = s->hold.epoch,
                                        .message_id = MESSAGE_UNPROVED },
                  "the lease has expired and %s: another node may become master while this one still serves",
                  reason);
        say_closed(s, false, reason);
        kill_ourselves(s);
}

/* What is done when the time of a state is over. */
static const struct rung {
        enum grip from;
        void (*act)(struct service *s);
        enum grip to;
        const char *phrase;
} rungs[] = {
        { GRIP_HELD, let_go_softly, GRIP_SOFT, "the lease was not renewed in time: releasing the service" },
        { GRIP_SOFT, let_go_hard, GRIP_HARD, "the agent must kill the database" },
        { GRIP_HARD, kill_ourselves, GRIP_KILL, "killing the database without its agent" },
        { GRIP_KILL, raise_alarm, GRIP_UNPROVED, "could not release the service in time" },
        { GRIP_UNPROVED, kill_ourselves, GRIP_UNPROVED, NULL },
};

static void climb_down(struct service *s)
{
        const struct rung *rung = NULL;

        for (size_t i = 0; i < sizeof(rungs) / sizeof(rungs[0]); i++)
                if (rungs[i].from == s->grip)
                        rung = &rungs[i];
        if (!rung || set_grip(s, rung->to) < 0)
                return;
        if (s->executor->is_shutdown && rung->from == GRIP_HELD)
                log_event(&(struct log_fields){ .service = s->conf->name, .epoch = s->hold.epoch },
                          "the machine is shutting down: releasing the service");
        else if (s->epoch_dead == s->hold.epoch && rung->from == GRIP_HELD)
                log_info("%s is removed: releasing the service", s->conf->name);
        else if (rung->phrase)
                log_event(&(struct log_fields){ .priority = LOG_WARNING,
                                                .service = s->conf->name,
                                                .epoch = s->hold.epoch,
                                                .message_id = MESSAGE_LETTING_GO },
                          "%s", rung->phrase);
        rung->act(s);
        grip_reconsider(s);
}

static void begin_letting_go(struct service *s)
{
        s->letting_go_since = clock_now();
        if (hold_is_extended(&s->hold, s->letting_go_since)) {
                s->hold.demote_at = s->letting_go_since;
                s->hold.close_by = instant_after(s->letting_go_since, s->hold.ttl);
                s->hold.suspend_until = INSTANT_NEVER;
                hold_file_write(s);
                holdings_held(s);
        }
        climb_down(s);
}

bool grip_may_suspend(const struct service *s)
{
        return !instant_reached(s->hold.suspend_until, clock_now()) && holdings_can_suspend(s) &&
               hooks_allow_suspension(s);
}

void grip_end_suspension(struct service *s, const char *why)
{
        struct instant now = clock_now();

        if (s->grip == GRIP_NONE || s->hold.suspend_until.usec == INSTANT_NEVER.usec)
                return;
        s->hold.suspend_until = INSTANT_NEVER;
        if (!grip_is_suspended(s->grip)) {
                if (s->grip == GRIP_HELD)
                        holdings_held(s);
                return;
        }
        log_event(&(struct log_fields){ .priority = LOG_WARNING, .service = s->conf->name, .epoch = s->hold.epoch },
                  "the suspension ends: %s", why);
        /* What is proved to serve nobody is in no hurry. */
        if (s->grip == GRIP_SUSPENDED)
                s->hold.close_by = instant_after(now, s->conf->demote_soft + s->conf->demote_hard);
        s->grip = GRIP_HELD;
        begin_letting_go(s);
}

void grip_check(struct service *s)
{
        if (!grip_is_suspended(s->grip))
                return;
        if (instant_reached(s->hold.suspend_until, clock_now()))
                grip_end_suspension(s, "suspend_timeout is over");
        else if (!grip_may_suspend(s))
                grip_end_suspension(s, "the gate, the agent or the server has failed");
        else
                holdings_suspend(s);
}

/* Rule S1: a suspension takes the place of a release only where it is proved in the same time. */
static void go_on_suspending(struct service *s)
{
        if (s->grip == GRIP_SUSPENDING && !holdings_are_suspended(s)) {
                grip_end_suspension(s, "the agent has not frozen the database in time");
                return;
        }
        if (s->grip == GRIP_HELD)
                log_event(&(struct log_fields){ .service = s->conf->name, .epoch = s->hold.epoch },
                          "the lease was not renewed in time: suspending the service");
        if (s->grip != GRIP_SUSPENDED && set_grip(s, s->grip == GRIP_HELD ? GRIP_SUSPENDING : GRIP_SUSPENDED) < 0)
                return;
        if (s->grip == GRIP_SUSPENDED)
                hold_file_write(s); /* before the gate holds back the answers to members */
        grip_check(s);
}

void grip_let_go(struct service *s)
{
        if (s->grip == GRIP_HELD)
                begin_letting_go(s);
}

void grip_reconsider(struct service *s)
{
        if (is_letting_go(s) && !holdings_may_serve(s))
                finish(s);
}

static void on_alarm(evutil_socket_t fd, short what, void *userdata)
{
        struct service *s = userdata;
        uint64_t n;

        (void)what;
        if (read(fd, &n, sizeof(n)) < 0 && errno != EAGAIN)
                (void)log_error(-errno, "cannot read the timer of %s", s->conf->name);
        if (!instant_reached(s->alarm, clock_now())) {
                (void)arm(s); /* the timer is early by design; a failure is logged */
                return;
        }
        if (grip_is_suspended(s->grip) || (s->grip == GRIP_HELD && grip_may_suspend(s)))
                go_on_suspending(s);
        else if (s->grip == GRIP_HELD)
                begin_letting_go(s);
        else
                climb_down(s);
}

/* Rule S3: only such a hold may deliver the answers that a suspension has held back. */
static bool continues(const struct service *s, const struct hold *hold)
{
        return s->grip != GRIP_NONE && (hold->epoch == s->hold.epoch || hold->resumes == s->hold.epoch);
}

/* The engine learns of a shorter TTL after us, and must not lose a hold meanwhile. */
static usec_t ttl_accepted(const struct service *s)
{
        return usec_longer(s->conf->ttl, s->ttl_of_engine);
}

/* Why @hold is refused, or NULL. */
static const char *hold_refusal(const struct service *s, const struct hold *hold)
{
        struct instant now = clock_now();

        if (hold->epoch == 0 || hold->epoch < s->epoch_seen)
                return "its epoch is out of date";
        if (hold->epoch <= s->epoch_dead)
                return "this epoch has already been released";
        if (is_letting_go(s))
                return "the service is being released";
        if (hold->resumes != 0 && !continues(s, hold))
                return "the suspension that it continues has ended";
        if (hold->demote_at.usec > hold->close_by.usec)
                return "it ends before the release begins";
        if (hold_is_too_long(hold, ttl_accepted(s), now))
                return "it is longer than the TTL";
        if (instant_reached(hold->demote_at, now) && !grip_is_suspended(s->grip))
                return "it has already expired";
        return NULL;
}

static void acknowledge(struct service *s, uint64_t epoch)
{
        executor_tell_engine(s->executor,
                             json_pack("{s:s, s:s, s:I, s:I, s:I, s:b}", "type", "ack", "service", s->conf->name,
                                       "epoch", (json_int_t)epoch, "at", (json_int_t)clock_now().usec,
                                       "close_by", (json_int_t)s->hold.close_by.usec,
                                       "suspends", (int)grip_may_suspend(s)));
}

static void grip_take(struct service *s, const struct hold *hold)
{
        bool is_new = s->grip != GRIP_HELD || s->hold.epoch != hold->epoch;
        bool resumes = grip_is_suspended(s->grip);

        assert(hold->epoch >= s->epoch_seen && hold->epoch > s->epoch_dead); /* rule L7 */
        assert(!resumes || continues(s, hold));
        s->hold = *hold;
        s->hold.ttl = ttl_accepted(s);
        s->epoch_seen = hold->epoch;
        if (set_grip(s, GRIP_HELD) < 0)
                return;
        hold_file_write(s);
        holdings_held(s);
        if (resumes) {
                addresses_resume(s);
                hooks_resumed(s);
        }
        acknowledge(s, hold->epoch);
        if (is_new)
                log_event(&(struct log_fields){ .service = s->conf->name, .epoch = hold->epoch },
                          "held");
}

void grip_hold(struct service *s, const json_t *message)
{
        struct hold hold = { 0 };
        const char *refusal;

        if (!message_get_u64(message, "epoch", &hold.epoch) ||
            !message_get_u64(message, "incarnation", &hold.incarnation) ||
            !message_get_u64(message, "demote_at", &hold.demote_at.usec) ||
            !message_get_u64(message, "close_by", &hold.close_by.usec)) {
                (void)log_warning(0, "refused an incomplete hold of %s", s->conf->name);
                return;
        }
        (void)message_get_u64(message, "ttl", &hold.lease_ttl); /* or it stays 0 */
        (void)message_get_u64(message, "suspend_until", &hold.suspend_until.usec); /* both are optional */
        (void)message_get_u64(message, "resumes", &hold.resumes);
        hold.is_respite = message_is_true(message, "respite");
        if (grip_is_suspended(s->grip) && hold.epoch > s->hold.epoch && !continues(s, &hold))
                grip_end_suspension(s, "another node may have had the lease");
        refusal = hold_refusal(s, &hold);
        if (refusal) {
                (void)log_warning(0, "refused the hold of %s under epoch %" PRIu64 ": %s",
                                  s->conf->name, hold.epoch, refusal);
                return;
        }
        /* Renewals that an outage has delayed are of no use, but the engine must know that we live. */
        if (grip_is_suspended(s->grip) && instant_reached(hold.demote_at, clock_now()))
                acknowledge(s, hold.epoch);
        else
                grip_take(s, &hold);
}

void grip_release(struct service *s, uint64_t epoch)
{
        if (grip_is_suspended(s->grip) && epoch >= s->hold.epoch)
                grip_end_suspension(s, "the lease is given back");
        if (s->grip != GRIP_HELD || s->hold.epoch != epoch) {
                log_debug("nothing to release of %s under epoch %" PRIu64, s->conf->name, epoch);
                return;
        }
        if (holdings_may_serve(s)) {
                (void)log_warning(0, "%s is released under epoch %" PRIu64 " but still serves",
                                  s->conf->name, epoch);
                begin_letting_go(s);
                return;
        }
        log_event(&(struct log_fields){ .service = s->conf->name, .epoch = epoch }, "released");
        forget_hold(s);
}

void grip_remove(struct service *s)
{
        grip_end_suspension(s, "the service is removed");
        if (s->grip != GRIP_HELD)
                return;
        if (!s->conf->database) {
                s->epoch_dead = s->hold.epoch;
                begin_letting_go(s);
                return;
        }
        log_info("%s is removed: its database and its addresses stay, without a lease", s->conf->name);
        holdings_abandon(s);
        hold_file_remove(s);
        s->epoch_dead = s->hold.epoch;
        (void)set_grip(s, GRIP_NONE); /* logged, and ends the executor */
}

bool grip_allows(const struct service *s, uint64_t epoch, usec_t budget)
{
        struct instant now = clock_now();

        return s->grip == GRIP_HELD && s->hold.epoch == epoch &&
               !instant_reached(s->hold.demote_at, now) &&
               !instant_reached(s->hold.close_by, instant_after(now, budget));
}

/*
 * The time of the file is over: whoever it was for has lost the lease. If the postmaster of that
 * time still runs, its agent has not closed it either, and there is no time left for good order.
 */
static void continue_letting_go(struct service *s)
{
        struct instant now = clock_now();
        usec_t time = s->conf->demote_hard;

        /* Without it others of its processes may be left: that is for the agent to find out. */
        if (!holdings_are_left_over(s))
                time += s->conf->demote_soft;
        s->hold.demote_at = now;
        s->hold.close_by = instant_after(now, time);
        begin_letting_go(s);
}

void grip_adopt(struct service *s)
{
        switch (hold_file_read(s)) {
        case HOLD_FILE_NONE:
                hold_file_remove(s);
                return;
        case HOLD_FILE_LIVE:
                s->epoch_seen = s->hold.epoch;
                (void)set_grip(s, GRIP_HELD); /* logged, and ends the executor */
                if (lease_lasts(s->hold.close_by, clock_now())) {
                        log_info("took over the kept master of %s", s->conf->name);
                        return;
                }
                log_event(&(struct log_fields){ .priority = LOG_NOTICE,
                                                .service = s->conf->name,
                                                .epoch = s->hold.epoch },
                          "took over the hold of the previous failoverd, with %.1f s left",
                          (double)instant_until(s->hold.demote_at, clock_now()) / USEC_PER_SEC);
                return;
        case HOLD_FILE_OVER:
                s->epoch_seen = s->hold.epoch;
                s->grip = GRIP_HELD;
                if (holdings_are_left_over(s) && holdings_may_serve(s))
                        s->found_serving = clock_now();
                continue_letting_go(s);
                return;
        }
}

int grip_new(struct service *s)
{
        s->alarm = INSTANT_FOREVER;
        s->timer_fd = clock_timer_new();
        if (s->timer_fd < 0)
                return s->timer_fd;
        s->timer = event_new(s->executor->base, s->timer_fd, EV_READ | EV_PERSIST, on_alarm, s);
        if (!s->timer || event_priority_set(s->timer, PRIORITY_DEADLINE) < 0 ||
            event_add(s->timer, NULL) < 0)
                return -ENOMEM;
        return 0;
}

void grip_done(struct service *s)
{
        if (s->timer)
                event_free(s->timer);
        hold_file_close(s);
        if (s->timer_fd >= 0)
                (void)close(s->timer_fd); /* a timer */
}
