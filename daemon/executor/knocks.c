/* Begins the SYN probes of a service together, and looks for their answers ever more rarely. */
#include "daemon/executor/knocks.h"

#include <stdlib.h>
#include <unistd.h>

#include "daemon/base/syn-probe.h"
#include "daemon/executor/internal.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/json.h"

#define PAUSE_MIN USEC_PER_MSEC /* a switchover waits for the answer */

enum { SYN_PROBES_MAX = 48 }; /* each has a bit in an integer of JSON */

/* Those of one service. */
struct syn_probes {
        struct executor *executor;
        const struct conf_service *service;
        struct loop_timer timer;
        uint64_t id;
        uint64_t awaited; /* a bit for each of @fds that is open */
        int fds[SYN_PROBES_MAX];
        struct instant limit;
        usec_t pause; /* until the next look */
};

struct answers {
        uint64_t ended, open, closed;
};

static void note(struct answers *a, size_t i, enum syn_probe_result result)
{
        uint64_t bit = UINT64_C(1) << i;

        a->ended |= result != SYN_PROBE_SILENT ? bit : 0;
        a->open |= result == SYN_PROBE_OPEN ? bit : 0;
        a->closed |= result == SYN_PROBE_CLOSED ? bit : 0;
}

static void close_some(struct syn_probes *k, uint64_t which)
{
        for (size_t i = 0; i < SYN_PROBES_MAX; i++)
                if (k->awaited & which & UINT64_C(1) << i)
                        (void)close(k->fds[i]); /* it has carried no data */
        k->awaited &= ~which;
}

static void look(struct syn_probes *k, struct answers a)
{
        usec_t left = instant_until(k->limit, clock_now());

        for (size_t i = 0; i < SYN_PROBES_MAX; i++) {
                enum syn_probe_result result;

                if (!(k->awaited & UINT64_C(1) << i))
                        continue;
                result = syn_probe_look(k->fds[i]);
                note(&a, i, result == SYN_PROBE_SILENT && left == 0 ? SYN_PROBE_CLOSED : result);
        }
        close_some(k, a.ended);
        if (a.ended != 0)
                executor_tell_engine(k->executor,
                                     json_pack("{s:s, s:s, s:I, s:I, s:I, s:I}", "type", "knocked",
                                               "service", k->service->name, "id", (json_int_t)k->id,
                                               "ended", (json_int_t)a.ended, "open",
                                               (json_int_t)a.open, "closed", (json_int_t)a.closed));
        if (k->awaited != 0)
                loop_timer_start(&k->timer, usec_shorter(k->pause, left));
        k->pause *= 2;
}

static void on_timer(void *userdata)
{
        look(userdata, (struct answers){ 0 });
}

/* NULL if there is no such service. */
static struct syn_probes *syn_probes_of(struct executor *x, const json_t *message)
{
        for (size_t i = 0; i < x->conf->n_services; i++) {
                if (!is_at(message, "service", x->conf->services[i]->name))
                        continue;
                if (!x->syn_probes[i]) {
                        x->syn_probes[i] = must_alloc(1, sizeof(*x->syn_probes[i]));
                        x->syn_probes[i]->executor = x;
                        x->syn_probes[i]->service = x->conf->services[i];
                        loop_timer_init(&x->syn_probes[i]->timer, x->base, on_timer,
                                        x->syn_probes[i]);
                }
                return x->syn_probes[i];
        }
        return NULL;
}

void syn_probes_take(struct executor *x, const json_t *message)
{
        const json_t *list = json_object_get(message, "endpoints");
        struct syn_probes *k = syn_probes_of(x, message);
        struct answers a = { 0 };
        uint64_t limit;

        if (!k || !message_get_u64(message, "id", &k->id) ||
            !message_get_u64(message, "limit", &limit))
                return;
        close_some(k, UINT64_MAX);
        for (size_t i = 0; i < json_array_size(list) && i < SYN_PROBES_MAX; i++) {
                const char *text = json_string_value(json_array_get(list, i));
                enum syn_probe_result result = SYN_PROBE_UNTRIED;
                struct endpoint at;

                if (!text)
                        continue;
                if (endpoint_parse(text, 0, &at) == 0)
                        result = syn_probe_begin(&at, &k->fds[i]);
                if (result == SYN_PROBE_SILENT)
                        k->awaited |= UINT64_C(1) << i;
                note(&a, i, result);
        }
        k->limit = instant_after(clock_now(), limit);
        k->pause = PAUSE_MIN;
        look(k, a);
}

void knocks_done(struct executor *x)
{
        for (size_t i = 0; i < SERVICES_MAX; i++) {
                if (!x->syn_probes[i])
                        continue;
                close_some(x->syn_probes[i], UINT64_MAX);
                loop_timer_done(&x->syn_probes[i]->timer);
                free(x->syn_probes[i]);
        }
}
