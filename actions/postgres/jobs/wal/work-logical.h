/* The job that keeps failover slots ready: on a standby of order.primary, or without that on the primary. */
#pragma once

#include "actions/agent/work.h"

/* In the state directory, so that no copy of the data has it: the settings that this takes. */
#define WORK_LOGICAL_CONF "failover-slots.conf"

/* For how long subscribers wait for a standby that has gone. A primary that is cut off is closed by then. */
enum { LOGICAL_PATIENCE_SEC = 30 };

struct logical_findings {
        bool is_possible; /* by the primary's wal_level */
        bool is_in_use; /* the primary has failover slots */
        bool needs_reload;
        unsigned n_own; /* failover slots of a primary */
        unsigned n_ready;
};

work_job work_logical;
