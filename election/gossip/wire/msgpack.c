/* The msgpack of gossip. Numbers are big-endian. */
#include "election/gossip/wire/msgpack.h"

#include <string.h>

enum {
        NIL = 0xc0,
        FALSE = 0xc2,
        TRUE = 0xc3,
        BIN8 = 0xc4, /* bin16 and bin32 follow */
        EXT8 = 0xc7,
        FLOAT32 = 0xca,
        FLOAT64 = 0xcb,
        UINT8 = 0xcc, /* uint16, uint32 and uint64 follow */
        INT8 = 0xd0, /* int16, int32 and int64 follow */
        FIXEXT1 = 0xd4, /* up to fixext16 */
        STR8 = 0xd9,
        RAW16 = 0xda,
        RAW32 = 0xdb,
        ARRAY16 = 0xdc,
        ARRAY32 = 0xdd,
        MAP16 = 0xde,
        MAP32 = 0xdf,

        FIXMAP = 0x80,
        FIXARRAY = 0x90,
        FIXRAW = 0xa0,
        FIXRAW_MAX = 31,
        NEGATIVE = 0xe0,
};

bool raw_equal(struct raw a, struct raw b)
{
        return a.n == b.n && (a.n == 0 || memcmp(a.bytes, b.bytes, a.n) == 0);
}

static void put_number(struct buffer *b, uint64_t value, unsigned n_bytes)
{
        uint8_t bytes[8];

        for (unsigned i = 0; i < n_bytes; i++)
                bytes[i] = (uint8_t)(value >> (8 * (n_bytes - 1 - i)));
        buffer_put(b, bytes, n_bytes);
}

/* A count in the shortest of three forms. */
static void put_count(struct buffer *b, size_t n, uint8_t fix, size_t fix_max, uint8_t form16)
{
        if (n <= fix_max) {
                buffer_put_u8(b, (uint8_t)(fix | n));
        } else if (n <= UINT16_MAX) {
                buffer_put_u8(b, form16);
                put_number(b, n, 2);
        } else {
                buffer_put_u8(b, (uint8_t)(form16 + 1));
                put_number(b, n, 4);
        }
}

void msgpack_put_map(struct buffer *b, size_t n)
{
        put_count(b, n, FIXMAP, 15, MAP16);
}

void msgpack_put_array(struct buffer *b, size_t n)
{
        put_count(b, n, FIXARRAY, 15, ARRAY16);
}

void msgpack_put_raw(struct buffer *b, struct raw value)
{
        put_count(b, value.n, FIXRAW, FIXRAW_MAX, RAW16);
        if (value.n > 0)
                buffer_put(b, value.bytes, value.n);
}

void msgpack_put_string(struct buffer *b, const char *value)
{
        msgpack_put_raw(b, raw_of(value));
}

void msgpack_put_uint(struct buffer *b, uint64_t value)
{
        unsigned form = value <= UINT8_MAX    ? 0
                        : value <= UINT16_MAX ? 1
                        : value <= UINT32_MAX ? 2
                                              : 3;

        if (value > INT8_MAX)
                buffer_put_u8(b, (uint8_t)(UINT8 + form));
        put_number(b, value, value > INT8_MAX ? 1U << form : 1);
}

void msgpack_put_int(struct buffer *b, int64_t value)
{
        if (value >= 0) {
                msgpack_put_uint(b, (uint64_t)value);
                return;
        }
        buffer_put_u8(b, INT8 + 3);
        put_number(b, (uint64_t)value, 8);
}

void msgpack_put_bool(struct buffer *b, bool value)
{
        buffer_put_u8(b, value ? TRUE : FALSE);
}

void msgpack_put_double(struct buffer *b, double value)
{
        uint64_t bits;

        memcpy(&bits, &value, sizeof(bits));
        buffer_put_u8(b, FLOAT64);
        put_number(b, bits, 8);
}

void msgpack_put_nil(struct buffer *b)
{
        buffer_put_u8(b, NIL);
}

/* Reading. */

static struct raw get_bytes(struct reader *r, uint64_t n)
{
        struct raw value = { r->bytes, (size_t)n };

        if (r->failed || n > r->n) {
                r->failed = true;
                return (struct raw){ 0 };
        }
        r->bytes += n;
        r->n -= (size_t)n;
        return value;
}

static uint64_t get_number(struct reader *r, unsigned n_bytes)
{
        struct raw bytes = get_bytes(r, n_bytes);
        uint64_t value = 0;

        for (size_t i = 0; i < bytes.n; i++)
                value = value << 8 | bytes.bytes[i];
        return value;
}

/* A count that the rest of the message can have. */
static size_t checked_count(struct reader *r, uint64_t n)
{
        if (n > r->n)
                r->failed = true;
        return r->failed ? 0 : (size_t)n;
}

size_t msgpack_get_map(struct reader *r)
{
        uint8_t head = reader_get_u8(r);

        if ((head & 0xf0) == FIXMAP)
                return checked_count(r, 2 * (head & 0x0f)) / 2;
        if (head == MAP16 || head == MAP32)
                return checked_count(r, 2 * get_number(r, head == MAP16 ? 2 : 4)) / 2;
        r->failed |= head != NIL;
        return 0;
}

