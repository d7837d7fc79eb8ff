/*
 * MySQL's servers copy each other, by a plugin. The one that fetches here is a small helper that exists for this alone:
 * the server of this member, if it runs, goes on until the copy is whole.
 */
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"

enum {
        ASK_MSEC = 1000, /* how often the operator hears of the progress */
};

#define DONOR_TIMEOUT (30 * USEC_PER_SEC)
#define HELPER "copying" /* the folder of its files */
#define INSTALL "INSTALL PLUGIN clone SONAME 'mysql_clone.so'"

struct helper {
        char dir[PATH_SIZE], socket[PATH_SIZE];
        pid_t pid;
        const char *character_sets[3]; /* as arguments */
};

int clone_mysql_offer(struct work *w, MYSQL *m)
{
        char is_there[8];

        TRY(sql_get(w, m,
                    "SELECT count(*) FROM information_schema.plugins WHERE plugin_name = 'clone'",
                    is_there, sizeof(is_there)));
        return strcmp(is_there, "0") != 0 ? 0 : sql_run(w, m, INSTALL);
}

/* --- The helper */

/* A clone needs the primary's, which may come from the service's settings and not from option files. */
static int ask_character_sets(struct work *w, MYSQL *there, struct helper *h)
{
        static const char *const names[] = { "character_set_server", "collation_server",
                                             "character_set_filesystem" };
        char value[NAME_SIZE];

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                TRY(sql_get(w, there, work_text("SELECT @@global.%s", names[i]), value,
                            sizeof(value)));
                h->character_sets[i] = work_text("--%s=%s", names[i], value);
        }
        return 0;
}

/* The helper reads this node's option files, because some options must match the primary's. */
static int launch(struct work *w, struct helper *h)
{
        const struct settings *s = w->settings;
        char file[PATH_SIZE + 20], dir[PATH_SIZE + 20], socket[PATH_SIZE + 20], log[PATH_SIZE + 32];
        const char *const args[] = { file,
                                     dir,
                                     socket,
                                     log,
                                     "--pid-file=helper.pid",
                                     "--skip-networking",
                                     "--mysqlx=OFF",
                                     "--skip-log-bin",
                                     "--super-read-only=OFF",
                                     "--read-only=OFF",
                                     "--skip-replica-start",
                                     h->character_sets[0],
                                     h->character_sets[1],
                                     h->character_sets[2],
                                     NULL };
        _cleanup_(closep) int fd = open("/dev/null", O_RDWR | O_CLOEXEC);

        if (fd < 0)
                return work_fail_errno(w, -errno, "cannot open /dev/null");
        snprintf(file, sizeof(file), "--defaults-file=%s", s->own->config_file);
        snprintf(dir, sizeof(dir), "--datadir=%s", h->dir);
        snprintf(socket, sizeof(socket), "--socket=%s", h->socket);
        snprintf(log, sizeof(log), "--log-error=%s/error.log", h->dir);
        return work_begin_program(w, s->own->server,
                                  args + (s->own->config_file[0] != '\0' ? 0 : 1),
                                  (const int[]){ fd, fd, fd }, &h->pid);
}

static int begin(struct work *w, struct helper *h, MYSQL **ret)
{
        char scratch[PATH_SIZE];
        int r;

        TRY(apparmor_find_scratch(w, scratch));
        words_print(h->dir, sizeof(h->dir), "%s/" HELPER, scratch);
        words_print(h->socket, sizeof(h->socket), "%s/s", h->dir);
        r = dir_remove(h->dir);
        if (r < 0)
                return work_fail_errno(w, r, "cannot remove %s", h->dir);
        r = create_mysql_in(w, scratch, h->dir);
        if (r == 0)
                r = launch(w, h);
        while (r == 0 && sql_connect_socket(w, h->socket, ret) < 0) {
                if (waitpid(h->pid, NULL, WNOHANG) == h->pid) {
                        h->pid = 0;
                        return work_fail(
                                w, "the temporary server for the clone exited; see %s/error.log",
                                h->dir);
                }
                if (!work_wait(w))
                        return -ETIMEDOUT;
        }
        if (r == 0)
                w->error[0] = '\0';
        return r;
}

static void end(struct helper *h)
{
        if (h->pid > 0 && kill(h->pid, SIGKILL) == 0)
                (void)waitpid(h->pid, NULL, 0); /* it has nothing that is worth a shutdown */
        (void)dir_remove(h->dir); /* or the next clone removes it */
}

/* --- Copying */

