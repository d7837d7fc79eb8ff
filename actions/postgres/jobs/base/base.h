/* What all jobs build on: the data directory, and connections to this server and its primary. */
#pragma once

#include <libpq-fe.h>
#include <stdint.h>
#include <sys/shm.h>

#include "actions/agent/jobs/place.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/jobs.h"
#include "actions/postgres/own-settings.h"
#include "actions/postgres/refusal.h"
#include "election/base/cleanup.h"

/* Closes *@conn, unless it is a loan. */
void PQfinishp(PGconn **conn);
DEFINE_CLEANUP(PGresult *, PQclear)

/* --- work-files.c */

/* Jobs' common acts on a data directory: looking, marking as a standby, our configuration files. */

/* In each data directory that was bootstrapped or copied. */
#define WORK_REPLICATION_CONF "failoverd.replication.conf"
#define WORK_SHARED_CONF "failoverd.conf"
/* In WORK_REPLICATION_CONF, from the start of a restore until its database is adopted. */
#define WORK_RESTORE_NOTE "# A restore is in progress.\n"
/* Likewise, while the server is to follow the upstream of a standby cluster. */
#define WORK_LEADER_SETTING "failoverd.standby_leader"
/* By this slot a promoted standby cluster tells its former upstream to stop. */
#define WORK_DEPOSED_SLOT "deposed_by_standby_cluster"
/* The physical slots that follow the master; see jobs/slots/slots.h. */
#define WORK_IS_USER_SLOT_SQL                                                                      \
        "slot_type = 'physical' AND NOT temporary AND slot_name !~ '^(failoverd_|pg_conflict_detection$)'"
/* The names of slots that failoverd's limit on WAL may invalidate. All others, of any kind, are the users'. */
#define WORK_LIMITED_SLOTS                                                                         \
        "^(failoverd_|pg_basebackup_|pg_conflict_detection$|" WORK_DEPOSED_SLOT "$)"
/* In a data directory that has only this node's own files, after a major upgrade, and waits for a clone. */
#define WORK_SEED_MARK "failoverd.seed"
/* How configuration begins that belongs to one node alone. */
#define WORK_FILE_HEAD "# Written by failoverd"
/* In the state directory: a rewind of the data directory has begun and has not ended. */
#define WORK_REWIND_MARK "rewind-unfinished"
/* Likewise: the service was removed, so a database without our files is left as it is. */
#define WORK_DISOWNED_MARK "disowned"
/* Likewise: the data directory is a copy that has not streamed yet. */
#define WORK_COPY_MARK "copied"
/* Likewise: see struct marker. */
#define WORK_UPGRADE_MARK "upgrade"
/* Likewise: the checkpoint of a standby's data as a major upgrade has built them. */
#define WORK_LINKED_MARK "linked"
/* Likewise: the copy may lack databases, and is no standby until it was compared with the primary. */
#define WORK_UNCHECKED_MARK "unchecked"
/* Likewise: the target of the standby.signal link of a running primary. The second name is for better places. */
#define WORK_GUARD "closed"
#define WORK_GUARD_BESIDE ".failoverd-closed"
/* Likewise, so that a backup that is restored elsewhere does not wait for standbys. */
#define WORK_SYNC_CONF "sync.conf"
#define WORK_SYNC_PIN "keep-waiting"
#define WORK_SYNC_SETTING "synchronous_standby_names"
/* Likewise, so that no copy of the data has it: the settings that failover slots need. */
#define WORK_LOGICAL_CONF "failover-slots.conf"
/* Likewise: wal_retrieve_retry_interval, which a primary with subscriptions does without. */
#define WORK_RETRY_CONF "retry.conf"
/* Its last line on a standby. With the default of 60 s, a hung receiver would show only after 36 s. */
#define WORK_TIMEOUT_LINE "wal_receiver_timeout = '10s'\n"

/* Writes @text to @path if it says something else. A new file is as readable as the server's own. */
int work_write_if_new(struct work *w, const char *path, const char *text);

/* Reads version and control data of @dir into the result; a missing directory is marked absent. */
int work_look(struct work *w, const char *dir);

/*
 * Invalidates lock files whose pid is a zombie or has been reused. A new server would take their owner for
 * alive, and refuse to start. It deals with the pid of a process that does not exist by itself. Also waits, for a
 * limited time, until nothing is attached to a dead server's shared memory.
 */
