/* A queue of what is to be run, and one run at a time for each handler. */
#include "daemon/executor/scripts/handler.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/message-bytes.h"
#include "daemon/executor/scripts/handler-run.h"
#include "election/base/memory.h"
#include "system/link.h"
#include "system/loop.h"

/* Until it is asked again whether answers are read. */
#define DEAF_PAUSE (20 * USEC_PER_MSEC)

/* What the engine has asked for. */
struct order {
        json_t *message;
        size_t n_bytes;
        struct handler *handler;
        uint64_t id;
        bool is_forgotten; /* nobody waits for the answer */
};

struct handler {
        struct runner *runner;
        struct run *run;
        struct order order; /* under way */
};

struct runner {
        struct event_base *base;
        int priority;
        const json_t *users;
        const struct runner_events *events;
        void *userdata;
        struct handler **handlers; /* in the order of the configuration */
        size_t n_handlers;
        struct handler **gone; /* those that are in no configuration any more, until they have ended */
        size_t n_gone;
        size_t n_gone_max;
        size_t n_running;
        struct order *waiting; /* in the order in which they came */
        size_t n_waiting;
        size_t n_waiting_max;
        size_t n_waiting_bytes;
        struct loop_timer next; /* starts one run in a turn of the loop */
};

/* Answers. */

/* Whether the answer is complete. */
static bool answer(struct runner *r, const struct order *o, const struct run_end *end)
{
        json_t *message;

        if (o->is_forgotten)
                return true;
        message = json_pack("{s:s, s:I, s:i, s:s}", "type", "handled", "id", (json_int_t)o->id,
                            "status", end->status, "reason", end->reason);
        if (!message || message_set_bytes(message, "output", end->output, end->n_output) < 0) {
                json_decref(message);
                return false;
        }
        r->events->answer(message, r->userdata);
        return true;
}

static void order_done(struct order *o)
{
        json_decref(o->message);
        *o = (struct order){ 0 };
}

/* Ends an order that is not run. */
static void refuse(struct runner *r, struct order *o, const char *reason)
{
        (void)answer(r, o, &(struct run_end){ .status = -1, .reason = reason }); /* without memory nobody can be told */
        order_done(o);
}

/* Runs. */

static void on_run_ended(const struct run_end *end, void *userdata)
{
        struct handler *h = userdata;
        struct runner *r = h->runner;

        if (!answer(r, &h->order, end))
                (void)log_error(-ENOMEM, "cannot report the end of handler %s", run_name(h->run));
        order_done(&h->order);
        r->n_running--;
        loop_timer_start(&r->next, 0);
}

static void begin(struct handler *h, struct order order)
{
        const char *why = run_begin(h->run, order.message);

        h->order = order;
        if (why) {
                (void)log_error(0, "cannot run handler %s: %s", run_name(h->run), why);
                refuse(h->runner, &h->order, why);
                return;
        }
        h->runner->n_running++;
}

/* The queue. */

static struct order take_out(struct runner *r, size_t i)
{
        struct order order = r->waiting[i];

        r->n_waiting--;
        r->n_waiting_bytes -= order.n_bytes;
        memmove(&r->waiting[i], &r->waiting[i + 1], (r->n_waiting - i) * sizeof(order));
        return order;
}

/* The oldest order whose handler is idle, or n_waiting. */
static size_t find_next(const struct runner *r)
{
        size_t i = 0;

        while (i < r->n_waiting && !run_is_idle(r->waiting[i].handler->run))
                i++;
        return i;
}

static void handler_free(struct handler *h)
{
        if (h->run)
                run_free(h->run);
        order_done(&h->order);
        free(h);
}

/* Behind the callbacks in which they have ended. */
static void free_gone(struct runner *r)
{
        for (size_t i = r->n_gone; i-- > 0;) {
                if (!run_is_idle(r->gone[i]->run))
                        continue;
                handler_free(r->gone[i]);
                r->gone[i] = r->gone[--r->n_gone];
        }
}

/* One in a turn of the loop: to fork takes time that a deadline could need. */
static void on_next(void *userdata)
{
        struct runner *r = userdata;
        size_t i = find_next(r);
        struct order order;

        free_gone(r);
        if (i == r->n_waiting || r->n_running == HANDLERS_RUNNING_MAX)
                return; /* the end of a run comes back here */
        if (!r->events->is_heard(r->userdata)) {
                loop_timer_start(&r->next, DEAF_PAUSE);
                return;
        }
        order = take_out(r, i);
        begin(order.handler, order);
        loop_timer_start(&r->next, 0);
}

static size_t n_waiting_for(const struct runner *r, const struct handler *h)
{
        size_t n = 0;

        for (size_t i = 0; i < r->n_waiting; i++)
                n += r->waiting[i].handler == h;
        return n;
}

