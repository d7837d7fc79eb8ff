/* The database of a service on this machine: user, programs, data directory, password file. */
#include <errno.h>
#include <libgen.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conf/upgraded.h"
#include "daemon/failoverctl/machine/machine.h"
#include "system/distribution.h"
#include "system/program.h"

#define DATABASE_SPARE (UINT64_C(1) << 30) /* its log may grow by that while a standby is away */

enum { PASSFILE_FIELDS = 5 }; /* host, port, database, user, password */

struct database {
        const char *service;
        const struct conf_postgres *conf;
        const struct passwd *user;
        struct installation now; /* as configured, or after a major upgrade */
        unsigned version; /* major, of the data directory or as configured; 0: not known */
};

/* What "@program -V" prints. Returns 0 or a negative errno. */
static int ask_version(const char *program, char *ret, size_t size)
{
        const struct program p = { .path = program,
                                   .argv = (const char *const[]){ program, "-V", NULL } };
        _cleanup_(buffer_done) struct buffer output = { 0 };
        int r = access(program, X_OK) < 0
                        ? -errno
                        : program_run(&p, &(struct program_io){ .output = &output });

        if (r < 0)
                return r;
        (void)snprintf(ret, size, "%s", (const char *)output.bytes); /* its beginning is enough */
        return 0;
}

static void look_at_programs(struct machine *m, const struct database *d)
{
        char path[CONF_VALUE_MAX + 64], usual[64], install[DISTRIBUTION_COMMAND_SIZE], said[128];
        unsigned version = 0;
        int r;

        distribution_find_postgres("", d->version, usual, sizeof(usual));
        (void)snprintf(path, sizeof(path), "%s/postgres",
                       d->now.bin_dir[0] ? d->now.bin_dir : usual);
        distribution_install_postgres("", d->version, install);
        /* The database's user has chosen this path, and we may be root. */
        if (strcmp(d->now.bin_dir, d->conf->bin_dir) != 0 && strcmp(d->now.bin_dir, usual) != 0) {
                bool is_there = access(path, X_OK) == 0;

                machine_find(m, is_there ? MACHINE_GOOD : MACHINE_WRONG, "%s: %s is %s", d->service,
                             path, is_there ? "installed" : "missing");
                return;
        }
        r = ask_version(path, said, sizeof(said));
        if (r == -ENOENT)
                machine_find(m, MACHINE_WRONG, "%s: %s is missing; run: %s", d->service, path,
                             install);
        else if (r < 0 || sscanf(said, "postgres (PostgreSQL) %u", &version) != 1)
                machine_find(m, MACHINE_UNKNOWN, "%s: cannot find out the version of %s%s%s",
                             d->service, path, r < 0 ? ": " : "", r < 0 ? strerror(-r) : "");
        else
                machine_find(m, version == d->version ? MACHINE_GOOD : MACHINE_WRONG,
                             "%s: %s is version %u%s", d->service, path, version,
                             version == d->version ? "" : ", but the database has another version");
}

static void look_at_data(struct machine *m, const struct database *d)
{
        const char *dir = d->now.data_dir;
        char parent[CONF_VALUE_MAX];
        struct stat st;

        if (stat(dir, &st) == 0) {
                machine_find(m, st.st_uid == d->user->pw_uid ? MACHINE_GOOD : MACHINE_WRONG,
                             "%s: %s %s to %s", d->service, dir,
                             st.st_uid == d->user->pw_uid ? "belongs" : "does not belong",
                             d->conf->database.user);
                return;
        }
        if (errno != ENOENT) {
                machine_find(m, MACHINE_UNKNOWN, "%s: %s: %s", d->service, dir, strerror(errno));
                return;
        }
        (void)snprintf(parent, sizeof(parent), "%s", dir);
        if (stat(dirname(parent), &st) == 0 && st.st_uid == d->user->pw_uid)
                machine_find(m, MACHINE_GOOD,
                             "%s: %s can be created by bootstrap --initdb or clone", d->service,
                             dir);
        else
                machine_find(m, MACHINE_WRONG,
                             "%s: %s cannot be created by user %s; run: install -d -o %s %s",
                             d->service, dir, d->conf->database.user, d->conf->database.user,
                             parent);
}

