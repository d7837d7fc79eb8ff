/* Jobs that look at a stopped server, and start it. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/agent/cluster.h"
#include "actions/agent/jobs/environment.h"
#include "actions/agent/jobs/listen.h"
#include "actions/agent/jobs/place.h"
#include "actions/agent/jobs/swap.h"
#include "actions/agent/own-log.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "actions/mysql/jobs/service/service.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/binding.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"
#include "system/oom.h"
#include "system/proc.h"

enum { MORE_ARGS_MAX = 3 }; /* that depend on the option files */
enum { LOG_TAIL_SIZE = 1024 * 1024 }; /* that is read of a log that others rotate */

#define EARLY_LIMIT (2 * USEC_PER_SEC) /* a server that lives this long has accepted its options */

/* --- What is there */

static bool has_database(const struct work *w)
{
        return file_exists(work_file(w, "mysql"));
}

/* Reads the GTIDs of a cleanly closed binary log. MariaDB leaves them in a separate file. */
static bool read_end(const struct work *w, const struct options *o, struct gtid_set *ret)
{
        const struct log_place log = { .data_dir = w->settings->data_dir, .index = o->log_index };

        return o->has_log && !binlog_is_open(log.data_dir, log.index) &&
               (binlog_read_end(o->log_base, ret) == 0 || lost_read_log(&log, ret) == 0);
}

int work_inspect(struct work *w)
{
        struct findings *f = w->found;
        struct options o;

        if (!has_database(w) && place_is_unfinished(w))
                return work_fail(w, "the replacement of %s with a clone is unfinished",
                                 w->settings->data_dir);
        f->absent = !has_database(w);
        if (f->absent)
                return 0;
        TRY(options_read(w, &o));
        snprintf(f->log_index, sizeof(f->log_index), "%s", o.log_index);
        f->has_server_id = o.has_server_id;
        f->runs_events = o.runs_events;
        f->waits_for_standbys = o.waits_for_standbys;
        f->is_clean = read_end(w, &o, &f->gtids);
        return 0;
}

/* --- Starting */

static bool lets_in(const struct work *w)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        _cleanup_(closep) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        int n = snprintf(address.sun_path, sizeof(address.sun_path), "%s",
                         w->settings->own->socket);

        return fd >= 0 && n < (int)sizeof(address.sun_path) &&
               connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0;
}

/* Whether a start has failed because of a second server or a wrong configuration, and not because of the data. */
static bool tells_of_others(const char *words)
{
        static const char *const signs[] = { "lock aria control file",   "Unable to lock ./",
                                             "another server running",   "Another process with pid",
                                             "socket lock file",         "Address already in use",
                                             "unknown variable",         "unknown option",
                                             "Error while setting value" };

        for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
                if (strstr(words, signs[i]))
                        return true;
        return false;
}

/* Finds the last error of the most recent start, in the log from offset @from on. */
static void read_reason(struct work *w, const char *path, off_t from, char ret[static TEXT_SIZE])
{
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
        _cleanup_(buffer_done) struct buffer text = { 0 };
        char *line, *rest;

        snprintf(ret, TEXT_SIZE, "see %.200s", path);
        if (fd < 0 || lseek(fd, from, SEEK_SET) < 0 || read_all(fd, OWN_LOG_SIZE_MAX, &text) < 0)
                return;
        for (size_t i = 0; i < text.n; i++) /* a power failure leaves zeros */
                if (text.bytes[i] == '\0')
                        text.bytes[i] = '\n';
        buffer_put_u8(&text, '\0');
        rest = (char *)text.bytes;
        while ((line = strsep(&rest, "\n"))) {
                const char *words = strstr(line, "[ERROR] ");

                if (strstr(line,
                           WORDS_OF(mysqld, " as process "))) { /* the first line of each start */
                        snprintf(ret, TEXT_SIZE, "see %.200s", path);
                        w->found->is_not_the_data = false;
                }
                /* "Aborting" only follows the real error. */
                if (!words || strstr(words, "Aborting"))
                        continue;
                w->found->is_not_the_data = w->found->is_not_the_data || tells_of_others(words);
                snprintf(ret, TEXT_SIZE, "%.200s", words + strlen("[ERROR] "));
        }
}

/* With log_error, only the earliest complaints go to @log, where this start has begun at @from. */
static void find_reason(struct work *w, const char *log, off_t from, char ret[static TEXT_SIZE])
{
        char error_log[PATH_SIZE];
        struct stat own, other;

        if (options_find_error_log(w, error_log) == 0 && stat(error_log, &other) == 0 &&
            stat(log, &own) == 0 && other.st_mtime >= own.st_mtime)
                read_reason(w, error_log,
                            other.st_size > LOG_TAIL_SIZE ? other.st_size - LOG_TAIL_SIZE : 0, ret);
        else
                read_reason(w, log, from, ret);
}

