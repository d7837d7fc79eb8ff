/*
 * One address of a service at its interface: with a lifetime in the kernel that ends with the lease, and announced to
 * the neighbours again and again.
 */
#include "daemon/executor/address/address-slot.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "system/clock.h"

#define RENEWALS_IN_LIFETIME 4 /* leases are renewed more often */
#define KERNEL_HASTE (600 * USEC_PER_MSEC) /* it takes an address up to half a second early */
#define ANNOUNCE_RETRY (200 * USEC_PER_MSEC) /* when one could not be sent */
#define LOCAL_WAIT_MAX (200 * USEC_PER_MSEC)

/* Whole seconds that the kernel may keep an address: never longer than the lease if it has one. */
static uint32_t slot_lifetime(const struct service *s)
{
        usec_t left = instant_until(s->hold.close_by, clock_now());

        /* A long timer fires up to an eighth late. A gate would block the address meanwhile. */
        if (s->gate.state != GATE_ON)
                left -= left / 9;
        return left < 2 * USEC_PER_SEC ? 1 : (uint32_t)(left / USEC_PER_SEC);
}

/* The neighbours. */

/* An announcement releases the packets that wait for the address, so the kernel must accept them. */
static bool is_too_early(const struct address_slot *a)
{
        return a->vip.address.family == AF_INET6 && !instant_reached(a->local_by, clock_now()) &&
               !netlink_address_is_local(slot_netlink(a), &a->vip.address);
}

static void announce(struct address_slot *a)
{
        char text[ADDRESS_SIZE];
        int r;

        /* After a stall, this timer can fire before the release. No gate stops a packet socket. */
        if (!grip_allows(a->service, a->service->hold.epoch, 0))
                return;
        if (is_too_early(a)) {
                loop_timer_start(&a->announce, USEC_PER_MSEC);
                return;
        }
        r = announcer_send(a->service->executor->announcer, &a->vip);
        if (r < 0) {
                log_debug("cannot announce %s now: %s", slot_print(a, text), strerror(-r));
                loop_timer_start(&a->announce, ANNOUNCE_RETRY);
                return;
        }
        transit_arrive(a);
        a->n_announced++;
        loop_timer_start(&a->announce, announce_wait(a->n_announced, &a->vip.address));
}

void slot_announce_anew(struct address_slot *a)
{
        a->n_announced = 0;
        announce(a);
        conflicts_look_soon(a->service->executor);
}

static void on_announce(void *userdata)
{
        struct address_slot *a = userdata;

        if (a->service->addresses.wanted)
                announce(a);
}

/* One address. */

void slot_note_link(struct address_slot *a, const struct link_state *link)
{
        a->ifindex = link->ifindex;
        a->was_running = link->running;
        a->mac_len = link->mac_len;
        memcpy(a->mac, link->mac, sizeof(a->mac));
}

int slot_choose_interface(struct address_slot *a)
{
        int r = 0;

        if (a->finds_interface)
                r = netlink_interface_for(slot_netlink(a), &a->vip.address, a->vip.interface);
        return r == -ENETUNREACH && a->vip.interface[0] != '\0' && addresses_are_served(a->service)
                       ? 0
                       : r;
}

/* An extended hold has begun, or has been taken back. */
static bool has_hold_jumped(const struct address_slot *a)
{
        struct instant close_by = a->service->hold.close_by;

        return instant_until(close_by, a->ends_at) > LEASE_RESPITE / 2 ||
               instant_until(a->ends_at, close_by) > USEC_PER_SEC;
}

int slot_renew(struct address_slot *a)
{
        uint32_t lifetime = slot_lifetime(a->service);
        struct instant now = clock_now();
        int r;

        if (!instant_reached(a->renew_at, now) && !has_hold_jumped(a))
                return 0;
        r = netlink_vip_renew(slot_netlink(a), &a->vip, a->ifindex, lifetime);
        if (r == 0 && a->has_route)
                r = netlink_route_set(slot_netlink(a), &a->vip, a->prefix, lifetime);
        if (r < 0)
                return r;
        a->renew_at = instant_after(now, lifetime * USEC_PER_SEC / RENEWALS_IN_LIFETIME);
        a->ends_at = instant_after(now, lifetime * USEC_PER_SEC);
        return 0;
}

bool slot_has_run_out(const struct address_slot *a)
{
        return instant_reached(a->ends_at, instant_after(clock_now(), KERNEL_HASTE));
}

static bool has_gone(struct address_slot *a)
{
        struct vip_state state;

        return netlink_vip_get(slot_netlink(a), &a->vip, &state) == 0 && !state.present &&
               !state.foreign;
}

int slot_connect(struct address_slot *a)
{
        bool is_connected = true;
        int r;

        if (a->prefix >= a->vip.prefix_len || !a->has_neighbours) {
                a->has_route = false;
                return 0;
        }
        r = netlink_address_is_connected(slot_netlink(a), a->vip.interface, &a->vip.address,
                                         &is_connected);
        if (r < 0)
                return r;
        if (!is_connected)
                r = netlink_route_set(slot_netlink(a), &a->vip, a->prefix,
                                      slot_lifetime(a->service));
        else if (a->has_route)
                r = netlink_route_remove(slot_netlink(a), &a->vip, a->prefix);
        a->has_route = !is_connected;
        /* A flush can remove the route's source meanwhile. Its event restores address and route. */
        return r < 0 && has_gone(a) ? 0 : r;
}

