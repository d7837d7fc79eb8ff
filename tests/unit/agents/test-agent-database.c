/*
 * The agent with the smallest database that there can be: a process that does nothing, and a file with its number. So
 * the agent knows nothing of any other one, and closes this one in time, too.
 */
#include <event2/event.h>
#include <inttypes.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "actions/agent/agent.h"
#include "system/files.h"
#include "tests/lib/deadline.h"
#include "tests/lib/scratch.h"
#include "tests/lib/skip.h"

enum {
        TIMEOUT_MSEC = 20000,
        ANSWER = 42,
};

/* --- The database */

struct details {
        unsigned question;
};

struct findings {
        unsigned answer;
};

struct notes {
        struct details details;
};

struct server {
        unsigned n_appeared, n_gone, n_inspected, n_looks;
        bool fails; /* each look but every fourth */
        bool wants_tasks;
};

static int read_own(const json_t *config, struct settings *s, char *why)
{
        (void)config;
        (void)s;
        (void)why;
        return 0;
}

static const struct settings_kind idle_settings = { .port = 4711, .read_own = read_own };

static int init(struct agent *a)
{
        a->server = calloc(1, sizeof(*a->server));
        return a->server ? 0 : -ENOMEM;
}

static void done(struct agent *a)
{
        free(a->server);
        a->server = NULL;
}

static void begin(struct agent *a)
{
        (void)a;
}

/* Its processes are those of this program in the data directory, which need no other sign. */
static const char *const programs[] = { "idle", NULL };
static const struct cluster_signs idle_signs = { .programs = programs };

static int find(const struct agent *a, struct sighting *ret)
{
        char path[PATH_SIZE + 8];
        char *text = NULL;
        int r;

        snprintf(path, sizeof(path), "%s/pid", a->settings.data_dir);
        r = file_read(path, &text);
        if (r == 0)
                *ret = (struct sighting){ .pid = (pid_t)strtol(text, NULL, 10) };
        free(text);
        return r;
}

static void appeared(struct agent *a)
{
        a->server->n_appeared++;
        health_forget(a);
}

static void gone(struct agent *a)
{
        a->server->n_gone++;
        health_forget(a);
}

static void look(struct agent *a)
{
        struct server *s = a->server;

        if (a->watch.state != WATCH_ALIVE)
                return;
        if (s->fails && ++s->n_looks % 4 != 0)
                health_note(a, LOOK_BAD, "it fails");
        else
                health_note(a, LOOK_GOOD, "");
}

static enum role role(const struct agent *a)
{
        return a->watch.state == WATCH_ALIVE ? ROLE_PRIMARY : ROLE_UNKNOWN;
}

static void position(const struct agent *a, struct position *ret)
{
        (void)a;
        *ret = (struct position){ .timeline = 1, .lsn = 1000 };
}

static const char *trouble(const struct agent *a)
{
        (void)a;
        return "";
}

static void describe(const struct agent *a, struct status *ret)
{
        (void)a;
        ret->lsn = 1000;
}

static int inspect(struct work *w)
{
        w->found->answer = ANSWER;
        return 0;
}

static bool inspected(struct agent *a, const struct findings *found)
{
        a->server->n_inspected++;
        return found && found->answer != ANSWER;
}

static bool find_log(const char *data_dir, struct commit_log *ret)
{
        snprintf(ret->dir, sizeof(ret->dir), "%s", data_dir);
        ret->file_size = 1;
        return true;
}

static int answer(struct work *w)
{
        if (w->order.details->question != ANSWER)
                return work_fail(w, "it was asked for %u", w->order.details->question);
        w->found->answer = w->order.details->question;
        return 0;
}

static enum progress ask(struct agent *a, struct step *s)
{
        enum progress progress;

        s->notes->details.question = ANSWER;
        s->order.details = &s->notes->details;
        progress = step_work(a, s, answer);
        if (progress == STEP_NEXT && s->found->answer != ANSWER)
                return step_fail(s, "the answer is %u", s->found->answer);
        return progress;
}

static enum progress open_it(struct agent *a, struct step *s)
{
        return promotion_begin(a, s);
}

static enum progress is_open(struct agent *a, struct step *s)
{
        return promotion_end(a, s);
}

static enum progress shut(struct agent *a, struct step *s)
{
        return step_close(a, s, s->mode);
}

