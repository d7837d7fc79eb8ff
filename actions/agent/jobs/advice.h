/*
 * One-off jobs for failoverctl. Its commands "grants", "preflight" and "verify" start the agent's program
 * with that word; "remove" does so with "disown" and "stop", and "bootstrap" and "clone" with "unit". The
 * program reads one hello, runs the job, and prints one JSON object per line. It neither needs nor disturbs a
 * running agent.
 */
#pragma once

#include <stdbool.h>

#include "actions/agent/work.h"

struct database;

enum verdict {
        VERDICT_OK,
        VERDICT_WARNING, /* the service can start, but this should be corrected */
        VERDICT_MISSING,
        VERDICT_DIFFERENT, /* a standby's data differ from the master's */
};

/* The whole program, called with @word. Returns its exit status: 2 if there is no such job. */
int advice_main(const struct database *d, const char *word);

/* --- For its jobs */

/* Prints the result of one check. @command is the remedy to type, or NULL; it has room for two paths. */
void advice_find(enum verdict verdict, const char *command, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* The same with the job's last error as the text. The job goes on. */
void advice_find_failure(struct work *w, enum verdict verdict, const char *command);

/* For "bootstrap --dry-run": the running server cannot be adopted without a restart. */
void advice_need_restart(void);

/* Prints an SQL statement for the administrator to run. */
void advice_state(const char *statement);

/* The distribution's unit for this database, and the one to enable for it; without ".service". */
void advice_name_unit(const char *name, const char *starter);

/* --- What any database needs; advice-machine.c */

void advice_look_at_data_dir(const struct work *w);
void advice_look_at_socket_dir(const struct work *w, const char *dir);
void advice_look_at_room(const struct work *w);
void advice_look_at_unit(struct work *w); /* advice-unit.c */

/* Whether systemd starts the unit @name by itself, at boot or for a client. */
bool advice_unit_is_enabled(const char *name);
