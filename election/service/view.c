/* A service as the status and the forecasts show it. */
#include <assert.h>
#include <string.h>

#include "election/service/service-internal.h"

void service_note_claim(struct node_service *s, node_id from, const struct failover_report *r)
{
        bool has_held = r->state == FAILOVER_MASTER || r->state == FAILOVER_SUSPENDED ||
                        r->state == FAILOVER_RELEASING;

        if (r->epoch > s->claim.epoch || (has_held && r->epoch == s->claim.epoch))
                s->claim = (struct node_claim){ from, r->epoch, has_held };
}

/* A node that knows of a change of master which this member cannot read in the store. */
static node_id find_informant(const struct service_node *n, const struct node_service *s)
{
        bool is_news = !service_knows_holder(n) && s->claim.epoch > s->view.epoch &&
                       s->claim.node != s->view.holder;

        return is_news ? s->claim.node : NODE_NOBODY;
}

/*
 * Whether the master's last report may be far from the end of its log. The last word of a dead
 * master stays good, but only the store shows that it has stopped renewing its lease.
 */
static bool is_position_stale(const struct service_node *n, const struct node_service *s,
                              const struct node_service_view *v, struct instant now)
{
        const struct failover_report *r = &s->view.reports[v->holder];
        bool is_own = v->holder == n->config.self;
        bool is_heard = is_own || (r->known && instant_until(now, r->heard) <= s->config.ttl);

        if (v->holder == NODE_NOBODY || v->holds)
                return false;
        if (!service_knows_holder(n))
                return v->informant != NODE_NOBODY || is_own || !is_heard ||
                       failover_stands_by(r->state);
        if (is_heard)
                return false;
        if (v->lease == FAILOVER_LEASE_FREE) /* which is noted a TTL after the last renewal */
                return instant_until(s->view.freed_at, r->heard) > 2 * s->config.ttl;
        return v->is_kept || v->has_respite ||
               instant_until(s->view.recorded_at, r->heard) > s->config.ttl;
}

/* A lasting hold proves who the master is, also to a new process that cannot read the store yet. */
static void show_lasting(const struct service_node *n, const struct node_service *s,
                         struct instant now, struct node_service_view *v)
{
        v->lasts = true;
        v->valid_until = instant_after(now, s->config.chain.holder_valid);
        if (n->current)
                return;
        v->holder = n->config.self;
        v->epoch = s->holder.epoch;
        v->paused = v->is_kept = true;
        v->is_keep_pending = false;
        v->state = v->reports[v->holder].state = FAILOVER_MASTER;
}

static void show_restart_margin(const struct service_node *n, const struct node_service *s,
                                struct instant now, struct node_service_view *v)
{
        v->is_restart_secured = service_respite_is_secured(n, s);
        v->restart_margin = v->is_restart_secured ? instant_until(s->holder.demote_at, now)
                                                  : service_lease_margin(n, s);
}

void service_view(const struct service_node *n, size_t service, struct instant now,
                  struct node_service_view *ret)
{
        const struct node_service *s = &n->services[service];
        node_id informant;

