/*
 * The preview of a major upgrade finds what would make it fail on this node, while the service runs. It only reads the
 * running server. Whatever can be tried is tried on a "scratch" server of the new version, so that the words are that
 * version's own, and a later version needs no list of what it has removed.
 */
#pragma once

#include "actions/postgres/jobs/upgrade/inventory.h"
#include "actions/postgres/jobs/upgrade/prepare.h"
#include "election/base/words.h"
#include "system/json.h"

#define USERS_OID "16384" /* FirstNormalObjectId: initdb has made all below it */

/* What earlier checks have found or set up, and later ones need. */
enum preview_has {
        HAS_VERSION = 1 << 0, /* the target is a possible one */
        HAS_PROGRAMS = 1 << 1,
        HAS_DATA = 1 << 2, /* work_look() has found a database */
        HAS_SERVER = 1 << 3,
        HAS_MASTER = 1 << 4, /* that server is the primary */
        HAS_ROOM = 1 << 5, /* the layout's scratch directory, with enough space */
        HAS_CLUSTER =
                1
                << 6, /* the scratch server's data directory, which is the job's working directory */
        HAS_SCRATCH = 1 << 7, /* the scratch server runs, with plain settings */
};

enum preview_level { PREVIEW_REFUSAL, PREVIEW_WARNING, PREVIEW_NOTE, PREVIEW_LEVELS };

struct preview {
        struct work *work;
        const struct upgrade_request *request;
        struct layout layout;
        unsigned has; /* bits of enum preview_has */
        json_t *findings[PREVIEW_LEVELS];

        PGconn *old; /* the running server */
        PGresult *databases; /* the names of those that take connections */
        char superuser[TEXT_SIZE]; /* that initdb has created */
        uint64_t n_relations;
        bool has_too_many_tables; /* to dump them safely */

        pid_t scratch_pid; /* or 0 */
        PGconn *scratch;
        const char *preloaded; /* those of shared_preload_libraries that the new version has */
        bool lacks_library;

        bool has_bad_files; /* the new version does not start with them */

        const char *inventory; /* of the running server, before the restore */
        bool is_rehearsed;
        usec_t initdb_took, check_took, dump_took, restore_took;
};

/* Reports what it finds. Returns 0, or fails the job if it cannot find out. */
typedef int preview_check(struct preview *p);

/* --- findings.c */

/* @remedy may be NULL. The same finding counts once. */
void preview_report(struct preview *p, enum preview_level level, const char *remedy,
                    const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Reports each row of @sql, which has a text and a remedy, on the running server. */
int preview_report_rows(struct preview *p, enum preview_level level, const char *sql);
/* Whether a refusal has these @words. */
bool preview_has_refused(const struct preview *p, const char *words);

/* Sends a line about what the job does now. */
void preview_tell(const struct preview *p, const char *progress);
/* The findings as a new array, the gravest first, as far as they fit into @size bytes. */
json_t *preview_list_findings(const struct preview *p, size_t size);

/* Returns 0 with the rows of @sql, or fails the job. */
int preview_query(struct preview *p, PGconn *conn, const char *sql, PGresult **ret);
/* Connects to @dbname of the running server, or with NULL to our usual one. No query there waits for ever. */
int preview_connect(struct preview *p, const char *dbname, PGconn **ret);

/* --- scratch.c: The scratch server has no TCP port, no archiver and no background workers. */

/* For libpq and the server. The real path may be too long for a socket. */
#define SCRATCH_SOCKET_DIR "/proc/self/cwd"
#define SCRATCH_PORT "5432"

/* The path of a program of the new version. */
const char *scratch_program(const struct preview *p, const char *name);

preview_check scratch_create;
/* Whether the new version takes @value for the setting @name. Returns NULL, or its complaint. No server may run. */
const char *scratch_try_setting(struct preview *p, const char *name, const char *value);
/*
 * Starts it with further @arguments (NULL at the end). Returns 1, or 0 with its @ret_log if it has exited, or fails
 * the job.
 */
int scratch_start(struct preview *p, const char *const *arguments, const char **ret_log);
/* Starts it as pg_upgrade would, and connects. */
preview_check scratch_open;
/* Runs @sql there, and rolls it back. Returns 0 with NULL or the server's complaint in @ret, or fails the job. */
int scratch_try_sql(struct preview *p, const char *sql, const char **ret);
void scratch_stop(struct preview *p);

/* Kills what a preview that was cut off has left running in the directories of @l. Returns 0, or fails the job. */
int scratch_end_servers(struct work *w, const struct layout *l);

/* --- check-node.c: Programs, disks and failoverd's options. */

preview_check check_version, check_programs, check_options, check_data, check_server, check_layout,
        check_room, check_checksums;

/* --- check-replication.c: What is under way between this server and others. */

preview_check check_slots, check_subscriptions, check_prepared, check_delay, check_archive,
        check_standbys, check_pgbackrest;

/* --- check-settings.c */

preview_check check_shared_files, check_preloaded, check_files, check_copies, check_defaults,
        check_role_settings;

/* --- check-databases.c */

preview_check check_databases, check_contents;

/* --- check-indexes.c */

int indexes_compare(struct preview *p, const char *dbname, PGconn *conn);

/* --- check-catalogs.c: What pg_upgrade leaves behind of the shared catalogs. */

preview_check catalogs_note, check_catalogs; /* before the restore of the schema, and after it */

/* --- flush.c: These do nothing in a dry run. */

preview_check flush_master, flush_standby;

/* --- schema.c: The parts of pg_upgrade that can run beforehand. */

preview_check check_restore, check_with_pg_upgrade;

/* How long clients will wait, from what those two have taken. */
usec_t schema_estimate_pause(const struct preview *p);
