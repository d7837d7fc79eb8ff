/* The names of the gate's states. */
#include "election/base/status/gate-state.h"

#include <string.h>

const char *gate_state_name(enum gate_state state)
{
        static const char *const names[GATE_STATES] = {
                [GATE_UNKNOWN] = "unknown",         [GATE_ON] = "on",           [GATE_OFF] = "off",
                [GATE_UNAVAILABLE] = "unavailable", [GATE_FAILING] = "failing",
        };

        return names[state];
}

enum gate_state gate_state_by_name(const char *name)
{
        for (enum gate_state state = 0; name && state < GATE_STATES; state++)
                if (strcmp(name, gate_state_name(state)) == 0)
                        return state;
        return GATE_UNKNOWN;
}
