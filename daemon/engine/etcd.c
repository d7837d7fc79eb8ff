/* The core's requests to its tiebreaker go to etcd on a thread, and now and then a health check. */
#include <errno.h>
#include <event2/event.h>
#include <stdlib.h>

#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/engine/internal.h"
#include "daemon/etcd/etcd.h"
#include "election/base/memory.h"
#include "system/clock.h"

#define EXAMINE_INTERVAL (10 * USEC_PER_SEC)
/* One endpoint that fails is no fault yet: the next one is tried. */
#define FAULT_TOLD_AFTER (2 * USEC_PER_SEC)

struct engine_etcd {
        struct etcd *client; /* belongs to the thread */
        struct worker *worker;
        struct event *refused; /* answers a request that the worker did not take */
        struct instant examine_at;
        struct etcd_health health;
        struct etcd_fault fault; /* of the last request */
        struct instant failing_since;
        bool is_fault_told;
};

struct exchange {
        struct job job;
        struct etcd *client;
        struct tiebreak_request request;
        bool examines;
        struct tiebreak_answer answer;
        struct etcd_fault fault;
        struct etcd_health health;
};

static void run(struct job *job)
{
        struct exchange *x = (struct exchange *)job;

        x->answer = etcd_exchange(x->client, &x->request, &x->fault);
        /* The answer waits for the check, and that to a write is in a hurry. */
        x->examines = x->examines && x->answer.outcome == TIEBREAK_READ && !x->request.next.exists;
        if (x->examines)
                etcd_examine(x->client, x->request.limit, &x->health);
}

static void note_fault(struct engine_etcd *t, const struct etcd_fault *fault, struct instant now)
{
        if (!t->fault.text[0])
                t->failing_since = now;
        t->fault = *fault;
        if (!fault->text[0]) {
                if (t->is_fault_told)
                        log_info("etcd answers again");
                t->is_fault_told = false;
        } else if (!t->is_fault_told &&
                   instant_reached(instant_after(t->failing_since, FAULT_TOLD_AFTER), now)) {
                (void)log_warning(0, "etcd: %s; %s", fault->text, fault->advice);
                t->is_fault_told = true;
        }
}

static void done(struct job *job, void *userdata)
{
        struct exchange *x = (struct exchange *)job;
        struct engine *e = userdata;
        struct engine_etcd *t = e->etcd;
        struct instant now = clock_now();

        note_fault(t, &x->fault, now);
        if (x->answer.outcome == TIEBREAK_WRITTEN)
                t->health.writes.text[0] = '\0';
        if (x->examines) {
                t->health = x->health;
                t->examine_at = x->health.writes.text[0] ? now
                                                         : instant_after(now, EXAMINE_INTERVAL);
        }
        x->answer.refuses_writes = t->health.writes.text[0] || t->is_fault_told;
        engine_feed(e,
                    &(struct node_event){ .type = NODE_TIEBREAK_ANSWERED, .tiebreak = &x->answer });
}

static void on_refused(evutil_socket_t fd, short what, void *userdata)
{
        struct exchange x = { .fault = { "cannot start a thread",
                                         "raise the limits on memory and processes" } };

        (void)fd;
        (void)what;
        done(&x.job, userdata);
}

int engine_etcd_start(struct engine *e)
{
        if (!conf_has_etcd(e->conf))
                return 0;
        e->etcd = must_alloc(1, sizeof(*e->etcd));
        e->etcd->client = etcd_new(e->conf);
        e->etcd->worker = worker_new(e->base, e);
        e->etcd->refused = event_new(e->base, -1, 0, on_refused, e);
        return e->etcd->refused ? 0 : -ENOMEM;
}

void engine_etcd_ask(struct engine *e, const struct tiebreak_request *request)
{
        struct exchange *x = must_alloc(1, sizeof(*x));

        x->job = (struct job){ .run = run, .done = done };
        x->client = e->etcd->client;
        x->request = *request;
        x->examines = !request->is_urgent && instant_reached(e->etcd->examine_at, e->now);
        if (!worker_add(e->etcd->worker, &x->job))
                event_active(e->etcd->refused, EV_TIMEOUT, 0);
}

void engine_etcd_done(struct engine *e)
{
        if (!e->etcd)
                return;
        worker_free(e->etcd->worker);
        etcd_free(e->etcd->client);
        if (e->etcd->refused)
                event_free(e->etcd->refused);
        free(e->etcd);
}

static void add_fault(json_t *list, const struct etcd_fault *f)
{
        if (f->text[0])
                (void)json_array_append_new(
                        list, json_pack("{s:s, s:s}", "text", f->text, "advice", f->advice));
}

json_t *engine_etcd_faults(const struct engine *e)
{
        const struct engine_etcd *t = e->etcd;
        json_t *list = json_array();

        add_fault(list, t->is_fault_told ? &t->fault : &t->health.writes);
        add_fault(list, &t->health.quota);
        add_fault(list, &t->health.compaction);
        return list;
}
