/*
 * What people ask the program of an agent for, beside its work: "failoverctl grants", "preflight" and "verify" start it
 * with that word. It reads one hello, runs one job, and prints what that has to say, an object a line. No agent is disturbed, and
 * none has to run. "failoverctl remove" does the same with "disown" and "stop", and "bootstrap" and "clone" with "unit".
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

/* A line for the database's own client. */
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
