/* The layers around messages in datagrams and streams: checksum, compression, many in one. */
#pragma once

#include "election/gossip/gossip.h"

enum {
        PACKET_LAYERS_MAX = 4, /* one in the other */
        PACKET_COMPOUND_MAX = 255, /* messages in one packet */
        PACKET_UNPACKED_MAX = 64 * 1024, /* bytes of one datagram when all of it is decompressed */
        PACKET_COMPOUND_COST = 2, /* bytes for the head of a compound, and for each message in it */
        PACKET_CHECKSUM_COST = 5,
        STREAM_COMPRESSED_MIN = 1024, /* bytes of a message that are worth to be compressed */
};

/* Memory for what is decompressed. Zero-initialise; release with packet_space_done(). */
struct packet_space {
        struct buffer unpacked[PACKET_LAYERS_MAX];
};
void packet_space_done(struct packet_space *s);

/* One message, which is valid during the call only. */
typedef void packet_message(void *userdata, struct raw message);

/*
 * Takes the layers of a datagram off and hands out its messages. Returns 0; or why a part of it was
 * dropped, the rest being handed out all the same: -EBADMSG it makes no sense, -EILSEQ its checksum
 * is wrong, -E2BIG it would be too large.
 */
int packet_open(struct raw packet, struct packet_space *s, packet_message *take, void *userdata);

/*
 * Puts @n messages into one packet: @messages are back to back in @bytes, with their lengths. The
 * checksum is for members who know of it.
 */
void packet_put(struct buffer *b, const uint8_t *bytes, const size_t *lengths, size_t n,
                bool has_checksum);

/* The message of a stream without its compression. Returns 0, -EBADMSG or -E2BIG. */
int stream_open(struct raw bytes, struct packet_space *s, struct raw *ret);
/* Writes a message for a stream, compressed if that is worth it. */
void stream_put(struct buffer *b, struct raw message);

/* CRC-32 as in Ethernet and zlib. */
uint32_t packet_checksum(struct raw bytes);
