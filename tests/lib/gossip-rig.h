/* One gossip member that a test talks to as its pool, and what it has answered. */
#pragma once

#include "election/gossip/gossip.h"
#include "election/gossip/wire/message.h"

enum { RIG_SENT_MAX = 512 };

struct gossip_rig {
        struct gossip *gossip;
        struct instant now;
        struct gossip_effects effects; /* of the last step */
        struct message sent[RIG_SENT_MAX]; /* in datagrams of the last step or advance */
        struct endpoint sent_to[RIG_SENT_MAX];
        size_t n_sent;
        struct buffer bytes[RIG_SENT_MAX]; /* to which they point */
        size_t n_bytes;
        size_t n_changes[GOSSIP_CHANGES]; /* since the start */
        size_t n_evidence[GOSSIP_EVIDENCES];
        struct raw payload; /* of the acks in gossip_rig_advance() */
};

/* The member "n1" at 10.77.0.1, with the times of a LAN and the tag role=db. Close to it are n2 to n5. */
void gossip_rig_init(struct gossip_rig *r);
void gossip_rig_done(struct gossip_rig *r);

/* Those of all members that live today. */
extern const uint8_t gossip_rig_versions[VERSIONS_SIZE];

/* 10.77.0.@n, port 7946. */
struct endpoint gossip_rig_at(unsigned n);

void gossip_rig_feed(struct gossip_rig *r, struct gossip_event *event);
/* Lets a message arrive from 10.77.0.@from. */
void gossip_rig_hear(struct gossip_rig *r, unsigned from, const struct message *m);
/* The member "n@n" lives at 10.77.0.@n, in that incarnation. */
void gossip_rig_hear_alive(struct gossip_rig *r, unsigned n, uint32_t incarnation);
/* MESSAGE_SUSPECT or MESSAGE_DEAD: "n@from" says it of "n@about". */
void gossip_rig_hear_accusation(struct gossip_rig *r, enum message_type type, unsigned from,
                                unsigned about, uint32_t incarnation);
/* Those in @answering answer the pings of the last step. */
void gossip_rig_answer_pings(struct gossip_rig *r, unsigned answering);
/* Lets time pass, with all that becomes due. Pings of ours to those in @answering are answered. */
void gossip_rig_advance(struct gossip_rig *r, usec_t length, unsigned answering);

/* The first message of that type that was sent, or NULL. */
const struct message *gossip_rig_sent(const struct gossip_rig *r, enum message_type type);
enum gossip_status gossip_rig_status(const struct gossip_rig *r, const char *name);
/* The last effect of the last step of that type, or NULL. */
const struct gossip_effect *gossip_rig_effect(const struct gossip_rig *r,
                                              enum gossip_effect_type type);
