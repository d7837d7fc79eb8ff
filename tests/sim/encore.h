/* What the files behind encore.c share. The state of a round is struct encore in sim.h. */
#pragma once

#include "tests/sim/sim.h"

enum happening_flag {
        OF_DATABASE = 1 << 0, /* a service that is only an address cannot have it */
        OF_ONE_SERVICE = 1 << 1, /* the other one must not notice it */
        IS_ORDERED = 1 << 2, /* by an operator */
        BACKS_OFF = 1 << 3, /* the master reacts later each time */
        IS_KEPT = 1 << 4, /* it comes after "pause --keep-master" */
};

struct happening {
        const char *name;
        void (*strike)(struct sim *s);
        enum {
                LOSS, /* the best standby takes over */
                CRASH, /* likewise, or the database recovers in place */
                HANDOVER, /* the service moves to the best standby, or stays without a gap */
                FORCED, /* it moves to the standby of the round, unless that has the wrong data */
                RESTART, /* it comes back in place */
                HARMLESS, /* it has no gap */
        } kind;
        /* What the history says if the service moves. */
        enum failover_cause cause;
        enum failover_trigger trigger;
        unsigned flags;
};

/* handicap.c: what sets one standby apart from the others. */
void handicap_give(struct sim *s, struct machine *m);
void handicap_mend(struct sim *s, struct machine *m);
/* Whether the manual forbids that @id takes over in this round. */
bool handicap_bars(const struct sim *s, node_id id);

/* verdict.c: what must follow from a happening. */
/* Just before it. */
void verdict_foresee(struct sim *s);
/* Returns whether the round is over, which it is at the latest if @is_late. */
bool verdict_look(struct sim *s, bool is_late);
/* When all is well again. */
void verdict_check_history(struct sim *s);

/* traces.c: whether all nodes agree that nothing is wrong. If not, sets waiting_for. */
bool traces_are_gone(struct sim *s);
