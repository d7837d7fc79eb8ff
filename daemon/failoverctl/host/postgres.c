/* Finds the PostgreSQL databases of this machine, and asks one. */
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <inttypes.h>
#include <pwd.h>
#include <sys/stat.h>

#include "daemon/failoverctl/host/host.h"
#include "system/distribution.h"
#include "system/files.h"
#include "system/io.h"
#include "system/pidfile.h"

enum { FIRST_USERS_OID = 16384 };

/* What a clone or the set-up leaves beside a data directory is no further database. */
#define OUR_COPIES "*.@(old|old-*|new-*|arriving|replaced|before-failoverd)"

struct database *postgres_new(struct host *h, int64_t version)
{
        struct database *db = database_new(h, "postgres");
        char bin_dir[PATH_MAX];

        distribution_find_postgres("", (unsigned)version, bin_dir, sizeof(bin_dir));
        db->title = host_print(h, "PostgreSQL %" PRId64, version);
        db->user = "postgres";
        db->version = version;
        db->bin_dir = host_text(h, bin_dir);
        db->port = POSTGRES_PORT;
        db->socket = POSTGRES_SOCKET_DIR;
        return db;
}

bool postgres_is_installed(struct host *h, const struct database *db)
{
        return file_exists(host_print(h, "%s/postgres", db->bin_dir));
}

/* What the server would start with. */
static const char *read_setting(struct host *h, const struct database *db, const char *name)
{
        const char *file = db->config_file;
        const char *dir = db->data_dir[0]
                                  ? db->data_dir
                                  : host_print(h, "%.*s", (int)(basename(file) - 1 - file), file);
        const char *value = HOST_RUN(h, db->user, host_print(h, "%s/postgres", db->bin_dir), "-D",
                                     dir, "-c", host_print(h, "config_file=%s", file), "-C", name);

        return value ? host_text(h, value) : "";
}

static void read_settings(struct host *h, struct database *db)
{
        int64_t port = strtol(read_setting(h, db, "port"), NULL, 10);
        const char *sockets = read_setting(h, db, "unix_socket_directories");

        if (port != 0)
                db->port = port;
        if (sockets[0] == '/')
                db->socket = host_print(h, "%.*s", (int)strcspn(sockets, ","), sockets);
        db->listen = read_setting(h, db, "listen_addresses");
        if (database_take_certificate(h, db, read_setting(h, db, "ssl_cert_file"),
                                      read_setting(h, db, "ssl_key_file")))
                db->ca = database_path(h, db, read_setting(h, db, "ssl_ca_file"));
}

/* Files of databases and of tables are named by their OIDs, and those of initdb are the low ones. */
static bool has_data(struct host *h, const struct database *db)
{
        const char *pattern = host_print(h, "%s/{base,base/*,pg_tblspc}/[0-9]*", db->data_dir);
        glob_t found = { 0 };
        bool has = false;

        (void)glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &found); /* or the list is empty */
        for (size_t i = 0; !has && i < found.gl_pathc; i++)
                has = strtoul(strrchr(found.gl_pathv[i], '/') + 1, NULL, 10) >= FIRST_USERS_OID;
        globfree(&found);
        return has;
}

/* It is the first field of the control file in every version. */
static const char *read_system_id(struct host *h, const struct database *db)
{
        const char *path = host_print(h, "%s/global/pg_control", db->data_dir);
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
        uint64_t id;

        return fd >= 0 && read(fd, &id, sizeof(id)) == (ssize_t)sizeof(id)
                       ? host_print(h, "%" PRIu64, id)
                       : "";
}

struct sighting {
        const char *data_dir;
        const char *config_file, *bin_dir; /* "": the usual ones */
        const struct pidfile *running; /* or NULL */
};

static void add(struct host *h, struct database **list, const struct sighting *seen)
{
        _cleanup_(freep) char *real = realpath(seen->data_dir, NULL), *version = NULL;
        const struct passwd *owner;
        struct database *db;
        struct stat st;

        if (!real || DATABASE_FIND(*list, real_dir, real) ||
            file_read(host_print(h, "%s/PG_VERSION", seen->data_dir), &version) < 0 ||
            stat(real, &st) < 0 || !(owner = getpwuid(st.st_uid)))
                return;
        db = postgres_new(h, strtol(version, NULL, 10));
        db->user = host_text(h, owner->pw_name);
        db->data_dir = host_text(h, seen->data_dir);
        db->real_dir = host_text(h, real);
        db->config_file = database_path(
                h, db, seen->config_file[0] ? seen->config_file : "postgresql.conf");
        if (seen->bin_dir[0])
                db->bin_dir = seen->bin_dir;
        db->exists = true;
        db->has_data = has_data(h, db);
        db->is_running = seen->running;
        db->is_standby = database_has_file(h, db, "standby.signal");
        db->system_id = read_system_id(h, db);
        read_settings(h, db);
        /* A running server may have got these on its command line. */
        if (seen->running && seen->running->port != 0)
                db->port = seen->running->port;
        if (seen->running && seen->running->socket_dir[0] == '/')
                db->socket = host_text(h, seen->running->socket_dir);
        LL_APPEND(*list, db);
}

