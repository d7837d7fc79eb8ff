/*
 * Runs what can be run of pg_upgrade while the master serves. Its --check misses whatever only the restore of the
 * schema finds, such as a view on a column that the new catalogs lack. So that restore is rehearsed in the scratch
 * server, with pg_upgrade's own commands. It is also most of the pause, which is estimated from it.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actions/agent/own-log.h"
#include "actions/postgres/jobs/preview/preview.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"
#include "system/program.h"

#define DUMP_NAME "failoverd rehearsal" /* its application_name */
#define DUMP_FILE "../schema.dump" /* these paths start at either new data directory */
#define OUTPUT_FILE "../output"

/* What the pause has beside pg_upgrade. */
#define PAUSE_AROUND USEC_PER_SEC /* the shutdown, the commit and the start */
#define PAUSE_PER_RELATION (USEC_PER_MSEC / 4) /* the bundle, and the standbys' links */

enum {
        ARGS_MAX = 32,
        DUMP_ATTEMPTS = 5,
        YIELD_MSEC = 20, /* a client waits about so long for the dump's locks */
        LINE_SIZE = 4096,
        ERRORS_MAX = 5, /* that are reported of one restore */
};

struct arguments {
        const char *list[ARGS_MAX + 1];
        size_t n;
};

static void add(struct arguments *a, const char *const *more)
{
        while (*more)
                a->list[a->n++] = *more++;
}

#define ADD(a, ...) add(a, (const char *const[]){ __VA_ARGS__, NULL })

static const char *conninfo(const char *const pairs[][2], size_t n)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };

        for (size_t i = 0; i < n; i++)
                text_conninfo_put(&b, pairs[i][0], pairs[i][1]);
        return work_text("--dbname=%.*s", (int)b.n, (const char *)b.bytes);
}

static const char *to_old(const struct preview *p, const char *dbname)
{
        const struct settings *s = p->work->settings;
        const char *const pairs[][2] = {
                { "host", s->own->socket_dir },
                { "port", work_text("%u", s->port) },
                { "user", s->user },
                { "application_name", DUMP_NAME },
                { "dbname", dbname },
        };

        return conninfo(pairs, sizeof(pairs) / sizeof(pairs[0]));
}

static const char *to_scratch(const struct preview *p, const char *dbname)
{
        const char *const pairs[][2] = {
                { "host", SCRATCH_SOCKET_DIR },
                { "port", SCRATCH_PORT },
                { "user", p->superuser },
                { "dbname", dbname },
        };

        return conninfo(pairs, sizeof(pairs) / sizeof(pairs[0]));
}

static void complain(const struct program *program, int r)
{
        dprintf(STDERR_FILENO, "error: cannot execute %s: %s\n", program->path, strerror(-r));
}

/* With the variables of the real run, which a library may need to be loaded. */
static int begin(struct preview *p, const char *name, const struct arguments *a, pid_t *ret)
{
        _cleanup_(closep) int fd = open(OUTPUT_FILE,
                                        O_RDWR | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0600);
        _cleanup_(environment_done) struct environment e = { 0 };
        struct program program = { .path = scratch_program(p, name), .complain = complain };
        struct arguments argv = { 0 };
        int r;

        if (fd < 0)
                return work_fail_errno(p->work, -errno, "cannot write in %s", p->layout.scratch);
        ADD(&argv, program.path);
        add(&argv, a->list);
        pg_upgrade_environment(p->work, &p->layout, &e);
        program.argv = argv.list;
        program.environment = (const char *const *)e.list;
        r = program_start(&program, (const int[]){ fd, fd, fd }, ret);
        return r < 0 ? work_fail_errno(p->work, r, "cannot start %s", program.path) : 0;
}

/* Returns whether it has succeeded, or fails the job. What it has said is in OUTPUT_FILE. */
static int run(struct preview *p, const char *program, const struct arguments *a)
{
        int status = -1;
        pid_t pid = 0;

        TRY(begin(p, program, a, &pid));
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
                ;
        return status == 0;
}

/* --- The dump */

/* A client that waits to alter or truncate a table holds up all later ones, so the dump gives way at once. */
static const char yield_sql[] =
        "WITH blockers AS MATERIALIZED (SELECT unnest(pg_blocking_pids(pid)) AS pid FROM pg_stat_get_activity(NULL)"
        " WHERE wait_event_type = 'Lock' AND wait_event = 'relation')"
        " SELECT pg_terminate_backend(a.pid) FROM pg_stat_get_activity(NULL) a"
        " WHERE application_name = '" DUMP_NAME "' AND a.pid IN (SELECT pid FROM blockers)";

