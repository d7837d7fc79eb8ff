/* Making a new cluster, or preparing an existing one: settings, role, and who may connect. */
#include <errno.h>
#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <wordexp.h>

#include "actions/agent/jobs/listen.h"
#include "actions/agent/protection.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/setup/setup.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"

/* --- The role; each statement is one line, as a single-user server wants it */

/* A single-user server succeeds whatever its statements do, so its output is read. */
static int run_sql_stopped(struct work *w, const char *sql)
{
        const struct settings *s = w->settings;
        char config[PATH_SIZE + 32];
        const char *args[] = { "--single", "-D", s->data_dir, "-c", "lc_messages=C", "-c", "synchronous_commit=local",
                               s->own->dbname, NULL, NULL, NULL };
        _cleanup_(freep)
        char *output = NULL;
        char *complaint;
        int r;

        if (s->own->config_file[0] != '\0') {
                snprintf(config, sizeof(config), "config_file=%s", s->own->config_file);
                args[7] = "-c";
                args[8] = config;
                args[9] = s->own->dbname;
        }
        r = work_run(w, "postgres", args, sql, &output);
        if (r < 0)
                return r;
        complaint = strstr(output, "ERROR:");
        if (!complaint)
                complaint = strstr(output, "FATAL:");
        if (complaint)
                return work_fail(w, "cannot create the role: %.*s", (int)strcspn(complaint, "\n"),
                                 complaint);
        return 0;
}

static int run_sql_running(struct work *w, PGconn *conn, const char *sql)
{
        _cleanup_(PQclearp)
        PGresult *result = PQexec(conn, sql);

        if (PQresultStatus(result) != PGRES_COMMAND_OK)
                return work_fail(w, "cannot create the role: %s", PQresultErrorMessage(result));
        return 0;
}

/* --- The two ways */

static int configure(struct work *w, PGconn *conn)
{
        _cleanup_(freep)
        char *hba = NULL;
        int r;

        r = work_include_conf(w, w->settings->data_dir);
        if (r == 0)
                r = work_write_replication_conf(w, w->settings->data_dir, NULL, ARCHIVE_OFF);
        if (r == 0)
                r = work_listen_allow(w);
        if (r == 0)
                r = work_get_setting(w, conn, "hba_file", &hba);
        return r < 0 ? r : work_write_hba(w, hba);
}

static int check_new(struct work *w)
{
        const struct settings *s = w->settings;
        int r = dir_is_free(s->data_dir);

        if (r < 0)
                return work_fail_errno(w, r, "cannot inspect %s", s->data_dir);
        if (r == 0)
                return work_fail(w, "%s is not empty: use the existing database with --adopt", s->data_dir);
        if (s->own->config_is_found) /* that of a cluster which was there */
                w->settings->own->config_file[0] = '\0';
        if (s->own->config_file[0] != '\0')
                return work_fail(w, "config_file cannot be set for a new database, "
                                    "which keeps its configuration in the data directory");
        return 0;
}

/* A later option wins, so the operator's can replace the defaults, but not the directory and the user. */
static int run_initdb(struct work *w)
{
        static const char *const defaults[] = { "--encoding=UTF8", "--locale=C", "--data-checksums", "--auth-local=peer",
                                                "--auth-host=scram-sha-256" };
        const struct settings *s = w->settings;
        size_t n = sizeof(defaults) / sizeof(defaults[0]);
        _cleanup_(freep) const char **args = NULL;
        wordexp_t words;
        int r;

        if (wordexp(s->own->initdb_options, &words, WRDE_NOCMD) != 0)
                return work_fail(w, "initdb_options has an open quote, or one of |&;<>(){}` outside of quotes");
        args = must_alloc(n + words.we_wordc + 3, sizeof(*args));
        memcpy(args, defaults, sizeof(defaults));
        for (size_t i = 0; i < words.we_wordc; i++)
                args[n++] = words.we_wordv[i];
        args[n++] = work_text("--pgdata=%s", s->data_dir);
        args[n] = work_text("--username=%s", s->user);
        r = work_run(w, "initdb", args, NULL, NULL);
        wordfree(&words);
        return r;
}

static int make_new(struct work *w)
{
        const struct settings *s = w->settings;
        _cleanup_(freep)
        char *sql = NULL;
        int r = work_make_role_sql(w, &sql);

        work_log("info", "creating a new database in %s", s->data_dir);
        if (r == 0)
                r = run_initdb(w);
        if (r == 0)
                work_log("info", "creating the role %s", s->replication_user);
        if (r == 0)
                r = required_write_new(w);
        if (r == 0)
                r = work_listen_note(w, "*");
        if (r == 0)
                r = configure(w, NULL);
        if (r == 0)
                r = run_sql_stopped(w, sql);
        return r < 0 ? r : work_after_close(w);
}

