/* Marks of a master's way, in the order of their positions. */
#include "election/failover/trail.h"

static void thin_out(struct trail *t)
{
        unsigned n = 0;

        for (unsigned i = 0; i < t->n; i++)
                if (i % 2 == 0 || i >= TRAIL_MARKS_MAX / 2)
                        t->marks[n++] = t->marks[i];
        t->n = n;
}

void trail_add(struct trail *t, uint64_t lsn, struct instant at)
{
        if (lsn == 0)
                return;
        /* A new master may begin before the end of the last one. */
        while (t->n > 0 && t->marks[t->n - 1].lsn >= lsn)
                t->n--;
        if (t->n == TRAIL_MARKS_MAX)
                thin_out(t);
        t->marks[t->n++] = (struct trail_mark){ .lsn = lsn, .at = at };
}

bool trail_lag(const struct trail *t, uint64_t lsn, usec_t *ret)
{
        for (unsigned i = t->n; i-- > 0;) {
                if (t->marks[i].lsn <= lsn) {
                        *ret = instant_until(t->marks[t->n - 1].at, t->marks[i].at);
                        return true;
                }
        }
        return false;
}
