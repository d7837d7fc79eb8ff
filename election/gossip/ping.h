/* Pings and their answers: ours, those of others, and those that we send for others. */
#pragma once

#include "election/gossip/wire/message.h"

enum {
        PINGS_MAX = 1024, /* whose acks are still understood; a ring by sequence */
        RELAYS_MAX = 64, /* pings that we send for others at a time */
};

struct gossip;
struct member;

enum ping_purpose {
        PING_PROBE,
        PING_WATCH,
        PING_RELAY,
};

struct ping {
        uint32_t sequence; /* 0: none */
        enum ping_purpose purpose;
        struct member *member; /* NULL for a relay */
        size_t relay;
        struct instant sent;
};

/* A member that another one asks us to ping. */
struct relay {
        bool is_open;
        struct endpoint asker;
        uint32_t sequence; /* the asker's */
        uint32_t ours; /* of all our pings for it */
        struct endpoint target;
        char node[GOSSIP_NAME_SIZE];
        bool wants_nack;
        struct instant again;
        struct instant nack_at;
        struct instant end;
};

/* The members that we have asked to ping another one. */
struct relayers {
        unsigned n_nacks; /* that can come */
        usec_t round_trip_max;
};

struct pings {
        struct ping list[PINGS_MAX];
        uint32_t sequence;
        struct relay relays[RELAYS_MAX];
        unsigned n_relays;
        struct buffer place; /* ours, as acks carry it; empty: it has changed */
};

void ping_done(struct gossip *g);
uint32_t ping_member(struct gossip *g, struct member *m, enum ping_purpose purpose);
/*
 * What a wait for @m must allow for: its last round trip, which may include a stall, up to the timeout
 * of a probe. Until it is measured, that is the most for a member that is close, and 0 for others.
 */
usec_t ping_round_trip(const struct gossip *g, const struct member *m);
/* Others are asked to ping @m under @sequence. */
struct relayers ping_by_others(struct gossip *g, struct member *m, uint32_t sequence, size_t n);
uint32_t ping_expect(struct gossip *g, struct member *m, enum ping_purpose purpose);
void ping_heard(struct gossip *g, const struct endpoint *from, const struct message_ping *p);
void ping_asked(struct gossip *g, const struct endpoint *from, const struct message_ping *p);
void ping_acked(struct gossip *g, const struct endpoint *from, const struct message_ack *a);
void ping_nacked(struct gossip *g, const struct message_ack *a);
void ping_forget(struct gossip *g, const struct member *m);
void ping_look(struct gossip *g);
struct instant ping_deadline(const struct gossip *g);
