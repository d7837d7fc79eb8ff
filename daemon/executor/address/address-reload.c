/*
 * Another configuration for the addresses of a service: what is new is put in place first, what is the same is not
 * touched, and the others are taken away when all agree.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "daemon/executor/address/address-slot.h"
#include "daemon/executor/address/address.h"
#include "daemon/executor/internal.h"

/* Some addresses: those of before, or those to come. */
struct slots {
        struct address_slot *const *list;
        size_t n;
};

static bool is_in(const struct slots *slots, const struct address_slot *a)
{
        for (size_t i = 0; i < slots->n; i++) {
                if (slots->list[i] == a)
                        return true;
        }
        return false;
}

static bool has_address(const struct slots *slots, const struct address *address)
{
        for (size_t i = 0; i < slots->n; i++) {
                if (address_equal(&slots->list[i]->vip.address, address))
                        return true;
        }
        return false;
}

static struct address_slot *find_same(const struct service *s, const struct conf_vip *conf)
{
        for (size_t i = 0; i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];

                if (address_equal(&a->vip.address, &conf->address) && a->prefix == conf->prefix &&
                    a->finds_interface == (conf->interface[0] == '\0') &&
                    (a->finds_interface || strcmp(a->vip.interface, conf->interface) == 0) &&
                    strcmp(a->vip.label, conf->label) == 0)
                        return a;
        }
        return NULL;
}

/* The same address at another interface, or with another label or prefix: the old one goes first. */
static int put_in_place_of(struct address_slot *a)
{
        const struct service *s = a->service;

        for (size_t i = 0; i < s->addresses.n; i++) {
                if (address_equal(&s->addresses.list[i]->vip.address, &a->vip.address))
                        slot_take_away(s->addresses.list[i]);
        }
        return slot_put(a);
}

static int add_next(struct service *s, const struct conf_vip *conf, char *ret_error, size_t size)
{
        struct address_slot *a = find_same(s, conf);
        int r = 0;

        if (!a) {
                r = slot_new(s, conf, &a);
                if (r < 0) {
                        (void)snprintf(ret_error, size, "cannot prepare an address: %s",
                                       strerror(-r));
                        return r;
                }
                if (addresses_are_served(s))
                        r = put_in_place_of(a);
                if (r < 0)
                        slot_describe_failure(a, "add", r, ret_error, size);
        }
        s->addresses.next[s->addresses.n_next++] = a;
        return r;
}

int addresses_change(struct service *s, const struct conf_service *next, char *ret_error,
                     size_t size)
{
        bool is_same = s->addresses.n == next->n_vips;
        int r = 0;

        s->addresses.n_next = 0;
        for (size_t i = 0; is_same && i < next->n_vips; i++)
                is_same = find_same(s, next->vips[i]) != NULL;
        if (!is_same && s->grip > GRIP_HELD) {
                (void)snprintf(ret_error, size,
                               "service \"%s\" and its addresses are being released: try again",
                               s->conf->name);
                return -EBUSY;
        }
        for (size_t i = 0; r == 0 && i < next->n_vips; i++)
                r = add_next(s, next->vips[i], ret_error, size);
        return r;
}

static void take_next(struct service *s)
{
        struct address_slot *list[CONF_VIPS_MAX];
        struct slots before = { list, s->addresses.n },
                     now = { s->addresses.list, s->addresses.n_next };

        memcpy(list, s->addresses.list, sizeof(list));
        memcpy(s->addresses.list, s->addresses.next, sizeof(list));
        s->addresses.n = s->addresses.n_next;
        for (size_t i = 0; i < before.n; i++) {
                if (is_in(&now, list[i]))
                        continue;
                if (s->addresses.wanted && !has_address(&now, &list[i]->vip.address))
                        slot_take_away(list[i]);
                slot_free(list[i]);
                list[i] = NULL;
        }
        for (size_t i = 0; addresses_are_served(s) && i < now.n; i++) {
                if (!is_in(&before, s->addresses.list[i]))
                        slot_announce_anew(s->addresses.list[i]);
        }
}

static void drop_next(struct service *s)
{
        const struct slots now = { s->addresses.list, s->addresses.n };

        for (size_t i = 0; i < s->addresses.n_next; i++) {
                struct address_slot *a = s->addresses.next[i];

                if (is_in(&now, a))
                        continue;
                if (addresses_are_served(s))
                        slot_take_away(a);
                slot_free(a);
        }
}

void addresses_change_end(struct service *s, bool is_taken)
{
        if (is_taken)
                take_next(s);
        else
                drop_next(s);
        s->addresses.n_next = 0;
        if (addresses_are_served(s))
                addresses_refresh(s);
        else
                addresses_look(s);
}