enum dump_outcome { DUMP_DONE, DUMP_FAILED, DUMP_GAVE_WAY };

static int try_dump(struct preview *p, const struct arguments *a)
{
        _cleanup_(freep) char *output = NULL;
        char ended[TEXT_SIZE] = "";
        int status = -1, r = 0;
        pid_t pid = 0;

        TRY(begin(p, "pg_dump", a, &pid));
        while (waitpid(pid, &status, WNOHANG) == 0) {
                if (r < 0 || ended[0] != '\0')
                        (void)kill(pid, SIGKILL); /* it is our child, and not reaped yet */
                else
                        r = work_ask(p->work, p->old, yield_sql, ended);
                (void)poll(NULL, 0, YIELD_MSEC); /* at worst we look early */
        }
        if (r < 0 || status == 0)
                return r < 0 ? r : DUMP_DONE;
        TRY(work_read(p->work, OUTPUT_FILE, &output));
        (void)work_fail(p->work, "%s", output); /* if the caller gives up */
        return ended[0] != '\0' || strstr(output, WORDS_OF(pg_dump, "LOCK TABLE")) ? DUMP_GAVE_WAY
                                                                                   : DUMP_FAILED;
}

/* Returns whether there is a dump, or fails the job. Clients that change the schema may spoil any attempt. */
static int dump(struct preview *p, const char *dbname)
{
        struct arguments a = { 0 };
        int r = 0;

        ADD(&a, to_old(p, dbname), "--binary-upgrade", "--quote-all-identifiers", "--format=custom",
            "--no-tablespaces", "--no-sync", "--lock-wait-timeout=10s", "--file", DUMP_FILE);
        if (p->layout.new.version >= 18)
                ADD(&a, "--no-data", "--sequence-data", "--statistics");
        else
                ADD(&a, "--schema-only");
        for (unsigned i = 0; i < DUMP_ATTEMPTS; i++) {
                struct instant began = clock_now();

                r = try_dump(p, &a);
                if (r == DUMP_DONE)
                        p->dump_took += instant_until(clock_now(), began);
                if (r == DUMP_DONE || r < 0)
                        return r < 0 ? r : 1;
        }
        p->is_rehearsed = false;
        if (r == DUMP_GAVE_WAY)
                preview_report(
                        p, PREVIEW_WARNING,
                        "try again at a quieter time; an upgrade that fails goes back by itself",
                        "the schema of database %s is not rehearsed, because clients keep locking its tables",
                        dbname);
        else
                preview_report(p, PREVIEW_REFUSAL, "correct that, and try again",
                               "the new version cannot dump the schema of database %s: %s", dbname,
                               p->work->error);
        return 0;
}

/* --- The restore */

static void fclosep(FILE **f)
{
        if (*f)
                (void)fclose(*f); /* only read from */
}

/* These only repeat the failure of the object that they belong to. */
static bool is_attachment(const char *object)
{
        static const char *const kinds[] = { "ACL ", "COMMENT ", "SECURITY LABEL ",
                                             "STATISTICS DATA " };

        for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
                if (strncmp(object, kinds[i], strlen(kinds[i])) == 0)
                        return true;
        return false;
}

/* Reports the first error of each object in OUTPUT_FILE, unless another check has. Returns how many there are. */
static unsigned refuse_errors(struct preview *p, const char *whole)
{
        _cleanup_(fclosep) FILE *output = fopen(OUTPUT_FILE, "re");
        char line[LINE_SIZE], object[TEXT_SIZE] = "";
        bool has_failed = false;
        unsigned n = 0;

        while (output && n < ERRORS_MAX && fgets(line, sizeof(line), output)) {
                const char *creating = strstr(line, WORDS_OF(pg_restore, "pg_restore: creating "));
                const char *error = strstr(line, WORDS_OF(postgres, "ERROR:  "));

                line[strcspn(line, "\n")] = '\0';
                if (creating) {
                        words_print(object, sizeof(object), "%s",
                                    creating + strlen("pg_restore: creating "));
                        has_failed = false;
                }
                if (!error || has_failed || (n > 0 && is_attachment(object)))
                        continue;
                error += strlen("ERROR:  ");
                has_failed = object[0] != '\0';
                n++;
                if (!preview_has_refused(p, error) || (*object && !p->lacks_library))
                        preview_report(
                                p, PREVIEW_REFUSAL,
                                "first install the newest minor release of the new version; if it fails too, "
                                "change that object before the upgrade, or drop it if you can create it again",
                                "the new version cannot restore %s%s%s: %s", object,
                                *object ? " in " : "", whole, error);
        }
        return n;
}

