/* The jobs that carry a database to a new major version, between its shutdown and the commit. */
#pragma once

#include "actions/postgres/jobs/upgrade/upgrade.h"

/* --- servers.c: The servers that an upgrade starts beside the real one. */

/* For pg_upgrade's servers. They listen only on a private socket, so the number just tells them from ours. */
unsigned upgrade_port(const struct settings *s);

/* Where the transfer server has its data directory. */
const char *upgrade_transfer_server_dir(const struct layout *l);

/* Ends the server in @dir, whose data need not survive that. Returns 0, or fails the job. */
int upgrade_kill_server(struct work *w, const char *dir);

/* What the processes of pg_upgrade's servers have done, by proc_work(). */
uint64_t upgrade_measure_servers(const struct layout *l);

#define UPGRADE_OUTPUT "pg_upgrade_output.d" /* in the new data directory */
#define UPGRADE_LOG "pg_upgrade-log" /* in the state directory: that of the last run that failed */

/*
 * Ends the transfer server and whatever servers pg_upgrade has left, but no other server in the old data directory. Saves
 * the log of a pg_upgrade that has not succeeded. Returns 0, or fails the job.
 */
int upgrade_end_servers(struct work *w, const struct layout *l);

/* --- pg-upgrade.c */

/* work_look() for the new data directory. */
int upgrade_look_at_new(struct work *w, const struct layout *l);

/* Adds the variables with which pg_upgrade runs. */
void pg_upgrade_environment(const struct work *w, const struct layout *l, struct environment *ret);

/* What its servers get on their command line, with the settings of their sessions. */
const char *pg_upgrade_options(unsigned version);

/* The next warning in @rest of its output, with the list that it names; or NULL. */
const char *pg_upgrade_next_warning(const char **rest);

/* Tells the operator and the history. */
void upgrade_warn(const char *text);

/*
 * Runs pg_upgrade on the stopped database and the prepared cluster, whose first role is @superuser. Then carries over
 * what it has left behind. Returns 0, or fails the job with the cause. Changes the working directory.
 */
int pg_upgrade_run(struct work *w, const struct layout *l, const char *superuser);

/* --- bundle.c */

/*
 * The bundle is what a standby needs beside its own files: the new cluster without the relations that pg_upgrade has
 * linked, and a list of those. The files are in compressed tar archives, one for each *piece*. A piece is a directory
 * that may be anywhere on each node.
 */

#define PIECE_DATA "data"
#define PIECE_WAL "pg_wal"

struct piece {
        char name[16]; /* one of the above, or a tablespace's OID */
        const char *old, *new; /* its directory in each version */
        const char *databases; /* where their directories are in both: "base" or "." */
        pid_t tar; /* while it is being packed */
};

/* What a conversion was made from, and what it has made. */
struct conversion {
        struct controldata old; /* at the master's last checkpoint */
        struct controldata new;
};

struct bundle {
        struct piece pieces[PARTS_MAX + 2];
        size_t n;
        struct buffer
                relations; /* for COPY: a line with piece, database and file number for each */
};

void bundle_done(struct bundle *b);

/* Fails unless the programs for archives are installed. */
int bundle_find_tools(struct work *w);

/* Lists the pieces of this node. They need not exist in the new version yet. */
int bundle_find_pieces(struct work *w, const struct layout *l, const struct conversion *c,
                       struct bundle *b);

/*
 * Begins to pack the pieces into @dir, and fills b->relations. Fails if a linked file was written after the file
 * @since, because no standby would have that change.
 */
int bundle_begin(struct work *w, struct bundle *b, const char *dir, const char *since);
/* Waits until the archives are complete. */
int bundle_finish(struct work *w, struct bundle *b, const char *dir);

/* Unpacks @archive into p->new, which exists. Fails unless it is whole, and has only files and directories below that. */
int bundle_unpack(struct work *w, const struct piece *p, const char *archive);

/* Brings the file systems of the new pieces to disk. */
int bundle_sync(struct work *w, const struct bundle *b);
/* The same for the one that has @dir. */
int bundle_sync_dir(struct work *w, const char *dir);

/* --- transfer-server.c */

/*
 * The transfer server is a scratch PostgreSQL that hands out the bundle. It takes the master's port during the pause, with
 * the master's TLS settings and its rules for replication, so a standby reaches it exactly if it could stream.
 */

/* Creates it after the running server at @conn, and tests that it starts. */
int transfer_server_prepare(struct work *w, const struct layout *l, PGconn *conn);
/* Starts it unless it runs, and does not wait. It outlasts the job. */
int transfer_server_launch(struct work *w, const struct layout *l, pid_t *ret);
/* Waits until that process accepts connections. */
int transfer_server_await(struct work *w, const struct layout *l, pid_t pid);
/* Where it finds the archives. */
const char *transfer_server_bundle_dir(const struct layout *l);
/* Publishes the complete bundle, all at once. */
int transfer_server_load(struct work *w, const struct layout *l, const struct conversion *c,
                         const struct bundle *b);

/* A standby's side. All return 0, or fail the job. */
int transfer_server_connect(struct work *w, PGconn **ret);
/* Fills in the identity and checkpoint of both, and the new one's catalog version and checksums. */
int transfer_server_ask_conversion(struct work *w, PGconn *conn, struct conversion *ret);
/* Fails unless the bundle has as many pieces as @b. */
int transfer_server_check_pieces(struct work *w, PGconn *conn, const struct bundle *b);
/* Copies the archive of @p to @path, and adds its size to @bytes. */
int transfer_server_fetch(struct work *w, PGconn *conn, const struct piece *p, const char *path,
                          uint64_t *bytes);
/* A row with the database's OID and the file number for each linked relation of @p. */
int transfer_server_ask_relations(struct work *w, PGconn *conn, const struct piece *p,
                                  PGresult **ret);

/* --- work-convert.c: The master's phases. */

/* A reason and its remedy, if commits wait for more standbys than are connected. */
#define UPGRADE_FEW_STANDBYS_SQL                                                                                      \
        "SELECT format('commits wait for %s standby%s, and too few are streaming', n, CASE WHEN n > 1 THEN 's' END)," \
        " 'bring the standbys back, or remove them' FROM current_setting('synchronous_standby_names') names,"         \
        " LATERAL (SELECT coalesce(substring(names FROM '(\\d+) *\\(')::int, 1)) w(n) WHERE names <> '' AND n >"      \
        " (SELECT count(*) FROM pg_stat_replication WHERE state IN ('catchup', 'streaming') AND (sync_priority > 0"   \
        " OR pid IN (SELECT active_pid FROM pg_replication_slots WHERE slot_name ~ '^failoverd_')))"

work_job work_upgrade_ready; /* all that can be done while clients are served */
work_job work_upgrade_last_look; /* fails if the pause is known to be in vain */
work_job work_upgrade_await_standbys; /* gives them time to replay a backlog; never fails for one */
work_job work_upgrade_stopped; /* tests that the shutdown was clean, and bars starts */
work_job work_upgrade_convert; /* finds the new cluster's control data */

/* --- work-link.c: A standby's phases. */

work_job
        work_upgrade_replay; /* waits until the running standby is past the master's last checkpoint */
work_job work_upgrade_settled; /* tests that it has stopped exactly there */
work_job work_upgrade_link;
