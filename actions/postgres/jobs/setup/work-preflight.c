/* What a member needs to be primary or standby, looked at one after the other. Nothing here changes anything. */
#include <libpq-fe.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/jobs/advice.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/setup/setup.h"
#include "election/base/cleanup.h"
#include "system/distribution.h"
#include "system/files.h"

enum {
        COMMAND_SIZE = 2 * PATH_SIZE,
};

static bool look_at_programs(const struct work *w)
{
        static const char *const programs[] = { "postgres",        "pg_ctl",    "pg_basebackup",
                                                "pg_verifybackup", "pg_rewind", "pg_waldump" };
        unsigned version = w->settings->own->major;
        char path[PATH_SIZE + 32], command[DISTRIBUTION_COMMAND_SIZE];

        distribution_install_postgres("", version, command);
        for (size_t i = 0; i < sizeof(programs) / sizeof(programs[0]); i++) {
                snprintf(path, sizeof(path), "%s/%s", w->settings->bin_dir, programs[i]);
                if (access(path, X_OK) == 0)
                        continue;
                advice_find(VERDICT_MISSING, command, "%s is missing", path);
                return false;
        }
        advice_find(VERDICT_OK, NULL, "PostgreSQL %u is installed", version);
        if (version > VERSION_NEWEST)
                advice_find(VERDICT_WARNING, NULL,
                            "PostgreSQL %u is untested: failoverd is tested up to %d", version,
                            VERSION_NEWEST);
        return true;
}

/* Bootstrap reads it for the role, and every standby for its primary. */
static void look_at_password(struct work *w)
{
        const struct settings *s = w->settings;
        _cleanup_(freep) char *sql = NULL;

        if (work_make_role_sql(w, &sql) < 0 ||
            (!w->order.has_primary && s->own->demands_password && work_check_trust(w) < 0))
                advice_find_failure(w, VERDICT_MISSING, NULL);
        else if (s->passfile[0] == '\0')
                advice_find(VERDICT_WARNING, NULL, PASSFILE_MISSING, s->replication_user);
        else
                advice_find(VERDICT_OK, NULL, "%s has the password of %s for every member",
                            s->passfile, s->replication_user);
}

/* --- Settings */

/* Missing settings take effect at the next start if the database is ours. Otherwise bootstrap adds them. */
static void look_at_settings(struct work *w, PGconn *conn)
{
        const char *service = w->settings->service;
        char missing[TEXT_SIZE], command[COMMAND_SIZE];

        if (preflight_hba(w, conn) < 0 || preflight_overrides(w, conn) < 0 ||
            work_list_missing_settings(w, conn, missing) < 0 ||
            (conn && bootstrap_find_listen(w, conn, missing) < 0)) {
                advice_find_failure(w, VERDICT_MISSING, NULL);
                return;
        }
        if (missing[0] == '\0') {
                advice_find(VERDICT_OK, NULL,
                            "the settings allow streaming replication and pg_rewind");
                return;
        }
        if (conn)
                advice_need_restart();
        /* Patroni would take our restart for a crash. Its file stays after it has gone. */
        if (!work_has_file(w, WORK_REPLICATION_CONF) && work_has_file(w, "patroni.dynamic.json")) {
                advice_find(VERDICT_WARNING, NULL,
                            "settings that standbys need: %s; while Patroni manages this server, "
                            "change them and restart it with patronictl",
                            missing);
                return;
        }
        if (work_has_file(w, WORK_REPLICATION_CONF))
                snprintf(command, sizeof(command), "failoverctl restart %s", service);
        else
                snprintf(command, sizeof(command), "failoverctl bootstrap %s --adopt --restart",
                         service);
        advice_find(VERDICT_WARNING, command, "settings that standbys need: %s", missing);
}

/* --- The server that runs here */

static bool is_true(PGconn *conn, const char *sql)
{
        _cleanup_(PQclearp) PGresult *result = PQexec(conn, sql);

        return PQresultStatus(result) == PGRES_TUPLES_OK &&
               strcmp(PQgetvalue(result, 0, 0), "t") == 0;
}

/* The primary writes the manifest of a base backup to a temporary file, with about 150 bytes for each file. */
static void look_at_temp_file_limit(PGconn *conn)
{
        if (is_true(conn, "SELECT setting::int BETWEEN 0 AND 1023 FROM pg_settings"
                          " WHERE name = 'temp_file_limit'"))
                advice_find(
                        VERDICT_MISSING, NULL,
                        "temp_file_limit is below 1MB, which is too little for a clone; raise it");
}

