/* The tiebreaker's record as a line of text, which an operator can read with etcdctl. */
#include "election/tiebreak.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Leaves room for counting on. */
#define VERSION_MAX (UINT64_C(1) << 62)

const char *tiebreak_state_name(enum tiebreak_state state)
{
        static const char *const names[TIEBREAK_STATES] = { "unknown", "free", "claimed", "taken" };

        return names[state];
}

struct tiebreak_value tiebreak_record_print(const struct tiebreak_record *r)
{
        struct tiebreak_value v = { .exists = true };

        (void)snprintf(v.text, sizeof(v.text),
                       "format=1 state=%s owner=%u signers=%x index=%" PRIu64 " term=%" PRIu64
                       " version=%" PRIu64 " writer=%" PRIx64,
                       tiebreak_state_name(r->state), r->owner, r->signers, r->index, r->term,
                       r->version, r->writer); /* it fits */
        return v;
}

struct tiebreak_record tiebreak_record_parse(const struct tiebreak_value *v)
{
        struct tiebreak_record r = { 0 };
        unsigned owner;

        if (!v->exists ||
            sscanf(v->text,
                   "format=1 state=%*s owner=%1u signers=%3x index=%" SCNu64 " term=%" SCNu64
                   " version=%" SCNu64 " writer=%" SCNx64,
                   &owner, &r.signers, &r.index, &r.term, &r.version, &r.writer) != 6 ||
            owner > MEMBERS_MAX || r.version >= VERSION_MAX)
                return (struct tiebreak_record){ 0 };
        r.owner = (node_id)owner;
        for (r.state = TIEBREAK_FREE; r.state < TIEBREAK_STATES; r.state++) {
                struct tiebreak_value printed = tiebreak_record_print(&r);

                if (tiebreak_value_equal(&printed, v))
                        return r;
        }
        return (struct tiebreak_record){ 0 };
}

bool tiebreak_value_equal(const struct tiebreak_value *a, const struct tiebreak_value *b)
{
        return a->exists == b->exists && (!a->exists || strcmp(a->text, b->text) == 0);
}
