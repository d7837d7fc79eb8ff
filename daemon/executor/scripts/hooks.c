/* Whatever happens only changes the round; advance() then does what is due, from the timer. */
#include "daemon/executor/scripts/hooks.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/message-bytes.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/scripts/handler-run.h"
#include "election/base/backoff.h"
#include "election/base/charset.h"
#include "election/base/memory.h"
#include "system/timer.h"

enum { TOLD_MAX = 2048 }; /* the last bytes of the output, for the history */

#define RETRY_FIRST USEC_PER_SEC
#define RETRY_MAX (64 * USEC_PER_SEC)

struct round {
        bool is_active;
        enum conf_hook_point point;
        struct step step; /* its id is 0 if nobody waits for an answer */
        struct instant began;
        char target[NAME_SIZE];
        char passed[CONF_HOOKS_MAX][NAME_SIZE]; /* by name: a reload may come between */
        size_t n_passed;
        struct instant retry_at;
        usec_t retry_pause;
        bool has_failed; /* and the engine was told */
};

/* The hook that runs. It may outlast its round and its block of the configuration. */
struct attempt {
        struct run *run; /* NULL: none does */
        bool counts; /* for the present round */
        bool must_succeed;
        char name[NAME_SIZE];
        enum conf_hook_point point;
        struct instant began;
};

struct hooks {
        struct service *service;
        struct run *
                runs[CONF_HOOKS_MAX]; /* by place in the configuration: users are looked up ahead */
        struct timer *timer;
        struct round round;
        struct attempt attempt;
        uint64_t epoch_demoted; /* after_demote was begun for this hold */
        uint64_t epoch_cut; /* after_promote was cut short at the end of this hold */
};

static bool is_before(enum conf_hook_point point)
{
        return point != CONF_AFTER_PROMOTE && point != CONF_AFTER_DEMOTE;
}

/* Rounds. */

static void answer(struct hooks *h, const char *error)
{
        if (h->round.step.id != 0)
                steps_answer(h->service, &h->round.step, error,
                             instant_until(clock_now(), h->round.began));
        h->round.step.id = 0;
}

/* An empty @error: no hook is being retried any more. */
static void tell_retrying(struct hooks *h, const char *error)
{
        h->round.has_failed = error[0] != '\0';
        executor_tell_engine(h->service->executor,
                             json_pack("{s:s, s:s, s:s}", "type", "retrying", "service",
                                       h->service->conf->name, "reason", error));
}

static void end_round(struct hooks *h, const char *error)
{
        answer(h, error);
        if (h->round.has_failed)
                tell_retrying(h, "");
        h->round.is_active = false;
        h->attempt.counts = false;
        if (h->attempt.run)
                run_cancel(h->attempt.run);
}

static void supersede(struct hooks *h)
{
        end_round(h, "superseded by a newer change");
}

/* What was to prepare a change is of no use when nobody waits for it; what follows one still is. */
static void stop_waiting(struct hooks *h, const char *why)
{
        if (is_before(h->round.point))
                end_round(h, why);
        else
                answer(h, why);
}

static void begin_round(struct hooks *h, enum conf_hook_point point, const struct step *step)
{
        supersede(h);
        h->round = (struct round){ .is_active = true,
                                   .point = point,
                                   .step = *step,
                                   .began = clock_now(),
                                   .retry_pause = RETRY_FIRST };
        h->epoch_demoted = point == CONF_AFTER_DEMOTE ? step->epoch : 0;
        timer_arm(h->timer, h->round.began);
}

/* One hook. */

static void tell_end(const struct hooks *h, const struct run_end *end)
{
        const struct attempt *a = &h->attempt;
        size_t n = end->n_output < TOLD_MAX ? end->n_output : TOLD_MAX;
        json_t *message = json_pack("{s:s, s:s, s:s, s:s, s:i, s:s, s:I}", "type", "hooked",
                                    "service", h->service->conf->name, "hook", a->name, "on",
                                    conf_hook_points[a->point], "status", end->status, "reason",
                                    end->reason, "took_usec",
                                    (json_int_t)instant_until(clock_now(), a->began));

        (void)message_set_bytes(message, "output", end->output + end->n_output - n,
                                n); /* or without */
        (void)json_object_set_new(message, "final", json_boolean(a->counts && !a->must_succeed));
        executor_tell_engine(h->service->executor, message);
}