size_t msgpack_get_array(struct reader *r)
{
        uint8_t head = reader_get_u8(r);

        if ((head & 0xf0) == FIXARRAY)
                return checked_count(r, head & 0x0f);
        if (head == ARRAY16 || head == ARRAY32)
                return checked_count(r, get_number(r, head == ARRAY16 ? 2 : 4));
        r->failed |= head != NIL;
        return 0;
}

struct raw msgpack_get_raw(struct reader *r)
{
        uint8_t head = reader_get_u8(r);

        if ((head & 0xe0) == FIXRAW)
                return get_bytes(r, head & 0x1f);
        if (head >= BIN8 && head < BIN8 + 3)
                return get_bytes(r, get_number(r, 1U << (head - BIN8)));
        if (head >= STR8 && head <= RAW32)
                return get_bytes(r, get_number(r, 1U << (head - STR8)));
        r->failed |= head != NIL;
        return (struct raw){ 0 };
}

/* Of a signed form; its sign is extended. */
static int64_t get_signed(struct reader *r, unsigned n_bytes)
{
        unsigned shift = 64 - 8 * n_bytes;

        return (int64_t)(get_number(r, n_bytes) << shift) >> shift;
}

int64_t msgpack_get_int(struct reader *r)
{
        struct reader head = *r;
        uint8_t form = reader_get_u8(&head);
        uint64_t value;

        if (form >= NEGATIVE) {
                *r = head;
                return (int8_t)form;
        }
        if (form >= INT8 && form < INT8 + 4) {
                *r = head;
                return get_signed(r, 1U << (form - INT8));
        }
        value = msgpack_get_uint(r);
        r->failed |= value > INT64_MAX;
        return r->failed ? 0 : (int64_t)value;
}

uint64_t msgpack_get_uint(struct reader *r)
{
        uint8_t head = reader_get_u8(r);
        int64_t value;

        if (head <= INT8_MAX)
                return head;
        if (head >= UINT8 && head < UINT8 + 4)
                return get_number(r, 1U << (head - UINT8));
        value = head >= INT8 && head < INT8 + 4 ? get_signed(r, 1U << (head - INT8)) : -1;
        r->failed |= value < 0;
        return r->failed ? 0 : (uint64_t)value;
}

bool msgpack_get_bool(struct reader *r)
{
        uint8_t head = reader_get_u8(r);

        r->failed |= head != TRUE && head != FALSE && head != NIL;
        return !r->failed && head == TRUE;
}

double msgpack_get_double(struct reader *r)
{
        uint8_t head = reader_get_u8(r);
        uint64_t bits = get_number(r, head == FLOAT32 ? 4 : 8);
        uint32_t bits32 = (uint32_t)bits;
        double value;
        float value32;

        r->failed |= head != FLOAT32 && head != FLOAT64;
        if (r->failed)
                return 0;
        memcpy(&value32, &bits32, sizeof(value32));
        memcpy(&value, &bits, sizeof(value));
        return head == FLOAT32 ? (double)value32 : value;
}

bool msgpack_get_nil(struct reader *r)
{
        if (r->failed || r->n == 0 || r->bytes[0] != NIL)
                return false;
        (void)reader_get_u8(r); /* it is there */
        return true;
}

static void skip(struct reader *r, unsigned depth);

static void skip_all(struct reader *r, size_t n, unsigned depth)
{
        r->failed |= depth == 0;
        while (n-- > 0 && !r->failed)
                skip(r, depth - 1);
}

/* How many bytes follow the head of a value that has no elements. */
static uint64_t length_behind(struct reader *r, uint8_t head)
{
        if (head <= INT8_MAX || head >= NEGATIVE || head == NIL || head == FALSE || head == TRUE)
                return 0;
        if (head == FLOAT32 || head == FLOAT64)
                return head == FLOAT32 ? 4 : 8;
        if (head >= UINT8 && head < UINT8 + 4)
                return 1U << (head - UINT8);
        if (head >= INT8 && head < INT8 + 4)
                return 1U << (head - INT8);
        if (head >= FIXEXT1 && head < FIXEXT1 + 5)
                return 1 + (1U << (head - FIXEXT1));
        if (head >= EXT8 && head < EXT8 + 3)
                return 1 + get_number(r, 1U << (head - EXT8));
        r->failed = true;
        return 0;
}

static void skip(struct reader *r, unsigned depth)
{
        uint8_t head = r->n > 0 ? r->bytes[0] : 0;

        if ((head & 0xf0) == FIXMAP || head == MAP16 || head == MAP32) {
                skip_all(r, 2 * msgpack_get_map(r), depth);
        } else if ((head & 0xf0) == FIXARRAY || head == ARRAY16 || head == ARRAY32) {
                skip_all(r, msgpack_get_array(r), depth);
        } else if ((head & 0xe0) == FIXRAW || (head >= BIN8 && head < BIN8 + 3) ||
                   (head >= STR8 && head <= RAW32)) {
                (void)msgpack_get_raw(r);
        } else {
                head = reader_get_u8(r);
                (void)get_bytes(r, length_behind(r, head));
        }
}

