/*
 * What the generic agent needs from each database. A database's module fills in one struct database, and
 * defines these types, which are opaque to the agent: server (its state), own_settings, details and findings
 * (a job's input and output), and notes (a step's state). A function that may be NULL says so.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "actions/agent/cluster.h"
#include "actions/agent/report/report.h"
#include "actions/agent/settings.h"
#include "actions/agent/step.h"
#include "actions/agent/task.h"
#include "actions/agent/watch.h"
#include "actions/agent/work.h"

struct environment;
struct service_ways;

enum role {
        ROLE_UNKNOWN, /* the server has not said it */
        ROLE_PRIMARY,
        ROLE_STANDBY,
};

/* How much of the database's log is safely on this node's disk. */
struct position {
        uint32_t timeline;
        uint64_t lsn;
        struct gtid_set gtids; /* of databases that name their transactions */
};

/* Where a commit is written. */
struct commit_log {
        char dir[PATH_SIZE];
        uint64_t file_size; /* bytes of one of its files: the space a server may need at once */
};

struct database {
        const char *name; /* the program is called failoverd-NAME */
        const struct settings_kind *settings;

        /* --- The agent begins and ends */

        /* makes a->server. Returns 0 or a negative errno; then done() comes, too */
        int (*init)(struct agent *a);
        void (*done)(struct agent *a); /* releases a->server, if it is there, and what is in it */
        void (*begin)(struct agent *a); /* this is the agent that acts from now on */
        void (*follow)(struct agent *a); /* the settings or the members have changed; or NULL */
        /* takes an "upgrade" message, with a request about a major upgrade; or NULL */
        void (*take_upgrade)(struct agent *a, const json_t *message);
        /* the agent is to end: calls agent_exit(), now or soon; or NULL */
        void (*leave)(struct agent *a);

        /* --- The server's processes (watch.h) */

        const struct cluster_signs *signs;
        /* Looks for signs of a server. Returns 0, or a negative errno if there are none. */
        int (*find)(const struct agent *a, struct sighting *ret);
        /* a server was found: forget all about the previous one */
        void (*appeared)(struct agent *a);
        void (*seen)(struct agent *a); /* it was looked at, and is still there; or NULL */
        void (*gone)(struct agent *a);

        /* --- How it is. None of these blocks: jobs and asynchronous connections do */

        /* starts a health check at each tick; its result goes to health_note(), now or later */
        void (*look)(struct agent *a);
        /* Asks the server for its state now, without waiting for the next tick; or NULL. */
        void (*refresh)(struct agent *a);
        /*
         * Whether what the agent knows of the server was asked before @since. False if it knows nothing. NULL
         * if refresh() is.
         */
        bool (*is_stale)(const struct agent *a, struct instant since);
        const struct task_rule *tasks; /* looked at after look(), in this order; or NULL */
        unsigned more_proofs; /* a bit for each kind after PROOF_PROMOTION that it gives */
        enum role (*role)(const struct agent *a);
        /* zero where that is not known */
        void (*position)(const struct agent *a, struct position *ret);
        /* the member from which a standby is receiving; false if there is none */
        bool (*find_upstream)(const struct agent *a, struct member *ret);
        /* what a step that takes too long waits for; or empty */
        const char *(*trouble)(const struct agent *a);
        /* whether @pid is a process of the server that recovers or writes a checkpoint; or NULL */
        bool (*does_long_work)(const struct agent *a, pid_t pid);
        /* Fills in what only the database knows. It may correct the rest. */
        void (*describe)(const struct agent *a, struct status *ret);
        /* adds members to the message that change only together with others; or NULL */
        void (*add_to_status)(const struct agent *a, json_t *status);
        /* whether a major upgrade has the files to itself, so that no task may run; or NULL */
        bool (*is_withheld)(const struct agent *a);

        /* --- Closing (hold/hold.h) */

        /* the signals for a fast shutdown and for an immediate one */
        int signals[CLOSE_KILL];
        /* Polled during a fast shutdown: whether to switch to an immediate one now; or NULL. */
        bool (*is_rest_needless)(struct agent *a);
        /* Whether to skip the fast shutdown, because it could damage the log or acknowledge too much; or NULL. */
        bool (*is_shutdown_unsafe)(const struct agent *a);