        assert(service < n->config.n_services);
        informant = find_informant(n, s);
        *ret = (struct node_service_view){
                .name = s->config.name,
                .state = s->failover ? failover_state(s->failover) : FAILOVER_STANDBY,
                .since = s->failover ? failover_since(s->failover) : n->started,
                .valid_until = s->holder.valid_until,
                .epoch = s->view.epoch,
                .lease = service_lease_state(n, service),
                .holder = s->view.holder,
                .reserved_for = s->view.reserved_for,
                .paused = s->view.paused,
                .follows = s->view.follows,
                .deposed = s->deposed.is_told || s->deposed.is_stored,
                .stale = s->view.stale,
                .is_removed = s->removal.is_removed,
                .last_master = s->removal.master,
                .is_kept = s->view.lease != FAILOVER_LEASE_FREE &&
                           service_pause_is_indefinite(n, s),
                .has_respite = s->view.lease != FAILOVER_LEASE_FREE &&
                               service_pause_is_respite(s) &&
                               service_pause_spares(n, s->config.name, s->view.epoch),
                .is_keep_pending = service_pause_is_pending(s),
                .informant = informant,
                .successor = s->claim.has_held ? informant : NODE_NOBODY,
                .is_master_unknown = informant != NODE_NOBODY ||
                                     service_bystanders_miss_master(n, s, now),
                .addresses = s->addresses,
                .has_diverged = !s->removal.is_removed &&
                                readers_would_be_misled(&s->view, n->config.self),
                .order = s->view.order,
                .hooks_limit = failover_hooks_limit(&s->config.failover),
                .sync = s->view.sync,
                .awaited_upgrades = sync_awaited_upgrades(&s->config.failover.options.sync,
                                                          &s->view.sync,
                                                          backend_members_on_1_2(n->node)),
                .fencing = s->view.fencing,
                .upgrade = s->view.upgrade,
                .reach = s->view.reach,
        };
        ret->holds = ret->lease == FAILOVER_LEASE_OURS && !instant_reached(ret->valid_until, now);
        ret->is_position_stale = is_position_stale(n, s, ret, now);
        if (s->status.replayed > 0 && s->status.replayed < s->status.position.lsn)
                ret->unapplied = s->status.position.lsn - s->status.replayed;
        if (s->view.has_recorded)
                ret->recorded = s->view.recorded;
        if (s->failover) {
                memcpy(ret->stays, failover_stays(s->failover), sizeof(ret->stays));
                ret->work = failover_ordered_work(s->failover, &s->view);
                ret->may_cancel = failover_may_cancel(s->failover, &s->view);
        }
        ret->may_cancel |= upgrade_is_open(&s->view.upgrade);
        memcpy(ret->reports, s->view.reports, sizeof(ret->reports));
        for (unsigned id = 0; id <= MEMBERS_MAX; id++)
                ret->intruders[id] = s->intruders[id].certain && !s->intruders[id].is_unrelated;
        if (ret->holds && service_lease_lasts(n, s))
                show_lasting(n, s, now, ret);
        else if (ret->holds)
                show_restart_margin(n, s, now, ret);
}

struct failover_config service_judge(const struct service_node *n, size_t service)
{
        struct failover_config config = n->services[service].config.failover;

        config.self = n->services[service].failover ? n->config.self : NODE_NOBODY;
        return config;
}

static struct failover_view view_for_forecast(const struct node_service *s, struct instant now)
{
        struct failover_view view = s->view;

        view.now = now;
        view.is_forecast = view.lease != FAILOVER_LEASE_FREE && s->pace.epoch == view.epoch;
        return view;
}

unsigned service_why_not(const struct service_node *n, size_t service, struct instant now,
                         struct failover_verdict *ret)
{
        struct failover_view view = view_for_forecast(&n->services[service], now);
        struct failover_config config = service_judge(n, service);

        return failover_why_not(&config, &view, ret);
}

void service_foresee(const struct service_node *n, size_t service, struct instant now,
                     const struct failover_voters *voters, struct failover_prospect *ret)
{
        struct failover_view view = view_for_forecast(&n->services[service], now);
        struct failover_config config = service_judge(n, service);

        failover_foresee(&config, &view, voters, ret);
        if (ret->successor != NODE_NOBODY &&
            service_pause_is_indefinite(n, &n->services[service])) /* rule K3 */
                *ret = (struct failover_prospect){
                        .successor = NODE_NOBODY,
                        .n_ready = ret->n_ready,
                        .reason =
                                "there is no automatic failover until the master confirms the resume",
                };
}

const struct failover_report *service_recent_report(const struct service_node *n,
                                                    const struct node_service *s, node_id node)
{
        const struct failover_report *r = &s->view.reports[node];
        bool is_old = instant_reached(instant_after(r->heard, s->config.ttl), n->now);

        return r->known && (node == n->config.self || !is_old) ? r : NULL;
}
