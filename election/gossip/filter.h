/* For whom a query is meant. */
#pragma once

#include "election/gossip/wire/message.h"

struct gossip;

/* Whether a query with these encoded filters is meant for us. */
bool filter_matches(struct gossip *g, struct raw filters);
void filter_put(struct buffer *b, const struct gossip_query *q);
