/* Lines of pg_waldump, and the commits that they add up to. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "actions/postgres/formats/formats.h"

#define LINE(manager, xid, text)                                                                   \
        "rmgr: " manager " len (rec/tot):     59/    59, tx:        " #xid                         \
        ", lsn: 1/03000060, prev 1/03000028, desc: " text "\n"
#define BLOCK ", blkref #0: rel 1663/5/16384 blk 0"
#define TIME "1970-01-02 00:00:01.000020 UTC"

static const struct {
        const char *line;
        enum wal_record_type type;
        uint32_t xid, n_rows;
} samples[] = {
        { LINE("Heap", 7, "INSERT+INIT off 1 flags 0x00" BLOCK), WAL_CHANGE, 7, 1 },
        { LINE("Heap2", 7, "MULTI_INSERT 5 tuples flags 0x02" BLOCK), WAL_CHANGE, 7, 5 },
        { LINE("Heap2", 7, "MULTI_INSERT+INIT ntuples: 6, flags: 0x02" BLOCK), WAL_CHANGE, 7, 6 },
        { LINE("Standby", 7, "LOCK xid 7 db 5 rel 16384 "), WAL_CHANGE, 7, 0 },
        { LINE("Heap", 7, "LOCK off 1: xid 7: flags 0x00" BLOCK), WAL_OTHER, 7, 0 },
        { LINE("Btree", 7, "DELETE ndeleted 3" BLOCK), WAL_OTHER, 7, 0 },
        { LINE("Transaction", 7, "ABORT " TIME), WAL_OTHER, 7, 0 },
        { LINE("Transaction", 7, "COMMIT " TIME "; subxacts: 8 9"), WAL_COMMIT, 7, 0 },
        { LINE("Transaction", 0, "COMMIT_PREPARED 6: " TIME), WAL_COMMIT, 6, 0 },
        { LINE("XLOG", 0, "NEXTOID 24576"), WAL_NEXT_OID, 0, 0 },
};

enum { SAMPLES = sizeof(samples) / sizeof(samples[0]) };

static void records_are_understood_or_refused(void **state)
{
        struct wal_record r;

        (void)state;
        for (size_t i = 0; i < SAMPLES; i++) {
                assert_int_equal(waldump_parse(samples[i].line, &r), 0);
                assert_int_equal(r.type, samples[i].type);
                assert_int_equal(r.xid, samples[i].xid);
                assert_int_equal(r.n_rows, samples[i].n_rows);
                assert_int_equal(r.lsn, 0x103000060);
                assert_int_equal(r.wall, r.type == WAL_COMMIT ? 86401000020 : 0);
                assert_int_equal(r.relation.number, r.type == WAL_CHANGE ? 16384 : 0);
        }
        assert_int_equal(waldump_parse(LINE("Transaction", 7, "COMMIT yesterday"), &r), -EBADMSG);
        assert_int_equal(waldump_parse("first record is after 0/3000000", &r), -ENOMSG);
}

static void test_commits_are_recognized_by_their_lock(void **state)
{
        struct commits c = { 0 };
        struct wal_record r;

        (void)state;
        assert_true(commits_add(&c, &(struct wal_record){ .xid = 7, .subxids = "" }));
        assert_int_equal(
                waldump_parse(
                        LINE("Heap", 7,
                             "LOCK off 1: xid 7: flags 0x00, blkref #0: rel 1663/5/16384 blk 0"),
                        &r),
                0);
        assert_int_equal(r.type, WAL_OTHER);
        assert_int_equal(
                waldump_parse(
                        LINE("Heap", 7,
                             "LOCK off 1: xid 7: flags 0x00, blkref #0: rel 1663/5/2601 blk 0"),
                        &r),
                0);
        assert_int_equal(r.type, WAL_TEST_COMMIT);
        commits_mark_test(&c, &r);
        commits_mark_test(&c, &r);
        assert_true(c.list[0].is_test);
        assert_int_equal(c.n_tests, 1);
        commits_done(&c);
}

static void changes_find_their_commits_across_a_wraparound(void **state)
{
        struct commits c = { 0 };

        (void)state;
        assert_true(commits_add(&c, &(struct wal_record){ .xid = 6, .subxids = "" }));
        assert_true(commits_add(
                &c, &(struct wal_record){ .xid = UINT32_MAX, .subxids = " 3 5; inval 4" }));
        for (uint32_t xid = 3; xid <= 6; xid++)
                assert_int_equal(
                        commits_add_change(&c, &(struct wal_record){ .xid = xid, .n_rows = xid }),
                        xid != 4);
        assert_int_equal(c.list[0].changes[0].n_rows, 6);
        assert_int_equal(c.list[1].changes[0].n_rows, 3 + 5);
        assert_true(commits_begin_from(&c, UINT32_MAX));
        assert_false(commits_begin_from(&c, 3));
        commits_done(&c);
}

static void damage_never_makes_a_record_of_another_type(void **state)
{
        unsigned seed = 1;

        (void)state;
        for (size_t i = 0; i < 50000; i++) {
                const char *whole = samples[i % SAMPLES].line;
                char *line = strndup(whole, 1 + (size_t)rand_r(&seed) % (2 * strlen(whole)));
                size_t at = (size_t)rand_r(&seed) % strlen(line);
                struct wal_record r;

                line[at] = (char)rand_r(&seed);
                if (waldump_parse(line, &r) == 0)
                        assert_true(r.type == WAL_OTHER || r.type == samples[i % SAMPLES].type);
                free(line);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(records_are_understood_or_refused),
                cmocka_unit_test(test_commits_are_recognized_by_their_lock),
                cmocka_unit_test(changes_find_their_commits_across_a_wraparound),
                cmocka_unit_test(damage_never_makes_a_record_of_another_type),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