void work_release_stale_locks(struct work *w);

/* Returns the id of the System V segment that the server of @pid_file has created, dead or alive, or -ENOENT. */
int postmaster_find_memory(const char *pid_file, struct shmid_ds *ret);

/* Makes the next start a standby's: writes standby.signal as a plain file, in place of a primary's link. */
int work_mark_standby(struct work *w, const char *dir);

/* Whether a primary ran here last, and has followed nobody since, whatever its control file says. */
bool work_is_guarded(struct work *w);

/*
 * Makes PostgreSQL refuse to start in the data directory, whoever tries. Fails, and undoes that, if a server
 * runs.
 */
int work_keep_servers_out(struct work *w);

/* Allows starts in @dir again, unless a rewind or the installation of a clone is unfinished. */
void work_let_servers_in(const struct work *w, const char *dir);

/* The postgresql.conf of the database in @dir, as includes_read() returns it. */
char *work_read_conf(const struct work *w, const char *dir);

/* Takes @names (NULL at the end) out of postgresql.auto.conf in @dir, which is read after our files, and logs them. */
int work_clean_auto_conf(struct work *w, const char *dir, const char *const *names);

/* Whether a server runs in the data directory that others than this job have started. */
bool work_finds_server(const struct work *w);

/*
 * Whether a standby may fetch WAL from the archive. A former primary must not until its history has been
 * compared: it could find the new primary's timeline there, and follow it on top of WAL that nobody else has.
 */
enum archive_use {
        ARCHIVE_AS_IT_WAS, /* keeps the present choice */
        ARCHIVE_OFF,
        ARCHIVE_ON,
};

/*
 * Writes this node's settings into @dir, with @primary (NULL for nobody) as the one to follow, and
 * takes recovery settings out of postgresql.auto.conf, which is read later. Refuses a restore that has a target.
 */
int work_write_replication_conf(struct work *w, const char *dir, const struct member *primary,
                                enum archive_use archive);

/* Writes this node's settings without any that concern recovery. */
int work_write_restore_conf(struct work *w);

/*
 * While a database changes hands, WORK_SYNC_PIN has the value of WORK_SYNC_SETTING for the times when the engine wants
 * commits to wait for nobody. The engine is not told, so it promises less than is true. Returns a new string, or NULL.
 */
char *work_read_pin(const struct work *w);
/* Writes WORK_SYNC_SETTING into WORK_SYNC_CONF, so that the server has that @value after its next reload. */
int work_write_sync_setting(struct work *w, const char *value);

/* Makes the server's configuration include ours at its end. */
int work_include_conf(struct work *w, const char *dir);
/* The same, but returns 1 if the lines were missing. */
int work_restore_includes(struct work *w, const char *dir);
/* The same for a configuration that may have come from another data directory, with lines that name that one. */
int work_renew_includes(struct work *w);
/* Puts @lines in their place, if they are still there. */
int work_replace_includes(struct work *w, const char *lines);

/* Whether we could add our lines to postgresql.conf and pg_hba.conf. Returns 0, or fails the job. */
int work_check_files(struct work *w);
/* The lines that failoverd sets for every primary here; free() them. */
char *work_plan_overrides(const struct work *w);

/* Before a bootstrap adds lines with "trust" to pg_hba.conf: warns or fails, by trust_members. */
int work_check_trust(struct work *w);

#define WORK_TLS_CONF "tls.conf" /* in the state directory */
/* Writes that file, and has the server's settings include it. */
int work_write_tls_conf(struct work *w, const char *text);

/* Whether sslmode forbids plain connections between the members. */
bool work_needs_tls(const struct settings *s);
/* @text, a pg_hba.conf, with the lines that let the members connect; free() it. */
char *work_hba_with_members(const struct settings *s, const char *text);

/* Puts the lines that let the members connect into @path, a pg_hba.conf: see hba_with_members(). */
int work_write_hba(struct work *w, const char *path);
/* The same where there are such lines already. Returns 1 if they were others, else 0 or a negative errno. */
int work_renew_hba(struct work *w, const char *path);
/* Puts them back, with a line for the agent's own user. Returns the same. */
int work_return_to_hba(struct work *w, const char *path);

