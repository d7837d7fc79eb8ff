/* Reads and writes that the kernel does in parts. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "election/base/cleanup.h"
#include "system/io.h"
#include "tests/lib/scratch.h"

enum { FILE_MAX = 1000 };

struct place {
        char dir[SCRATCH_PATH_SIZE];
        int fd;
};

static int setup(void **state)
{
        static struct place place;
        char path[SCRATCH_PATH_SIZE + 8];

        if (scratch_new(place.dir) < 0)
                return -1;
        (void)snprintf(path, sizeof(path), "%s/file", place.dir); /* fits */
        place.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        *state = &place;
        return place.fd < 0 ? -1 : 0;
}

static int teardown(void **state)
{
        struct place *p = *state;

        (void)close(p->fd);
        scratch_remove(p->dir);
        return 0;
}

static void limit_files(rlim_t size)
{
        struct rlimit limit;

        assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
        limit.rlim_cur = size < limit.rlim_max ? size : limit.rlim_max;
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
        assert_true(signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
}

/* The kernel writes what there is room for, and says why not more only when it is asked again. */
static void write_that_ends_halfway_says_why(void **state)
{
        char bytes[FILE_MAX + 1] = { 0 };
        struct place *p = *state;

        limit_files(FILE_MAX);
        assert_int_equal(write_all(p->fd, bytes, sizeof(bytes)), -EFBIG);
        assert_int_equal(write_all_at(p->fd, bytes, 10, FILE_MAX - 5), -EFBIG);
        limit_files(RLIM_INFINITY);
        assert_int_equal(lseek(p->fd, 0, SEEK_END), FILE_MAX);
        assert_int_equal(write_all(p->fd, bytes, sizeof(bytes)), 0);
        assert_int_equal(lseek(p->fd, 0, SEEK_END), 2 * FILE_MAX + 1);
}

static void read_has_a_limit(void **state)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        char bytes[FILE_MAX];
        struct place *p = *state;

        memset(bytes, 'x', sizeof(bytes));
        assert_int_equal(write_all_at(p->fd, bytes, sizeof(bytes), 0), 0);
        assert_int_equal(read_all(p->fd, FILE_MAX, &b), 0);
        assert_int_equal(b.n, FILE_MAX);
        assert_memory_equal(b.bytes, bytes, FILE_MAX);
        assert_int_equal(lseek(p->fd, 0, SEEK_SET), 0);
        assert_int_equal(read_all(p->fd, FILE_MAX - 1, &b), -EFBIG);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(write_that_ends_halfway_says_why),
                TEST(read_has_a_limit),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
