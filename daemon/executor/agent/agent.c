/*
 * The agent of a service's database: started as the database's user, told the holds, watched for
 * answers, and replaced when it dies or falls silent. The database does not notice: the new agent
 * adopts it.
 */
#include "daemon/executor/agent/agent.h"

#include <assert.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/executor/agent/agent-hello.h"
#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/agent/database.h"
#include "daemon/executor/agent/socket-dir.h"
#include "daemon/executor/agent/steps.h"
#include "daemon/executor/child.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/holding.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/privileges.h"
#include "election/base/memory.h"
#include "system/binding.h"
#include "system/clock.h"

/* How one is watched. */
#define HELLO_LIMIT (3 * USEC_PER_SEC) /* a new agent says hello within */
#define SILENCE_INTERVALS 5 /* health intervals without a status */
#define SILENCE_MIN USEC_PER_SEC

/* One that lives for so long has not failed; */
#define WORKS (2 * USEC_PER_SEC)
/* one that fails so often in a row makes its database unhealthy; then comes patience. */
#define FAILURES_TOLD 5
#define FAILURES_MAX 10
#define PATIENCE (10 * USEC_PER_SEC)

/* In the journal: one without trouble for so long is calm; the fourth trouble before that is an error. */
#define CALM (60 * USEC_PER_SEC)
#define COMPLAINTS_SERIOUS 4

/* The timers of many languages overflow after 24 days, so a custom agent gets no longer hold. */
#define CUSTOM_HOLD_MAX (USEC_PER_SEC * 3600 * 24 * 20)

static const char *service_name(const struct agent *a)
{
        return a->holding.service->conf->name;
}

/* To the journal: the first, second, fourth, eighth time and so on, as an agent may be in trouble for days. */
__attribute__((format(printf, 3, 4))) static void complain(struct agent *a, int r, const char *format, ...)
{
        char text[LOG_LINE_MAX], count[48] = "";
        va_list ap;

        a->complained_at = clock_now();
        a->n_complaints++;
        if ((a->n_complaints & (a->n_complaints - 1)) != 0)
                return;
        va_start(ap, format);
        (void)vsnprintf(text, sizeof(text), format, ap); /* may be cut */
        va_end(ap);
        if (a->n_complaints > 1)
                (void)snprintf(count, sizeof(count), "; %u failures in a row", a->n_complaints);
        (void)(a->n_complaints < COMPLAINTS_SERIOUS ? log_warning : log_error)(r, "%s%s", text, count);
}

static void look_whether_calm(struct agent *a)
{
        if (a->n_complaints == 0 || !instant_reached(instant_after(a->complained_at, CALM), clock_now()))
                return;
        if (a->n_complaints >= COMPLAINTS_SERIOUS)
                log_info("the agent of %s works again", service_name(a));
        a->n_complaints = 0;
}

static void tell(struct agent *a, json_t *message)
{
        if (supervisor_send(&a->supervisor, message) < 0)
                agent_kill(a, "it does not read its messages");
}

static void tell_hold(struct agent *a)
{
        const struct service *s = a->holding.service;
        const struct hold *hold = &s->hold;
        bool suspends = s->grip == GRIP_HELD && grip_may_suspend(s);
        usec_t excess = 0;

        if (!a->supervisor.link || a->conf->observed_by)
                return;
        if (!conf_database_is_ours(a->conf))
                excess = instant_until(hold->close_by, instant_after(clock_now(), CUSTOM_HOLD_MAX));
        a->told_close_by = instant_before(hold->close_by, excess);
        if (a->hold_unanswered.usec == INSTANT_NEVER.usec)
                a->hold_unanswered = clock_now();
        tell(a,
             json_pack("{s:s, s:I, s:I, s:I, s:o*}", "type", "hold", "epoch", (json_int_t)hold->epoch,
                       "demote_at", (json_int_t)instant_before(hold->demote_at, excess).usec, "close_by",
                       (json_int_t)a->told_close_by.usec, "suspend_until",
                       suspends ? json_integer((json_int_t)hold->suspend_until.usec) : NULL));
}

/* It is starting or ending: steps wait, and it has HELLO_LIMIT from now. */
static void await_change(struct agent *a)
{
        a->is_ready = false;
        a->hold_unanswered = INSTANT_NEVER;
        a->started = clock_now();
        a->last_status = a->started;
}