/* The working directory has its links resolved; the pid file names it as the configuration does. */
static void add_running(struct host *h, pid_t pid, const char *dir, void *list)
{
        const char *config_file = host_argument_of(h, pid, "config_file=");
        _cleanup_(freep) char *text = NULL;
        struct pidfile file;

        if (file_read(host_print(h, "%s/postmaster.pid", dir), &text) < 0 ||
            pidfile_parse(text, &file) < 0 || file.single_user)
                return;
        if (!config_file[0])
                config_file = host_argument_of(h, pid, "--config-file=");
        add(h, (struct database **)list,
            &(struct sighting){ file.data_dir, config_file, host_bin_dir_of(h, pid), &file });
}

static void add_debians(struct host *h, struct database **list, const char *config_file)
{
        struct database *db = postgres_new(
                h, strtol(config_file + strlen(POSTGRES_DEBIAN_CONFIGURATIONS), NULL, 10));

        db->config_file = host_print(h, "%s", config_file);
        add(h, list,
            &(struct sighting){ read_setting(h, db, "data_directory"), config_file, "", NULL });
}

/* Red Hat's packages create no database, so the newest installed version stands for one that is yet to be made. */
static void add_installed(struct host *h, struct database **list)
{
        enum { VERSION_FIRST = 13, VERSION_LAST = 40 };

        for (int version = VERSION_LAST; version >= VERSION_FIRST; version--) {
                struct database *db = postgres_new(h, version);

                if (!postgres_is_installed(h, db))
                        continue;
                if (strstr(db->bin_dir, "/usr/lib/postgresql/"))
                        db->data_dir = host_print(h, "/var/lib/postgresql/%d/main", version);
                else if (strstr(db->bin_dir, "/usr/pgsql-"))
                        db->data_dir = host_print(h, "/var/lib/pgsql/%d/data", version);
                else
                        db->data_dir = "/var/lib/pgsql/data";
                LL_APPEND(*list, db);
                return;
        }
}

void postgres_find(struct host *h, struct database **list)
{
        glob_t found = { 0 };

        host_each_server(h, "@(postgres|postmaster)", add_running, (void *)list);
        (void)glob(POSTGRES_DEBIAN_CONFIGURATIONS "*/*/postgresql.conf", 0, NULL,
                   &found); /* or none */
        for (size_t i = 0; i < found.gl_pathc; i++)
                add_debians(h, list, found.gl_pathv[i]);
        globfree(&found);
        (void)glob("/var/lib/{pgsql/data,pgsql/*/data,postgresql/*/*}", GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++)
                if (fnmatch(OUR_COPIES, found.gl_pathv[i], FNM_EXTMATCH) != 0)
                        add(h, list, &(struct sighting){ found.gl_pathv[i], "", "", NULL });
        globfree(&found);
        if (!DATABASE_FIND(*list, kind, "postgres"))
                add_installed(h, list);
}

const char *postgres_ask(struct host *h, const struct database *db, const char *const *environment,
                         const char *sql)
{
        const char *argv[CTL_ARGUMENTS_MAX] = { POSTGRES_OPTIONS };
        size_t n = 1;

        while (environment && *environment)
                argv[n++] = *environment++;
        argv[n++] = host_print(h, "%s%spsql", db->bin_dir, db->bin_dir[0] ? "/" : "");
        argv[n++] = "-XAtqw";
        argv[n++] = "--dbname=postgres";
        argv[n++] = "--set=ON_ERROR_STOP=1";
        argv[n++] = host_print(h, "--set=certificate=%s", db->certificate);
        argv[n++] = host_print(h, "--set=key=%s", db->key);
        argv[n++] = host_print(h, "--host=%s", db->socket);
        argv[n] = host_print(h, "--port=%" PRId64, db->port);
        return host_run(h, db->user, argv, sql);
}
