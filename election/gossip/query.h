/* Queries: those of others that we may answer, and our own with their answers. */
#pragma once

#include "election/gossip/lamport.h"
#include "election/gossip/wire/message.h"

enum {
        ASKED_MAX = 128, /* queries of others that wait for our answer */
};

struct gossip;

/* A query of somebody else that we may still answer. */
struct asked {
        uint64_t time; /* 0: free */
        uint32_t id;
        struct endpoint peer;
        uint8_t relays;
        char source[GOSSIP_NAME_SIZE];
        struct instant end;
};

/* A query of ours. */
struct question {
        uint64_t request;
        bool is_internal; /* about our own name; nobody else waits */
        uint64_t time;
        uint32_t id;
        struct instant end;
        char **acked;
        size_t n_acked, n_acked_max;
        char **responded;
        size_t n_responded, n_responded_max;
        size_t n_for_us, n_against_us; /* of a question about our name */
        struct question *next;
};

struct queries {
        struct lamport clock;
        struct asked asked[ASKED_MAX];
        struct question *open; /* of ours */
};

/* As lamport_init(). */
void query_init(struct gossip *g, uint64_t last, uint64_t secret);
void query_heard(struct gossip *g, const struct message_query *q, struct raw bytes);
void query_responded(struct gossip *g, const struct message_response *r);
void query_relay(struct gossip *g, const struct message_relay *r);
void query_ask(struct gossip *g, const struct gossip_event *event);
void query_ask_about_us(struct gossip *g);
void query_forget(struct gossip *g, uint64_t request);
void query_respond(struct gossip *g, const struct gossip_event *event);
void query_look(struct gossip *g);
void query_give_up(struct gossip *g, const char *text);
void query_done(struct gossip *g);
struct instant query_deadline(const struct gossip *g);
