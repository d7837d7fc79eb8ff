/*
 * The trial of new settings for the service. The server's program first reads them with this node's option files. A
 * throwaway server then starts with an empty database and no TCP port. It does not read the files, which name the real
 * server's logs and folders.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/agent/jobs/memory-guard.h"
#include "actions/agent/service.h"
#include "actions/mysql/jobs/jobs.h"
#include "actions/mysql/jobs/service/service.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"
#include "system/ram.h"

#define BUFFERS                                                                                    \
        "@(innodb_buffer_pool|innodb_log_buffer|key_buffer|aria_pagecache_buffer|query_cache)_size"
#define REDO_LOG "innodb_@(log_file_size|redo_log_capacity)"
/* The throwaway server gets none of these. It has no table of time zones. */
#define APART BUFFERS "|" REDO_LOG "|innodb_buffer_pool_@(size_max|instances)|default_time_zone"
#define ROUNDED (UINT64_C(1) << 20) /* from here on, a server may round a number to its blocks */

/* clang-format off */
/* Replication and the copying programs have sessions in which failoverd cannot lift a limit. */
static const struct {
        const char *names;
        unsigned least;
        bool is_off_at_zero;
        const char *why;
} floors[] = {
        { "max_?(user_)connections",    20,      true,  "failoverd and the standbys could not log in" },
        { "max_allowed_packet",         2 << 20, false, "clones would fail" },
        { "max_statement_time",         1,       true,  "a standby's queries could be ended when it connects" },
        { "max_execution_time",         1000,    true,  "a standby's queries could be ended when it connects" },
        { "max_join_size",              100000,  false, "the queries of standbys and clones could be refused" },
        { "net_@(read|write)_timeout",  10,      false, "a short stall would end replication or a clone" },
        { "?(innodb_)lock_wait_timeout", 1,      false, "any lock could stop replication or a change of master" },
        { "binlog_expire_logs_seconds", 3600,    true,  "a standby would need a clone after a short absence" },
        { "expire_logs_days",           1,       true,  "a standby would need a clone after a short absence" },
};

static const char *const isolation[] = {
        "--skip-networking", "--loose-mysqlx=OFF", "--skip-log-bin", "--pid-file=trial.pid", "--log-error=trial.err",
        "--innodb-buffer-pool-size=32M", "--loose-innodb-log-file-size=16M", "--loose-innodb-redo-log-capacity=16M",
        "--socket=s", /* in its data directory, whose path may be too long for a socket */
};
/* clang-format on */

struct trial {
        json_t *settings;
        char *listing; /* of arguments_list() */
        const char *dir, *data;
};

static bool is(const char *name, const char *pattern)
{
        return fnmatch(pattern, name, FNM_EXTMATCH) == 0;
}

static int check_name(struct work *w, const char *name)
{
        enum service_name kind = service_name_judge(name);

        if (kind == SERVICE_NAME_MANAGED)
                return work_fail(w, "%s is managed by failoverd", name);
        if (kind == SERVICE_NAME_LOCAL)
                return work_fail(w, "%s is unknown, or belongs in each node's own option files",
                                 name);
        if (kind == SERVICE_NAME_TRUSTED && w->settings->service_settings != SERVICE_SETTINGS_ALL)
                return service_refuse_unsafe(w, name);
        return 0;
}

/* --- Values. The server goes on with another one if it does not like what it is given. */

/* 0 if @text is no whole number, with or without a unit. */
static uint64_t number_of(const char *text)
{
        static const char units[] = "KMGTkmgt";
        uint64_t n = is(text, "+([0-9])?([KMGTkmgt])") ? strtoull(text, NULL, 10) : 0;
        const char *unit = n > 0 ? strpbrk(text, units) : NULL;
        unsigned shift = unit ? 10 * (unsigned)((strchr(units, *unit) - units) % 4 + 1) : 0;

        return n > UINT64_MAX >> shift ? UINT64_MAX : n << shift;
}

