/* Orders for the keyrings of the pool, which travel as queries with names of their own. */
#include <string.h>

#include "election/gossip/internal.h"

static const char *const names[GOSSIP_KEY_ORDERS] = {
        [GOSSIP_KEY_INSTALL] = "_serf_install-key",
        [GOSSIP_KEY_USE] = "_serf_use-key",
        [GOSSIP_KEY_REMOVE] = "_serf_remove-key",
        [GOSSIP_KEY_LIST] = "_serf_list-keys",
};

static const struct msgpack_field question_fields[] = {
        { "Key", MSGPACK_RAW, 0 },
        { 0 },
};

struct answer {
        struct raw keys; /* as they are encoded */
        struct raw text;
        struct raw primary;
        bool ok;
};

static const struct msgpack_field answer_fields[] = {
        { "Keys", MSGPACK_ANY, offsetof(struct answer, keys) },
        { "Message", MSGPACK_RAW, offsetof(struct answer, text) },
        { "PrimaryKey", MSGPACK_RAW, offsetof(struct answer, primary) },
        { "Result", MSGPACK_BOOL, offsetof(struct answer, ok) },
        { 0 },
};

const char *gossip_key_question_name(enum gossip_key_order order)
{
        return names[order];
}

void gossip_key_question_encode(struct buffer *b, struct raw key)
{
        buffer_put_u8(b, MESSAGE_KEY_QUESTION - MESSAGE_SERF);
        msgpack_put_struct(b, question_fields, &key);
}

bool keys_question(struct gossip *g, const struct message_query *q, struct gossip_effect *ret)
{
        struct reader r = reader_of(q->payload.bytes, q->payload.n);
        unsigned order = 0;
        struct raw key;

        while (order < GOSSIP_KEY_ORDERS && !raw_equal(q->name, raw_of(names[order])))
                order++;
        if (order == GOSSIP_KEY_ORDERS || reader_get_u8(&r) != MESSAGE_KEY_QUESTION - MESSAGE_SERF)
                return false;
        msgpack_get_struct(&r, question_fields, sizeof(key), &key);
        ret->key_order = (enum gossip_key_order)order;
        ret->payload = (struct raw){ gossip_keep(g, key), key.n };
        return !r.failed && key.n <= GOSSIP_KEY_MAX;
}

void keys_put_answer(struct buffer *b, const struct gossip_keyring *k)
{
        struct buffer keys = { 0 };
        struct answer a = { .text = raw_of(k->text), .primary = raw_of(""), .ok = k->ok };

        if (k->n_keys > 0) {
                a.primary = k->keys[0];
                msgpack_put_array(&keys, k->n_keys);
                for (size_t i = 0; i < k->n_keys; i++)
                        msgpack_put_raw(&keys, k->keys[i]);
                a.keys = raw_of_buffer(&keys);
        }
        buffer_put_u8(b, MESSAGE_KEY_ANSWER - MESSAGE_SERF);
        msgpack_put_struct(b, answer_fields, &a);
        buffer_done(&keys);
}

bool gossip_key_answer_decode(struct raw payload, struct gossip_key_answer *ret)
{
        struct reader r = reader_of(payload.bytes, payload.n), keys;
        struct answer a;
        size_t n;

        if (reader_get_u8(&r) != MESSAGE_KEY_ANSWER - MESSAGE_SERF)
                return false;
        msgpack_get_struct(&r, answer_fields, sizeof(a), &a);
        if (r.failed)
                return false;
        *ret = (struct gossip_key_answer){ .ok = a.ok, .text = a.text, .primary = a.primary };
        keys = reader_of(a.keys.bytes, a.keys.n);
        n = a.keys.n > 0 ? msgpack_get_array(&keys) : 0;
        while (n-- > 0 && ret->n_keys < GOSSIP_KEYS_MAX)
                ret->keys[ret->n_keys++] = msgpack_get_raw(&keys);
        return !keys.failed;
}
