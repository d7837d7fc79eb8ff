/*
 * Runs pg_upgrade. It starts the old server once more, as a primary and after the checkpoint at which the standbys
 * have stopped. So that server must serve nobody else, write to no table, and leave all that the way back needs.
 */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/postgres/jobs/upgrade/inventory.h"
#include "election/base/charset.h"
#include "election/base/compat.h"
#include "election/base/status/conditions.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"
#include "system/json.h"
#include "system/program.h"

#define MEASURE_INTERVAL (5 * USEC_PER_SEC)

enum {
        LOOK_MSEC = 100,
        TAIL_SIZE = 64 * 1024, /* of a log, in which the cause is looked for */
        WORK_MIN = 25, /* in a MEASURE_INTERVAL, by proc_work(): an idle server does less */
};

int upgrade_look_at_new(struct work *w, const struct layout *l)
{
        const struct settings *own = w->settings;
        int r;

        w->settings = layout_settings_in(w, l, l->built);
        r = work_inspect(w);
        w->settings = own;
        return r == 0 && w->found->absent ? work_fail(w, "there is no database in %s", l->built)
                                          : r;
}

/* --- The servers' settings */

struct option {
        const char *text;
        unsigned since; /* the first major version that has it */
};

/* They go on the command line, because ALTER SYSTEM wins over any file. pg_upgrade itself turns autovacuum off. */
static const struct option for_both[] = {
        { "max_worker_processes=0", 0 }, /* of subscriptions, and of extensions such as pg_cron */
        { "event_triggers=off", 17 }, /* one on login may write */
        { "synchronous_standby_names=", 0 },
        { "synchronized_standby_slots=", 17 },
        { "max_slot_wal_keep_size=-1", 0 },
        { "idle_replication_slot_timeout=0", 18 },
        { "ssl=off", 0 }, /* its key may need a passphrase */
        { "logging_collector=off", 0 },
        { "log_destination=stderr", 0 },
        { "lc_messages=C", 0 },
        { NULL, 0 },
};

static const struct option for_old[] = {
        /* A command may hang. archive_mode stays, or checkpoints would remove WAL that the archive lacks. */
        { "archive_command=", 0 },
        { "archive_library=", 15 },
        /* Much memory takes seconds to set up. */
        { "shared_buffers=128MB", 0 },
        { "huge_pages=off", 0 },
        { "external_pid_file=/dev/null/none",
          0 }, /* Debian's tools would take it for the service */
        { NULL, 0 },
};

/* For its sessions, because roles and databases have settings of their own. */
static const struct option for_sessions[] = {
        { "default_transaction_read_only=off", 0 },
        { "statement_timeout=0", 0 },
        { "lock_timeout=0", 0 },
        { "idle_in_transaction_session_timeout=0", 0 },
        { "idle_session_timeout=0", 14 },
        { "transaction_timeout=0", 17 },
        { NULL, 0 },
};

static const char *options_for(const struct option *options, unsigned version)
{
        const char *text = "";

        for (const struct option *o = options; o->text; o++)
                if (version >= o->since)
                        text = work_text("%s -c %s", text, o->text);
        return text;
}

const char *pg_upgrade_options(unsigned version)
{
        return work_text("%s%s", options_for(for_both, version),
                         options_for(for_sessions, version));
}

/*
 * Our working directory, which is private. This name is short enough for a socket, and passes through pg_upgrade's
 * two shells unharmed. It also ends with the job, so no server can start late.
 */
static const char *here(void)
{
        return work_text("/proc/%d/cwd", (int)getpid());
}

static int write_old_settings(struct work *w, const struct layout *l)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };

        text_setting_put(&b, "include",
                         l->old.config_file[0] ? l->old.config_file
                                               : work_file(w, "postgresql.conf"));
        buffer_put_u8(&b, '\0');
        TRY(work_write(w, work_text("%s/old.conf", l->scratch), (const char *)b.bytes));
        return work_write(w, work_text("%s/old.hba", l->scratch), "local all all trust\n");
}

/* The servers need the variables of ours, but libpq's would lead pg_upgrade elsewhere. */
void pg_upgrade_environment(const struct work *w, const struct layout *l, struct environment *ret)
{
        _cleanup_(environment_done) struct environment ours = { 0 };

        environment_init(&ours, w);
        for (size_t i = 0; i < ours.n; i++)
                if (strncmp(ours.list[i], "PG", 2) != 0 || ours.list[i][2] == '_')
                        environment_add(ret, ours.list[i]);
        environment_set(ret, "LC_ALL", "C");
        environment_set(ret, "PGOPTIONS", options_for(for_sessions, l->old.version));
}