static bool is_taken(const char *given, const char *listed)
{
        uint64_t wanted = number_of(given), got = number_of(listed);

        if (is(listed, "@(ON|OFF)"))
                return fnmatch("@(on|off|true|false|0|1)", given, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
        if (!is(listed, "+([0-9])"))
                return true;
        if (!is(given, "+([0-9])?(.*([0-9])|[KMGTkmgt])"))
                return false;
        return wanted == 0 || wanted == got ||
               (wanted >= ROUNDED && got > wanted / 2 && got / 2 < wanted);
}

static int check_room(struct work *w, const char *name, uint64_t size)
{
        struct statvfs disk;

        if (statvfs(w->settings->data_dir, &disk) == 0 &&
            size > (uint64_t)disk.f_bavail * disk.f_frsize / 2)
                return work_fail(w, "%s is more than half of the free space in %s", name,
                                 w->settings->data_dir);
        return 0;
}

/* The server looks a named zone up in its own tables, and does not start without it. */
static int check_time_zone(struct work *w, const char *zone)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        char quoted[TEXT_SIZE];

        if (sql_connect_here(w, &m) < 0)
                return 0; /* a clone gets the tables of the others, and any start can do without the settings */
        sql_quote(m, zone, quoted, sizeof(quoted));
        return sql_run(w, m, "SET SESSION time_zone = %s", quoted);
}

static int check_floor(struct work *w, const char *name, double value)
{
        for (size_t i = 0; i < sizeof(floors) / sizeof(floors[0]); i++)
                if (is(name, floors[i].names) && value < floors[i].least &&
                    (value > 0 || !floors[i].is_off_at_zero))
                        return work_fail(w, "%s must be at least %u, or %s", name, floors[i].least,
                                         floors[i].why);
        return 0;
}

static int check_value(struct work *w, const struct trial *t, const char *name)
{
        const char *given = service_text(t->settings, name),
                   *listed = arguments_listed(t->listing, name);

        if (!listed)
                return work_fail(w, "this server has no option %s", name);
        if (!is_taken(given, listed))
                return work_fail(w, "the server would use %s for %s, not %s", listed, name, given);
        TRY(check_floor(w, name, strtod(listed, NULL)));
        if (is(name, REDO_LOG))
                return check_room(w, name, number_of(listed));
        return strcmp(name, "default_time_zone") == 0 ? check_time_zone(w, listed) : 0;
}

/* Only if the service sets one of them: otherwise the node runs with them already. */
static int check_buffers(struct work *w, const struct trial *t)
{
        static const char *const names[] = { "innodb_buffer_pool_size", "innodb_log_buffer_size",
                                             "key_buffer_size", "aria_pagecache_buffer_size",
                                             "query_cache_size" };
        const uint64_t total = ram_measure("").total;
        const char *set = NULL;
        uint64_t sum = 0;

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                const char *listed = arguments_listed(t->listing, names[i]);

                sum += listed ? number_of(listed) >> 20 : 0;
                set = !set && json_object_get(t->settings, names[i]) ? names[i] : set;
        }
        if (set && sum > total >> 20)
                return work_fail(
                        w,
                        "with %s, the server's buffers are more than the machine's %llu MB of memory",
                        set, (unsigned long long)(total >> 20));
        return 0;
}

static int check_values(struct work *w, struct trial *t)
{
        const char *name, *flaw;
        json_t *value;

        TRY(arguments_list(w, t->settings, &t->listing));
        flaw = strstr(t->listing, WORDS_OF(mysqld, "Error while setting value"));
        if (flaw)
                return work_fail(w, "%.*s", (int)strcspn(flaw, "\n"), flaw);
        json_object_foreach(t->settings, name, value)
                TRY(check_value(w, t, name));
        if (strcasecmp(service_text(t->settings, "character_set_server"), "binary") == 0 &&
            !strstr(t->listing, "MariaDB"))
                return work_fail(
                        w,
                        "with character_set_server = binary, MySQL cannot read its GTIDs at the next start");
        return check_buffers(w, t);
}

/* --- The server */

/* Those of the node's own options that the service could set too, because they may depend on each other. */
static int add_own_options(struct work *w, struct arguments *a)
{
        _cleanup_(freep) char *list = NULL;
        json_auto_t *own = json_object();
        const char *name, *value;

        TRY(options_list(w, &list));
        for (char *rest = list; (name = options_next(&rest, &value));)
                if (service_name_judge(name) == SERVICE_NAME_SAFE &&
                    json_object_size(own) < SERVICE_LINES_MAX)
                        (void)json_object_set_new(own, name,
                                                  json_string(value)); /* or it is tried without */
        arguments_add_settings(a, own, "!(" APART "|performance_schema*)");
        return 0;
}

