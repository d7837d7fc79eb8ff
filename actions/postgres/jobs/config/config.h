/* The server's settings, pg_hba.conf and log, for jobs. */
#pragma once

#include <libpq-fe.h>
#include <sys/types.h>

#include "actions/agent/own-log.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/jobs.h"
#include "actions/postgres/own-settings.h"
#include "election/base/buffer.h"

/* --- carried.c */

/*
 * A first clone brings the configuration files of another server. A delayed standby stays one all
 * the same, no other standby becomes one, and a node that archives WAL does not stop.
 */

#define DELAY_SETTING "recovery_min_apply_delay"
#define AUTO_CONF "postgresql.auto.conf"
/* Keeps replay paused over a restart. ALTER SYSTEM drops comments, so the line is known by its value. */
#define PAUSE_DELAY DELAY_SETTING " = '2147483647ms'"

/* The text of a postgresql.auto.conf without that delay; free() it. */
char *carried_without_pause(const char *text);

/* NULL if none of the files of the database in @dir has @setting; free() it. */
char *carried_find(const struct work *w, const char *dir, const char *setting);

/* Puts it into postgresql.auto.conf in @dir, unless it has that value. */
int carried_set(struct work *w, const char *dir, const char *setting, const char *value);

/* Notes this node's settings in the state directory, where they outlast the data directory. */
int carried_note(struct work *w);

/* Puts the noted settings into postgresql.auto.conf in @dir, where the files there lack them. */
int carried_restore(struct work *w, const char *dir);

/*
 * For a backup that was restored into @dir: those settings are as in the primary's files. The backup
 * may be old or a delayed standby's, and Barman and pgBackRest switch the archive off for test restores.
 */
int carried_take_from_primary(struct work *w, const char *dir);

/* --- outside.c: A configuration that lies outside of the data directory, as Debian's tools have it. */

/* Sets config_file if it is not given, the data directory has none, and one below /etc/postgresql is for it. */
void outside_find(const struct settings *s);
/* Whether @config_file names our data directory. */
bool outside_is_for(const char *config_file, const struct settings *s);

/* --- rehearsal.c */

/*
 * Tries whether a server would start with the files as they are, in the folder @name of the state directory.
 * Returns 1 if it would, 0 if that could not be tried, or fails the job with the server's complaint.
 * Within memory_guard_run(), that function tells of a lack of memory.
 */
int rehearse_start(struct work *w, const char *name, bool loads_libraries);

/* --- safe.c */

/* Whether @files have a line that service_settings = safe does not allow. @ret then names it. */
bool service_files_are_unsafe(const struct service_files *files, char *ret, size_t size);

/* --- server-log.c: The file to which a server that we start writes its standard error. */

/* In the state directory, unless the distribution has a log for this server. */
#define SERVER_LOG_OWN "postmaster.log"

void server_log_path(const struct work *w, char ret[static PATH_SIZE]);

/* Puts into @ret why the server ended, by what stands behind @from in the log at @path. */
void server_log_reason(const char *path, off_t from, char ret[static TEXT_SIZE]);

/* Moves the end of our own log into SERVER_LOG_OWN.old, and empties it. */
work_job server_log_rotate;

/* --- work-access.c: What the members, and this agent itself, need to get into the server, and may do there. */

/*
 * Appends a query that returns one row: the database that our connections should use; whether replication_user
 * lacks privileges for pg_rewind in the current database; and whether our own functions there are missing, outdated
 * or closed to that role. The last two are true only on a primary, and only if the role exists.
 */
void work_put_access_question(struct buffer *b, const struct settings *s);

/* Appends the statements that give it those rights, one a line. */
void work_put_rights(struct buffer *b, const struct settings *s);

/* --- work-differences.c */

/* Where a standby's settings and pg_hba.conf would serve clients differently than its primary's. */

#define DIFFERENCES_FUNCTION "failoverd.settings()"
/* Part of the function's body. The primary replaces a function that lacks it. */
#define DIFFERENCES_VERSION "/* version 2 */"

/* Creates that function. One line, as a single-user server wants it. */
extern const char differences_sql[];

/*
 * Calls @tell for each difference between the server at @conn and order.primary. There are none if one of the two
 * cannot be asked: other probes report that, and the function comes with the primary's failoverd.
 */
void differences_find(struct work *w, PGconn *conn, void (*tell)(const char *text, void *userdata),
                      void *userdata);