/* --- What it says */

/* The end of the file, or an empty text. free() it. */
static char *read_tail(const char *path)
{
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
        struct buffer b = { 0 };

        if (fd >= 0) {
                (void)lseek(fd, -TAIL_SIZE, SEEK_END); /* a shorter one is read whole */
                (void)read_all(fd, (size_t)2 * TAIL_SIZE, &b); /* a part is as good */
        }
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

/* Each task has a line, which is padded with blanks to the column of its result. Returns NULL before the first. */
static const char *find_last_task(const char *output)
{
        const char *last = NULL;

        for (const char *line = output; *line; line = text_next_line(line))
                if (line[0] != ' ' && memmem(line, strcspn(line, "\n"), "  ", 2))
                        last = line;
        return last;
}

static int task_length(const char *task)
{
        return (int)(strstr(task, "  ") - task);
}

/* The first error of a program, which may quote the server's; in a server's log, the last reason for its end. */
static const char *find_error(const char *log)
{
        static const char *const signs[] = { "PANIC:  ", "ERROR:  ", "FATAL:  ", "error: " };

        for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++) {
                const char *last = NULL;

                for (const char *at = log; (at = strstr(at, signs[i])); at++)
                        last = at + strlen(signs[i]);
                if (last)
                        return work_text("%.*s", (int)strcspn(last, "\n"), last);
        }
        return NULL;
}

/* The content of the report, or the error in the log, to which @output refers. NULL if there is none. */
static const char *find_detail(const struct layout *l, const char *output)
{
        const char *ret = NULL;
        glob_t found = { 0 };

        /* The pattern is relative, because the directory's own name may have a special character. */
        (void)glob(work_text("%s/" UPGRADE_OUTPUT "/*/{*.txt,log/*}", strrchr(l->built, '/') + 1),
                   GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const char *path = found.gl_pathv[i];
                _cleanup_(freep) char *text = strstr(output, path) ? read_tail(path) : NULL;

                if (text)
                        ret = strstr(path, "/log/") ? find_error(text) : work_text("%s", text);
        }
        globfree(&found);
        return ret;
}

/* Fails the job. pg_upgrade itself mostly says only in which file to look. */
static int explain(struct work *w, const struct layout *l, const char *output, int status)
{
        const char *task = find_last_task(output), *detail = find_detail(l, output);
        const char *rest = task ? text_next_line(task) : output;
        const char *where = task ? work_text(" at \"%.*s\"", task_length(task), task) : "";

        if (WIFSIGNALED(status))
                return work_fail(w, "pg_upgrade was killed by signal %d%s", WTERMSIG(status),
                                 where);
        return work_fail(w, "pg_upgrade failed%s: %s", where,
                         detail ? detail : rest + strspn(rest, "\n"));
}

static bool ends_with(const char *line, const char *end)
{
        size_t n = strcspn(line, "\n");

        return n >= strlen(end) && strncmp(line + n - strlen(end), end, strlen(end)) == 0;
}

static bool ends_warning(const char *line)
{
        return *line == '\0' || ends_with(line, WORDS_OF(pg_upgrade, " ok")) ||
               ends_with(line, WORDS_OF(pg_upgrade, " warning")) ||
               ends_with(line, WORDS_OF(pg_upgrade, " notice")) ||
               ends_with(line, WORDS_OF(pg_upgrade, " fatal"));
}

/* A task ends with "warning", and a paragraph follows. Other warnings have one line. */
const char *pg_upgrade_next_warning(const char **rest)
{
        const char *line = *rest, *text = "";

        for (; *line && !ends_with(line, WORDS_OF(pg_upgrade, " warning"));
             line = text_next_line(line)) {
                const char *own = work_text("%.*s", (int)strcspn(line, "\n"), line);
                const char *found = strcasestr(own, WORDS_OF(pg_upgrade, "warning: "));

                *rest = text_next_line(line);
                if (found)
                        return work_text("pg_upgrade warns: %s", found + strlen("warning: "));
        }
        if (*line == '\0')
                return NULL;
        for (line = text_next_line(line); !ends_warning(line) && (*line != '\n' || *text == '\0');
             line = text_next_line(line)) {
                const char *words = line + strspn(line, " ");
                const char *own = work_text("%.*s", (int)strcspn(words, "\n"), words);
                _cleanup_(freep) char *listed = NULL;

                if (own[0] == '/' && file_read(own, &listed) == 0)
                        own = listed;
                text = work_text("%s %s", text, own);
        }
        *rest = line;
        return work_text("pg_upgrade warns:%s", text);
}