static int check_adoptable(struct work *w)
{
        int r;

        r = work_look(w, w->settings->data_dir);
        if (r < 0)
                return r;
        if (w->found->absent)
                return work_fail(w, "there is no database in %s", w->settings->data_dir);
        if (w->found->version != w->settings->own->major)
                return work_fail(w, "the database has version %u, not %u", w->found->version,
                                 w->settings->own->major);
        return restore_refuse_pending(w);
}

/* Nothing can be written in it, so it must have been a member. The promotion makes it the primary. */
static int adopt_standby(struct work *w)
{
        char ours[PATH_SIZE];

        work_path(w, WORK_REPLICATION_CONF, ours);
        if (!file_exists(ours))
                return work_fail(w, "the database is a standby that failoverd has never managed: adopt its primary, or promote it first");
        if (!w->order.details->may_be_standby)
                return work_fail(w, "the database is a standby, and lacks all commits that it has not received; "
                                    "if its primary is lost for good, repeat with --adopt --yes");
        work_log("warning", "adopting a standby: all commits that it has not received are lost");
        return work_write_replication_conf(w, w->settings->data_dir, NULL, ARCHIVE_AS_IT_WAS);
}

/* Whether a server that listens on @value must be restarted for the members, or for the clients of a virtual IP. */
static bool listens_too_little(const struct work *w, const char *value)
{
        static const char *const alone[] = { "", "localhost", "127.0.0.1", "::1" };
        const char *configured = w->settings->own->listen;

        if (configured[0] == '\0')
                return listen_find_lacking(w, value, true)[0] != '\0';
        for (size_t i = 0; i < sizeof(alone) / sizeof(alone[0]); i++)
                if (strcmp(value, alone[i]) == 0)
                        return strcmp(value, configured) != 0;
        return false;
}

int bootstrap_find_listen(struct work *w, PGconn *conn, char ret_missing[static TEXT_SIZE])
{
        size_t n = strlen(ret_missing);
        _cleanup_(freep)
        char *value = NULL;

        TRY(work_get_setting(w, conn, "listen_addresses", &value));
        if (listens_too_little(w, value))
                snprintf(ret_missing + n, TEXT_SIZE - n, "%slisten_addresses is '%s'", n > 0 ? ", " : "", value);
        return 0;
}

/* The next start will not have the arguments of this one. */
static int keep_listen_argument(struct work *w, PGconn *conn)
{
        char list[TEXT_SIZE];

        TRY(work_ask(w, conn, "SELECT coalesce(max(',' || setting), '') FROM pg_settings"
                              " WHERE name = 'listen_addresses' AND source = 'command line'", list));
        return list[0] != '\0' ? work_listen_note(w, list + 1) : 0;
}

/* @missing: what counts from a start on. Debian's clusters are named by where their configuration is. */
static int ask_for_restart(struct work *w, const char *missing)
{
        const struct settings *s = w->settings;
        char command[PATH_SIZE + 64], name[NAME_SIZE];
        unsigned version;

        if (sscanf(s->own->config_file, "/etc/postgresql/%u/%63[^/]/postgresql.conf", &version, name) == 2)
                snprintf(command, sizeof(command), "pg_ctlcluster %u %s restart", version, name);
        else if (work_find_any_unit(w) == 0 && w->found->unit[0])
                snprintf(command, sizeof(command), "systemctl restart %s", w->found->unit);
        else
                snprintf(command, sizeof(command), "pg_ctl -D %s restart", s->data_dir);
        w->error[0] = '\0'; /* systemd may not have answered */
        w->found->needs_restart = true;
        return work_fail(w, "the server must be restarted once (%.120s): repeat with --restart, or first %s", missing,
                         command);
}

/* Even a paused Patroni rewrites the settings of replication. It keeps a session for as long as it runs. */
static int refuse_patroni(struct work *w, PGconn *conn)
{
        char pid[TEXT_SIZE];

        TRY(work_ask(w, conn, "SELECT coalesce(min(pid), 0) FROM pg_stat_activity WHERE backend_type = 'client backend'"
                              " AND application_name IN ('Patroni', 'Patroni heartbeat')", pid));
        if (strcmp(pid, "0") == 0)
                return 0;
        return work_fail(w, "Patroni still manages this server, in the session with pid %s; "
                            "\"failoverctl from-patroni\" takes it over", pid);
}

