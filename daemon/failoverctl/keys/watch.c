/* watch and exec-watch: changes of a key as they come, without gap and without repetition. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "system/program.h"

#define RETRY_PAUSE (200 * USEC_PER_MSEC)
/* Members say every second how far a stream has come; later than that they hang. */
#define SILENCE_MAX (10 * USEC_PER_SEC)

/* What is done with an event. */
typedef enum ctl_exit show_event(struct ctl *c, const struct ctl_answer *event);

struct watch {
        struct ctl *c;
        char url[CTL_URL_SIZE]; /* without the index */
        show_event *show;
        bool stays; /* not only for the next event */
        uint64_t next; /* the first index that is wanted; 0: from now on */
        uint64_t head; /* where the store stood when the stream began; 0: none has begun yet */
        usec_t heard; /* when the member has said last how far it is; 0: it does not */
        usec_t began;
        usec_t timeout; /* 0: none */
        bool was_past; /* the last event was older than the stream */
        bool has_shown;
        bool is_over;
        enum ctl_exit exit_status; /* when it is over */
};

static bool init(struct watch *w, struct ctl *c, show_event *show)
{
        *w = (struct watch){
                .c = c, .show = show, .began = ctl_now(), .timeout = c->options.timeout
        };
        w->stays = c->options.forever || c->options.program;
        if (c->options.given & CTL_OPTION_AFTER)
                w->next = c->options.after_index + 1;
        if (!ctl_key_url(w->url, c->options.arguments[0]))
                return false;
        /* There is room behind the longest key. What a member does not know it ignores. */
        (void)strcat(w->url, "?wait=true&stream=true&progress=true");
        if (c->options.recursive)
                (void)strcat(w->url, "&recursive=true");
        return true;
}

static bool is_late(const struct watch *w)
{
        return w->timeout && ctl_now() - w->began >= w->timeout;
}

static bool is_directory(const struct ctl_answer *a)
{
        return bool_at(json_object_get(a->body, "node"), "dir");
}

static void on_head(void *userdata, uint64_t index)
{
        struct watch *w = userdata;

        w->head = index;
        if (w->next == 0)
                w->next = index + 1;
}

static void on_event(struct watch *w, const struct ctl_answer *event)
{
        w->next = (uint64_t)integer_at(json_object_get(event->body, "node"), "modifiedIndex") + 1;
        w->was_past = w->next <= w->head + 1;
        if (is_directory(event))
                return;
        w->exit_status = w->show(w->c, event);
        w->has_shown = true;
        w->is_over = !w->stays || w->exit_status != CTL_YES;
}

static void on_line(void *userdata, const json_t *line)
{
        struct watch *w = userdata;
        /* It is only read, and stays the caller's. */
        const struct ctl_answer event = { .status = 200, .body = (json_t *)line, .index = w->head };

        if (w->is_over)
                return;
        if (has_value(line, "node")) {
                on_event(w, &event);
        } else if (has_value(line, "index")) {
                w->next = (uint64_t)integer_at(line, "index") + 1;
                w->heard = ctl_now();
        }
        if (w->heard)
                w->heard = ctl_now(); /* a command may have taken its time */
}

/* A stream of etcd ends silently with the first event of the past, so the next one is asked for. */
static bool has_heard_enough(void *userdata)
{
        const struct watch *w = userdata;

        return w->is_over || is_late(w) ||
               (w->heard ? ctl_now() - w->heard > SILENCE_MAX : w->was_past);
}

/* One stream from one member, to its end. */
static void follow(struct watch *w, struct ctl_answer *ret)
{
        struct ctl_question q = { .is_wait = true,
                                  .on_head = on_head,
                                  .on_line = on_line,
                                  .is_over = has_heard_enough,
                                  .userdata = w,
                                  .timeout = CTL_FOREVER };
        char url[CTL_URL_SIZE + 64];

        (void)snprintf(url, sizeof(url), "%s&waitIndex=%" PRIu64, w->url, w->next);
        q.path = url;
        w->heard = 0;
        w->was_past = false;
        if (w->timeout)
                q.timeout = ctl_time_until(w->began + w->timeout) + 1; /* 0 would mean the default */
        ctl_ask_one(w->c, w->c->preferred, &q, ret);
}

static bool is_worth_another(const struct ctl_answer *a)
{
        return a->status == 0 || a->status == 200 || a->status == 500 || a->status == 503;
}

/*
 * The member knows only newer changes than those that are wanted next. If the key itself is older, none
 * of the forgotten ones was ours. Of what has gone from a directory nothing would tell.
 */