/* For a program that has failed without an error of the server. */
static int fail_by_output(struct preview *p, const char *program)
{
        _cleanup_(freep) char *end = own_log_read_end(OUTPUT_FILE, 0);
        const char *error = end ? strstr(end, WORDS_OF(pg_restore, "error: ")) : "no output";

        return work_fail(p->work, "%s failed: %s", program, error ? error : end);
}

/* As the first superuser, so that the dump creates all other roles. Real tablespaces must not be touched. */
static int restore_roles(struct preview *p)
{
        struct arguments dumping = { 0 }, restoring = { 0 };
        int r;

        ADD(&dumping, to_old(p, "template1"), "--database", p->work->settings->own->dbname,
            "--role", p->superuser, "--globals-only", "--binary-upgrade", "--quote-all-identifiers",
            "--no-tablespaces", "--no-role-passwords", "--no-sync", "--file", DUMP_FILE);
        ADD(&restoring, to_scratch(p, "template1"), "--no-psqlrc", "--quiet", "--file", DUMP_FILE);
        r = run(p, "pg_dumpall", &dumping);
        if (r <= 0)
                return r < 0 ? r : fail_by_output(p, "pg_dumpall");
        r = run(p, "psql", &restoring);
        if (r <= 0)
                return r < 0 ? r : fail_by_output(p, "psql");
        (void)refuse_errors(p, "the roles"); /* the databases may have more */
        return 0;
}

static int run_restore(struct preview *p, const char *dbname, bool stops_at_error)
{
        bool is_template = strcmp(dbname, "template1") == 0;
        struct arguments a = { 0 };

        ADD(&a, to_scratch(p, is_template ? "postgres" : "template1"), "--create", "--verbose",
            "--no-tablespaces");
        if (!stops_at_error || is_template || strcmp(dbname, "postgres") == 0)
                ADD(&a, "--clean");
        if (stops_at_error)
                ADD(&a,
                    p->layout.new.version >= 17 ? "--transaction-size=1000" : "--exit-on-error");
        ADD(&a, DUMP_FILE);
        return run(p, "pg_restore", &a);
}

static int restore(struct preview *p, const char *dbname)
{
        const char *whole = work_text("database %s", dbname);
        struct instant began = clock_now();
        int r = run_restore(p, dbname, true);

        p->restore_took += instant_until(clock_now(), began);
        if (r != 0)
                return r;
        p->is_rehearsed = false;
        if (refuse_errors(p, whole) == 0)
                return fail_by_output(p, "pg_restore");
        if (p->lacks_library) /* all that depends on it would fail too */
                return 0;
        TRY(run_restore(p, dbname, false));
        (void)refuse_errors(p, whole); /* the first one is reported anyway */
        return 0;
}

int check_restore(struct preview *p)
{
        if (p->has_too_many_tables)
                return 0;
        PQfinishp(&p->scratch); /* the restore drops its database */
        TRY(restore_roles(p));
        p->is_rehearsed = true;
        for (int i = 0; i < PQntuples(p->databases); i++) {
                const char *dbname = PQgetvalue(p->databases, i, 0);
                int r;

                preview_tell(p, work_text("rehearsing the restore of database %s", dbname));
                r = dump(p, dbname);
                if (r != 0)
                        TRY(r < 0 ? r : restore(p, dbname));
        }
        return 0;
}

/* --- pg_upgrade --check */

