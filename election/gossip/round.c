/* The order in which members are probed. */
#include <assert.h>
#include <stdlib.h>

#include "election/base/memory.h"
#include "election/gossip/internal.h"

void round_done(struct round *r)
{
        free(r->members);
}

void round_add(struct round *r, struct member *m, struct random *random)
{
        size_t at;

        MUST_GROW(r->members, r->n, r->n_max);
        at = random_below(random, r->n + 1);
        r->members[r->n++] = r->members[at];
        r->members[at] = m;
}

void round_remove(struct round *r, const struct member *m)
{
        for (size_t i = 0; i < r->n; i++) {
                if (r->members[i] == m) {
                        r->members[i] = r->members[--r->n];
                        return;
                }
        }
}

bool round_is_over(const struct round *r)
{
        return r->at >= r->n;
}

void round_begin(struct round *r, struct random *random)
{
        r->at = 0;
        for (size_t i = r->n; i > 1; i--) {
                size_t j = random_below(random, i);
                struct member *m = r->members[i - 1];

                r->members[i - 1] = r->members[j];
                r->members[j] = m;
        }
}

struct member *round_next(struct round *r)
{
        assert(!round_is_over(r));
        return r->members[r->at++];
}
