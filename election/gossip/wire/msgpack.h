/*
 * The msgpack of gossip: an old dialect in which text and bytes are one thing, "raw". It is written
 * so that the oldest members read it; read in all its forms, with bounds on what a message can make
 * us do. Structures are maps from names to values, described by a table of fields.
 */
#pragma once

#include "election/gossip/gossip.h"

enum {
        MSGPACK_DEPTH_MAX = 8, /* of what is skipped */
};

/* Writing. */

void msgpack_put_map(struct buffer *b, size_t n);
void msgpack_put_array(struct buffer *b, size_t n);
void msgpack_put_raw(struct buffer *b, struct raw value);
void msgpack_put_string(struct buffer *b, const char *value);
void msgpack_put_uint(struct buffer *b, uint64_t value);
void msgpack_put_int(struct buffer *b, int64_t value);
void msgpack_put_bool(struct buffer *b, bool value);
void msgpack_put_double(struct buffer *b, double value);
void msgpack_put_nil(struct buffer *b);

/*
 * Reading, with a reader that fails as those of buffer.h do: the first thing that is no such value
 * sets `failed`. Nil is read as an empty raw, map or array. A map or an array has at most as many
 * elements as there are bytes left.
 */

size_t msgpack_get_map(struct reader *r);
size_t msgpack_get_array(struct reader *r);
struct raw msgpack_get_raw(struct reader *r);
uint64_t msgpack_get_uint(struct reader *r);
int64_t msgpack_get_int(struct reader *r);
bool msgpack_get_bool(struct reader *r);
double msgpack_get_double(struct reader *r);
/* Any value; its bytes. */
struct raw msgpack_skip(struct reader *r);
/* Whether nil comes next, which is taken then. */
bool msgpack_get_nil(struct reader *r);

enum msgpack_kind {
        MSGPACK_RAW, /* struct raw */
        MSGPACK_BOOL, /* bool */
        MSGPACK_U8, /* uint8_t, and so on: a value out of range fails the reader */
        MSGPACK_U16,
        MSGPACK_U32,
        MSGPACK_U64,
        MSGPACK_I64,
        MSGPACK_ANY, /* struct raw: a value as it is encoded */
        MSGPACK_RAW_OR_NONE, /* left out when it is empty, */
        MSGPACK_U16_OR_NONE, /* or zero */
};

struct msgpack_field {
        const char *key;
        enum msgpack_kind kind;
        size_t offset; /* in the structure */
};

/* Ends with a key of NULL; sorted by key, as serf writes them. */
void msgpack_put_struct(struct buffer *b, const struct msgpack_field *fields, const void *object);
/* What the map does not have is zero; what the table does not know is skipped. */
void msgpack_get_struct(struct reader *r, const struct msgpack_field *fields, size_t size,
                        void *ret);

static inline struct raw raw_of(const char *s)
{
        return (struct raw){ (const uint8_t *)s, __builtin_strlen(s) };
}

static inline struct raw raw_of_buffer(const struct buffer *b)
{
        return (struct raw){ b->bytes, b->n };
}

bool raw_equal(struct raw a, struct raw b);
