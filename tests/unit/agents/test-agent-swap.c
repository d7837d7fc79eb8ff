/* Content that takes the place of other content in a directory that stays, cut off at each of its renames. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "actions/agent/jobs/swap.h"
#include "system/files.h"
#include "tests/lib/scratch.h"

enum { RENAMES_MAX = 32 };

static unsigned renames_left; /* until the power fails */
static char calls[4 * RENAMES_MAX]; /* r for a rename, s for a sync */

static void note(char call)
{
        size_t n = strlen(calls);

        (void)snprintf(calls + n, sizeof(calls) - n, "%c", call); /* the first ones are enough */
}

int fsync(int fd)
{
        note('s');
        return (int)syscall(SYS_fsync, fd);
}

int rename(const char *from, const char *to)
{
        if (renames_left == 0) {
                errno = EIO;
                return -1;
        }
        renames_left--;
        note('r');
        return (int)syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0);
}

static void put(const char *dir, const char *name, const char *text)
{
        char path[SCRATCH_PATH_SIZE + 64];

        (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
        renames_left = RENAMES_MAX;
        assert_int_equal(file_write(path, text, 0600), 0);
}

static void make_dir(const char *dir, const char *name)
{
        char path[SCRATCH_PATH_SIZE + 64];

        (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
        assert_int_equal(mkdir(path, 0700), 0);
}

/* NULL: there is no such file. */
static void assert_text(const char *dir, const char *name, const char *wanted)
{
        char path[SCRATCH_PATH_SIZE + 64];
        char *text = NULL;

        (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
        if (!wanted) {
                assert_false(file_exists(path));
                return;
        }
        assert_int_equal(file_read(path, &text), 0);
        assert_string_equal(text, wanted);
        free(text);
}

static void lay_out(char *dir)
{
        assert_int_equal(scratch_new(dir), 0);
        make_dir(dir, "lost+found");
        put(dir, "PG_15_a", "old");
        put(dir, "PG_15_gone", "old");
        put(dir, "PG_14_b", "of another version");
        make_dir(dir, SWAP_NEW);
        put(dir, SWAP_NEW "/PG_15_a", "new");
        put(dir, SWAP_NEW "/PG_15_more", "new");
}

static void swap_that_was_cut_off_is_ended_by_the_next(void **state)
{
        unsigned n = 0;
        int r;

        (void)state;
        do {
                char dir[SCRATCH_PATH_SIZE];

                lay_out(dir);
                renames_left = n;
                r = swap_content(dir, "PG_15_");
                if (r == 0)
                        r = swap_end(dir);
                assert_true(r == 0 || r == -EIO);
                renames_left = RENAMES_MAX;
                if (r < 0) {
                        assert_true(swap_is_due(dir));
                        assert_int_equal(swap_content(dir, "PG_15_"), 0);
                        assert_int_equal(swap_end(dir), 0);
                }
                assert_false(swap_is_due(dir));
                assert_text(dir, "PG_15_a", "new");
                assert_text(dir, "PG_15_more", "new");
                assert_text(dir, "PG_15_gone", NULL);
                assert_text(dir, "PG_14_b", "of another version");
                assert_text(dir, SWAP_REPLACED "/PG_15_a", "old");
                assert_text(dir, SWAP_REPLACED "/PG_15_gone", "old");
                assert_text(dir, SWAP_REPLACED "/lost+found", NULL);
                scratch_remove(dir);
                n++;
        } while (r < 0);
        assert_int_equal(n, 7); /* two leave, two come, and two names of what has left */
}

static void what_was_good_last_is_kept(void **state)
{
        char dir[SCRATCH_PATH_SIZE];

        (void)state;
        lay_out(dir);
        assert_int_equal(swap_content(dir, "PG_15_"), 0);
        assert_int_equal(swap_end(dir), 0);
        make_dir(dir, SWAP_NEW);
        put(dir, SWAP_NEW "/PG_15_a", "newer");
        assert_int_equal(swap_content(dir, "PG_15_"), 0);
        assert_int_equal(swap_end(dir), 0);
        assert_text(dir, "PG_15_a", "newer");
        assert_text(dir, "PG_15_more", NULL);
        assert_text(dir, SWAP_REPLACED "/PG_15_a", "old");
        scratch_remove(dir);
}

/* The old entries leave, their directory's name says so, and the new ones come. */
static void each_phase_is_synced_before_the_next(void **state)
{
        char dir[SCRATCH_PATH_SIZE];

        (void)state;
        lay_out(dir);
        calls[0] = '\0';
        assert_int_equal(swap_content(dir, "PG_15_"), 0);
        scratch_remove(dir);
        assert_string_equal(calls, "rrsrsrrss");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(swap_that_was_cut_off_is_ended_by_the_next),
                cmocka_unit_test(what_was_good_last_is_kept),
                cmocka_unit_test(each_phase_is_synced_before_the_next),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
