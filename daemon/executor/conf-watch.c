/*
 * Loading the files looks up users and scripts, which can hang on LDAP or NFS. The loop keeps the
 * deadlines, so a child does that, except in a reload.
 */
#include <errno.h>
#include <limits.h>
#include <stdalign.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "system/io.h"

#define SETTLE (300 * USEC_PER_MSEC) /* an editor saves a file in several steps */
#define READ_TIMEOUT (60 * USEC_PER_SEC)
#define DROPIN_DIR "conf.d"

static const char *file_name_of(const char *path)
{
        const char *slash = strrchr(path, '/');

        return slash ? slash + 1 : path;
}

/* Watching a directory twice is harmless. One that does not exist yet is watched later. */
static void watch_beside(const struct conf_watch *w, const char *path, const char *name)
{
        char dir[PATH_MAX + sizeof(DROPIN_DIR)];

        (void)snprintf(dir, sizeof(dir), "%.*s%s", (int)(file_name_of(path) - path), path, name);
        (void)inotify_add_watch(event_get_fd(w->changed), dir,
                                IN_CLOSE_WRITE | IN_MOVE | IN_CREATE | IN_DELETE | IN_ATTRIB);
}

/* A link may lead elsewhere now. */
static void watch_directories(struct executor *x)
{
        struct conf_watch *w = &x->conf_watch;

        free(w->path);
        w->path = realpath(x->config->path, NULL);
        if (w->changed)
                watch_beside(w, x->config->path, ".");
        if (w->changed && w->path) {
                watch_beside(w, w->path, ".");
                watch_beside(w, w->path, DROPIN_DIR);
        }
}

/* Takes @error, which may be NULL. */
static json_t *report_on(const struct executor *x, const struct conf *files, json_t *error)
{
        struct conf_changes changes = { 0 };
        json_t *differences = json_array();

        conf_compare_members(files, x->places, x->n_places, &changes);
        for (size_t i = 0; i < changes.n; i++)
                (void)json_array_append_new(differences,
                                            json_pack("{s:s, s:s}", "text", changes.list[i].text,
                                                      "command", changes.list[i].advice));
        conf_changes_done(&changes);
        return json_pack("{s:o?, s:o}", "error", error, "differences", differences);
}

/* The complaint's text stays on this machine, because it can quote a secret. */
static json_t *place_of(const struct conf_complaint *c)
{
        json_t *place = c->line > 0 ? json_sprintf("%s:%u", c->file, c->line)
                                    : json_string(c->file);

        return place ? place : json_string("a file whose name is not UTF-8");
}

static json_t *load_and_report(const struct executor *x)
{
        const char *path = x->conf_watch.path;
        _cleanup_(conf_freep) struct conf *files = NULL;
        struct conf_complaint complaint;

        if (conf_load(path ? path : x->config->path, &files, &complaint) < 0)
                return report_on(x, x->conf, place_of(&complaint));
        if (conf_is_renamed(x->conf, files))
                return report_on(x, x->conf, json_string("the name of the node or the cluster"));
        return report_on(x, files, NULL);
}

void conf_watch_tell(struct executor *x)
{
        json_t *kept = x->conf_watch.report;

        executor_tell_engine(x, json_pack("{s:s, s:o}", "type", "files", "files",
                                          kept ? json_incref(kept) : report_on(x, x->conf, NULL)));
}

static void take_report(struct executor *x, json_t *report)
{
        if (!report)
                return;
        json_decref(x->conf_watch.report);
        x->conf_watch.report = report;
        conf_watch_tell(x);
}

/* What an earlier reader would still say is out of date. */
static void begin_reading(struct executor *x)
{
        process_cancel(TAKE_PTR(x->conf_watch.reader));
        watch_directories(x);
}

void conf_watch_read(struct executor *x)
{
        begin_reading(x);
        take_report(x, load_and_report(x));
}

static int run_reader(void *x)
{
        json_auto_t *report = load_and_report(x);

        return json_dumpfd(report, STDOUT_FILENO, JSON_COMPACT) < 0 ||
               write_all(STDOUT_FILENO, "\n", 1) < 0;
}

static void on_reader_line(const char *line, void *x)
{
        take_report(x, json_loads(line, 0, NULL));
}

static void on_reader_done(const struct process_result *result, void *userdata)
{
        struct executor *x = userdata;

        x->conf_watch.reader = NULL;
        if (result->timed_out)
                (void)log_warning(0, "cannot check the changed configuration: a file system or "
                                     "the lookup of a user hangs");
}

static void start_reader(struct executor *x)
{
        const struct process_options options = { .function = run_reader,
                                                 .arg = x,
                                                 .timeout = READ_TIMEOUT,
                                                 .on_line = on_reader_line,
                                                 .on_done = on_reader_done,
                                                 .userdata = x };
        int r;

        begin_reading(x);
        r = process_start(x->base, &options, &x->conf_watch.reader);
        if (r < 0)
                (void)log_warning(r, "cannot check the changed configuration");
}

void conf_watch_members_changed(struct executor *x)
{
        if (x->conf_watch.report || x->conf_watch.reader)
                start_reader(x);
        else
                conf_watch_tell(x);
}

static void on_settled(void *userdata)
{
        start_reader(userdata);
}

/* An event without a name is about a directory itself, or says that events were lost. */
static bool may_matter(const struct executor *x, const struct inotify_event *e)
{
        const char *suffix = e->len > 0 ? strrchr(e->name, '.') : NULL;

        return e->len == 0 || (suffix && strcmp(suffix, ".conf") == 0) ||
               strcmp(e->name, DROPIN_DIR) == 0 ||
               strcmp(e->name, file_name_of(x->config->path)) == 0;
}

static void on_changed(evutil_socket_t fd, short what, void *userdata)
{
        alignas(struct inotify_event) char bytes[4096];
        ssize_t n = read(fd, bytes, sizeof(bytes));
        struct executor *x = userdata;

        (void)what;
        for (size_t at = 0; n > 0 && at < (size_t)n;) {
                const struct inotify_event *e = (const void *)(bytes + at);

                if (may_matter(x, e))
                        loop_timer_start(&x->conf_watch.settled, SETTLE);
                at += sizeof(*e) + e->len;
        }
}

static int open_watch(struct executor *x)
{
        int fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
        struct conf_watch *w = &x->conf_watch;

        if (fd < 0)
                return -errno;
        loop_timer_init(&w->settled, x->base, on_settled, x);
        w->changed = event_new(x->base, fd, EV_READ | EV_PERSIST, on_changed, x);
        return event_add(w->changed, NULL) < 0 ? -ENOMEM : 0;
}

void conf_watch_begin(struct executor *x)
{
        int r = open_watch(x);

        if (r < 0)
                (void)log_warning(r, "cannot watch the configuration files with inotify, so an "
                                     "error in them shows only at a reload");
        watch_directories(x);
}

void conf_watch_done(struct conf_watch *w)
{
        if (w->changed) {
                int fd = event_get_fd(w->changed);

                event_free(w->changed);
                (void)close(fd); /* only read from */
        }
        loop_timer_done(&w->settled);
        process_cancel(w->reader);
        free(w->path);
        json_decref(w->report);
}
