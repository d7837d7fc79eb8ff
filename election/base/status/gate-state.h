/* Whether the kernel's gate would stop a node's service if none of failoverd's processes ran. */
#pragma once

/* Members send these to each other, so the numbers are a format. The names are an interface. */
enum gate_state {
        GATE_UNKNOWN, /* there is nothing to guard, or the node's version has no gate */
        GATE_ON,
        GATE_OFF, /* by the configuration */
        GATE_UNAVAILABLE, /* the kernel does not allow it */
        GATE_FAILING, /* the kernel allows it, but has refused a change */
        GATE_STATES,
};

const char *gate_state_name(enum gate_state state);

/* GATE_UNKNOWN for any other text, and for NULL. */
enum gate_state gate_state_by_name(const char *name);
