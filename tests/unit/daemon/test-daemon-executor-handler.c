/* Commands that are run for events: what they get, their order, and that none harms the others. */
#include "daemon/executor/scripts/handler.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/base/message-bytes.h"
#include "daemon/executor/reading/users.h"
#include "daemon/executor/scripts/child-guard.h"
#include "system/link.h"
#include "tests/lib/deadline.h"
#include "tests/lib/tempdir.h"

enum {
        WAIT_MSEC = 10000,
        ANSWERS_MAX = 512,
};

struct fixture {
        struct event_base *base;
        struct conf_gossip conf;
        struct conf_handler handlers[CONF_HANDLERS_MAX];
        struct runner *runner;
        json_t *users;
        bool is_deaf;
        json_t *answers[ANSWERS_MAX]; /* as they came */
        size_t n_answers;
        size_t n_wanted;
        long pid; /* of something that a handler has started */
        struct tempdir dir;
        char path[TEMPDIR_PATH_SIZE];
};

static void on_answer(json_t *message, void *userdata)
{
        struct fixture *f = userdata;

        assert_non_null(message);
        assert_string_equal(message_get_string(message, "type"), "handled");
        assert_true(f->n_answers < ANSWERS_MAX);
        f->answers[f->n_answers++] = message;
}

static bool is_heard(void *userdata)
{
        return !((struct fixture *)userdata)->is_deaf;
}

static int setup(void **state)
{
        struct fixture *f = calloc(1, sizeof(*f));

        assert_non_null(f);
        f->base = event_base_new();
        assert_non_null(f->base);
        assert_int_equal(event_base_priority_init(f->base, 3), 0);
        tempdir_make(&f->dir);
        assert_int_equal(chmod(f->dir.dir, 0777), 0);
        (void)tempdir_path(&f->dir, "file", f->path);
        assert_int_equal(setenv("TEST_FILE", f->path, 1), 0);
        f->users = json_object();
        *state = f;
        return 0;
}

static int teardown(void **state)
{
        struct fixture *f = *state;

        runner_free(f->runner);
        for (size_t i = 0; i < f->n_answers; i++)
                json_decref(f->answers[i]);
        tempdir_remove(&f->dir);
        json_decref(f->users);
        event_base_free(f->base);
        free(f);
        return 0;
}

static void add_handler(struct fixture *f, const char *command, usec_t timeout)
{
        struct conf_handler *h = &f->handlers[f->conf.n_handlers];

        *h = (struct conf_handler){ .name = (char *)"test",
                                    .command = (char *)command,
                                    .user = (char *)"nobody",
                                    .timeout = timeout };
        f->conf.handlers[f->conf.n_handlers++] = h;
}

static void start_runner(struct fixture *f)
{
        static const struct runner_events events = { on_answer, is_heard };

        for (size_t i = 0; i < f->conf.n_handlers; i++)
                users_add(f->users, f->conf.handlers[i]->user);
        f->runner = runner_new(f->base, 2, &f->conf, f->users, &events, f);
}

static void run_with(struct fixture *f, size_t handler, uint64_t id, const void *input, size_t n,
                     json_t *environment)
{
        json_t *message = json_pack("{s:s, s:I, s:I, s:o}", "type", "handler", "id", (json_int_t)id,
                                    "handler", (json_int_t)handler, "environment", environment);

        assert_non_null(message);
        assert_int_equal(message_set_bytes(message, "input", input, n), 0);
        runner_take(f->runner, message);
        json_decref(message);
}

static void run(struct fixture *f, size_t handler, uint64_t id)
{
        run_with(f, handler, id, "", 0, json_object());
}

static bool has_answers(void *userdata)
{
        struct fixture *f = userdata;

        assert_true(event_base_loop(f->base, EVLOOP_NONBLOCK) >= 0);
        return f->n_answers >= f->n_wanted;
}

static void wait_for_answers(struct fixture *f, size_t n)
{
        /* Each answer has its own deadline: together, they take as long as the machine needs. */
        for (f->n_wanted = 1; f->n_wanted <= n; f->n_wanted++)
                if (!deadline_wait(has_answers, f, WAIT_MSEC))
                        fail_msg("%zu answers instead of %zu", f->n_answers, n);
        assert_int_equal(f->n_answers, n);
}

static int status_of(const struct fixture *f, size_t i)
{
        return (int)json_integer_value(json_object_get(f->answers[i], "status"));
}

static uint64_t id_of(const struct fixture *f, size_t i)
{
        uint64_t id = 0;

        assert_true(message_get_u64(f->answers[i], "id", &id));
        return id;
}

