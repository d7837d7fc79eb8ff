/* Wherever a binary log is torn, no whole transaction is removed, and none that has taken effect. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "actions/mysql/formats/formats.h"
#include "election/base/cleanup.h"

enum {
        QUERY = 2,
        ROTATE = 4,
        FORMAT = 15,
        XID = 16,
        ROWS = 23,
        XA_PREPARE = 38,
        GTID = 162,
        ENCRYPTION = 164
};
enum { MYISAM = 0, STANDALONE = 1, TRANSACTIONAL = 4 };
enum { FLAGS_END = LOG_HEAD_SIZE + 13 }; /* in a GTID event */

#define PUT(b, type, body) put(b, type, body, sizeof(body) - 1)

static void put(struct buffer *b, uint8_t type, const void *body, size_t n)
{
        buffer_put_u32(b, 1);
        buffer_put_u8(b, type);
        buffer_put_u32(b, 7);
        buffer_put_u32(b, (uint32_t)(LOG_HEAD_SIZE + n));
        buffer_put_u32(b, 0);
        buffer_put_u16(b, 0);
        buffer_put(b, body, n);
}

static void begin(struct buffer *b, uint8_t flags)
{
        const uint8_t body[19] = { [0] = 1, [12] = flags };

        put(b, GTID, body, sizeof(body));
}

static struct buffer new_log(void)
{
        struct buffer b = { 0 };

        buffer_put_text(&b, "\376bin");
        PUT(&b, FORMAT, "");
        return b;
}

static void only_the_torn_transaction_goes(void **state)
{
        static const uint8_t ends[] = { XID, QUERY, XA_PREPARE, XID };
        _cleanup_(buffer_done) struct buffer b = new_log();

        (void)state;
        begin(&b, STANDALONE);
        PUT(&b, QUERY, "db\0DROP TABLE t");
        for (size_t i = 0; i < sizeof(ends); i++) {
                size_t whole = b.n;

                begin(&b, TRANSACTIONAL);
                PUT(&b, ROWS, "some rows");
                PUT(&b, QUERY, "db\0ROLLBACK TO s");
                PUT(&b, ends[i], "db\0COMMIT");
                for (size_t n = whole + FLAGS_END; n < b.n; n++)
                        assert_int_equal(log_tail_find(b.bytes, n), whole);
                assert_int_equal(log_tail_find(b.bytes, b.n), b.n);
        }
}

static void what_cannot_be_rolled_back_stays(void **state)
{
        static const uint8_t kinds[] = { MYISAM, STANDALONE, STANDALONE | TRANSACTIONAL };

        (void)state;
        for (size_t i = 0; i < sizeof(kinds); i++) {
                _cleanup_(buffer_done) struct buffer b = new_log();
                size_t whole;

                begin(&b, TRANSACTIONAL);
                PUT(&b, XID, "12345678");
                whole = b.n;
                begin(&b, kinds[i]);
                PUT(&b, QUERY, "db\0a change");
                PUT(&b, XID, "12345678");
                for (size_t n = whole; n < b.n; n++)
                        assert_int_equal(log_tail_find(b.bytes, n), n);
        }
}

static void a_torn_event_between_transactions_goes(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();
        size_t whole = b.n;

        (void)state;
        PUT(&b, ROTATE, "the next file");
        assert_int_equal(log_tail_find(b.bytes, b.n - 1), whole);
}

static void commits_behind_a_tear_stay(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();
        const uint8_t rows[500] = { 0 };

        (void)state;
        begin(&b, TRANSACTIONAL);
        put(&b, ROWS, rows, sizeof(rows));
        b.n -= 400;
        begin(&b, TRANSACTIONAL);
        PUT(&b, XID, "12345678");
        assert_int_equal(log_tail_find(b.bytes, b.n), b.n);
}

static void an_encrypted_log_stays(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();

        (void)state;
        PUT(&b, ENCRYPTION, "");
        begin(&b, TRANSACTIONAL);
        assert_int_equal(log_tail_find(b.bytes, b.n), b.n);
}

static void a_relay_log_loses_only_a_torn_last_event(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();
        const uint8_t rows[500] = { 0 };
        size_t whole;

        (void)state;
        begin(&b, TRANSACTIONAL);
        whole = b.n;
        put(&b, ROWS, rows, sizeof(rows));
        for (size_t n = whole; n < b.n; n++)
                assert_int_equal(log_tail_find_torn_event(b.bytes, n), whole);
        assert_int_equal(log_tail_find_torn_event(b.bytes, b.n), b.n);

        b.bytes[0] = 0375; /* as MySQL marks an encrypted file */
        assert_int_equal(log_tail_find_torn_event(b.bytes, b.n - 1), b.n - 1);
        b.bytes[0] = 0376;

        b.n -= 400;
        begin(&b, TRANSACTIONAL);
        assert_int_equal(log_tail_find_torn_event(b.bytes, b.n), b.n);
}

static void a_relay_log_ends_where_the_disk_has_missed_a_write(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();
        const uint8_t rows[600] = { 1 };
        size_t synced;

        (void)state;
        begin(&b, TRANSACTIONAL);
        put(&b, ROWS, rows, sizeof(rows));
        PUT(&b, XID, "12345678");
        synced = b.n;
        put(&b, ROWS, rows, sizeof(rows));
        begin(&b, TRANSACTIONAL);
        memset(b.bytes + synced, 0, 1024 - synced);
        assert_int_equal(log_tail_find_torn_event(b.bytes, b.n), synced);

        memset(b.bytes + 512, 0, 512); /* a whole sector is damage */
        assert_int_equal(log_tail_find_torn_event(b.bytes, b.n), b.n);
}

static void mysql_loses_its_unfinished_transaction_and_no_whole_one(void **state)
{
        enum { MYSQL_GTID = 33, NUMBER = 17, SIZE = 49 }; /* the last two are offsets */
        const uint8_t gtid[SIZE + 1] = { [NUMBER] = 1, [SIZE] = 2 * LOG_HEAD_SIZE + SIZE + 1 + 8 };
        _cleanup_(buffer_done) struct buffer b = new_log();
        size_t whole = 0;

        (void)state;
        for (unsigned i = 0; i < 2; i++) {
                whole = b.n;
                put(&b, MYSQL_GTID, gtid, sizeof(gtid));
                PUT(&b, XID, "12345678");
        }
        for (size_t n = whole; n < b.n; n++)
                assert_int_equal(log_tail_find_torn_event(b.bytes, n), whole);
        assert_int_equal(log_tail_find_torn_event(b.bytes, b.n), b.n);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_the_torn_transaction_goes),
                cmocka_unit_test(what_cannot_be_rolled_back_stays),
                cmocka_unit_test(a_torn_event_between_transactions_goes),
                cmocka_unit_test(commits_behind_a_tear_stay),
                cmocka_unit_test(an_encrypted_log_stays),
                cmocka_unit_test(a_relay_log_loses_only_a_torn_last_event),
                cmocka_unit_test(a_relay_log_ends_where_the_disk_has_missed_a_write),
                cmocka_unit_test(mysql_loses_its_unfinished_transaction_and_no_whole_one),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
