/* Creates the new version's empty cluster. pg_upgrade refuses one that differs from the old in any of initdb's choices. */
#include "actions/postgres/jobs/upgrade/prepare.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "election/base/words.h"
#include "system/files.h"

#define PREPARED_FILE "prepared" /* in the scratch directory; it has the superuser's name */

enum { INITDB_ARGS_MAX = 24 };

/* The columns for other providers than libc came with 15, and were renamed in 17. */
static const char initdb_options_sql[] =
        "SELECT o FROM pg_database d, to_jsonb(d) j, unnest(ARRAY["
        " 'username=' || pg_get_userbyid(10), 'encoding=' || pg_encoding_to_char(encoding),"
        " 'lc-collate=' || datcollate, 'lc-ctype=' || datctype,"
        " 'locale-provider=' || CASE j->>'datlocprovider' WHEN 'i' THEN 'icu' WHEN 'b' THEN 'builtin' END,"
        " CASE j->>'datlocprovider' WHEN 'i' THEN 'icu-locale=' WHEN 'b' THEN 'builtin-locale=' END"
        "  || coalesce(j->>'datlocale', j->>'daticulocale'),"
        " 'icu-rules=' || (j->>'daticurules')]) o WHERE datname = 'template0' AND o IS NOT NULL";

/* What the restore needs, and what ends up in pg_control. */
static const char carried_sql[] =
        "SELECT name, setting FROM pg_settings WHERE name IN ('dynamic_library_path', 'extension_control_path',"
        " 'wal_level', 'wal_log_hints', 'track_commit_timestamp', 'max_replication_slots', 'max_wal_senders',"
        " 'max_connections', 'max_locks_per_transaction', 'max_prepared_transactions', 'max_stack_depth',"
        " 'max_active_replication_origins', 'min_wal_size', 'max_wal_size')";

/* Whoever can reach the socket is trusted. Background workers of extensions might reach other servers. */
static const char isolation[] = "listen_addresses = ''\n"
                                "unix_socket_permissions = 0700\n"
                                "max_worker_processes = 0\n"
                                "dynamic_shared_memory_type = mmap\n"
                                "huge_pages = off\n"
                                "lc_messages = 'C'\n";

int upgrade_write_plain_settings(struct work *w, const struct layout *l, PGconn *conn,
                                 const char *dir, const char *libraries)
{
        _cleanup_(PQclearp) PGresult *rows = PQexec(conn, carried_sql);
        _cleanup_(buffer_done) struct buffer b = { 0 };

        if (PQresultStatus(rows) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(conn));
        buffer_put_text(&b, isolation);
        text_setting_put(&b, "shared_preload_libraries", libraries);
        for (int i = 0; i < PQntuples(rows); i++)
                text_setting_put(&b, PQgetvalue(rows, i, 0), PQgetvalue(rows, i, 1));
        buffer_put_text(&b, upgrade_split_settings(w, l));
        buffer_put_u8(&b, '\0');
        TRY(work_write(w, work_text("%s/pg_hba.conf", dir), "local all all trust\n"));
        return work_write(w, work_text("%s/postgresql.conf", dir),
                          upgrade_correct_paths(l, (const char *)b.bytes));
}

static int run_initdb(struct work *w, const struct layout *l, const char *const *args)
{
        return work_run_path(w, work_text("%s/initdb", l->new.bin_dir), args, NULL, NULL);
}

int upgrade_prepare(struct work *w, const struct layout *l, PGconn *conn, const char *libraries)
{
        const struct controldata *old = &w->found->control;
        const char *args[INITDB_ARGS_MAX] = { "--no-sync", "--pgdata", l->built };
        _cleanup_(PQclearp) PGresult *options = PQexec(conn, initdb_options_sql);
        struct stat st;
        size_t n = 3;

        if (PQresultStatus(options) != PGRES_TUPLES_OK)
                return work_fail(w, "%s", PQerrorMessage(conn));
        for (int i = 0; i < PQntuples(options); i++)
                args[n++] = work_text("--%s", PQgetvalue(options, i, 0));
        args[n++] = work_text("--wal-segsize=%u", old->segment_size >> 20);
        if (old->checksums)
                args[n++] = "--data-checksums";
        else if (l->new.version >= 18) /* they are its default */
                args[n++] = "--no-data-checksums";
        if (stat(l->real, &st) == 0 && (st.st_mode & 0750) == 0750)
                args[n++] = "--allow-group-access";
        if (l->built_wal[0] != '\0')
                args[n++] = work_text("--waldir=%s", l->built_wal);
        TRY(layout_make_scratch(w, l));
        TRY(run_initdb(w, l, args));
        return upgrade_write_plain_settings(w, l, conn, l->built, libraries);
}

/* File by file: syncfs() would also write what the running server has left in the cache. */
int upgrade_keep_prepared(struct work *w, const struct layout *l, const char *superuser)
{
        int r;

        TRY(run_initdb(w, l, (const char *const[]){ "--sync-only", "--pgdata", l->built, NULL }));
        r = l->built_wal[0] != '\0' ? file_sync_parent(l->built_wal) : 0;
        if (r < 0)
                return work_fail_errno(w, r, "cannot sync %s", l->built_wal);
        return work_write(w, work_text("%s/" PREPARED_FILE, l->scratch), superuser);
}

int upgrade_find_prepared(struct work *w, const struct layout *l,
                          char ret_superuser[static DBNAME_SIZE])
{
        _cleanup_(freep) char *superuser = NULL;
        _cleanup_(freep) char *version = NULL;

        if (file_read(work_text("%s/" PREPARED_FILE, l->scratch), &superuser) < 0 ||
            file_read(work_text("%s/PG_VERSION", l->built), &version) < 0 ||
            strtoul(version, NULL, 10) != l->new.version)
                return work_fail(w, "this node has not prepared a cluster of version %u",
                                 l->new.version);
        words_print(ret_superuser, DBNAME_SIZE, "%s", superuser);
        return 0;
}
