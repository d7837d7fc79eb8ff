/*
 * Where a server listens: where its administrator says, on the member's address, and on the service's. All lists have
 * commas between their entries, and last as long as the job.
 */
#pragma once

#include "actions/agent/work.h"

/* The addresses that failoverd needs and @list does not cover; or "". @resolves: host names are looked up. */
const char *listen_find_lacking(const struct work *w, const char *list, bool resolves);

/* @list with those. It may come from another member's files, so it loses the other members' addresses. */
const char *listen_complete(const struct work *w, const char *list, bool resolves);

/*
 * A server binds only at its start, when a standby does not have the virtual IPs. So if @list names one, this has the
 * executor turn on ip_nonlocal_bind. Returns 0, or fails the job.
 */
int listen_allow(struct work *w, const char *list);