static void assert_output(const struct fixture *f, size_t i, const void *expected, size_t n)
{
        struct buffer found = { 0 };

        assert_true(message_get_bytes(f->answers[i], "output", &found));
        if (found.n != n || (n > 0 && memcmp(found.bytes, expected, n) != 0))
                fail_msg("%zu bytes: \"%.*s\"", found.n, (int)found.n, (char *)found.bytes);
        buffer_done(&found);
}

static void assert_text(const struct fixture *f, size_t i, const char *expected)
{
        assert_output(f, i, expected, strlen(expected));
}

static void a_handler_gets_input_and_its_variables_only(void **state)
{
        struct fixture *f = *state;

        assert_int_equal(setenv("SERF_FROM_US", "secret", 1), 0);
        add_handler(f,
                    "cat; echo $SERF_EVENT+$FAILOVER_NODE+$PATHS+$SERF_x+$SERF_FROM_US+$LC_ALL; "
                    "echo to stderr >/dev/stderr; pwd; exit 3",
                    USEC_PER_SEC * 5);
        start_runner(f);
        run_with(f, 0, 7, "a\tb\n", 4,
                 json_pack("{s:s, s:s, s:s, s:s, s:i}", "SERF_EVENT", "user; exit 1",
                           "FAILOVER_NODE", "db1", "PATHS", "no", "SERF_x", "no", "SERF_N", 1));
        wait_for_answers(f, 1);
        assert_int_equal(unsetenv("SERF_FROM_US"), 0);
        assert_int_equal(id_of(f, 0), 7);
        assert_int_equal(status_of(f, 0), 3);
        assert_string_equal(message_get_string(f->answers[0], "reason"), "exit status 3");
        assert_text(f, 0, "a\tb\nuser; exit 1+db1++++C\nto stderr\n/\n");
}

static void a_handler_has_no_privilege_and_cannot_get_one(void **state)
{
        struct fixture *f = *state;

        add_handler(f,
                    "grep -E '^(NoNewPrivs|CapEff|CapPrm)' /proc/self/status; nice; "
                    "cat /proc/self/oom_score_adj",
                    USEC_PER_SEC * 5);
        start_runner(f);
        run(f, 0, 1);
        wait_for_answers(f, 1);
        assert_text(
                f, 0,
                "CapPrm:\t0000000000000000\nCapEff:\t0000000000000000\nNoNewPrivs:\t1\n10\n500\n");
}

static void bytes_of_any_kind_come_back_as_they_went(void **state)
{
        struct fixture *f = *state;
        char bytes[48 * 1024];

        for (size_t i = 0; i < sizeof(bytes); i++)
                bytes[i] = (char)(i * 7 + i / 256);
        add_handler(f, "cat", USEC_PER_SEC * 5);
        start_runner(f);
        for (size_t n = 0; n < 4; n++)
                run_with(f, 0, n, "\0\xff\x01", n, json_object());
        run_with(f, 0, 4, "grün\r", 6, json_object());
        run_with(f, 0, 5, bytes, sizeof(bytes), json_object()); /* of much, the end is kept */
        wait_for_answers(f, 6);
        for (size_t n = 0; n < 4; n++)
                assert_output(f, n, "\0\xff\x01", n);
        assert_text(f, 4, "grün\r");
        assert_output(f, 5, bytes + sizeof(bytes) - CHILD_OUTPUT_MAX, CHILD_OUTPUT_MAX);
}

/* Each run takes the lock for a while: two at a time would fail. */
static void runs_of_one_handler_follow_one_another(void **state)
{
        struct fixture *f = *state;
        char command[TEMPDIR_PATH_SIZE * 2 + 64];

        (void)snprintf(command, sizeof(command), "mkdir %s && sleep 0.01 && rmdir %s", f->path,
                       f->path);
        add_handler(f, command, USEC_PER_SEC * 5);
        start_runner(f);
        for (uint64_t id = 0; id < 20; id++)
                run(f, 0, id);
        wait_for_answers(f, 20);
        for (size_t i = 0; i < 20; i++) {
                assert_int_equal(id_of(f, i), i);
                assert_int_equal(status_of(f, i), 0);
        }
}

/*
 * All but one of those that may run together wait for the last handler, which must not begin before that
 * one has ended.
 */
