/* The world around the members: time, datagrams, connections. */
#include "tests/pool/pool.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"

#define DELAY_MIN 100
#define DELAY_SPREAD 400
#define PORT 7946
#define BEGINNING (100 * USEC_PER_SEC) /* clocks do not begin at zero */

enum { IN_USE = 1 };

static usec_t delay(struct sim *p, const struct machine *a, const struct machine *b)
{
        usec_t distance = a->distance + b->distance;

        return DELAY_MIN + distance + random_below(&p->random, DELAY_SPREAD + distance / 10);
}

static bool is_cut(const struct machine *a, const struct machine *b)
{
        return a->is_silent || b->is_silent || a->cut_from == b || b->cut_from == a;
}

static struct machine *machine_at(struct sim *p, const struct endpoint *e)
{
        size_t i = ntohl(e->address.v4.s_addr) & 0xffffff;

        return e->address.family == AF_INET && i < p->n_machines ? &p->machines[i] : NULL;
}

static size_t number_of(const struct sim *p, const struct machine *m)
{
        return (size_t)(m - p->machines);
}

/* What is on its way to a machine; bytes are behind it. */
struct parcel {
        enum gossip_event_type type;
        struct endpoint peer;
        uint64_t stream;
        bool failed;
};

static void arrive(struct sim *p, struct occurrence *o)
{
        struct parcel *parcel = o->data;
        struct gossip_event event = { .type = parcel->type,
                                      .peer = parcel->peer,
                                      .stream = parcel->stream,
                                      .bytes = (uint8_t *)(parcel + 1),
                                      .n = o->n,
                                      .text = parcel->failed ? "no answer" : NULL };

        if (o->machine->gossip && o->machine->life == o->life)
                pool_feed(p, number_of(p, o->machine), &event);
}

static void send_to(struct sim *p, struct machine *to, const struct parcel *parcel,
                    const uint8_t *bytes, size_t n, usec_t after)
{
        struct occurrence *o = queue_new(&p->queue);

        o->data = must_alloc(1, sizeof(*parcel) + n + 1);
        memcpy(o->data, parcel, sizeof(*parcel));
        if (n > 0)
                memcpy((char *)o->data + sizeof(*parcel), bytes, n);
        o->n = n;
        o->machine = to;
        o->life = to->life;
        o->happen = arrive;
        queue_plan(&p->queue, o, p->now + after);
}

static void carry_datagram(struct sim *p, struct machine *from, const struct gossip_effect *e)
{
        struct machine *to = machine_at(p, &e->peer);
        struct parcel parcel = { .type = GOSSIP_PACKET, .peer = from->endpoint };

        p->n_datagrams++;
        p->n_bytes += e->n;
        if (!to || is_cut(from, to) || random_below(&p->random, 1000) < p->loss ||
            to->takes_streams_only || from->takes_streams_only)
                return;
        if (to->gossip) {
                send_to(p, to, &parcel, e->bytes, e->n, delay(p, from, to));
                return;
        }
        parcel = (struct parcel){ .type = GOSSIP_REFUSED, .peer = e->peer };
        send_to(p, from, &parcel, NULL, 0, 2 * delay(p, from, to));
}

/* The stream of whoever asks, as the one who answers knows it. */
static uint64_t far_stream(const struct sim *p, const struct machine *from, uint64_t stream)
{
        return (uint64_t)number_of(p, from) << 32 | stream;
}

static void carry_question(struct sim *p, struct machine *from, const struct gossip_effect *e)
{
        struct machine *to = machine_at(p, &e->peer);
        struct parcel parcel = { .type = GOSSIP_REQUESTED,
                                 .peer = from->endpoint,
                                 .stream = far_stream(p, from, e->stream) };

        p->n_bytes += e->n;
        if (to && to->gossip && !is_cut(from, to)) {
                send_to(p, to, &parcel, e->bytes, e->n, 3 * delay(p, from, to));
                return;
        }
        parcel = (struct parcel){ .type = GOSSIP_REPLIED, .stream = e->stream, .failed = true };
        send_to(p, from, &parcel, NULL, 0,
                to && !is_cut(from, to) ? 2 * delay(p, from, to)
                                     : instant_until(e->deadline, (struct instant){ p->now }));
}

