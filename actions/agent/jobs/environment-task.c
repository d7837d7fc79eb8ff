/* Notes the environment of a server that others have started, or that its unit would start. */
#include <fcntl.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "actions/agent/jobs/environment.h"
#include "system/files.h"
#include "system/io.h"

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

int environment_ask_unit(struct environment *e, struct work *w, const char *unit)
{
        json_auto_t *assignments = NULL;
        json_auto_t *files = NULL;
        const json_t *value;
        size_t i;

        TRY(work_ask_unit(w, unit, "Environment", &assignments));
        TRY(work_ask_unit(w, unit, "EnvironmentFiles", &files));
        json_array_foreach(assignments, i, value)
                environment_add(e, json_string_value(value));
        json_array_foreach(files, i, value)
                environment_add_file(e, json_string_value(value));
        return 0;
}

/* /proc hides the environment of a server to which its unit has given capabilities. */
static int ask_unit(struct work *w, struct environment *e)
{
        _cleanup_(freep) char *groups = NULL;
        char *end;

        TRY(work_read(w, work_text("/proc/%d/cgroup", (int)w->order.server), &groups));
        end = strstr(groups, ".service\n");
        if (!end || strstr(groups, "/failoverd.service\n"))
                return 0;
        end[strlen(".service")] = '\0';
        return environment_ask_unit(e, w, strrchr(groups, '/') + 1);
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
                environment_add(e, (const char *)b.bytes + i);
        return 0;
}

/* Writes those of @has that the server would not get anyway. */
static int save(struct work *w, const char *path, const struct environment *has)
{
        _cleanup_(environment_done) struct environment gets = { 0 };
        _cleanup_(buffer_done) struct buffer text = { 0 };

        environment_compose(&gets, w, NULL);
        for (size_t i = 0; i < has->n; i++) {
                size_t at = environment_find(&gets, has->list[i]);

                if (at == gets.n || strcmp(gets.list[at], has->list[i]) != 0)
                        put_line(&text, has->list[i]);
        }
        buffer_put_u8(&text, '\0');
        TRY(work_write(w, path, (const char *)text.bytes));
        work_log("info", "saved the server's environment in %s", path);
        return 0;
}

void environment_note_unit(const struct work *w)
{
        const char *path = work_state_file(w, ENVIRONMENT_NOTED);
        const char *unit = file_exists(path) ? NULL : work_unit_of_server(w);
        _cleanup_(environment_done) struct environment has = { 0 };
        struct work own = *w;

        if (unit && (environment_ask_unit(&has, &own, unit) < 0 ||
                     (has.n > 0 && save(&own, path, &has) < 0)))
                work_log("warning", "cannot save the environment of the unit %s: %s", unit,
                         own.error);
}

/* Once the service has begun, the file is the administrator's: a start from a shell must not replace it. */
static int note(struct work *w)
{
        const char *path = work_state_file(w, ENVIRONMENT_NOTED);
        _cleanup_(environment_done) struct environment has = { 0 };

        if (w->order.epoch > 0 && file_exists(path))
                return 0;
        TRY(read_server(w, &has));
        if (has.n == 0 || environment_find(&has, ENVIRONMENT_OURS) < has.n)
                return 0;
        return save(w, path, &has);
}

static bool is_due(const struct agent *a)
{
        return a->watch.pid != a->watch.pid_noted;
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
