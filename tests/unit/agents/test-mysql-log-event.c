/* Transactions in events of binary logs. The bytes are those of real servers: MySQL 9.6, and MariaDB 10.11. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "actions/mysql/formats/formats.h"

enum {
        GTID = 33,
        PREVIOUS_GTIDS = 35,
        GTID_TAGGED = 42,
        MARIADB_GTID = 162,
        MARIADB_GTID_LIST = 163,
};

#define UUID "1e48e923-ff30-11f1-85ac-02fc00000001"
#define UUID_BYTES                                                                                 \
        0x1e, 0x48, 0xe9, 0x23, 0xff, 0x30, 0x11, 0xf1, 0x85, 0xac, 0x02, 0xfc, 0, 0, 0, 1
#define EVENT(type, bytes)                                                                         \
        &(struct log_event)                                                                        \
        {                                                                                          \
                type, 7, reader_of(bytes, sizeof(bytes))                                           \
        }

static void expect_gtid(struct log_event *e, const char *expected)
{
        struct gtid_set set = { 0 };
        struct gtid_range gtid;
        char text[GTID_TEXT_SIZE];

        assert_int_equal(log_event_kind(e), LOG_EVENT_TRANSACTION);
        assert_true(log_event_get_gtid(e, &gtid));
        gtid_add(&set, log_event_family(e), &gtid);
        gtid_print(&set, text, sizeof(text));
        assert_string_equal(text, expected);
}

static void transaction_has_its_name(void **state)
{
        static const uint8_t plain[] = { 0, UUID_BYTES, 6, 0, 0, 0, 0, 0, 0, 0, 2, 1, 0, 0 };
        static const uint8_t tagged[] = { 0x02, 0x70, 0x00, 0x00, 0x00, 0x02, 0x3c, 0x90, 0xa5,
                                          0x03, 0x46, 0xfd, 0x03, 0x60, 0x22, 0xc5, 0x03, 0x15,
                                          0x02, 0xb1, 0x02, 0x04, 0xf1, 0x03, 0x00, 0x00, 0x00,
                                          0x02, 0x04, 0x08, 0x06, 0x08, 'b',  'l',  'u',  'e',
                                          0x08, 0x04, 0x0a, 0x08, 0x0c, 0x7f };
        static const uint8_t high[] = { 0x02, 0x70, 0x00, 0x00, 0x00, 0x02, 0x22, 0x44, 0x66, 0x88,
                                        0xfd, 0x03, 0x60, 0x22, 0xc5, 0x03, 0x15, 0x02, 0xb1, 0x02,
                                        0x04, 0xf1, 0x03, 0x00, 0x00, 0x00, 0x02, 0x04, 0x03, 0x17,
                                        0x11, 0x06, 0x06, 'r',  'e',  'd',  0x08, 0x04 };
        static const uint8_t mariadb[] = {
                5, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0
        };

        (void)state;
        expect_gtid(EVENT(GTID, plain), UUID ":6");
        expect_gtid(EVENT(GTID_TAGGED, tagged), UUID ":blue:2");
        expect_gtid(EVENT(GTID_TAGGED, high), "11223344-ff30-11f1-85ac-02fc00000001:red:70000");
        expect_gtid(EVENT(MARIADB_GTID, mariadb), "1-7-5");
}

static void files_before_are_a_set(void **state)
{
        static const uint8_t none[] = { 0, 0, 0, 0, 0, 0, 0, 0 };
        static const uint8_t plain[] = { 1, 0, 0, 0, 0, 0, 0, 0, UUID_BYTES, 1, 0, 0, 0, 0, 0, 0, 0,
                                         1, 0, 0, 0, 0, 0, 0, 0, 6,          0, 0, 0, 0, 0, 0, 0 };
        static const uint8_t tagged[] = { 1,   2, 0, 0, 0, 0, 0, 1, UUID_BYTES, 0, 1,   0,   0,
                                          0,   0, 0, 0, 0, 1, 0, 0, 0,          0, 0,   0,   0,
                                          7,   0, 0, 0, 0, 0, 0, 0, UUID_BYTES, 8, 'b', 'l', 'u',
                                          'e', 1, 0, 0, 0, 0, 0, 0, 0,          1, 0,   0,   0,
                                          0,   0, 0, 0, 3, 0, 0, 0, 0,          0, 0,   0 };
        static const uint8_t mariadb[] = { 1, 0, 0,  0, 0, 0, 0, 0, 3, 0,
                                           0, 0, 18, 0, 0, 0, 0, 0, 0, 0 };
        const struct {
                struct log_event *event;
                const char *expected;
        } cases[] = {
                { EVENT(PREVIOUS_GTIDS, none), "" },
                { EVENT(PREVIOUS_GTIDS, plain), UUID ":1-5" },
                { EVENT(PREVIOUS_GTIDS, tagged), UUID ":1-6:blue:1-2" },
                { EVENT(MARIADB_GTID_LIST, mariadb), "0-3-18" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                struct gtid_set set = { 0 };
                char text[GTID_TEXT_SIZE];

                assert_int_equal(log_event_kind(cases[i].event), LOG_EVENT_BEFORE);
                assert_true(log_event_add_before(cases[i].event, &set));
                gtid_print(&set, text, sizeof(text));
                assert_string_equal(text, cases[i].expected);
        }
}

/* From a disk that has lost something, say. */
static void damaged_event_is_refused(void **state)
{
        static const uint8_t bytes[64] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff };
        static const uint8_t types[] = { GTID, GTID_TAGGED, MARIADB_GTID, PREVIOUS_GTIDS,
                                         MARIADB_GTID_LIST };

        (void)state;
        for (size_t i = 0; i < sizeof(types); i++) {
                for (size_t n = 0; n < 8; n++) {
                        struct log_event e = { .type = types[i], .body = reader_of(bytes, n) };
                        struct gtid_set set = { 0 };
                        struct gtid_range gtid;

                        assert_false(i < 3 ? log_event_get_gtid(&e, &gtid)
                                           : log_event_add_before(&e, &set));
                }
        }
        assert_false(log_event_add_before(EVENT(PREVIOUS_GTIDS, bytes), &(struct gtid_set){ 0 }));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(transaction_has_its_name),
                cmocka_unit_test(files_before_are_a_set),
                cmocka_unit_test(damaged_event_is_refused),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