struct raw msgpack_skip(struct reader *r)
{
        const uint8_t *from = r->bytes;

        skip(r, MSGPACK_DEPTH_MAX);
        return r->failed ? (struct raw){ 0 } : (struct raw){ from, (size_t)(r->bytes - from) };
}

/* Structures. */

static const void *field_of(const struct msgpack_field *f, const void *object)
{
        return (const char *)object + f->offset;
}

static uint64_t number_of(const struct msgpack_field *f, const void *object)
{
        const void *p = field_of(f, object);

        switch (f->kind) {
        case MSGPACK_BOOL:
                return *(const bool *)p;
        case MSGPACK_U8:
                return *(const uint8_t *)p;
        case MSGPACK_U16:
        case MSGPACK_U16_OR_NONE:
                return *(const uint16_t *)p;
        case MSGPACK_U32:
                return *(const uint32_t *)p;
        case MSGPACK_U64:
        case MSGPACK_I64:
                return *(const uint64_t *)p;
        case MSGPACK_RAW:
        case MSGPACK_RAW_OR_NONE:
        case MSGPACK_ANY:
                return ((const struct raw *)p)->n;
        }
        return 0;
}

static void put_field(struct buffer *b, const struct msgpack_field *f, const void *object)
{
        const struct raw *value = field_of(f, object);

        switch (f->kind) {
        case MSGPACK_RAW:
        case MSGPACK_RAW_OR_NONE:
                if (value->bytes)
                        msgpack_put_raw(b, *value);
                else
                        msgpack_put_nil(b);
                break;
        case MSGPACK_ANY:
                if (value->n > 0)
                        buffer_put(b, value->bytes, value->n);
                else
                        msgpack_put_nil(b);
                break;
        case MSGPACK_BOOL:
                msgpack_put_bool(b, number_of(f, object) != 0);
                break;
        case MSGPACK_I64:
                msgpack_put_int(b, (int64_t)number_of(f, object));
                break;
        case MSGPACK_U8:
        case MSGPACK_U16:
        case MSGPACK_U16_OR_NONE:
        case MSGPACK_U32:
        case MSGPACK_U64:
                msgpack_put_uint(b, number_of(f, object));
                break;
        }
}

static bool is_left_out(const struct msgpack_field *f, const void *object)
{
        return (f->kind == MSGPACK_RAW_OR_NONE || f->kind == MSGPACK_U16_OR_NONE) &&
               number_of(f, object) == 0;
}

void msgpack_put_struct(struct buffer *b, const struct msgpack_field *fields, const void *object)
{
        size_t n = 0;

        for (const struct msgpack_field *f = fields; f->key; f++)
                n += !is_left_out(f, object);
        msgpack_put_map(b, n);
        for (const struct msgpack_field *f = fields; f->key; f++) {
                if (is_left_out(f, object))
                        continue;
                msgpack_put_string(b, f->key);
                put_field(b, f, object);
        }
}

/* A number of at most @max. */
static uint64_t get_at_most(struct reader *r, uint64_t max)
{
        uint64_t value = msgpack_get_uint(r);

        r->failed |= value > max;
        return r->failed ? 0 : value;
}

static void get_field(struct reader *r, const struct msgpack_field *f, void *object)
{
        void *p = (char *)object + f->offset;

        switch (f->kind) {
        case MSGPACK_RAW:
        case MSGPACK_RAW_OR_NONE:
                *(struct raw *)p = msgpack_get_raw(r);
                break;
        case MSGPACK_ANY:
                *(struct raw *)p = msgpack_skip(r);
                break;
        case MSGPACK_BOOL:
                *(bool *)p = msgpack_get_bool(r);
                break;
        case MSGPACK_U8:
                *(uint8_t *)p = (uint8_t)get_at_most(r, UINT8_MAX);
                break;
        case MSGPACK_U16:
        case MSGPACK_U16_OR_NONE:
                *(uint16_t *)p = (uint16_t)get_at_most(r, UINT16_MAX);
                break;
        case MSGPACK_U32:
                *(uint32_t *)p = (uint32_t)get_at_most(r, UINT32_MAX);
                break;
        case MSGPACK_U64:
                *(uint64_t *)p = msgpack_get_uint(r);
                break;
        case MSGPACK_I64:
                *(int64_t *)p = msgpack_get_int(r);
                break;
        }
}

void msgpack_get_struct(struct reader *r, const struct msgpack_field *fields, size_t size,
                        void *ret)
{
        size_t n = msgpack_get_map(r);

        memset(ret, 0, size);
        while (n-- > 0 && !r->failed) {
                const struct msgpack_field *f = fields;
                struct raw key = msgpack_get_raw(r);

                while (f->key && !raw_equal(key, raw_of(f->key)))
                        f++;
                if (f->key)
                        get_field(r, f, ret);
                else
                        (void)msgpack_skip(r); /* of a later version */
        }
}
