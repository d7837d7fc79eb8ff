/* What PostgreSQL's agent does by itself, between steps. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/session.h"
#include "election/base/buffer.h"

/* --- round.c: Questions that have time. */

struct question {
        const char *before;
        void (*put)(struct buffer *b,
                    const struct settings *s); /* appends SQL after @before; or NULL */
        const char *after; /* the end of the SQL, or NULL */
        const char *trouble; /* how a failure is told */
        bool is_for_standby; /* a primary is not asked */
        bool hurries; /* if the answer has rows, the next round begins after a second */
        void (*take)(struct agent *a, const PGresult *result); /* NULL: the result is not needed */
};

struct round {
        struct instant again; /* not begun before */
        bool is_due; /* it begins as soon as the connection is free */
        unsigned next; /* the index of the running or next question */
};

extern const struct task_kind round_task;
/* The connection of the probes is there. */
void round_ready(struct agent *a);

/* --- access.c: Who gets into the server, and what for. */

struct access {
        /* pg_hba.conf, the privileges or our choice of database may be out of date */
        bool is_wanted;
        char error[TEXT_SIZE]; /* of the last time */
};

/* Repairs pg_hba.conf and the privileges when that is needed. */
extern const struct task_kind access_task;
/* Whether replication_user may do what it has to, and where. */
extern const struct question access_rights;
/* Why the server refuses our sessions, also while others go on that were there before; or empty. */
const char *access_trouble(const struct agent *a);

/* --- archive.c: WAL of a former primary that the archive lacks. */

struct archive {
        bool is_kept; /* pg_wal has no such WAL left */
        bool is_drained; /* all that was saved so far is archived, which was not logged yet */
        bool lacks_space; /* the last try to save it has failed */
        unsigned n_looks; /* at this server */
        unsigned n_failed; /* in a row */
        struct instant retry_at; /* of a command that has failed */
        bool only_looks; /* the job began before @retry_at, so it runs no command */
        char warning[TEXT_SIZE]; /* what an operator should know of it, or empty */
};

/* Whether a primary's archiving is stuck. */
extern const struct question archive_late;
/* Takes that WAL away from a standby. Reset it when the server becomes the primary. */
extern const struct task_kind archive_keep_task;
/* Hands it over to the archive. */
extern const struct task_kind archive_task;

/* --- cancels.c: Commits whose wait for a standby a client has cancelled. */

struct cancels {
        struct event *written; /* of an inotify instance; or NULL */
        int watch; /* of the log, in that instance */
        bool is_current; /* the log has not changed since the last run began */
        pid_t server; /* at that time */
        enum role role;
};

extern const struct task_kind cancels_task;
void cancels_done(struct agent *a);

/* --- crash.c: Where the WAL of a crashed primary ends. */

struct crash {
        char system_id[24];
        uint32_t timeline; /* 0: the last server was no primary */
        uint64_t lsn; /* its last reported position */
        uint64_t end; /* 0: not known */
        uint64_t redo; /* where the recovery begins */
        uint32_t segment_size;
        bool is_read;
        bool is_of_hang; /* the server was still there then */
};

extern const struct task_kind crash_task;

/* The server has said that it is the primary. */
void crash_note_primary(struct agent *a);
/* Whether the primary hangs, so that its last answer is out of date. */
bool crash_is_silent(const struct agent *a);
/* Looks for the end, once, when a server that was the primary recovers or hangs. */
void crash_look(struct agent *a);
/* Notes how far that recovery has come. */
void crash_measure(struct agent *a);
/* The server is a standby, or its data were replaced. */
void crash_forget(struct agent *a);

/* --- fitness.c: Whether this standby could take over. */

struct fitness {
        bool was_paused;
        bool is_short; /* a limit is too low for replay, so it cannot be promoted */
        unsigned restarts; /* with raised settings, without success */
        char upstream[NAME_SIZE]; /* with whom it was compared */
        char text[TEXT_SIZE]; /* what speaks against it, or empty */
};

extern const struct task_kind fitness_task;

/* --- guard.c: Keeping others from starting a writable server. */

struct guard {
        struct process *worker; /* waits until the file can stand, and writes it */
        bool waits_for_removal; /* the worker waits for a promotion to remove the old file */
        bool is_leaving; /* the agent exits when that worker ends or is cancelled */
        struct process *notes; /* runs work_guard_notes(); no step waits for it */
        struct instant again; /* not before */
};

/* Puts the guard of a running primary in its place if it is missing. */
void guard_look(struct agent *a);
/* The server is about to remove the file, in a promotion: it comes back as soon as that has happened. */
void guard_begin(struct agent *a);
/* Whether the guard is in place, or the failure to write it has been logged. */
bool guard_is_settled(struct agent *a);
/*
 * Replaces the guard's link by a plain file, and exits. The next agent may be of an earlier version, which
 * cannot handle the link.
 */
void guard_leave(struct agent *a);
/* The server is gone. */
void guard_end(struct agent *a);