void agent_kill(struct agent *a, const char *why)
{
        if (!child_is_running(&a->supervisor.child))
                return;
        complain(a, 0, "replacing the agent of %s: %s", service_name(a), why);
        (void)snprintf(a->killed_for, sizeof(a->killed_for), "%s", why);
        await_change(a);
        child_signal(&a->supervisor.child, SIGKILL);
}

/* Steps. */

static void send_step(struct agent *a, struct step *step)
{
        json_t *message = step->message;

        step->message = NULL;
        step->is_sent = true;
        if (step->may_write)
                database_promoted(a);
        tell(a, message);
}

static void send_steps(struct agent *a)
{
        struct step *step;

        while (a->is_ready && (step = steps_next(&a->steps)))
                send_step(a, step);
}

void agent_run(struct agent *a, const struct step *step, json_t *args)
{
        steps_add(&a->steps, step, args);
        send_steps(a);
}

void agent_cancel_clone(struct agent *a)
{
        uint64_t id;

        if (steps_cancel_clone(&a->steps, &id))
                tell(a, json_pack("{s:s, s:I}", "type", "cancel", "id", (json_int_t)id));
}

void agent_cancel(struct agent *a, uint64_t id)
{
        if (steps_cancel(&a->steps, id) && conf_database_is_ours(a->conf))
                tell(a, json_pack("{s:s, s:I}", "type", "cancel", "id", (json_int_t)id));
}

void agent_demote(struct agent *a, const char *mode, uint64_t epoch, struct instant deadline)
{
        const struct step demote = { .name = "demote", .epoch = epoch, .deadline = deadline };

        steps_add_ours(&a->steps, &demote, json_pack("{s:s}", "mode", mode));
        send_steps(a);
}

/* As something that is held. */

static void held(struct holding *h)
{
        tell_hold((struct agent *)h);
}

static void let_go(struct holding *h, enum let_go how)
{
        const struct hold *hold = &h->service->hold;
        struct instant soon = instant_after(clock_now(), USEC_PER_SEC);
        struct agent *a = (struct agent *)h;

        if (how == LET_GO_SOFTLY)
                agent_start(a); /* one that is missing has a last chance to do it well */
        if (how == LET_GO_KILL)
                cluster_kill(a);
        else
                agent_demote(a, how == LET_GO_SOFTLY ? "fast" : "kill", hold->epoch,
                             instant_later(hold->close_by, soon));
}

static bool may_serve(const struct holding *h)
{
        return database_may_serve((const struct agent *)h);
}

static bool can_suspend(const struct holding *h)
{
        const struct agent *a = (const struct agent *)h;

        return a->is_ready && a->can_freeze && a->database.is_running && a->database.may_write;
}

/* The agent freezes the database by its own clock. */
static bool is_suspended(const struct holding *h)
{
        return ((const struct agent *)h)->frozen_for.usec == h->service->hold.demote_at.usec;
}

static void released(struct holding *h)
{
        struct agent *a = (struct agent *)h;

        cluster_kill_cancel(a);
        tell(a, json_pack("{s:s, s:I}", "type", "release", "epoch", (json_int_t)h->service->hold.epoch));
}

static int save(const struct holding *h, json_t *file)
{
        const struct agent *a = (const struct agent *)h;

        if (a->conf->data_dir && json_object_set_new(file, "data_dir", json_string(a->conf->data_dir)) < 0)
                return -1;
        return database_save(&a->database, file);
}

/* A hold is for one database. With another one it ends now, and no agent would watch the old server any more. */
static void load(struct holding *h, const json_t *file)
{
        const char *before = message_get_string(file, "data_dir"); /* older files lack it */
        struct agent *a = (struct agent *)h;

        database_load(&a->database, file);
        if (!before || !a->conf->data_dir || cluster_is_in(a, before))
                return;
        if (a->database.upgraded.version != 0 && cluster_is_in(a, a->database.upgraded.data_dir))
                return; /* the configuration has caught up with a major upgrade */
        (void)log_warning(0, "the data_dir of %s is no longer %s: releasing the service", h->service->conf->name, before);
        cluster_kill_postmaster(a);
        h->service->hold.close_by = INSTANT_NEVER;
}

