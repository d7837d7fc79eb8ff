/* Where the WAL of a crashed primary ends. */
#pragma once

#include "actions/agent/agent.h"

struct crash {
        char system_id[24];
        uint32_t timeline; /* 0: the last server was no primary */
        uint64_t lsn; /* that it was at, by its last answer */
        uint64_t end; /* 0: not known */
        bool is_read;
};

extern const struct task_kind crash_task;

/* The server has said that it is the primary. */
void crash_note_primary(struct agent *a);
/* Looks for the end, once, when a server that was the primary recovers. */
void crash_look(struct agent *a);
/* The server, or what the next one finds, is a standby. */
void crash_forget(struct agent *a);
