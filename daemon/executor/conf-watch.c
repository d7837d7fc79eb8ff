/* Each change of the files is followed by a reading, whose result is only reported. */
#include <stdalign.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/member-list.h"
#include "system/json.h"

#define SETTLE (300 * USEC_PER_MSEC) /* an editor saves a file in several steps */
#define RECHECK (5 * USEC_PER_SEC) /* a repair may change no file, as when a user is created */
#define DROPIN_DIR "conf.d"

static const char *file_name_of(const char *path)
{
        const char *slash = strrchr(path, '/');

        return slash ? slash + 1 : path;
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

void conf_watch_tell(struct executor *x)
{
        json_t *kept = x->conf_watch.report;

        executor_tell_engine(x, json_pack("{s:s, s:o}", "type", "files", "files",
                                          kept ? json_incref(kept) : report_on(x, x->conf, NULL)));
}

static bool is_in_force(const struct executor *x, const struct conf *files)
{
        struct conf_changes changes = { 0 };
        bool is_same = files && conf_compare(x->conf, files, &changes) == 0 && changes.n == 0;

        conf_changes_done(&changes);
        return is_same;
}

/* A change of the files may have started the timer already, for an earlier moment. */
static void read_again_later(struct conf_watch *w)
{
        if (!evtimer_pending(w->settled.event, NULL))
                loop_timer_start(&w->settled, RECHECK);
}

void conf_watch_take(struct executor *x, const struct reading *r)
{
        /* A refusal is reported until the next reload, or until the change is undone. */
        bool is_refused = bool_at(x->conf_watch.report, "refused") && !is_in_force(x, r->conf);
        json_t *error = NULL;

        if (r->conf && conf_is_renamed(x->conf, r->conf))
                error = json_string("the name of the node or the cluster");
        else if (r->complaint.text[0])
                error = place_of(&r->complaint);
        if (error)
                read_again_later(&x->conf_watch);
        json_decref(x->conf_watch.report);
        x->conf_watch.report = report_on(x, error || !r->conf ? x->conf : r->conf, error);
        (void)json_object_set_new(x->conf_watch.report, "refused", /* or it is only logged */
                                  json_boolean(is_refused));
        conf_watch_tell(x);
        sharing_look(x);
}

struct reading *conf_watch_read(struct executor *x, void (*on_read)(void *userdata))
{
        struct conf_watch *w = &x->conf_watch;
        struct reading *r = reading_new(&(struct reading_order){
                x->config->path, x->conf, w->changed ? event_get_fd(w->changed) : -1 });

        reading_free(TAKE_PTR(w->reading), x->base); /* it is out of date */
        reading_await(r, x->base, on_read, x);
        return r;
}

static void on_own_read(void *userdata)
{
        struct executor *x = userdata;

        conf_watch_take(x, x->conf_watch.reading);
        reading_free(TAKE_PTR(x->conf_watch.reading), x->base);
}

static void on_settled(void *userdata)
{
        struct executor *x = userdata;

        if (x->reload.reading) /* its result could come last */
                loop_timer_start(&x->conf_watch.settled, SETTLE);
        else
                x->conf_watch.reading = conf_watch_read(x, on_own_read);
}

void conf_watch_members_changed(struct executor *x)
{
        /* The addresses of members with names follow the list. */
        if (member_names_are_used(x->conf) || x->conf_watch.report || x->conf_watch.reading)
                on_settled(x);
        else
                conf_watch_tell(x);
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

void conf_watch_begin(struct executor *x, const struct reading *first)
{
        struct conf_watch *w = &x->conf_watch;

        loop_timer_init(&w->settled, x->base, on_settled, x);
        if (first->order.inotify_fd >= 0)
                w->changed = event_new(x->base, first->order.inotify_fd, EV_READ | EV_PERSIST,
                                       on_changed, x);
        if (!w->changed || event_add(w->changed, NULL) < 0)
                (void)log_warning(0, "cannot watch the configuration files with inotify, so an "
                                     "error in them shows only at a reload");
        if (first->complaint.text[0]) {
                w->report = report_on(x, x->conf, place_of(&first->complaint));
                read_again_later(w);
        }
}

void conf_watch_done(struct conf_watch *w)
{
        if (w->changed) {
                int fd = event_get_fd(w->changed);

                event_free(w->changed);
                (void)close(fd); /* only read from */
        }
        loop_timer_done(&w->settled);
        reading_free(w->reading, NULL);
        json_decref(w->report);
}