/* --- work-limits.c */

/*
 * "Limits" are settings such as max_connections, which must be at least as high on a standby as on its
 * primary, or replay stops. Where the administrator's files say less, our file raises them to the values in
 * the control file. They stay raised after a promotion, until the administrator changes them.
 */

/* Writes them into the configuration in @dir for the next start as a standby. */
int work_raise_limits(struct work *w, const char *dir);

/* Before a start as the primary: drops the raised values that the administrator has changed since. */
int work_review_limits(struct work *w, const char *dir);

/* Puts the first one of which the server at @conn has too little into @ret, or nothing. */
int work_compare_limits(struct work *w, PGconn *conn, char ret[static TEXT_SIZE]);

/*
 * Names in @ret the first limit that somebody has changed and restarted the server for, but that our file
 * overrides; or nothing. On a standby, only an increase counts.
 */
int work_find_hidden_limit(struct work *w, PGconn *conn, bool is_standby,
                           char ret[static TEXT_SIZE]);

/* Lists in found->pending_restart all settings that a restart of the server at @conn is to change. */
int work_list_pending_restart(struct work *w, PGconn *conn);

/* --- work-outside.c: Jobs on a configuration outside of the data directory, which no copy of that brings. */

/* The SQL that makes the function for it on the primary, one statement after the other; NULL at the end. */
extern const char *const work_outside_sql[];

struct outside {
        bool is_outside; /* the primary's configuration is outside of its data directory */
        bool is_wanted; /* this node is to copy it */
};

/*
 * Finds out what is to be done; @fresh: what is here is only that of a new, empty database. Fails the job if
 * the configuration is needed and cannot be brought, and says how it comes.
 */
int work_outside_look(struct work *w, bool fresh, struct outside *ret);

/* Writes the primary's files, if @o wants them; what they replace is kept as ….old. */
int work_outside_bring(struct work *w, const struct outside *o);

/* Lets the members connect by the pg_hba.conf outside of the data directory. */
int work_outside_admit(struct work *w, const struct outside *o);

/* --- work-service.c: Puts the settings of the whole service into this node's files. */

/* The texts of a @version, which last as long as it does. */
struct service_files service_files_of(const json_t *version);

/* Reads the pg_hba.conf at @path, and returns it in @ret as it would be with @lines; free() it. */
int service_read_hba(struct work *w, const char *path, const char *lines, char **ret);

/* Whether the node's files have just these lines already. */
bool service_is_in_place(struct work *w, const struct service_files *files);

/* For a server that is about to start. A failure is left to work_service_apply(). */
void service_write_before_start(struct work *w);

/* Fails the job if the database here was never bootstrapped or cloned. */
int service_refuse_stranger(struct work *w);

/* --- required.c */

/* The settings without which nobody can replicate from a server; bootstrap writes those that are missing. */

/*
 * Lists those that the server at @conn lacks, or with NULL one that would start with its files as they are. work_look()
 * comes first. Returns 0, or fails the job.
 */
int work_list_missing_settings(struct work *w, PGconn *conn, char ret[static TEXT_SIZE]);
/* Writes them and the limits of WAL, and appends them to @missing of TEXT_SIZE. With NULL there, only the limits. */
int required_write_missing(struct work *w, PGconn *conn, char *missing);
/* The text that WORK_SHARED_CONF would have after that; free() it. */
int required_plan(struct work *w, PGconn *conn, char **ret);
/* Writes the settings of a new database. */
int required_write_new(struct work *w);
/* The text that the file should have with the administrator's present settings, or NULL if it has it; free() it. */
char *required_review(const struct work *w);

/* While users have slots, our line for max_slot_wal_keep_size has this name, on which the server does not act. */
#define REQUIRED_OWN_LIMIT "failoverd.max_slot_wal_keep_size"
/* Whether it should have that name now. */
bool required_lifts_limit(const struct work *w);

/* Gives the members' lines and the limits of WAL to a standby that others have made, and that has never been ours. */
int work_admit_members_once(struct work *w);

/* --- overrides.c */

/* Whether overrides_renew() is due for the server at @conn. */
bool overrides_are_stale(struct work *w, PGconn *conn);
/* Overrides just what is needed now, and reloads the server unless @conn is NULL. */
int overrides_renew(struct work *w, PGconn *conn);
