/*
 * /v1/live: the status and the newest history as a stream of patches, one on each line. All viewers
 * share one view, so a further viewer costs one write for each line. A viewer that has not taken
 * the last line skips lines, and then gets the whole view.
 */
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "daemon/api/handlers.h"
#include "daemon/api/live/patch.h"
#include "daemon/problems/problems.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/timer.h"

/* A large cluster is looked at less often, but always more than once a second. */
#define REST_MIN (250 * USEC_PER_MSEC)
#define REST_MAX (700 * USEC_PER_MSEC)

enum {
        REST_PER_WORK = 80,
        VIEWERS_MAX = 1024,
};

struct viewer {
        struct live *live;
        struct http_request *request;
        uint64_t number; /* of the view that it has; 0: none */
        struct viewer *prev, *next;
};

struct live {
        struct api *api;
        struct timer *timer;
        struct viewer *viewers;
        size_t n_viewers;
        json_t *view; /* NULL while nobody watches */
        uint64_t number; /* of that view */
        struct buffer patch; /* the line that leads to it from the view before */
        struct buffer whole; /* the line that leads to it from nothing; empty until it is needed */
};

/* The status has brought them up to date. */
static json_t *histories_json(struct api *a)
{
        json_t *services = json_object();

        for (size_t i = 0; i < a->conf->n_services; i++)
                (void)json_object_set(services, a->conf->services[i]->name, a->histories[i].json);
        return json_pack("{s:O, s:o}", "cluster", a->cluster_history.json, "services", services);
}

static json_t *view_json(struct live *l, struct instant now)
{
        json_t *status = api_status_json(l->api);

        return json_pack("{s:o, s:O?, s:o, s:o}", "clock_ms", api_json_msec(now.usec), "blind",
                         problems_blinding(json_object_get(status, "problems"), NULL), "status",
                         status, "history", histories_json(l->api));
}

static int put_text(const char *text, size_t n, void *buffer)
{
        buffer_put(buffer, text, n);
        return 0;
}

/* Takes @patch, which is NULL if nothing has changed. */
static void print_line(json_t *patch, struct buffer *line)
{
        buffer_clear(line);
        if (patch)
                (void)json_dump_callback(patch, put_text, line, JSON_COMPACT);
        else
                buffer_put_text(line, "{}");
        buffer_put_u8(line, '\n');
        json_decref(patch);
}

static void look(struct live *l)
{
        struct instant began = clock_now();
        json_t *view = view_json(l, began);
        usec_t rest;

        if (l->view)
                print_line(patch_between(l->view, view), &l->patch);
        buffer_clear(&l->whole);
        json_decref(l->view);
        l->view = view;
        l->number++;
        rest = instant_until(clock_now(), began) * REST_PER_WORK;
        if (rest > REST_MAX)
                rest = REST_MAX;
        timer_arm(l->timer, instant_after(clock_now(), rest < REST_MIN ? REST_MIN : rest));
}

static void on_turn(struct http_request *r)
{
        struct viewer *v = r->userdata;
        struct live *l = v->live;
        const struct buffer *line = v->number > 0 && v->number + 1 == l->number ? &l->patch
                                                                                : &l->whole;

        if (line->n == 0)
                print_line(patch_between(NULL, l->view), &l->whole);
        v->number = l->number;
        http_stream_send(r, line->bytes, line->n);
}

static void forget_view(struct live *l)
{
        json_decref(TAKE_PTR(l->view));
        buffer_done(&l->patch);
        buffer_done(&l->whole);
}

static void on_timer(void *live)
{
        struct live *l = live;
        struct viewer *v;

        if (!l->viewers) {
                forget_view(l);
                return;
        }
        look(l);
        DL_FOREACH(l->viewers, v)
                http_wait_turn(v->request, on_turn, true);
}

static void on_gone(struct http_request *r)
{
        struct viewer *v = r->userdata;

        DL_DELETE(v->live->viewers, v);
        v->live->n_viewers--;
        free(v);
}

/* NULL if there is no descriptor left for its timer. */
static struct live *live_new(struct api *a)
{
        _cleanup_(freep) struct live *l = must_alloc(1, sizeof(*l));

        l->api = a;
        return timer_new(engine_base(a->engine), on_timer, l, &l->timer) < 0 ? NULL : TAKE_PTR(l);
}

void api_live_free(struct live *l)
{
        if (!l)
                return;
        timer_free(l->timer);
        forget_view(l);
        free(l);
}

void api_live(struct api *a, struct http_request *r, const struct form *form)
{
        struct live *l = a->live ? a->live : (a->live = live_new(a));
        struct viewer *v;

        (void)form;
        if (!l || l->n_viewers == VIEWERS_MAX || !http_may_keep(r)) {
                api_reply_error(r, HTTP_SERVUNAVAIL,
                                "too many clients are watching this member; use another member");
                return;
        }
        if (!l->view)
                look(l);
        v = must_alloc(1, sizeof(*v));
        *v = (struct viewer){ .live = l, .request = r };
        DL_APPEND(l->viewers, v);
        l->n_viewers++;
        http_header(r, "Cache-Control", "no-store");
        http_header(r, "X-Accel-Buffering", "no"); /* nginx would hold lines back */
        http_stream_begin(r, "application/x-ndjson");
        http_on_gone(r, on_gone, v, true);
        http_wait_turn(r, on_turn, true);
}
