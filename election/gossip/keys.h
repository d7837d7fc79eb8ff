/* Orders for the keyrings of the pool, which travel as queries. */
#pragma once

#include "election/gossip/wire/message.h"

struct gossip;

/* What a question for our keyring wants. False: it is none. */
bool keys_question(struct gossip *g, const struct message_query *q, struct gossip_effect *ret);
void keys_put_answer(struct buffer *b, const struct gossip_keyring *k);
