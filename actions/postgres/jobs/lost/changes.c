/*
 * The first change of a page after a checkpoint logs its image, and each later row on it is in a record. So the WAL
 * has every old row, even one that was pruned since. A slot keeps its last row here until another one takes it, which
 * is why records that only remove or move rows need not be understood.
 */
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/lost/lost.h"
#include "election/base/memory.h"

enum {
        MANAGER_STORAGE = 2,
        MANAGER_HEAP2 = 9,
        MANAGER_HEAP = 10,

        OPERATION_MASK = 0x70,
        STORAGE_TRUNCATE = 0x20,
        HEAP_INSERT = 0x00,
        HEAP_DELETE = 0x10,
        HEAP_UPDATE = 0x20,
        HEAP_HOT_UPDATE = 0x40,
        HEAP2_MULTI_INSERT = 0x50,
        BEGINS_PAGE = 0x80,

        DELETE_TAKES_BACK = 1 << 3, /* an INSERT ... ON CONFLICT that has met its conflict */
        UPDATE_KEEPS_PREFIX = 1 << 5,
        UPDATE_KEEPS_SUFFIX = 1 << 6,

        SLOTS_MAX = 291, /* MaxHeapTuplesPerPage */
};

struct page {
        struct heap_page_id id;
        struct heap_row *rows[SLOTS_MAX + 1];
};

/* A record that is being read. */
struct reading {
        struct changes *changes;
        struct xlog_record record;
        const struct commit *commit; /* NULL if it is of no lost transaction */
};

static uint64_t size_of(const struct heap_row *row)
{
        return row ? sizeof(*row) + row->n : 0;
}

/* --- Pages */

static int compare_pages(const void *a, const void *b)
{
        return memcmp(a, b, sizeof(struct heap_page_id));
}

static struct page *find_page(const struct changes *c, const struct heap_page_id *id)
{
        struct page *const *found = tfind(id, &c->pages, compare_pages);

        return found ? *found : NULL;
}

static void follow_page(struct changes *c, const struct heap_page_id *id)
{
        struct page *page;

        if (find_page(c, id))
                return;
        page = must_alloc(1, sizeof(*page));
        page->id = *id;
        c->n_bytes += sizeof(*page);
        if (!tsearch(page, &c->pages, compare_pages))
                memory_end(0);
}

/* Takes @row, which is NULL if it is not known. */
static void put_row(struct changes *c, struct page *page, unsigned slot, struct heap_row *row)
{
        if (!page || slot > SLOTS_MAX) {
                free(row);
                return;
        }
        c->n_bytes += size_of(row) - size_of(page->rows[slot]);
        free(page->rows[slot]);
        page->rows[slot] = row;
}

static void clear_page(const void *node, VISIT visit, void *changes)
{
        for (unsigned slot = 1; (visit == postorder || visit == leaf) && slot <= SLOTS_MAX; slot++)
                put_row(changes, *(struct page *const *)node, slot, NULL);
}

static void take_image(struct changes *c, const struct xlog_block *b)
{
        struct page *page = b->is_table_page && b->image.n > 0 ? find_page(c, &b->page) : NULL;
        uint8_t image[HEAP_PAGE_SIZE];
        bool is_read = page && storage_unpack_image(b, image);
        uint32_t xmax;

        for (unsigned slot = 1; page && slot <= SLOTS_MAX; slot++)
                put_row(c, page, slot, is_read ? heap_page_get(image, slot, &xmax) : NULL);
}

/* The row that @xmax ends in @slot; free() it. */
static struct heap_row *find_old_row(struct reading *r, const struct xlog_block *b, unsigned slot,
                                     uint32_t xmax)
{
        struct changes *c = r->changes;
        uint8_t bytes[HEAP_PAGE_SIZE];
        const struct page *page;
        struct heap_row *row;
        uint32_t found;

        if (r->commit)
                follow_page(c, &b->page);
        page = find_page(c, &b->page);
        if (!page || slot > SLOTS_MAX)
                return NULL;
        if (page->rows[slot])
                return heap_row_copy(page->rows[slot]);
        if (!c->reads_tables || !storage_read_page(&c->storage, &b->page, bytes))
                return NULL;
        row = heap_page_get(bytes, slot, &found);
        if (row && found == xmax)
                return row;
        free(row); /* the slot was used again */
        return NULL;
}