int slot_put(struct address_slot *a)
{
        uint32_t lifetime = slot_lifetime(a->service);
        struct vip_state state;
        struct link_state link;
        int r;

        TRY(slot_choose_interface(a));
        if (!a->is_here)
                transit_expect(a);
        r = a->is_ours ? netlink_vip_take(slot_netlink(a), &a->vip, lifetime)
                       : netlink_vip_set(slot_netlink(a), &a->vip, lifetime);
        /* Ours may be at another interface, or with the prefix that an earlier version gave it. */
        if (r == -EEXIST && netlink_vip_remove(slot_netlink(a), &a->vip) == 0)
                r = netlink_vip_set(slot_netlink(a), &a->vip, lifetime);
        if (r < 0)
                return r;
        TRY(netlink_vip_get(slot_netlink(a), &a->vip, &state));
        if (!state.present)
                return -EAGAIN;
        if (state.found.tentative || state.found.duplicate)
                return -EADDRNOTAVAIL;
        a->is_here = a->is_ours = true;
        a->renew_at = INSTANT_NEVER;
        a->local_by = instant_after(clock_now(), LOCAL_WAIT_MAX);
        a->ends_at = instant_after(clock_now(), lifetime * USEC_PER_SEC);
        if (netlink_link_get(slot_netlink(a), a->vip.interface, &link) == 0)
                slot_note_link(a, &link);
        return 0;
}

int slot_remove(struct address_slot *a)
{
        int r;

        loop_timer_stop(&a->announce);
        if (a->is_here)
                transit_leave(a);
        if (a->has_route && a->vip.interface[0] != '\0' && a->prefix < a->vip.prefix_len)
                /* on failure, the route ends by itself */
                (void)netlink_route_remove(slot_netlink(a), &a->vip, a->prefix);
        r = a->is_ours ? netlink_vip_remove_all(slot_netlink(a), &a->vip)
                       : netlink_vip_remove(slot_netlink(a), &a->vip);
        if (r == 0)
                a->is_here = a->is_ours = a->has_route = false;
        return r;
}

void slot_describe_failure(const struct address_slot *a, const char *what, int r, char *ret,
                           size_t size)
{
        char text[ADDRESS_SIZE];
        const char *why = strerror(-r);

        if (r == -EEXIST)
                why = "it was added to this machine outside failoverd";
        if (r == -EAGAIN)
                why = "another program is removing it at the same time";
        if (r == -EADDRNOTAVAIL)
                why = "the kernel has accepted it, but it is not usable";
        if (r == -ENETUNREACH)
                why = "no interface of this machine is on its network; set \"interface\" in the vip block";
        if (r == -ENODEV)
                why = "unknown interface";
        /* May be cut. */
        (void)snprintf(ret, size, "cannot %s %s%s%s: %s", what, slot_print(a, text),
                       a->vip.interface[0] ? " at " : "", a->vip.interface, why);
}

static void on_retry(void *userdata)
{
        struct address_slot *a = userdata;

        a->is_touched = true;
        a->service->addresses.look(a->service);
}

void slot_free(struct address_slot *a)
{
        transit_done(a);
        loop_timer_done(&a->announce);
        loop_timer_done(&a->retry);
        free(a->routings);
        source_routes_done(&a->hook_routes);
        free(a);
}

int slot_new(struct service *s, const struct conf_vip *conf, struct address_slot **ret)
{
        struct address_slot *a;

        if (strlen(conf->interface) >= sizeof(a->vip.interface) ||
            strlen(conf->label) >= sizeof(a->vip.label))
                return -ENAMETOOLONG;
        a = must_alloc(1, sizeof(*a));
        a->service = s;
        a->prefix = conf->prefix;
        a->finds_interface = conf->interface[0] == '\0';
        a->vip.address = conf->address;
        memcpy(a->vip.interface, conf->interface, strlen(conf->interface) + 1);
        memcpy(a->vip.label, conf->label, strlen(conf->label) + 1);
        a->vip.prefix_len = vip_prefix_len_host(&a->vip);
        a->has_route = a->is_touched = true;
        loop_timer_init(&a->announce, s->executor->base, on_announce, a);
        loop_timer_init(&a->retry, s->executor->base, on_retry, a);
        loop_timer_set_priority(&a->announce, PRIORITY_DEADLINE);
        transit_init(a);
        *ret = a;
        return 0;
}

void slot_take_away(struct address_slot *a)
{
        char text[REASON_SIZE];
        int r = slot_remove(a);

        slot_unroute(a);
        if (r < 0) {
                slot_describe_failure(a, "remove", r, text, sizeof(text));
                (void)log_error(0, "%s: %s; the kernel will remove it when the lease expires",
                                a->service->conf->name, text);
        }
}