/* --- latch.c: Holds up a master's server that others restart, so that it keeps its unlogged tables. */

enum latch_state {
        LATCH_OPEN,
        LATCH_SET, /* the next start will be held up */
        LATCH_INSPECTS, /* a start is held up, and a job looks at its data */
        LATCH_AWAITS_STEP, /* it has unlogged tables, and may go on as the primary */
};

struct latch {
        enum latch_state state;
        int fd; /* has the lease, unless LATCH_OPEN */
        uint64_t epoch; /* of the hold under which it was set */
        pid_t tried_for; /* the last primary for which a lease was requested */
        pid_t pid; /* the postmaster that is held up, */
        struct instant until; /* at most so long */
        struct process *worker;
        struct event *signal; /* by which the kernel tells of a start */
};

void latch_init(struct agent *a);
void latch_done(struct agent *a);
void latch_look(struct agent *a);
bool latch_awaits_step(const struct agent *a);
/* Whether a server is held up, and it is not known yet how it is to go on. */
bool latch_inspects(struct agent *a);
/* Lets a server that is held up go on. Returns whether it does so as the primary, without the guard. */
bool latch_admit_primary(struct agent *a, struct step *s);

/* --- unlogged.c: The unlogged tables of the primary, which no standby has. */

enum unlogged_phase { UNLOGGED_NO_LOOK, UNLOGGED_RUNNING, UNLOGGED_STOPPING, UNLOGGED_STOPPED };

struct unlogged {
        char names[FACT_TEXT_SIZE];
        uint32_t digest; /* of the files that they are the names for; or 0 */
        enum unlogged_phase looking,
                looked; /* of the server, at the last run and the last result */
        uint64_t lsn; /* at the last run */
        uint64_t checkpoint; /* of a stopped primary that still has their rows; or 0 */
        bool was_resumed; /* and has not run since: a second try would keep the standbys waiting */
};

extern const struct task_kind unlogged_task;

void unlogged_take(struct agent *a, const struct unlogged_findings *found);
void unlogged_describe(const struct agent *a, struct status *ret);
/* The stopped server is about to be started as the primary. Returns its checkpoint, or 0 if it cannot be. */
uint64_t unlogged_resume(struct agent *a);

/* --- idle-slots.c: Slots that do harm, or are of no use any more. */

enum { IDLE_SLOTS_MAX = 32 };

enum slot_harm { HARM_INVALID, HARM_WAL, HARM_VACUUM, HARMS };

/* A slot without a reader, that holds back the removal of rows. */
struct idle_slot {
        uint32_t key; /* a checksum of its name and its horizons */
        struct instant since;
};

struct idle_slots {
        struct idle_slot list[IDLE_SLOTS_MAX];
        size_t n;
        char warnings[HARMS][TEXT_SIZE]; /* or empty */
};

extern const struct question slots_idle;

/* --- log.c: Keeps the server's log in the state directory small. */

extern const struct task_kind log_task;

/* --- logical.c */

/* Logical replication slots with failover = true, from PostgreSQL 17 on: kept ready on the standbys. */

struct logical {
        struct instant known_until; /* @n_ready expires then */
        bool was_standby;
        uint32_t streamer; /* the receiver at the last look */
        unsigned n_ready; /* slots from which subscribers could go on if this standby took over */
        unsigned n_own; /* the failover slots of this primary */
        /* the hold's deadline at the last look, and when it last moved */
        struct instant demote_at, renewed;
        char warning[TEXT_SIZE]; /* why another one is not ready, or empty */
};

extern const struct task_kind logical_task;

/* --- pause.c: The delay of a standby and the pause of its replay, as things to remember (work-pause.c). */

struct pause_sight {
        bool is_taken;
        bool in_recovery;
        bool is_paused;
        usec_t delay;
};

struct pause {
        struct pause_sight begun; /* what the last job was told, */
        struct pause_sight done; /* and the last one that has succeeded */
        bool is_held; /* somebody has paused this delayed standby */
};

extern const struct task_kind pause_task;

/* --- preview.c: Requests about a major upgrade. */

struct previewing {
        struct upgrade_request request;
        json_t *answer; /* the final one; or NULL */
        bool is_running; /* the job works on @request, and does not only tidy up */
        bool is_untidy; /* something may be left to remove */
        bool has_told_of_wait;
};

extern const struct task_kind preview_task;

/* An "upgrade" message. */
void preview_take(struct agent *a, const json_t *message);
void preview_begin(struct agent *a);
void preview_done(struct agent *a);

/* --- proofs.c: The probes of a PostgreSQL server; see actions/agent/report/report.h. */

extern const struct task_kind commit_probe, server_probe;

/* See database.try_commit. */
bool commit_probe_try(struct agent *a);
/* Judges a standby's receiver and replay by the answer that has just come. */
void standby_look(struct agent *a);

/* --- recovery.c: What recovery does, and waits for. */