static bool is_left_over(const struct holding *h)
{
        return cluster_is_alive((const struct agent *)h);
}

static const struct holding_kind agent_holding = {
        .remains = "the database may still accept writes",
        .held = held,
        .let_go = let_go,
        .may_serve = may_serve,
        .released = released,
        .can_suspend = can_suspend,
        .is_suspended = is_suspended,
        .save = save,
        .load = load,
        .is_left_over = is_left_over,
};

/* What an agent says. */

void agent_tell_status(const struct agent *a)
{
        if (a->status && !a->is_status_old)
                executor_tell_engine(a->holding.service->executor, json_incref(a->status));
}

static void on_hello(struct agent *a, json_t *message)
{
        uint64_t protocol;

        if (!message_get_u64(message, "protocol", &protocol) || protocol != AGENT_PROTOCOL) {
                agent_kill(a, "it uses a different protocol version");
                return;
        }
        a->is_ready = true;
        a->can_freeze = conf_database_is_ours(a->conf) && message_is_true(message, "suspends");
        a->last_status = clock_now();
        if (a->hold_unanswered.usec != INSTANT_NEVER.usec)
                a->hold_unanswered = a->last_status;
        log_debug("the agent of %s is ready", service_name(a));
        send_steps(a);
}

static void on_ack(struct agent *a, json_t *message)
{
        uint64_t close_by;

        if (!message_is_true(message, "ok")) {
                complain(a, 0, "the agent of %s refused a hold: it knows a newer epoch", service_name(a));
                a->hold_unanswered = INSTANT_NEVER;
                return;
        }
        if (!message_get_u64(message, "close_by", &close_by) ||
            a->hold_unanswered.usec == INSTANT_NEVER.usec)
                return;
        /* An answer to an older hold is a sign of life, too. */
        a->hold_unanswered = close_by >= a->told_close_by.usec ? INSTANT_NEVER : clock_now();
}

static void on_status(struct agent *a, json_t *message)
{
        a->last_status = clock_now();
        if (instant_reached(instant_after(a->started, WORKS), a->last_status))
                a->n_failures = 0;
        look_whether_calm(a);
        if (!a->conf->observed_by)
                database_status(a, message);
        if (json_object_set_new(message, "service", json_string(service_name(a))) < 0)
                return;
        json_decref(a->status);
        a->status = json_incref(message);
        a->is_status_old = false;
        agent_tell_status(a);
}

static void on_done(struct agent *a, json_t *message)
{
        struct step step;

        if (!steps_done(&a->steps, message, &step)) {
                log_debug("unexpected answer from the agent of %s", service_name(a));
                return;
        }
        if (message_is_true(message, "ok") && strcmp(step.name, "demote") == 0)
                database_closed(a);
        grip_reconsider(a->holding.service);
}

static void on_log(struct agent *a, json_t *message)
{
        const char *level = message_get_string(message, "level");
        const char *text = message_get_string(message, "text");
        bool is_passing = level && strcmp(level, "progress") == 0;
        int priority = is_passing ? LOG_DEBUG : LOG_INFO;

        if (!text)
                return;
        executor_tell_engine(a->holding.service->executor,
                             json_pack("{s:s, s:s, s:s, s:b}", "type", "said", "service", service_name(a), "text",
                                       text, "passing", (int)is_passing));
        if (level && strcmp(level, "error") == 0)
                priority = LOG_ERR;
        if (level && strcmp(level, "warning") == 0)
                priority = LOG_WARNING;
        log_event(&(struct log_fields){ .priority = priority, .service = service_name(a) },
                  "agent: %s", text);
}

static void on_suspended(struct agent *a, json_t *message)
{
        (void)message_get_u64(message, "demote_at", &a->frozen_for.usec); /* or it proves nothing */
}

/* Its server has a list of addresses, and is to listen on a virtual IP that this node may not have. */
static void on_bind(struct agent *a, json_t *message)
{
        bool is_v6 = message_is_true(message, "ipv6");
        int r = binding_allow_nonlocal(is_v6 ? AF_INET6 : AF_INET);

        if (r < 0)
                (void)log_warning(r, "cannot set net.ipv%d.ip_nonlocal_bind", is_v6 ? 6 : 4);
        else
                log_info("set net.ipv%d.ip_nonlocal_bind, so that the database of %s can listen on its virtual IP",
                         is_v6 ? 6 : 4, service_name(a));
}

