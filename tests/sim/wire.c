/*
 * The network of --network. Each link has its own delay, jitter, loss and size limit, and carries
 * one connection, on which messages wait for one another as with TCP. The times are those of Linux
 * and of daemon/peers/.
 */
#include <stdlib.h>

#include "election/base/memory.h"
#include "tests/sim/sim.h"

#define RETRANSMIT_MIN (200 * USEC_PER_MSEC)
#define SILENCE_MAX USEC_PER_SEC
#define BACKOFF_MIN (50 * USEC_PER_MSEC)
#define BACKOFF_MAX USEC_PER_SEC

enum {
        HEADER_BYTES = 60, /* of IP, TCP and the frame */
        SILENCE_TRIPS = 5, /* are added to SILENCE_MAX */
        GREETING_TRIPS = 10, /* are added to the time limit for connecting, once TCP has done so */
};

struct segment {
        struct segment *next;
        struct occurrence *arrival;
        usec_t sent;
        usec_t due; /* it arrives then, unless the link is cut or an earlier one is missing */
        usec_t late_from; /* it has been lost, and would have arrived then; or 0 */
};

static usec_t delay_max(const struct wire *w)
{
        return w->delay + w->detour + w->jitter;
}

usec_t wire_round_trip(const struct sim *s, node_id a, node_id b)
{
        return delay_max(&s->wires[a][b]) + delay_max(&s->wires[b][a]);
}

static usec_t some_delay(struct sim *s, const struct wire *w)
{
        return w->delay + w->detour + sim_between(s, 0, w->jitter);
}

static usec_t timeout(const struct sim *s, node_id from, node_id to)
{
        return SILENCE_MAX + SILENCE_TRIPS * wire_round_trip(s, from, to);
}

/* It does not double, because the daemon asks for linear timeouts. */
static usec_t retransmit_after(const struct sim *s, node_id from, node_id to)
{
        return RETRANSMIT_MIN + wire_round_trip(s, from, to);
}

/* What the retransmissions of one packet take. */
static usec_t some_losses(struct sim *s, node_id from, node_id to)
{
        usec_t sum = 0;

        while (sim_chance(s, s->wires[from][to].loss_permille))
                sum += retransmit_after(s, from, to);
        return sum;
}

usec_t wire_delay(struct sim *s, node_id from, node_id to)
{
        usec_t losses = some_losses(s, from, to);

        return losses + some_delay(s, &s->wires[from][to]);
}

static bool is_too_large(const struct wire *w, size_t n)
{
        return w->packet_max != 0 && w->packet_max < SIM_PACKET_MAX &&
               n + HEADER_BYTES > w->packet_max;
}

static void plan(struct sim *s, node_id from, node_id to, usec_t at, occurrence_fn *happen)
{
        struct occurrence *o = sim_plan_at(s, at, happen, sim_machine(s, to));

        o->from = from;
        o->number = ++s->wires[from][to].turn;
}

/* The wire that @o is about, or NULL if something else has been planned for it since. */
static struct wire *wire_of(struct sim *s, const struct occurrence *o)
{
        struct wire *w = &s->wires[o->from][o->machine->id];

        return w->turn == o->number ? w : NULL;
}

static struct occurrence *take_first(struct wire *w)
{
        struct segment *first = w->first;
        struct occurrence *arrival = first->arrival;

        w->first = first->next;
        free(first);
        return arrival;
}

static void drop_all(struct sim *s, struct wire *w)
{
        for (; w->first; s->tally.messages_lost++)
                queue_release(&s->queue, take_first(w));
}

/* Connecting. */

static void begin_to_connect(struct sim *s, struct occurrence *o);

static void try_later(struct sim *s, node_id from, node_id to)
{
        struct wire *w = &s->wires[from][to];
        usec_t at = w->tried_at + sim_between(s, w->backoff / 2, w->backoff);

        w->state = WIRE_CLOSED;
        w->backoff = usec_shorter(2 * w->backoff, BACKOFF_MAX);
        plan(s, from, to, usec_longer(at, s->now + BACKOFF_MIN / 2), begin_to_connect);
}

static void fail_to_connect(struct sim *s, struct occurrence *o)
{
        if (wire_of(s, o))
                try_later(s, o->from, o->machine->id);
}

static void connect_now(struct sim *s, node_id from, node_id to)
{
        struct wire *w = &s->wires[from][to];

        drop_all(s, w);
        w->state = WIRE_CLOSED;
        w->backoff = BACKOFF_MIN;
        plan(s, from, to, s->now, begin_to_connect);
}

static void finish_connecting(struct sim *s, struct occurrence *o)
{
        struct machine *from = sim_machine(s, o->from), *to = o->machine;
        struct wire *w = wire_of(s, o);

        if (!w)
                return;
        if (!network_is_up(s, from) || !network_is_up(s, to) ||
            network_is_cut(s, from->id, to->id)) {
                try_later(s, from->id, to->id);
                return;
        }
        STORY(s, from, "is connected to %s", sim_node_name(s, to->id));
        w->state = WIRE_OPEN;
        w->life = to->engine.life;
        w->backoff = BACKOFF_MIN;
        if (s->wires[to->id][from->id].state == WIRE_CLOSED)
                connect_now(s, to->id, from->id);
        network_connected(s, from, to);
}

