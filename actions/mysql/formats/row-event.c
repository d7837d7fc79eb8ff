/* Only the beginning of each event is read: the rows are left to mariadb-binlog. */
#include "actions/mysql/formats/formats.h"

enum {
        STOP = 3,
        ROTATE = 4,
        XID = 16,
        TABLE_MAP = 19,
        WRITE_ROWS = 23,
        UPDATE_ROWS = 24,
        DELETE_ROWS = 25,
        ANNOTATE_ROWS = 160,
        CHECKPOINT = 161,
        GTID = 162,

        TWO_BYTES_FOLLOW = 252, /* begins a number above 250; no table has columns for more */
};

static void get_name(struct reader *r, char ret[static UINT8_MAX + 1])
{
        unsigned n = reader_get_u8(r);

        for (unsigned i = 0; i < n; i++)
                ret[i] = (char)reader_get_u8(r);
        ret[n] = '\0';
        if (reader_get_u8(r) != 0)
                r->failed = true;
}

static enum row_event_kind read_table(struct reader *r, struct row_table *ret)
{
        (void)reader_get_u64(r); /* the table's number, and flags */
        get_name(r, ret->database);
        get_name(r, ret->name);
        return r->failed ? ROW_EVENT_OTHER : ROW_EVENT_TABLE;
}

/* One bit for each column that is there. */
static bool has_all_columns(struct reader *r, unsigned n_columns)
{
        unsigned bits = 0;

        for (unsigned i = 0; i < n_columns; i++) {
                bits = i % 8 == 0 ? reader_get_u8(r) : bits >> 1;
                if ((bits & 1) == 0)
                        return false;
        }
        return true;
}

static enum row_event_kind read_rows(struct reader *r, unsigned n_images)
{
        bool is_whole = true;
        unsigned n_columns;

        (void)reader_get_u64(r); /* the table's number, and flags */
        n_columns = reader_get_u8(r);
        if (n_columns == TWO_BYTES_FOLLOW)
                n_columns = reader_get_u16(r);
        for (unsigned i = 0; i < n_images && is_whole; i++)
                is_whole = has_all_columns(r, n_columns);
        if (r->failed)
                return ROW_EVENT_OTHER;
        return is_whole ? ROW_EVENT_WHOLE_ROWS : ROW_EVENT_PARTIAL_ROWS;
}

enum row_event_kind row_event_read(struct log_event *e, struct row_table *ret_table)
{
        switch (e->type) {
        case STOP:
        case ROTATE:
        case ANNOTATE_ROWS:
        case CHECKPOINT:
                return ROW_EVENT_NOTE;
        case GTID:
                return ROW_EVENT_BEGIN;
        case TABLE_MAP:
                return read_table(&e->body, ret_table);
        case WRITE_ROWS:
        case DELETE_ROWS:
                return read_rows(&e->body, 1);
        case UPDATE_ROWS:
                return read_rows(&e->body, 2);
        case XID:
                return ROW_EVENT_COMMIT;
        default:
                return ROW_EVENT_OTHER;
        }
}
