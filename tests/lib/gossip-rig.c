/* The world of one gossip member, as far as a unit test needs one. */
#include "tests/lib/gossip-rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "election/gossip/wire/packet.h"

#define BEGINNING (100 * USEC_PER_SEC)

const uint8_t gossip_rig_versions[VERSIONS_SIZE] = { 1, 5, 2, 2, 5, 5 };

struct endpoint gossip_rig_at(unsigned n)
{
        return (struct endpoint){ { .family = AF_INET, .v4 = { htonl(0x0a4d0000 | n) } },
                                  GOSSIP_PORT };
}

static void forget_sent(struct gossip_rig *r)
{
        for (size_t i = 0; i < r->n_bytes; i++)
                buffer_done(&r->bytes[i]);
        r->n_bytes = r->n_sent = 0;
}

struct taking {
        struct gossip_rig *rig;
        struct endpoint to;
};

static void take_message(void *userdata, struct raw message)
{
        struct taking *t = userdata;
        struct gossip_rig *r = t->rig;

        assert_true(r->n_sent < RIG_SENT_MAX);
        buffer_put(&r->bytes[r->n_bytes], message.bytes, message.n);
        assert_int_equal(message_decode((struct raw){ r->bytes[r->n_bytes].bytes, message.n },
                                        &r->sent[r->n_sent]),
                         0);
        r->n_bytes++;
        r->sent_to[r->n_sent++] = t->to;
}

static void take_effects(struct gossip_rig *r)
{
        for (size_t i = 0; i < r->effects.n; i++) {
                const struct gossip_effect *e = &r->effects.list[i];
                struct taking taking = { r, e->peer };
                struct packet_space space = { 0 };

                if (e->type == GOSSIP_CHANGED)
                        r->n_changes[e->change]++;
                if (e->type == GOSSIP_EVIDENCE)
                        r->n_evidence[e->evidence]++;
                if (e->type != GOSSIP_SEND)
                        continue;
                assert_int_equal(
                        packet_open((struct raw){ e->bytes, e->n }, &space, take_message, &taking),
                        0);
                packet_space_done(&space);
        }
}

void gossip_rig_init(struct gossip_rig *r)
{
        static const char *const close[] = { "n1", "n2", "n3", "n4", "n5" };
        static const struct gossip_tag tags[] = { { "role", "db" } };
        struct gossip_config config = { .name = "n1",
                                        .advertise = gossip_rig_at(1),
                                        .times = *gossip_times(GOSSIP_LAN),
                                        .tags = tags,
                                        .n_tags = 1,
                                        .seed = 1 };

        *r = (struct gossip_rig){ .now = { BEGINNING } };
        r->gossip = gossip_new(&config, r->now);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
        gossip_rig_feed(
                r, &(struct gossip_event){ .type = GOSSIP_CLOSE, .names = close, .n_names = 5 });
        memset(r->n_changes, 0, sizeof(r->n_changes)); /* our own coming is no news */
}

void gossip_rig_done(struct gossip_rig *r)
{
        forget_sent(r);
        gossip_free(r->gossip);
}

void gossip_rig_feed(struct gossip_rig *r, struct gossip_event *event)
{
        forget_sent(r);
        event->now = r->now;
        gossip_step(r->gossip, event, &r->effects);
        take_effects(r);
}

void gossip_rig_hear(struct gossip_rig *r, unsigned from, const struct message *m)
{
        struct buffer b = { 0 };

        r->now = instant_after(r->now, 10 * USEC_PER_MSEC); /* urgent news go out so often */
        message_encode(m, &b);
        gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_PACKET,
                                                   .peer = gossip_rig_at(from),
                                                   .bytes = b.bytes,
                                                   .n = b.n });
        buffer_done(&b);
}

static struct raw name_of(unsigned n, char text[static 16])
{
        return (struct raw){ (uint8_t *)text, (size_t)snprintf(text, 16, "n%u", n) };
}

void gossip_rig_hear_alive(struct gossip_rig *r, unsigned n, uint32_t incarnation)
{
        struct endpoint at = gossip_rig_at(n);
        char name[16];

        gossip_rig_hear(r, n,
                        &(struct message){
                                .type = MESSAGE_ALIVE,
                                .node = { .node = name_of(n, name),
                                          .incarnation = incarnation,
                                          .address = { (uint8_t *)&at.address.v4, 4 },
                                          .port = at.port,
                                          .versions = { gossip_rig_versions, VERSIONS_SIZE } } });
}

void gossip_rig_hear_accusation(struct gossip_rig *r, enum message_type type, unsigned from,
                                unsigned about, uint32_t incarnation)
{
        char accuser[16], accused[16];

        gossip_rig_hear(r, from,
                        &(struct message){ .type = type,
                                           .accusation = { .from = name_of(from, accuser),
                                                           .node = name_of(about, accused),
                                                           .incarnation = incarnation } });
}

/* The pings of a step are answered in the next ones, which ping again. */
void gossip_rig_answer_pings(struct gossip_rig *r, unsigned answering)
{
        uint32_t sequences[RIG_SENT_MAX];
        unsigned from[RIG_SENT_MAX];
        size_t n = 0;

        for (size_t i = 0; i < r->n_sent; i++) {
                unsigned to = ntohl(r->sent_to[i].address.v4.s_addr) & 0xff;

                if (r->sent[i].type != MESSAGE_PING || !(answering & 1U << to))
                        continue;
                from[n] = to;
                sequences[n++] = r->sent[i].ping.sequence;
        }
        for (size_t i = 0; i < n; i++)
                gossip_rig_hear(r, from[i],
                                &(struct message){ .type = MESSAGE_ACK,
                                                   .ack = { .sequence = sequences[i],
                                                            .payload = r->payload } });
}

void gossip_rig_advance(struct gossip_rig *r, usec_t length, unsigned answering)
{
        struct instant end = instant_after(r->now, length);

        while (instant_reached(gossip_deadline(r->gossip), end)) {
                r->now = instant_later(r->now, gossip_deadline(r->gossip));
                gossip_rig_feed(r, &(struct gossip_event){ .type = GOSSIP_TIMEOUT });
                gossip_rig_answer_pings(r, answering);
        }
        r->now = instant_later(r->now, end); /* answers take time, too */
}

const struct message *gossip_rig_sent(const struct gossip_rig *r, enum message_type type)
{
        for (size_t i = 0; i < r->n_sent; i++) {
                if (r->sent[i].type == type)
                        return &r->sent[i];
        }
        return NULL;
}

enum gossip_status gossip_rig_status(const struct gossip_rig *r, const char *name)
{
        struct gossip_member m;

        return gossip_member_by_name(r->gossip, name, &m) ? m.status : GOSSIP_NONE;
}

const struct gossip_effect *gossip_rig_effect(const struct gossip_rig *r,
                                              enum gossip_effect_type type)
{
        for (size_t i = r->effects.n; i-- > 0;) {
                if (r->effects.list[i].type == type)
                        return &r->effects.list[i];
        }
        return NULL;
}
