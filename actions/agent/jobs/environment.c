/* Puts the server's environment together, and notes that of a server that others have started. */
#include "actions/agent/jobs/environment.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/io.h"

#define NOTED "environment" /* in the state directory */
#define OURS "FAILOVERD_SERVICE" /* only a server that we have started has this variable */
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* What belongs to one run of a service or to one login, and what would translate the log. */
/* clang-format off */
static const char *const left_out[] = {
        "NOTIFY_SOCKET", "LISTEN_*", "WATCHDOG_*", "MAINPID", "FDSTORE", "JOURNAL_STREAM", "PIDFILE",
        "INVOCATION_ID", "SYSTEMD_*", "MEMORY_PRESSURE_*", "PG_GRANDPARENT_PID", "MYSQLD_PARENT_PID",
        "_", "PWD", "OLDPWD", "SHLVL", "TERM", "LS_COLORS", "SUDO_*", "XDG_SESSION_*",
        "LC_ALL", "LANGUAGE",
};
/* clang-format on */

/* --- The list */

/* The index of the variable with which @text begins, or e->n. */
static size_t find(const struct environment *e, const char *text)
{
        size_t n = strcspn(text, "="), i = 0;

        while (i < e->n && (strncmp(e->list[i], text, n) != 0 || e->list[i][n] != '='))
                i++;
        return i;
}

void environment_set(struct environment *e, const char *name, const char *value)
{
        size_t at = find(e, name), size = strlen(name) + strlen(value) + 2;

        for (size_t i = 0; i < sizeof(left_out) / sizeof(left_out[0]); i++)
                if (fnmatch(left_out[i], name, 0) == 0)
                        return;
        if (at == e->n) {
                e->list = (char **)must_resize((void *)e->list, e->n + 2, sizeof(*e->list));
                e->list[++e->n] = NULL;
        } else {
                free(e->list[at]);
        }
        e->list[at] = must_alloc(1, size);
        snprintf(e->list[at], size, "%s=%s", name, value);
}

static void add(struct environment *e, const char *assignment)
{
        size_t n = strspn(assignment, NAME_CHARACTERS);
        _cleanup_(freep) char *name = must_copy(assignment, n);

        if (n > 0 && assignment[n] == '=')
                environment_set(e, name, assignment + n + 1);
}

void environment_done(struct environment *e)
{
        for (size_t i = 0; i < e->n; i++)
                free(e->list[i]);
        free((void *)e->list);
}

/* --- Texts */

/* Appends the quoted text at @s, or what comes before one of @ends or a comment. Returns the rest. */
static const char *read_value(const char *s, struct buffer *b, const char *ends)
{
        char quote = *s;

        if (quote != '\'' && quote != '"') {
                for (; !strchr(ends, *s); s++) {
                        size_t blanks = strspn(s, " \t\r");

                        if (blanks > 0 && strchr("#\n", s[blanks]))
                                break;
                        buffer_put(b, s, 1);
                }
                return s;
        }
        for (s++; *s && (*s != quote || s[1] == quote); s++) {
                s += (*s == '\\' || *s == quote) && s[1];
                buffer_put(b, s, 1);
        }
        return s + (*s == quote);
}

void environment_add_file(struct environment *e, const char *path)
{
        _cleanup_(freep) char *text = NULL;

        if (file_read(path, &text) < 0)
                return;
        for (const char *s = text; *s; s += strcspn(s, "\n")) {
                _cleanup_(buffer_done) struct buffer b = { 0 };
                size_t n;

                s += strspn(s, " \t\r\n");
                n = strspn(s, NAME_CHARACTERS);
                if (n == 0)
                        continue;
                buffer_put(&b, s, n);
                buffer_put_u8(&b, '=');
                s += n + strspn(s + n, " \t");
                s += *s == '=';
                s = read_value(s + strspn(s, " \t"), &b, "\n");
                buffer_put_u8(&b, '\0');
                add(e, (const char *)b.bytes);
        }
}

/* Each word is an assignment, the path of a file, or a remark on that file. */
void environment_add_unit(struct environment *e, const char *shown)
{
        for (const char *s = shown; *s; s += strspn(s, " \t\r\n")) {
                _cleanup_(buffer_done) struct buffer word = { 0 };

                s = read_value(s, &word, " \n");
                buffer_put_u8(&word, '\0');
                if (word.bytes[0] == '/')
                        environment_add_file(e, (const char *)word.bytes);
                else
                        add(e, (const char *)word.bytes);
        }
}

