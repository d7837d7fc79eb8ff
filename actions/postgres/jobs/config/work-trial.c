/*
 * The trial of new settings for the service. PostgreSQL has no program that checks pg_hba.conf, libraries, certificates
 * and combinations of settings, so a throwaway server starts with this node's files plus the new lines. It has an empty
 * database of its own, no TCP port, no archive and no background workers.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/agent/jobs/memory-guard.h"
#include "actions/agent/service.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/files.h"

#define DIRECTORY "trial" /* in the state directory */
/* The job and the server both work in the data directory, whose real path may be too long for a socket. */
#define SOCKET_DIR "/proc/self/cwd"
/* The agent's sessions and jobs, and the login of another member, which gets no reserved connection. */
#define OWN_CONNECTIONS "6"

enum {
        ARGUMENTS_MAX = 64,
        ARGUMENT_SIZE = PATH_SIZE + 64,
};

/* rehearse_start() has tried the files' own values of these. */
static const char *const isolation[] = {
        "listen_addresses=",
        "external_pid_file=external.pid",
        "archive_mode=off",
        "max_worker_processes=0",
        "shared_buffers=16MB",
        "huge_pages=off",
        "dynamic_shared_memory_type=mmap",
        "fsync=off",
        "logging_collector=off",
        "log_destination=stderr",
        "log_min_messages=warning",
        "log_error_verbosity=default",
        "lc_messages=C",
};

/* What a server accepts at its start, although it cannot work. */
static const char flaws_sql[] =
        "SELECT format('invalid value for parameter \"%s\": \"%s\"', name, setting) FROM pg_file_settings"
        " WHERE error IS NOT NULL AND name LIKE '%.%'"
        " UNION ALL SELECT format('max_connections must be at least %s, or failoverd cannot log in', needed)"
        " FROM (SELECT sum(setting::int) + " OWN_CONNECTIONS " AS needed FROM pg_settings"
        "  WHERE name IN ('reserved_connections', 'superuser_reserved_connections')) n"
        " WHERE current_setting('max_connections')::int < needed";

struct trial {
        struct work *work; /* with the settings below */
        struct settings settings;
        struct own_settings own;
        char dir[PATH_SIZE];
        char *hba; /* the text */
        char arguments[ARGUMENTS_MAX][ARGUMENT_SIZE]; /* each NAME=VALUE, for -c */
        size_t n_arguments;
};

static void path_in(const struct trial *t, const char *name, char ret[static PATH_SIZE])
{
        snprintf(ret, PATH_SIZE, "%.*s/%.63s", PATH_SIZE - 66, t->dir, name);
}

static void override(struct trial *t, const char *name, const char *value)
{
        snprintf(t->arguments[t->n_arguments++], ARGUMENT_SIZE, "%s=%s", name, value);
}

/* Fails the job with what a server says in @log. Paths of the trial mean nothing to the operator. */
static int complain(struct trial *t, const char *log)
{
        _cleanup_(freep) char *text = service_files_complaint(log, t->hba ? t->hba : "");
        char *path = strstr(text, t->dir);
        size_t n = strlen(t->dir) + 1;

        if (path && path[n - 1] == '/')
                memmove(path, path + n, strlen(path + n) + 1);
        return work_fail(t->work, "%s", text);
}

/* The value that the real server would have with the trial's files. */
static int ask(struct trial *t, const char *name, char **ret)
{
        _cleanup_(freep) char *output = NULL;
        int r = work_get_setting(t->work, NULL, name, &output);

        if (r < 0)
                return output ? complain(t, output) : r;
        *ret = TAKE_PTR(output);
        return 0;
}

/* The files. */

/* Writes @text as a stand-in for @real, among links to the neighbors that it may include. Its path goes to @ret. */
static int write_stand_in(struct trial *t, const char *real, const char *name, const char *text,
                          char ret[static PATH_SIZE])
{
        char copy[PATH_SIZE], dir[PATH_SIZE], from[2 * PATH_SIZE], to[2 * PATH_SIZE];
        const struct dirent *entry;
        const char *real_dir;
        DIR *neighbors;

        snprintf(copy, sizeof(copy), "%s", real);
        real_dir = dirname(copy);
        path_in(t, name, dir);
        neighbors = mkdir(dir, 0700) == 0 ? opendir(real_dir) : NULL;
        if (!neighbors)
                return work_fail_errno(t->work, -errno, "cannot copy %s", real_dir);
        while ((entry = readdir(neighbors))) {
                snprintf(from, sizeof(from), "%s/%s", real_dir, entry->d_name);
                snprintf(to, sizeof(to), "%s/%s", dir, entry->d_name);
                if (symlink(from, to) < 0)
                        continue; /* "." and "..", or the server will miss it */
        }
        (void)closedir(neighbors); /* only read from */
        snprintf(ret, PATH_SIZE, "%.*s/failoverd-trial", PATH_SIZE - 20, dir);
        return work_write(t->work, ret, text);
}