static void carry_answer(struct sim *p, const struct machine *from, const struct gossip_effect *e)
{
        struct machine *to = &p->machines[e->stream >> 32];
        struct parcel parcel = { .type = GOSSIP_REPLIED,
                                 .stream = e->stream & UINT32_MAX,
                                 .failed = e->n == 0 };

        p->n_bytes += e->n;
        send_to(p, to, &parcel, e->bytes, e->n, delay(p, from, to));
}

static void note_change(struct sim *p, struct machine *at, const struct gossip_effect *e)
{
        const struct machine *about = NULL;

        if (p->is_verbose)
                printf("%10.6f %s: %s %s\n", (double)p->now / 1e6, at->name,
                       gossip_change_name(e->change), e->name);
        if (e->change != GOSSIP_MEMBER_FAILED)
                return;
        p->n_failures++;
        about = &p->machines[strtoul(e->name + 1, NULL, 10)];
        p->n_false += about->gossip && !about->is_silent;
        if (p->victim && strcmp(p->victim, e->name) == 0) {
                p->n_know++;
                p->all_know_at = p->now;
        }
}

static void note_evidence(struct sim *p, const struct machine *at, const struct gossip_effect *e)
{
        const struct machine *about = &p->machines[strtoul(e->name + 1, NULL, 10)];

        if (p->is_verbose)
                printf("%10.6f %s: %s is %s\n", (double)p->now / 1e6, at->name, e->name,
                       gossip_evidence_name(e->evidence));
        p->n_suspicions += about->gossip && e->evidence >= GOSSIP_IS_SUSPECTED;
}

static void wake(struct sim *p, struct occurrence *o)
{
        struct gossip_event event = { .type = GOSSIP_TIMEOUT };

        if (!o->machine->gossip || o->machine->life != o->life || o->machine->wakes_at != p->now)
                return;
        o->machine->wakes_at = UINT64_MAX;
        pool_feed(p, number_of(p, o->machine), &event);
}

static void plan_wake(struct sim *p, struct machine *m)
{
        struct instant deadline = gossip_deadline(m->gossip);
        usec_t at = deadline.usec > p->now ? deadline.usec : p->now + 1;
        struct occurrence *o;

        if (m->wakes_at <= at)
                return;
        m->wakes_at = at;
        o = queue_new(&p->queue);
        o->machine = m;
        o->life = m->life;
        o->happen = wake;
        queue_plan(&p->queue, o, at);
}

void pool_feed(struct sim *p, size_t i, struct gossip_event *event)
{
        struct machine *m = &p->machines[i];
        struct gossip_effects effects;

        event->now = (struct instant){ p->now };
        gossip_step(m->gossip, event, &effects);
        for (size_t k = 0; k < effects.n; k++) {
                const struct gossip_effect *e = &effects.list[k];

                if (e->type == GOSSIP_SEND)
                        carry_datagram(p, m, e);
                else if (e->type == GOSSIP_CONNECT)
                        carry_question(p, m, e);
                else if (e->type == GOSSIP_REPLY)
                        carry_answer(p, m, e);
                else if (e->type == GOSSIP_CHANGED)
                        note_change(p, m, e);
                else if (e->type == GOSSIP_EVIDENCE)
                        note_evidence(p, m, e);
        }
        plan_wake(p, m);
}

void pool_init(struct sim *p, size_t n_machines, enum gossip_profile profile, uint64_t seed)
{
        *p = (struct sim){ .now = BEGINNING,
                           .random = { seed },
                           .machines = must_alloc(n_machines, sizeof(*p->machines)),
                           .n_machines = n_machines,
                           .times = *gossip_times(profile) };
        for (size_t i = 0; i < n_machines; i++) {
                struct machine *m = &p->machines[i];

                m->endpoint = (struct endpoint){
                        { .family = AF_INET, .v4 = { htonl(0x0a000000 | (uint32_t)i) } }, PORT
                };
                (void)snprintf(m->name, sizeof(m->name), "m%04zu", i);
        }
}

