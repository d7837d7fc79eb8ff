/*
 * Synchronous replication: the agent is told whom commits are to wait for, has its database put that in force, looks
 * again from time to time, and answers in its status.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/settings.h"
#include "election/base/time.h"

struct agent;
struct process;
struct step;

/* Commits wait for @number of @standbys: for ever if there are fewer, and not at all if it is 0. */
struct sync_wanted {
        /* False in a new agent: its server may be under an order that the agent has not heard yet. */
        bool is_known;
        uint64_t id; /* 0: no order is known */
        unsigned number;
        /* on a standby its own name, if it is to acknowledge */
        char standbys[MEMBERS_MAX][NAME_SIZE];
        unsigned n_standbys;
        bool is_spare; /* on a standby: the master's commits wait for nobody now */
};

/* What a job of MariaDB or MySQL leaves for the next one. */
struct sync_local_state {
        uint64_t member_ids, n_acknowledging; /* when there last was no unknown client */
        uint64_t n_times_off, n_unacknowledged;
        uint64_t quiet_place,
                n_quiet; /* on a standby: a log position, or 0 to look at the master at once; the runs at it */
        bool was_spare; /* a replicating standby was not needed at the last run */
};

/* What the job has achieved. It begins with what the last one said of the same server, or zeros. */
struct sync_found {
        uint64_t id; /* of the order; not for the job to change */
        unsigned number; /* of standbys that commits really wait for */
        uint64_t lsn; /* of a primary, read when the order was in force; 0 on a standby */
        char escape[TEXT_SIZE]; /* how commits can be acknowledged all the same, or empty */
        char delay[TEXT_SIZE]; /* why commits wait though standbys have them, or empty */
        bool is_unfinished; /* commits wait although they should not, so the job goes on at once */
        bool knows_unknown_clients; /* the job has searched, so @unknown_client is valid */
        char unknown_client[TEXT_SIZE];
        struct sync_local_state local_state;
};

/* Something that is no member's standby, and can acknowledge commits or could a moment ago. */
struct sync_unknown_client {
        char text[TEXT_SIZE]; /* who it is; empty if there is none */
        struct instant seen;
        bool is_gone; /* it has stayed away for the whole quarantine */
        bool is_outlived; /* the last job began after that, so its position covers the unknown client */
};

struct sync {
        struct sync_wanted wanted;
        struct sync_found found;
        struct sync_unknown_client stranger;
        uint64_t id_begun; /* the order that the last job was for, */
        bool was_primary; /* and the role of the server then */
        struct instant again;
        bool is_hurried;
        struct process *worker;
        bool has_failed; /* the last job */
        char trouble[TEXT_SIZE]; /* why, if the one before has failed too */
};

bool sync_names(const struct sync_wanted *wanted, const char *name);
/* Whether the agent was told that there is no order, so that the administrator's settings apply. */
bool sync_is_unmanaged(const struct sync_wanted *wanted);

/* The order from now on; NULL is none. */
void sync_take(struct agent *a, const json_t *order);
/*
 * After each look at who can acknowledge commits: @text names one that is no member's standby, or is
 * empty. The answer promises no copy from then on, until the unknown client has stayed away for a while.
 */
void sync_see_unknown_client(struct agent *a, const char *text);
/* Begins the job if it is due, and no step is in the way. */
void sync_look(struct agent *a);
/* Makes it due, also if it is running: what it looks at has changed. */
void sync_hurry(struct agent *a);
/* The step has opened the server, and commits may be waiting. An order that ends that wait need not await its end. */
void sync_admit(struct agent *a, struct step *s);
/* Ends it, because a step begins. */
void sync_yield(struct agent *a);
/* The server is gone. Its escape stays, because a failover is about its commits. */
void sync_forget(struct agent *a);
