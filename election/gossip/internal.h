/* One member of the pool: all its parts, and what they share. */
#pragma once

#include "election/base/random.h"
#include "election/gossip/coordinate.h"
#include "election/gossip/event.h"
#include "election/gossip/exchange.h"
#include "election/gossip/filter.h"
#include "election/gossip/keys.h"
#include "election/gossip/member.h"
#include "election/gossip/ping.h"
#include "election/gossip/probe.h"
#include "election/gossip/query.h"
#include "election/gossip/serf.h"
#include "election/gossip/spread.h"
#include "election/gossip/watch.h"
#include "election/gossip/wire/message.h"
#include "election/gossip/wire/packet.h"

/* Memory for effects, until the next step. */
struct kept {
        struct kept *next;
        uint8_t bytes[];
};

struct gossip {
        struct gossip_times times;
        size_t seal_bytes;
        struct instant now;
        struct instant ran_until; /* when we wanted to run next */
        struct instant starved_until; /* we came too late: nobody is judged before */
        struct random random;

        struct member **members; /* by name */
        size_t n_members, n_members_max;
        size_t n_listed; /* by memberlist */
        size_t n_alive; /* alive or suspected there, ourselves included */
        struct member *self;
        struct member *suspects;
        struct place place;

        struct pings pings;
        struct probing probing;
        struct watches watches;
        struct spreading spreading;
        struct exchanges exchanges;
        struct serf serf;
        struct lamport events;
        struct queries queries;

        struct packet_space space;
        struct buffer scratch; /* a message that is being made */
        struct buffer out; /* a packet with its layers */
        unsigned n_expressions; /* in this step */
        struct gossip_effect *effects;
        size_t n_effects, n_effects_max;
        struct kept *kept;
        struct gossip_stats stats;
};

struct gossip_effect *gossip_add(struct gossip *g, enum gossip_effect_type type);
/* A copy that lives until the next step, with a NUL byte behind it. */
const void *gossip_keep(struct gossip *g, struct raw bytes);
void gossip_note(struct gossip *g, enum gossip_note note, struct raw name,
                 const struct endpoint *peer);
void gossip_answer(struct gossip *g, uint64_t request, bool ok, size_t count, const char *text);
void gossip_dropped(struct gossip *g, enum gossip_drop why);
/* What a message says or asks. @from is where its packet came from. */
void gossip_heard(struct gossip *g, const struct endpoint *from, struct raw bytes);
/* Whether @what, an encoded value, is heard of for the first time by the clock @l. */
bool gossip_is_new(struct gossip *g, struct lamport *l, uint64_t time, struct raw what);
/* Encodes @m into g->scratch. */
struct raw gossip_encode(struct gossip *g, const struct message *m);
unsigned gossip_log10_up(size_t n); /* rounded up */
