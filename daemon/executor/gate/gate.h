/* The kernel's gate as something that a service holds. docs/design/gate.md has the rules, G1 to G4. */
#pragma once

#include <jansson.h>

#include "conf/conf.h"
#include "daemon/executor/holding.h"
#include "election/base/status/gate-state.h"
#include "netlink/gate.h"

struct service;

enum { GATE_LISTENERS_MAX = 8 };

struct service_gate {
        struct holding holding;

        /* What the hold asks for. */
        bool is_held;
        struct instant closes_at;
        bool keeps_connections; /* it is closed for a suspension */
        bool stops_members; /* the server is frozen, so there is nothing to replicate */
        bool guards_server; /* it may have become writable under this hold */
        struct endpoint listeners[GATE_LISTENERS_MAX]; /* the server's, as last reported */
        size_t n_listeners;

        bool has_diverged; /* the standby here: without a hold, the gate keeps its readers away */

        /* What the kernel has. */
        bool is_present;
        bool is_damaged; /* somebody else may have changed it */
        struct netlink_gate rules;
        struct instant open_until; /* INSTANT_NEVER: it is closed */

        /* The reset that is owed before anything else is done. */
        unsigned owed; /* enum gate_scope: whose it is */
        struct gate_clients clients; /* found, but not yet reset */

        int error; /* of the last attempt */
        struct instant retry_at;
        enum gate_state state; /* as the engine was told */
};

/* Call it before any holding that serves is added: after a suspend, the gate must close first. */
void service_gate_new(struct service *s);

/* G2: call it before a step that may make the server writable. */
void service_gate_guard_server(struct service *s);

/*
 * The virtual IPs are gone, so the server can tell their clients nothing. They are reset as soon as
 * no deadline is due.
 */
void service_gate_note_removal(struct service *s);

/* Proxies find a standby in many ways, and only the gate stops them all. */
void service_gate_note_divergence(struct service *s, bool has_diverged);

/* Makes the kernel agree with hold, configuration and members. Cheap if nothing has changed. */
void service_gate_update(struct service *s);

/* Whether the kernel is known to stop the clients now. */
bool service_gate_is_closed(const struct service *s);

/* Tells a new engine the state. */
void service_gate_report(struct service *s);

/* The executor was told to stop. */
void service_gate_leave(struct service *s);

/* rules.c: what the gate of a service must stop, and what may pass. */

/* Notes the server's listeners from a list as in an agent's status. An empty one changes nothing. */
void gate_rules_take_listeners(struct service *s, const json_t *list);
json_t *gate_rules_listeners(const struct service *s);

/* Returns whether there is anything to stop. Without a hold, that is only a diverged server. */
bool gate_rules_make(const struct service *s, struct netlink_gate *ret);
