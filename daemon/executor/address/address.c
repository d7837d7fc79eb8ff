/*
 * The addresses of the services: in place for as long as the lease lasts and put back when somebody else takes them
 * away, removed and read back. What speaks against them is told to the engine, which gives the service away, or does
 * not take it.
 */
#include "daemon/executor/address/address.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/address/address-slot.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/internal.h"
#include "election/base/words.h"
#include "system/files.h"

void addresses_report(struct service *s)
{
        executor_tell_engine(s->executor, json_pack("{s:s, s:s, s:b, s:s}", "type", "addresses", "service",
                                                    s->conf->name, "present", (int)s->addresses.present,
                                                    "problem", s->addresses.problem));
}

static void log_problem(const struct service *s)
{
        const char *name = s->conf->name;
        bool served = addresses_are_served(s);

        if (s->addresses.problem[0] && s->addresses.present)
                (void)log_warning(0, "%s is reachable here, but: %s", name, s->addresses.problem);
        else if (s->addresses.problem[0])
                (void)log_warning(0, "%s %s: %s", name, served ? "is unreachable here" : "cannot be taken over here",
                                  s->addresses.problem);
        else
                log_info("%s: its addresses are %s", name, served ? "in place" : "no longer blocked");
}

static void tell(struct service *s, bool present, const char *problem)
{
        bool is_new = strcmp(problem, s->addresses.problem) != 0;

        if (s->addresses.present == present && !is_new)
                return;
        s->addresses.present = present;
        if (is_new) {
                (void)snprintf(s->addresses.problem, sizeof(s->addresses.problem), "%s", problem); /* as long as ours */
                log_problem(s);
        }
        addresses_report(s);
}

static void remember(struct service *s)
{
        if (s->grip == GRIP_HELD)
                hold_file_write(s);
}

/* It cannot be here now; the next try comes when the reason has had time to change. */
static void fail(struct address_slot *a, const char *why)
{
        slot_object(a, a->problem, "%s", why);
        setback_note(a, a->problem);
}

static void put_back(struct address_slot *a)
{
        bool was_removed = a->is_removed;
        char text[REASON_SIZE];
        int r;

        a->is_removed = false;
        if (setback_is_on(a)) {
                memcpy(a->problem, a->setback, sizeof(a->problem));
                return;
        }
        if (was_removed && !setback_allows_restore(a)) {
                fail(a, "another program keeps removing it");
                if (a->n_setbacks == 1)
                        log_event(&(struct log_fields){ .priority = LOG_ALERT,
                                                        .service = a->service->conf->name,
                                                        .epoch = a->service->hold.epoch },
                                  "another program has removed %s from %s %u times within a minute: restoring it with "
                                  "increasing delays",
                                  slot_print(a, text), a->vip.interface, (unsigned)RESTORES_MAX);
                return;
        }
        r = slot_put(a);
        if (r == -EAGAIN) {
                removal_note(a);
                return;
        }
        if (r < 0) {
                slot_describe_failure(a, "set", r, text, sizeof(text));
                fail(a, text);
                return;
        }
        a->lacks_hook_routes = true;
        if (was_removed)
                (void)log_warning(0, "another program removed %s of %s from %s: restored", slot_print(a, text),
                                  a->service->conf->name, a->vip.interface);
        slot_announce_anew(a);
}

/*
 * Somebody has changed it, or added it again: it would outlive the lease if all of failoverd died. Clients reach it
 * meanwhile, so that there is no need to insist on it for ever: what is left goes when it is let go of.
 */
static void take_back(struct address_slot *a)
{
        char text[ADDRESS_SIZE];
        int r;

        if (!setback_allows_restore(a))
                return;
        r = slot_put(a);
        (void)log_warning(r, "another program has also added %s of %s: %s", slot_print(a, text), a->service->conf->name,
                          r < 0 ? "failoverd cannot take control of it again"
                                : "failoverd has taken control of it again");
        if (r == 0)
                slot_announce_anew(a);
}

bool addresses_are_inherited(const struct service *s)
{
        char path[2 * CONF_VALUE_MAX];

        words_print(path, sizeof(path), "%s/%s" CONF_INHERITS_SUFFIX, s->executor->conf->node.run_dir, s->conf->name);
        return file_exists(path);
}

static void inherit(struct address_slot *a)
{
        char text[ADDRESS_SIZE];

        if (slot_put(a) == 0) /* or else take_back() tries again, and says why it fails */
                log_info("has taken over %s of %s in place", slot_print(a, text), a->service->conf->name);
}

