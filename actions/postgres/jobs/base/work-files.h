/* Jobs' common acts on a data directory: looking, marking as a standby, our configuration files. */
#pragma once

#include "actions/postgres/formats/text.h"
#include "actions/postgres/jobs/jobs.h"

/* In each data directory that was bootstrapped or copied. */
#define WORK_REPLICATION_CONF "failoverd.replication.conf"
#define WORK_SHARED_CONF "failoverd.conf"
/* In WORK_REPLICATION_CONF, from the start of a restore until its database is adopted. */
#define WORK_RESTORE_NOTE "# A restore is in progress.\n"
/* Likewise, while the server is to follow the upstream of a standby cluster. */
#define WORK_LEADER_SETTING "failoverd.standby_leader"
/* By this slot a promoted standby cluster tells its former upstream to stop. */
#define WORK_DEPOSED_SLOT "deposed_by_standby_cluster"
/* How configuration begins that belongs to one node alone. */
#define WORK_FILE_HEAD "# Written by failoverd"
/* In the state directory: a rewind of the data directory has begun and has not ended. */
#define WORK_REWIND_MARK "rewind-unfinished"
/* Likewise: the data directory is a copy that has not streamed yet. */
#define WORK_COPY_MARK "copied"
/* Likewise: the copy may lack databases, and is no standby until it was compared with the primary. */
#define WORK_UNCHECKED_MARK "unchecked"
/* Likewise: where the standby.signal of a running primary leads, unless the second name can be used elsewhere. */
#define WORK_GUARD "closed"
#define WORK_GUARD_BESIDE ".failoverd-closed"
/* Likewise, so that a backup that is restored elsewhere does not wait for standbys. */
#define WORK_SYNC_CONF "sync.conf"

/* Reads version and control data of @dir into the result; a missing directory is marked absent. */
int work_look(struct work *w, const char *dir);

/*
 * Opens lock files of a server that is dead and not reaped, or whose number another process has now: a new one takes
 * these for alive and would not start. Those of processes that do not exist are left to the server, which knows them.
 */
void work_release_stale_locks(struct work *w);

/* Makes the next start one of a standby, by a file of its own in the place of a primary's guard. */
int work_mark_standby(struct work *w, const char *dir);

/* Whether a primary ran here last, and has followed nobody since, whatever its control file says. */
bool work_is_guarded(struct work *w);

/*
 * From now on PostgreSQL refuses to start in the data directory, if there is one, whoever tries. Fails, and lets
 * go of it, if a server runs there already.
 */
int work_keep_servers_out(struct work *w);

/* Ends that for @dir, unless a rewind was cut off, or a copy on its way to its place. */
void work_let_servers_in(const struct work *w, const char *dir);

/* The postgresql.conf of the database in @dir, as includes_read() returns it. */
char *work_read_conf(const struct work *w, const char *dir);

/* Takes @names (NULL at the end) out of postgresql.auto.conf in @dir, which is read after our files, and logs them. */
int work_clean_auto_conf(struct work *w, const char *dir, const char *const *names);

/* Whether a server runs in the data directory that others than this job have started. */
bool work_finds_server(const struct work *w);

/*
 * Whether a server that is started as a standby, by whomever, may take WAL from an archive. What was a primary must not:
 * the new one's history may be there, and it would go on with that behind WAL which nobody else has. It recovers its own
 * first, and is compared then.
 */
enum archive_use {
        ARCHIVE_AS_IT_WAS, /* it was compared, or not */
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

/* Writes @text as WORK_SYNC_CONF, and sees to it that the server reads that. */
int work_write_sync_conf(struct work *w, const char *text);

/* Makes the server's configuration include ours at its end. */
int work_include_conf(struct work *w, const char *dir);
/* The same, but returns 1 if the lines were missing. */
int work_restore_includes(struct work *w, const char *dir);
/* The same for a configuration that may have come from another data directory, with lines that name that one. */
int work_renew_includes(struct work *w);

/* Whether sslmode forbids plain connections between the members. */
bool work_needs_tls(const struct settings *s);
/* @text, a pg_hba.conf, with the lines that let the members connect; free() it. */
char *work_hba_with_members(const struct settings *s, const char *text);

/* Puts the lines that let the members connect into @path, a pg_hba.conf: see hba.h. */
int work_write_hba(struct work *w, const char *path);
/* The same where there are such lines already. Returns 1 if they were others, else 0 or a negative errno. */
int work_renew_hba(struct work *w, const char *path);
/* Puts them there with one for the agent's own user. Returns the same. */
int work_return_to_hba(struct work *w, const char *path);

/* Puts them there if the data directory is a standby that others have made, and has never been ours. */
int work_admit_members_once(struct work *w);

/* Whom this server followed last. Returns 0, or -ENOENT. */
int work_read_upstream(struct work *w, struct member *ret);

/* A connection string to @primary as replication_user, under a name that no commit waits for; @dbname may be NULL. */
char *work_conninfo(const struct work *w, const struct member *primary, const char *dbname);
/* The same to the primary of the order, for pg_rewind and pg_basebackup. */
char *work_conninfo_for_program(const struct work *w, const char *dbname);

/* The name of this node's slot on @primary. Returns whether it uses one. */
bool work_slot_on(const struct work *w, const struct member *primary,
                  char ret[static SLOT_NAME_SIZE]);
