/* User events: each member hears each one once, and hands it on. */
#include <stddef.h>

#include "election/gossip/internal.h"

/* As it stands in states. */
struct seen_event {
        struct raw name, payload;
};

static const struct msgpack_field seen_event_fields[] = {
        { "Name", MSGPACK_RAW, offsetof(struct seen_event, name) },
        { "Payload", MSGPACK_RAW, offsetof(struct seen_event, payload) },
        { 0 },
};

/* True if others should hear of it from us. */
static bool take(struct gossip *g, const struct message_event *e)
{
        struct seen_event seen = { e->name, e->payload };
        struct buffer what = { 0 };
        struct gossip_effect *effect;
        bool is_new;

        if (!lamport_witness(&g->events.now, e->time)) {
                gossip_dropped(g, GOSSIP_DROP_OLD);
                return false;
        }
        msgpack_put_struct(&what, seen_event_fields, &seen);
        is_new = gossip_is_new(g, &g->events, e->time, raw_of_buffer(&what));
        buffer_done(&what);
        if (!is_new)
                return false;
        effect = gossip_add(g, GOSSIP_HEARD_EVENT);
        effect->name = gossip_keep(g, e->name);
        effect->payload = (struct raw){ gossip_keep(g, e->payload), e->payload.n };
        effect->time = e->time;
        effect->coalesce = e->coalesce;
        return true;
}

void event_heard(struct gossip *g, const struct message_event *e, struct raw bytes)
{
        if (take(g, e))
                spread(g, NEWS_OF_EVENTS, NULL, bytes);
}

void event_send(struct gossip *g, const struct gossip_event *event)
{
        struct message m = { .type = MESSAGE_EVENT,
                             .event = { .time = g->events.now,
                                        .name = raw_of(event->name),
                                        .payload = event->payload,
                                        .coalesce = event->coalesce } };
        struct raw bytes = gossip_encode(g, &m);

        /* The encoded message without the byte of memberlist. */
        if (m.event.name.n + m.event.payload.n > GOSSIP_USER_EVENT_MAX ||
            bytes.n - 1 > GOSSIP_USER_EVENT_MAX) {
                gossip_answer(
                        g, event->request, false, 0,
                        "the event is too long: name and payload are limited to about 470 bytes");
                return;
        }
        event_heard(g, &m.event, bytes);
        spread_hurry(g);
        gossip_answer(g, event->request, true, 0, "");
}

/* Events in states. */

void event_put_seen(struct gossip *g, struct buffer *b)
{
        size_t n = 0;

        for (size_t i = 0; i < SEEN_MAX; i++)
                n += g->events.seen[i].n > 0;
        msgpack_put_array(b, n);
        for (size_t i = 0; i < SEEN_MAX; i++) {
                const struct seen *s = &g->events.seen[i];

                if (s->n == 0)
                        continue;
                msgpack_put_map(b, 2);
                msgpack_put_string(b, "Events");
                msgpack_put_array(b, s->n);
                buffer_put(b, s->list.bytes, s->list.n);
                msgpack_put_string(b, "LTime");
                msgpack_put_uint(b, s->time);
        }
}

struct seen_tick {
        struct raw events;
        uint64_t time;
};

static const struct msgpack_field seen_tick_fields[] = {
        { "Events", MSGPACK_ANY, offsetof(struct seen_tick, events) },
        { "LTime", MSGPACK_U64, offsetof(struct seen_tick, time) },
        { 0 },
};

/* Takes at most @n_left events. Returns how many more may come. */
static size_t merge_tick(struct gossip *g, const struct seen_tick *tick, size_t n_left)
{
        struct reader r = reader_of(tick->events.bytes, tick->events.n);

        for (size_t n = msgpack_get_array(&r); n > 0 && n_left > 0; n--, n_left--) {
                struct message_event e = { .time = tick->time };
                struct seen_event seen;

                msgpack_get_struct(&r, seen_event_fields, sizeof(seen), &seen);
                if (r.failed)
                        break;
                e.name = seen.name;
                e.payload = seen.payload;
                (void)take(g, &e); /* nobody else needs it from us */
        }
        return n_left;
}

void event_merge_seen(struct gossip *g, struct raw events)
{
        struct reader r = reader_of(events.bytes, events.n);
        size_t n_left = MERGED_MAX;

        for (size_t n = events.n > 0 ? msgpack_get_array(&r) : 0; n > 0 && n_left > 0 && !r.failed;
             n--) {
                struct seen_tick tick;

                if (msgpack_get_nil(&r))
                        continue;
                msgpack_get_struct(&r, seen_tick_fields, sizeof(tick), &tick);
                n_left--;
                if (!r.failed && tick.events.n > 0)
                        n_left = merge_tick(g, &tick, n_left);
        }
}
