/*
 * A respite gives a master the time to restart failoverd. It is kept as in pause.c, but by a key that
 * expires, so that a machine that never returns is still replaced. The rules K6 to K8 are in
 * docs/design/kept-masters.md.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "election/base/words.h"
#include "election/service/service-internal.h"

#define REQUEST_AGE_MAX (5 * USEC_PER_SEC)
#define RETRY_INTERVAL (500 * USEC_PER_MSEC)

void service_respite_read(struct service_node *n)
{
        const char *name = service_member_name(n, n->config.self);
        const char *text = service_key_get(n, SERVICE_KEY_RESTARTING, name).text;

        n->respite_asked = (struct instant){ text ? strtoull(text, NULL, 10) : 0 };
        /* The clock begins anew with each boot, and may yet reach a time of the last one. */
        if (!instant_reached(n->respite_asked, n->now))
                n->respite_foreign = n->respite_asked;
}

/* A request from before this process started has been served by that very restart. */
bool service_respite_is_asked(const struct service_node *n)
{
        return !instant_reached(n->respite_asked, n->started) &&
               n->respite_asked.usec != n->respite_foreign.usec &&
               instant_until(n->now, n->respite_asked) < REQUEST_AGE_MAX;
}

/* A node in any other state needs its engine to serve, so its successor should not wait. */
static bool is_master(const struct service_node *n, size_t service)
{
        const struct node_service *s = &n->services[service];

        return s->failover && failover_state(s->failover) == FAILOVER_MASTER &&
               service_lease_state(n, service) == FAILOVER_LEASE_OURS &&
               s->holder.old_incarnation == 0 && !service_lease_lasts(n, s);
}

static bool is_wanted(const struct service_node *n, size_t service)
{
        return service_respite_is_asked(n) && n->current && is_master(n, service) &&
               !n->services[service].pause.is_ordered;
}

static bool is_claimed(const struct service_node *n, const struct node_service *s)
{
        return s->pause.epoch_own == s->holder.epoch && !s->pause.is_withdrawn &&
               s->pause.stamp.usec == n->respite_asked.usec;
}

/*
 * The kernel's timers get coarser with their length, so it removes a virtual IP up to an eighth of
 * its lifetime late. That is also far more than two clocks can differ.
 */
static usec_t ttl_of_key(const struct service_node *n, const struct node_service *s)
{
        usec_t length = usec_longer(service_lease(n, s)->ttl, service_ttl_pending(n, s)) +
                        LEASE_RESPITE;

        return length + length / 8;
}

/* Rule K6. A lasting hold may rely on a key without a TTL, so that is never replaced. */
static void claim(struct service_node *n, struct node_service *s)
{
        char value[SERVICE_KEY_VALUE_SIZE];

        if (!instant_reached(s->pause.retry_at, n->now) || !backend_all_spare_kept(n->node) ||
            service_pause_is_indefinite(n, s))
                return;
        words_print(value, sizeof(value), "%" PRIu64 " %" PRIu64 " %" PRIu64, s->holder.epoch,
                    n->config.incarnation, n->respite_asked.usec);
        s->pause.retry_at = instant_after(n->now, RETRY_INTERVAL);
        service_key_write(n, s, SERVICE_KEY_KEPT,
                          (struct service_write){ .action = SERVICE_PUT,
                                                  .value = value,
                                                  .ttl = ttl_of_key(n, s),
                                                  .if_absent = s->pause.version == 0,
                                                  .if_version = s->pause.version });
}

bool service_respite_needs_entry(const struct service_node *n, size_t service)
{
        const struct node_service *s = &n->services[service];

        return is_wanted(n, service) && is_claimed(n, s) &&
               service_lease(n, s)->renewed <= s->pause.renewed_seen;
}

void service_respite_look(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];

        if (!is_wanted(n, service))
                return;
        if (!is_claimed(n, s))
                claim(n, s);
        else if (!service_respite_needs_entry(n, service) &&
                 backend_is_lasting(n->node, s->pause.version)) /* rule K7 */
                service_lease_take_respite(n, service, s->pause.stamp);
}

bool service_respite_is_secured(const struct service_node *n, const struct node_service *s)
{
        return service_respite_is_asked(n) && s->respite.stamp.usec == n->respite_asked.usec &&
               s->holder.hands_close_by.usec == s->respite.close_by.usec;
}

/* On a machine that is still slow, the renewal would leave too little time for the next one. */
bool service_respite_ends(const struct service_node *n, size_t service, struct instant stamped)
{
        const struct node_service *s = &n->services[service];

        return s->respite.is_adopted && s->holder.close_by.usec == s->respite.close_by.usec &&
               service_pause_is_respite(s) && is_master(n, service) &&
               instant_until(n->now, stamped) < s->config.chain.demote / 4;
}

void service_respite_acknowledged(struct node_service *s)
{
        if (!s->respite.is_adopted || s->holder.hands_close_by.usec == INSTANT_NEVER.usec ||
            instant_reached(s->respite.close_by, s->holder.hands_close_by))
                return;
        s->respite = (struct node_respite){ .close_by = s->holder.hands_close_by };
}

/* Rule K8. */
bool service_respite_needs_key(const struct service_node *n, const struct node_service *s)
{
        return !instant_reached(s->respite.close_by, n->now) ||
               (service_respite_is_asked(n) && is_claimed(n, s));
}
