/* The jobs that only PostgreSQL's agent has: what they are told, and what they find out. */
#pragma once

#include <libpq-fe.h>
#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/jobs/environment.h"
#include "actions/agent/work.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/own-settings.h"
#include "election/base/status/facts.h"

/* The primary at the last test commit. As long as this stays the same, it is idle. */
struct idle_mark {
        char next_xid[24];
        char conditions[40]; /* a hash of its settings and standbys; empty: there was no commit */
};

/* After a change on the primary, the test commit locks this row of pg_am. Standbys see that, and probe at once. */
#define WORK_CHANGE_ROW "btree"
#define WORK_WOULD_NOT_START "the server would not start: "
#define WORK_REPLAY_PAUSED "replay is paused: SELECT pg_wal_replay_resume()"

/* Why a job has failed, which decides the next remedy. */
enum work_cause {
        CAUSE_ANY,
        CAUSE_HERE, /* not the data, so a clone would not start either */
        CAUSE_REWIND, /* pg_rewind, before it changed anything */
        CAUSE_COPY, /* a copy that had begun */
};

/* Of a major upgrade. A node runs its share of them in this order. */
enum upgrade_phase {
        UPGRADE_NONE,
        UPGRADE_READY,
        UPGRADE_STOP,
        UPGRADE_SETTLE,
        UPGRADE_CONVERT,
        UPGRADE_LINK,
        UPGRADE_CONCLUDE,
        UPGRADE_PHASES,
};

/* The arguments of the step "upgrade". The others are order.is_forced and order.primary. */
struct upgrade_order {
        enum upgrade_phase phase;
        uint64_t id;
        unsigned from, to; /* major versions; not for UPGRADE_CONCLUDE */
        /* For UPGRADE_SETTLE and UPGRADE_LINK: the old master's last checkpoint, and its database. */
        uint64_t checkpoint;
        uint32_t timeline;
        char system_id[24];
        /* For UPGRADE_CONCLUDE. */
        unsigned in_force; /* the service's major version */
        bool is_committed;
        bool is_linked; /* this node's new data directory counts */
};

/* What failoverctl asks about a major upgrade; see tasks/preview.c. */
enum request_action {
        REQUEST_NONE, /* only remove what was cut off */
        REQUEST_WITHDRAWN, /* and a prepared cluster */
        REQUEST_CHECK,
        REQUEST_PREPARE,
        REQUEST_MEASURE,
        REQUEST_REMOVE,
};

struct upgrade_request {
        uint64_t id; /* 0: there is none */
        enum request_action action;
        unsigned to;
        bool is_forced; /* logical slots may be lost */
};

enum { PREVIEW_ANSWER_SIZE = 16000 };
/* In the state directory, for as long as a request may have left something on the data's disk. */
#define PREVIEW_NOTE_FILE "upgrade-preview"

struct details {
        uint32_t timeline; /* where this server is, if it runs */
        uint64_t lsn;
        uint64_t received; /* where the WAL of a frozen standby ends, */
        char system_id[24]; /* and of which database it is */
        bool stuck; /* it has not replayed anything for a while */
        bool rewind; /* with @clone: the repairs that a rejoin may use */
        bool clone;
        bool copy; /* a copy is asked for, needed or not */
        bool from_primary; /* and not by clone_command */
        bool was_streaming; /* before the server was closed for an operator's clone */
        bool takes_backup; /* the copy that is to take the place is from clone_command */
        bool clone_now; /* a rewind did not help */
        bool may_recover; /* a server that was not shut down cleanly may be started again for a rewind */
        struct instant copy_at; /* no automatic clone begins before */
        unsigned n_rewinds; /* that have failed in a row */
        bool force; /* the data did not stream as they were, so at least rewind */
        bool adopt; /* bootstrap takes what is there */
        bool may_restart; /* and may restart the server for it */
        bool may_be_standby; /* and may take a standby */
        bool has_just_run; /* as the primary, until bootstrap shut it down */
        /* the checkpoint of a stopped database that is to start as the primary; or 0 */
        uint64_t adopted_at;
        uint32_t named; /* the digest of the unlogged tables whose names are known */
        bool in_standby_cluster; /* order.primary is its leader, and a standby itself */
        bool is_stale; /* the data may only seem to be part of order.primary's history */
        bool running; /* the server runs */
        bool promoting; /* and becomes the primary now */
        bool to_target; /* a restored backup is started, and pauses at its recovery target */
        bool without_archive; /* a standby is started that asks no archive for WAL */
        bool only_looks; /* no archive_command is run, and no server started */
        usec_t since_renewal; /* of the hold */
        bool is_paused; /* the replay of a delayed standby is paused */
        bool ends_pause; /* a running replay was resumed on purpose, so do not pause it again */
        bool tells_of_change; /* see WORK_CHANGE_ROW */
        char segment[32]; /* of WAL, at which a recovery stands; or empty */
        char target[NAME_SIZE]; /* of a switchover; or empty */
        struct idle_mark idle;
        struct upgrade_request request;
        struct upgrade_order upgrade;
};