/*
 * MariaDB closes its binary log before InnoDB has all commits on disk. If it dies in between, it finds
 * prepared transactions and refuses to start, because it does not recover from a closed log. So we mark the
 * log as open.
 */
static void mend_half_shutdown(struct work *w, const char *reason)
{
        struct options o;

        if (!strstr(reason, WORDS_OF(mysqld, " prepared transactions!")) ||
            options_read(w, &o) < 0 || binlog_reopen(w->settings->data_dir, o.log_index) < 0)
                return;
        work_log("warning",
                 "the server died during its last shutdown: it will recover as after a crash");
        w->found->is_not_the_data = w->found->is_mended = true;
}

/* Does what may let the next start succeed. */
static void mend(struct work *w, const char *reason)
{
        mend_half_shutdown(w, reason);
        if (!w->found->is_mended && kept_withhold(w, reason))
                w->found->is_not_the_data = w->found->is_mended = true;
}

static int open_log(struct work *w, char path[static PATH_SIZE])
{
        char old[PATH_SIZE];
        struct stat st;

        work_state_path(w, SERVER_LOG, path);
        work_state_path(w, SERVER_LOG ".old", old);
        if (stat(path, &st) == 0 && st.st_size > OWN_LOG_SIZE_MAX)
                (void)rename(path, old); /* else it grows on */
        return open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
}

/* The argument that adds failoverd's addresses, or NULL. One that cannot be bound would keep the server from starting. */
static const char *extend_listen(struct work *w, const struct options *o)
{
        const char *added = "", *lacking = options_may_extend_listen(w, o)
                                                   ? listen_find_lacking(w, o->listen, true)
                                                   : "";
        _cleanup_(freep) char *copy = must_copy(lacking, strlen(lacking));
        struct address a;
        char *rest;

        if (listen_allow(w, work_text("%s,%s", o->listen, lacking)) < 0)
                work_log("warning", "%s", w->error);
        w->error[0] = '\0';
        for (char *one = strtok_r(copy, ",", &rest); one; one = strtok_r(NULL, ",", &rest))
                if (address_parse(one, &a) == 0 && binding_is_possible(&a))
                        added = work_text("%s,%s", added, one);
        return added[0] ? work_text("--bind-address=%s%s", o->listen, added) : NULL;
}

static int launch(struct work *w, const struct dialect *d, const char *const *more, int fd_log,
                  pid_t *ret)
{
        const struct settings *s = w->settings;
        json_auto_t *shared = kept_for_start(w);
        struct arguments a = { 0 };

        arguments_add(&a, s->own->server);
        if (s->own->config_file[0] != '\0')
                arguments_add(&a, work_text("--defaults-file=%s", s->own->config_file));
        arguments_add(&a, work_text("--datadir=%s", s->data_dir));
        arguments_add(&a, work_text("--socket=%s", s->own->socket));
        arguments_add(&a, work_text("--port=%u", s->port));
        if (!w->order.details->has_server_id)
                arguments_add(&a, work_text("--server-id=%u", server_id_make(s)));
        for (size_t i = 0; i < START_ARGS_MAX && d->start_args[i]; i++)
                arguments_add(&a, d->start_args[i]);
        for (size_t i = 0; i < MORE_ARGS_MAX; i++)
                if (more[i])
                        arguments_add(&a, more[i]);
        arguments_add_settings(&a, shared, "*");
        w->preload = group_commit_find_library();
        return work_launch(w, a.list, fd_log, ret);
}

/* Until it lets somebody in, has ended, or is busy with a recovery, which the agent waits for. */
static int wait_for_server(struct work *w, pid_t pid, const char *log, off_t log_size)
{
        struct instant late = instant_after(clock_now(), EARLY_LIMIT);
        char reason[TEXT_SIZE];

        while (!lets_in(w) && !instant_reached(late, clock_now())) {
                if (waitpid(pid, NULL, WNOHANG) == pid) {
                        find_reason(w, log, log_size, reason);
                        mend(w, reason);
                        return work_fail(w, "the server did not start: %s", reason);
                }
                if (!work_wait(w))
                        return work_fail(w, "the server did not start in time");
        }
        return 0;
}

static int start_directly(struct work *w, const char *const more[static MORE_ARGS_MAX])
{
        char log[PATH_SIZE];
        _cleanup_(closep) int fd = -1;
        const struct dialect *d;
        struct stat st = { 0 };
        pid_t pid;
        int r;

        TRY(options_find_dialect(w, &d));
        fd = open_log(w, log);
        if (fd < 0 || fstat(fd, &st) < 0)
                return work_fail_errno(w, -errno, "cannot open %s", log);
        oom_spare(); /* the server inherits this */
        r = launch(w, d, more, fd, &pid);
        oom_expose();
        return r < 0 ? r : wait_for_server(w, pid, log, st.st_size);
}

