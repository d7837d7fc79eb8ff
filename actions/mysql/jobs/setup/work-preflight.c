/* What a member needs to be master or standby, looked at one after the other. Nothing here changes anything. */
#include <endian.h>
#include <errno.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "actions/agent/cluster.h"
#include "actions/agent/jobs/advice.h"
#include "actions/agent/jobs/listen.h"
#include "actions/agent/jobs/place.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "actions/mysql/jobs/setup/setup.h"
#include "election/base/cleanup.h"
#include "system/distribution.h"
#include "system/files.h"

enum {
        COMMAND_SIZE = 2 * PATH_SIZE,
        LOG_SECONDS_MIN = 24 * 3600,
};

/* --- Programs, units, files */

static void look_at_copy_programs(const struct work *w, const struct dialect *d)
{
        char path[PATH_SIZE + 32];
        bool is_whole = true;

        for (size_t i = 0; i < COPY_PROGRAMS_MAX && d->copy_programs[i]; i++) {
                snprintf(path, sizeof(path), "%s/%s", w->settings->bin_dir, d->copy_programs[i]);
                if (access(path, X_OK) == 0)
                        continue;
                advice_find(VERDICT_MISSING,
                            work_text("%s mariadb-backup", distribution_find("")->install),
                            "%s is missing", path);
                is_whole = false;
        }
        if (is_whole && d->copy_programs[0])
                advice_find(VERDICT_OK, NULL, "%s is installed", d->copy_programs[0]);
}

/* Looks for units that would start the server. Disabling them does not stop a server that failoverd has started. */
static void look_at_units(void)
{
        static const struct {
                const char *name, *command, *why;
        } units[] = {
                { "mariadb.socket", "systemctl disable --now mariadb.socket",
                  "it starts the server when a client connects" },
                { "mariadb.service", "systemctl disable mariadb.service",
                  "it starts the server at boot" },
                { "mysql.service", "systemctl disable mysql.service",
                  "it starts the server at boot" },
                { "mysqld.service", "systemctl disable mysqld.service",
                  "it starts the server at boot" },
        };
        bool is_quiet = true;

        for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
                if (!advice_unit_is_enabled(units[i].name))
                        continue;
                advice_find(VERDICT_WARNING, units[i].command, "%s is enabled: %s", units[i].name,
                            units[i].why);
                is_quiet = false;
        }
        if (is_quiet)
                advice_find(VERDICT_OK, NULL, "no systemd unit starts the server");
}

/* Red Hat's mysqld has this file capability. The kernel does not execute it in a unit that lacks it. */
static void look_at_capability(struct work *w)
{
        const char *server = w->settings->own->server;
        _cleanup_(freep) char *allowed = NULL;
        struct vfs_ns_cap_data file = { 0 };

        if (getxattr(server, "security.capability", &file, sizeof(file)) < 0 ||
            !(le32toh(file.data[0].permitted) & 1U << CAP_SYS_NICE))
                return;
        if (work_show_unit(w, "failoverd", "CapabilityBoundingSet", &allowed) < 0)
                advice_find_failure(w, VERDICT_WARNING, NULL);
        else if (strcmp(allowed, "infinity") != 0 &&
                 !(strtoull(allowed, NULL, 10) & 1U << CAP_SYS_NICE))
                advice_find(
                        VERDICT_MISSING,
                        "printf '[Service]\\nCapabilityBoundingSet=CAP_SYS_NICE\\n' | install -Dm644 "
                        "/dev/stdin /etc/systemd/system/failoverd.service.d/mysqld.conf && "
                        "systemctl daemon-reload && systemctl try-restart failoverd",
                        "%s needs CAP_SYS_NICE, which failoverd's unit does not allow", server);
}

static void look_at_password(struct work *w, const struct dialect *d)
{
        const char *path = w->settings->passfile;
        char password[PASSWORD_SIZE];

        if (password_read_for(w, d, password) < 0)
                advice_find_failure(w, VERDICT_MISSING, NULL);
        else if (path[0] == '\0')
                advice_find(
                        VERDICT_WARNING, NULL,
                        "%s has no password: "
                        "anyone who can connect from a member's address can copy the database; set passfile",
                        w->settings->replication_user);
        else
                advice_find(VERDICT_OK, NULL, "%s has the password of %s", path,
                            w->settings->replication_user);
}

/* --- Settings */

