/* Creates a new database with the family's own program. Only root and the owner can log in, without a password. */
#include "actions/mysql/jobs/base/base.h"

#include <stdio.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "system/files.h"

/* For MySQL's server, a line each. */
#define ACCOUNTS                                                                                   \
        "INSTALL PLUGIN auth_socket SONAME 'auth_socket.so';\n"                                    \
        "INSTALL PLUGIN clone SONAME 'mysql_clone.so';\n"                                          \
        "CREATE USER '%s'@localhost IDENTIFIED WITH auth_socket;\n"                                \
        "GRANT ALL ON *.* TO '%s'@localhost WITH GRANT OPTION;\n"                                  \
        "ALTER USER root@localhost IDENTIFIED WITH auth_socket;\n"

int create_mariadb(struct work *w)
{
        char file[PATH_SIZE + 20], dir[PATH_SIZE + 20], user[NAME_SIZE + 32];
        const char *args[] = { file, dir, user, "--skip-test-db", NULL };
        bool has_file = w->settings->own->config_file[0] != '\0';

        snprintf(file, sizeof(file), "--defaults-file=%s", w->settings->own->config_file);
        snprintf(dir, sizeof(dir), "--datadir=%s", w->settings->data_dir);
        snprintf(user, sizeof(user), "--auth-root-socket-user=%s", w->settings->user);
        return work_run(w, "mariadb-install-db", args + (has_file ? 0 : 1), NULL, NULL);
}

enum { ARGS_MAX = 12 };

static int initialize(struct work *w, const char *scratch, const char *data_dir,
                      const char *const *options)
{
        const char *path = work_text("%s/accounts.sql", scratch);
        char dir[PATH_SIZE + 20], init[PATH_SIZE + 20], accounts[1024];
        const struct settings *s = w->settings;
        const char *args[ARGS_MAX] = { 0 };
        size_t n = 0;
        int r;

        snprintf(accounts, sizeof(accounts), ACCOUNTS, s->user, s->user);
        r = file_write(path, accounts, 0600);
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", path);
        snprintf(dir, sizeof(dir), "--datadir=%s", data_dir);
        snprintf(init, sizeof(init), "--init-file=%s", path);
        while (*options)
                args[n++] = *options++;
        args[n++] = "--autocommit=ON"; /* the server's own script depends on these two */
        args[n++] = "--completion-type=NO_CHAIN";
        args[n++] = "--initialize-insecure";
        args[n++] = dir;
        args[n] = init;
        r = work_run_path(w, s->own->server, args, NULL, NULL);
        (void)unlink(path); /* the next one replaces it */
        return r;
}

/* Without the option files: no plugin is loaded for this, and the options of one would be refused as unknown. */
int create_mysql_in(struct work *w, const char *scratch, const char *data_dir)
{
        struct options o;
        const char *const options[] = { "--no-defaults", "--loose-innodb-redo-log-capacity=16M",
                                        o.layout[0],     o.layout[1],
                                        o.layout[2],     NULL };

        TRY(options_read(w, &o));
        return initialize(w, scratch, data_dir, options);
}

int create_for_trial(struct work *w, const char *scratch, const char *data_dir)
{
        const char *tmpdir = work_text("--tmpdir=%s", scratch);
        const char *const mysql[] = { "--no-defaults", "--loose-innodb-redo-log-capacity=16M",
                                      "--innodb-buffer-pool-size=32M", tmpdir, NULL };
        const char *const mariadb[] = { "--no-defaults",
                                        work_text("--datadir=%s", data_dir),
                                        work_text("--auth-root-socket-user=%s", w->settings->user),
                                        "--skip-test-db",
                                        "--skip-name-resolve",
                                        "--innodb-log-file-size=16M",
                                        "--innodb-buffer-pool-size=32M",
                                        tmpdir,
                                        NULL };
        const struct dialect *d;

        TRY(options_find_dialect(w, &d));
        if (d->family == FAMILY_MYSQL)
                return initialize(w, scratch, data_dir, mysql);
        return work_run(w, "mariadb-install-db", mariadb, NULL, NULL);
}

int create_mysql(struct work *w)
{
        const char *config_file = w->settings->own->config_file;
        char file[PATH_SIZE + 20], scratch[PATH_SIZE];
        const char *const options[] = { config_file[0] != '\0' ? file : NULL, NULL };

        snprintf(file, sizeof(file), "--defaults-file=%s", config_file);
        TRY(apparmor_find_scratch(w, scratch));
        return initialize(w, scratch, w->settings->data_dir, options);
}