/* A record that has the image of its page leaves the row out. */
static struct heap_row *find_in_image(const struct xlog_block *b, unsigned slot)
{
        uint8_t image[HEAP_PAGE_SIZE];
        uint32_t xmax;

        return storage_unpack_image(b, image) ? heap_page_get(image, slot, &xmax) : NULL;
}

/* --- Changes */

bool change_is_whole(const struct change *c)
{
        return (c->before || c->kind == CHANGE_INSERT) && (c->after || c->kind == CHANGE_DELETE);
}

/* Takes the rows of @change. */
static void add_change(struct reading *r, struct change change)
{
        struct changes *c = r->changes;
        struct page *page;

        change.page = r->record.blocks[0].page;
        page = find_page(c, &change.page);
        if (page && change.kind != CHANGE_DELETE)
                put_row(c, page, change.slot, heap_row_copy(change.after));
        if (!r->commit) {
                free(change.before);
                free(change.after);
                return;
        }
        change.commit = r->commit;
        change.number = c->n;
        c->n_missing += !change_is_whole(&change);
        c->n_bytes += sizeof(change) + size_of(change.before) + size_of(change.after);
        MUST_GROW(c->list, c->n, c->n_max);
        c->list[c->n++] = change;
}

static void take_insert(struct reading *r)
{
        struct xlog_block *b = &r->record.blocks[0];
        struct change change = { CHANGE_INSERT, .slot = reader_get_u16(&r->record.data) };
        struct reader head = xlog_take(&b->data, HEAP_ROW_HEAD_SIZE);

        change.after = head.failed ? find_in_image(b, change.slot) : heap_row_new(head, b->data);
        add_change(r, change);
}

static void take_inserts(struct reading *r)
{
        struct xlog_block *b = &r->record.blocks[0];
        size_t size = b->data.n;
        unsigned n;

        (void)reader_get_u16(&r->record.data); /* flags */
        n = reader_get_u16(&r->record.data);
        for (unsigned i = 1; i <= n; i++) {
                struct change change = { CHANGE_INSERT, .slot = i };
                struct reader head, rest;
                size_t n_rest;

                if (!(r->record.info & BEGINS_PAGE))
                        change.slot = reader_get_u16(&r->record.data);
                (void)xlog_take(&b->data, (size - b->data.n) % 2); /* padding */
                n_rest = reader_get_u16(&b->data);
                head = xlog_take(&b->data, HEAP_ROW_HEAD_SIZE);
                rest = xlog_take(&b->data, n_rest);
                change.after = size == 0 ? find_in_image(b, change.slot) : heap_row_new(head, rest);
                add_change(r, change);
        }
}

static void take_back_insert(struct reading *r, unsigned slot)
{
        for (size_t i = r->changes->n; r->commit && i-- > 0;) {
                struct change *c = &r->changes->list[i];

                if (c->slot == slot && compare_pages(&c->page, &r->record.blocks[0].page) == 0) {
                        c->kind = CHANGE_UNDONE;
                        return;
                }
        }
}

static void take_delete(struct reading *r)
{
        struct reader *data = &r->record.data;
        uint32_t xmax = reader_get_u32(data);
        struct change change = { CHANGE_DELETE, .slot = reader_get_u16(data) };

        (void)reader_get_u8(data); /* locks */
        if (reader_get_u8(data) & DELETE_TAKES_BACK) {
                take_back_insert(r, change.slot);
                return;
        }
        change.before = find_old_row(r, &r->record.blocks[0], change.slot, xmax);
        add_change(r, change);
}

/* An update within a page leaves out the bytes at both ends that it does not change. */
static struct heap_row *make_new_row(struct reader data, unsigned flags, const struct heap_row *old)
{
        size_t n_prefix = flags & UPDATE_KEEPS_PREFIX ? reader_get_u16(&data) : 0;
        size_t n_suffix = flags & UPDATE_KEEPS_SUFFIX ? reader_get_u16(&data) : 0;
        struct reader head = xlog_take(&data, HEAP_ROW_HEAD_SIZE), kept, middle;
        _cleanup_(freep) struct heap_row *logged = heap_row_new(head, data);
        _cleanup_(buffer_done) struct buffer rest = { 0 };

