/* What the members, and this agent itself, need to get into the server, and may do there. */
#pragma once

#include "actions/postgres/jobs/jobs.h"
#include "election/base/buffer.h"

/*
 * Appends a question with one row: the database that our connections are to use, and whether replication_user
 * lacks rights in the one that is asked. Only a primary can say so, and only when that role is there.
 */
void work_put_access_question(struct buffer *b, const struct settings *s);

/* Appends the statements that give it those rights, one a line. */
void work_put_rights(struct buffer *b, const struct settings *s);
