/* An agent of an elastic address keeps nothing that the cloud does not know: whenever in doubt, it is killed. */
#include "daemon/executor/agent/elastic-agent.h"

#include <signal.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/agent/agent-hello.h"
#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/internal.h"
#include "election/base/charset.h"
#include "election/base/memory.h"
#include "system/timer.h"

/* The engine waits two seconds for addresses to be removed. */
#define RELEASE_TIME (1200 * USEC_PER_MSEC)
#define RELEASE_LIMIT (1400 * USEC_PER_MSEC)
#define SILENCE_LIMIT (10 * USEC_PER_SEC)
#define RESTART_PAUSE (5 * USEC_PER_SEC) /* of one that is stuck */

enum { FAILURES_MAX = 5 }; /* then it is */

/* Reasons that differ in their numbers only, such as times, are logged once. */
static bool is_alike(const char *a, const char *b)
{
        for (;; a++, b++) {
                a += strspn(a, "0123456789");
                b += strspn(b, "0123456789");
                if (*a != *b || *a == '\0')
                        return *a == *b;
        }
}

static bool is_same(const struct elastic_status *a, const struct elastic_status *b)
{
        return a->epoch == b->epoch && strcmp(a->state, b->state) == 0 &&
               strcmp(a->reason, b->reason) == 0 && strcmp(a->obstacle, b->obstacle) == 0 &&
               a->is_stuck == b->is_stuck && a->is_in_place == b->is_in_place &&
               a->is_proved == b->is_proved;
}

static void log_change(const struct elastic_agent *a, const struct elastic_status *now)
{
        const struct elastic_status *before = &a->status;
        const struct service *s = a->service;
        bool is_trouble = now->is_stuck ||
                          (s->elastic.is_wanted && strcmp(now->state, "unknown") == 0);

        if (strcmp(before->state, now->state) != 0 || before->is_stuck != now->is_stuck ||
            !is_alike(before->reason, now->reason))
                log_event(&(struct log_fields){ .priority = is_trouble ? LOG_WARNING : LOG_INFO,
                                                .service = s->conf->name },
                          "elastic IP %s is %s%s%s", a->conf->address, now->state,
                          now->reason[0] ? ": " : "", now->reason);
        if (now->obstacle[0] && !is_alike(before->obstacle, now->obstacle))
                log_event(&(struct log_fields){ .priority = LOG_WARNING, .service = s->conf->name },
                          "elastic IP %s fails its test: %s", a->conf->address, now->obstacle);
        else if (now->is_proved && before->obstacle[0])
                log_event(&(struct log_fields){ .priority = LOG_INFO, .service = s->conf->name },
                          "elastic IP %s passes its test again", a->conf->address);
}

static void note(struct elastic_agent *a, const struct elastic_status *status)
{
        if (is_same(&a->status, status))
                return;
        log_change(a, status);
        a->status = *status;
        a->events->changed(a->service);
}

static void read_text(const json_t *message, const char *key, char *ret, size_t size)
{
        const char *text = message_get_string(message, key);

        (void)snprintf(ret, size, "%s", text ? text : ""); /* may be cut */
        charset_make_plain(ret);
}

static void hear_status(struct elastic_agent *a, const json_t *message)
{
        struct elastic_status status = { .is_in_place = message_is_true(message, "in_place"),
                                         .is_proved = message_is_true(message, "proved") };

        (void)message_get_u64(message, "epoch", &status.epoch); /* or it stays 0 */
        read_text(message, "state", status.state, sizeof(status.state));
        read_text(message, "reason", status.reason, sizeof(status.reason));
        read_text(message, "obstacle", status.obstacle, sizeof(status.obstacle));
        if (strcmp(status.state, "unknown") != 0)
                a->n_failures = 0;
        status.is_stuck = message_is_true(message, "stuck") || a->n_failures >= FAILURES_MAX;
        note(a, &status);
}

static void tell(struct elastic_agent *a, json_t *message)
{
        if (supervisor_send(&a->supervisor, message) < 0)
                child_signal(&a->supervisor.child, SIGKILL);
}

static void arm_timeout(struct elastic_agent *a)
{
        const struct elastic *e = &a->service->elastic;

        timer_arm(a->timer, a->may_act && !e->is_wanted
                                    ? instant_after(e->unwanted_since, RELEASE_LIMIT)
                                    : instant_after(a->heard, SILENCE_LIMIT));
}

