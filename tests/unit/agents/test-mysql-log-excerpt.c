/* An excerpt has every whole transaction that the standby lacks, and no part of another, or it is an error. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "actions/mysql/formats/formats.h"
#include "election/base/cleanup.h"

#define UUID "01010101-0101-0101-0101-010101010101"

enum {
        QUERY = 2,
        FORMAT = 15,
        XID = 16,
        ROWS = 23,
        INCIDENT = 26,
        MYSQL_GTID = 33,
        XA_PREPARE = 38,
        GTID = 162,
        GTID_LIST = 163,
        ENCRYPTION = 164,
        QUERY_COMPRESSED = 165
};
enum {
        SERVER = 7,
        STANDALONE = 1,
        FORMAT_SIZE = 62,
        HEAD_SIZE = LOG_MAGIC_SIZE + LOG_HEAD_SIZE + FORMAT_SIZE
};

static void put(struct buffer *b, uint8_t type, const void *body, size_t n)
{
        size_t end = b->n + LOG_HEAD_SIZE + n;

        buffer_put_u32(b, 1);
        buffer_put_u8(b, type);
        buffer_put_u32(b, SERVER);
        buffer_put_u32(b, (uint32_t)(LOG_HEAD_SIZE + n));
        buffer_put_u32(b, (uint32_t)end);
        buffer_put_u16(b, 0);
        buffer_put(b, body, n);
}

static struct buffer new_log(void)
{
        const uint8_t format[FORMAT_SIZE] = { 0 };
        struct buffer b = { 0 };

        buffer_put_text(&b, "\376bin");
        put(&b, FORMAT, format, sizeof(format));
        return b;
}

static void begin(struct buffer *b, uint8_t number, uint8_t flags)
{
        const uint8_t body[19] = { [0] = number, [12] = flags };

        put(b, GTID, body, sizeof(body));
}

static void put_query(struct buffer *b, const char *text)
{
        enum { TEXT_OFFSET = 14 };
        char body[64] = { 0 };

        snprintf(body + TEXT_OFFSET, sizeof(body) - TEXT_OFFSET, "%s", text);
        put(b, QUERY, body, TEXT_OFFSET + strlen(text));
}

static void put_transaction(struct buffer *b, uint8_t number)
{
        begin(b, number, 0);
        put(b, ROWS, "rows", 4);
        put(b, XID, "", 0);
}

static void put_mysql_transaction(struct buffer *b, uint8_t number)
{
        uint8_t body[50] = { [17] = number, [49] = 3 * LOG_HEAD_SIZE + 54 };

        memset(body + 1, 1, 16);
        put(b, MYSQL_GTID, body, sizeof(body));
        put(b, ROWS, "rows", 4);
        put(b, XID, "", 0);
}

struct outcome {
        int r;
        size_t n; /* behind the head */
        bool has_doubt;
        char gtids[GTID_TEXT_SIZE];
};

static struct outcome excerpt(const char *gtids, struct log_source file)
{
        _cleanup_(gtid_list_done) struct gtid_list has = { 0 };
        _cleanup_(log_excerpt_done) struct log_excerpt x = { .has = &has, .size_max = 1000 };
        struct outcome o = { 0 };

        assert_int_equal(gtid_list_add(&has, gtids), 0);
        o.r = log_excerpt_add(&x, &file);
        o.n = x.log.n - HEAD_SIZE;
        o.has_doubt = gtid_list_has_doubt(&has);
        gtid_print(&x.gtids, o.gtids, sizeof(o.gtids));
        return o;
}

static struct log_source last_file(const struct buffer *b, size_t n)
{
        return (struct log_source){ .bytes = b->bytes, .n = n, .may_be_torn = true };
}

/* @b has one more transaction than at @whole. */
static void expect_all_or_nothing(const struct buffer *b, size_t whole)
{
        for (size_t n = whole; n <= b->n; n++) {
                struct outcome o = excerpt("", last_file(b, n));

                assert_int_equal(o.r, 0);
                assert_int_equal(HEAD_SIZE + o.n, n == b->n ? n : whole);
                o = excerpt("", (struct log_source){ .bytes = b->bytes, .n = n });
                assert_int_equal(o.r, n == whole || n == b->n ? 0 : -EBADMSG);
        }
}

static void a_torn_transaction_is_left_out(void **state)
{
        static const uint8_t ends[] = { XID, QUERY, XA_PREPARE };
        _cleanup_(buffer_done) struct buffer b = new_log();
        size_t whole;

        (void)state;
        for (size_t i = 0; i < sizeof(ends); i++) {
                whole = b.n;
                begin(&b, (uint8_t)(i + 1), 0);
                put_query(&b, "ROLLBACK TO s");
                put_query(&b, "DO 1 -- COMMIT");
                if (ends[i] == QUERY)
                        put_query(&b, "COMMIT");
                else
                        put(&b, ends[i], "", 0);
                expect_all_or_nothing(&b, whole);
        }
        whole = b.n;
        begin(&b, 4, STANDALONE);
        put(&b, QUERY_COMPRESSED, "ddl", 3);
        expect_all_or_nothing(&b, whole);
}

