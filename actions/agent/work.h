/*
 * Jobs do all that may block: files, programs and connections to other servers. Each is plain sequential code
 * in a forked child, so the event loop goes on enforcing the hold, and can kill the job at any moment. A job
 * sees the agent's state as of the fork and cannot change it. It returns its results through shared memory.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "actions/agent/jobs/transfer.h"
#include "actions/agent/settings.h"
#include "actions/agent/sync.h"
#include "actions/agent/terms.h"
#include "election/base/status/proofs.h"
#include "election/base/time.h"
#include "election/base/try.h"
#include "system/process.h"

struct agent;
struct database;
struct details; /* the database's own part of an order, and of a result */
struct findings;
struct memory_guard;
struct protection;
struct task;

/* An idle connection of the agent, which a job may use in place of its first local login. */
struct loan {
        void *connection; /* of the database's library; or NULL */
        int fd;
};

/* What a job is to do, fixed when it starts. */
struct work_order {
        uint64_t epoch;
        struct instant deadline;
        bool is_repair; /* a rejoin, which no operator has asked for */
        bool is_forced; /* a switchover that the operator wants even at the price of an outage */
        bool is_for_stop; /* failoverd is stopping, and does not wait for the clients' work */
        bool has_primary;
        struct member primary;
        bool is_upstream; /* the server here replicates from it; only credentials_probe says so */
        char secret[SECRET_SIZE]; /* of an offer of the log's tail; or empty */
        const struct protection *protection; /* for its tasks, and so are the next two */
        bool is_master, may_set_password;
        pid_t server; /* for environment_task and service_apply_task */
        const json_t *on_trial; /* a version of the service's settings */
        const struct details *details; /* or NULL */
        struct loan loan;
        bool is_routine; /* the task's last run found nothing wrong, and nothing has changed since */
        struct task *task; /* the task that this job is a run of, or NULL */
};

/* What has become of it. */
struct work_result {
        bool ok;
        bool diverged; /* this server's history is not part of the primary's */
        char error[TEXT_SIZE];
        const struct findings *found; /* all zero if the job was cut off */
        struct sync_found sync;
        struct proof proofs[PROOF_KINDS]; /* of a probe */
        uint32_t stamp;
        char unflushed[TEXT_SIZE];
        struct protection_found protection;
        struct task *task; /* as in the order */
};

/* The child's side. */
struct work {
        const struct database *database;
        const struct settings *settings; /* as they are here and now */
        /* variables of the programs that it runs, NULL at the end; or NULL */
        const char *const *environment;
        const char *preload; /* a library for the server of work_launch(); or NULL */
        const char *passfile; /* the only one to log in with; NULL: see passwords_find() */
        /* The current ones, once they have passed their trial; or NULL. */
        const json_t *service_settings;
        uint64_t service_revision; /* of those */
        struct memory_guard *guard; /* during memory_guard_run() */
        bool runs_command; /* during work_run_command() */
        struct work_order order;
        const struct sync_wanted *sync;
        struct sync_found sync_found;
        bool diverged;
        char error[TEXT_SIZE];
        struct findings *found;
        bool is_server_full; /* the last login failed for lack of a free connection */
        bool is_unanswered; /* or because no server answered */
        uint32_t stamp; /* see work_stamp() */
        char unflushed[TEXT_SIZE]; /* see report/unflushed.h */
        struct protection_found protection;
        struct proof *proofs; /* PROOF_KINDS of them */
        void (*on_output)(const char *bytes); /* what a program says, as it comes; or NULL */
};

/* Returns 0, or a negative errno if it has failed. */
typedef int work_job(struct work *w);

/*
 * Starts @job with @order in a child. @on_done gets its result once; a child that ends without one
 * gives a failed one. Returns 0 or a negative errno.
 */
int agent_work(struct agent *a, work_job *job, const struct work_order *order, usec_t timeout,
               void (*on_done)(struct agent *a, const struct work_result *result),
               struct process **ret);

/* --- For jobs */

