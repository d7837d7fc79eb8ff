/* A session gets the priority of the process that leads it, and no other one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "system/session.h"
#include "tests/lib/skip.h"

enum { PRIORITY = -10, TRIES = 100, PAUSE_MSEC = 50, UNKNOWN = 100 };

/* UNKNOWN if the kernel has no priorities of sessions. */
static int priority_of_session(void)
{
        FILE *file = fopen("/proc/self/autogroup", "re");
        int found = UNKNOWN;

        if (!file)
                return UNKNOWN;
        if (fscanf(file, "/autogroup-%*d nice %d", &found) != 1)
                found = UNKNOWN;
        (void)fclose(file);
        return found;
}

/* What the session has in the end; it is that of this process or a new one. */
static int prefer_in_child(int nice, bool leads)
{
        pid_t child = fork();
        int status = 0;

        assert_true(child >= 0);
        if (child == 0) {
                if (leads)
                        (void)setsid();
                (void)setpriority(PRIO_PROCESS, 0, nice);
                for (int i = 0; !session_prefer() && i < TRIES; i++)
                        (void)poll(NULL, 0, PAUSE_MSEC); /* other tests give such orders, too */
                _exit(priority_of_session() + UNKNOWN);
        }
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFEXITED(status));
        return WEXITSTATUS(status) - UNKNOWN;
}

static void session_has_the_priority_of_its_leader(void **state)
{
        (void)state;
        if (geteuid() != 0 || priority_of_session() == UNKNOWN)
                skip_because("needs root and a kernel with autogroups");
        assert_int_equal(prefer_in_child(PRIORITY, true), PRIORITY);
}

static void ordinary_priority_and_sessions_of_others_stay(void **state)
{
        int before = priority_of_session();

        (void)state;
        assert_int_equal(prefer_in_child(PRIORITY, false), before);
        assert_int_equal(prefer_in_child(0, false), before);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(session_has_the_priority_of_its_leader),
                cmocka_unit_test(ordinary_priority_and_sessions_of_others_stay),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