static void look_at_listen(const struct work *w, const struct options *o)
{
        const char *lacking = o->listen[0] != '\0' ? listen_find_lacking(w, o->listen, true) : "";
        const struct member *self = settings_self(w->settings);

        if (lacking[0] == '\0' || options_may_extend_listen(w, o))
                return;
        advice_find(self && strstr(work_text(",%s,", lacking), work_text(",%s,", self->address))
                            ? VERDICT_MISSING
                            : VERDICT_WARNING,
                    NULL,
                    "bind_address is %s, so nobody can reach the server at %s: change it in %s",
                    o->listen, lacking, option_files_find(w->settings, "bind[-_]address"));
}

static void look_at_filters(struct work *w)
{
        const char *filter = NULL;

        if (options_find_filter(w, &filter) < 0)
                advice_find_failure(w, VERDICT_WARNING, NULL);
        else if (filter)
                advice_find(
                        VERDICT_MISSING, NULL,
                        "%s keeps changes from reaching standbys, so a failover would lose them: "
                        "remove it from the server's option files, restart the server, and clone the standbys again",
                        filter);
}

/* @ret is all zero if they cannot be read. */
static void look_at_options(struct work *w, const struct dialect *d, struct options *ret)
{
        const char *command = option_files_example_command(w->settings, d);

        if (options_read(w, ret) < 0) {
                advice_find_failure(w, VERDICT_MISSING, NULL);
                return;
        }
        if (ret->missing && !ret->has_log_in_engine)
                advice_find(VERDICT_MISSING, command, "%s is missing in the server's option files",
                            ret->missing);
        else if (options_check(w) < 0)
                advice_find_failure(w, VERDICT_MISSING, NULL);
        else
                advice_find(
                        VERDICT_OK, NULL,
                        "the option files start the server read-only, and allow it to become the master");
        for (size_t i = 0; ret->advised[i]; i++)
                advice_find(VERDICT_WARNING, command, "%s is not in the option files: %s",
                            ret->advised[i]->line, ret->advised[i]->why);
        if (ret->unclonable[0] != '\0')
                advice_find(VERDICT_MISSING, NULL, "%s", ret->unclonable);
        if (ret->refused)
                advice_find(VERDICT_MISSING, NULL,
                            "%s %s: remove it from the server's option files", ret->refused->name,
                            ret->refused->why);
        if (ret->version > d->newest_tested)
                advice_find(VERDICT_WARNING, NULL,
                            "%s %u.%u is untested: failoverd is tested up to %u.%u", d->name,
                            ret->version / 10000, ret->version / 100 % 100,
                            d->newest_tested / 10000, d->newest_tested / 100 % 100);
        if (option_files_are_diverted(w->settings, d))
                advice_find(VERDICT_WARNING, OPTION_FILES_REMEDY, OPTION_FILES_DIVERTED);
        look_at_listen(w, ret);
        look_at_filters(w);
        overrides_preflight(w, ret);
}

/* --- The server that runs here */

static void look_at_log_age(struct work *w, MYSQL *m)
{
        char seconds[24];

        if (sql_get(w, m, sql_dialect(m)->log_seconds_sql, seconds, sizeof(seconds)) < 0)
                advice_find_failure(w, VERDICT_WARNING, NULL);
        else if (strcmp(seconds, "0") != 0 && strtoul(seconds, NULL, 10) < LOG_SECONDS_MIN)
                advice_find(
                        VERDICT_WARNING, NULL,
                        "the binary log is kept for %s s, "
                        "so a standby that is down for longer must be cloned again: raise binlog_expire_logs_seconds",
                        seconds);
}

/* With these commands, the last position of the old master is read from its binary log. */
static void look_at_log_encryption(struct work *w, MYSQL *m)
{
        char name[NAME_SIZE];

        if (w->settings->start_command.n == 0 && w->settings->stop_command.n == 0)
                return;
        if (sql_get(w, m,
                    "SHOW GLOBAL VARIABLES WHERE variable_name = 'binlog_encryption' AND value = 'ON'",
                    name, sizeof(name)) < 0)
                advice_find_failure(w, VERDICT_WARNING, NULL);
        else if (name[0] != '\0')
                advice_find(VERDICT_WARNING, NULL,
                            "binlog_encryption is on, so switchovers fail with start_command or "
                            "stop_command: remove these two options");
}

static void look_at_channel(struct work *w, MYSQL *m)
{
        struct replica here;

        if (replica_read(w, m, &here) < 0)
                w->error[0] = '\0'; /* a right that is missing is told with the others */
        else if (here.filter)
                advice_find(
                        VERDICT_MISSING, NULL,
                        "the server replicates with the filter %s, "
                        "so a failover would lose the filtered changes: remove it, and clone this standby again",
                        here.filter);
        else if (here.has_source && !here.uses_tls && w->settings->own->tls.mode >= TLS_REQUIRE)
                advice_find(VERDICT_WARNING,
                            work_text("failoverctl restart %s", w->settings->service),
                            "this standby still replicates without TLS");
}

