/* Programs that are waited for. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/wait.h>

#include <cmocka.h>

#include "system/program.h"
#include "tests/lib/skip.h"

static void complain(const struct program *p, int r)
{
        dprintf(1, "%s: %d", p->path, -r);
}

static int run(const char *shell, const char *script, struct program_io io)
{
        const char *argv[] = { shell, "-c", script, NULL };

        return program_run(&(struct program){ .path = shell, .argv = argv, .complain = complain },
                           &io);
}

static void append(void *userdata, const char *bytes, size_t n)
{
        buffer_put(userdata, bytes, n);
}

static void streams_are_collected_apart(void **state)
{
        struct buffer out = { 0 }, errors = { 0 };
        int status = run("/bin/sh", "cat; printf b >&2; exit 3",
                         (struct program_io){
                                 .input = "a", .n_input = 1, .output = &out, .errors = &errors });

        (void)state;
        assert_int_equal(WEXITSTATUS(status), 3);
        assert_string_equal((char *)out.bytes, "a");
        assert_string_equal((char *)errors.bytes, "b");
        buffer_done(&out);
        buffer_done(&errors);
}

static void more_than_a_pipe_holds_comes_through(void **state)
{
        static const char input[200000];
        struct buffer out = { 0 };
        const struct program_io io = { .input = input,
                                       .n_input = sizeof(input),
                                       .on_output = append,
                                       .userdata = &out,
                                       .merges_errors = true };

        (void)state;
        assert_int_equal(run("/bin/sh", "cat; echo >&2", io), 0);
        assert_int_equal(out.n, sizeof(input) + 1);
        buffer_done(&out);
}

static void a_late_program_is_killed(void **state)
{
        struct buffer out = { 0 };
        const struct program_io io = { .output = &out, .timeout = 10 * USEC_PER_MSEC };
        int r = run("/bin/sh", "exec sleep 600", io);

        (void)state;
        buffer_done(&out);
        if (r == -ENOSYS)
                skip_because("valgrind knows no pidfd");
        assert_int_equal(r, -ETIMEDOUT);
}

static void a_missing_program_says_so(void **state)
{
        struct buffer out = { 0 };
        int status = run("/missing", "", (struct program_io){ .output = &out });

        (void)state;
        assert_int_equal(WEXITSTATUS(status), 127);
        assert_string_equal((char *)out.bytes, "/missing: 2");
        buffer_done(&out);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(streams_are_collected_apart),
                cmocka_unit_test(more_than_a_pipe_holds_comes_through),
                cmocka_unit_test(a_late_program_is_killed),
                cmocka_unit_test(a_missing_program_says_so),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
