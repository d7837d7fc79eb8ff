/* The list of what a service holds. */
#include "daemon/executor/holding.h"

#include <assert.h>
#include <stdio.h>

#include "daemon/executor/internal.h"

void holding_add(struct service *s, const struct holding_kind *kind, struct holding *h)
{
        assert(s->holdings.n < HOLDINGS_MAX);
        *h = (struct holding){ .kind = kind, .service = s };
        s->holdings.list[s->holdings.n++] = h;
}

static bool may_serve(const struct holding *h)
{
        return h->kind->may_serve && h->kind->may_serve(h);
}

void holdings_held(struct service *s)
{
        for (size_t i = 0; i < s->holdings.n; i++)
                s->holdings.list[i]->kind->held(s->holdings.list[i]);
}

void holdings_let_go(struct service *s, enum let_go how)
{
        for (size_t i = 0; i < s->holdings.n; i++) {
                struct holding *h = s->holdings.list[i];

                if (!h->kind->may_serve || may_serve(h))
                        h->kind->let_go(h, how);
        }
}

bool holdings_may_serve(const struct service *s)
{
        for (size_t i = 0; i < s->holdings.n; i++)
                if (may_serve(s->holdings.list[i]))
                        return true;
        return false;
}

void holdings_released(struct service *s)
{
        for (size_t i = 0; i < s->holdings.n; i++) {
                struct holding *h = s->holdings.list[i];

                if (h->kind->released)
                        h->kind->released(h);
        }
}

void holdings_abandon(struct service *s)
{
        for (size_t i = 0; i < s->holdings.n; i++) {
                struct holding *h = s->holdings.list[i];

                if (h->kind->abandon)
                        h->kind->abandon(h);
                else if (h->kind->released)
                        h->kind->released(h);
        }
}

bool holdings_can_suspend(const struct service *s)
{
        for (size_t i = 0; i < s->holdings.n; i++) {
                const struct holding *h = s->holdings.list[i];

                if (h->kind->can_suspend && !h->kind->can_suspend(h))
                        return false;
        }
        return true;
}

void holdings_suspend(struct service *s)
{
        for (size_t i = 0; i < s->holdings.n; i++) {
                struct holding *h = s->holdings.list[i];

                if (h->kind->suspend)
                        h->kind->suspend(h);
        }
}

bool holdings_are_suspended(const struct service *s)
{
        for (size_t i = 0; i < s->holdings.n; i++) {
                const struct holding *h = s->holdings.list[i];

                if (h->kind->is_suspended && !h->kind->is_suspended(h))
                        return false;
        }
        return true;
}

int holdings_save(const struct service *s, json_t *file)
{
        int r = 0;

        for (size_t i = 0; r == 0 && i < s->holdings.n; i++)
                r = s->holdings.list[i]->kind->save(s->holdings.list[i], file);
        return r;
}

void holdings_load(struct service *s, const json_t *file)
{
        for (size_t i = 0; i < s->holdings.n; i++)
                s->holdings.list[i]->kind->load(s->holdings.list[i], file);
}

bool holdings_are_left_over(const struct service *s)
{
        for (size_t i = 0; i < s->holdings.n; i++) {
                const struct holding *h = s->holdings.list[i];

                if (h->kind->is_left_over && h->kind->is_left_over(h))
                        return true;
        }
        return false;
}

void holdings_describe(const struct service *s, char *ret, size_t size)
{
        size_t n = 0;

        ret[0] = '\0';
        for (size_t i = 0; i < s->holdings.n; i++) {
                const struct holding *h = s->holdings.list[i];
                int r = may_serve(h) ? snprintf(ret + n, size - n, "%s%s", n > 0 ? ", and " : "",
                                                h->kind->remains)
                                     : 0;

                if (r < 0 || (size_t)r >= size - n)
                        return; /* cut */
                n += (size_t)r;
        }
}
