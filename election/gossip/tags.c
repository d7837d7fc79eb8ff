/* The tags of a member, which travel as its metadata: 0xff and a map from text to text. */
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/gossip/internal.h"

enum { TAGS_FOLLOW = 0xff };

void tags_done(struct tags *t)
{
        free(t->list);
        free(t->text);
        *t = (struct tags){ 0 };
}

static int by_key(const void *a, const void *b)
{
        return strcmp(((const struct gossip_tag *)a)->key, ((const struct gossip_tag *)b)->key);
}

/* Text with a NUL behind it, at *@at, which moves on. NUL bytes inside end it. */
static const char *put_text(char **at, struct raw text)
{
        char *begin = *at;

        if (text.n > 0)
                memcpy(begin, text.bytes, text.n);
        begin[text.n] = '\0';
        *at += text.n + 1;
        return begin;
}

/* A map from text to text, as it is encoded, into tags. */
static void tags_decode_map(struct reader *r, struct tags *ret)
{
        struct tags t = { .n = msgpack_get_map(r) };
        size_t n_text = r->n + 2 * t.n; /* each NUL takes the place of a head at least */
        char *at;

        t.list = must_alloc(t.n + 1, sizeof(*t.list));
        t.text = must_alloc(n_text + 1, 1);
        at = t.text;
        for (size_t i = 0; i < t.n && !r->failed; i++) {
                struct raw key = msgpack_get_raw(r);
                struct raw value = msgpack_get_raw(r);

                t.list[i] = (struct gossip_tag){ put_text(&at, key), put_text(&at, value) };
        }
        if (r->failed)
                t.n = 0;
        qsort(t.list, t.n, sizeof(*t.list), by_key);
        *ret = t;
}

/* Members of old versions have one tag, their role, as it is. */
static void decode_role(struct raw meta, struct tags *ret)
{
        static const char key[] = "role";
        char *at;

        *ret = (struct tags){ .list = must_alloc(1, sizeof(*ret->list)),
                              .n = 1,
                              .text = must_alloc(1, sizeof(key) + meta.n + 1) };
        at = ret->text;
        ret->list[0].key = put_text(&at, raw_of(key));
        ret->list[0].value = put_text(&at, meta);
}

void tags_decode(struct raw meta, struct tags *ret)
{
        struct reader r = reader_of(meta.bytes, meta.n);

        if (meta.n == 0 || meta.bytes[0] != TAGS_FOLLOW) {
                decode_role(meta, ret);
                return;
        }
        (void)reader_get_u8(&r); /* it is there */
        tags_decode_map(&r, ret);
}

void tags_put_map(struct buffer *b, const struct gossip_tag *tags, size_t n)
{
        msgpack_put_map(b, n);
        for (size_t i = 0; i < n; i++) {
                msgpack_put_string(b, tags[i].key);
                msgpack_put_string(b, tags[i].value);
        }
}

bool tags_encode(const struct gossip_tag *tags, size_t n, struct buffer *b)
{
        size_t from = b->n;

        buffer_put_u8(b, TAGS_FOLLOW);
        tags_put_map(b, tags, n);
        return b->n - from <= GOSSIP_TAGS_BYTES_MAX;
}

const char *gossip_tag_value(const struct gossip_tag *tags, size_t n, const char *key)
{
        for (size_t i = 0; i < n; i++) {
                if (strcmp(tags[i].key, key) == 0)
                        return tags[i].value;
        }
        return "";
}