static enum progress promote_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, promotion_check(a, s));
                RUN(s, ask(a, s));
                RUN(s, open_it(a, s));
                RUN(s, is_open(a, s));
        }
        return STEP_NEXT;
}

static const struct step_kind promote = { .run = promote_stages, .limit = 10 * USEC_PER_SEC };
static const struct step_kind demote = { .run = shut, .limit = 10 * USEC_PER_SEC };

static int linger(struct work *w)
{
        (void)w;
        return pause();
}

static bool wants_tasks(const struct agent *a)
{
        return a->server->wants_tasks;
}

#define LINGERS { .job = linger, .limit = USEC_INFINITY, .is_due = wants_tasks }
static const struct task_kind writer = LINGERS, rival = LINGERS, reader = LINGERS;
static const struct task_rule rules[] = {
        { &writer, ON_MASTER, FINISH, FINISH, CANCEL, FINISH, FINISH, true },
        { &rival, ON_MASTER, FINISH, FINISH, FINISH, FINISH, FINISH, true },
        { &reader, ON_RUNNING, FINISH, FINISH, FINISH, FINISH, FINISH, false },
        { 0 },
};

static const struct database idle = {
        .name = "idle",
        .settings = &idle_settings,
        .init = init,
        .done = done,
        .begin = begin,
        .signs = &idle_signs,
        .find = find,
        .appeared = appeared,
        .gone = gone,
        .look = look,
        .tasks = rules,
        .details_size = sizeof(struct details),
        .role = role,
        .position = position,
        .trouble = trouble,
        .describe = describe,
        .signals = { [CLOSE_FAST] = SIGTERM, [CLOSE_IMMEDIATE] = SIGQUIT },
        .findings_size = sizeof(struct findings),
        .inspect = inspect,
        .after_close = inspect,
        .inspected = inspected,
        .log_name = "the log",
        .scratch_name = "scratch",
        .find_log = find_log,
        .steps = { [FAILOVER_STEP_PROMOTE] = &promote, [FAILOVER_STEP_DEMOTE] = &demote },
        .notes_size = sizeof(struct notes),
};

/* --- Its executor */

struct rig {
        struct event_base *base;
        struct agent *agent;
        struct link *link;
        int fds[2];
        char dir[SCRATCH_PATH_SIZE];
        pid_t pid; /* of the server */
        char state[16]; /* of the last status */
        bool is_ill; /* neither healthy nor unsure there */
        unsigned n_unsure;
        unsigned n_acks;
        json_int_t done; /* the last step */
        bool is_ok;
        char error[TEXT_SIZE];
};

static const char *text_of(const json_t *object, const char *name)
{
        const char *text = json_string_value(json_object_get(object, name));

        return text ? text : "";
}

static void on_message(struct link *l, const char *type, json_t *object, void *userdata)
{
        struct rig *r = userdata;

        (void)l;
        if (strcmp(type, "status") == 0) {
                snprintf(r->state, sizeof(r->state), "%s", text_of(object, "state"));
                r->n_unsure += message_is_true(object, "unsure");
                r->is_ill = !message_is_true(object, "healthy") &&
                            !message_is_true(object, "unsure");
        }
        if (strcmp(type, "ack") == 0 && json_is_true(json_object_get(object, "ok")))
                r->n_acks++;
        if (strcmp(type, "done") != 0)
                return;
        r->done = json_integer_value(json_object_get(object, "id"));
        r->is_ok = json_is_true(json_object_get(object, "ok"));
        snprintf(r->error, sizeof(r->error), "%s", text_of(object, "error"));
}

static void on_closed(struct link *l, int error, void *userdata)
{
        (void)l;
        (void)error;
        (void)userdata;
}

/* Lets the agent go on until @condition. */
static void wait_for(struct rig *r, bool (*condition)(const struct rig *r))
{
        const struct timeval moment = { .tv_usec = 5000 };
        uint64_t late = deadline_now_msec() + TIMEOUT_MSEC;

        while (!condition(r)) {
                assert_true(deadline_now_msec() < late);
                assert_int_equal(event_base_loopexit(r->base, &moment), 0);
                assert_true(event_base_dispatch(r->base) >= 0);
        }
}

static bool is_running(const struct rig *r)
{
        return strcmp(r->state, "running") == 0;
}

static bool is_over(const struct rig *r)
{
        return strcmp(r->state, "crashed") == 0; /* nobody has removed its file */
}

static bool is_inspected(const struct rig *r)
{
        return r->agent->server->n_inspected > 0;
}

