/* A service whose database elects for itself: the lease follows what an observer on each node sees. */
#pragma once

#include "election/failover/failover.h"

/* Whether the node of @r may take the service; if not, @ret_why_not says why. */
bool observed_is_primary(const struct failover_report *r,
                         char ret_why_not[static FAILOVER_REASON_SIZE]);

/* Whether this node is master and has to give the service up; if so, @ret_why says why. */
bool observed_is_lost(const struct failover *f, const struct failover_view *v,
                      char ret_why[static FAILOVER_REASON_SIZE]);