static void look(struct address_slot *a, usec_t budget)
{
        struct service *s = a->service;
        bool served = addresses_are_served(s), was_here = a->is_here, fits, returns = false, is_inherited;
        struct vip_state state = { .present = was_here };
        int r = 0;

        a->is_touched = false;
        a->problem[0] = '\0';
        fits = slot_fits(a, a->problem);
        (void)netlink_vip_get(slot_netlink(a), &a->vip, &state); /* if nobody knows, it is as it was */
        is_inherited = state.foreign && !a->is_ours && addresses_are_inherited(s);
        a->is_ours |= served && (state.present || is_inherited);
        a->is_here = state.present || (a->is_ours && state.foreign);
        a->is_foreign = state.foreign && !a->is_here;
        if (!served || a->is_here)
                a->is_removed = false;
        else if (was_here && !slot_has_run_out(a))
                removal_note(a);
        if (a->is_foreign && !is_inherited) {
                slot_object(a, a->problem, "it was added to this machine outside failoverd and must be removed");
        } else if (served && fits && (!a->is_here || state.foreign) && grip_allows(s, s->hold.epoch, budget)) {
                if (is_inherited)
                        inherit(a);
                else if (a->is_here)
                        take_back(a);
                else if (!removal_is_on(a))
                        put_back(a);
                returns = a->is_removed;
        } else if (!served && fits && setback_is_on(a)) {
                memcpy(a->problem, a->setback, sizeof(a->problem));
        }
        if (served && a->is_here)
                r = slot_connect(a);
        if (r < 0 && fits) { /* without a link there is none, and one comes with the link */
                slot_object(a, a->problem, "no route to its network: %s", strerror(-r));
                fits = false;
        }
        /* Clients reach it without these, and the next master would fail at the same ones: that is no reason to move. */
        if (served && a->is_here) {
                slot_route(a);
                slot_restore_hook_routes(a);
        }
        if (a->problem[0])
                slot_look_later(a);
        a->is_reached = served && fits && (a->is_here || a->is_foreign || returns);
}

/*
 * So much of the lease as @budget says must be left for one to be set: when the kernel itself takes it at the end of its
 * lifetime, that is as it should be.
 */
static void look_at_all(struct service *s, usec_t budget)
{
        bool present = s->addresses.n > 0;
        const char *problem = "";

        for (size_t i = 0; i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];

                if (a->is_touched)
                        look(a, budget);
                present &= a->is_reached;
                if (!problem[0])
                        problem = a->problem;
        }
        tell(s, present, problem);
}

/* An address lives for at least a second in the kernel. A short lease seldom or never has that much left. */
static usec_t budget_for_lifetime(const struct service *s)
{
        return s->conf->ttl < 2 * USEC_PER_SEC ? ADDRESS_BUDGET : USEC_PER_SEC;
}

void addresses_look(struct service *s)
{
        look_at_all(s, budget_for_lifetime(s));
}

int addresses_add(struct service *s, char *ret_error, size_t size)
{
        s->addresses.wanted = true; /* from the first one on they must be taken away again */
        elastic_want(s, true);
        for (size_t i = 0; i < s->addresses.n; i++)
                s->addresses.list[i]->is_touched = true;
        look_at_all(s, ADDRESS_BUDGET);
        remember(s);
        if (s->addresses.n == 0 || (s->addresses.present && !s->addresses.problem[0]))
                return 0;
        (void)snprintf(ret_error, size, "%s", /* may be cut */
                       s->addresses.problem[0] ? s->addresses.problem
                                               : "the lease expires too soon to add a virtual IP");
        return -EADDRNOTAVAIL;
}

int addresses_remove(struct service *s, char *ret_error, size_t size)
{
        int r, result = 0;

        elastic_want(s, false);
        for (size_t i = 0; i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];

                r = slot_remove(a);
                if (r < 0) {
                        slot_describe_failure(a, "remove", r, ret_error, size);
                        result = r;
                }
                /* Whether it could come back is looked at when there is time for it. */
                a->is_reached = false;
                source_routes_done(&a->hook_routes);
                loop_timer_trigger(&a->retry);
        }
        for (size_t i = 0; i < s->addresses.n; i++) /* only the addresses have a deadline */
                slot_unroute(s->addresses.list[i]);
        if (result == 0) {
                s->addresses.wanted = false;
                service_gate_note_removal(s);
                remember(s);
                tell(s, false, s->addresses.problem);
        }
        return result;
}

bool addresses_is_foreign(const struct service *s, const struct address *address)
{
        for (size_t i = 0; i < s->addresses.n; i++)
                if (address_equal(&s->addresses.list[i]->vip.address, address))
                        return s->addresses.list[i]->is_foreign;
        return false;
}

void addresses_refresh(struct service *s)
{
        if (!s->addresses.wanted)
                return;
        for (size_t i = 0; i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];

                /* One that had gone, and for which too little time was left, comes back. */
                if (!a->is_here || slot_renew(a) < 0 || slot_route_is_due(a))
                        a->is_touched = true;
        }
        addresses_look(s);
        if (!s->addresses.has_saved_hook_routes)
                addresses_save_hook_routes(s);
}

void addresses_check(struct service *s)
{
        if (grip_allows(s, s->hold.epoch, budget_for_lifetime(s)))
                addresses_refresh(s);
}

