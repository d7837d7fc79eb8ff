/*
 * A pool of gossip members in one process: their real core, on a network that delays and loses. A
 * seed decides everything.
 */
#pragma once

#include "election/base/random.h"
#include "election/gossip/gossip.h"
#include "tests/sim/queue.h"

/* One machine with one member. The queue of the simulator knows both structures by name only. */
struct machine {
        struct gossip *gossip; /* NULL: its process does not run */
        struct endpoint endpoint;
        char name[24];
        bool is_silent; /* the machine is off, or its cable */
        bool takes_streams_only; /* a firewall drops datagrams */
        usec_t distance; /* added to each way from and to it */
        const struct machine *cut_from; /* nothing passes between the two; or NULL */
        usec_t stalls_until; /* its process does not run; what comes waits */
        uint64_t life;
        usec_t wakes_at;
};

/* The first ones are one cluster, and close to each other. */
enum { POOL_CLUSTER = 5 };

struct sim {
        struct queue queue;
        struct random random;
        usec_t now;
        struct machine *machines;
        size_t n_machines;
        struct gossip_times times;
        unsigned loss; /* datagrams of a thousand */
        uint64_t n_datagrams;
        uint64_t n_bytes; /* of datagrams and streams */
        uint64_t n_failures; /* that a member was told of, */
        uint64_t n_false; /* about a member that runs */
        uint64_t n_suspicions; /* of a member that runs, and hints that are worse */
        const char *victim; /* whose death is looked for, */
        size_t n_know; /* how many have learned it, */
        usec_t all_know_at; /* and when the last one did */
        bool is_verbose;
};

void pool_init(struct sim *p, size_t n_machines, enum gossip_profile profile, uint64_t seed);
void pool_done(struct sim *p);
void pool_start(struct sim *p, size_t i);
/* The process ends; with @silent its machine does, too. */
void pool_kill(struct sim *p, size_t i, bool silent);
/* The process stands still for so long. */
void pool_stall(struct sim *p, size_t i, usec_t length);
/* Lets time pass. */
void pool_run(struct sim *p, usec_t length);
/* How many members a member takes for alive. */
size_t pool_alive_by(const struct sim *p, size_t i);
/* Runs until all running members see each other; false if that takes more than @limit. */
bool pool_settle(struct sim *p, usec_t limit);
void pool_feed(struct sim *p, size_t i, struct gossip_event *event);
