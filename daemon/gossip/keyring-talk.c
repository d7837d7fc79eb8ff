/*
 * What the members of a cluster tell each other about their keys, on their own connections. Keys never
 * travel in the clear, and are not in the store, which clients and backups can read.
 */
#include <string.h>

#include "daemon/gossip/keyring.h"

/* The first byte of a message. This is a format. */
enum kind {
        KIND_UNDECIDED = 1,
        KIND_NO_KEYS = 2,
        KIND_KEYS = 3, /* the keyring follows as JSON; only with TLS and without a configured key */
        KIND_SEALED = 4, /* sealed JSON: the version, or the keyring for a member that is behind */
};

#define LABEL ((struct raw){ (const uint8_t *)"keyring", sizeof("keyring") })

/* Takes @o. With @key, it is sealed. */
static void put(json_t *o, const struct seal_keyring *key, struct buffer *b)
{
        _cleanup_(freep) char *text = json_dumps(o, JSON_COMPACT);
        size_t before = b->n;

        json_decref(o);
        if (!text)
                return;
        buffer_put_u8(b, key ? KIND_SEALED : KIND_KEYS);
        if (!key)
                buffer_put_text(b, text);
        else if (seal_put(key, (struct raw){ (const uint8_t *)text, strlen(text) }, LABEL, b) < 0)
                b->n = before;
}

void keyring_put_greeting(const struct conf *conf, const struct keyring *k, bool has_tls,
                          struct buffer *b)
{
        if (k->is_undecided || k->keys.n == 0)
                buffer_put_u8(b, k->is_undecided ? KIND_UNDECIDED : KIND_NO_KEYS);
        else if (has_tls && keyring_is_automatic(conf))
                put(keyring_json(k), NULL, b);
        else
                put(json_pack("{s:I}", "version", k->version), &k->keys, b);
}

/* Two members may make a first key at the same moment. Then the greater one stays. */
static bool is_newer(const struct keyring *a, const struct keyring *b)
{
        if (b->is_undecided || b->keys.n == 0)
                return true;
        if (a->version != b->version)
                return a->version > b->version;
        return memcmp(a->keys.keys[0].bytes, b->keys.keys[0].bytes, GOSSIP_KEY_MAX) > 0;
}

static enum keyring_news take(struct keyring *k, const json_t *o)
{
        struct keyring theirs;

        if (!keyring_parse(o, &theirs) || !is_newer(&theirs, k))
                return KEYRING_SAME;
        *k = theirs;
        return KEYRING_CHANGED;
}

/* Returns NULL if none of @keys opens it. Replies under the same key if the sender is behind. */
static json_t *open_and_reply(const struct keyring *k, const struct seal_keyring *keys,
                              struct raw sealed, struct buffer *reply)
{
        _cleanup_(buffer_done) struct buffer text = { 0 };

        for (size_t i = 0; i < keys->n; i++) {
                const struct seal_keyring one = { .keys[0] = keys->keys[i], .n = 1 };
                json_t *o;

                if (seal_open(&one, sealed, LABEL, &text) < 0)
                        continue;
                o = json_loadb((const char *)text.bytes, text.n, 0, NULL);
                if (o && json_integer_value(json_object_get(o, "version")) < k->version)
                        put(keyring_json(k), &one, reply);
                return o;
        }
        return NULL;
}

enum keyring_news keyring_hear(const struct conf *conf, struct keyring *k, bool has_tls,
                               struct raw message, struct buffer *reply)
{
        json_auto_t *o = NULL;
        struct raw rest;

        if (message.n == 0)
                return KEYRING_SAME;
        rest = (struct raw){ message.bytes + 1, message.n - 1 };
        switch (message.bytes[0]) {
        case KIND_UNDECIDED:
                if (k->is_undecided)
                        return KEYRING_BOTH_UNDECIDED;
                keyring_put_greeting(conf, k, has_tls, reply);
                return KEYRING_SAME;
        case KIND_NO_KEYS:
                if (!k->is_undecided)
                        return KEYRING_SAME;
                *k = (struct keyring){ 0 };
                return KEYRING_CHANGED;
        case KIND_KEYS:
                if (has_tls && keyring_is_automatic(conf))
                        o = json_loadb((const char *)rest.bytes, rest.n, 0, NULL);
                return take(k, o);
        case KIND_SEALED:
                o = open_and_reply(k, &k->keys, rest, reply);
                if (!o) /* a removed key may ask, but cannot change ours */
                        json_decref(open_and_reply(k, &k->retired, rest, reply));
                return take(k, o);
        default:
                return KEYRING_SAME;
        }
}