/* The new lines have a file of their own, so that complaints count them as the operator does. */
static int write_conf(struct trial *t, const char *lines)
{
        static const char *const ours[] = { WORK_SHARED_CONF "'", WORK_REPLICATION_CONF "'", NULL };
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *theirs = NULL;
        _cleanup_(freep) char *shared = NULL;
        char real[PATH_SIZE], path[PATH_SIZE];

        if (t->own.config_file[0] != '\0')
                memcpy(real, t->own.config_file, sizeof(real));
        else
                work_path(t->work, "postgresql.conf", real);
        TRY(work_read(t->work, real, &text));
        theirs = text_without_lines(text, ours);
        buffer_put_text(&b, theirs);
        buffer_put_text(&b, "\n");
        work_path(t->work, WORK_SHARED_CONF, path);
        if (file_read(path, &shared) == 0) {
                _cleanup_(freep) char *rest = service_files_put_conf(shared, "");

                buffer_put_text(&b, rest);
                buffer_put_text(&b, "\n");
        }
        /* Before the new lines: a server does not check a value that a later one replaces. */
        work_path(t->work, "postgresql.auto.conf", path);
        text_setting_put(&b, "include_if_exists", path);
        path_in(t, "postgresql.conf", path);
        text_setting_put(&b, "include", path);
        buffer_put_u8(&b, '\0');
        TRY(work_write(t->work, path, lines));
        return write_stand_in(t, real, "node", (const char *)b.bytes, t->own.config_file);
}

static int write_hba(struct trial *t, const char *lines)
{
        _cleanup_(freep) char *real = NULL;
        char path[PATH_SIZE];

        TRY(ask(t, "hba_file", &real));
        TRY(service_read_hba(t->work, real, lines, &t->hba));
        TRY(write_stand_in(t, real, "hba", t->hba, path));
        override(t, "hba_file", path);
        return 0;
}

/* Checks the requirements of replication, which the isolated trial server cannot test. */

static int check_replication(struct trial *t, bool has_tls)
{
        _cleanup_(freep) char *members = text_block(t->hba, HBA_BEGIN, HBA_END);
        const char *mode = t->own.tls.mode;
        char missing[TEXT_SIZE] = "";

        if (!has_tls &&
            (strstr(members, WORDS_OF(postgres, "hostssl ")) || work_needs_tls(&t->settings)))
                return work_fail(t->work,
                                 "ssl would be off, but the members must replicate with TLS");
        if (strstr(members, WORDS_OF(postgres, "hostssl ")) && strcmp(mode, "disable") == 0)
                return work_fail(
                        t->work,
                        "pg_hba.conf would demand TLS of the members, but sslmode is disable");
        TRY(work_look(t->work, t->settings.data_dir));
        TRY(work_list_missing_settings(t->work, NULL, missing));
        return missing[0] == '\0'
                       ? 0
                       : work_fail(t->work, "replication or rewinds would fail: %s", missing);
}

/* The server. */

/* A relative path starts at the real data directory. */
static int keep_path(struct trial *t, const char *name)
{
        _cleanup_(freep) char *value = NULL;
        char path[PATH_SIZE];

        TRY(ask(t, name, &value));
        if (value[0] == '\0')
                return 0;
        work_path(t->work, value, path);
        override(t, name, value[0] == '/' ? value : path);
        return 0;
}

static int keep_tls_paths(struct trial *t)
{
        static const char *const names[] = { "ssl_cert_file", "ssl_key_file", "ssl_ca_file",
                                             "ssl_crl_file", "ssl_dh_params_file" };

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
                TRY(keep_path(t, names[i]));
        return 0;
}

/* From here on, the trial's settings name its own data directory. */
static int make_database(struct trial *t)
{
        char *data = t->settings.data_dir, port[8];
        const char *const args[] = {
                "--no-sync", "--no-locale", "--encoding=UTF8", "-U", t->settings.user, "-D",
                data,        NULL
        };

        path_in(t, "data", data);
        snprintf(t->own.socket_dir, sizeof(t->own.socket_dir), SOCKET_DIR);
        snprintf(t->own.dbname, sizeof(t->own.dbname), "postgres");
        snprintf(port, sizeof(port), "%u", t->settings.port);
        override(t, "port", port);
        override(t, "unix_socket_directories", SOCKET_DIR);
        override(t, "data_directory", data);
        override(t, "config_file", t->own.config_file);
        if (t->own.major < 15) /* it would delete the real server's statistics */
                override(t, "stats_temp_directory", "pg_stat_tmp");
        TRY(work_run(t->work, "initdb", args, NULL, NULL));
        if (chdir(data) < 0)
                return work_fail_errno(t->work, -errno, "cannot enter %s", data);
        return 0;
}

