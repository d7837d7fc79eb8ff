/* Finds the MariaDB or MySQL database of this machine, and asks it. */
#include <fnmatch.h>

#include "daemon/failoverctl/host/host.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/distribution.h"
#include "system/files.h"
#include "system/io.h"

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

static void note_server(struct host *h, pid_t pid, const char *dir, void *userdata)
{
        struct database *db = userdata;
        _cleanup_(freep) char *real = realpath(db->data_dir, NULL);
        bool is_ours = real && streq(real, dir);

        db->is_running |= is_ours;
        db->has_own_files |= !is_ours || host_argument_of(h, pid, "--defaults-file=")[0];
}

static struct database *find_by_server(struct host *h, const char *server)
{
        const char *version = file_exists(server) ? HOST_RUN(h, NULL, server, "--version") : NULL;
        const char *arguments = version ? HOST_RUN(h, NULL, server, "--print-defaults") : NULL;
        unsigned major, minor;
        struct database *db;

        if (!arguments ||
            sscanf(version, "%*s Ver %4u.%4u", &major, &minor) != 2) /* NOLINT: four digits fit */
                return NULL;
        db = database_new(h, "mysql");
        db->is_mariadb = strstr(version, WORDS_OF(mariadbd, "MariaDB"));
        db->title = host_print(h, "%s %u.%u", db->is_mariadb ? "MariaDB" : "MySQL", major, minor);
        read_options(h, db, arguments);
        read_data(h, db);
        host_each_server(h, "@(mariadbd|mysqld)", note_server, db);
        return db;
}

void mysql_find(struct host *h, struct database **list)
{
        static const char *const servers[] = { "/usr/sbin/mariadbd", "/usr/libexec/mariadbd",
                                               "/usr/sbin/mysqld", "/usr/libexec/mysqld" };
        struct database *db = NULL;

        for (size_t i = 0; !db && i < sizeof(servers) / sizeof(servers[0]); i++)
                db = find_by_server(h, servers[i]);
        if (db)
                LL_APPEND(*list, db);
}

const char *mysql_ask(struct host *h, const struct database *db, const char *user, const char *sql)
{
        const char *client = file_exists("/usr/bin/mariadb") ? "mariadb" : "mysql";
        const char *login = host_print(h, "--user=%s", user ? user : "root");

        return host_run(h, user, ARGV(client, "-NB", login, "--socket", db->socket),
                        host_print(h, "%s\n", sql));
}
