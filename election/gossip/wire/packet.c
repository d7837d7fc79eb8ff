/* The layers around messages. A packet is never believed: depth and decompressed size are bounded. */
#include "election/gossip/wire/packet.h"

#include <errno.h>

#include "election/gossip/wire/lzw.h"
#include "election/gossip/wire/message.h"

#define CHECKSUM_POLYNOMIAL 0xedb88320U /* CRC-32 of IEEE 802.3, bits reversed */

struct opening {
        struct packet_space *space;
        size_t n_left; /* bytes that may still be decompressed */
        packet_message *take;
        void *userdata;
        int result;
};

void packet_space_done(struct packet_space *s)
{
        for (size_t i = 0; i < PACKET_LAYERS_MAX; i++)
                buffer_done(&s->unpacked[i]);
}

/* Half a byte at a time: a table of 16, and packets are short. */
uint32_t packet_checksum(struct raw bytes)
{
        uint32_t table[16], sum = UINT32_MAX;

        for (uint32_t i = 0; i < 16; i++) {
                table[i] = i;
                for (unsigned bit = 0; bit < 4; bit++)
                        table[i] = table[i] >> 1 ^ (table[i] & 1 ? CHECKSUM_POLYNOMIAL : 0);
        }
        for (size_t i = 0; i < bytes.n; i++) {
                sum = sum >> 4 ^ table[(sum ^ bytes.bytes[i]) & 15];
                sum = sum >> 4 ^ table[(sum ^ bytes.bytes[i] >> 4) & 15];
        }
        return ~sum;
}

static uint32_t get_big_endian(struct reader *r, unsigned n_bytes)
{
        uint32_t value = 0;

        while (n_bytes-- > 0)
                value = value << 8 | reader_get_u8(r);
        return value;
}

/* What a compress message holds, in @b. */
static int unpack(struct raw message, size_t n_max, struct buffer *b)
{
        static const struct msgpack_field fields[] = { { "Buf", MSGPACK_RAW, 0 }, { 0 } };
        struct reader r = reader_of(message.bytes + 1, message.n - 1);
        struct raw packed;
        int result;

        msgpack_get_struct(&r, fields, sizeof(packed), &packed);
        buffer_clear(b);
        result = r.failed ? -EBADMSG : lzw_unpack(packed, n_max, b);
        return result == 0 && b->n == 0 ? -EBADMSG : result;
}

static void open_layer(struct opening *o, struct raw packet, unsigned depth);

/* If the data end early the parts that are whole still count. */
static void open_compound(struct opening *o, struct raw packet, unsigned depth)
{
        struct reader lengths = reader_of(packet.bytes + 1, packet.n - 1);
        size_t n = reader_get_u8(&lengths);
        struct reader parts = lengths;

        for (size_t i = 0; i < n; i++)
                (void)get_big_endian(&parts, 2); /* the parts are behind their lengths */
        if (parts.failed)
                o->result = -EBADMSG;
        while (n-- > 0 && !parts.failed) {
                size_t length = get_big_endian(&lengths, 2);

                if (length == 0 || length > parts.n) {
                        o->result = -EBADMSG;
                        return;
                }
                open_layer(o, (struct raw){ parts.bytes, length }, depth + 1);
                parts.bytes += length;
                parts.n -= length;
        }
}

static void open_compressed(struct opening *o, struct raw packet, unsigned depth)
{
        struct buffer *b = &o->space->unpacked[depth];
        int r = unpack(packet, o->n_left, b);

        if (r < 0) {
                o->result = r;
                return;
        }
        o->n_left -= b->n;
        open_layer(o, raw_of_buffer(b), depth + 1);
}

static void open_layer(struct opening *o, struct raw packet, unsigned depth)
{
        if (packet.n == 0 || depth == PACKET_LAYERS_MAX)
                o->result = -EBADMSG;
        else if (packet.bytes[0] == MESSAGE_COMPOUND)
                open_compound(o, packet, depth);
        else if (packet.bytes[0] == MESSAGE_COMPRESS)
                open_compressed(o, packet, depth);
        else
                o->take(o->userdata, packet);
}

int packet_open(struct raw packet, struct packet_space *s, packet_message *take, void *userdata)
{
        struct opening o = {
                .space = s, .n_left = PACKET_UNPACKED_MAX, .take = take, .userdata = userdata
        };

        if (packet.n >= PACKET_CHECKSUM_COST && packet.bytes[0] == MESSAGE_HAS_CRC) {
                struct reader r = reader_of(packet.bytes + 1, packet.n - 1);
                uint32_t sum = get_big_endian(&r, 4);

                packet = (struct raw){ r.bytes, r.n };
                if (packet_checksum(packet) != sum)
                        return -EILSEQ;
        }
        open_layer(&o, packet, 0);
        return o.result;
}

static void put_big_endian(struct buffer *b, uint32_t value, unsigned n_bytes)
{
        while (n_bytes-- > 0)
                buffer_put_u8(b, (uint8_t)(value >> (8 * n_bytes)));
}

void packet_put(struct buffer *b, const uint8_t *bytes, const size_t *lengths, size_t n,
                bool has_checksum)
{
        size_t from = b->n, n_bytes = 0;

        if (has_checksum) {
                buffer_put_u8(b, MESSAGE_HAS_CRC);
                put_big_endian(b, 0, 4);
        }
        if (n > 1) {
                buffer_put_u8(b, MESSAGE_COMPOUND);
                buffer_put_u8(b, (uint8_t)n);
        }
        for (size_t i = 0; i < n; i++) {
                if (n > 1)
                        put_big_endian(b, (uint32_t)lengths[i], 2);
                n_bytes += lengths[i];
        }
        buffer_put(b, bytes, n_bytes);
        if (has_checksum) {
                size_t first = from + PACKET_CHECKSUM_COST;
                uint32_t sum = packet_checksum((struct raw){ b->bytes + first, b->n - first });

                for (unsigned i = 0; i < 4; i++)
                        b->bytes[from + 1 + i] = (uint8_t)(sum >> (8 * (3 - i)));
        }
}

int stream_open(struct raw bytes, struct packet_space *s, struct raw *ret)
{
        int r = 0;

        if (bytes.n > 0 && bytes.bytes[0] == MESSAGE_COMPRESS) {
                r = unpack(bytes, GOSSIP_STREAM_MAX, &s->unpacked[0]);
                bytes = raw_of_buffer(&s->unpacked[0]);
        }
        if (r == 0)
                *ret = bytes;
        return r;
}

void stream_put(struct buffer *b, struct raw message)
{
        struct buffer packed = { 0 };

        if (message.n < STREAM_COMPRESSED_MIN) {
                buffer_put(b, message.bytes, message.n);
                return;
        }
        lzw_pack(message, &packed);
        buffer_put_u8(b, MESSAGE_COMPRESS);
        msgpack_put_map(b, 2);
        msgpack_put_string(b, "Algo");
        msgpack_put_uint(b, 0);
        msgpack_put_string(b, "Buf");
        msgpack_put_raw(b, raw_of_buffer(&packed));
        buffer_done(&packed);
}