void pool_done(struct sim *p)
{
        for (size_t i = 0; i < p->n_machines; i++)
                gossip_free(p->machines[i].gossip);
        free(p->machines);
        queue_done(&p->queue);
}

/* Those of the cluster know each other's names. */
static void tell_who_is_close(struct sim *p, size_t i)
{
        const char *names[POOL_CLUSTER];
        struct gossip_event event = { .type = GOSSIP_CLOSE, .names = names };

        while (event.n_names < POOL_CLUSTER && event.n_names < p->n_machines) {
                names[event.n_names] = p->machines[event.n_names].name;
                event.n_names++;
        }
        if (i < POOL_CLUSTER)
                pool_feed(p, i, &event);
}

/* Everybody looks for the first machine, and the first one for the second. */
void pool_start(struct sim *p, size_t i)
{
        struct machine *m = &p->machines[i];
        struct gossip_config config = { .name = m->name,
                                        .advertise = m->endpoint,
                                        .times = p->times,
                                        .seed = random_next(&p->random) };
        struct gossip_event seeds = { .type = GOSSIP_SEEDS,
                                      .endpoints = &p->machines[i == 0].endpoint,
                                      .n_endpoints = p->n_machines > 1 };

        m->gossip = gossip_new(&config, (struct instant){ p->now });
        m->life += IN_USE;
        m->is_silent = false;
        m->wakes_at = UINT64_MAX;
        tell_who_is_close(p, i);
        pool_feed(p, i, &seeds);
}

void pool_kill(struct sim *p, size_t i, bool silent)
{
        struct machine *m = &p->machines[i];

        gossip_free(m->gossip);
        m->gossip = NULL;
        m->is_silent = silent;
        m->life += IN_USE;
}

void pool_stall(struct sim *p, size_t i, usec_t length)
{
        p->machines[i].stalls_until = p->now + length;
}

/* What happens to a process that stands still waits until it runs again. */
static bool is_put_off(struct sim *p, struct occurrence *o)
{
        struct machine *m = o->machine;

        if (o->at >= m->stalls_until)
                return false;
        if (o->happen == wake && m->wakes_at == o->at)
                m->wakes_at = m->stalls_until;
        queue_plan(&p->queue, o, m->stalls_until);
        return true;
}

void pool_run(struct sim *p, usec_t length)
{
        usec_t end = p->now + length;

        while (p->queue.n > 0 && p->queue.heap[0]->at <= end) {
                struct occurrence *o = queue_take(&p->queue);

                if (is_put_off(p, o))
                        continue;
                p->now = o->at;
                o->happen(p, o);
                queue_release(&p->queue, o);
        }
        p->now = end;
}

size_t pool_alive_by(const struct sim *p, size_t i)
{
        struct gossip_member m;
        size_t n = 0;

        for (size_t k = 0; gossip_member_at(p->machines[i].gossip, k, &m); k++)
                n += m.status == GOSSIP_ALIVE;
        return n;
}

bool pool_settle(struct sim *p, usec_t limit)
{
        usec_t end = p->now + limit;
        size_t n_running = 0, n_done = 0;

        for (size_t i = 0; i < p->n_machines; i++)
                n_running += p->machines[i].gossip && !p->machines[i].is_silent;
        while (p->now < end) {
                pool_run(p, p->n_machines > 100 ? USEC_PER_SEC : 100 * USEC_PER_MSEC);
                n_done = 0;
                for (size_t i = 0; i < p->n_machines; i++) {
                        const struct machine *m = &p->machines[i];

                        n_done += m->gossip && !m->is_silent && pool_alive_by(p, i) == n_running;
                }
                if (n_done == n_running)
                        return true;
        }
        return false;
}