/* It takes most of the memory of an empty MySQL. */
static bool needs_performance_schema(const struct trial *t)
{
        const char *name, *listed = arguments_listed(t->listing, "performance_schema");
        json_t *value;

        json_object_foreach(t->settings, name, value)
                if (is(name, "@(performance_schema*|max_digest_length)"))
                        return listed && strcmp(listed, "ON") == 0;
        return false;
}

static int launch(struct work *w, const struct trial *t, pid_t *ret)
{
        _cleanup_(closep) int fd = open("/dev/null", O_RDWR | O_CLOEXEC);
        struct arguments a = { 0 };

        if (fd < 0)
                return work_fail_errno(w, -errno, "cannot open /dev/null");
        arguments_add(&a, "--no-defaults");
        arguments_add(&a, work_text("--datadir=%s", t->data));
        arguments_add(&a,
                      work_text("--tmpdir=%s", t->dir)); /* it removes the tables of others there */
        TRY(add_own_options(w, &a));
        arguments_add(&a, needs_performance_schema(t) ? "--performance-schema=ON"
                                                      : "--performance-schema=OFF");
        arguments_add_settings(&a, t->settings, "!(" APART ")");
        for (size_t i = 0; i < sizeof(isolation) / sizeof(isolation[0]); i++)
                arguments_add(&a, isolation[i]);
        return work_begin_program(w, w->settings->own->server, a.list, (const int[]){ fd, fd, fd },
                                  ret);
}

static int complain(struct work *w, const struct trial *t)
{
        _cleanup_(freep) char *log = NULL;
        const char *error = file_read(work_text("%s/trial.err", t->data), &log) == 0
                                    ? strstr(log, "[ERROR] ")
                                    : NULL;

        error = error ? error + strlen("[ERROR] ") : "it has not said why";
        return work_fail(w, "a server with these settings did not start: %.*s",
                         (int)strcspn(error, "\n"), error);
}

static int run_server(struct work *w, const struct trial *t)
{
        _cleanup_(closep) int dir = open(t->data, O_PATH | O_CLOEXEC);
        const char *socket = work_text("/proc/self/fd/%d/s", dir);
        _cleanup_(sql_closep) MYSQL *m = NULL;
        pid_t pid = 0;
        int r;

        TRY(launch(w, t, &pid));
        while ((r = sql_connect_socket(w, socket, &m)) == -EHOSTUNREACH) {
                if (waitpid(pid, NULL, WNOHANG) == pid)
                        return complain(w, t);
                if (!work_wait(w))
                        break;
        }
        (void)kill(pid, SIGKILL); /* it is our child, and not reaped yet */
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
                ;
        return r;
}

static int try(struct work *w, void *userdata)
{
        struct trial *t = userdata;
        char scratch[PATH_SIZE];
        int r;

        TRY(check_values(w, t));
        TRY(apparmor_find_scratch_for(w, "+trial", scratch));
        t->dir = work_text("%s/trial", scratch);
        t->data = work_text("%s/data", t->dir);
        r = dir_remove(t->dir);
        if (r == 0)
                r = dir_make(t->dir, 0700);
        if (r < 0)
                return work_fail_errno(w, r, "cannot create %s", t->dir);
        r = create_for_trial(w, t->dir, t->data);
        if (r == 0)
                r = run_server(w, t);
        (void)dir_remove(t->dir); /* or the next trial does it */
        return r;
}

int work_service_trial(struct work *w)
{
        const char *lines = service_text(w->order.on_trial, SERVICE_SECTION), *name;
        json_auto_t *settings = service_lines_parse(lines, w->error);
        struct trial t = { .settings = settings };
        json_t *value;
        int r;

        if (!settings)
                return -EINVAL;
        json_object_foreach(settings, name, value)
                TRY(check_name(w, name));
        if (json_object_get(settings, "expire_logs_days") &&
            json_object_get(settings, "binlog_expire_logs_seconds"))
                return work_fail(
                        w,
                        "expire_logs_days and binlog_expire_logs_seconds are one setting; unset one of them");
        if (json_object_size(settings) == 0 || kept_are(w, lines))
                return 0;
        r = memory_guard_run(w, try, &t);
        free(t.listing);
        return r;
}
