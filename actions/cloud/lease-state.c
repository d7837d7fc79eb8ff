/* The rules that bind calls to the lease. */
#include "actions/cloud/lease-state.h"

void lease_state_hold(struct lease_state *m, const struct lease_term *term)
{
        if (term->epoch < m->epoch)
                return;
        m->epoch = term->epoch;
        m->ends_at = term->demote_at;
        m->close_by = term->close_by;
        m->margin = term->ttl / 2;
        m->is_leaving = false;
}

void lease_state_leave(struct lease_state *m, struct instant by)
{
        m->ends_at = instant_earlier(m->ends_at, by);
        m->is_leaving = true;
}

void lease_state_end(struct lease_state *m)
{
        m->ends_at = INSTANT_NEVER;
        m->is_leaving = false;
}

uint64_t lease_state_epoch(const struct lease_state *m, struct instant now)
{
        return m->is_orphan || instant_reached(m->ends_at, now) ? 0 : m->epoch;
}

struct instant lease_state_deadline(const struct lease_state *m, uint64_t epoch, struct instant now)
{
        if (m->is_orphan || epoch != lease_state_epoch(m, now))
                return INSTANT_NEVER;
        return epoch != 0 || m->is_leaving ? m->ends_at : INSTANT_FOREVER;
}

bool lease_state_allows_write(const struct lease_state *m, uint64_t epoch, struct instant now)
{
        /* Who leaves claims nothing, and who stays detaches nothing. */
        return epoch != 0 && epoch == lease_state_epoch(m, now) &&
               m->is_leaving == m->is_releasing && instant_until(m->close_by, now) >= m->margin;
}