struct logical_findings {
        bool is_possible; /* by the primary's wal_level */
        bool is_in_use; /* the primary has failover slots */
        bool needs_reload;
        unsigned n_own; /* failover slots of a primary */
        unsigned n_ready;
};

struct unlogged_findings {
        bool is_known; /* otherwise the rest says nothing */
        bool is_named; /* the server has been asked */
        uint32_t digest; /* of the names of their files; 0: there are none */
        char names[FACT_TEXT_SIZE];
        usec_t took; /* to list the files */
};

struct findings {
        enum work_cause cause;
        bool wal_is_gone; /* the primary has not kept what this server needs next */
        bool cloned; /* the data directory is new, and the old one is kept beside it */
        bool from_backup; /* clone_command has made it */
        bool is_incomplete; /* it lacks a database */
        bool must_recover; /* see details.may_recover */
        bool is_held; /* the pause of a delayed standby will outlast a restart */
        /* the standby cannot replay on, because settings are lower than its primary's */
        bool limits_low;
        bool wal_waits; /* WAL is left for a later run; this is no error */
        bool has_archived; /* at least one file */
        /* our file overrides a limit that somebody has changed and restarted the server for */
        bool limits_hidden;
        char doubt[TEXT_SIZE]; /* what speaks against a takeover by this server, or its rejoin */
        char pending_restart
                [TEXT_SIZE]; /* settings that have changed, and count from the next start */
        bool has_stale_overrides;
        bool has_rival; /* the former upstream is a primary too */
        bool is_unreachable; /* the job could not log in */
        bool is_reloaded; /* the server has read the service's settings */
        struct logical_findings logical;
        struct unlogged_findings unlogged;
        struct idle_mark idle;
        char log[PATH_SIZE]; /* the file that the server logs to, or empty */
        char unit[2 * NAME_SIZE]; /* the distribution's for it, without ".service"; or empty */
        char dbname[DBNAME_SIZE]; /* that our connections are to use here, or empty */
        bool has_target; /* a restored backup is to be recovered to a point, not to the end */
        bool absent; /* there is no data directory */
        bool needs_restart; /* the running server lacks settings that count from a start on */
        bool keeps_unlogged; /* it has unlogged tables, and may be started as the primary */
        bool has_control;
        struct controldata control;
        unsigned version; /* major version of the data directory */
        char answer[PREVIEW_ANSWER_SIZE]; /* to details->request, as JSON */
};

/* Runs at the start of each job. */
void jobs_prepare(struct work *w, struct settings *s);

/* Variables of the programs that they run. */
extern const char *const jobs_environment[];

/* What pg_ctl and Debian's pg_ctlcluster give a server. */
void jobs_add_variables(const struct work *w, struct environment *e);

/* The jobs. */
work_job work_inspect; /* what is in the data directory */
work_job work_after_close; /* standby.signal, and what the server left */
work_job work_after_shutdown; /* the same, but no signal before the first bootstrap */
work_job work_guard; /* puts standby.signal beside a running primary, as soon as that is safe */
work_job work_guard_plainly; /* the same by a file that is no link */
work_job work_guard_notes; /* prepares for a start by others, which gives a standby */
work_job work_start; /* starts the server as a standby */
work_job work_check_conf; /* whether a server would start with the files as they are now */
work_job work_check_restart; /* the same, and what only a running server can find in them */
work_job work_explain; /* fails with the reason why the server ended */
work_job work_find_end; /* where the WAL ends behind order.lsn, into control.recovery_end */
work_job work_find_unlogged; /* a primary's tables of that kind, and keeps_unlogged */
work_job work_restart; /* starts the server as the primary that it was */
work_job work_start_adopted; /* the same for a promotion, if it is still at details->adopted_at */
work_job work_preset_sync; /* writes the order of synchronous replication for a stopped server */
work_job work_recover; /* starts a restored backup that has a target */
work_job work_tell_recovered; /* tells where its recovery has paused */
work_job work_end_recovery; /* ends it there, without any client, and leaves a stopped primary */
work_job work_follow; /* points a running standby to order.primary */
work_job work_check_source; /* whether it could follow that one; makes its slot there */
work_job
        work_check_wal; /* whether that one has the WAL of details->segment, or of our redo point */
