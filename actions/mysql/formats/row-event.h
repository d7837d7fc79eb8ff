/* What an event of MariaDB's binary log means to somebody who wants to undo it. */
#pragma once

#include "actions/mysql/formats/log-event.h"

enum row_event_kind {
        ROW_EVENT_OTHER, /* a statement, compressed rows, or what cannot be read */
        ROW_EVENT_NOTE, /* changes no data */
        ROW_EVENT_BEGIN,
        ROW_EVENT_TABLE, /* names one that the next events change */
        ROW_EVENT_WHOLE_ROWS,
        ROW_EVENT_PARTIAL_ROWS, /* columns are left out */
        ROW_EVENT_COMMIT,
};

struct row_table {
        char database[UINT8_MAX + 1], name[UINT8_MAX + 1];
};

/* @ret_table is filled for ROW_EVENT_TABLE. */
enum row_event_kind row_event_read(struct log_event *e, struct row_table *ret_table);
