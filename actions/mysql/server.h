/* The MariaDB server, as its agent knows it. struct server puts the parts together, and hangs in struct agent. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/base/session.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/tasks/tasks.h"
#include "system/loop.h"

/* What the server last reported, kept for when it is down. */
struct last_seen {
        char system_id[24];
        uint32_t timeline;
        struct gtid_set gtids;
        uint64_t lsn;
        unsigned version;
        struct delayed delayed;
};

/* What only this agent knows. */
struct server {
        struct session *watching; /* of the health check */
        struct loop_timer retry; /* its next try to connect to a server that starts */
        struct view view;
        struct pulse pulse;
        struct login login;
        struct probe probe;
        struct links links;
        struct veto veto;
        struct blocked_commits blocked_commits;
        struct log_filter log_filter;
        struct filtered filtered;
        struct errant errant;
        struct silence silence;
        uint32_t good_files; /* see struct findings */
        bool is_quiet; /* it has ended all writing in good order */
        struct last_seen last;
        struct delayed noted; /* as saved in the state directory */
        char log_index[PATH_SIZE]; /* the files of its binary log, as last heard of */
        struct findings directory; /* of a server that is closed */
        /* writes have stopped and the logs are on disk, so a kill is as good as a clean shutdown */
        bool is_flushed;
        struct gtid_set flushed; /* all that it has then */
        struct gtid_set tail; /* fetched from the old master, for a promotion to apply */
        bool is_settled; /* work_settle() has succeeded since it became the master */
        bool differs; /* see struct findings */
        bool knows_difference; /* since the server was found; before that, @differs says nothing */
        char package_warning[TEXT_SIZE]; /* see struct findings */
        bool had_drift; /* the last comparison of settings has found a difference */
        char drift_warning[TEXT_SIZE];
        char pending_restart[TEXT_SIZE]; /* the service's settings that wait for one */
        char settle_warning[TEXT_SIZE];
        char privileged_warning[TEXT_SIZE];
        unsigned hazards; /* of a master, see struct findings */
        struct hazard_texts hazard_texts;
        char hazard[TEXT_SIZE];
        char applier_warning[TEXT_SIZE]; /* why a standby does not apply what comes */
        /* why it could not be promoted; until its applier runs again */
        char apply_error[TEXT_SIZE];
        uint64_t applied; /* transactions applied, as of applied_at */
        struct instant applied_at; /* when it last went on, or had nothing to do */
};

/* For the table in mysql.c; describe.c */
enum role server_role(const struct agent *a);
void server_position(const struct agent *a, struct position *ret);
const char *server_trouble(const struct agent *a);
bool server_find_upstream(const struct agent *a, struct member *ret);
const char *server_applier_trouble(const struct agent *a); /* or empty */
/* The `watch` of a task that is calm only while nothing is written. */
void server_watch_writes(struct agent *a, struct task *t);
void server_describe(const struct agent *a, struct status *ret);

extern const struct database mysql;
