/* Finds rows on a page, and the values in a row. What a value means is left to the server. */
#include "actions/postgres/formats/heap.h"

#include <string.h>

#include "election/base/memory.h"

enum {
        PAGE_LOWER_OFFSET = 12, /* of the number that says where the slots end */
        PAGE_HEAD_SIZE = 24,
        SLOT_SIZE = 4,
        SLOT_IN_USE = 1,

        FIXED_HEAD_SIZE = 23, /* of a row on a page; it ends with the bytes that WAL has too */
        COLUMNS_MASK = 0x07ff,
        HAS_NULLS = 0x01,

        TOAST_MARK = 0x01,
        TOAST_POINTER_SIZE = 18,
        TOAST_SIZE_MASK = 0x3fffffff,
};

struct heap_row *heap_row_new(struct reader head, struct reader rest)
{
        struct heap_row *row;

        if (head.n != HEAP_ROW_HEAD_SIZE || rest.failed || head.bytes[4] < FIXED_HEAD_SIZE ||
            head.bytes[4] > FIXED_HEAD_SIZE + rest.n)
                return NULL;
        row = must_alloc(1, sizeof(*row) + head.n + rest.n);
        row->n = head.n + rest.n;
        memcpy(row->bytes, head.bytes, head.n);
        if (rest.n > 0)
                memcpy(row->bytes + head.n, rest.bytes, rest.n);
        return row;
}

struct heap_row *heap_row_copy(const struct heap_row *row)
{
        return row ? must_copy(row, sizeof(*row) + row->n) : NULL;
}

struct heap_row *heap_page_get(const uint8_t page[static HEAP_PAGE_SIZE], unsigned slot,
                               uint32_t *ret_xmax)
{
        struct reader r = reader_of(page + PAGE_LOWER_OFFSET, 2), head;
        size_t end = PAGE_HEAD_SIZE + (size_t)slot * SLOT_SIZE, offset, size;
        uint32_t pointer;

        if (slot == 0 || end > reader_get_u16(&r) || end > HEAP_PAGE_SIZE)
                return NULL;
        r = reader_of(page + end - SLOT_SIZE, SLOT_SIZE);
        pointer = reader_get_u32(&r);
        offset = pointer & 0x7fff;
        size = pointer >> 17;
        if ((pointer >> 15 & 3) != SLOT_IN_USE || offset + size > HEAP_PAGE_SIZE)
                return NULL;
        r = reader_of(page + offset, size);
        (void)reader_get_u32(&r); /* xmin */
        *ret_xmax = reader_get_u32(&r);
        (void)xlog_take(&r, FIXED_HEAD_SIZE - HEAP_ROW_HEAD_SIZE - 8); /* command and successor */
        head = xlog_take(&r, HEAP_ROW_HEAD_SIZE);
        return heap_row_new(head, r);
}

struct reader heap_row_data(const struct heap_row *row)
{
        size_t offset = (size_t)row->bytes[4] - FIXED_HEAD_SIZE + HEAP_ROW_HEAD_SIZE;

        return reader_of(row->bytes + offset, row->n - offset);
}

/* With its header, which has one byte if its lowest bit is set, and four otherwise. */
static size_t size_of_value(struct reader r)
{
        if (r.n > 0 && r.bytes[0] == TOAST_MARK)
                return TOAST_POINTER_SIZE;
        return r.n > 0 && r.bytes[0] & 1 ? (size_t)r.bytes[0] >> 1 : reader_get_u32(&r) >> 2;
}

static struct reader take_value(struct reader *r, size_t offset, const struct heap_column *c)
{
        /* A value with a short header is not aligned. Padding is zero, which no such header is. */
        if (c->size > 0 || (r->n > 0 && r->bytes[0] == 0))
                (void)xlog_take(r, -offset & (c->alignment - 1));
        return xlog_take(r, c->size > 0 ? (size_t)c->size : size_of_value(*r));
}

bool heap_row_split(const struct heap_row *row, const struct heap_column *columns, size_t n,
                    struct heap_value *ret)
{
        const uint8_t *is_present = row->bytes + HEAP_ROW_HEAD_SIZE; /* a bit for each column */
        struct reader head = reader_of(row->bytes, HEAP_ROW_HEAD_SIZE), r = heap_row_data(row);
        size_t n_stored = reader_get_u16(&head) & COLUMNS_MASK, size = r.n;
        bool has_nulls = reader_get_u16(&head) & HAS_NULLS;

        if (n_stored > n || (has_nulls && is_present + (n_stored + 7) / 8 > r.bytes))
                return false;
        for (size_t i = 0; i < n; i++) {
                if (i >= n_stored)
                        ret[i] = (struct heap_value){ .state = HEAP_ABSENT };
                else if (has_nulls && !(is_present[i / 8] >> i % 8 & 1))
                        ret[i] = (struct heap_value){ .state = HEAP_NULL };
                else
                        ret[i] = (struct heap_value){ HEAP_PRESENT,
                                                      take_value(&r, size - r.n, &columns[i]) };
        }
        return reader_done(&r);
}

bool heap_value_is_toast(struct reader value, struct heap_toast *ret)
{
        uint32_t unpacked_size; /* with a header of four bytes */

        if (value.n != TOAST_POINTER_SIZE || reader_get_u8(&value) != TOAST_MARK)
                return false;
        (void)reader_get_u8(&value); /* the kind of pointer; only one is ever stored */
        unpacked_size = reader_get_u32(&value);
        ret->size = reader_get_u32(&value) & TOAST_SIZE_MASK;
        ret->id = reader_get_u32(&value);
        ret->table = reader_get_u32(&value);
        ret->is_compressed = ret->size + 4 < unpacked_size;
        return true;
}
