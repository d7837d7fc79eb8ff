/* When a master was at which position. */
#include "daemon/api/monitoring/trail.h"

#include <string.h>

/* The gap that mark @i would leave, in proportion to its age. */
static double worth_of(const struct trail *t, size_t i, struct instant now)
{
        return (double)instant_until(t->marks[i + 1].at, t->marks[i - 1].at) /
               (double)(instant_until(now, t->marks[i - 1].at) + 1);
}

static void thin_out(struct trail *t, struct instant now)
{
        size_t least = 1;

        for (size_t i = 2; i + 1 < t->n; i++)
                if (worth_of(t, i, now) < worth_of(t, least, now))
                        least = i;
        t->n--;
        memmove(&t->marks[least], &t->marks[least + 1], (t->n - least) * sizeof(t->marks[0]));
}

void trail_add(struct trail *t, uint64_t position, struct instant at)
{
        while (t->n > 0 && t->marks[t->n - 1].position > position)
                t->n--;
        if (t->n > 0 && t->marks[t->n - 1].position == position) {
                t->marks[t->n - 1].until = at;
                return;
        }
        if (t->n == TRAIL_MARKS_MAX)
                thin_out(t, at);
        t->marks[t->n++] = (struct trail_mark){ position, at, at };
}

usec_t trail_lag(const struct trail *t, uint64_t position, struct instant at)
{
        for (size_t i = 0; i < t->n; i++)
                if (t->marks[i].position > position)
                        return instant_until(at, t->marks[i].at);
        return 0;
}

bool trail_loss(const struct trail *t, uint64_t position, usec_t *ret)
{
        for (size_t i = t->n; i-- > 0;) {
                if (t->marks[i].position <= position) {
                        *ret = instant_until(t->marks[t->n - 1].at, t->marks[i].until);
                        return true;
                }
        }
        return false;
}