static bool has_missed_nothing(struct watch *w, const struct ctl_answer *refusal)
{
        char url[CTL_URL_SIZE];
        const json_t *node;
        struct ctl_answer a;
        bool is_old;

        if (w->head == 0 || integer_at(refusal->body, "errorCode") != CTL_ERROR_HISTORY ||
            !ctl_key_url(url, w->c->options.arguments[0]))
                return false;
        (void)strcat(url, "?quorum=true");
        ctl_ask(w->c, &(struct ctl_question){ .path = url }, &a);
        node = json_object_get(a.body, "node");
        is_old = ctl_is_good(&a) && !(w->c->options.recursive && bool_at(node, "dir")) &&
                 (uint64_t)integer_at(node, "modifiedIndex") < w->next;
        if (is_old)
                w->next = a.index + 1;
        ctl_answer_done(&a);
        return is_old;
}

/* Shows events until enough were seen. CTL_TIMED_OUT comes silently, anything else but CTL_YES after a complaint. */
static enum ctl_exit watch(struct watch *w)
{
        size_t silent = 0;

        while (!is_late(w)) {
                struct ctl_answer a;
                bool heard;

                follow(w, &a);
                heard = a.index > 0;
                if (!w->is_over && !is_worth_another(&a) && !has_missed_nothing(w, &a)) {
                        w->exit_status = ctl_complain_key(w->c, &a);
                        w->is_over = true;
                }
                silent = heard ? 0 : silent + 1;
                if (!heard)
                        w->c->preferred = (w->c->preferred + 1) % w->c->n_endpoints;
                /* Who waits forever waits for the members, too; the others want to be told. */
                if (!w->is_over && silent >= w->c->n_endpoints && !w->stays && !is_late(w)) {
                        w->exit_status = ctl_complain(w->c, &a);
                        w->is_over = true;
                }
                ctl_answer_done(&a);
                if (w->is_over)
                        return w->exit_status;
                if (silent > 0 && silent % w->c->n_endpoints == 0)
                        ctl_pause(RETRY_PAUSE);
        }
        return CTL_TIMED_OUT;
}

static enum ctl_exit print_event(struct ctl *c, const struct ctl_answer *event)
{
        if (c->options.recursive && !c->options.json)
                printf("[%s] %s\n", text_at(event->body, "action"),
                       text_at(json_object_get(event->body, "node"), "key"));
        ctl_print_node(c, event);
        return fflush(stdout) == 0 ? CTL_YES : CTL_UNKNOWN; /* nobody reads any more */
}

enum ctl_exit ctl_watch(struct ctl *c)
{
        enum ctl_exit exit_status;
        struct watch w;

        if (!init(&w, c, print_event))
                return CTL_USAGE;
        exit_status = watch(&w);
        if (exit_status == CTL_TIMED_OUT && !w.has_shown)
                fputs("failoverctl: no change within the timeout\n", stderr);
        return exit_status;
}

static void set_variable(const char *name, const char *value)
{
        if (setenv(name, value, 1) < 0)
                fprintf(stderr, "failoverctl: cannot set %s\n", name);
}

static void set_environment(const struct ctl_answer *a)
{
        const json_t *node = json_object_get(a->body, "node");
        char index[32];

        (void)snprintf(index, sizeof(index), "%" PRId64, integer_at(node, "modifiedIndex"));
        set_variable("ETCD_WATCH_ACTION", text_at(a->body, "action"));
        set_variable("ETCD_WATCH_KEY", text_at(node, "key"));
        set_variable("ETCD_WATCH_VALUE", text_at(node, "value"));
        set_variable("ETCD_WATCH_MODIFIED_INDEX", index);
}

/* Runs the command and waits for it; how it ends is its own affair. */
static enum ctl_exit run_program(struct ctl *c, const struct ctl_answer *event)
{
        int r;

        set_environment(event);
        r = program_call(c->options.program, NULL);
        if (r < 0) {
                fprintf(stderr, "failoverctl: cannot run %s: %s\n", c->options.program[0],
                        strerror(-r));
                return CTL_NO;
        }
        return CTL_YES;
}

enum ctl_exit ctl_exec_watch(struct ctl *c)
{
        struct watch w;

        if (!c->options.program) {
                fputs("failoverctl: give the command to run\n", stderr);
                return CTL_USAGE;
        }
        return init(&w, c, run_program) ? watch(&w) : CTL_USAGE;
}