/* As its owner, or by his first group; a file that everybody may read is one that libpq ignores. */
static bool reads_passfile(const struct passwd *user, const struct stat *st)
{
        if ((st->st_mode & S_IRWXO) != 0)
                return false;
        return st->st_uid == user->pw_uid
                       ? (st->st_mode & S_IRUSR) != 0
                       : st->st_gid == user->pw_gid && (st->st_mode & S_IRGRP) != 0;
}

/* A likely mistake that libpq accepts in silence, or NULL. */
static const char *doubt_password(const char *line)
{
        size_t n = strcspn(line, "\r\n"), n_fields = 1;

        for (size_t i = 0; i < n; i += line[i] == '\\' ? 2 : 1)
                n_fields += line[i] == ':';
        if (line[0] == '#' || n_fields == 1)
                return NULL;
        if (n_fields > PASSFILE_FIELDS)
                return "a colon cuts the password short; write \\: for a colon that is part of a field";
        return strchr(" \t", line[n - 1])
                       ? "the password ends with white space; remove it unless it is intended"
                       : NULL;
}

static void look_at_passwords(struct machine *m, const char *service, const char *path)
{
        FILE *file = fopen(path, "re");
        const char *doubt = NULL;
        unsigned line = 0;
        size_t n_max = 0;
        char *text = NULL;

        for (; file && !doubt && getline(&text, &n_max, file) >= 0; line++)
                doubt = doubt_password(text);
        free(text);
        if (file)
                (void)fclose(file); /* read only */
        if (doubt)
                machine_find(m, MACHINE_UNKNOWN, "%s: passfile %s:%u: %s", service, path, line,
                             doubt);
        else
                machine_find(m, MACHINE_GOOD, "%s: passfile %s is usable", service, path);
}

static void look_at_passfile(struct machine *m, const struct database *d)
{
        const char *path = d->conf->passfile;
        struct stat st;

        if (!path[0])
                return;
        if (stat(path, &st) < 0)
                machine_find(m, errno == ENOENT ? MACHINE_WRONG : MACHINE_UNKNOWN,
                             "%s: passfile %s: %s", d->service, path, strerror(errno));
        else if (!reads_passfile(d->user, &st))
                machine_find(
                        m, MACHINE_WRONG,
                        "%s: passfile %s is ignored unless only %s can read it; run: chown %s %s; "
                        "chmod 600 %s",
                        d->service, path, d->conf->database.user, d->conf->database.user, path,
                        path);
        else
                look_at_passwords(m, d->service, path);
}

void machine_look_at_database(struct machine *m, const struct conf_service *s)
{
        struct database d = { .service = s->name,
                              .conf = conf_service_postgres(s),
                              .user = getpwnam(s->database->user) };

        if (conf_find_installation(m->conf, s, &d.now) && d.conf->version != 0 &&
            d.conf->version != d.now.version)
                machine_find(m, MACHINE_GOOD, "%s: version %u is read as %u since the upgrade",
                             s->name, d.conf->version, d.now.version);
        d.version = installation_version_of(d.now.data_dir);
        if (d.version == 0)
                d.version = d.now.version;
        if (d.version == 0)
                machine_find(
                        m, MACHINE_UNKNOWN,
                        "%s: unknown PostgreSQL version: it is neither in the configuration nor in %s",
                        s->name, d.now.data_dir);
        else if (d.now.version != 0 && d.now.version != d.version)
                machine_find(m, MACHINE_WRONG,
                             "%s: %s has version %u, but the configuration says %u", s->name,
                             d.now.data_dir, d.version, d.now.version);
        else
                look_at_programs(m, &d);
        if (!d.user) {
                machine_find(m, MACHINE_WRONG, "%s: the database's user \"%s\" does not exist",
                             s->name, d.conf->database.user);
                return;
        }
        look_at_data(m, &d);
        look_at_passfile(m, &d);
        machine_look_at_room(m, d.now.data_dir, DATABASE_SPARE);
}
