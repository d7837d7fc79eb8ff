/*
 * Detects that an upgrade has replaced the running server's program: /proc then shows it as deleted, whatever
 * has installed the new one. A restart is reported as due only after a pause, and once the new program runs
 * with --version. Otherwise we could restart into a half-finished installation.
 */
#include <stdio.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "system/proc.h"

#define REST (10 * USEC_PER_SEC) /* before the first test of the new program, and between tests */
#define TRIAL_LIMIT (10 * USEC_PER_SEC)

static bool is_replaced(pid_t postmaster)
{
        static const char mark[] = " (deleted)"; /* proc(5), /proc/pid/exe */
        char program[PATH_SIZE + sizeof(mark)];
        size_t n;

        proc_read_link(postmaster, "exe", program, sizeof(program));
        n = strlen(program);
        return n >= strlen(mark) && strcmp(program + n - strlen(mark), mark) == 0;
}

static void on_trial(const struct process_result *result, void *userdata)
{
        struct agent *a = userdata;

        a->upgrade.trial = NULL;
        a->upgrade.again = instant_after(clock_now(), REST);
        if (result->exit_code != 0)
                return;
        a->upgrade.is_due = true;
        agent_log(a, "info", "the server's binaries were replaced by %s: it needs a restart",
                  result->output);
        status_send(a, false);
}

static void try_program(struct agent *a)
{
        char program[PATH_SIZE + NAME_SIZE];
        const char *argv[] = { program, "--version", NULL };
        const struct process_options options = {
                .argv = argv, .timeout = TRIAL_LIMIT, .on_done = on_trial, .userdata = a
        };

        snprintf(program, sizeof(program), "%s/%s", a->settings.bin_dir,
                 a->database->signs->programs[0]);
        if (process_start(a->base, &options, &a->upgrade.trial) < 0)
                a->upgrade.again = instant_after(clock_now(), REST);
}

void upgrade_look(struct agent *a)
{
        struct upgrade *u = &a->upgrade;

        if (a->watch.state != WATCH_ALIVE || a->watch.foreign || u->is_due || u->trial ||
            !is_replaced(a->watch.pid))
                return;
        if (u->again.usec == INSTANT_NEVER.usec)
                u->again = instant_after(clock_now(), REST);
        else if (instant_reached(u->again, clock_now()))
                try_program(a);
}

void upgrade_forget(struct agent *a)
{
        process_cancel(a->upgrade.trial);
        a->upgrade = (struct upgrade){ 0 };
}
