/* Finds the MariaDB or MySQL databases of this machine, and asks one. */
#include <fnmatch.h>
#include <sys/stat.h>

#include "daemon/failoverctl/host/host.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/distribution.h"
#include "system/files.h"
#include "system/io.h"

#define SERVERS "@(mariadbd|mysqld)"
#define DEFAULTS_FILE "--defaults-file="

/* The last value of the option @pattern in what "--print-defaults" says, or @usual. */
static const char *option_in(struct host *h, const char *arguments, const char *pattern,
                             const char *usual)
{
        _cleanup_(freep) char *copy = must_copy(arguments, strlen(arguments));
        const char *whole = host_print(h, "--?(loose[-_])%s=*", pattern), *value = usual;

        for (char *rest = copy, *word; (word = strsep(&rest, " \n"));)
                if (fnmatch(whole, word, FNM_EXTMATCH) == 0)
                        value = strchr(word, '=') + 1;
        return host_text(h, value);
}

static void read_tls(struct host *h, struct database *db, const char *arguments)
{
        /* MySQL takes these files from its data directory if no option names others. */
        bool finds = !db->is_mariadb;
        const char *certificate = option_in(h, arguments, "ssl[-_]cert",
                                            finds ? "server-cert.pem" : "");
        const char *key = option_in(h, arguments, "ssl[-_]key",
                                    finds ? "server-key.pem" : certificate);

        db->ca = database_path(h, db, option_in(h, arguments, "ssl[-_]ca", finds ? "ca.pem" : ""));
        (void)database_take_certificate(h, db, certificate, key); /* or it has none */
}

static void read_options(struct host *h, struct database *db, const char *arguments)
{
        const char *dir = option_in(h, arguments, "datadir", "/var/lib/mysql");
        size_t n = strlen(dir);

        while (n > 1 && dir[n - 1] == '/')
                n--;
        db->data_dir = host_print(h, "%.*s", (int)n, dir);
        db->user = option_in(h, arguments, "user", "mysql");
        db->socket = option_in(h, arguments, "socket", distribution_find("")->mysql_socket);
        db->port = strtol(option_in(h, arguments, "port", "3306"), NULL, 10);
        db->has_log = fnmatch("*[-]-log[-_]bin[= ]*", arguments, 0) == 0;
        read_tls(h, db, arguments);
}

/* Each database is a directory. */
static void read_data(struct host *h, struct database *db)
{
        static const char own[] = "@(.*|#*|lost+found|mysql|performance_schema|sys)";
        _cleanup_(closedirp) DIR *d = opendir(db->data_dir);

        for (const struct dirent *entry; d && (entry = readdir(d));) {
                db->exists |= streq(entry->d_name, "mysql");
                db->has_data |= fnmatch(own, entry->d_name, FNM_EXTMATCH) != 0 &&
                                database_has_file(h, db, host_print(h, "%s/", entry->d_name));
        }
}

static bool is_in(const struct database *db, const char *dir)
{
        _cleanup_(freep) char *real = realpath(db->data_dir, NULL);

        return real && streq(real, dir);
}

static void note_server(struct host *h, pid_t pid, const char *dir, void *userdata)
{
        struct database *db = userdata;
        const char *config_file = host_argument_of(h, pid, DEFAULTS_FILE);

        if (!is_in(db, dir)) {
                db->has_own_files |= !config_file[0] && !db->config_file[0];
                return;
        }
        db->is_running = true;
        db->has_own_files |= !streq(config_file, db->config_file);
        if (db->config_file[0])
                db->unit = unit_of_process(h, pid);
}

static struct database *find_by_server(struct host *h, const char *server, const char *config_file)
{
        const char *version = file_exists(server) ? HOST_RUN(h, NULL, server, "--version") : NULL;
        const char *own = host_print(h, DEFAULTS_FILE "%s", config_file);
        const char *arguments = !version ? NULL
                                : config_file[0]
                                        ? HOST_RUN(h, NULL, server, own, "--print-defaults")
                                        : HOST_RUN(h, NULL, server, "--print-defaults");
        unsigned major, minor;
        struct database *db;

        if (!arguments ||
            sscanf(version, "%*s Ver %4u.%4u", &major, &minor) != 2) /* NOLINT: four digits fit */
                return NULL;
        db = database_new(h, "mysql");
        db->is_mariadb = strstr(version, WORDS_OF(mariadbd, "MariaDB"));
        db->title = host_print(h, "%s %u.%u", db->is_mariadb ? "MariaDB" : "MySQL", major, minor);
        db->config_file = config_file;
        read_options(h, db, arguments);
        read_data(h, db);
        host_each_server(h, SERVERS, note_server, db);
        return db;
}

/* Root will add a line to the file, and any user can start a process that names one. */
struct database *mysql_read(struct host *h, const char *config_file)
{
        static const char *const servers[] = { "/usr/sbin/mariadbd", "/usr/libexec/mariadbd",
                                               "/usr/sbin/mysqld", "/usr/libexec/mysqld" };
        struct database *db = NULL;
        struct stat st;

        if (config_file[0] && (config_file[0] != '/' || lstat(config_file, &st) < 0 ||
                               !S_ISREG(st.st_mode) || st.st_uid != 0))
                return NULL;
        for (size_t i = 0; !db && i < sizeof(servers) / sizeof(servers[0]); i++)
                db = find_by_server(h, servers[i], config_file);
        return db;
}

static void add_running(struct host *h, pid_t pid, const char *dir, void *userdata)
{
        const char *config_file = host_argument_of(h, pid, DEFAULTS_FILE);
        struct database **list = userdata, *db = config_file[0] ? mysql_read(h, config_file) : NULL;

        if (db && is_in(db, dir) && !DATABASE_FIND(*list, data_dir, db->data_dir))
                LL_APPEND(*list, db);
}

void mysql_find(struct host *h, struct database **list)
{
        struct database *db = mysql_read(h, "");

        if (db)
                LL_APPEND(*list, db);
        host_each_server(h, SERVERS, add_running, (void *)list);
}

const char *mysql_ask(struct host *h, const struct database *db, const char *user, const char *sql)
{
        const char *client = file_exists("/usr/bin/mariadb") ? "mariadb" : "mysql";
        const char *login = host_print(h, "--user=%s", user ? user : "root");

        return host_run(h, user, ARGV(client, "-NB", login, "--socket", db->socket),
                        host_print(h, "%s\n", sql));
}
