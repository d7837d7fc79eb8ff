/* What /proc says of a child in each of its states, and the first steps of one. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "system/fork.h"
#include "system/proc.h"

static void child_is_seen_from_its_start_to_its_end(void **state)
{
        siginfo_t info;
        uint64_t start;
        pid_t pid = fork();

        (void)state;
        if (pid == 0)
                for (;;)
                        (void)pause(); /* until a signal ends it */
        assert_true(pid > 0);
        start = proc_start(pid);
        assert_true(start > 0 && start >= proc_start(getpid()));
        assert_int_equal(proc_parent(pid), getpid());
        assert_false(proc_is_stopped(pid));
        assert_int_equal(kill(pid, SIGSTOP), 0);
        assert_int_equal(waitid(P_PID, (id_t)pid, &info, WSTOPPED), 0);
        assert_true(proc_is_stopped(pid));
        assert_int_equal(proc_start(pid), start);
        assert_int_equal(kill(pid, SIGKILL), 0);
        assert_int_equal(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT), 0);
        /* Its number is taken still, and nothing runs. */
        assert_int_equal(proc_start(pid), 0);
        assert_int_equal(proc_parent(pid), 0);
        assert_int_equal(waitpid(pid, NULL, 0), pid);
        assert_int_equal(proc_start(pid), 0);
}

static void all_processes_are_listed(void **state)
{
        DIR *proc = opendir("/proc");
        unsigned n_ours = 0;
        pid_t pid;

        (void)state;
        assert_non_null(proc);
        while ((pid = proc_next(proc)) > 0)
                n_ours += pid == getpid();
        assert_int_equal(closedir(proc), 0);
        assert_int_equal(n_ours, 1);
}

static void title_and_program_are_read(void **state)
{
        char title[256], program[256], none[8] = "before";

        (void)state;
        proc_title(getpid(), title, sizeof(title));
        assert_non_null(strstr(title, "test-system-proc"));
        proc_read_link(getpid(), "exe", program, sizeof(program));
        assert_non_null(strstr(program, "test-system-proc"));
        proc_read_link(getpid(), "no-such-link", none, sizeof(none));
        assert_string_equal(none, "");
}

static void child_has_no_signals_of_its_parent(void **state)
{
        pid_t parent = getpid(), pid;
        sigset_t blocked;
        int status;

        (void)state;
        assert_int_equal(sigemptyset(&blocked) | sigaddset(&blocked, SIGTERM), 0);
        assert_int_equal(sigprocmask(SIG_BLOCK, &blocked, NULL), 0);
        assert_true(signal(SIGTERM, SIG_IGN) != SIG_ERR);
        pid = fork();
        if (pid == 0) {
                fork_reset_signals();
                /* Whoever has started it is not process 0. */
                if (fork_die_with(0, SIGKILL) != -ESRCH || fork_die_with(parent, SIGKILL) != 0)
                        _exit(1);
                (void)raise(SIGTERM);
                _exit(2);
        }
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
        fork_reset_signals();
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(child_is_seen_from_its_start_to_its_end),
                cmocka_unit_test(all_processes_are_listed),
                cmocka_unit_test(title_and_program_are_read),
                cmocka_unit_test(child_has_no_signals_of_its_parent),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
