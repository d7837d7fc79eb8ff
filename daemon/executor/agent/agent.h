/* The agent of a database: a program that knows how to start, promote and close it. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "conf/conf.h"
#include "daemon/executor/agent/database.h"
#include "daemon/executor/agent/steps.h"
#include "daemon/executor/holding.h"
#include "daemon/executor/supervisor.h"

struct agent {
        struct holding holding;
        const struct conf_database *conf;
        struct supervisor supervisor;
        struct user user;
        bool is_ready; /* it said hello: it has the lock of its state directory */
        bool keeps_socket_dir; /* see socket-dir.h */
        bool can_freeze; /* by its hello */
        struct instant frozen_for; /* the demote_at at which it last froze the database */
        struct instant started;
        struct instant hold_unanswered; /* when the oldest one without ack was sent; NEVER: none */
        struct instant told_close_by; /* in the newest hold */
        struct instant last_status;
        unsigned n_failures; /* in a row */
        unsigned n_complaints; /* in the journal, or left out there, without a calm between them */
        struct instant complained_at;
        char killed_for[64]; /* why we ended this one; empty: we did not */
        json_t *status; /* the last one */
        json_t *standing; /* by type: see agent_tell_standing(); or NULL */
        bool is_status_old; /* of an agent that has ended: nothing for a new engine */
        struct steps steps;
        struct database database;
        struct child killer; /* ends the processes of the database, as its user */
};

/* Adds the agent of @database to those of @s. Returns 0 or a negative errno. */
int agent_new(struct service *s, const struct conf_database *database);
void agent_free(struct agent *a);

void agent_start(struct agent *a);
/* Tells it the configuration again. */
void agent_configure(struct agent *a);
/* Gives it a message of the engine, which repeats what an agent has missed. */
void agent_pass_on(struct agent *a, json_t *message);
/* The same for a message that the engine sends only once: a new agent gets the last one of each type. */
void agent_tell_standing(struct agent *a, json_t *message);
/* Ends the standing message of that type, if there is one. Otherwise the agent, which may be older, hears nothing. */
void agent_withdraw_standing(struct agent *a, json_t *message);
/* Tells a new engine what it said last. */
void agent_tell_status(const struct agent *a);
void agent_check(struct agent *a, struct instant now);

/* So much of its silence does not count. */
void agent_forgive_silence(struct agent *a, usec_t length);
/* Replaces it; @why goes to the log. */
void agent_kill(struct agent *a, const char *why);

/* Gives it a step, with @args, which it takes over. There must be room among those that wait. */
void agent_run(struct agent *a, const struct step *step, json_t *args);

/* The engine does not want step @id any more. */
void agent_cancel(struct agent *a, uint64_t id);
/* The operator wants the clone undone, also if an earlier engine has ordered it. */
void agent_cancel_clone(struct agent *a);

/* Has the agent close the database until @deadline: "fast", "immediate" or "kill". */
void agent_demote(struct agent *a, const char *mode, uint64_t epoch, struct instant deadline);

/* cluster.c: killing a database without its agent. */

/* Whether the postmaster that we know is alive. */
bool cluster_is_alive(const struct agent *a);

/* Whether @directory is the configured data directory, under any name. */
bool cluster_is_in(const struct agent *a, const char *directory);

/* Kills only the postmaster, and proves nothing. */
void cluster_kill_postmaster(const struct agent *a);

/*
 * Kills the postmaster and every process that works in the data directory, without the agent's
 * help. When it is proved that none is left, database_closed() is called.
 */
void cluster_kill(struct agent *a);

/* Stops doing that. */
void cluster_kill_cancel(struct agent *a);
