/* A shell with pipes, a process group, and a clock. */
#include "daemon/executor/scripts/handler-run.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/base/message-bytes.h"
#include "daemon/executor/child.h"
#include "daemon/executor/reading/users.h"
#include "daemon/executor/scripts/child-guard.h"
#include "daemon/executor/scripts/child-output.h"
#include "daemon/executor/scripts/handler.h"
#include "election/base/memory.h"
#include "system/loop.h"

enum { REASON_SIZE = 160 };

/* From SIGTERM to SIGKILL; less than any lease keeps in reserve by default. */
#define CANCEL_WAIT (50 * USEC_PER_MSEC)

/* Not a name that is_ours(): the engine must not choose what is run. */
#define COMMAND_VARIABLE "FAILOVERD_COMMAND"

enum stage {
        STAGE_IDLE,
        STAGE_RUNNING,
        STAGE_ASKED_TO_END, /* the time is over */
        STAGE_KILLED,
};

struct run {
        struct event_base *base;
        int priority;
        run_ended_function on_ended;
        void *userdata;
        enum run_kind kind;
        char name[NAME_SIZE];
        char *command;
        usec_t timeout;
        struct user user;
        int user_error; /* why there is none; 0: there is one */

        enum stage stage;
        struct child child;
        bool has_ended; /* the shell; something else of its group may still write */
        int status;
        bool was_held_up; /* when its time was over the shell had ended, but not all behind it */
        bool is_cancelled;
        struct loop_timer timer;
        struct child_output output;
        struct child_output errors; /* of a plugin; others have one pipe for both */
};

static void close_output(struct run *run)
{
        child_output_close(&run->output);
        child_output_close(&run->errors);
}

/* The end of a run. */

static int describe_end(const struct run *run, char ret[static REASON_SIZE])
{
        if (run->stage == STAGE_RUNNING && WIFEXITED(run->status)) {
                int status = WEXITSTATUS(run->status);

                ret[0] = '\0';
                if (status != 0)
                        child_describe_end(run->status, ret, REASON_SIZE);
                return status;
        }
        if (run->stage == STAGE_RUNNING)
                child_describe_end(run->status, ret, REASON_SIZE);
        else if (run->is_cancelled)
                (void)snprintf(ret, REASON_SIZE, "it was cancelled");
        else
                (void)snprintf(ret, REASON_SIZE, "%s longer than %.3g s and was killed",
                               run->was_held_up ? "a background process kept its output open"
                                                : "it ran",
                               (double)run->timeout / (double)USEC_PER_SEC);
        return -1;
}

/* All of the run is over, or was killed. */
static void finish(struct run *run)
{
        bool has_only_errors = run->output.n == 0 && run->errors.n > 0;
        const struct child_output *output = has_only_errors ? &run->errors : &run->output;
        char reason[REASON_SIZE];
        const struct run_end end = { describe_end(run, reason), reason, output->bytes, output->n,
                                     has_only_errors };

        close_output(run);
        loop_timer_stop(&run->timer);
        /* What is deaf to SIGTERM would pile up look by look, or act behind the next hook. */
        if (run->stage != STAGE_RUNNING && run->kind != RUN_HANDLER)
                child_signal_group(&run->child, SIGKILL);
        child_reap(&run->child);
        run->stage = STAGE_IDLE;
        run->on_ended(&end, run->userdata);
}

/*
 * The shell alone is not all: somebody in a pipe behind it may still write the answer. Who stays in
 * the background for good, and has its own output, is not waited for.
 */
static void finish_if_over(void *userdata)
{
        struct run *run = userdata;

        if (run->has_ended && (!run->output.readable || run->stage == STAGE_KILLED))
                finish(run);
}

static void on_shell_ended(struct child *c, int status, void *userdata)
{
        struct run *run = userdata;

        (void)c;
        run->has_ended = true;
        run->status = status;
        child_output_read(&run->output);
        child_output_read(&run->errors);
        finish_if_over(run);
}

/* The time of a run is over, or that for ending in good order. */
static void on_time_over(void *userdata)
{
        struct run *run = userdata;

        if (run->stage == STAGE_RUNNING) {
                run->stage = STAGE_ASKED_TO_END;
                run->was_held_up = run->has_ended;
                child_signal_group(&run->child, SIGTERM);
                loop_timer_start(&run->timer, HANDLER_END_WAIT);
                return;
        }
        run->stage = STAGE_KILLED;
        child_signal_group(&run->child, SIGKILL);
        finish_if_over(run);
}

void run_cancel(struct run *run)
{
        if (run->stage == STAGE_IDLE || run->stage == STAGE_KILLED || run->is_cancelled)
                return;
        run->is_cancelled = true;
        run->stage = STAGE_ASKED_TO_END;
        child_signal_group(&run->child, SIGTERM);
        loop_timer_start(&run->timer, CANCEL_WAIT);
}

/* The beginning. */

static bool is_ours(const char *name)
{
        static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

        return (strncmp(name, "SERF_", 5) == 0 || strncmp(name, "FAILOVER_", 9) == 0) &&
               name[strspn(name, letters)] == '\0';
}

/* Among the arguments of shell and guard, "pgrep -f haproxy" would always find itself. */
static bool hides_command(const struct run *run)
{
        return run->kind != RUN_HANDLER;
}

static char *assignment(const char *name, const char *value)
{
        size_t size = strlen(name) + strlen(value) + 2;
        char *text = must_alloc(size, 1);

        (void)snprintf(text, size, "%s=%s", name, value); /* fits */
        return text;
}