static int launch(struct trial *t, const char *log, pid_t *ret)
{
        const char *args[ARGUMENTS_MAX + 1] = { "-D", t->settings.data_dir };
        char program[PATH_SIZE + 16];
        size_t n = 2;
        int fd, r;

        for (size_t i = 0; i < sizeof(isolation) / sizeof(isolation[0]); i++) {
                args[n++] = "-c";
                args[n++] = isolation[i];
        }
        for (size_t i = 0; i < t->n_arguments; i++) {
                args[n++] = "-c";
                args[n++] = t->arguments[i];
        }
        fd = open(log, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
        if (fd < 0)
                return work_fail_errno(t->work, -errno, "cannot write %s", log);
        snprintf(program, sizeof(program), "%s/postgres", t->settings.bin_dir);
        r = work_begin_program(t->work, program, args, (const int[]){ fd, fd, fd }, ret);
        close(fd);
        return r;
}

static bool is_ready(void)
{
        _cleanup_(freep) char *text = NULL;
        struct pidfile p;

        return file_read("postmaster.pid", &text) == 0 && pidfile_parse(text, &p) == 0 &&
               p.state == PIDFILE_READY;
}

static int log_in(struct trial *t)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char text[TEXT_SIZE];
        int r = work_connect_locally(t->work, NULL, NULL, &conn);

        if (r < 0) {
                const char *words = strstr(t->work->error, WORDS_OF(postgres, "FATAL:  "));

                snprintf(text, sizeof(text), "%s",
                         words ? words + strlen("FATAL:  ") : t->work->error);
                return work_fail(t->work, "failoverd could not log in as %s over the socket: %s",
                                 t->settings.user, text);
        }
        TRY(work_ask(t->work, conn, flaws_sql, text));
        return text[0] == '\0' ? 0 : work_fail(t->work, "%s", text);
}

static int run_server(struct trial *t)
{
        _cleanup_(freep) char *output = NULL;
        char log[PATH_SIZE];
        pid_t pid;
        int r;

        path_in(t, "log", log);
        r = launch(t, log, &pid);
        if (r < 0)
                return r;
        while (r == 0 && !is_ready()) {
                if (waitpid(pid, NULL, WNOHANG) == pid)
                        return complain(t, file_read(log, &output) == 0 ? output : "");
                if (!work_wait(t->work))
                        r = work_fail(t->work,
                                      "a server with these settings did not start in time");
        }
        if (r == 0)
                r = log_in(t);
        (void)kill(pid, SIGQUIT); /* it is our child, and not reaped yet */
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
                ;
        return r;
}

static int try_files(struct work *w, void *userdata)
{
        const struct service_files files = service_files_of(w->order.on_trial);
        struct trial *t = userdata;
        _cleanup_(freep) char *ssl = NULL;

        TRY(write_conf(t, files.conf));
        TRY(write_hba(t, files.hba));
        TRY(ask(t, "ssl", &ssl));
        TRY(check_replication(t, strcmp(ssl, "on") == 0));
        TRY(rehearse_start(t->work, DIRECTORY "/rehearsal", false));
        if (strcmp(ssl, "on") == 0)
                TRY(keep_tls_paths(t));
        TRY(keep_path(t, "ident_file"));
        TRY(make_database(t));
        return run_server(t);
}

int work_service_trial(struct work *w)
{
        const struct service_files files = service_files_of(w->order.on_trial);
        const struct settings *real = w->settings;
        _cleanup_(freep) struct trial *t = must_alloc(1, sizeof(*t));
        char unsafe[TEXT_SIZE];
        int r;

        if (service_refuse_stranger(w) < 0 ||
            service_files_trespass(&files, w->error, sizeof(w->error)))
                return -EINVAL;
        if (real->service_settings == SERVICE_SETTINGS_SAFE &&
            service_files_are_unsafe(&files, unsafe, sizeof(unsafe)))
                return service_refuse_unsafe(w, unsafe);
        if (service_is_in_place(w, &files))
                return 0;
        w->error[0] = '\0';
        work_state_path(w, DIRECTORY, t->dir);
        r = dir_remove(t->dir);
        if (r < 0 || mkdir(t->dir, 0700) < 0)
                return work_fail_errno(w, r < 0 ? r : -errno, "cannot create %s", t->dir);
        t->own = *real->own;
        t->settings = *real;
        t->settings.own = &t->own;
        t->work = w;
        w->settings = &t->settings;
        r = memory_guard_run(w, try_files, t);
        w->settings = real;
        (void)dir_remove(t->dir); /* or the next trial does it */
        free(t->hba);
        return r;
}