        /* --- Suspending (hold/hold.h) */

        /* The server's Unix socket; or NULL. */
        void (*socket_path)(const struct settings *s, char *ret, size_t size);

        /* --- Jobs (work.h) */

        size_t details_size, findings_size;
        /* variables of the programs that they run, NULL at the end; or NULL */
        const char *const *environment;
        /* adds what the database's own tools would give the server; or NULL */
        void (*add_variables)(const struct work *w, struct environment *e);
        /* names the distribution's unit for this server, if there is one; or NULL */
        const char *(*find_unit)(struct work *w);
        /* In the child, before each job; @s is its own copy of the settings; or NULL. */
        void (*prepare)(struct work *w, struct settings *s);
        work_job *inspect; /* what is in the data directory of a server that is closed */
        /* the same, and makes sure that whoever starts it next gets no writable one */
        work_job *after_close;
        /* puts w->sync in force in the running server, see sync.h; or NULL */
        work_job *synchronize;
        /*
         * Stores the result of inspect or after_close; @found may be NULL. Returns whether the last shutdown
         * was clean.
         */
        bool (*inspected)(struct agent *a, const struct findings *found);

        /* --- What people ask for (advice.h) */

        work_job *grants; /* prints the statements that make our accounts; or NULL */
        work_job *preflight; /* tells what the service lacks here, and changes nothing; or NULL */
        work_job *verify; /* compares the data of the standbys with the master's; or NULL */
        /* takes our traces out of a removed service's files: as the primary if order.has_primary; or NULL */
        work_job *disown;
        work_job *disconnect_standbys; /* those that live come back by themselves; or NULL */
        work_job *name_unit; /* calls advice_name_unit() if there is one; or NULL */

        /* --- Proofs (report/report.h) */

        /* See lending.h; or NULL. Returns 0, -EBUSY if the connection will soon be free, or -ENOTCONN. */
        int (*lend)(struct agent *a, struct loan *ret);
        void (*take_back)(struct agent *a, bool is_usable);
        /*
         * Called often on a new primary. Begins a test commit if none is under way. Returns whether one has completed
         * since commits.opened, or none is to be made. Or NULL.
         */
        bool (*try_commit)(struct agent *a);
        work_job *stamp; /* tells work_stamp() what the probes depend on, at little cost */
        /* Names a setting that lets commits be acknowledged before they are on disk, or leaves @ret empty. */
        int (*find_unflushed)(struct work *w, char ret[static TEXT_SIZE]);
        work_job *try_login; /* tests all logins that a standby of order.primary needs */
        /* Takes what try_login has found out besides, at the upstream. Or NULL. */
        void (*on_login)(struct agent *a, struct task *t, const struct work_result *result);
        /* Sets @ret[i] if member i of the settings streams from order.primary, or else from here. */
        int (*find_streaming)(struct work *w, bool *ret);

        const struct password_ways *passwords; /* for passwords_task */
        const struct protection_ways *protection;
        const struct service_ways *service; /* or NULL */
        /*
         * Sends the tail of the log (tail.h) to one standby, in a job, while no server runs here; or NULL. Returns 0,
         * or fails the job; the standby then gets the reason.
         */
        int (*send_tail)(struct work *w, const struct transfer *t);

        /* --- The disk (report/report.h) */

        const char *log_name; /* for people */
        const char *scratch_name; /* for the disk test: a file name that backups skip */
        const char *permanent_name; /* of one that the server never replaces; see mastership.h */
        /* in a child; false if there is no database */
        bool (*find_log)(const char *data_dir, struct commit_log *ret);

        /* --- Steps (step.h) */

        const struct step_kind *steps[FAILOVER_STEPS]; /* NULL: it does not know that one */
        size_t notes_size;
        /* Takes the arguments that only the database knows. Returns what is wrong with them, or NULL; or is NULL. */
        const char *(*take_args)(const struct agent *a, struct step *s, const json_t *args);
        /* The step has ended: cancels the queries and programs that its stages have left running; or NULL. */
        void (*end_step)(struct agent *a, struct step *s);
};
