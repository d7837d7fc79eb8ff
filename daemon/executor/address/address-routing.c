/*
 * The routes and rules that come, stay and go with an address. Adding one that is there changes
 * nothing, so they are simply added again every second: that restores what others have removed, and
 * follows a reload, without listening to every route of the host.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/address/address-slot.h"
#include "election/base/memory.h"
#include "system/clock.h"

#define INTERVAL USEC_PER_SEC

/* NULL for a moment during a reload. */
static const struct conf_vip *conf_of(const struct address_slot *a)
{
        const struct conf_service *s = a->service->conf;

        for (size_t i = 0; i < s->n_vips; i++)
                if (address_equal(&s->vips[i]->address, &a->vip.address))
                        return s->vips[i];
        return NULL;
}

/* Only the kernel knows at which interface an ordinary gateway is. */
static bool needs_interface(const struct routing *route)
{
        return route->kind == ROUTING_ROUTE &&
               (route->via.family == 0 || route->is_onlink ||
                (route->via.family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&route->via.v6)));
}

static struct routing routing_of(const struct address_slot *a, const char *text, bool is_rule)
{
        struct routing routing;
        int r = routing_parse(text, is_rule, &routing);

        assert(r == 0); /* the configuration was accepted */
        routing.family = a->vip.address.family;
        if (!routing.interface[0] && needs_interface(&routing))
                memcpy(routing.interface, a->vip.interface, sizeof(routing.interface));
        /* IPv6 would make that 1024, and share the traffic with a route of others. */
        if (!is_rule && routing.family == AF_INET6 && routing.priority == 0)
                routing.priority = 1;
        return routing;
}

static bool is_among(const struct routing *routing, const struct routing *list, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (routing_equal(routing, &list[i]))
                        return true;
        return false;
}

/* Several addresses, also of different services, can have the same route or rule. */
static bool is_in_use(const struct executor *x, const struct routing *routing)
{
        for (size_t i = 0; i < x->n_services; i++) {
                const struct addresses *all = &x->services[i].addresses;

                for (size_t k = 0; k < all->n; k++)
                        if (is_among(routing, all->list[k]->routings, all->list[k]->n_routings))
                                return true;
        }
        return false;
}

/* Rules go first, so that none leads to a table that is half empty. */
static void remove_all_but(struct address_slot *a, const struct routing *wanted, size_t n)
{
        _cleanup_(freep) struct routing *added = TAKE_PTR(a->routings);
        size_t n_added = a->n_routings;
        char text[ADDRESS_SIZE];

        a->n_routings = 0;
        for (size_t i = n_added; i-- > 0;) {
                int r = is_among(&added[i], wanted, n) || is_in_use(a->service->executor, &added[i])
                                ? 0
                                : netlink_routing_remove(slot_netlink(a), &added[i]);

                if (r < 0)
                        (void)log_error(r, "cannot remove a route or rule of %s",
                                        slot_print(a, text));
        }
}

static bool has_any(const struct conf_vip *conf)
{
        return conf && (conf->routes[0] || conf->rules[0]);
}

void slot_route(struct address_slot *a)
{
        const struct conf_vip *conf = conf_of(a);
        const char *texts[2 * CONF_ROUTES_MAX];
        struct routing *wanted;
        size_t n = 0;

        if (!has_any(conf)) {
                slot_unroute(a);
                return;
        }
        wanted = must_alloc(sizeof(texts) / sizeof(texts[0]), sizeof(*wanted));
        /* Routes with a gateway come second, because one of the others may lead to it. */
        for (unsigned pass = 0; pass < 2; pass++) {
                for (char *const *text = conf->routes; *text; text++) {
                        const struct routing route = routing_of(a, *text, false);

                        if ((route.via.family != 0) == (pass == 1)) {
                                wanted[n] = route;
                                texts[n++] = *text;
                        }
                }
        }
        for (char *const *text = conf->rules; *text; texts[n++] = *text++)
                wanted[n] = routing_of(a, *text, true);
        remove_all_but(a, wanted, n);
        a->routings = wanted;
        a->n_routings = n;
        a->routings_due = instant_after(clock_now(), INTERVAL);
        for (size_t i = 0; i < n; i++) {
                int r = netlink_routing_add(slot_netlink(a), &wanted[i]);

                if (r < 0 && !a->problem[0])
                        slot_object(a, a->problem, "cannot add the %s \"%.70s\": %s",
                                    wanted[i].kind == ROUTING_RULE ? "rule" : "route", texts[i],
                                    strerror(-r));
        }
}

bool slot_route_is_due(const struct address_slot *a)
{
        return (a->n_routings > 0 || has_any(conf_of(a))) &&
               instant_reached(a->routings_due, clock_now());
}

void slot_unroute(struct address_slot *a)
{
        remove_all_but(a, NULL, 0);
}

/* The kernel names the interface of a route also if we have left the choice to it. */
static bool is_added(const struct executor *x, const struct routing *found)
{
        struct routing anywhere = *found;

        if (found->kind == ROUTING_ROUTE)
                anywhere.interface[0] = '\0';
        return is_in_use(x, found) || is_in_use(x, &anywhere);
}

void routings_clean(struct executor *x)
{
        _cleanup_(freep) struct routing *found = NULL;
        size_t n = 0;
        int r = netlink_routing_list_ours(&found, &n);

        if (r < 0)
                (void)log_error(r, "cannot list routes and rules left over from a previous run");
        for (size_t i = 0; i < n; i++) {
                const char *noun = found[i].kind == ROUTING_RULE ? "rule" : "route";

                if (is_added(x, &found[i]))
                        continue;
                r = netlink_routing_remove(x->netlink, &found[i]);
                if (r < 0)
                        (void)log_error(r, "cannot remove a %s left over from a previous run",
                                        noun);
                else
                        log_info("removed a %s left over from a previous run", noun);
        }
}