static void so_is_one_of_mysql(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();

        (void)state;
        put_mysql_transaction(&b, 1);
        expect_all_or_nothing(&b, HEAD_SIZE);
}

static void gaps_are_filled(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();

        (void)state;
        for (uint8_t i = 1; i <= 5; i++)
                put_mysql_transaction(&b, i);
        assert_string_equal(excerpt(UUID ":1,\n" UUID ":3-4", last_file(&b, b.n)).gtids,
                            UUID ":2:5");
}

static void damage_is_not_taken_for_the_end(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();

        (void)state;
        put_transaction(&b, 1);
        put_transaction(&b, 2);
        b.bytes[HEAD_SIZE + 12] = 1; /* the size of the first event */
        assert_int_equal(excerpt("", last_file(&b, b.n)).r, -EBADMSG);
}

static void what_cannot_be_sent_is_an_error(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();

        (void)state;
        put(&b, ENCRYPTION, "", 0);
        assert_int_equal(excerpt("", last_file(&b, b.n)).r, -ENOKEY);
        b.n = HEAD_SIZE;
        begin(&b, 1, STANDALONE);
        put(&b, INCIDENT, "", 0);
        assert_int_equal(excerpt("", last_file(&b, b.n)).r, -ENOTSUP);
        b.n = HEAD_SIZE;
        for (uint8_t i = 1; i < 20; i++)
                put_transaction(&b, i);
        assert_int_equal(excerpt("", last_file(&b, b.n)).r, -EFBIG);
        b.bytes[0] = 0xfd;
        assert_int_equal(excerpt("", last_file(&b, b.n)).r, -ENOKEY);
}

static void no_hint_hides_a_transaction(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();
        struct log_source file;

        (void)state;
        for (uint8_t i = 1; i <= 4; i++)
                put_transaction(&b, i);
        file = last_file(&b, b.n);
        for (; file.hint < b.n + 10; file.hint++) {
                struct outcome o = excerpt("0-7-2", file);

                assert_int_equal(o.r, 0);
                assert_int_equal(o.n, (b.n - HEAD_SIZE) / 2);
        }
        /* What lies before a good one is not read. */
        b.bytes[HEAD_SIZE + 12] = 1;
        file.hint = HEAD_SIZE + (b.n - HEAD_SIZE) / 2;
        assert_int_equal(excerpt("0-7-2", file).r, 0);
}

static void another_history_is_noticed(void **state)
{
        _cleanup_(buffer_done) struct buffer b = new_log();

        (void)state;
        for (uint8_t i = 1; i <= 3; i++)
                put_transaction(&b, i);
        assert_true(excerpt("0-7-1,0-8-2", last_file(&b, b.n)).has_doubt);
        assert_false(excerpt("0-7-1,1-8-2", last_file(&b, b.n)).has_doubt);
}

static void a_standby_need_not_know_earlier_masters(void **state)
{
        const uint8_t list[] = {
                1, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0
        }; /* 0-5-9 */
        _cleanup_(gtid_list_done) struct gtid_list has = { 0 };
        _cleanup_(log_excerpt_done) struct log_excerpt x = { .has = &has, .size_max = 1000 };
        _cleanup_(buffer_done) struct buffer b = new_log();

        (void)state;
        put(&b, GTID_LIST, list, sizeof(list));
        put_transaction(&b, 10);
        assert_int_equal(log_has_all_before(b.bytes, b.n, &has), 0);
        assert_int_equal(gtid_list_add(&has, "0-7-10"), 0);
        assert_int_equal(log_has_all_before(b.bytes, b.n, &has), 1);
        assert_true(gtid_list_has_doubt(&has));
        assert_int_equal(log_excerpt_add(&x, &(struct log_source){ .bytes = b.bytes, .n = b.n }),
                         0);
        assert_false(gtid_list_has_doubt(&has));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_torn_transaction_is_left_out),
                cmocka_unit_test(so_is_one_of_mysql),
                cmocka_unit_test(gaps_are_filled),
                cmocka_unit_test(damage_is_not_taken_for_the_end),
                cmocka_unit_test(what_cannot_be_sent_is_an_error),
                cmocka_unit_test(no_hint_hides_a_transaction),
                cmocka_unit_test(another_history_is_noticed),
                cmocka_unit_test(a_standby_need_not_know_earlier_masters),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