void runner_take(struct runner *r, json_t *message)
{
        struct order o = { .n_bytes = json_dumpb(message, NULL, 0, JSON_COMPACT) };
        uint64_t number;

        if (!message_get_u64(message, "id", &o.id) ||
            !message_get_u64(message, "handler", &number)) {
                (void)log_warning(0, "refused a \"handler\" message without an id or a handler");
                return;
        }
        o.handler = number < r->n_handlers ? r->handlers[number] : NULL;
        o.message = json_incref(message);
        if (!o.handler) {
                refuse(r, &o, "unknown handler");
        } else if (n_waiting_for(r, o.handler) == HANDLER_WAITING_MAX ||
                   r->n_waiting_bytes + o.n_bytes > HANDLERS_WAITING_BYTES_MAX) {
                refuse(r, &o, "too many events are waiting for it");
        } else {
                MUST_GROW(r->waiting, r->n_waiting, r->n_waiting_max);
                r->waiting[r->n_waiting++] = o;
                r->n_waiting_bytes += o.n_bytes;
                loop_timer_start(&r->next, 0);
        }
}

void runner_forget_ids(struct runner *r)
{
        for (size_t i = 0; i < r->n_waiting; i++)
                r->waiting[i].is_forgotten = true;
        for (size_t i = 0; i < r->n_handlers; i++)
                r->handlers[i]->order.is_forgotten = true;
        for (size_t i = 0; i < r->n_gone; i++)
                r->gone[i]->order.is_forgotten = true;
}

/* Life. */

static struct handler *handler_new(struct runner *r, const struct run_command *command)
{
        struct handler *h = must_alloc(1, sizeof(*h));

        *h = (struct handler){ .runner = r, .run = run_new(r->base, r->priority, command, on_run_ended, h) };
        return h;
}

/* The handler @name, taken out of @list; or NULL. */
static struct handler *take_handler(struct handler **list, size_t n, const char *name)
{
        for (size_t i = 0; i < n; i++) {
                if (list[i] && strcmp(run_name(list[i]->run), name) == 0)
                        return TAKE_PTR(list[i]);
        }
        return NULL;
}

/* What runs may end; what waits is not begun. */
static void retire(struct handler *h)
{
        struct runner *r = h->runner;

        for (size_t i = r->n_waiting; i-- > 0;) {
                if (r->waiting[i].handler == h) {
                        struct order order = take_out(r, i);

                        refuse(r, &order, "the handler was removed from the configuration");
                }
        }
        if (run_is_idle(h->run)) {
                handler_free(h);
                return;
        }
        MUST_GROW(r->gone, r->n_gone, r->n_gone_max);
        r->gone[r->n_gone++] = h;
}

void runner_configure(struct runner *r, const struct conf_gossip *conf)
{
        struct handler **before = r->handlers, **handlers = must_alloc(conf->n_handlers + 1, sizeof(*handlers));
        size_t n_before = r->n_handlers;

        r->handlers = handlers;
        r->n_handlers = 0;
        for (size_t i = 0; i < conf->n_handlers; i++) {
                const struct conf_handler *c = conf->handlers[i];
                const struct run_command command = { RUN_HANDLER, c->name, c->command, c->user, c->timeout, r->users };
                struct handler *h = take_handler(before, n_before, c->name);

                if (h)
                        run_configure(h->run, &command);
                else
                        h = handler_new(r, &command);
                r->handlers[r->n_handlers++] = h;
        }
        for (size_t i = 0; i < n_before; i++) {
                if (before[i])
                        retire(before[i]);
        }
        free(before);
}

struct runner *runner_new(struct event_base *base, int priority, const struct conf_gossip *conf,
                          const json_t *users, const struct runner_events *events, void *userdata)
{
        struct runner *r = must_alloc(1, sizeof(*r));

        *r = (struct runner){
                .base = base, .priority = priority, .users = users, .events = events, .userdata = userdata
        };
        loop_timer_init(&r->next, base, on_next, r);
        loop_timer_set_priority(&r->next, priority);
        runner_configure(r, conf);
        return r;
}

void runner_free(struct runner *r)
{
        if (!r)
                return;
        for (size_t i = 0; i < r->n_handlers; i++)
                handler_free(r->handlers[i]);
        for (size_t i = 0; i < r->n_gone; i++)
                handler_free(r->gone[i]);
        for (size_t i = 0; i < r->n_waiting; i++)
                order_done(&r->waiting[i]);
        loop_timer_done(&r->next);
        free(r->waiting);
        free(r->gone);
        free(r->handlers);
        free(r);
}
