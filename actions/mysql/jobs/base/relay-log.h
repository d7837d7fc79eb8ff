/* Where MariaDB's applier has to go on in the relay log. */
#pragma once

#include "actions/mysql/jobs/base/sql.h"
#include "election/base/gtid.h"

struct relay_place {
        char file[TEXT_SIZE];
        unsigned long long offset;
};

/*
 * A server that replicates by GTIDs saves its applier's place only with each new file, so after a
 * crash it would repeat transactions. Moves @place behind those that are in @applied. It stays if
 * the log cannot be read that far: nothing is passed over unseen.
 */
void relay_log_skip_applied(MYSQL *m, const struct gtid_set *applied, struct relay_place *place);