struct recovery {
        struct instant since; /* when tracking began; NEVER: there is no recovery to track */
        struct instant looked;
        char segment[32]; /* of WAL where it is */
        pid_t process; /* that replays; 0: there is none yet */
        pid_t command; /* restore_command, if that runs */
        struct instant command_since;
        char text[TEXT_SIZE];
        char told[TEXT_SIZE];
        struct instant tell_at; /* the next line for the journal */
        struct instant wake_at; /* during a promotion: see recovery_wake() */
        usec_t wake_pause;
};

/* Looks at a server that starts or is promoted, a few times a second however often it is called. */
void recovery_look(struct agent *a);
void recovery_begin_promotion(struct agent *a);
/* Keeps a promotion from sleeping. Call it often. */
void recovery_wake(struct agent *a);
bool recovery_does_long_work(const struct agent *a, pid_t pid);
/* Whether the recovery has made no progress for so long that it must be waiting for something. */
bool recovery_stands_still(const struct agent *a);
/* Whether it stands still with nothing to wait for but its primary. */
bool recovery_waits_for_wal(const struct agent *a);
/* Whether restore_command has run for so long that nothing more is expected of it. */
bool recovery_hangs_in_command(const struct agent *a);
/* What a server that does not answer yet, or a promotion, is doing; empty if neither is the case. */
const char *recovery_trouble(const struct agent *a);
/* The server is gone. */
void recovery_forget(struct agent *a);

/* --- service.c */

extern const struct service_ways postgres_service;

/* --- slots.c: Replication slots. */

extern const struct question slots_of_members, slots_of_nobody, senders_of_nobody;

/* --- spare-wal.c: Recycled WAL files that a promotion has set aside. */

extern const struct task_kind spare_wal_task;

void spare_wal_delete_soon(struct agent *a);

/* --- unit.c: The distribution's unit for this database. */

struct unit {
        char name[2 * NAME_SIZE]; /* without ".service"; or empty */
};

extern const struct task_kind unit_task; /* finds the name */
extern const struct task_kind starters_task; /* looks for others that would start the server */

/* The server was found, or is gone. */
void unit_look(struct agent *a);
/* The agent exits, so the unit may start the server again. */
void unit_leave(struct agent *a);

/* --- user-slots.c: The slots that users have created. */

/* Two columns of each health check. Slots have the field "failover" from PostgreSQL 17 on. */
#define USER_SLOTS_SQL                                                                                 \
        "(SELECT hashtext(string_agg(concat(slot_name, active), ' ')) FROM pg_get_replication_slots()" \
        " WHERE " WORK_IS_USER_SLOT_SQL ") AS physical_slots,"                                         \
        " EXISTS (SELECT FROM pg_get_replication_slots() WHERE slot_name !~ '" WORK_LIMITED_SLOTS      \
        "') AS has_user_slots,"                                                                        \
        " (SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_get_replication_slots() s"    \
        " WHERE slot_type = 'logical' AND NOT temporary AND NOT (active AND pg_is_in_recovery())"      \
        " AND NOT to_jsonb(s) @> '{\"failover\": true}') AS local_slots"

struct user_slots {
        char digest[16]; /* of the physical ones and their use; empty: there are none */
        char digest_of_run[16];
        bool was_standby; /* at that run */
        char local
                [FACT_TEXT_SIZE]; /* logical slots that a failover would lose, or that nobody reads on a standby */
        char warning[TEXT_SIZE];
        bool has_any; /* of any kind */
        bool had_any_at_limit; /* at the last run of slot_limit_task */
        char limit_warning[TEXT_SIZE];
};

extern const struct task_kind user_slots_task, slot_limit_task;

/* Takes the columns of USER_SLOTS_SQL. */
void user_slots_take(struct agent *a, const char *digest, bool has_any, const char *local);

/* --- aftermath.c: The work after a major upgrade. */

struct aftermath {
        bool needs_statistics, needs_stanza;
        unsigned version_left; /* whose files are still there; or 0 */
        char statistics_trouble[TEXT_SIZE], stanza_trouble[TEXT_SIZE], backup_trouble[TEXT_SIZE];
};

extern const struct task_kind statistics_task, stanza_task, remains_task;

/* Looks at what the state directory says is due. */
void aftermath_read(struct agent *a);
/* Whether the physical slots have yet to be created again. */
bool aftermath_has_slots(const struct agent *a);
void aftermath_describe(const struct agent *a, struct status *s);

/* --- upstream.c: What the leader of a standby cluster knows of its upstream. */

struct upstream {
        char trouble[TEXT_SIZE]; /* what the last check has found, or empty */
        char rival[TEXT_SIZE]; /* a warning that the former upstream is a primary too, or empty */
        bool may_have_changed; /* in our settings, since the server was pointed there */
};

extern const struct task_kind upstream_task, depose_task;

/* Why a leader does not follow its upstream, or that a former upstream is a primary too; or empty. */
const char *upstream_trouble(const struct agent *a);

/* --- table.c: When each task may run. */

extern const struct task_rule postgres_tasks[];