/* PostgreSQL 19 has introduced these. On an older server, the queries find nothing. */
static void look_at_unhandled(PGconn *conn)
{
        static const struct {
                const char *name, *sql;
        } features[] = {
                { "ssl_sni", "SELECT current_setting('ssl_sni', true) = 'on'" },
                { "wal_sender_shutdown_timeout",
                  "SELECT current_setting('wal_sender_shutdown_timeout', true) <> '-1'" },
                { "retain_dead_tuples", "SELECT count(*) > 0 FROM pg_replication_slots"
                                        " WHERE slot_name = 'pg_conflict_detection'" },
        };

        for (size_t i = 0; i < sizeof(features) / sizeof(features[0]); i++)
                if (is_true(conn, features[i].sql))
                        advice_find(VERDICT_WARNING, NULL,
                                    "failoverd does not handle %s: turn it off", features[i].name);
}

static void tell_difference(const char *text, void *userdata)
{
        (void)userdata;
        advice_find(VERDICT_WARNING, NULL, "this standby differs from the primary: %s", text);
}

static void look_at_standby(struct work *w, PGconn *conn)
{
        char low[TEXT_SIZE] = "", command[COMMAND_SIZE];

        differences_find(w, conn, tell_difference, NULL);
        if (work_compare_limits(w, conn, low) < 0) {
                advice_find_failure(w, VERDICT_WARNING, NULL);
        } else if (low[0] != '\0') {
                snprintf(command, sizeof(command), "failoverctl restart %s", w->settings->service);
                advice_find(VERDICT_WARNING, command,
                            "this standby cannot replay all that its primary writes: %s", low);
        }
}

/* The agent's role cannot grant itself what it lacks. */
#define BY_ANOTHER "another superuser must run the SQL that \"failoverctl grants %s\" prints"

static void look_at_rights(struct work *w, PGconn *conn)
{
        const struct settings *s = w->settings;

        if (is_true(conn, "SELECT rolsuper FROM pg_catalog.pg_roles WHERE rolname = current_user"))
                advice_find(VERDICT_OK, NULL, "%s has the required privileges here", s->user);
        else
                advice_find(VERDICT_MISSING, NULL, "%s is not a superuser here: " BY_ANOTHER,
                            s->user, s->service);
}

static bool look_at_server(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        enum refusal refusal = REFUSAL_NONE;

        if (work_look(w, w->settings->data_dir) < 0) {
                advice_find_failure(w, VERDICT_MISSING, NULL);
                return false;
        }
        /* A node without a database may be meant for a clone, which is less demanding. */
        if (!w->order.has_primary && bootstrap_check(w, !w->found->absent) < 0)
                advice_find(w->found->absent ? VERDICT_WARNING : VERDICT_MISSING, NULL,
                            "bootstrap would fail: %s", w->error);
        if (w->found->absent) {
                advice_find(VERDICT_OK, NULL,
                            "%s has no database yet: bootstrap or clone creates one",
                            w->settings->data_dir);
                return false;
        }
        if (!work_finds_server(w)) {
                advice_find(VERDICT_OK, NULL,
                            "no server is running here, so its roles were not checked");
                look_at_settings(w, NULL);
                return false;
        }
        if (work_connect_locally(w, NULL, &refusal, &conn) < 0) {
                if (refusal == REFUSAL_NONE)
                        advice_find_failure(w, VERDICT_MISSING, NULL);
                else
                        advice_find(
                                VERDICT_MISSING, NULL,
                                "%s; pg_hba.conf needs the line \"local all %s peer\", or " BY_ANOTHER,
                                w->error, w->settings->user, w->settings->service);
                w->error[0] = '\0';
                return true;
        }
        look_at_rights(w, conn);
        look_at_settings(w, conn);
        look_at_temp_file_limit(conn);
        look_at_unhandled(conn);
        if (is_true(conn, "SELECT pg_is_in_recovery()"))
                look_at_standby(w, conn);
        return true;
}

int work_preflight(struct work *w)
{
        if (!look_at_programs(w))
                return 0;
        advice_look_at_data_dir(w);
        advice_look_at_socket_dir(w, w->settings->own->socket_dir);
        advice_look_at_room(w);
        advice_look_at_unit(w);
        if (work_check_selinux(w) < 0)
                advice_find_failure(w, VERDICT_MISSING, NULL);
        look_at_password(w);
        work_preflight_starters(w);
        preflight_members(w, look_at_server(w));
        return 0;
}