/* Whom this server followed last. Returns 0, or -ENOENT. */
int work_read_upstream(struct work *w, struct member *ret);

/* A connection string to @primary as replication_user, under a name that no commit waits for; @dbname may be NULL. */
char *work_conninfo(const struct work *w, const struct member *primary, const char *dbname);
/* The same to the primary of the order, for pg_rewind and pg_basebackup. */
char *work_conninfo_for_program(const struct work *w, const char *dbname);

/* Appends the array of the other members' slot names as an SQL expression in parentheses. */
void work_put_slot_names(struct buffer *b, const struct settings *settings);
/* The name of this node's slot on @primary. Returns whether it uses one. */
bool work_slot_on(const struct work *w, const struct member *primary,
                  char ret[static SLOT_NAME_SIZE]);

/* --- work-connect.c */

/*
 * Blocking connections of jobs. They use the database `postgres`. Without it, they use the first that accepts
 * connections and is no template, or else template1. The primary's agent grants the members their rights
 * there.
 */

/* Its name, as an SQL expression. */
#define WORK_DATABASE_SQL                                                                                     \
        "coalesce((SELECT datname::text FROM pg_catalog.pg_database WHERE datallowconn AND NOT datistemplate" \
        " AND datconnlimit <> -2 AND datname ~ '^[ -~]+$' ORDER BY datname <> 'postgres', oid LIMIT 1), 'template1')"

/*
 * Connects to @dbname of the server that @conninfo, which names no database, leads to; @whom is that server in an
 * error. Returns 0, or fails the job, with the reason in @ret_refusal unless that is NULL.
 */
int work_connect(struct work *w, const char *whom, const char *conninfo, const char *dbname,
                 enum refusal *ret_refusal, PGconn **ret);

/* Connects to @dbname, or finds out which database is used instead, and changes @dbname to that. */
int work_connect_any(struct work *w, const char *whom, const char *conninfo,
                     char dbname[static DBNAME_SIZE], enum refusal *ret_refusal, PGconn **ret);

/* --- work-local.c */

/* Jobs' connections to the server that runs here, and what its settings are whether it runs or not. */

/*
 * Connects as the database's owner to @dbname, or with NULL to the one that our connections use. Messages are in
 * English, whatever the server speaks. Returns 0, or fails the job, with the reason in @ret_refusal unless NULL.
 */
int work_connect_locally(struct work *w, const char *dbname, enum refusal *ret_refusal,
                         PGconn **ret);

#define WORK_PROBE_NAME "failoverd probe" /* its application_name */

/* The same for the test commit, with the synchronous_commit that clients get. */
int work_connect_as_probe(struct work *w, PGconn **ret);

#define WORK_STAND_IN_NAME "failoverd stand-in" /* no member can have this name */

/* The same to a WAL sender. It is one of a database, so pg_hba.conf need not have a line for replication. */
int work_connect_as_stand_in(struct work *w, PGconn **ret);

/* The first value of what @sql gives, cut if it is long; empty if there is none. Returns 0, or fails the job. */
int work_ask(struct work *w, PGconn *conn, const char *sql, char ret[static TEXT_SIZE]);

/* What a setting is: of the server at @conn, or with NULL of the one that the files would make. free() it. */
int work_get_setting(struct work *w, PGconn *conn, const char *name, char **ret);

/* --- work-source.c: Jobs' connections to the primary: who it is, its history, our slot on it. */

/* What a primary says of itself. */
struct source {
        PGconn *replication;
        char system_id[24];
        bool is_other; /* its system id differs from that of the local data */
        unsigned version; /* major */
        uint32_t timeline;
        uint64_t flushed; /* the end of its WAL */
        bool has_new_slot; /* this job has made ours, so nobody uses it */
        struct history history;
};

/* Connects to order.primary for replication and asks for all of it. Release with source_done(). */
int source_open_any(struct work *w, struct source *ret);

/* Fails if @s is another database than the one here. */
int source_check_identity(struct work *w, const struct source *s);

/* source_open_any(), and then source_check_identity(). */
int source_open(struct work *w, struct source *ret);