static void on_news_for_engine(struct agent *a, json_t *message)
{
        if (json_object_set_new(message, "service", json_string(service_name(a))) == 0)
                executor_tell_engine(a->holding.service->executor, json_incref(message));
}

static const struct {
        const char *type;
        void (*take)(struct agent *a, json_t *message);
} messages[] = {
        { "hello", on_hello }, { "ack", on_ack }, { "status", on_status },
        { "done", on_done },   { "log", on_log }, { "lost", on_news_for_engine },
        { "suspended", on_suspended }, { "settings", on_news_for_engine }, { "upgrade", on_news_for_engine },
        { "bind", on_bind }, { "terms", on_news_for_engine },
};

static void on_message(void *userdata, const char *type, json_t *message)
{
        struct agent *a = userdata;

        for (size_t i = 0; i < sizeof(messages) / sizeof(messages[0]); i++)
                if (strcmp(messages[i].type, type) == 0) {
                        messages[i].take(a, message);
                        return;
                }
        log_debug("the agent of %s sent a message of unknown type \"%s\"", service_name(a), type);
}

static void on_closed(void *userdata, int r)
{
        struct agent *a = userdata;

        await_change(a);
        if (r < 0 && !a->killed_for[0]) /* otherwise its own end may be behind this */
                agent_kill(a, "it sent an invalid message");
}

/* Its life. */

/* A process that has ended is known without an agent. */
static void note_crash(const struct agent *a, json_t *status)
{
        const char *state = message_get_string(status, "state");
        bool is_gone = a->database.postmaster > 0 ? !cluster_is_alive(a) : a->database.known && !a->database.is_running;

        if (is_gone && state && strcmp(state, "running") == 0) {
                (void)json_object_set_new(status, "state", json_string("crashed")); /* or it stays as it was */
                (void)json_object_set_new(status, "writable", json_false());
        }
}

/* Nobody looks at the database: people and the other members have to know, and steps must not wait for ever. */
static void tell_failure(struct agent *a, const char *end)
{
        bool is_lasting = a->status && !a->conf->observed_by; /* nobody but us changes its role */
        json_t *status = is_lasting ? json_copy(a->status)
                                   : json_pack("{s:s, s:s, s:s, s:s}", "type", "status", "service", service_name(a),
                                               "state", "unknown", "role", "none");
        json_t *news = json_pack("{s:b, s:b, s:o}", "healthy", 0, "unsure", 1, "reason",
                                 json_sprintf("its agent has exited %u times in a row, most recently with: %s",
                                              a->n_failures, end));

        if (status && json_object_update_new(status, news) == 0) {
                note_crash(a, status);
                steps_give_up(&a->steps, message_get_string(status, "reason"));
                json_decref(a->status);
                a->status = json_incref(status);
                a->is_status_old = false;
                agent_tell_status(a);
        }
        json_decref(status);
}

static void on_ended(void *userdata, const char *how)
{
        struct agent *a = userdata;
        char words[REASON_SIZE];

        a->n_failures++;
        if (a->killed_for[0]) {
                (void)snprintf(words, sizeof(words), "killed by failoverd because %s", a->killed_for);
                how = words;
        } else {
                complain(a, 0, "the agent of %s has ended (%s)", service_name(a), how);
        }
        a->killed_for[0] = '\0';
        a->is_ready = false;
        a->is_status_old = a->n_failures < FAILURES_TOLD;
        if (a->n_failures >= FAILURES_TOLD)
                tell_failure(a, how);
        steps_agent_ended(&a->steps);
        supervisor_restart(&a->supervisor, a->n_failures >= FAILURES_MAX ? PATIENCE : child_backoff(&a->supervisor.child));
}

static void on_due(void *userdata)
{
        agent_start(userdata);
}

static int start_child(struct agent *a)
{
        struct executor *x = a->holding.service->executor;
        struct child_command command = { .user = &a->user, .fd_is_stdio = true };
        struct agent_program program;
        int r;

        r = agent_program_find(&x->conf->node, a->conf, &program);
        if (r < 0)
                return r;
        command.path = program.path;
        command.argv = program.argv;
        return supervisor_start(&a->supervisor, command);
}

