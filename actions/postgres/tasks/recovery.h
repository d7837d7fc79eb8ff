/* What recovery does, and waits for. */
#pragma once

#include "actions/agent/agent.h"

struct recovery {
        struct instant since; /* it is looked at; NEVER: there is no need to */
        struct instant looked;
        char segment[32]; /* of WAL where it is */
        uint64_t work; /* that was done at work_since */
        struct instant work_since;
        pid_t command; /* restore_command, if that runs */
        struct instant command_since;
        char text[TEXT_SIZE];
        char told[TEXT_SIZE];
        struct instant tell_at; /* the journal hears of it */
};

/* Looks at a server that starts or is promoted, a few times a second however often it is called. */
void recovery_look(struct agent *a);
void recovery_begin_promotion(struct agent *a);
/* Whether nothing has moved for so long that a server which starts misses something. */
bool recovery_stands_still(const struct agent *a);
/* Whether restore_command has run for so long that nothing more is expected of it. */
bool recovery_hangs_in_command(const struct agent *a);
/* What a server that does not answer yet, or a promotion, is doing; empty if neither is the case. */
const char *recovery_trouble(const struct agent *a);
/* The server is gone. */
void recovery_forget(struct agent *a);