/* Only logs in to order.primary for replication. Returns 0, or fails the job. */
int source_try_replication(struct work *w);
/* Asks the primary, in the database w->primary_dbname, for rows of @n_fields. Returns 0, or fails the job. */
int source_ask(struct work *w, const char *sql, int n_fields, PGresult **ret);

void source_done(struct source *s);

/*
 * Whether the primary still has the WAL that a server at @timeline and @lsn asks for; a doubt counts as yes. The
 * connection is of no use for anything else afterwards.
 */
bool source_has_wal(struct work *w, struct source *s, uint32_t timeline, uint64_t lsn);

/* An ordinary connection to order.primary, as replication_user. */
int source_connect(struct work *w, PGconn **ret);

/* Creates this node's slot on the primary if it is not there, or has lost its WAL. */
int source_make_slot(struct work *w, struct source *s);

/* The same, but an existing slot gives up the WAL that it has kept. */
int source_renew_slot(struct work *w, struct source *s);

/* Keeps the WAL that this node's slot keeps now, for as long as the returned connection lasts. NULL if it cannot. */
PGconn *source_hold_wal(struct work *w);

/* Drops this node's slot on the primary, once its reader is gone. */
int source_drop_slot(struct work *w, struct source *s);

/*
 * Waits until the primary has completed a checkpoint on its timeline: pg_rewind before 16 reads
 * the timeline from the control file, and would find the old one.
 */
int source_wait_for_checkpoint(struct work *w, const struct source *s);

/*
 * Makes the primary write a WAL record. A rewound server is consistent only once it has replayed up to the
 * primary's insert position. If that lies just after a page header, it takes the next record, which an idle
 * primary writes only every 15 s. A failure only costs that time.
 */
void source_nudge(struct work *w);

/*
 * Whether @s has less of its own timeline than a standby at @lsn. That happens only if it was restored from a
 * backup.
 */
bool source_is_behind(const struct source *s, uint32_t timeline, uint64_t lsn);

/*
 * Whether @s leads a standby cluster, and is behind a standby at @lsn only because it still waits for its
 * upstream.
 */
bool source_may_catch_up(const struct work *w, const struct source *s, uint32_t timeline,
                         uint64_t lsn);

/* How a server in @dir at @timeline and @lsn relates to the primary; its own history counts. */
enum ancestry source_compare(const struct source *s, const char *dir, uint32_t timeline,
                             uint64_t lsn);

/* --- includes.c: The administrator's settings. "postgres -C" cannot tell them where ours override them. */

#define INCLUDES_PATH "#included: " /* begins a line with the path of each file and directory */

/*
 * The text of @path, a postgresql.conf, with each included file in its place, except WORK_REPLICATION_CONF.
 * A file that cannot be read counts as empty. free() the result.
 */
char *includes_read(const char *path);
/* The same for pg_hba.conf and pg_ident.conf, with the files that "@" names. The lines that include stay. */
char *includes_read_rules(const char *path);

/* --- work-listen.c */

/* The value of listen_addresses for the database in @dir, whose own files say @theirs; NULL if that is "*". */
const char *work_listen_find(const struct work *w, const char *dir, const char *theirs);
/* Makes @list count in place of the administrator's files. NULL takes that back. */
int work_listen_note(struct work *w, const char *list);
/* Notes a "*" in our file before that is lost, and completes a list from ALTER SYSTEM, which wins over ours. */
int work_listen_keep(struct work *w, const char *dir);
/* listen_allow() for the list that the next server gets. */
int work_listen_allow(struct work *w);

/* --- passfile.c */

/* The password of the replication role: libpq itself reads the file, so that every line means what it means there. */

/*
 * Sets passfile to a private copy in the state directory if libpq would ignore the file because its group may read
 * it, or misread it because of how an editor has saved it. A file that everybody may read stays one that is ignored.
 */
void passfile_prepare(struct settings *s);

#define PASSFILE_MISSING                                                                           \
        "%s has no password: anyone who can connect from a member's address can copy the database; set passfile"

/* Why libpq ignores the whole file, and what to type; or "". */
void passfile_describe_flaw(const struct settings *s, char ret[static TEXT_SIZE]);

/* Reads nothing of the network. The password for a database of @m, or NULL; free() it. */
char *passfile_password(const struct settings *s, const struct member *m, const char *dbname);