/* With the last line of its output. */
static void describe_failure(const char *name, const struct run_end *end,
                             char ret[static REASON_SIZE])
{
        size_t to = end->n_output, from;

        while (to > 0 && (unsigned char)end->output[to - 1] <= ' ')
                to--;
        from = to;
        while (from > 0 && (unsigned char)end->output[from - 1] >= ' ')
                from--;
        (void)snprintf(ret, REASON_SIZE, "hook %s: %s%s%.*s", name, end->reason, to > 0 ? ": " : "",
                       (int)(to - from), end->output + from); /* may be cut */
        charset_make_plain(ret);
}

static void fail(struct hooks *h, const struct run_end *end)
{
        struct round *r = &h->round;
        char error[REASON_SIZE];

        describe_failure(h->attempt.name, end, error);
        stop_waiting(h, error);
        if (r->is_active)
                tell_retrying(h, error);
        r->retry_at = instant_after(clock_now(), r->retry_pause);
        r->retry_pause = backoff_next(r->retry_pause, RETRY_MAX);
}

static void on_ended(const struct run_end *end, void *userdata)
{
        struct hooks *h = userdata;
        struct attempt *a = &h->attempt;

        a->run = NULL;
        tell_end(h, end);
        addresses_save_hook_routes(h->service);
        if (a->counts && a->must_succeed && end->status != 0)
                fail(h, end);
        else if (a->counts)
                memcpy(h->round.passed[h->round.n_passed++], a->name, NAME_SIZE);
        timer_arm(h->timer, clock_now());
}

static json_t *address_of(const struct conf *conf, const char *name)
{
        const struct conf_member *m = conf_member_by_name(conf, name);
        char text[ADDRESS_SIZE] = "";

        if (m)
                address_print(&m->address, text, sizeof(text));
        return json_string(text);
}

static json_t *variables_of(const struct hooks *h)
{
        const struct conf *conf = h->service->executor->conf;
        const struct round *r = &h->round;

        return json_pack("{s:s, s:s, s:o, s:s, s:s, s:o, s:s, s:o}", "FAILOVER_EVENT",
                         conf_hook_points[r->point], "FAILOVER_SERVICE", h->service->conf->name,
                         "FAILOVER_EPOCH", json_sprintf("%" PRIu64, r->step.epoch),
                         "FAILOVER_CLUSTER", conf->cluster.name, "FAILOVER_SELF", conf->node.name,
                         "FAILOVER_ADDRESS", address_of(conf, conf->node.name), "FAILOVER_TARGET",
                         r->target, "FAILOVER_TARGET_ADDRESS", address_of(conf, r->target));
}

static void start(struct hooks *h, const struct conf_hook *hook, struct run *run)
{
        json_t *message = json_pack("{s:o}", "environment", variables_of(h));
        const char *why = message ? run_begin(run, message) : strerror(ENOMEM);

        json_decref(message);
        h->attempt = (struct attempt){ .run = run,
                                       .counts = true,
                                       .must_succeed = hook->must_succeed,
                                       .point = hook->on,
                                       .began = clock_now() };
        (void)snprintf(h->attempt.name, NAME_SIZE, "%s", hook->name); /* fits */
        if (why)
                on_ended(&(struct run_end){ .status = -1, .reason = why, .output = "" }, h);
}

static bool has_passed(const struct round *r, const char *name)
{
        for (size_t i = 0; i < r->n_passed; i++)
                if (strcmp(r->passed[i], name) == 0)
                        return true;
        return false;
}

static void start_next(struct hooks *h)
{
        const struct conf_service *conf = h->service->conf;

        for (size_t i = 0; i < conf->n_hooks && h->round.n_passed < CONF_HOOKS_MAX; i++) {
                if (conf->hooks[i]->on == h->round.point &&
                    !has_passed(&h->round, conf->hooks[i]->name)) {
                        start(h, conf->hooks[i], h->runs[i]);
                        return;
                }
        }
        end_round(h, "");
}

static struct instant next_alarm(const struct hooks *h)
{
        const struct round *r = &h->round;
        struct instant at = h->attempt.run ? INSTANT_FOREVER : instant_later(r->retry_at, r->began);

