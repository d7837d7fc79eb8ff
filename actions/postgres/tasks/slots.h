/* Replication slots. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/postgres/tasks/round.h"
#include "election/base/buffer.h"

extern const struct question slots_of_members, slots_of_nobody, slots_unread;

/* Appends the array of the other members' slot names as an SQL expression in parentheses. */
void slots_put_names(struct buffer *b, const struct settings *settings);