/*
 * MySQL refuses to start while any process has the pid in its socket's lock file. That can be the killed
 * server as a zombie, or an unrelated process after a reboot.
 */
static void free_socket(const struct work *w)
{
        char path[PATH_SIZE + 8];
        _cleanup_(freep) char *text = NULL;
        pid_t pid;

        snprintf(path, sizeof(path), "%s.lock", w->settings->own->socket);
        if (file_read(path, &text) < 0)
                return;
        pid = (pid_t)strtol(text, NULL, 10);
        if (proc_start(pid) == 0 || cluster_process_is_other(&mysql_signs, NULL, pid))
                (void)unlink(path); /* else the server complains */
}

/*
 * Unless the log is synced, InnoDB may have committed the torn transaction, and the tear is what gets the standbys
 * cloned. A server that somebody else has just started may be in the middle of a write.
 */
static int trim_log(struct work *w, const struct options *o)
{
        bool hides_change = false;
        int r;

        if (o->dialect->family != FAMILY_MARIADB || !o->has_log || !o->syncs_log || lets_in(w))
                return 0;
        r = binlog_trim(w->settings->data_dir, o->log_index, &hides_change);
        if (r > 0)
                work_log("warning",
                         "removed an incomplete transaction from the end of the binary log");
        else if (r < 0 && r != -ENOENT && r != -ENODATA) /* a fresh clone has no log */
                work_log("warning", "cannot check or repair the end of the binary log: %s",
                         strerror(-r));
        return hides_change ? hazards_note_tear(w) : 0;
}

static void trim_relay_log_of(const struct work *w, const char *index)
{
        int r = lets_in(w) ? 0 : binlog_trim_relay_log(w->settings->data_dir, index);

        if (r > 0)
                work_log("warning", "removed an incomplete event from the end of the relay log");
        else if (r < 0 && r != -ENOENT && r != -ENODATA)
                work_log("warning", "cannot check or repair the end of the relay log: %s",
                         strerror(-r));
}

/*
 * A power failure can tear the last event, which was not synced and so not acknowledged. The applier would stop
 * there with an error, and the standby could not be promoted.
 */
static void trim_relay_log(const struct work *w, const struct options *o)
{
        glob_t found = { 0 };

        /* MariaDB does not print its default, which depends on the names of the host and the pid file. */
        if (o->relay_index[0] != '\0')
                trim_relay_log_of(w, o->relay_index);
        else if (glob(work_file(w, "*-relay-bin.index"), 0, NULL, &found) == 0)
                for (size_t i = 0; i < found.gl_pathc; i++)
                        trim_relay_log_of(w, found.gl_pathv[i]);
        globfree(&found);
}

static int prepare_log(struct work *w, struct options *o)
{
        if (options_read(w, o) == 0) {
                TRY(trim_log(w, o));
                trim_relay_log(w, o);
        }
        return log_name_check(w, o);
}

int work_start(struct work *w)
{
        char *const *args = w->settings->start_command.args;
        const char *more[MORE_ARGS_MAX] = { NULL };
        struct options o = { 0 };
        int r;

        TRY(place_finish(w, belongings_replace_logs));
        if (!has_database(w))
                return work_fail(w, "there is no database in %s", w->settings->data_dir);
        r = work_check_socket_dir(w);
        if (r == 0)
                r = prepare_log(w, &o);
        w->found->is_not_the_data = r < 0;
        if (r == 0)
                r = persisted_close(w);
        if (r == 0)
                r = hazards_note_crash(w);
        if (r < 0)
                return r;
        environment_note_unit(w);
        aside_close(w);
        free_socket(w);
        if (o.listen[0] != '\0')
                more[0] = extend_listen(w, &o);
        /* Without it, the server starts anyway, and the status says that it has no TLS. */
        if (member_login_gets_certificate(w, &o) && member_login_provide_certificate(w) == 0) {
                more[1] = work_text("--ssl-cert=%s", work_file(w, SERVER_CERTIFICATE));
                more[2] = work_text("--ssl-key=%s", work_file(w, SERVER_CERTIFICATE));
        }
        overrides_limit_lookups(w);
        if (w->settings->start_command.n > 0)
                return work_run_command(w, args[0], (const char *const *)args + 1, NULL);
        return start_directly(w, more);
}

int work_explain(struct work *w)
{
        char reason[TEXT_SIZE];

        find_reason(w, work_state_file(w, SERVER_LOG), 0, reason);
        mend(w, reason);
        return work_fail(w, "the server exited during startup: %.200s", reason);
}

int work_reopen_logs(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here(w, &m));
        return sql_run(w, m, "FLUSH LOCAL ERROR LOGS, SLOW LOGS, GENERAL LOGS");
}
