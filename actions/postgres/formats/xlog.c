/* A record has a header, a header for each block, then each block's image and data, and at last its own data. */
#include "actions/postgres/formats/heap.h"
#include "election/base/crc32c.h"

enum {
        CRC_OFFSET = 20,

        ID_TOP_XID = 252,
        ID_ORIGIN = 253,
        ID_DATA_LONG = 254,
        ID_DATA_SHORT = 255,

        FORK_MASK = 0x0f,
        HAS_IMAGE = 0x10,
        SAME_RELATION = 0x80,

        IMAGE_HAS_HOLE = 0x01,
};

struct reader xlog_take(struct reader *r, size_t n)
{
        struct reader part = reader_of(r->bytes, n);

        if (r->failed || n > r->n) {
                r->failed = true;
                return (struct reader){ .failed = true };
        }
        r->bytes += n;
        r->n -= n;
        return part;
}

static enum xlog_compression compression_of(unsigned flags, unsigned major)
{
        if (major < 15)
                return flags & 0x02 ? XLOG_PGLZ : XLOG_PLAIN;
        if (flags & 0x04)
                return XLOG_PGLZ;
        if (flags & 0x08)
                return XLOG_LZ4;
        return flags & 0x10 ? XLOG_ZSTD : XLOG_PLAIN;
}

static void read_image_head(struct reader *r, unsigned major, struct xlog_block *b)
{
        unsigned flags;

        b->image.n = reader_get_u16(r);
        b->hole_offset = reader_get_u16(r);
        flags = reader_get_u8(r);
        b->compression = compression_of(flags, major);
        if (flags & IMAGE_HAS_HOLE)
                b->hole_size = b->compression == XLOG_PLAIN ? HEAP_PAGE_SIZE - b->image.n
                                                            : reader_get_u16(r);
        if (b->image.n > HEAP_PAGE_SIZE || b->hole_offset + b->hole_size > HEAP_PAGE_SIZE)
                r->failed = true;
}

/* @last is the relation of the block before. */
static void read_block_head(struct reader *r, unsigned major, struct wal_relation *last,
                            struct xlog_block *b)
{
        unsigned flags = reader_get_u8(r);

        b->is_table_page = (flags & FORK_MASK) == 0;
        b->data.n = reader_get_u16(r);
        if (flags & HAS_IMAGE)
                read_image_head(r, major, b);
        if (!(flags & SAME_RELATION)) {
                last->tablespace = reader_get_u32(r);
                last->database = reader_get_u32(r);
                last->number = reader_get_u32(r);
        }
        b->page = (struct heap_page_id){ *last, reader_get_u32(r) };
}

/* Leaves only the sizes in the readers of @record. */
static void read_heads(struct reader *r, unsigned major, struct xlog_record *record)
{
        struct wal_relation last = { 0 };

        for (size_t n_announced = 0; !r->failed && r->n > n_announced;) {
                unsigned id = reader_get_u8(r);

                if (id == ID_DATA_SHORT || id == ID_DATA_LONG) {
                        record->data.n = id == ID_DATA_SHORT ? reader_get_u8(r) : reader_get_u32(r);
                        return;
                }
                if (id == ID_ORIGIN || id == ID_TOP_XID) {
                        (void)xlog_take(r, id == ID_ORIGIN ? 2 : 4); /* of no interest */
                } else if (id < XLOG_BLOCKS_MAX) {
                        read_block_head(r, major, &last, &record->blocks[id]);
                        n_announced += record->blocks[id].image.n + record->blocks[id].data.n;
                } else {
                        r->failed = true;
                }
        }
}

bool xlog_parse(struct reader bytes, unsigned major, struct xlog_record *ret)
{
        struct reader head = xlog_take(&bytes, XLOG_HEAD_SIZE);
        uint32_t crc;

        if (head.failed)
                return false;
        crc = crc32c(crc32c(0, bytes.bytes, bytes.n), head.bytes, CRC_OFFSET);
        *ret = (struct xlog_record){ 0 };
        (void)reader_get_u32(&head); /* its size */
        ret->xid = reader_get_u32(&head);
        (void)reader_get_u64(&head); /* the record before */
        ret->info = reader_get_u8(&head);
        ret->manager = reader_get_u8(&head);
        (void)reader_get_u16(&head); /* padding */
        if (reader_get_u32(&head) != crc)
                return false;
        read_heads(&bytes, major, ret);
        for (struct xlog_block *b = ret->blocks; b < ret->blocks + XLOG_BLOCKS_MAX; b++) {
                b->image = xlog_take(&bytes, b->image.n);
                b->data = xlog_take(&bytes, b->data.n);
        }
        ret->data = xlog_take(&bytes, ret->data.n);
        return reader_done(&bytes);
}

/* Each bit of a control byte stands for one item: a byte as it is, or the length and distance of a repetition. */
bool xlog_unpack_pglz(struct reader packed, uint8_t *ret, size_t n)
{
        unsigned control = 0;
        size_t at = 0;

        for (unsigned item = 0; at < n && !packed.failed; item++, control >>= 1) {
                size_t first, length, distance;

                if (item % 8 == 0)
                        control = reader_get_u8(&packed);
                first = reader_get_u8(&packed);
                if (!(control & 1)) {
                        ret[at++] = (uint8_t)first;
                        continue;
                }
                distance = (first & 0xf0) << 4 | reader_get_u8(&packed);
                length = (first & 0x0f) + 3;
                if (length == 18)
                        length += reader_get_u8(&packed);
                if (distance == 0 || distance > at)
                        return false;
                for (; length > 0 && at < n; length--, at++)
                        ret[at] = ret[at - distance];
        }
        return reader_done(&packed);
}
