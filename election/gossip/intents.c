/* Intents about members that are not known yet, or not known to be back. */
#include "election/gossip/intents.h"

#include <string.h>

#define INTENT_LIFE (300 * USEC_PER_SEC)

/* The place of one about @name, or one that is free or oldest. */
static struct intent *place_of(struct intents *l, struct raw name)
{
        struct intent *place = &l->list[0];

        for (size_t i = 0; i < INTENTS_MAX; i++) {
                struct intent *p = &l->list[i];

                if (raw_equal(name, raw_of(p->name)))
                        return p;
                if (p->heard.usec < place->heard.usec)
                        place = p;
        }
        return place;
}

bool intents_remember(struct intents *l, const struct message_intent *i, bool is_leave,
                      struct instant now)
{
        struct intent *p = place_of(l, i->node);

        if (raw_equal(i->node, raw_of(p->name)) && i->time <= p->time)
                return false;
        *p = (struct intent){ .is_leave = is_leave, .time = i->time, .heard = now };
        memcpy(p->name, i->node.bytes, i->node.n);
        return true;
}

bool intents_recall(struct intents *l, const char *name, struct instant now, struct intent *ret)
{
        struct intent *p = place_of(l, raw_of(name));

        if (strcmp(p->name, name) != 0 ||
            instant_reached(instant_after(p->heard, INTENT_LIFE), now))
                return false;
        *ret = *p;
        *p = (struct intent){ 0 };
        return true;
}
