/* Who leaves or joins may say so before the member itself is known here: that is kept for a while. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/time.h"
#include "election/gossip/gossip.h"
#include "election/gossip/wire/message.h"

enum { INTENTS_MAX = 256 };

struct intent {
        char name[GOSSIP_NAME_SIZE]; /* "": free */
        bool is_leave;
        uint64_t time;
        struct instant heard;
};

struct intents {
        struct intent list[INTENTS_MAX];
};

/* False if a newer one is known. The oldest makes room. */
bool intents_remember(struct intents *l, const struct message_intent *i, bool is_leave,
                      struct instant now);

/* Takes out what was said about @name. False: nothing, or too long ago. */
bool intents_recall(struct intents *l, const char *name, struct instant now, struct intent *ret);