/* What others do to them. */

static void link_changed(struct address_slot *a, const struct link_state *link)
{
        bool came_up = link->running && !a->was_running;
        bool moved = link->mac_len != a->mac_len || memcmp(link->mac, a->mac, link->mac_len) != 0;

        slot_note_link(a, link);
        if ((came_up || moved) && a->is_here && addresses_are_served(a->service))
                slot_announce_anew(a);
}

/*
 * An address that has the network of @a, or is the same as ours; or any other one at its interface, which is also how
 * IPv6 is seen to be switched on.
 */
static bool is_related(const struct address_slot *a, const struct host_address *have)
{
        return have->tag != VIP_TAG &&
               (have->ifindex == a->ifindex ||
                address_in_prefix(&a->vip.address, &have->address, have->prefix_len));
}

/* A link that was renamed is known by its number only. */
static bool is_of_link(const struct address_slot *a, const struct netlink_event *event)
{
        return event->link.ifindex == a->ifindex || strcmp(a->vip.interface, event->link.interface) == 0;
}

static void address_event(struct address_slot *a, const struct netlink_event *event)
{
        switch (event->type) {
        case NETLINK_ADDRESS_ADDED:
                a->is_touched |= is_related(a, &event->address);
                return;
        case NETLINK_ADDRESS_REMOVED:
                a->is_touched |= is_related(a, &event->address) ||
                                 address_equal(&event->address.address, &a->vip.address);
                return;
        case NETLINK_LINK_CHANGED:
                if (!is_of_link(a, event))
                        return;
                a->is_touched = true;
                if (strcmp(a->vip.interface, event->link.interface) == 0)
                        link_changed(a, &event->link);
                return;
        case NETLINK_LINK_REMOVED:
                a->is_touched |= is_of_link(a, event);
                return;
        case NETLINK_OVERRUN:
                a->is_touched = true;
                return;
        }
}

/* Where the kernel keeps no tag, a renewal would otherwise have us look at every address of its interface. */
static bool is_renewal(const struct executor *x, const struct host_address *have)
{
        for (size_t i = 0; have->tag == 0 && i < x->n_services; i++) {
                for (size_t j = 0; j < x->services[i].addresses.n; j++) {
                        const struct address_slot *a = x->services[i].addresses.list[j];

                        if (a->is_here && netlink_vip_is(x->netlink, &a->vip, a->ifindex, have))
                                return true;
                }
        }
        return have->tag == VIP_TAG;
}

static void on_event(const struct netlink_event *event, void *userdata)
{
        struct executor *x = userdata;

        if (event->type == NETLINK_ADDRESS_ADDED && is_renewal(x, &event->address))
                return;
        for (size_t i = 0; i < x->n_services; i++)
                for (size_t j = 0; j < x->services[i].addresses.n; j++)
                        address_event(x->services[i].addresses.list[j], event);
}

static void on_monitor_readable(evutil_socket_t fd, short what, void *userdata)
{
        struct executor *x = userdata;
        int r;

        (void)fd;
        (void)what;
        r = netlink_monitor_read(x->monitor, on_event, x);
        if (r < 0) {
                (void)log_warning(r, "cannot read address events");
                on_event(&(struct netlink_event){ .type = NETLINK_OVERRUN }, x);
        }
        for (size_t i = 0; i < x->n_services; i++)
                addresses_look(&x->services[i]);
        addresses_tell_strays(x);
}

void addresses_announce_own(struct executor *x)
{
        const struct conf_member *self = conf_member_by_name(x->conf, x->conf->node.name);
        struct vip own = { 0 };

        if (!self)
                return;
        own.address = self->address;
        if (netlink_interface_of(x->netlink, &own.address, own.interface) == 0)
                (void)announcer_send(x->announcer, &own); /* the engine asks again */
}

/* Beginning and end. */

int addresses_open(struct executor *x)
{
        int r;

        r = netlink_new(&x->netlink);
        if (r < 0)
                return log_error(r, "cannot open a netlink socket for addresses");
        r = netlink_monitor_new(&x->monitor);
        if (r < 0)
                return log_error(r, "cannot watch addresses");
        r = announcer_new(x->netlink, &x->announcer);
        if (r < 0)
                return log_error(r, "cannot open a socket for announcements");
        x->monitor_readable = event_new(x->base, netlink_monitor_fd(x->monitor),
                                        EV_READ | EV_PERSIST, on_monitor_readable, x);
        if (event_add(x->monitor_readable, NULL) < 0)
                return log_error(-ENOMEM, "cannot watch addresses");
        return 0;
}

void addresses_close(struct executor *x)
{
        if (x->monitor_readable)
                event_free(x->monitor_readable);
        conflicts_done(&x->conflicts);
        announcer_free(x->announcer);
        netlink_monitor_free(x->monitor);
        netlink_free(x->netlink);
}
