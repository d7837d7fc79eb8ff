/*
 * What members say to each other on TCP. Each frame is its length and the CRC-32C of its payload,
 * 32 bits each, little-endian, and the payload. The first frame from either side is a greeting; the
 * one who connected sends messages after it, the other one nothing more.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "daemon/peers/peers.h"
#include "election/base/buffer.h"

enum {
        PEERS_PROTOCOL_VERSION = 2, /* 1 had no milestones */
        PEERS_FRAME_HEADER = 8,
        PEERS_GREETING_MAX = 512 + 16 * MILESTONES_MAX,
};

struct peers_greeting {
        uint64_t cluster_id;
        uint64_t incarnation;
        node_id from;
        node_id to; /* whom the sender means to talk to */
        struct milestones milestones; /* of the sender's log */
        bool is_refusal; /* only in an answer: @reason says why, the connection ends */
        bool is_outdated; /* and it is because the log of the other side is an older copy */
        bool is_unlisted; /* or because the other side is not in the sender's member list */
        bool is_verdict; /* or only to tell the other side @twin, about itself */
        enum twin twin;
        uint32_t boot; /* of the sender; not in a refusal, as the next */
        bool is_kept_out; /* the sender wants a verdict, and no connection */
        bool takes_bulk; /* the sender accepts a bulk connection */
        bool is_bulk; /* this is one */
        /* With is_unlisted, if that list is committed: up to where; else 0. Earlier versions send 0. */
        struct peers_standing standing;
        uint64_t seal; /* with a standing: shows the sender's disk to one who knows it already */
        char reason[PEERS_REASON_SIZE];
};

void peers_greeting_put(struct buffer *b, const struct peers_greeting *greeting);

/* Returns 0, -EBADMSG (not of our kind) or -EPROTONOSUPPORT (another version, in @ret_version). */
int peers_greeting_parse(const uint8_t *bytes, size_t n, struct peers_greeting *ret,
                         uint32_t *ret_version);

struct peers_frame {
        uint32_t n;
        uint32_t crc;
};

struct peers_frame peers_frame_of(const void *bytes, size_t n);
void peers_frame_put(uint8_t ret[PEERS_FRAME_HEADER], const struct peers_frame *frame);
struct peers_frame peers_frame_parse(const uint8_t bytes[PEERS_FRAME_HEADER]);