        if (r->step.id != 0)
                at = instant_earlier(at, r->step.deadline);
        if (r->point != CONF_AFTER_DEMOTE)
                at = instant_earlier(at, h->service->hold.demote_at);
        return r->is_active ? at : INSTANT_FOREVER;
}

static void advance(void *userdata)
{
        struct hooks *h = userdata;
        const struct round *r = &h->round;
        struct instant now = clock_now();

        if (r->point != CONF_AFTER_DEMOTE && !grip_allows(h->service, r->step.epoch, 0)) {
                if (r->is_active && r->point == CONF_AFTER_PROMOTE)
                        h->epoch_cut = r->step.epoch;
                end_round(h, "the lease has ended");
        }
        if (r->step.id != 0 && instant_reached(r->step.deadline, now))
                stop_waiting(h, "the time limit for hooks was reached");
        if (r->is_active && !h->attempt.run && instant_reached(r->retry_at, now))
                start_next(h);
        timer_arm(h->timer, next_alarm(h));
}

/* What happens to the service. One that never had a hook has no struct hooks. */

void hooks_run(struct service *s, const struct step *step, const char *target)
{
        enum conf_hook_point point = CONF_BEFORE_PROMOTE;

        if (!s->hooks) {
                steps_answer(s, step, "the hooks could not be prepared", 0);
                return;
        }
        while (strcmp(conf_hook_points[point], step->name) != 0)
                point++;
        begin_round(s->hooks, point, step);
        if (target && name_is_valid(target))
                (void)snprintf(s->hooks->round.target, NAME_SIZE, "%s", target); /* fits */
}

void hooks_cancel(struct service *s, uint64_t id)
{
        if (s->hooks && s->hooks->round.step.id == id)
                stop_waiting(s->hooks, "cancelled");
}

void hooks_opening(struct service *s)
{
        if (!s->hooks || s->hooks->round.point == CONF_AFTER_PROMOTE)
                return;
        s->hooks->epoch_demoted = 0;
        supersede(s->hooks);
}

void hooks_closing(struct service *s)
{
        if (s->hooks && s->hooks->round.point != CONF_AFTER_DEMOTE)
                supersede(s->hooks);
}

bool hooks_allow_suspension(const struct service *s)
{
        for (size_t i = 0; !s->conf->database && i < s->conf->n_hooks; i++)
                if (s->conf->hooks[i]->on == CONF_AFTER_DEMOTE)
                        return false;
        return true;
}

void hooks_resumed(struct service *s)
{
        struct hooks *h = s->hooks;

        if (!h || h->epoch_cut == 0 ||
            (h->epoch_cut != s->hold.epoch && h->epoch_cut != s->hold.resumes))
                return;
        h->epoch_cut = 0;
        begin_round(h, CONF_AFTER_PROMOTE, &(struct step){ .epoch = s->hold.epoch });
}

void hooks_released(struct service *s)
{
        if (s->hooks && s->hooks->epoch_demoted != s->hold.epoch)
                begin_round(s->hooks, CONF_AFTER_DEMOTE, &(struct step){ .epoch = s->hold.epoch });
}

/* Life. */

static int hooks_new(struct service *s)
{
        struct hooks *h = must_alloc(1, sizeof(*h));
        int r = timer_new(s->executor->base, advance, h, &h->timer);

        if (r < 0) {
                free(h);
                return r;
        }
        h->service = s;
        s->hooks = h;
        return 0;
}

int hooks_configure(struct service *s)
{
        int r = s->conf->n_hooks > 0 && !s->hooks ? hooks_new(s) : 0;

        for (size_t i = 0; s->hooks && i < s->conf->n_hooks; i++) {
                const struct conf_hook *c = s->conf->hooks[i];
                const struct run_command command = { RUN_HOOK, c->name,    c->command,
                                                     c->user,  c->timeout, s->executor->users };
                struct run **run = &s->hooks->runs[i];

                if (*run)
                        run_configure(*run, &command);
                else
                        *run = run_new(s->executor->base, PRIORITY_ORDINARY, &command, on_ended,
                                       s->hooks);
        }
        return r;
}

void hooks_done(struct service *s)
{
        if (!s->hooks)
                return;
        for (size_t i = 0; i < CONF_HOOKS_MAX; i++)
                if (s->hooks->runs[i])
                        run_free(s->hooks->runs[i]);
        timer_free(s->hooks->timer);
        free(s->hooks);
}
