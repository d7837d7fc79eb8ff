/* News on their way to all: packets with as many of them as fit, in rounds. */
#pragma once

#include "election/gossip/news.h"
#include "election/gossip/wire/message.h"
#include "election/gossip/wire/packet.h"

enum {
        PACKETS_MAX = 256, /* that leave in one step, however much was asked in it */
};

struct gossip;
struct member;

struct spreading {
        struct news news;
        struct instant at; /* the next round */
        bool is_urgent; /* what waits goes to everybody at once, */
        struct instant urgent_at; /* but not before */
        struct buffer packet; /* one that is being made: its messages, */
        size_t lengths[PACKET_COMPOUND_MAX]; /* and where they end */
        size_t n_lengths;
        unsigned n_packets; /* in this step */
};

void spread_init(struct gossip *g);
void spread_done(struct gossip *g);
/* A message that goes to all. @about is the member that it tells of, or NULL. */
void spread(struct gossip *g, enum news_kind kind, struct member *about, struct raw message);
/* What waits is told at once, not in the next round. */
void spread_hurry(struct gossip *g);
void spread_look(struct gossip *g);
struct instant spread_deadline(const struct gossip *g);
/* Sends one message alone, or with others that wait if @with_news. */
void spread_send(struct gossip *g, const struct endpoint *to, const struct member *member,
                 struct raw message, bool with_news);
void spread_send_two(struct gossip *g, const struct member *to, struct raw first,
                     struct raw second);
