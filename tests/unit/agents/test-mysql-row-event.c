/* Which events of MariaDB's binary log can be undone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "actions/mysql/formats/formats.h"

enum {
        QUERY = 2,
        TABLE_MAP = 19,
        UPDATE_ROWS = 24,
        HEAD_SIZE = 8,
        COLUMNS_MAX = 1017,
};

static enum row_event_kind kind_of(uint8_t type, const void *bytes, size_t n)
{
        struct row_table table;

        return row_event_read(&(struct log_event){ type, 1, reader_of(bytes, n) }, &table);
}

static void table_is_named_only_by_a_whole_event(void **state)
{
        static const char bytes[] = "\x12\0\0\0\0\0\1\0\4shop\0\6orders";
        struct log_event e = { TABLE_MAP, 1, reader_of(bytes, sizeof(bytes)) };
        struct row_table table;

        (void)state;
        assert_int_equal(row_event_read(&e, &table), ROW_EVENT_TABLE);
        assert_string_equal(table.database, "shop");
        assert_string_equal(table.name, "orders");
        for (size_t n = 0; n < sizeof(bytes); n++)
                assert_int_equal(kind_of(TABLE_MAP, bytes, n), ROW_EVENT_OTHER);
        assert_int_equal(kind_of(QUERY, bytes, sizeof(bytes)), ROW_EVENT_OTHER);
}

static void any_missing_column_or_byte_is_noticed(void **state)
{
        unsigned seed = 1;

        (void)state;
        for (size_t columns = 1; columns <= COLUMNS_MAX; columns++) {
                uint8_t bytes[COLUMNS_MAX] = { [HEAD_SIZE] = 252,
                                               (uint8_t)columns,
                                               (uint8_t)(columns >> 8) };
                size_t begin = HEAD_SIZE + (columns > 250 ? 3 : 1), image = (columns + 7) / 8;
                size_t n = begin + 2 * image, missing = (size_t)rand_r(&seed) % columns;

                if (columns <= 250)
                        bytes[HEAD_SIZE] = (uint8_t)columns;
                memset(bytes + begin, 0xff, 2 * image);
                assert_int_equal(kind_of(UPDATE_ROWS, bytes, n), ROW_EVENT_WHOLE_ROWS);
                assert_int_equal(kind_of(UPDATE_ROWS, bytes, (size_t)rand_r(&seed) % n),
                                 ROW_EVENT_OTHER);
                bytes[begin + columns % 2 * image + missing / 8] ^= (uint8_t)(1U << missing % 8);
                assert_int_equal(kind_of(UPDATE_ROWS, bytes, n), ROW_EVENT_PARTIAL_ROWS);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(table_is_named_only_by_a_whole_event),
                cmocka_unit_test(any_missing_column_or_byte_is_noticed),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
