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

/* An excerpt is a log in which nothing is torn. */
static void make_excerpt(const uint8_t *bytes, size_t n)
{
        const struct log_source file = {
                .bytes = bytes, .n = n, .hint = n / 2, .may_be_torn = true
        };
        struct gtid_list has = { 0 }, nothing = { 0 };
        struct log_excerpt x = { .has = &has, .size_max = SIZE_MAX };
        struct log_excerpt again = { .has = &nothing, .size_max = SIZE_MAX };
        size_t at;

        if (gtid_list_add(&has, "0-1-2") < 0)
                abort();
        (void)log_has_all_before(bytes, n, &has); /* any answer will do for these three */
        (void)log_checksums_match(bytes, n);
        (void)log_find_rotation(bytes, n, &at);
        if (log_excerpt_add(&x, &file) == 0 &&
            (log_excerpt_add(&again, &(struct log_source){ .bytes = x.log.bytes, .n = x.log.n }) <
                     0 ||
             again.n_transactions != x.n_transactions))
                abort();
        log_excerpt_done(&again);
        log_excerpt_done(&x);
        gtid_list_done(&has);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        struct log_event e = { .body = reader_of(bytes, n) };

        e.type = reader_get_u8(&e.body);
        e.server = reader_get_u32(&e.body);
        read_transactions(e);
        read_rows(e);
        make_excerpt(bytes, n);
        if (log_tail_find(bytes, n) > n || log_tail_find_torn_event(bytes, n) > n)
                abort();
        return 0;
}
