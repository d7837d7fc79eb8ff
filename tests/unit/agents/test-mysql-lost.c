/* Which transactions of a binary log another server does not have, and where they stand in its files. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "actions/mysql/jobs/base/base.h"
#include "election/base/buffer.h"
#include "system/files.h"
#include "tests/lib/scratch.h"

enum {
        HEAD_SIZE = 19,
        GTID_SIZE = HEAD_SIZE + 13,
        QUERY = 2,
        GTID = 162,
        GTID_LIST = 163,
        ENCRYPTION = 164,
};

static void put_head(struct buffer *b, uint8_t type, uint32_t server, size_t n)
{
        buffer_put_u32(b, 1);
        buffer_put_u8(b, type);
        buffer_put_u32(b, server);
        buffer_put_u32(b, (uint32_t)(HEAD_SIZE + n));
        buffer_put_u32(b, 0);
        buffer_put_u16(b, 0);
}

static void put_transaction(struct buffer *b, uint32_t server, uint64_t number)
{
        put_head(b, GTID, server, 13);
        buffer_put_u64(b, number);
        buffer_put_u32(b, 0);
        buffer_put_u8(b, 0);
        put_head(b, QUERY, server, 4);
        buffer_put_text(b, "work");
}

static void put_list(struct buffer *b, uint32_t server, uint64_t number)
{
        put_head(b, GTID_LIST, 1, number ? 20 : 4);
        buffer_put_u32(b, number ? 1 : 0);
        if (number == 0)
                return;
        buffer_put_u32(b, 0);
        buffer_put_u32(b, server);
        buffer_put_u64(b, number);
}

static void write_file(const char *dir, const char *name, const struct buffer *b)
{
        char path[SCRATCH_PATH_SIZE + 32];
        int fd;

        (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
        fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
        assert_true(fd >= 0);
        assert_int_equal(write(fd, b->bytes, b->n), b->n);
        assert_int_equal(close(fd), 0);
}

/* Two files: 0-1-1 to 0-1-3, and 0-1-4 with 0-2-5. */
static void make_log(const char *dir, char index[SCRATCH_PATH_SIZE + 32])
{
        struct buffer b = { 0 };

        buffer_put_text(&b, "\xfe"
                            "bin");
        put_list(&b, 0, 0);
        for (uint64_t i = 1; i <= 3; i++)
                put_transaction(&b, 1, i);
        write_file(dir, "log.1", &b);
        buffer_clear(&b);
        buffer_put_text(&b, "\xfe"
                            "bin");
        put_list(&b, 1, 3);
        put_transaction(&b, 1, 4);
        put_transaction(&b, 2, 5);
        buffer_put_text(&b, "the rest was never written");
        write_file(dir, "log.2", &b);
        buffer_done(&b);
        (void)snprintf(index, SCRATCH_PATH_SIZE + 32, "%s/log.index", dir);
        assert_int_equal(file_write(index, "./log.1\n./log.2\n", 0600), 0);
}

struct runs {
        struct lost_run list[4];
        size_t n;
};

static int take(const struct lost_run *run, void *userdata)
{
        struct runs *runs = userdata;

        assert_true(runs->n < 4);
        runs->list[runs->n++] = *run;
        return 0;
}

static struct runs find(const char *theirs_text, uint64_t n_expected)
{
        char dir[SCRATCH_PATH_SIZE], index[SCRATCH_PATH_SIZE + 32], why[GTID_ERROR_SIZE];
        struct log_place log = { dir, index };
        struct gtid_set theirs, lost;
        struct runs runs = { 0 };
        uint64_t n = 0;

        assert_int_equal(scratch_new(dir), 0);
        make_log(dir, index);
        assert_int_equal(gtid_parse(theirs_text, &theirs, why), 0);
        assert_int_equal(lost_find(&log, &theirs, &lost, &n), 0);
        assert_int_equal(n, n_expected);
        assert_int_equal(lost_each(&log, &lost, take, &runs), 0);
        scratch_remove(dir);
        return runs;
}

static void what_the_other_has_is_not_lost(void **state)
{
        (void)state;
        assert_int_equal(find("0-1-4,0-2-5,0-3-9", 0).n, 0);
}

static void lost_ones_are_found_in_all_files(void **state)
{
        const size_t transaction = GTID_SIZE + HEAD_SIZE + 4;
        struct runs runs = find("0-1-2,0-3-9", 3);

        (void)state;
        assert_int_equal(runs.n, 2);
        assert_non_null(strstr(runs.list[0].path, "log.1"));
        assert_int_equal(runs.list[0].begin, 4 + HEAD_SIZE + 4 + 2 * transaction);
        assert_int_equal(runs.list[0].end, 4 + HEAD_SIZE + 4 + 3 * transaction);
        assert_non_null(strstr(runs.list[1].path, "log.2"));
        assert_int_equal(runs.list[1].begin, 4 + HEAD_SIZE + 20);
        assert_int_equal(runs.list[1].end, 4 + HEAD_SIZE + 20 + 2 * transaction);
}

static void encrypted_log_says_so(void **state)
{
        char dir[SCRATCH_PATH_SIZE], index[SCRATCH_PATH_SIZE + 32];
        struct log_place log = { dir, index };
        struct gtid_set theirs = { 0 }, lost;
        struct buffer b = { 0 };
        uint64_t n;

        (void)state;
        assert_int_equal(scratch_new(dir), 0);
        make_log(dir, index);
        buffer_put_text(&b, "\xfe"
                            "bin");
        put_head(&b, ENCRYPTION, 1, 0);
        write_file(dir, "log.2", &b);
        buffer_done(&b);
        assert_int_equal(lost_find(&log, &theirs, &lost, &n), -EACCES);
        scratch_remove(dir);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(what_the_other_has_is_not_lost),
                cmocka_unit_test(lost_ones_are_found_in_all_files),
                cmocka_unit_test(encrypted_log_says_so),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
