/* The look at each member in turn, and how far we trust it. */
#pragma once

#include "election/gossip/round.h"
#include "election/gossip/wire/message.h"

enum {
        HEALTH_MAX = 7,
};

struct gossip;
struct member;

/* The look at one member in its turn. */
struct probe {
        struct member *member; /* NULL: none is under way */
        uint32_t sequence;
        bool is_acked;
        bool has_asked;
        unsigned n_nacks_wanted, n_nacks;
        struct instant late_at;
};

struct probing {
        struct round round;
        struct probe now;
        struct instant at; /* the next one */
        unsigned health; /* 0: all is well; else probes take so much longer */
};

void probe_init(struct gossip *g);
void probe_done(struct gossip *g);
/* Members that have a turn in each round. */
void probe_add(struct gossip *g, struct member *m);
void probe_forget(struct gossip *g, const struct member *m);
void probe_look(struct gossip *g);
/*
 * Other traffic has woken the members, and will again @within. A probe that is due before then begins
 * now, which saves us and its target a wake-up.
 */
void probe_join(struct gossip *g, usec_t within);
/* Whether an answer to @sequence is the first one, and comes before others were asked for one. */
bool probe_is_fresh(const struct gossip *g, uint32_t sequence);
void probe_acked(struct gossip *g, uint32_t sequence);
void probe_nacked(struct gossip *g, uint32_t sequence);
struct instant probe_deadline(const struct gossip *g);
void health_add(struct gossip *g, int n);
