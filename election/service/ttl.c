/*
 * Gives the lease that we hold the TTL of the configuration, by a renewal in the log. The holder counts by the
 * shortest TTL that the store has or may yet get, so a longer one needs no care. A shorter one must wait for the
 * holds that were given before. The rules L14 to L16 are in docs/design/leases.md.
 */
#include "election/service/service-internal.h"

usec_t service_ttl_pending(const struct service_node *n, const struct node_service *s)
{
        const struct store_lease *l = service_lease(n, s);

        return l && l->renewed == s->holder.ttl_after ? s->holder.ttl_asked : 0;
}

/* Rule L15. An earlier process may have given a hold of the lease's TTL until this one started. */
static bool do_holds_fit(const struct service_node *n, const struct node_service *s,
                         const struct store_lease *l)
{
        struct instant last = instant_later(s->holder.valid_at_most,
                                            instant_after(n->started, l->ttl));

        return instant_until(last, n->now) <= s->config.chain.holder_valid;
}

/* Rules K3 and K6 count with the TTL that the lease has. */
static bool is_kept(const struct service_node *n, const struct node_service *s)
{
        return s->pause.version != 0 || s->pause.is_ordered || service_respite_is_asked(n);
}

void service_ttl_ask(struct service_node *n, struct node_service *s, struct store_renewal *renewal)
{
        const struct store_lease *l = service_lease(n, s);
        usec_t ttl = s->config.ttl, pending = service_ttl_pending(n, s);

        if (!n->current || !l || l->epoch != s->holder.epoch || l->ttl == ttl ||
            s->holder.old_incarnation != 0 || is_kept(n, s) || !backend_may_change_ttl(n->node))
                return;
        if ((pending != 0 && pending != ttl) || (ttl < l->ttl && !do_holds_fit(n, s, l)))
                return;
        renewal->ttl = s->holder.ttl_asked = ttl;
        renewal->ttl_after = s->holder.ttl_after = l->renewed;
}