work_job work_lead; /* points it to the upstream of its standby cluster */
work_job work_count_promotion; /* notes in the new primary that it has left its upstream */
work_job work_depose; /* tells that upstream to stop, if it is a primary too */
work_job work_adopt_backup; /* prepares what is here to follow only the archive */
work_job work_prepare; /* for a shutdown: checkpoints, and the replay of details->target */
/* Its parts. They return 0, with the time that they have waited, or fail the job. */
int work_await_writers(struct work *w, PGconn *conn, usec_t *ret_took);
int work_await_target(struct work *w, PGconn *conn, usec_t *ret_took);
work_job work_set_spare_wal_aside; /* before a promotion; never fails */
work_job work_delete_spare_wal; /* what that has set aside */
work_job work_freeze; /* points it to nobody */
int work_send_tail(struct work *w, const struct transfer *t); /* see struct database */
work_job work_fetch_tail; /* writes the WAL that order.primary has behind details->received */
work_job work_synchronize; /* sets whom commits wait for */
/* For that job: acknowledges the commits after w->sync_found.lsn for a few seconds. */
int stand_in_run(struct work *w, pid_t checkpointer);
work_job work_fitness; /* whether a running standby could take over */
work_job work_probe_commit; /* PROOF_COMMIT */
work_job work_probe_server; /* PROOF_SETTINGS, and on a standby PROOF_PROMOTION */
work_job work_stamp_server; /* see struct database */
work_job work_try_login; /* at order.primary, as its standby */
int work_find_streaming(struct work *w, bool *ret); /* see struct database */
work_job work_limits; /* only whether its settings are enough */
work_job work_hidden_limits; /* whether a primary that others have started has what the files say */
work_job work_lost; /* tells which transactions the running standby has and order.primary has not */
work_job work_rejoin; /* makes a stopped server a startable standby of order.primary */
work_job work_check_clone; /* whether a copy can work; changes nothing */
work_job work_clone; /* the same by a copy, in these two parts: */
work_job work_clone_copy; /* changes nothing of the data here */
work_job work_clone_take;
work_job work_clone_abandon; /* removes what the first part has left, here and on the primary */
work_job work_compare_copy; /* whether the running copy has the databases of order.primary */
work_job work_tidy; /* puts the replaced data away, once the clone streams */
work_job work_find_any_unit; /* the distribution's unit for the database */
const char *jobs_unit_of_cluster(struct work *w); /* its name, or NULL */
work_job work_find_unit; /* the same, if the database is ours */
work_job work_name_unit; /* tells that to failoverctl */
/* The file that keeps @unit from starting; see tasks/unit.c. */
void work_unit_mark(const struct settings *s, const char *unit, char *ret, size_t size);
void work_preflight_starters(struct work *w);
work_job work_keep_unarchived; /* takes WAL that the archive lacks away from a standby */
work_job work_archive; /* archives it */
/* keeps service managers from starting the server by themselves; never fails */
work_job work_starters;
work_job work_return_to_starters; /* undoes that, and names the unit */
work_job work_disown;
work_job work_disconnect_standbys;
work_job work_access; /* repairs pg_hba.conf and the members' privileges */
work_job work_service_trial; /* whether a server would work with order.on_trial */
work_job work_service_apply; /* puts w->service_settings in force in the running server */
work_job work_preview; /* answers details->request */
work_job work_grants; /* prints the statements that make our roles */
work_job work_preflight; /* tells what the server lacks, and changes nothing */
work_job work_bootstrap;

extern const struct password_ways postgres_passwords;
extern const struct protection_ways postgres_protection;
