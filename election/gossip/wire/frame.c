/*
 * Where a message on a stream ends: it has no length, so it is read as far as it has come. What was
 * read whole is not read again, so that a large state exchange costs no more than its length.
 */
#include <errno.h>

#include "election/gossip/wire/message.h"

enum {
        STAGE_HEAD,
        STAGE_NODES,
        STAGE_USER,

        VALUE_MAX = 64 * 1024, /* bytes of one map; it is read anew with each part that comes */
        COMPRESSED_FIELDS_MAX = 4,
};

/* Takes one value if it is whole. What cannot be a value is one that never ends: a limit ends it. */
static bool take_value(struct reader *r, struct raw *ret)
{
        struct reader whole = *r;

        *ret = msgpack_skip(&whole);
        if (whole.failed)
                return false;
        *r = whole;
        return true;
}

/* The same for a map of numbers and bytes, which may be large: reading it costs nothing. */
static bool take_flat_map(struct reader *r)
{
        struct reader whole = *r;
        size_t n = msgpack_get_map(&whole);

        whole.failed |= n > COMPRESSED_FIELDS_MAX;
        while (n-- > 0 && !whole.failed) {
                (void)msgpack_get_raw(&whole);
                if (whole.n > 0 && whole.bytes[0] <= INT8_MAX)
                        (void)reader_get_u8(&whole);
                else
                        (void)msgpack_get_raw(&whole);
        }
        if (whole.failed)
                return false;
        *r = whole;
        return true;
}

/* The map behind the type says what follows. */
static int read_head(struct gossip_frame *f, struct reader *r)
{
        struct reader head = *r;
        uint8_t type = reader_get_u8(&head);
        struct message m;
        struct raw map = { 0 };

        if (type == MESSAGE_COMPRESS ? !take_flat_map(&head) : !take_value(&head, &map))
                return 0;
        if (type == MESSAGE_USER) {
                static const struct msgpack_field fields[] = { { "UserMsgLen", MSGPACK_U64, 0 },
                                                               { 0 } };
                struct reader length = reader_of(map.bytes, map.n);

                msgpack_get_struct(&length, fields, sizeof(f->n_user), &f->n_user);
                if (length.failed || f->n_user > GOSSIP_STREAM_MAX)
                        return -EBADMSG;
        } else if (type == MESSAGE_PUSH_PULL) {
                if (message_decode((struct raw){ r->bytes, map.n + 1 }, &m) < 0)
                        return -EBADMSG;
                f->n_nodes = m.push_pull.n_nodes;
                f->n_user = m.push_pull.n_user_bytes;
        }
        *r = head;
        return 1;
}

int gossip_frame_check(struct gossip_frame *f, const uint8_t *bytes, size_t n)
{
        struct reader r = reader_of(bytes + f->n_read, n - f->n_read);
        struct raw node;
        int result = 1;

        if (n > GOSSIP_STREAM_MAX)
                return -EBADMSG;
        if (f->stage == STAGE_HEAD) {
                result = read_head(f, &r);
                if (result == 1)
                        f->stage = STAGE_NODES;
        }
        while (f->stage == STAGE_NODES && f->n_nodes > 0 && take_value(&r, &node))
                f->n_nodes--;
        if (f->stage == STAGE_NODES && f->n_nodes == 0)
                f->stage = STAGE_USER;
        f->n_read = n - r.n;
        if (f->stage != STAGE_USER && r.n > VALUE_MAX && bytes[0] != MESSAGE_COMPRESS)
                return -EBADMSG;
        if (result < 0)
                return result;
        return f->stage == STAGE_USER && r.n >= f->n_user;
}

void gossip_put_error(struct buffer *b, const char *text)
{
        struct message m = { .type = MESSAGE_ERROR, .error = raw_of(text) };

        message_encode(&m, b);
}