/* Notes why the job fails. Returns -EIO, so that it can be returned. */
int work_fail(struct work *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The same with the words of a negative errno behind it; returns @error. */
int work_fail_errno(struct work *w, int error, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* The result of a probe: with a negative @r it has failed for the noted reason, otherwise @text is shown. */
void work_prove(struct work *w, enum proof_kind kind, int r, const char *text);

/* Adds to a checksum of what the probes depend on. If it differs from that of the task's last run, they all run. */
void work_stamp(struct work *w, const char *text);
void work_stamp_file(struct work *w, const char *path);

/* Tells the operator. @level is info, warning, error, or progress for what is true for a moment only. */
void work_log(const char *level, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Sends a @message of the agent protocol, and releases it. */
void work_tell_executor(json_t *message);

/* Name and path of a file in the data directory, or in the agent's own. */
void work_path(const struct work *w, const char *name, char ret[static PATH_SIZE]);
void work_state_path(const struct work *w, const char *name, char ret[static PATH_SIZE]);

/* A string that lasts until the job's process ends. Not for a polling loop, or for the agent's own process. */
const char *work_text(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The paths of work_path() and work_state_path() as such strings. */
const char *work_file(const struct work *w, const char *name);
const char *work_state_file(const struct work *w, const char *name);

/* As file_read() and the others of system/files.h, but an error fails the job. New files are private. */
int work_read(struct work *w, const char *path, char **ret);
int work_write(struct work *w, const char *path, const char *text);
int work_touch(struct work *w, const char *path);
int work_remove(struct work *w, const char *path);
/* As work_read(), but a missing file counts as empty. */
int work_read_or_empty(struct work *w, const char *path, char **ret);

/* Sleeps until something may have changed. Returns false when the deadline has passed. */
bool work_wait(const struct work *w);

/*
 * Runs @program of bin_dir with @args (NULL at the end), @input on its standard input if not NULL,
 * and waits. Returns 0 if it succeeded; else the job is failed with what it complained about. The
 * output (bounded) of a program that was started, failed or not, goes to @ret_output unless that
 * is NULL; free() it.
 */
int work_run(struct work *w, const char *program, const char *const *args, const char *input,
             char **ret_output);

/* As work_run(), with any program by its absolute path. */
int work_run_path(struct work *w, const char *path, const char *const *args, const char *input,
                  char **ret_output);

/* The same for a command of the administrator. Like the server's program, it gets the server's environment. */
int work_run_command(struct work *w, const char *path, const char *const *args, char **ret_output);

/*
 * Starts a program by its absolute path with @fds as its standard input, output and errors, and does not wait: @ret is
 * a child of this job, and dies with it. Returns 0, or fails the job.
 */
int work_begin_program(struct work *w, const char *path, const char *const *args,
                       const int fds[static 3], pid_t *ret);

/*
 * Starts the server, which goes on without us: @argv begins with an absolute path, and ends with NULL;
 * what it writes goes to @fd_output. Its process id is in @ret: until it has ended it is a child of this job. Returns 0,
 * or fails the job.
 */
int work_launch(struct work *w, const char *const *argv, int fd_output, pid_t *ret);

/* --- lasting.c */

/*
 * Runs a @part of a step's job that would leave no usable database if it were cut off. It outlasts the
 * agent; the job then ends with it, and the steps of the next agent wait for that.
 */
int lasting_run(struct work *w, int (*part)(struct work *w, void *userdata), void *userdata);

/* The job that is in such a part, or 0. */
pid_t lasting_find(const struct settings *s);

/* --- systemd; jobs/work-unit.c */

bool work_can_show_units(void);
/* See units_get_setting(). @unit may lack ".service". Returns 0, or fails the job. */
int work_ask_unit(struct work *w, const char *unit, const char *property, json_t **ret);
/* The same as one string, with spaces between the values; free() it. */
int work_show_unit(struct work *w, const char *unit, const char *property, char **ret);
/* The unit in whose place failoverd starts the server, or NULL. */
const char *work_unit_of_server(const struct work *w);
