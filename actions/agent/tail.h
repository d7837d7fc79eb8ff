/*
 * The tail of the old master's log: what it has written, and a standby has not received. While the
 * lease is free, the old master's agent offers it (step send_tail), and each standby fetches it
 * (step fetch_tail). They use the database's port, which is free then, and open to the members. This file has what all databases share; docs/design/tail.md has the rules.
 */
#pragma once

#include "actions/agent/jobs/transfer.h"
#include "actions/agent/step.h"

#define TAIL_BYTES_MAX                                                                             \
        ((uint64_t)256 << 20) /* with more missing, a recovery in place is the better way */

extern const struct step_kind step_send_tail;

/* For the job of the step fetch_tail: connects to order.primary. Returns 0, or fails the job. */
int tail_connect(struct work *w, struct transfer *ret);

/* As transfer_receive(), but an error fails the job, and so does a part TRANSFER_FAILED. */
int tail_receive(struct work *w, const struct transfer *t, struct transfer_part *ret);
