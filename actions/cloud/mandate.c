/* The rules that bind calls to the lease. */
#include "actions/cloud/mandate.h"

void mandate_hold(struct mandate *m, const struct mandate_term *term)
{
        if (term->epoch < m->epoch)
                return;
        m->epoch = term->epoch;
        m->ends_at = term->demote_at;
        m->close_by = term->close_by;
        m->margin = term->ttl / 2;
        m->is_leaving = false;
}

void mandate_leave(struct mandate *m, struct instant by)
{
        m->ends_at = instant_earlier(m->ends_at, by);
        m->is_leaving = true;
}

void mandate_end(struct mandate *m)
{
        m->ends_at = INSTANT_NEVER;
        m->is_leaving = false;
}

uint64_t mandate_epoch(const struct mandate *m, struct instant now)
{
        return m->is_orphan || instant_reached(m->ends_at, now) ? 0 : m->epoch;
}

struct instant mandate_deadline(const struct mandate *m, uint64_t epoch, struct instant now)
{
        if (m->is_orphan || epoch != mandate_epoch(m, now))
                return INSTANT_NEVER;
        return epoch != 0 || m->is_leaving ? m->ends_at : INSTANT_FOREVER;
}

bool mandate_allows_write(const struct mandate *m, uint64_t epoch, struct instant now)
{
        /* Who leaves claims nothing, and who stays detaches nothing. */
        return epoch != 0 && epoch == mandate_epoch(m, now) && m->is_leaving == m->is_releasing &&
               instant_until(m->close_by, now) >= m->margin;
}