/* The variables that a handler may get, as NAME=VALUE; the list ends with NULL. */
static char **environment_of(const struct run *run, const json_t *message)
{
        json_t *variables = json_object_get(message, "environment");
        char **list = must_alloc(json_object_size(variables) + 2, sizeof(*list));
        const char *name;
        json_t *value;
        size_t n = 0;

        json_object_foreach(variables, name, value) {
                if (is_ours(name) && json_is_string(value))
                        list[n++] = assignment(name, json_string_value(value));
        }
        if (hides_command(run))
                list[n] = assignment(COMMAND_VARIABLE, run->command);
        return list;
}

static void free_environment(char **list)
{
        for (size_t i = 0; list[i]; i++)
                free(list[i]);
        free(list);
}

static void close_pair(int fds[2])
{
        for (int i = 0; i < 2; i++) {
                if (fds[i] >= 0)
                        (void)close(fds[i]); /* pipes: what nobody has read is nobody's loss */
                fds[i] = -1;
        }
}

/* All input is there before the handler begins, so that nobody waits for it to be read. */
static int fill_input(const json_t *message, int ret[2])
{
        struct buffer input = { 0 };
        int r = child_pipe(1, ret);

        (void)message_get_bytes(message, "input", &input); /* without any it is empty */
        if (r == 0 && input.n > 0 && write(ret[1], input.bytes, input.n) != (ssize_t)input.n)
                r = -EMSGSIZE;
        buffer_done(&input);
        if (r == 0 && close(ret[1]) == 0)
                ret[1] = -1;
        return r;
}

static int start_child(struct run *run, const json_t *message, int input, const int outputs[2])
{
        char grace[24];
        const char *const argv[] = { "failoverd: handler",
                                     CHILD_GUARD_OPTION,
                                     grace,
                                     "/bin/sh",
                                     "-c",
                                     hides_command(run) ? "eval \"$" COMMAND_VARIABLE "\""
                                                        : run->command,
                                     NULL };
        char **environment = environment_of(run, message);
        const struct child_script script = { .input = input,
                                             .output = outputs[0],
                                             .errors = outputs[run->kind == RUN_PLUGIN],
                                             .is_urgent = run->kind == RUN_HOOK ||
                                                          run->kind == RUN_FENCE,
                                             .environment = (const char *const *)environment };
        /* A guard that was only forked would share our memory: then each page that we write must be copied. */
        const struct child_command command = {
                .path = "/proc/self/exe", .argv = argv, .user = &run->user, .script = &script
        };
        int r;

        (void)snprintf(grace, sizeof(grace), "%" PRIu64,
                       (script.is_urgent ? CANCEL_WAIT : HANDLER_END_WAIT) / USEC_PER_MSEC);
        r = child_start(run->base, &command, &run->child);
        free_environment(environment);
        return r;
}

static int start(struct run *run, const json_t *message)
{
        int input[2] = { -1, -1 }, outputs[2] = { -1, -1 };
        int r;

        r = run->user_error < 0 ? run->user_error : fill_input(message, input);
        if (r >= 0)
                r = outputs[0] = child_output_open(&run->output, run->base, run->priority);
        if (r >= 0 && run->kind == RUN_PLUGIN)
                r = outputs[1] = child_output_open(&run->errors, run->base, run->priority);
        if (r >= 0)
                r = start_child(run, message, input[0], outputs);
        if (r < 0)
                close_output(run);
        close_pair(input);
        close_pair(outputs);
        return r;
}

static const char *explain(int r)
{
        if (r == -ENOENT)
                return "its user does not exist";
        return r == -EMSGSIZE ? "its input is too long" : strerror(-r);
}

const char *run_begin(struct run *run, const json_t *message)
{
        int r;

        run->has_ended = run->is_cancelled = false;
        r = start(run, message);
        if (r < 0)
                return explain(r);
        run->stage = STAGE_RUNNING;
        loop_timer_start(&run->timer, run->timeout);
        return NULL;
}

/* Life. */

const char *run_name(const struct run *run)
{
        return run->name;
}

bool run_is_idle(const struct run *run)
{
        return run->stage == STAGE_IDLE;
}

void run_configure(struct run *run, const struct run_command *command)
{
        static const char *const kinds[] = { [RUN_HANDLER] = "handler",
                                             [RUN_PLUGIN] = "check",
                                             [RUN_HOOK] = "hook",
                                             [RUN_FENCE] = "the fence agent for" };

        run->kind = command->kind;
        (void)snprintf(run->name, sizeof(run->name), "%s", command->name); /* fits */
        free(run->command);
        run->command = must_copy(command->text, strlen(command->text));
        run->timeout = command->timeout;
        run->user_error = users_find(command->users, command->user, &run->user);
        if (run->user_error < 0)
                (void)log_error(run->user_error,
                                "cannot look up the user \"%s\": %s %s will not run", command->user,
                                kinds[run->kind], run->name);
}

void run_free(struct run *run)
{
        child_signal_group(&run->child, SIGTERM);
        child_abandon(&run->child);
        close_output(run);
        loop_timer_done(&run->timer);
        free(run->command);
        free(run);
}

struct run *run_new(struct event_base *base, int priority, const struct run_command *command,
                    run_ended_function on_ended, void *userdata)
{
        struct run *run = must_alloc(1, sizeof(*run));

        *run = (struct run){
                .base = base, .priority = priority, .on_ended = on_ended, .userdata = userdata
        };
        run->output = run->errors = (struct child_output){ .keeps_first = command->kind ==
                                                                          RUN_PLUGIN,
                                                           .on_read = finish_if_over,
                                                           .userdata = run };
        run->child = (struct child){ .pid_fd = -1,
                                     .priority = priority,
                                     .leads_group = true,
                                     .on_ended = on_shell_ended,
                                     .userdata = run };
        loop_timer_init(&run->timer, base, on_time_over, run);
        loop_timer_set_priority(&run->timer, priority);
        run_configure(run, command);
        return run;
}