static void a_few_handlers_run_at_a_time_and_no_more(void **state)
{
        struct fixture *f = *state;
        char wait[TEMPDIR_PATH_SIZE + 64], mark[TEMPDIR_PATH_SIZE + 64];
        char touch[2 * TEMPDIR_PATH_SIZE + 64];

        (void)snprintf(wait, sizeof(wait), "until [ -e %s ]; do sleep 0.01; done", f->path);
        (void)snprintf(mark, sizeof(mark), "sleep 0.1; echo >%s.mark", f->path);
        (void)snprintf(touch, sizeof(touch), "[ -e %s.mark ] && echo >%s", f->path, f->path);
        for (size_t i = 0; i + 1 < HANDLERS_RUNNING_MAX; i++)
                add_handler(f, wait, USEC_PER_SEC * 5);
        add_handler(f, mark, USEC_PER_SEC * 5);
        add_handler(f, touch, USEC_PER_SEC * 5);
        start_runner(f);
        for (size_t i = 0; i < f->conf.n_handlers; i++)
                run(f, i, i);
        wait_for_answers(f, f->conf.n_handlers);
        for (size_t i = 0; i < f->n_answers; i++)
                assert_int_equal(status_of(f, i), 0);
}

static void a_flood_of_output_ends_with_its_time_and_others_go_on(void **state)
{
        struct fixture *f = *state;

        add_handler(f, "yes", USEC_PER_SEC * 1000);
        add_handler(f, "echo hello", USEC_PER_SEC * 5);
        add_handler(f, "yes", USEC_PER_SEC / 2);
        start_runner(f);
        run(f, 0, 1);
        run(f, 1, 2);
        wait_for_answers(f, 1);
        assert_text(f, 0, "hello\n");
        run(f, 2, 3);
        wait_for_answers(f, 2);
        assert_int_equal(status_of(f, 1), -1);
        assert_string_equal(message_get_string(f->answers[1], "reason"),
                            "it ran longer than 0.5 s and was killed");
}

/* A zombie is gone, too: nobody here is its parent. */
static bool is_gone(void *userdata)
{
        char path[64], state = 'Z';
        FILE *stat;

        (void)snprintf(path, sizeof(path), "/proc/%ld/stat", *(long *)userdata);
        stat = fopen(path, "r");
        if (!stat)
                return true;
        if (fscanf(stat, "%*d %*s %c", &state) != 1)
                state = 'Z';
        assert_int_equal(fclose(stat), 0);
        return state == 'Z';
}

/* Reads the number that a handler has written; 0: none yet. */
static bool has_written_pid(void *userdata)
{
        struct fixture *f = userdata;
        FILE *file;

        file = fopen(f->path, "r");
        if (!file)
                return false;
        if (fscanf(file, "%ld\n", &f->pid) != 1)
                f->pid = 0;
        assert_int_equal(fclose(file), 0);
        return f->pid > 0;
}

/* Returns when it has written a number. The loop stands still meanwhile, so no timeout can end it before. */
static void run_until_pid(struct fixture *f, size_t handler, uint64_t id)
{
        (void)unlink(f->path); /* if there is one */
        run(f, handler, id);
        assert_true(event_base_loop(f->base, EVLOOP_ONCE) >= 0);
        assert_true(deadline_wait(has_written_pid, f, WAIT_MSEC));
}

static void who_does_not_want_to_end_is_killed_with_all_its_children(void **state)
{
        struct fixture *f = *state;
        char command[TEMPDIR_PATH_SIZE + 128];

        (void)snprintf(command, sizeof(command),
                       "trap '' TERM; sleep 1000 & echo $! >%s; sleep 1000", f->path);
        add_handler(f, command, USEC_PER_SEC / 2);
        start_runner(f);
        run_until_pid(f, 0, 1);
        wait_for_answers(f, 1);
        assert_int_equal(status_of(f, 0), -1);
        assert_true(deadline_wait(is_gone, &f->pid, WAIT_MSEC));
}

/* As when failoverd is stopped: nobody waits for a handler, and none stays. */
static void who_runs_when_all_ends_is_ended_too(void **state)
{
        struct fixture *f = *state;
        char command[TEMPDIR_PATH_SIZE + 128];

        (void)snprintf(command, sizeof(command),
                       "trap '' TERM; sleep 1000 & echo $! >%s; sleep 1000", f->path);
        add_handler(f, command, USEC_PER_SEC * 1000);
        start_runner(f);
        run_until_pid(f, 0, 1);
        runner_free(TAKE_PTR(f->runner));
        assert_true(deadline_wait(is_gone, &f->pid, WAIT_MSEC));
}

static bool has_no_child(void *userdata)
{
        struct fixture *f = userdata;
        siginfo_t info;

        assert_true(event_base_loop(f->base, EVLOOP_NONBLOCK) >= 0);
        return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) < 0 && errno == ECHILD;
}

