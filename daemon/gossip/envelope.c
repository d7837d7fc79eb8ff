/* Label, then seal. The label is not secret, but the seal vouches for it. */
#include "daemon/gossip/internal.h"

#include <errno.h>
#include <string.h>

enum {
        LABEL = 0xf4, /* a byte for the length and the label follow */
        LABEL_HEAD = 2,
        SEALED = 10, /* on a stream: four bytes for the length and the seal follow */
        SEALED_HEAD = 5,
};

/* As serf words them. */
#define REFUSAL_SEALED "Remote state is encrypted and encryption is not configured"
#define REFUSAL_PLAIN "Encryption is configured but remote state is not encrypted"

static void put_label(const struct envelope *e, struct buffer *b)
{
        if (e->label.n == 0)
                return;
        buffer_put_u8(b, LABEL);
        buffer_put_u8(b, (uint8_t)e->label.n);
        buffer_put(b, e->label.bytes, e->label.n);
}

/* Whether the bytes begin with our label, or have none if we have none. */
static int check_label(const struct envelope *e, struct raw bytes, size_t *ret_n)
{
        size_t n = bytes.n > 1 ? bytes.bytes[1] : 0;

        *ret_n = 0;
        if (bytes.n > 0 && bytes.bytes[0] != LABEL)
                return e->label.n == 0 ? 1 : -EBADMSG;
        if (bytes.n < LABEL_HEAD + n || bytes.n < LABEL_HEAD)
                return 0;
        if (e->label.n == 0 || n != e->label.n ||
            memcmp(bytes.bytes + LABEL_HEAD, e->label.bytes, n) != 0)
                return -EBADMSG;
        *ret_n = LABEL_HEAD + n;
        return 1;
}

size_t envelope_bytes(const struct envelope *e)
{
        return (e->label.n > 0 ? LABEL_HEAD + e->label.n : 0) + (e->keys.n > 0 ? SEAL_BYTES : 0);
}

int envelope_put_datagram(const struct envelope *e, struct raw text, struct buffer *b)
{
        put_label(e, b);
        if (e->keys.n > 0)
                return seal_put(&e->keys, text, e->label, b);
        buffer_put(b, text.bytes, text.n);
        return 0;
}

int envelope_open_datagram(const struct envelope *e, struct raw datagram, struct buffer *b)
{
        size_t n;

        if (check_label(e, datagram, &n) != 1)
                return -EBADMSG;
        datagram = (struct raw){ datagram.bytes + n, datagram.n - n };
        if (e->keys.n > 0)
                return seal_open(&e->keys, datagram, e->label, b);
        buffer_put(b, datagram.bytes, datagram.n);
        return 0;
}

/* What the seal of a stream vouches for: its head, and the label. */
static void put_vouched(const struct envelope *e, const uint8_t *head, struct buffer *b)
{
        buffer_put(b, head, SEALED_HEAD);
        if (e->label.n > 0)
                buffer_put(b, e->label.bytes, e->label.n);
}

int envelope_put_stream(const struct envelope *e, struct raw text, bool is_first, struct buffer *b)
{
        size_t n = text.n + SEAL_BYTES;
        const uint8_t head[SEALED_HEAD] = { SEALED, (uint8_t)(n >> 24), (uint8_t)(n >> 16),
                                            (uint8_t)(n >> 8), (uint8_t)n };
        struct buffer vouched = { 0 };
        int r;

        if (is_first)
                put_label(e, b);
        if (e->keys.n == 0) {
                buffer_put(b, text.bytes, text.n);
                return 0;
        }
        buffer_put(b, head, SEALED_HEAD);
        put_vouched(e, head, &vouched);
        r = seal_put(&e->keys, text, (struct raw){ vouched.bytes, vouched.n }, b);
        buffer_done(&vouched);
        return r;
}

static int open_sealed(const struct envelope *e, struct raw bytes, struct buffer *text)
{
        struct buffer vouched = { 0 };
        size_t n;
        int r;

        if (bytes.n < SEALED_HEAD)
                return 0;
        n = (size_t)bytes.bytes[1] << 24 | (size_t)bytes.bytes[2] << 16 |
            (size_t)bytes.bytes[3] << 8 | bytes.bytes[4];
        if (n > GOSSIP_STREAM_MAX)
                return -EBADMSG;
        if (bytes.n - SEALED_HEAD < n)
                return 0;
        put_vouched(e, bytes.bytes, &vouched);
        r = seal_open(&e->keys, (struct raw){ bytes.bytes + SEALED_HEAD, n },
                      (struct raw){ vouched.bytes, vouched.n }, text);
        buffer_done(&vouched);
        return r < 0 ? r : 1;
}

int envelope_open_stream(const struct envelope *e, struct envelope_stream *state, struct raw bytes,
                         bool is_first, struct buffer *text, const char **ret_refusal)
{
        bool is_sealed;
        int r;

        *ret_refusal = NULL;
        if (is_first && state->n_label == 0) {
                r = check_label(e, bytes, &state->n_label);
                if (r <= 0)
                        return r;
        }
        bytes = (struct raw){ bytes.bytes + state->n_label, bytes.n - state->n_label };
        if (bytes.n == 0)
                return 0;
        is_sealed = bytes.bytes[0] == SEALED;
        if (is_sealed != (e->keys.n > 0)) {
                *ret_refusal = is_sealed ? REFUSAL_SEALED : REFUSAL_PLAIN;
                return -EBADMSG;
        }
        if (is_sealed)
                return open_sealed(e, bytes, text);
        r = gossip_frame_check(&state->frame, bytes.bytes, bytes.n);
        if (r == 1)
                buffer_put(text, bytes.bytes, bytes.n);
        return r;
}
