/* User events: each member hears each one once, and hands it on. */
#pragma once

#include "election/gossip/lamport.h"
#include "election/gossip/wire/message.h"

struct gossip;

void event_heard(struct gossip *g, const struct message_event *e, struct raw bytes);
void event_send(struct gossip *g, const struct gossip_event *event);
void event_put_seen(struct gossip *g, struct buffer *b);
void event_merge_seen(struct gossip *g, struct raw events);