/* The agent passes on each line of a job that is a message. */
void upgrade_warn(const char *text)
{
        char plain[2 * TEXT_SIZE];
        json_auto_t *message = NULL;
        _cleanup_(freep) char *line = NULL;

        words_print(plain, sizeof(plain), "%s", text);
        for (char *end; (end = strchr(plain, '\n'));)
                *end = ' ';
        charset_make_plain(plain);
        message = json_pack("{s:s, s:s}", "type", "upgrade", "warning", plain);
        line = json_dumps(message, JSON_COMPACT);
        printf("%s\n", line);
        (void)fflush(stdout); /* without an agent, the upgrade is undone */
}

/* --- The run */

struct run {
        const struct layout *layout;
        const char *superuser;
        const char *output; /* the path of its standard output */
        char task[TEXT_SIZE];
        struct instant begun, measured;
        uint64_t work;
};

/* A new line of progress keeps the step from timing out. The agent does not see the servers' work by itself. */
static void tell_progress(struct run *r)
{
        _cleanup_(freep) char *output = read_tail(r->output);
        const char *task = find_last_task(output);
        struct instant now = clock_now();
        char name[TEXT_SIZE] = "";
        bool has_worked = false;

        if (task)
                words_print(name, sizeof(name), "%.*s", task_length(task), task);
        if (instant_until(now, r->measured) >= MEASURE_INTERVAL) {
                uint64_t work = upgrade_measure_servers(r->layout);

                has_worked = work >= r->work + WORK_MIN;
                r->work = work;
                r->measured = now;
        }
        if (has_worked || strcmp(name, r->task) != 0)
                work_log("progress", "pg_upgrade, after %u s: %s",
                         (unsigned)(instant_until(now, r->begun) / USEC_PER_SEC), name);
        memcpy(r->task, name, sizeof(name));
}

static void complain(const struct program *p, int r)
{
        dprintf(STDERR_FILENO, "cannot execute %s: %s\n", p->path, strerror(-r));
}

static int launch(struct work *w, const struct run *r, pid_t *ret)
{
        const struct layout *l = r->layout;
        const char *const argv[] = {
                work_text("%s/pg_upgrade", l->new.bin_dir),
                "--link",
                "--no-sync",
                "--retain", /* the lists that its warnings name */
                work_text("--username=%s", r->superuser),
                work_text("--old-bindir=%s", l->old.bin_dir),
                work_text("--new-bindir=%s", l->new.bin_dir),
                work_text("--old-datadir=%s", l->real),
                work_text("--new-datadir=%s", l->built),
                work_text("--old-port=%u", upgrade_port(w->settings)),
                work_text("--new-port=%u", upgrade_port(w->settings)),
                work_text("--socketdir=%s", here()),
                work_text("--old-options=-c config_file=%s/old.conf -c hba_file=%s/old.hba%s%s",
                          here(), here(), options_for(for_both, l->old.version),
                          options_for(for_old, l->old.version)),
                work_text("--new-options=%s", options_for(for_both, l->new.version)),
                NULL,
        };
        _cleanup_(environment_done) struct environment e = { 0 };
        _cleanup_(closep) int input = open("/dev/null", O_RDONLY | O_CLOEXEC);
        _cleanup_(closep) int fd = open(r->output, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        struct program program = { .path = argv[0], .argv = argv, .complain = complain };
        int error;

        if (input < 0 || fd < 0)
                return work_fail_errno(w, -errno, "cannot write %s", r->output);
        pg_upgrade_environment(w, l, &e);
        program.environment = (const char *const *)e.list;
        error = program_start(&program, (const int[]){ input, fd, fd }, ret);
        return error < 0 ? work_fail_errno(w, error, "cannot start pg_upgrade") : 0;
}

static int run_once(struct work *w, struct run *r)
{
        const char *dir = work_text("%s/" UPGRADE_OUTPUT, r->layout->built);
        _cleanup_(freep) char *output = NULL;
        _cleanup_(closep) int fd = -1;
        int status = 0, error = dir_remove(dir);
        pid_t pid = 0, ended;

        if (error < 0 || mkdir(dir, 0700) < 0)
                return work_fail_errno(w, error < 0 ? error : -errno, "cannot create %s", dir);
        r->output = work_text("%s/output.log", dir);
        TRY(launch(w, r, &pid));
        fd = pidfd_open(pid, 0); /* without it, the end is only noticed a moment later */
        while ((ended = waitpid(pid, &status, WNOHANG)) == 0) {
                tell_progress(r);
                (void)poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, LOOK_MSEC);
        }
        if (ended < 0)
                return work_fail_errno(w, -errno, "cannot wait for pg_upgrade");
        output = read_tail(r->output);
        if (status != 0)
                return explain(w, r->layout, output, status);
        for (const char *rest = output, *warning; (warning = pg_upgrade_next_warning(&rest));)
                upgrade_warn(warning);
        (void)dir_remove(dir); /* it does no harm */
        return 0;
}