static bool is_done(const struct rig *r)
{
        return r->done != 0;
}

static bool is_ill(const struct rig *r)
{
        return r->is_ill;
}

static bool was_looked_at(const struct rig *r)
{
        return r->agent->server->n_looks > 8;
}

static bool is_acknowledged(const struct rig *r)
{
        return r->n_acks > 0;
}

/* A child that enters the data directory counts as a server. */
static void start_server(struct rig *r, bool is_stubborn)
{
        char data[SCRATCH_PATH_SIZE + 8], path[SCRATCH_PATH_SIZE + 16], text[16];

        snprintf(data, sizeof(data), "%s/data", r->dir);
        snprintf(path, sizeof(path), "%s/pid", data);
        r->pid = fork();
        if (r->pid == 0) {
                if (is_stubborn &&
                    (signal(SIGTERM, SIG_IGN) == SIG_ERR || signal(SIGQUIT, SIG_IGN) == SIG_ERR))
                        _exit(1);
                if (chdir(data) < 0)
                        _exit(1);
                for (;;)
                        (void)pause(); /* until a signal ends it */
        }
        assert_true(r->pid > 0);
        snprintf(text, sizeof(text), "%d\n", (int)r->pid);
        assert_int_equal(file_write(path, text, 0600), 0);
}

static void begin_agent(struct rig *r)
{
        char data[SCRATCH_PATH_SIZE + 8];

        snprintf(data, sizeof(data), "%s/data", r->dir);
        assert_int_equal(
                link_send(r->link,
                          json_pack("{s:s, s:i, s:s, s:s, s:{s:s, s:s, s:i}, s:[]}", "type",
                                    "hello", "protocol", AGENT_PROTOCOL, "node", "db1", "state_dir",
                                    r->dir, "config", "data_dir", data, "user", "nobody",
                                    "health_interval_usec", 50000, "members")),
                0);
}

/* Returns its end. */
static struct instant hold(struct rig *r, usec_t free_for, usec_t end)
{
        struct instant now = clock_now(), close_by = instant_after(now, end);

        assert_int_equal(link_send(r->link, json_pack("{s:s, s:i, s:I, s:I}", "type", "hold",
                                                      "epoch", 1, "demote_at",
                                                      (json_int_t)instant_after(now, free_for).usec,
                                                      "close_by", (json_int_t)close_by.usec)),
                         0);
        return close_by;
}

static void run(struct rig *r, const char *step)
{
        r->done = 0;
        assert_int_equal(link_send(r->link, json_pack("{s:s, s:i, s:i, s:s}", "type", "run", "id",
                                                      7, "epoch", 1, "step", step)),
                         0);
        wait_for(r, is_done);
}

static int setup(void **state)
{
        static const struct link_events events = { .message = on_message, .closed = on_closed };
        struct rig *r = calloc(1, sizeof(*r));
        char data[SCRATCH_PATH_SIZE + 8];

        *state = r;
        r->base = event_base_new();
        if (scratch_new(r->dir) < 0 ||
            socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, r->fds) < 0)
                return -1;
        snprintf(data, sizeof(data), "%s/data", r->dir);
        if (mkdir(data, 0700) < 0 ||
            link_new_between(r->base, r->fds[1], r->fds[1], &events, r, &r->link) < 0)
                return -1;
        return agent_new(&idle, r->base, r->fds[0], r->fds[0], &r->agent);
}

static int teardown(void **state)
{
        const struct timeval moment = { .tv_usec = 200 * USEC_PER_MSEC };
        struct rig *r = *state;

        agent_free(r->agent);
        link_free(r->link);
        /* Children that were cancelled. */
        (void)event_base_loopexit(r->base, &moment);
        (void)event_base_dispatch(r->base);
        event_base_free(r->base);
        if (r->pid > 0 && kill(r->pid, SIGKILL) == 0)
                (void)waitpid(r->pid, NULL, 0);
        close(r->fds[0]);
        close(r->fds[1]);
        scratch_remove(r->dir);
        free(r);
        return 0;
}

/* Some tools that programs are tested under do not know the system call. */
static void need_pidfd(void)
{
        int fd = (int)syscall(SYS_pidfd_open, getpid(), 0);

        if (fd < 0)
                skip_because("no pidfd");
        close(fd);
}

/* Returns the end of the hold. */
static struct instant lose_hold(struct rig *r, bool is_stubborn, int signal)
{
        struct instant close_by;
        int status = 0;