/* Its report names a file with the objects, which goes with the scratch directory. */
static const char *quote_report(char *output)
{
        const char *text = "", *objects = "";
        char *rest = strstr(output, WORDS_OF(pg_upgrade, "fatal\n")), *line;

        if (rest)
                rest += strlen("fatal\n");
        else if (!(rest = strstr(output, "\n\n")))
                rest = output;
        for (char *ok; (ok = strstr(rest, WORDS_OF(pg_upgrade, " ok\n")));)
                rest = ok + strlen(" ok\n");
        while ((line = strsep(&rest, "\n"))) {
                _cleanup_(freep) char *listed = NULL;

                line += strspn(line, " ");
                if (line[0] == '/' && file_read(line, &listed) == 0)
                        objects = work_text(" %.240s", listed);
                else if (*line && !strstr(line, WORDS_OF(pg_upgrade, "Failure, exiting")))
                        text = work_text("%s%s%s", text, *text ? " " : "", line);
        }
        return work_text("%.380s%s", text, objects);
}

/* It stops at its first complaint. Our own checks have these, with a remedy, and know of --force. */
static bool is_reported(const struct preview *p, const char *report)
{
        static const char *const words[] = {
                WORDS_OF(pg_upgrade, "prepared transactions"),
                WORDS_OF(pg_upgrade, "loadable libraries"),
                WORDS_OF(pg_upgrade, "allow connections"),
                WORDS_OF(pg_upgrade, "tablespace directory already exists"),
        };

        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
                if (strstr(report, words[i]) && json_array_size(p->findings[PREVIEW_REFUSAL]) > 0)
                        return true;
        return strstr(report, WORDS_OF(pg_upgrade, "replication slots that cannot be")) ||
               strstr(report, WORDS_OF(pg_upgrade, "replication slots that can't be"));
}

static int run_check(struct preview *p)
{
        const struct layout *l = &p->layout;
        const struct settings *s = p->work->settings;
        _cleanup_(freep) char *output = NULL;
        struct instant began = clock_now();
        struct arguments a = { 0 };
        const char *report;
        int r;

        ADD(&a, "--check", "--retain", "--link", "--username", p->superuser, "--socketdir",
            SCRATCH_SOCKET_DIR, "-b", l->old.bin_dir, "-B", l->new.bin_dir, "-d", l->real, "-D",
            l->built, "-p", work_text("%u", s->port), "-P", work_text("%u", upgrade_port(s)));
        /* It finds out whether the old server runs by starting another. That must fail, even after a crash. */
        ADD(&a, "--old-options", "-c config_file=/dev/null/never");
        if (chdir(l->built) < 0)
                return work_fail_errno(p->work, -errno, "cannot enter %s", l->built);
        r = run(p, "pg_upgrade", &a);
        p->check_took = instant_until(clock_now(), began);
        if (r < 0)
                return r;
        TRY(work_read(p->work, OUTPUT_FILE, &output));
        for (const char *rest = output; (report = pg_upgrade_next_warning(&rest));)
                preview_report(p, PREVIEW_WARNING, NULL, "%s", report);
        if (r > 0) {
                (void)dir_remove(UPGRADE_OUTPUT); /* the real run does that again */
                return 0;
        }
        report = quote_report(output);
        if (!is_reported(p, report))
                preview_report(p, PREVIEW_REFUSAL, "correct that, and try again",
                               "pg_upgrade --check fails: %s", report);
        return 0;
}

/* The real run has a pg_hba.conf of its own. */
static bool can_superuser_log_in(struct preview *p)
{
        const struct settings *real = p->work->settings;
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        struct settings settings = *real;
        int r;

        words_print(settings.user, sizeof(settings.user), "%s", p->superuser);
        p->work->settings = &settings;
        r = work_connect_locally(p->work, "template1", NULL, &conn);
        p->work->settings = real;
        if (r < 0)
                preview_report(
                        p, PREVIEW_WARNING,
                        work_text(
                                "let the user %s log in as %s over the socket, without a password",
                                real->user, p->superuser),
                        "pg_upgrade --check is left out: %s", p->work->error);
        return r == 0;
}

int check_with_pg_upgrade(struct preview *p)
{
        scratch_stop(p);
        TRY(upgrade_prepare(p->work, &p->layout, p->old, p->preloaded));
        return can_superuser_log_in(p) ? run_check(p) : 0;
}

/*
 * pg_upgrade also starts servers and freezes the empty cluster, which takes about as long as an initdb. Listing and
 * linking the restored relations adds a fifth to the restore.
 */
usec_t schema_estimate_pause(const struct preview *p)
{
        return p->check_took + p->dump_took + p->initdb_took + p->restore_took +
               p->restore_took / 5 + PAUSE_AROUND + PAUSE_PER_RELATION * p->n_relations;
}
