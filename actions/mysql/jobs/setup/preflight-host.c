/* What the server's package has set up around it: its unit, its folders and its AppArmor profile. */
#include <string.h>
#include <unistd.h>

#include "actions/agent/jobs/advice.h"
#include "actions/agent/jobs/environment.h"
#include "actions/agent/jobs/place.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/setup/setup.h"
#include "election/base/cleanup.h"
#include "system/files.h"

const char *jobs_find_unit(struct work *w)
{
        /* The unit's server reads the default option files. */
        if (w->settings->own->config_file[0] != '\0')
                return NULL;
        if (file_exists("/lib/systemd/system/mariadb.service"))
                return "mariadb";
        if (file_exists("/lib/systemd/system/mysqld.service"))
                return "mysqld";
        return file_exists("/lib/systemd/system/mysql.service") ? "mysql" : NULL;
}

/* The variable is also the usual way to start a server once with --skip-grant-tables. */
static void look_at_unit_options(struct work *w)
{
        _cleanup_(environment_done) struct environment e = { 0 };
        const char *unit = work_unit_of_server(w);
        size_t at;

        if (unit && environment_ask_unit(&e, w, unit) < 0)
                advice_find_failure(w, VERDICT_WARNING, NULL);
        at = environment_find(&e, "MYSQLD_OPTS");
        if (at < e.n && strstr(e.list[at], "--"))
                advice_find(VERDICT_WARNING, NULL,
                            "the unit %s has %s, which failoverd does not pass to the server: "
                            "move these options into an option file",
                            unit, e.list[at]);
}

static const char *dir_of(const char *path)
{
        return work_text("%.*s", (int)(strrchr(path, '/') - path), path);
}

/* The server does not start unless it can write this file. */
static void look_at_file(const struct work *w, const char *option, const char *path)
{
        const char *user = w->settings->user;

        if (path[0] != '/' || options_is_in_data(w, path) ||
            strcmp(dir_of(path), dir_of(w->settings->own->socket)) == 0 ||
            access(file_exists(path) ? path : dir_of(path), W_OK) == 0)
                return;
        advice_find(VERDICT_MISSING, NULL, "%s cannot write %s, the server's %s", user, path,
                    option);
}

static void look_at_files(struct work *w)
{
        const char *socket = w->settings->own->socket, *name, *value, *pid_file = "";
        _cleanup_(freep) char *options = NULL;
        char log[PATH_SIZE];

        if (!options_is_in_data(w, socket))
                advice_look_at_socket_dir(w, dir_of(socket));
        if (options_find_error_log(w, log) < 0 || options_list(w, &options) < 0) {
                w->error[0] = '\0'; /* it is reported with the settings */
                return;
        }
        for (char *rest = options; (name = options_next(&rest, &value));)
                if (strcmp(name, "pid_file") == 0)
                        pid_file = value;
        look_at_file(w, "log_error", log);
        look_at_file(w, "pid_file", pid_file);
}

/* A clone is made beside the data directory, unless that cannot be renamed. */
static void look_at_apparmor(struct work *w)
{
        struct place p;

        if (place_find(w, &p) < 0) {
                advice_find_failure(w, VERDICT_MISSING, NULL);
                return;
        }
        if (!apparmor_forbids(w, p.stays ? p.data : work_text("%s.new-test", p.data)))
                return;
        advice_find(
                VERDICT_MISSING,
                work_text(
                        "echo '\"%s{,.new-*}/{,**}\" rwk,' >>/etc/apparmor.d/local/usr.sbin.mysqld"
                        " && apparmor_parser -r /etc/apparmor.d/usr.sbin.mysqld",
                        p.data),
                "AppArmor keeps the server out of %s%s", p.data,
                p.stays ? "" : ".new-*, where clones are made");
}

void preflight_host(struct work *w, const struct dialect *d)
{
        advice_look_at_unit(w);
        look_at_unit_options(w);
        if (w->settings->start_command.n == 0)
                look_at_files(w);
        if (d->family == FAMILY_MYSQL)
                look_at_apparmor(w);
}