void elastic_agent_instruct(struct elastic_agent *a)
{
        const struct service *s = a->service;

        if (!a->supervisor.link)
                return;
        a->n_instructions++;
        if (s->elastic.is_wanted && s->grip == GRIP_HELD) {
                a->may_act = true;
                tell(a,
                     json_pack("{s:s, s:I, s:I, s:I, s:I}", "type", "hold", "epoch",
                               (json_int_t)s->hold.epoch, "demote_at",
                               (json_int_t)s->hold.demote_at.usec, "close_by",
                               (json_int_t)s->hold.close_by.usec, "ttl_usec",
                               (json_int_t)(s->hold.lease_ttl ? s->hold.lease_ttl : s->hold.ttl)));
        } else if (a->may_act) {
                tell(a, json_pack("{s:s, s:I, s:I}", "type", "release", "id",
                                  (json_int_t)a->n_instructions, "by",
                                  (json_int_t)instant_after(s->elastic.unwanted_since, RELEASE_TIME)
                                          .usec));
        }
        arm_timeout(a);
}

static void on_message(void *userdata, const char *type, json_t *message)
{
        struct elastic_agent *a = userdata;
        uint64_t id;

        a->heard = clock_now();
        if (strcmp(type, "status") == 0 && message_get_string(message, "state")) {
                hear_status(a, message);
        } else if (strcmp(type, "released") == 0 && message_get_u64(message, "id", &id) &&
                   id == a->n_instructions) {
                a->may_act = false;
                a->events->idle(a->service);
        }
        arm_timeout(a);
}

/* Also when it could not be started. */
static void on_ended(void *userdata, const char *why)
{
        struct elastic_agent *a = userdata;
        bool is_stuck = ++a->n_failures >= FAILURES_MAX;
        struct elastic_status status = { .state = "unknown", .is_stuck = is_stuck };

        a->may_act = false;
        timer_arm(a->timer, INSTANT_FOREVER);
        supervisor_start_later(&a->supervisor,
                               is_stuck ? RESTART_PAUSE : child_backoff(&a->supervisor.child));
        (void)snprintf(status.reason, sizeof(status.reason),
                       "failoverd-cloud is not running: %.200s", why); /* fits */
        charset_make_plain(status.reason);
        note(a, &status);
        a->events->idle(a->service);
}

static void start(void *userdata)
{
        struct elastic_agent *a = userdata;
        const struct executor *x = a->service->executor;
        struct agent_program program;
        int r;

        if (x->is_stopping)
                return;
        r = agent_program_find_own(&x->conf->node, "cloud", &program);
        if (r == 0)
                r = supervisor_start(&a->supervisor, (struct child_command){ .path = program.path,
                                                                             .argv = program.argv,
                                                                             .user = &a->user,
                                                                             .fd_is_stdio = true });
        if (r < 0) {
                on_ended(a, strerror(-r));
                return;
        }
        a->heard = clock_now();
        tell(a, agent_hello_elastic(x->conf, a->service->conf, a->conf));
        elastic_agent_instruct(a);
}

static void on_silence(void *userdata)
{
        struct elastic_agent *a = userdata;

        log_event(
                &(struct log_fields){ .priority = LOG_WARNING, .service = a->service->conf->name },
                "replacing the agent of elastic IP %s: it does not answer", a->conf->address);
        child_signal(&a->supervisor.child, SIGKILL);
}

int elastic_agent_new(struct service *s, const struct conf_elastic_ip *conf,
                      const struct elastic_events *events, struct elastic_agent **ret)
{
        static const struct supervisor_events life = { start, on_message, NULL, on_ended };
        _cleanup_(freep) struct elastic_agent *a = must_alloc(1, sizeof(*a));
        int r;

        *a = (struct elastic_agent){ .service = s,
                                     .conf = conf,
                                     .events = events,
                                     .status = { .state = "unknown",
                                                 .reason = "the cloud has not answered yet" } };
        r = users_find(s->executor->users, conf->user, &a->user);
        if (r < 0)
                return log_error(r, "cannot look up the user \"%s\" of elastic IP %s", conf->user,
                                 conf->address);
        supervisor_init(&a->supervisor, s->executor->base, &life, a);
        r = timer_new(s->executor->base, on_silence, a, &a->timer);
        if (r < 0) {
                supervisor_done(&a->supervisor);
                return r;
        }
        supervisor_start_later(&a->supervisor, 0);
        *ret = TAKE_PTR(a);
        return 0;
}

void elastic_agent_free(struct elastic_agent *a)
{
        child_signal(&a->supervisor.child, SIGKILL);
        supervisor_done(&a->supervisor);
        timer_free(a->timer);
        free(a);
}