        need_pidfd();
        start_server(r, is_stubborn);
        begin_agent(r);
        wait_for(r, is_running);
        close_by = hold(r, 100 * USEC_PER_MSEC, 3 * USEC_PER_SEC);
        wait_for(r, is_over);
        assert_int_equal(r->n_acks, 1);
        assert_int_equal(waitpid(r->pid, &status, 0), r->pid);
        r->pid = 0;
        assert_int_equal(WTERMSIG(status), signal);
        assert_int_equal(r->agent->server->n_appeared, 1);
        assert_int_equal(r->agent->server->n_gone, 1);
        wait_for(r, is_inspected);
        return close_by;
}

static void hold_that_ends_closes_any_server(void **state)
{
        struct instant close_by = lose_hold(*state, false, SIGTERM);

        assert_false(instant_reached(close_by, clock_now()));
}

/* In the last half second, for which a busy machine may have no time left: test_agent_hold.py looks at that. */
static void server_that_does_not_end_is_killed(void **state)
{
        (void)lose_hold(*state, true, SIGKILL);
}

/* Whatever the database says of its steps. */
static void promotion_needs_a_hold(void **state)
{
        struct rig *r = *state;

        need_pidfd();
        begin_agent(r);
        run(r, "promote");
        assert_false(r->is_ok);
        assert_non_null(strstr(r->error, "lease is missing or has expired"));
        (void)hold(r, 20 * USEC_PER_SEC, 30 * USEC_PER_SEC);
        wait_for(r, is_acknowledged);
        assert_false(r->agent->may_write);
        run(r, "promote");
        assert_string_equal(r->error, "");
        assert_true(r->is_ok);
        assert_true(r->agent->may_write && !r->agent->promoting);
}

static void step_that_the_database_lacks_is_not_known(void **state)
{
        struct rig *r = *state;

        begin_agent(r);
        run(r, "rejoin");
        assert_string_equal(r->error, "unknown step");
}

static void demotion_closes_the_server(void **state)
{
        struct rig *r = *state;

        need_pidfd();
        start_server(r, false);
        begin_agent(r);
        wait_for(r, is_running);
        run(r, "demote");
        assert_true(r->is_ok);
        assert_int_equal(waitpid(r->pid, NULL, WNOHANG), r->pid);
        r->pid = 0;
}

static bool is_reading(const struct rig *r)
{
        return task_of(r->agent, &reader)->worker != NULL;
}

static bool is_writing(const struct rig *r)
{
        return task_of(r->agent, &writer)->worker != NULL;
}

static void tasks_start_and_end_as_their_table_says(void **state)
{
        struct rig *r = *state;

        need_pidfd();
        start_server(r, false);
        begin_agent(r);
        wait_for(r, is_running);
        r->agent->server->wants_tasks = true;
        wait_for(r, is_reading);
        task_start(r->agent, &writer);
        assert_false(is_writing(r));

        (void)hold(r, 200 * USEC_PER_SEC, 300 * USEC_PER_SEC);
        wait_for(r, is_writing);
        run(r, "promote");
        assert_true(is_writing(r));
        run(r, "demote");
        assert_false(is_writing(r));
        assert_true(is_reading(r));
        assert_int_equal(task_of(r->agent, &rival)->n_runs, 0);
}

/* A good look now and then is no reason to wait for more of them: the service would never be handed over. */
static void server_that_fails_most_of_the_time_is_ill(void **state)
{
        struct rig *r = *state;

        need_pidfd();
        start_server(r, false);
        begin_agent(r);
        wait_for(r, is_running);
        r->agent->settings.rise = 2;
        r->agent->server->fails = true;
        wait_for(r, is_ill);
        r->n_unsure = 0;
        wait_for(r, was_looked_at);
        assert_int_equal(r->n_unsure, 0);
        assert_true(r->is_ill);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(hold_that_ends_closes_any_server, setup, teardown),
                cmocka_unit_test_setup_teardown(server_that_does_not_end_is_killed, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(promotion_needs_a_hold, setup, teardown),
                cmocka_unit_test_setup_teardown(step_that_the_database_lacks_is_not_known, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(tasks_start_and_end_as_their_table_says, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(demotion_closes_the_server, setup, teardown),
                cmocka_unit_test_setup_teardown(server_that_fails_most_of_the_time_is_ill, setup,
                                                teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