static void show_progress(struct work *w, const struct helper *h)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        char text[TEXT_SIZE];

        if (sql_connect_socket(w, h->socket, &m) == 0 &&
            sql_get(w, m,
                    "SELECT concat(format_bytes(sum(data)), ' of ', format_bytes(sum(estimate)), ' copied (',"
                    " floor(100 * sum(data) / sum(estimate)), ' %)')"
                    " FROM performance_schema.clone_progress WHERE estimate > 0",
                    text, sizeof(text)) == 0 &&
            text[0] != '\0')
                work_log("progress", "%s", text);
        w->error[0] = '\0';
}

static int set_path(struct work *w, MYSQL *m, const char *name, const char *path)
{
        char quoted[2 * PATH_SIZE + 3];

        sql_quote(m, path, quoted, sizeof(quoted));
        return path[0] == '\0' ? 0 : sql_run(w, m, "SET GLOBAL clone_ssl_%s = %s", name, quoted);
}

static int copy(struct work *w, const struct helper *h, MYSQL *m, const char *dir, MYSQL *there)
{
        struct tls_files tls;
        const struct member *p = &w->order.primary;
        char quoted[2 * TEXT_SIZE + 3], quoted_dir[2 * TEXT_SIZE + 3], sql[4 * TEXT_SIZE + 512];
        struct pollfd wait = { .fd = mysql_get_socket(m), .events = POLLIN };

        TRY(sql_run(w, m, "SET GLOBAL clone_valid_donor_list = '%s:%u'", p->address, p->port));
        if (w->settings->clone_max_rate > 0) /* whole MiB a second */
                TRY(sql_run(w, m, "SET GLOBAL clone_max_data_bandwidth = greatest(1, %" PRIu64 ")",
                            w->settings->clone_max_rate >> 20));
        TRY(member_login_tls_for_server(w, p, work_text("%s/source.crt", h->dir), &tls));
        TRY(set_path(w, m, "ca", tls.mode == TLS_VERIFY ? tls.rootcert : ""));
        TRY(set_path(w, m, "cert", tls.cert));
        TRY(set_path(w, m, "key", tls.key));
        TRY(sql_run(w, m, GENERAL_LOG_OFF));
        sql_quote(m, there->passwd, quoted, sizeof(quoted));
        sql_quote(m, dir, quoted_dir, sizeof(quoted_dir));
        snprintf(sql, sizeof(sql),
                 "CLONE INSTANCE FROM '%s'@'%s':%u IDENTIFIED BY %s DATA DIRECTORY = %s REQUIRE %s",
                 w->settings->replication_user, p->address, p->port, quoted, quoted_dir,
                 mysql_get_ssl_cipher(there) ? "SSL" : "NO SSL");
        w->found->has_copied = true;
        if (mysql_send_query(m, sql, strlen(sql)) != 0)
                return work_fail(w, "cannot request a clone: %s", mysql_error(m));
        while (poll(&wait, 1, ASK_MSEC) == 0)
                show_progress(w, h);
        return mysql_read_query_result(m) == 0
                       ? 0
                       : work_fail(w, "cannot clone from %s: %s", p->name, mysql_error(m));
}

int clone_mysql(struct work *w, MYSQL *there, const char *dir)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        struct helper h = { 0 };
        int r;

        TRY(hazards_check_donor(w, there));
        TRY(ask_character_sets(w, there, &h));
        r = begin(w, &h, &m);
        if (r == 0 && rmdir(dir) < 0) /* CLONE creates the directory itself */
                r = work_fail_errno(w, -errno, "cannot remove %s", dir);
        if (r == 0) {
                work_log("info", "copying %s into %s", w->order.primary.name, dir);
                r = copy(w, &h, m, dir, there);
        }
        end(&h);
        /* again: a table may have been created meanwhile */
        return r < 0 ? r : hazards_check_donor(w, there);
}

/* A donor waits minutes for a recipient that has vanished, and keeps its backup lock meanwhile. */
int clone_mysql_abandon(struct work *w, MYSQL *there)
{
        static const char sql[] =
                "SELECT coalesce(min(id), 0) FROM information_schema.processlist WHERE command = 'clone'"
                " AND locate(concat(user(), ':'), concat(user, '@', host, ':')) = 1";
        struct instant end = instant_after(clock_now(), DONOR_TIMEOUT);
        char scratch[PATH_SIZE], id[24];

        TRY(apparmor_find_scratch(w, scratch));
        (void)dir_remove(work_text("%s/" HELPER, scratch)); /* or the next clone removes it */
        for (;;) {
                TRY(sql_get(w, there, sql, id, sizeof(id)));
                if (strcmp(id, "0") == 0)
                        return 0;
                (void)sql_run(w, there, "KILL %s", id); /* it may have ended by itself */
                if (!work_wait(w) || instant_reached(end, clock_now()))
                        return work_fail(w, "connection %s on %s still serves the clone", id,
                                         w->order.primary.name);
        }
}
