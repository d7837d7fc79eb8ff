/* Under another name MariaDB begins a new binary log, and has then forgotten its GTIDs. */
#pragma once

#include "actions/agent/work.h"

/* Fails the job if the next start would do so, and says which line keeps the present name. */
int log_name_check(struct work *w);
