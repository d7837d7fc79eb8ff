/*
 * Any datagrams and streams into a whole member of a pool. Whatever it hears, it stays one, within its
 * limits; and all that it says, passed on or its own, is well-formed, because other members end when
 * they hear what is not. For libFuzzer.
 *
 * Input: pieces of a head byte (kind, and how long after the last one), a length of two bytes, bytes.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "election/gossip/gossip.h"
#include "election/gossip/wire/message.h"
#include "election/gossip/wire/packet.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

enum { KINDS = 4, QUEUE_MAX = 4 * 4096 };

static void require(bool truth)
{
        if (!truth)
                abort();
}

static void check_message(void *userdata, struct raw message)
{
        struct message m;

        (void)userdata;
        require(message_decode(message, &m) == 0);
        require(m.bytes.n == message.n);
}

static void check_datagram(const struct gossip_effect *e)
{
        struct packet_space space = { 0 };

        require(e->n <= GOSSIP_PACKET_MAX);
        require(packet_open((struct raw){ e->bytes, e->n }, &space, check_message, NULL) == 0);
        packet_space_done(&space);
}

/* An answer may be empty: the connection is closed then. */
static void check_stream(const struct gossip_effect *e)
{
        struct gossip_frame frame = { 0 };

        require(e->n == 0 || gossip_frame_check(&frame, e->bytes, e->n) == 1);
}

static void check_limits(const struct gossip *g)
{
        struct gossip_stats s;

        gossip_stats(g, &s);
        require(gossip_n_members(g) <= GOSSIP_MEMBERS_MAX);
        require(s.n_queued_members + s.n_queued_intents + s.n_queued_events + s.n_queued_queries <=
                QUEUE_MAX);
}

static void feed(struct gossip *g, struct gossip_event *event)
{
        struct gossip_effects effects;
        uint64_t stream = 0;

        gossip_step(g, event, &effects);
        for (size_t i = 0; i < effects.n; i++) {
                const struct gossip_effect *e = &effects.list[i];

                if (e->type == GOSSIP_SEND)
                        check_datagram(e);
                else if (e->type == GOSSIP_CONNECT || e->type == GOSSIP_REPLY)
                        check_stream(e);
                if (e->type == GOSSIP_CONNECT)
                        stream = e->stream;
        }
        check_limits(g);
        event->stream = stream;
}

static struct gossip *new_member(struct instant now)
{
        static const struct gossip_tag tags[] = { { "role", "db" }, { "id", "1" } };
        struct gossip_config config = {
                .name = "n1",
                .advertise = { { .family = AF_INET, .v4 = { htonl(0x0a4d0001) } }, GOSSIP_PORT },
                .times = *gossip_times(GOSSIP_LAN),
                .tags = tags,
                .n_tags = 2,
                .seed = 1
        };

        return gossip_new(&config, now);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        static const enum gossip_event_type kinds[KINDS] = { GOSSIP_PACKET, GOSSIP_REQUESTED,
                                                             GOSSIP_REPLIED, GOSSIP_REFUSED };
        const struct endpoint peer = { { .family = AF_INET, .v4 = { htonl(0x0a4d0003) } },
                                       GOSSIP_PORT };
        struct gossip_event event = { .type = GOSSIP_JOIN, .endpoints = &peer, .n_endpoints = 1 };
        struct reader r = reader_of(bytes, n);
        struct gossip *g;

        event.now = (struct instant){ USEC_PER_SEC };
        g = new_member(event.now);
        feed(g, &event);
        while (r.n > 2) {
                uint8_t head = reader_get_u8(&r);
                size_t length = reader_get_u16(&r);

                event.type = kinds[head % KINDS];
                event.now = instant_after(event.now, (usec_t)(head / KINDS) * 10 * USEC_PER_MSEC);
                event.peer = peer;
                event.n = length < r.n ? length : r.n;
                event.bytes = r.bytes;
                r = reader_of(r.bytes + event.n, r.n - event.n);
                feed(g, &event);
                event.type = GOSSIP_TIMEOUT;
                feed(g, &event);
        }
        gossip_free(g);
        return 0;
}
