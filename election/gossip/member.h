/* Members as memberlist and serf have them; what is said about them, and what we believe of it. */
#pragma once

#include "election/gossip/coordinate.h"
#include "election/gossip/news.h"
#include "election/gossip/tags.h"
#include "election/gossip/watch.h"
#include "election/gossip/wire/message.h"

enum {
        ACCUSERS_MAX = 8, /* that are told apart */
        EVERYBODY_MAX = 16, /* others to whom urgent news go at once; of more, so many at random */
        PROTOCOL_CHECKSUM = 5, /* memberlist's versions, in which these came */
        PROTOCOL_NACK = 4,
        PROTOCOL_STREAM_PING = 3,
        PROTOCOL_RELAY = 5, /* serf's */
};

struct gossip;

struct suspicion {
        struct instant since; /* NEVER: there is none */
        struct instant until; /* it is dead then */
        char *accusers[ACCUSERS_MAX]; /* the first one does not count */
        unsigned n_accusers;
        struct member *next; /* another suspect */
};

struct member {
        char *name;
        size_t n_name;

        /* As memberlist has it. */
        bool is_listed; /* false: forgotten there, remembered by serf */
        uint8_t state; /* NODE_… */
        struct instant state_since;
        uint32_t incarnation;
        uint8_t address[16]; /* as it came */
        size_t n_address;
        struct endpoint endpoint;
        uint8_t versions[VERSIONS_SIZE];
        struct raw meta; /* owned */
        struct suspicion suspicion;
        struct news_item *news; /* what is being said about it */

        /* As serf has it. */
        enum gossip_status status;
        uint64_t status_time;
        struct instant status_since;
        struct instant forget_at; /* FOREVER: not yet */
        uint64_t merge_time; /* while states are merged: what the other one has for status_time, */
        bool merge_left; /* and that it has left there */
        struct tags tags;

        struct watch watch;
        usec_t rtt; /* 0: unknown */
        struct ping_times ping_times;
        bool has_coordinate;
        struct gossip_coordinate coordinate; /* as it told us last */
        struct instant knows_ours_until;
};

/* The table of all that are known. */

struct member *member_find(const struct gossip *g, struct raw name);
struct member *member_by_endpoint(const struct gossip *g, const struct endpoint *e);
/* NULL if there is no room. */
struct member *member_add(struct gossip *g, struct raw name);
void member_remove(struct gossip *g, struct member *m);
void member_free(struct member *m);
/* Memberlist forgets it. */
void member_unlist(struct gossip *g, struct member *m);
static inline bool member_is_reachable(const struct member *m)
{
        return m->is_listed && m->state <= NODE_SUSPECT;
}
/* At most @n members at random of those that fit. @but goes to @fits. Returns how many. */
typedef bool member_fits(const struct gossip *g, const struct member *m, const struct member *but);
size_t member_choose(struct gossip *g, member_fits *fits, const struct member *but, size_t n,
                     struct member **ret);
/* Memberlist takes it for alive, and it is neither ourselves nor @but, which may be NULL. */
bool member_is_other(const struct gossip *g, const struct member *m, const struct member *but);

/* What is said about them. */

void member_alive(struct gossip *g, const struct message_node *a, struct raw bytes);
void member_suspected(struct gossip *g, const struct message_accusation *s, struct raw bytes);
void member_dead(struct gossip *g, const struct message_accusation *d, struct raw bytes);
/* We say it ourselves. */
void member_accuse(struct gossip *g, struct member *m, enum message_type type);
void member_set_meta(struct member *m, struct raw meta);
/* Tells the pool what we are now, under a higher incarnation than @incarnation. */
void member_announce(struct gossip *g, uint32_t incarnation);
struct message_node member_as_node(const struct member *m);
void member_look_at_suspects(struct gossip *g);
void member_end_suspicion(struct gossip *g, struct member *m);
struct instant member_suspects_deadline(const struct gossip *g);
