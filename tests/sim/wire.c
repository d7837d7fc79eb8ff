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
        PATIENCE_ROUND_TRIPS = 4, /* are added to each time limit */
        CONNECT_ROUND_TRIPS = 2, /* TCP's handshake and the greeting */
};

struct segment {
        struct segment *next;
        struct occurrence *arrival;
        usec_t sent;
        usec_t due; /* it arrives then, unless the link is cut or an earlier one is missing */
        usec_t retransmit; /* the wait after its next loss */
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

static usec_t patience(const struct sim *s, node_id from, node_id to)
{
        return SILENCE_MAX + PATIENCE_ROUND_TRIPS * wire_round_trip(s, from, to);
}

/* What the retransmissions of one packet take. */
static usec_t some_losses(struct sim *s, node_id from, node_id to)
{
        usec_t wait = RETRANSMIT_MIN + wire_round_trip(s, from, to), sum = 0;

        for (; sum < patience(s, from, to) && sim_chance(s, s->wires[from][to].loss_permille);
             wait *= 2)
                sum += wait;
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

static void try_later(struct sim *s, node_id from, node_id to, usec_t wait)
{
        struct wire *w = &s->wires[from][to];

        w->state = WIRE_CLOSED;
        plan(s, from, to, s->now + wait + sim_between(s, w->backoff / 2, w->backoff),
             begin_to_connect);
        w->backoff = 2 * w->backoff < BACKOFF_MAX ? 2 * w->backoff : BACKOFF_MAX;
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
                try_later(s, from->id, to->id, 0);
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

static void begin_to_connect(struct sim *s, struct occurrence *o)
{
        node_id from = o->from, to = o->machine->id;
        usec_t limit = 2 * s->plan.election_timeout +
                       PATIENCE_ROUND_TRIPS * wire_round_trip(s, from, to);
        struct wire *w = wire_of(s, o);
        usec_t took = 0;

        if (!w || !engine_is_listening(s, sim_machine(s, from)))
                return;
        for (unsigned i = 0; i < CONNECT_ROUND_TRIPS; i++) {
                took += wire_delay(s, from, to);
                took += wire_delay(s, to, from);
        }
        if (took > limit || !o->machine->up || network_is_cut(s, from, to)) {
                try_later(s, from, to, limit);
                return;
        }
        w->state = WIRE_CONNECTING;
        plan(s, from, to, s->now + took, finish_connecting);
}

void wire_engine_started(struct sim *s, const struct machine *m)
{
        for (node_id id = 1; s->plan.has_wires && id <= (node_id)s->plan.n_machines; id++)
                if (id != m->id)
                        connect_now(s, m->id, id);
}

/* Sending. */

static void give_up(struct sim *s, node_id from, node_id to)
{
        STORY(s, sim_machine(s, from), "loses its connection to %s", sim_node_name(s, to));
        s->tally.connections_lost++;
        drop_all(s, &s->wires[from][to]);
        try_later(s, from, to, 0);
}

static void lose_first(struct sim *s, struct wire *w)
{
        struct segment *first = w->first;

        if (first->late_from == 0)
                first->late_from = s->now;
        first->due = s->now + first->retransmit;
        first->retransmit *= 2;
        s->tally.retransmissions++;
}

static void advance(struct sim *s, struct occurrence *o);

static void plan_first(struct sim *s, node_id from, node_id to)
{
        const struct segment *first = s->wires[from][to].first;
        usec_t end = first->sent + patience(s, from, to);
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
                        lose_first(s, w);
                } else if (to->engine.life != w->life) {
                        give_up(s, o->from, to->id); /* its kernel sends a reset */
                } else {
                        queue_plan(&s->queue, take_first(w), s->now);
                }
        }
        if (w->first && s->now >= w->first->sent + patience(s, o->from, to->id))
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
                                     .retransmit = RETRANSMIT_MIN + wire_round_trip(s, from, to),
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