/* libpq's "host" for @m, which the certificate and the password file must match. */
const char *passfile_host(const struct settings *s, const struct member *m);

/* --- work-parts.c */

/*
 * The "parts" of a data directory that lie elsewhere, behind symbolic links: tablespaces, and a pg_wal on its
 * own disk. A clone builds each beside the old one, and its links lead there until parts_settle() moves them
 * into place.
 */

enum { PARTS_MAX = 64 };

struct part {
        char name[NAME_SIZE]; /* of the tablespace; "pg_wal" */
        char dir[PATH_SIZE];
        uint64_t bytes; /* the clone's size there, as far as known */
        bool is_wal;
};

struct parts {
        struct part list[PARTS_MAX];
        size_t n;
        uint64_t bytes; /* of the rest, which is in the data directory */
};

/* Asks the primary for its tablespaces, and looks here for pg_wal. Fails the job where a copy could not write. */
int parts_find(struct work *w, struct parts *ret);

/* Removes what a copy that was never finished has left in them. Returns 0 or a negative errno. */
int parts_clear(const struct parts *parts);

/*
 * Moves the clone's parts into place, and points the old directory's links to the old parts. Can be repeated
 * after an interruption.
 */
int parts_settle(struct work *w, const struct place *p);

/*
 * Clears away the parts of @replaced, the predecessor of @dir. With @keep, tablespaces are kept where
 * possible. WAL never is, because its disk needs the space.
 */
void parts_put_away(struct work *w, const char *dir, const char *replaced, bool keep);

/*
 * pg_rewind works on all that is in a tablespace's directory, and the files that a major upgrade has left there are hard
 * links to today's tables. This moves them into a directory whose name ends with PARTS_RETIRED and their version. It can
 * be repeated after an interruption.
 */
#define PARTS_RETIRED ".failoverd-pg"
int parts_retire(struct work *w);

/* --- work-timeline.c */

/*
 * Remembers the timeline that this server wrote as a primary. Two nodes that are promoted in turn from the
 * same position choose the same timeline number and write the same history file, although their WAL differs.
 * So another primary on a timeline that we wrote means divergence: a true successor has a higher number.
 */

/*
 * The newest timeline of which there are files: a server that ended soon after its promotion has
 * written one that its control file does not know yet. work_look() must have been called.
 */
uint32_t work_newest_timeline(const struct work *w);

/* Remembers it: a primary runs here, or ran here last. */
int work_note_own_timeline(struct work *w);

/* The same, if this is the directory of a primary that is about to be started as a standby. */
int work_keep_own_timeline(struct work *w);

/* Whether a source on @timeline is another primary of the timeline that this server wrote. */
bool work_wrote_timeline(const struct work *w, uint32_t timeline);

/* Whether the last primary on this node had another database than the one that is here now. */
bool work_wrote_other_database(const struct work *w);

/* A standby's data have the master's control file after a major upgrade, although no primary has run here. */
int work_note_linked(struct work *w);
/* After work_look(): whether no server has run since then. */
bool work_is_just_linked(const struct work *w);

/* The directory is a copy now: it holds nothing that this server wrote. */
int work_forget_own_timeline(struct work *w);

/* --- restored.c: A backup that somebody has restored into the data directory. */

/* Whether the data directory has a file @name. Allocates nothing, so the event loop may ask. */
bool work_has_file(const struct work *w, const char *name);
/* The settings that name a recovery target; NULL at the end. */
extern const char *const restore_targets[];
/* Whether our configuration has WORK_RESTORE_NOTE. */
bool restore_has_begun(const struct work *w);
/* Whether it waits for its recovery. Reads only small files, so the event loop may ask. */
bool restore_is_pending(const struct settings *s);
/* Fails if it waits for its recovery: any other start would lose what it is to recover. */
int restore_refuse_pending(struct work *w);
/* The same, but a backup without a target may become a standby, which recovers all of it. */
int restore_refuse_targeted(struct work *w);

/* --- unlogged.c */

bool work_has_unlogged_tables(const struct work *w);
/* After work_look(): whether it is a cleanly stopped primary, which needs no recovery and so keeps them. */
bool work_may_start_in_place(const struct work *w);

/* --- selinux.c */

/* Fails the job if the server's program cannot read files in the state directory. */
int work_check_selinux(struct work *w);
