/* A closer look at a few members, so that a death is known in fractions of a second. */
#pragma once

#include "election/base/time.h"
#include "election/gossip/wire/message.h"

enum {
        WATCHED_MAX = 8, /* members that we look at more often */
};

struct gossip;
struct member;

/* What we see of a member ourselves. */
struct watch {
        bool is_watched;
        bool is_proven; /* it has answered us, at this address and in this incarnation */
        bool has_asked; /* others, since it is late */
        struct instant next; /* look */
        struct instant vouched_until; /* other traffic makes a look needless until then */
        struct instant silent_since; /* the first ping without an answer; NEVER: there is none */
        struct instant refused_since; /* or NEVER */
        unsigned n_refused;
        bool is_confirmed; /* another one has no answer either */
        bool is_cut; /* nor is there a connection to it */
};

/* Whom we watch. */
struct watches {
        char close[GOSSIP_CLOSE_MAX]
                  [GOSSIP_NAME_SIZE]; /* who may be dead sooner than serf allows */
        struct endpoint homes[GOSSIP_CLOSE_MAX]; /* of each of those; port 0: unknown */
        size_t n_close;
        bool is_old; /* those below must be chosen anew */
        struct instant chosen_at;
        struct member *members[WATCHED_MAX];
        unsigned n;
};

/* Who may be dead sooner than serf allows. */
void watch_set_close(struct gossip *g, const struct gossip_event *event);
bool watch_is_close(const struct gossip *g, const struct member *m);
/* Whether @m is close, and the cluster's member list has it @at that place. */
bool watch_is_home(const struct gossip *g, const struct member *m, const struct endpoint *at);
/* Members have come, gone or changed: whom we watch is chosen again soon. */
void watch_choose_anew(struct gossip *g);
/* Nobody is watched until then: one of them is about to be freed. */
void watch_forget(struct gossip *g);
void watch_look(struct gossip *g);
struct instant watch_deadline(const struct gossip *g);
void watch_heard(struct gossip *g, struct member *m);
/* See GOSSIP_VOUCHED. @m may be NULL. */
void watch_vouched(struct gossip *g, struct member *m, usec_t within);
void watch_refused(struct gossip *g, struct member *m);
void watch_doubt(struct gossip *g, struct member *m);
/* Another member has no answer from @m either. */
void watch_confirm(struct member *m);
/* A ping over a connection has failed. */
void watch_cut(struct member *m);
void watch_reset(struct member *m);
void watch_evidence(struct gossip *g, const struct member *m, enum gossip_evidence evidence);