        if (!logged || n_prefix + n_suffix == 0)
                return TAKE_PTR(logged);
        if (!old || heap_row_data(old).n < n_prefix || heap_row_data(old).n < n_suffix)
                return NULL;
        kept = heap_row_data(old);
        middle = heap_row_data(logged);
        buffer_put(&rest, data.bytes, data.n - middle.n);
        buffer_put(&rest, kept.bytes, n_prefix);
        buffer_put(&rest, middle.bytes, middle.n);
        buffer_put(&rest, kept.bytes + kept.n - n_suffix, n_suffix);
        return heap_row_new(head, reader_of(rest.bytes, rest.n));
}

static void take_update(struct reading *r)
{
        const struct xlog_block *to = &r->record.blocks[0], *from = to + to[1].is_table_page;
        struct change change = { .kind = CHANGE_UPDATE };
        struct reader *data = &r->record.data;
        uint32_t xmax = reader_get_u32(data);
        unsigned old_slot = reader_get_u16(data), flags;

        (void)reader_get_u8(data); /* locks */
        flags = reader_get_u8(data);
        (void)reader_get_u32(data); /* the new row's xmax */
        change.slot = reader_get_u16(data);
        change.before = find_old_row(r, from, old_slot, xmax);
        change.after = to->data.n == 0 ? find_in_image(to, change.slot)
                                       : make_new_row(to->data, flags, change.before);
        add_change(r, change);
}

/* TRUNCATE gives a table a new file, unless the same transaction has made the present one. */
static void take_truncation(struct reading *r)
{
        struct reader *data = &r->record.data;
        uint32_t n_pages_left = reader_get_u32(data);
        struct reader file = xlog_take(data, sizeof(struct wal_relation));

        for (size_t i = 0; r->commit && n_pages_left == 0 && !file.failed && i < r->changes->n;
             i++) {
                struct change *c = &r->changes->list[i];

                if (c->commit == r->commit && memcmp(&c->page.relation, file.bytes, file.n) == 0)
                        c->kind = CHANGE_UNDONE;
        }
}

static void take_operation(struct reading *r)
{
        unsigned manager = r->record.manager, operation = r->record.info & OPERATION_MASK;

        if (manager == MANAGER_HEAP && operation == HEAP_INSERT)
                take_insert(r);
        else if (manager == MANAGER_HEAP && operation == HEAP_DELETE)
                take_delete(r);
        else if (manager == MANAGER_HEAP &&
                 (operation == HEAP_UPDATE || operation == HEAP_HOT_UPDATE))
                take_update(r);
        else if (manager == MANAGER_HEAP2 && operation == HEAP2_MULTI_INSERT)
                take_inserts(r);
        else if (manager == MANAGER_STORAGE && operation == STORAGE_TRUNCATE)
                take_truncation(r);
}

void changes_take(const struct wal_record *record, void *changes)
{
        struct changes *c = changes;
        struct reading r = { .changes = c, .commit = commits_find(c->commits, record->xid) };

        if (c->failure)
                return;
        if (!storage_read_record(&c->storage, record->lsn, &r.record)) {
                c->failure = "a WAL record cannot be decoded";
                return;
        }
        for (size_t i = 0; i < XLOG_BLOCKS_MAX; i++)
                take_image(c, &r.record.blocks[i]);
        take_operation(&r);
        if (c->n_bytes > CHANGES_BYTES_MAX)
                c->failure = "they need more than 1 GiB of memory";
}

void changes_restart(struct changes *c)
{
        for (; c->n > 0; c->n--) {
                struct change *last = &c->list[c->n - 1];

                c->n_bytes -= sizeof(*last) + size_of(last->before) + size_of(last->after);
                free(last->before);
                free(last->after);
        }
        c->n_missing = 0;
        twalk_r(c->pages, clear_page, c);
}

void changes_done(struct changes *c)
{
        changes_restart(c);
        tdestroy(c->pages, free);
        free(c->list);
        storage_done(&c->storage);
}
