/* The switches that schemata.py puts into a source file, one for each mutant. */
#pragma once

#include <stdbool.h>

enum {
        MUTANT_ON = 1,
        MUTANT_REACHED = 2, /* it has made a difference, or would have made one if it were on */
};

/* A byte for each mutant, shared with trial.py. */
extern unsigned char *mutant_switches;

static inline bool mutant_strikes(unsigned id)
{
        return (mutant_switches[id] |= MUTANT_REACHED) & MUTANT_ON;
}

static inline bool mutant_forces(unsigned id, bool forced, bool value)
{
        return value != forced && mutant_strikes(id) ? forced : value;
}
