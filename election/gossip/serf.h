/* What serf knows beyond memberlist: who has left, who has failed, and our own leave. */
#pragma once

#include "election/gossip/intents.h"
#include "election/gossip/wire/message.h"

struct gossip;
struct member;

enum leaving {
        NOT_LEAVING,
        LEAVING_INTENT, /* the intent is on its way */
        LEAVING_DEAD, /* our own death is */
        LEAVING_LINGER, /* we answer a little longer */
        HAS_LEFT,
};

struct serf {
        uint64_t clock; /* of members */
        struct intents intents;
        enum leaving leaving;
        uint64_t leave_request;
        struct instant leave_until;
        struct instant reconnect_at;
        struct instant reap_at;
};

/* Behind @last, the newest time of an earlier process. */
void serf_init(struct gossip *g, uint64_t last);
void serf_joined(struct gossip *g, struct member *m);
void serf_left(struct gossip *g, struct member *m);
void serf_updated(struct gossip *g, struct member *m);
void serf_intent(struct gossip *g, const struct message *m);
void serf_announce_join(struct gossip *g);
/*
 * If @m has been leaving for longer than a leave takes, sends it a leave in its name. A member that
 * means to stay refutes that with a join, which corrects the whole pool.
 */
void serf_check_leaving(struct gossip *g, const struct member *m);
void serf_force_leave(struct gossip *g, const struct gossip_event *event);
void serf_leave(struct gossip *g, uint64_t request);
void serf_put_state(struct gossip *g, struct buffer *b);
void serf_merge_state(struct gossip *g, const struct message_serf_state *s, bool is_own_join);
void serf_look(struct gossip *g);
struct instant serf_deadline(const struct gossip *g);