void agent_start(struct agent *a)
{
        struct service *s = a->holding.service;
        int r;

        if (s->executor->is_stopping || child_is_running(&a->supervisor.child))
                return;
        await_change(a);
        r = start_child(a);
        if (r < 0) {
                complain(a, r, "cannot start the agent of %s", service_name(a));
                supervisor_start_later(&a->supervisor, USEC_PER_SEC);
                return;
        }
        tell(a, agent_hello(a));
        /* Before everything else: an older agent goes only when this one knows the deadline. */
        if (s->grip != GRIP_NONE)
                tell_hold(a);
        for (void *i = json_object_iter(a->standing); i; i = json_object_iter_next(a->standing, i))
                agent_pass_on(a, json_object_iter_value(i));
}

void agent_configure(struct agent *a)
{
        tell(a, agent_hello(a));
}

void agent_pass_on(struct agent *a, json_t *message)
{
        tell(a, json_incref(message));
}

void agent_tell_standing(struct agent *a, json_t *message)
{
        if (!a->standing)
                a->standing = json_object();
        (void)json_object_set(a->standing, message_get_string(message, "type"), message);
        agent_pass_on(a, message);
}

void agent_withdraw_standing(struct agent *a, json_t *message)
{
        if (json_object_del(a->standing, message_get_string(message, "type")) == 0)
                agent_pass_on(a, message);
}

static usec_t answer_limit(const struct agent *a)
{
        const struct conf_service *c = a->holding.service->conf;

        return c->ttl / 3 > 2 * c->renew ? c->ttl / 3 : 2 * c->renew;
}

/* Our own agents may leave out a status while they acknowledge holds. */
static usec_t silence_limit(const struct agent *a)
{
        bool leaves_out = a->can_freeze && a->holding.service->grip == GRIP_HELD;
        usec_t limit = (SILENCE_INTERVALS + (leaves_out ? 1U : 0U)) * a->conf->health_interval;

        return limit > SILENCE_MIN ? limit : SILENCE_MIN;
}

void agent_check(struct agent *a, struct instant now)
{
        steps_check(&a->steps, now);
        socket_dir_check(a);
        if (!child_is_running(&a->supervisor.child))
                return;
        /* Only HELLO_LIMIT applies to an agent that is starting: its replacement would start no faster. */
        if (!a->is_ready) {
                if (instant_reached(instant_after(a->started, HELLO_LIMIT), now))
                        agent_kill(a, "it did not become ready");
        } else if (a->hold_unanswered.usec != INSTANT_NEVER.usec &&
                   instant_reached(instant_after(a->hold_unanswered, answer_limit(a)), now))
                agent_kill(a, "it did not acknowledge a hold");
        else if (instant_reached(instant_after(a->last_status, silence_limit(a)), now))
                agent_kill(a, "it has not sent a status in time");
}

void agent_forgive_silence(struct agent *a, usec_t length)
{
        a->started = instant_after(a->started, length);
        a->last_status = instant_after(a->last_status, length);
        if (a->hold_unanswered.usec != INSTANT_NEVER.usec)
                a->hold_unanswered = instant_after(a->hold_unanswered, length);
}

int agent_new(struct service *s, const struct conf_database *database)
{
        static const struct supervisor_events events = { on_due, on_message, on_closed, on_ended };
        struct agent *a = must_alloc(1, sizeof(*a));
        int r;

        assert(s->n_agents < AGENTS_MAX);
        a->conf = database;
        s->agents[s->n_agents++] = a;
        a->holding.service = s;
        if (!database->observed_by) /* what is not held is never closed */
                holding_add(s, &agent_holding, &a->holding);
        a->steps.service = s;
        a->killer.pid_fd = -1;
        supervisor_init(&a->supervisor, s->executor->base, &events, a);
        r = users_find(s->executor->users, database->user, &a->user);
        return r < 0 ? log_error(r, "cannot look up the user \"%s\" of %s", database->user, s->conf->name)
                     : 0;
}

void agent_free(struct agent *a)
{
        steps_clear(&a->steps);
        /* It goes on alone as long as it has a deadline to keep. */
        supervisor_done(&a->supervisor);
        child_abandon(&a->killer);
        json_decref(a->status);
        json_decref(a->standing);
        free(a);
}
