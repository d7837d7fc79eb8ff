/*
 * WAL records and table rows as PostgreSQL 13 to 18 store them on a little-endian machine. The layouts are those of
 * xlogrecord.h, heapam_xlog.h, bufpage.h, htup_details.h and varatt.h in the server's headers.
 */
#pragma once

#include "actions/postgres/formats/formats.h"
#include "election/base/buffer.h"

enum { HEAP_PAGE_SIZE = 8192 };

/* --- xlog.c: The parts of a WAL record. */

enum { XLOG_HEAD_SIZE = 24, XLOG_BLOCKS_MAX = 33 };

enum xlog_compression { XLOG_PLAIN, XLOG_PGLZ, XLOG_LZ4, XLOG_ZSTD };

struct heap_page_id {
        struct wal_relation relation;
        uint32_t block;
};

struct xlog_block {
        bool is_table_page; /* the record names it, and it is not one of a relation's maps */
        struct heap_page_id page;
        struct reader data;
        struct reader image; /* of the page after the change, without its hole; or empty */
        enum xlog_compression compression;
        size_t hole_offset, hole_size;
};

struct xlog_record {
        uint32_t xid;
        uint8_t manager, info;
        struct xlog_block blocks[XLOG_BLOCKS_MAX];
        struct reader data;
};

/* Of a server of version @major. @ret points into @bytes. Returns false if the record is damaged. */
bool xlog_parse(struct reader bytes, unsigned major, struct xlog_record *ret);

/* Unpacks exactly @n bytes of PostgreSQL's own compression. */
bool xlog_unpack_pglz(struct reader packed, uint8_t *ret, size_t n);

/* The next @n bytes of @r. */
struct reader xlog_take(struct reader *r, size_t n);

/* --- heap.c: The columns of a row. */

/* A version of a row, in the form that WAL has: two masks, the size of the header, and all behind its fixed part. */
struct heap_row {
        size_t n;
        uint8_t bytes[];
};

enum { HEAP_ROW_HEAD_SIZE = 5 };

/* free() it. NULL if @head and @rest make no row. */
struct heap_row *heap_row_new(struct reader head, struct reader rest);
struct heap_row *heap_row_copy(const struct heap_row *row);

/* The row in slot @slot of @page, from 1 on; or NULL. @ret_xmax is the transaction that has ended or locked it. */
struct heap_row *heap_page_get(const uint8_t page[static HEAP_PAGE_SIZE], unsigned slot,
                               uint32_t *ret_xmax);

/* What follows the header. */
struct reader heap_row_data(const struct heap_row *row);

struct heap_column {
        int size; /* -1: each value begins with its size */
        unsigned alignment;
};

struct heap_value {
        enum {
                HEAP_ABSENT,
                HEAP_NULL,
                HEAP_PRESENT
        } state; /* absent: the column is newer than the row */
        struct reader bytes;
};

/* Fills @n values. Returns false if @row does not fit @columns. */
bool heap_row_split(const struct heap_row *row, const struct heap_column *columns, size_t n,
                    struct heap_value *ret);

/* A long value, which is stored in pieces in a TOAST table. */
struct heap_toast {
        uint32_t table, id; /* OIDs */
        uint32_t size; /* of all pieces */
        bool is_compressed;
};

/* Whether @value, of a column of size -1, only points to one. */
bool heap_value_is_toast(struct reader value, struct heap_toast *ret);
