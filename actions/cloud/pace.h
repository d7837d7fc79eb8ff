/* When the next round and the next proof come, and when a move is given up. Pure. */
#pragma once

#include "election/base/random.h"
#include "election/base/time.h"

enum whereabouts {
        NOT_HELD,
        HELD,
        UNKNOWN,
};

/* How a round has ended. */
struct outcome {
        struct instant now;
        enum whereabouts whereabouts;
        int error; /* 0, or as in cloud.h */
        bool is_turned_down; /* a move has failed, and the cloud has said so: see cloud.h */
        bool has_put_back;
        bool has_written;
        usec_t retry_after; /* what the cloud asks for */
        unsigned n_calls; /* that a proof has made */
};

struct pace {
        usec_t interval;
        usec_t budget;
        struct random random;

        uint64_t epoch; /* 0: a standby */
        struct instant next; /* round */
        unsigned n_failures; /* rounds in a row, */
        unsigned n_calm; /* or those that found nothing to do */
        unsigned n_refusals; /* rounds in a row; once it is stuck, only a success ends the row */
        unsigned n_turned_down; /* moves, since the last success, */
        unsigned n_put_back; /* and those that detached the address for nothing */
        struct instant seen_until; /* the last look stands in for throttled ones until then */
        bool was_elsewhere; /* at the last look that had an answer, under whichever lease */
        bool is_missing; /* the master has not seen it here, or has seen it elsewhere, */
        struct instant missing_since;
        struct instant stuck_until; /* a former master remembers that it could not get it */

        struct instant proof_next;
        struct instant proved_until; /* the last proof outweighs failed ones until then */
        unsigned n_proof_refusals; /* since the last one that passed */
        unsigned n_proof_failures; /* neither refused nor throttled, since then */
};

/* The lease has come, or with @epoch 0 gone. */
void pace_change(struct pace *p, uint64_t epoch, struct instant now);

void pace_note(struct pace *p, const struct outcome *o);

/* Whether @o says nothing new: the cloud throttles a read, and a recent one has answered. */
bool pace_excuses(const struct pace *p, const struct outcome *o);

/* Whether the round that has ended as @o goes on with a proof. A move never waits for one. */
bool pace_wants_proof(const struct pace *p, const struct outcome *o);

/* Follows pace_note(), with the outcome of the proof. Returns whether the node counts as proved. */
bool pace_note_proof(struct pace *p, const struct outcome *o);

/* Whether another node had better have the service. */
bool pace_is_stuck(const struct pace *p, struct instant now);

/* The pause before question number @attempt about something that is under way. */
usec_t pace_poll(struct pace *p, unsigned attempt);