static int adopt_running(struct work *w, const char *sql)
{
        _cleanup_(PQfinishp)
        PGconn *conn = NULL;
        char missing[TEXT_SIZE] = "";
        int r;

        work_log("info", "preparing the running server: settings, member access, role %s",
                 w->settings->replication_user);
        r = work_connect_locally(w, NULL, NULL, &conn);
        if (r == 0)
                r = refuse_patroni(w, conn);
        if (r == 0)
                r = keep_listen_argument(w, conn);
        if (r == 0)
                r = required_write_missing(w, conn, missing);
        if (r == 0)
                r = bootstrap_find_listen(w, conn, missing);
        if (r == 0)
                r = configure(w, conn);
        if (r == 0)
                r = run_sql_running(w, conn, sql);
        if (r == 0 && missing[0] != '\0')
                return ask_for_restart(w, missing);
        return r;
}

/*
 * Whether the database may stay on its timeline. A cold backup may not: the standbys and the archive have what
 * its primary wrote afterwards, and only a new timeline tells the two histories apart.
 */
static bool has_no_sequel(struct work *w)
{
        const struct details *d = w->order.details;
        bool was_prepared = work_has_file(w, WORK_REPLICATION_CONF);

        if (d->has_just_run || d->adopted_at == w->found->control.checkpoint)
                return true;
        if (w->order.epoch == 0) /* the service has never had a master */
                return !was_prepared || (!work_has_file(w, "standby.signal") && !work_is_guarded(w));
        return !was_prepared && work_wrote_other_database(w); /* as after pg_upgrade */
}

static void plan_first_start(struct work *w, bool may_keep_timeline)
{
        if (!work_has_unlogged_tables(w))
                return;
        w->found->keeps_unlogged = may_keep_timeline && work_may_start_in_place(w);
        if (!w->found->keeps_unlogged)
                work_log("warning", "the unlogged tables will be emptied: this database may be an "
                                    "earlier state of the service's, and needs a new timeline");
}

static int adopt_stopped(struct work *w, const char *sql)
{
        char missing[TEXT_SIZE] = "", signal[PATH_SIZE];
        bool may_keep_timeline = has_no_sequel(w), stood;
        int r;

        work_log("info", "preparing the database in %s: settings, member access, role %s",
                 w->settings->data_dir, w->settings->replication_user);
        work_let_servers_in(w, w->settings->data_dir); /* a copy was cut off */
        /* A single-user server refuses it; it comes back when the role is made. */
        work_path(w, "standby.signal", signal);
        stood = file_exists(signal);
        r = file_remove(signal);
        if (r == 0)
                r = required_write_missing(w, NULL, missing);
        if (r == 0)
                r = configure(w, NULL);
        if (r == 0)
                r = run_sql_stopped(w, sql);
        if (r < 0 && stood)
                (void)file_touch(signal); /* the first error is what matters */
        if (r < 0)
                return r;
        if (missing[0] != '\0')
                work_log("info", "changed in failoverd.conf: %s", missing);
        TRY(work_after_close(w));
        plan_first_start(w, may_keep_timeline);
        return 0;
}

int bootstrap_check(struct work *w, bool adopts)
{
        if (!adopts)
                return check_new(w);
        TRY(check_adoptable(w));
        /* A member's files have our lines, and may name the data directory of another node. */
        return work_has_file(w, WORK_REPLICATION_CONF) ? 0 : work_check_files(w);
}

int work_bootstrap(struct work *w)
{
        _cleanup_(freep)
        char *sql = NULL;

        TRY(bootstrap_check(w, w->order.details->adopt));
        if (w->order.details->adopt && !controldata_was_primary(&w->found->control))
                return adopt_standby(w);
        TRY(work_check_trust(w));
        TRY(protection_accept_password(w));
        if (!w->order.details->running) /* or the statements for the role would be lost without an error */
                TRY(work_check_selinux(w));
        if (!w->order.details->adopt)
                return make_new(w);
        if (w->order.epoch == 0 && !work_has_file(w, WORK_REPLICATION_CONF))
                TRY(work_listen_note(w, NULL)); /* of an earlier database */
        TRY(work_renew_includes(w));
        TRY(work_make_role_sql(w, &sql));
        return w->order.details->running ? adopt_running(w, sql) : adopt_stopped(w, sql);
}
