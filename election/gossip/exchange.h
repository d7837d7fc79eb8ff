/* Whole states are exchanged with one other member at a time, over connections. */
#pragma once

#include "election/gossip/wire/message.h"

enum {
        STREAMS_MAX = 64, /* connections of ours */
        MERGED_MAX = 2 * GOSSIP_MEMBERS_MAX, /* elements of a list in a state; more are not read */
};

struct gossip;
struct member;

enum stream_purpose {
        STREAM_JOIN, /* somebody waits for it */
        STREAM_SEED, /* nobody does */
        STREAM_REUNION, /* the same, with one who was in the pool with us */
        STREAM_EXCHANGE,
        STREAM_PING,
};

struct stream {
        uint64_t id; /* 0: free */
        enum stream_purpose purpose;
        struct endpoint peer;
        uint64_t request;
        uint32_t sequence;
};

/* Orders to join that are not answered yet: one for each request. */
struct joining {
        uint64_t request;
        size_t n_open;
        size_t n_joined;
        bool replay; /* what was said before is heard, too */
};

struct exchanges {
        struct stream streams[STREAMS_MAX];
        uint64_t n_streams; /* so far */
        struct joining joinings[STREAMS_MAX];
        struct endpoint seeds[GOSSIP_SEEDS_MAX];
        size_t n_seeds;
        struct instant seeds_at;
        struct instant returned_at; /* no exchange with a returned member before this */
        struct instant at; /* the next one */
};

void exchange_init(struct gossip *g);
/* Whom to look for while they are not with us. */
void exchange_set_seeds(struct gossip *g, const struct gossip_event *event);
void exchange_requested(struct gossip *g, const struct gossip_event *event);
void exchange_replied(struct gossip *g, const struct gossip_event *event);
void exchange_join(struct gossip *g, const struct gossip_event *event);
/* Tries to find a member again; nobody waits for it. */
void exchange_try(struct gossip *g, const struct endpoint *peer);
/* @m counts as gone but has pinged us, so gossip about its return has missed us. */
void exchange_with_returned(struct gossip *g, const struct member *m);
/* Over a connection, for whom datagrams do not reach. False if there is no place for it. */
bool exchange_ping(struct gossip *g, struct member *m, uint32_t sequence);
void exchange_look(struct gossip *g);
/* Whoever waits for an answer gets @text. */
void exchange_give_up(struct gossip *g, const char *text);
struct instant exchange_deadline(const struct gossip *g);