static void put_line(struct buffer *b, const char *assignment)
{
        size_t n = strcspn(assignment, "=") + 1;

        buffer_put(b, assignment, n);
        buffer_put_u8(b, '\'');
        for (const char *s = assignment + n; *s; s++) {
                if (strchr("'\\", *s))
                        buffer_put_u8(b, '\\');
                buffer_put(b, s, 1);
        }
        buffer_put_text(b, "'\n");
}

/* --- The server's */

static void compose(struct environment *e, const struct work *w, const char *noted)
{
        *e = (struct environment){ 0 };
        for (char **variable = environ; *variable; variable++)
                add(e, *variable);
        if (noted)
                environment_add_file(e, noted);
        if (w->database->add_variables)
                w->database->add_variables(w, e);
        environment_set(e, "LC_MESSAGES", "C");
        environment_set(e, OURS, w->settings->service);
}

void environment_init(struct environment *e, const struct work *w)
{
        char noted[PATH_SIZE];

        work_state_path(w, NOTED, noted);
        compose(e, w, noted);
}

/* /proc hides the environment of a server to which its unit has given capabilities. */
static int ask_unit(struct work *w, struct environment *e)
{
        const char *args[] = { "show", "--value", "-pEnvironment,EnvironmentFiles", NULL, NULL };
        _cleanup_(freep) char *groups = NULL;
        _cleanup_(freep) char *shown = NULL;
        char *end;

        TRY(work_read(w, work_text("/proc/%d/cgroup", (int)w->order.server), &groups));
        end = strstr(groups, ".service\n");
        if (!end || strstr(groups, "/failoverd.service\n"))
                return 0;
        end[strlen(".service")] = '\0';
        args[3] = strrchr(groups, '/') + 1;
        TRY(work_run_path(w, "/bin/systemctl", args, NULL, &shown));
        environment_add_unit(e, shown);
        return 0;
}

static int read_server(struct work *w, struct environment *e)
{
        const char *path = work_text("/proc/%d/environ", (int)w->order.server);
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
        _cleanup_(buffer_done) struct buffer b = { 0 };

        if (fd < 0 || read_all(fd, FILE_SIZE_MAX, &b) < 0)
                return ask_unit(w, e);
        buffer_put_u8(&b, '\0');
        for (size_t i = 0; i < b.n; i += strlen((const char *)b.bytes + i) + 1)
                add(e, (const char *)b.bytes + i);
        return 0;
}

/* Once the service has begun, the file is the administrator's: a start from a shell must not replace it. */
static int note(struct work *w)
{
        const char *path = work_state_file(w, NOTED);
        _cleanup_(environment_done) struct environment has = { 0 };
        _cleanup_(environment_done) struct environment gets = { 0 };
        _cleanup_(buffer_done) struct buffer text = { 0 };

        if (w->order.epoch > 0 && file_exists(path))
                return 0;
        TRY(read_server(w, &has));
        if (has.n == 0 || find(&has, OURS) < has.n)
                return 0;
        compose(&gets, w, NULL);
        for (size_t i = 0; i < has.n; i++) {
                size_t at = find(&gets, has.list[i]);

                if (at == gets.n || strcmp(gets.list[at], has.list[i]) != 0)
                        put_line(&text, has.list[i]);
        }
        buffer_put_u8(&text, '\0');
        TRY(work_write(w, path, (const char *)text.bytes));
        work_log("info", "saved the server's environment in %s", path);
        return 0;
}

static bool is_due(const struct agent *a)
{
        return a->locked && a->watch.state == WATCH_ALIVE && !a->watch.foreign &&
               a->watch.pid != a->watch.pid_noted;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)details;
        order->server = a->watch.pid;
        a->watch.pid_noted = a->watch.pid;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (!result->ok && a->watch.pid == a->watch.pid_noted)
                agent_log(a, "warning", "cannot save the server's environment: %s", result->error);
}

const struct task_kind environment_task = {
        .job = note,
        .limit = 60 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
};