/*
 * Removes the logical slots that pg_upgrade has rejected, and returns whether there were any. It has changed nothing by
 * then. Only now is it known which consumers have read everything.
 */
static bool drop_rejected_slots(const struct work *w, const struct layout *l)
{
        _cleanup_(closedirp) DIR *slots = opendir(work_file(w, "pg_replslot"));
        _cleanup_(freep) char *report = NULL;
        const struct dirent *e;
        glob_t found = { 0 };
        bool has_dropped = false;

        if (glob(work_text("%s/" UPGRADE_OUTPUT "/*/invalid_logical_slots.txt",
                           strrchr(l->built, '/') + 1),
                 0, NULL, &found) == 0)
                report = read_tail(found.gl_pathv[0]);
        globfree(&found);
        while (report && slots && (e = readdir(slots))) {
                const char *slot = work_file(w, work_text("pg_replslot/%s", e->d_name));

                /* The server removes a directory with this ending when it starts. */
                if (!strstr(report, work_text("\"%s\"", e->d_name)) ||
                    rename(slot, work_text("%s.tmp", slot)) < 0)
                        continue;
                work_log("warning", "dropping the logical slot %s, which cannot be upgraded",
                         e->d_name);
                has_dropped = true;
        }
        return has_dropped;
}

/* Only now can no client change anything. */
static int take_old_inventory(struct work *w, const struct layout *l, const char **ret)
{
        const struct single_user old = {
                .layout = l,
                .programs = &l->old,
                .data_dir = l->real,
                .config_file = work_text("%s/old.conf", here()),
                .options = work_text(" -b%s%s", pg_upgrade_options(l->old.version),
                                     options_for(for_old, l->old.version)),
                .query = inventory_cluster_query(l, true),
        };

        return inventory_take(w, &old, ret);
}

static int carry_over(struct work *w, const struct layout *l, const char *inventory)
{
        const struct single_user new = { .layout = l,
                                         .programs = &l->new,
                                         .data_dir = l->built,
                                         .options = work_text("%s -c fsync=off",
                                                              pg_upgrade_options(l->new.version)),
                                         .query = inventory_cluster_query(l, true) };
        const char *lost = "";

        TRY(inventory_carry(w, &new, inventory, &lost));
        for (const char *line = lost; *line; line = text_next_line(line))
                if (!w->order.is_forced || !inventory_yields_to_force(line))
                        return work_fail(w, ERROR_REFUSAL_PREFIX "%s would be lost",
                                         inventory_name(line));
        for (const char *line = lost; *line; line = text_next_line(line))
                upgrade_warn(work_text("--force gives up %s", inventory_name(line)));
        return 0;
}

static int convert(struct work *w, struct run *run)
{
        const char *inventory = "";
        int r;

        TRY(take_old_inventory(w, run->layout, &inventory));
        r = run_once(w, run);
        if (r < 0 && w->order.is_forced && drop_rejected_slots(w, run->layout))
                r = run_once(w, run);
        return r < 0 ? r : carry_over(w, run->layout, inventory);
}

int pg_upgrade_run(struct work *w, const struct layout *l, const char *superuser)
{
        struct run run = { .layout = l, .superuser = superuser, .begun = clock_now() };
        char cause[TEXT_SIZE];

        run.measured = run.begun;
        TRY(write_old_settings(w, l));
        if (chdir(l->scratch) < 0)
                return work_fail_errno(w, -errno, "cannot enter %s", l->scratch);
        /* As a standby it would end "in recovery". The phase "stop" has barred other starts. */
        TRY(work_remove(w, work_file(w, "standby.signal")));
        if (convert(w, &run) == 0) {
                w->error[0] = '\0';
                return work_mark_standby(w, l->real);
        }
        /* The phase "conclude" repeats both, and reports what fails then. */
        memcpy(cause, w->error, sizeof(cause));
        if (upgrade_end_servers(w, l) == 0)
                (void)work_mark_standby(w, l->real);
        return work_fail(w, "%s", cause);
}
