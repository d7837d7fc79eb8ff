/* Tags of members: names with values, which travel as one text of memberlist. */
#pragma once

#include "election/gossip/wire/message.h"

struct tags {
        struct gossip_tag *list; /* by key */
        size_t n;
        char *text; /* to which they point */
};

void tags_done(struct tags *t);
void tags_decode(struct raw meta, struct tags *ret);
/* False if they are more than fits. */
bool tags_encode(const struct gossip_tag *tags, size_t n, struct buffer *b);
void tags_put_map(struct buffer *b, const struct gossip_tag *tags, size_t n);