static usec_t connect_timeout(const struct sim *s, node_id from, node_id to)
{
        const struct wire *w = &s->wires[from][to];
        usec_t timeout = 2 * s->plan.election_timeout;

        if (w->life == 0 || w->backoff == BACKOFF_MAX)
                return usec_longer(timeout, USEC_PER_SEC);
        return timeout + 2 * wire_round_trip(s, from, to);
}

static usec_t some_round_trip(struct sim *s, node_id from, node_id to)
{
        usec_t there = wire_delay(s, from, to);

        return there + wire_delay(s, to, from);
}

/* One round trip for TCP's handshake, and one for the greeting. */
static void begin_to_connect(struct sim *s, struct occurrence *o)
{
        node_id from = o->from, to = o->machine->id;
        usec_t limit = connect_timeout(s, from, to), took;
        struct wire *w = wire_of(s, o);

        if (!w || !engine_is_listening(s, sim_machine(s, from)))
                return;
        w->state = WIRE_CONNECTING;
        w->tried_at = s->now;
        took = some_round_trip(s, from, to);
        if (took <= limit && o->machine->up && !network_is_cut(s, from, to)) {
                limit += GREETING_TRIPS * wire_round_trip(s, from, to);
                took += some_round_trip(s, from, to);
        } else {
                took = USEC_INFINITY;
        }
        if (took <= limit)
                plan(s, from, to, s->now + took, finish_connecting);
        else
                plan(s, from, to, s->now + limit, fail_to_connect);
}

void wire_engine_started(struct sim *s, const struct machine *m)
{
        for (node_id id = 1; s->plan.has_wires && id <= (node_id)s->plan.n_machines; id++) {
                s->wires[m->id][id].life = 0;
                if (id != m->id)
                        connect_now(s, m->id, id);
        }
}

/* Sending. */

static void give_up(struct sim *s, node_id from, node_id to)
{
        STORY(s, sim_machine(s, from), "loses its connection to %s", sim_node_name(s, to));
        s->tally.connections_lost++;
        drop_all(s, &s->wires[from][to]);
        try_later(s, from, to);
}

static void lose_first(struct sim *s, node_id from, node_id to)
{
        struct segment *first = s->wires[from][to].first;

        if (first->late_from == 0)
                first->late_from = s->now;
        first->due = s->now + retransmit_after(s, from, to);
        s->tally.retransmissions++;
}

static void advance(struct sim *s, struct occurrence *o);

static void plan_first(struct sim *s, node_id from, node_id to)
{
        const struct segment *first = s->wires[from][to].first;
        usec_t end = first->sent + timeout(s, from, to);
        usec_t at = first->due < end ? first->due : end;

        plan(s, from, to, at > s->now ? at : s->now, advance);
}

/* Delivers what has arrived and has no gap before it. */
static void advance(struct sim *s, struct occurrence *o)
{
        const struct machine *to = o->machine;
        struct wire *w = wire_of(s, o);

        if (!w)
                return;
        while (w->first && w->first->due <= s->now) {
                if (!to->up || network_is_cut(s, o->from, to->id) ||
                    s->now < s->links[o->from][to->id].clogged_until ||
                    is_too_large(w, w->first->arrival->n)) {
                        lose_first(s, o->from, to->id);
                } else if (to->engine.life != w->life) {
                        give_up(s, o->from, to->id); /* its kernel sends a reset */
                } else {
                        queue_plan(&s->queue, take_first(w), s->now);
                }
        }
        if (w->first && s->now >= w->first->sent + timeout(s, o->from, to->id))
                give_up(s, o->from, to->id);
        else if (w->first)
                plan_first(s, o->from, to->id);
}

void wire_send(struct sim *s, node_id from, node_id to, struct occurrence *arrival)
{
        struct wire *w = &s->wires[from][to];
        struct segment *segment;
        usec_t losses = 0, due;

        if (w->state != WIRE_OPEN) {
                s->tally.messages_lost++;
                queue_release(&s->queue, arrival);
                return;
        }
        for (size_t n = 0; n <= arrival->n; n += SIM_PACKET_MAX - HEADER_BYTES) {
                usec_t of_packet = some_losses(s, from, to);

                losses = of_packet > losses ? of_packet : losses;
        }
        s->tally.retransmissions += losses > 0;
        due = s->now + some_delay(s, w);
        segment = must_alloc(1, sizeof(*segment));
        *segment = (struct segment){ .arrival = arrival,
                                     .sent = s->now,
                                     .due = due + losses,
                                     .late_from = losses > 0 ? due : 0 };
        *(w->first ? &w->last->next : &w->first) = segment;
        w->last = segment;
        if (w->first == segment)
                plan_first(s, from, to);
}

enum wire_flow wire_flow(const struct sim *s, node_id from, node_id to)
{
        const struct wire *w = &s->wires[from][to];

        if (w->state != WIRE_OPEN || w->life != s->machines[to].engine.life ||
            !s->machines[from].engine.running || network_is_cut(s, from, to))
                return WIRE_BROKEN;
        if (s->machines[to].is_called[from] || s->machines[from].is_called[to]) /* after a reboot */
                return WIRE_BROKEN;
        if (w->first && w->first->late_from != 0 && s->now >= w->first->late_from)
                return WIRE_STALLED;
        return WIRE_FLOWING;
}

void wire_done(struct sim *s)
{
        for (unsigned a = 1; a <= MEMBERS_MAX; a++)
                for (unsigned b = 1; b <= MEMBERS_MAX; b++)
                        drop_all(s, &s->wires[a][b]);
}