/* Neither a process that runs nor one that nobody has asked how it ended. */
static void no_child_is_left_however_a_handler_ends(void **state)
{
        static const char *const commands[] = { "exit 3", "kill -KILL $$", "echo x | cat",
                                                "sleep 1000",
                                                "trap '' TERM; sleep 1000 & sleep 1000" };
        const size_t n = sizeof(commands) / sizeof(commands[0]);
        struct fixture *f = *state;

        for (size_t i = 0; i < n; i++)
                add_handler(f, commands[i], USEC_PER_SEC / 4);
        start_runner(f);
        for (size_t i = 0; i < n; i++)
                run(f, i, i);
        wait_for_answers(f, n);
        assert_true(deadline_wait(has_no_child, f, WAIT_MSEC));
}

static void only_a_background_that_keeps_the_output_is_waited_for(void **state)
{
        struct fixture *f = *state;
        char away[TEMPDIR_PATH_SIZE + 64], never[TEMPDIR_PATH_SIZE + 64];

        (void)snprintf(away, sizeof(away), "sleep 60 >/dev/null 2>&1 & echo $! >%s; echo away", f->path);
        (void)snprintf(never, sizeof(never), "sleep 1000 & echo $PPID >%s", f->path);
        add_handler(f, away, USEC_PER_SEC * 5);
        add_handler(f, "(sleep 0.05; echo late) & echo early", USEC_PER_SEC * 5);
        add_handler(f, never, USEC_PER_SEC / 4);
        start_runner(f);
        run_until_pid(f, 0, 0);
        wait_for_answers(f, 1);
        assert_int_equal(kill((pid_t)f->pid, SIGKILL), 0);
        assert_int_equal(status_of(f, 0), 0);
        assert_text(f, 0, "away\n");
        run(f, 1, 1);
        wait_for_answers(f, 2);
        assert_text(f, 1, "early\nlate\n");
        run_until_pid(f, 2, 2);
        assert_true(deadline_wait(is_gone, &f->pid, WAIT_MSEC)); /* the shell's guard */
        wait_for_answers(f, 3);
        assert_int_equal(status_of(f, 2), -1);
        assert_string_equal(message_get_string(f->answers[2], "reason"),
                            "a background process kept its output open longer than 0.25 s and "
                            "was killed");
}

static void too_many_that_wait_are_refused_at_once(void **state)
{
        struct fixture *f = *state;

        f->is_deaf = true; /* nothing begins */
        add_handler(f, "true", USEC_PER_SEC * 5);
        add_handler(f, "true", USEC_PER_SEC * 5);
        start_runner(f);
        for (uint64_t id = 0; id <= HANDLER_WAITING_MAX; id++)
                run(f, 0, id);
        assert_int_equal(f->n_answers, 1);
        assert_int_equal(id_of(f, 0), HANDLER_WAITING_MAX);
        assert_int_equal(status_of(f, 0), -1);
        assert_string_equal(message_get_string(f->answers[0], "reason"),
                            "too many events are waiting for it");
        run(f, 1, 1000); /* has room of its own */
        assert_int_equal(f->n_answers, 1);
        f->is_deaf = false;
        wait_for_answers(f, HANDLER_WAITING_MAX + 2);
}

static void what_cannot_be_run_is_answered(void **state)
{
        struct fixture *f = *state;
        json_t *bad = json_pack("{s:s}", "type", "handler");

        add_handler(f, "true", USEC_PER_SEC * 5);
        add_handler(f, "exec /nonexistent", USEC_PER_SEC * 5);
        add_handler(f, "kill -9 $$", USEC_PER_SEC * 5);
        f->handlers[0].user = (char *)"no-such-user";
        start_runner(f);
        runner_take(f->runner, bad);
        json_decref(bad);
        run(f, 3, 1);
        assert_int_equal(f->n_answers, 1);
        assert_string_equal(message_get_string(f->answers[0], "reason"),
                            "unknown handler");
        if (geteuid() == 0) {
                run(f, 0, 2);
                wait_for_answers(f, 2);
                assert_int_equal(status_of(f, 1), -1);
                assert_string_equal(message_get_string(f->answers[1], "reason"),
                                    "its user does not exist");
        }
        run(f, 1, 3);
        wait_for_answers(f, f->n_answers + 1);
        assert_int_equal(status_of(f, f->n_answers - 1), 127);
        run(f, 2, 4);
        wait_for_answers(f, f->n_answers + 1);
        assert_int_equal(status_of(f, f->n_answers - 1), -1);
        assert_string_equal(message_get_string(f->answers[f->n_answers - 1], "reason"),
                            "killed by signal 9 (Killed)");
}

