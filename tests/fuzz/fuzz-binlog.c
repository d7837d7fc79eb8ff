/* Any bytes as an event of a binary log: its type, its server, and its body; and as a whole file. For libFuzzer. */
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/formats/formats.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

static void read_transactions(struct log_event e)
{
        struct gtid_set set = { 0 };
        char text[GTID_TEXT_SIZE];
        struct gtid_range range;

        if (log_event_kind(&e) == LOG_EVENT_BEFORE)
                (void)log_event_add_before(&e, &set); /* a part of them must be printable too */
        else if (log_event_kind(&e) == LOG_EVENT_TRANSACTION && log_event_get_gtid(&e, &range))
                gtid_add(&set, log_event_family(&e), &range);
        gtid_print(&set, text, sizeof(text));
}

static void read_rows(struct log_event e)
{
        struct row_table table;

        memset(&table, 'x', sizeof(table));
        if (row_event_read(&e, &table) == ROW_EVENT_TABLE &&
            (!memchr(table.database, 0, sizeof(table.database)) ||
             !memchr(table.name, 0, sizeof(table.name))))
                abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        struct log_event e = { .body = reader_of(bytes, n) };

        e.type = reader_get_u8(&e.body);
        e.server = reader_get_u32(&e.body);
        read_transactions(e);
        read_rows(e);
        if (log_tail_find(bytes, n) > n)
                abort();
        return 0;
}
