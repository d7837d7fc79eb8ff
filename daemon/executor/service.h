/* A service on this machine: how it is held, and all that is held for it. */
#pragma once

#include <event2/event.h>
#include <jansson.h>

#include "conf/conf.h"
#include "daemon/executor/address/address.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/agent/elastic.h"
#include "daemon/executor/fence/fence.h"
#include "daemon/executor/gate/gate.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/holding.h"
#include "daemon/executor/watchdog/watchdog.h"

struct executor;

/*
 * A second agent is held and let go of like the first. Before the configuration may give a service one, it needs a part
 * in the steps of step.c, "demote" above all, behind which the engine gives the lease back; and a place of its own in the
 * file of the hold and among the state directories.
 */
enum { AGENTS_MAX = 4 };

enum { ROLE_SIZE = 24 };

struct service {
        struct executor *executor;
        const struct conf_service *conf;

        enum grip grip;
        struct hold hold; /* the last one */
        usec_t ttl_of_engine; /* before a reload that it has yet to take; or 0 */
        struct instant held_at; /* when the engine last sent one */
        uint64_t epoch_seen; /* the highest one */
        uint64_t epoch_dead; /* let go of by ourselves: never held again */
        bool has_hold_file;
        bool is_hold_file_extended; /* the hold in it is */
        int hold_fd; /* of that file, kept open for renewals; or -1 */
        int timer_fd;
        struct event *timer;
        struct instant alarm; /* what the timer is armed for */
        struct instant letting_go_since;
        struct instant found_serving; /* at our start, past the end of its hold; or INSTANT_NEVER */

        struct holdings holdings; /* all that follows */
        struct service_watchdog watchdog;
        struct service_gate gate;
        struct addresses addresses;
        struct elastic elastic;
        struct agent *agents[AGENTS_MAX];
        size_t n_agents;
        json_t *address_step; /* of the engine, which waits for its turn; or NULL */

        struct hooks *hooks; /* NULL: it never had any */
        struct fence_request fence;

        /* by the engine, for people; "": it has not changed since the engine began */
        char role[ROLE_SIZE];

        /* How letting go ended, until an engine knows. */
        bool closed_untold;
        bool closed_ok;
        char closed_reason[REASON_SIZE];
};

/* The agent of the database, for which the steps of the engine are; NULL: the service has none. */
static inline struct agent *service_database(const struct service *s)
{
        return s->n_agents > 0 ? s->agents[0] : NULL;
}