static void what_a_former_engine_asked_for_is_run_without_an_answer(void **state)
{
        struct fixture *f = *state;
        char command[TEMPDIR_PATH_SIZE + 64];
        _cleanup_(freep)
        char *text = NULL;

        (void)snprintf(command, sizeof(command), "echo x >>%s", f->path);
        add_handler(f, command, USEC_PER_SEC * 5);
        start_runner(f);
        run(f, 0, 1);
        run(f, 0, 2);
        runner_forget_ids(f->runner);
        run(f, 0, 1);
        wait_for_answers(f, 1);
        text = read_whole_file(f->path);
        assert_string_equal(text, "x\nx\nx\n");
}

/* A handler of the configuration that comes next. */
static void name_handler(struct conf_gossip *conf, struct conf_handler *h, const char *name,
                         const char *command)
{
        *h = (struct conf_handler){ .name = (char *)name,
                                    .command = (char *)command,
                                    .user = (char *)"nobody",
                                    .timeout = USEC_PER_SEC * 5 };
        conf->handlers[conf->n_handlers++] = h;
}

static const json_t *answer_of(const struct fixture *f, uint64_t id)
{
        for (size_t i = 0; i < f->n_answers; i++) {
                if (id_of(f, i) == id)
                        return f->answers[i];
        }
        fail_msg("no answer to %d", (int)id);
        return NULL;
}

static void another_configuration_lets_end_what_runs(void **state)
{
        struct fixture *f = *state;
        struct conf_handler stays, is_new;
        struct conf_gossip next = { 0 };
        char gone[TEMPDIR_PATH_SIZE + 64], old[TEMPDIR_PATH_SIZE + 64];

        (void)snprintf(gone, sizeof(gone), "until [ -e %s ]; do sleep 0.01; done; echo gone", f->path);
        (void)snprintf(old, sizeof(old), "until [ -e %s ]; do sleep 0.01; done; echo old", f->path);
        add_handler(f, gone, USEC_PER_SEC * 1000);
        add_handler(f, old, USEC_PER_SEC * 1000);
        f->handlers[0].name = (char *)"goes";
        f->handlers[1].name = (char *)"stays";
        start_runner(f);
        for (uint64_t id = 0; id < 4; id++)
                run(f, id % 2, id);
        for (int i = 0; i < 10; i++) /* each turn of the loop begins one */
                assert_true(event_base_loop(f->base, EVLOOP_NONBLOCK) >= 0);
        name_handler(&next, &stays, "stays", "echo new");
        name_handler(&next, &is_new, "is new", "echo first");
        runner_configure(f->runner, &next);
        memset(f->handlers, 0, sizeof(f->handlers)); /* nobody may look there any more */
        assert_int_equal(close(creat(f->path, 0644)), 0); /* lets the two end */
        run(f, 1, 4);
        wait_for_answers(f, 5);
        assert_string_equal(message_get_string(answer_of(f, 0), "output"), "gone\n");
        assert_string_equal(message_get_string(answer_of(f, 1), "output"), "old\n");
        assert_string_equal(message_get_string(answer_of(f, 2), "reason"),
                            "the handler was removed from the configuration");
        assert_string_equal(message_get_string(answer_of(f, 3), "output"), "new\n");
        assert_string_equal(message_get_string(answer_of(f, 4), "output"), "first\n");
}

/* Valgrind knows no pidfd; every kernel that we run on does. */
static bool under_valgrind(void)
{
        const char *preload = getenv("LD_PRELOAD");

        return preload && strstr(preload, "vgpreload");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                /* The first: whoever ends a runner leaves what it had started to the end of the process. */
                TEST(no_child_is_left_however_a_handler_ends),
                TEST(a_handler_gets_input_and_its_variables_only),
                TEST(a_handler_has_no_privilege_and_cannot_get_one),
                TEST(bytes_of_any_kind_come_back_as_they_went),
                TEST(runs_of_one_handler_follow_one_another),
                TEST(a_few_handlers_run_at_a_time_and_no_more),
                TEST(a_flood_of_output_ends_with_its_time_and_others_go_on),
                TEST(who_does_not_want_to_end_is_killed_with_all_its_children),
                TEST(who_runs_when_all_ends_is_ended_too),
                TEST(only_a_background_that_keeps_the_output_is_waited_for),
                TEST(too_many_that_wait_are_refused_at_once),
                TEST(what_cannot_be_run_is_answered),
                TEST(what_a_former_engine_asked_for_is_run_without_an_answer),
                TEST(another_configuration_lets_end_what_runs),
        };

        child_guard_main(argc, argv);
        if (under_valgrind()) {
                print_message("left out: valgrind knows no pidfd\n");
                return 0;
        }
        return cmocka_run_group_tests(tests, NULL, NULL);
}