static void look_at_tables(const struct work *w, const struct dialect *d)
{
        char text[TEXT_SIZE];

        hazards_describe_tables(w, d, text);
        if (text[0] != '\0')
                advice_find(d->clones_only_innodb ? VERDICT_MISSING : VERDICT_WARNING, NULL, "%s",
                            text);
}

static void look_at_hazard(struct work *w, MYSQL *m,
                           int (*describe)(struct work *, MYSQL *, char[static TEXT_SIZE]))
{
        char text[TEXT_SIZE];

        if (describe(w, m, text) < 0)
                advice_find_failure(w, VERDICT_WARNING, NULL);
        else if (text[0] != '\0')
                advice_find(VERDICT_WARNING, NULL, "%s", text);
}

static void look_at_running(struct work *w, MYSQL *m, bool runs_events)
{
        if (bootstrap_check_running(w, m) < 0)
                advice_find_failure(w, w->found->needs_restart ? VERDICT_WARNING : VERDICT_MISSING,
                                    NULL);
        if (w->found->needs_restart)
                advice_need_restart();
        look_at_log_age(w, m);
        look_at_log_encryption(w, m);
        look_at_channel(w, m);
        look_at_hazard(w, m, privileged_describe_revocation);
        look_at_hazard(w, m, hazards_describe_memory);
        preflight_rights(w, m, runs_events);
}

static bool look_at_server(struct work *w, const struct dialect *d, bool runs_events)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        pid_t pids[CLUSTER_PROCESSES_MAX];
        struct place p;
        char command[COMMAND_SIZE];
        int r;

        if (place_find(w, &p) < 0 || cluster_processes(&mysql_signs, p.data, pids) <= 0) {
                w->error[0] = '\0'; /* what is wrong with the directory was told */
                advice_find(VERDICT_OK, NULL,
                            "no server is running here, so its accounts were not checked");
                return false;
        }
        r = sql_connect_here(w, &m);
        if (r < 0)
                advice_find_failure(w, VERDICT_MISSING,
                                    r == -EHOSTUNREACH
                                            ? NULL
                                            : preflight_grants(w, d, command, sizeof(command)));
        else
                look_at_running(w, m, runs_events);
        group_commit_preflight(w, pids[0]);
        return true;
}

static void look_at_copy_port(struct work *w)
{
        const struct member *self = settings_self(w->settings);
        unsigned port = w->settings->own->copy_port;
        char command[COMMAND_SIZE];
        int fd;

        if (!self)
                return;
        fd = clone_listen(w);
        snprintf(command, sizeof(command), "ss -ltnp sport = :%u", port);
        if (fd < 0) {
                advice_find_failure(w, VERDICT_MISSING, command);
                return;
        }
        (void)close(fd); /* nobody has used it */
        advice_find(VERDICT_OK, NULL,
                    "port %u is free to receive a clone; firewalls were not tested", port);
}

int work_preflight(struct work *w)
{
        const struct dialect *d;
        struct options o;
        bool runs;

        if (options_find_dialect(w, &d) < 0) {
                advice_find_failure(w, VERDICT_MISSING,
                                    work_text("%s mariadb-server mariadb-backup",
                                              distribution_find("")->install));
                return 0;
        }
        look_at_copy_programs(w, d);
        look_at_units();
        look_at_capability(w);
        look_at_options(w, d, &o);
        if (log_name_check(w, &o) < 0)
                advice_find_failure(w, VERDICT_MISSING, NULL);
        if (!w->order.has_primary && !file_exists(work_file(w, "mysql")) &&
            bootstrap_check_new(w) < 0)
                advice_find(VERDICT_WARNING, NULL, "bootstrap --initdb would fail: %s", w->error);
        preflight_host(w, d);
        advice_look_at_data_dir(w);
        advice_look_at_room(w);
        look_at_tables(w, d);
        look_at_password(w, d);
        if (d->copy_programs[0])
                look_at_copy_port(w);
        runs = look_at_server(w, d, o.runs_events);
        if (o.dialect)
                admin_port_preflight(w, &o, runs);
        if (w->settings->may_flash_back && !d->rights->flashback)
                advice_find(VERDICT_WARNING, NULL, "%s has no flashback: set rejoin = clone",
                            d->name);
        preflight_members(w, d, runs);
        return 0;
}
