/* The addresses of a service as something that it holds as long as its lease lasts. */
#include "daemon/executor/address/address.h"

#include <errno.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/address/address-slot.h"
#include "daemon/executor/holding.h"
#include "daemon/executor/internal.h"

static void held(struct holding *h)
{
        addresses_refresh(h->service);
}

/* Whatever is left of the time, there is one way to remove an address. */
static void let_go(struct holding *h, enum let_go how)
{
        struct service *s = h->service;
        char error[REASON_SIZE];
        int r;

        if (how == LET_GO_SOFTLY)
                s->addresses.is_foreign_told = false;
        r = addresses_remove(s, error, sizeof(error));
        if (r < 0 && !s->addresses.is_foreign_told)
                (void)log_error(0, "cannot remove an address of %s: %s", s->conf->name, error);
        s->addresses.is_foreign_told = r < 0;
}

/* An address that stays ours after an error lasts until our next start. */
static void abandon(struct holding *h)
{
        struct service *s = h->service;
        char text[ADDRESS_SIZE];

        for (size_t i = 0; s->addresses.wanted && i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];
                int r = netlink_vip_disown(slot_netlink(a), &a->vip,
                                           a->has_route ? a->prefix : a->vip.prefix_len);

                if (r < 0)
                        (void)log_error(r, "cannot make %s an ordinary address",
                                        slot_print(a, text));
                slot_unroute(a);
                a->is_here = a->is_ours = a->has_route = false;
                a->is_touched = true;
        }
        s->addresses.wanted = false;
        addresses_look(s);
}

static bool may_serve(const struct holding *h)
{
        return h->service->addresses.wanted;
}

/* Only from an address that is here can the kernel refuse a database's clients, or reset them. */
static void keep_behind_gate(struct address_slot *a)
{
        if (!a->is_here || slot_renew(a) < 0)
                (void)slot_put(a); /* without it, clients wait instead */
}

/*
 * Connections outlive their address. Without a database it goes, because programs on this machine
 * may take it as a sign that they are to act.
 */
static void suspend(struct holding *h)
{
        struct service *s = h->service;
        bool keeps = s->conf->database && service_gate_is_closed(s);

        for (size_t i = 0; s->addresses.wanted && i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];

                slot_unroute(a);
                if (keeps && !a->is_foreign)
                        keep_behind_gate(a);
                else if (a->is_here)
                        (void)slot_remove(
                                a); /* the gate blocks it, and the next call tries again */
                a->is_touched |= a->is_reached;
        }
        addresses_look(s);
}

/* Whatever fails here only leaves clients waiting. */
static void lend(struct address_slot *a)
{
        char problem[REASON_SIZE];
        struct vip_state state;

        (void)slot_fits(a, problem); /* finds the interface */
        if (netlink_vip_get(slot_netlink(a), &a->vip, &state) < 0 || state.foreign)
                return;
        if (!state.present) {
                a->is_lent = true;
                (void)netlink_vip_set(slot_netlink(a), &a->vip, 1);
        }
        (void)slot_connect(a);
        slot_route(a);
        a->is_touched = true;
}

void addresses_lend(struct service *s, const struct gate_addresses *which)
{
        for (size_t i = 0; i < s->addresses.n; i++)
                if (gate_addresses_have(which, &s->addresses.list[i]->vip.address))
                        lend(s->addresses.list[i]);
}

int addresses_end_loan(struct service *s)
{
        int result = 0;

        for (size_t i = 0; i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];
                int r;

                if (!a->is_lent)
                        continue;
                r = slot_remove(a);
                slot_unroute(a);
                a->is_lent = r < 0 && r != -EEXIST; /* that one is somebody else's */
                if (a->is_lent)
                        result = r;
        }
        return result;
}

void addresses_resume(struct service *s)
{
        char error[REASON_SIZE];

        if (!s->addresses.wanted)
                return;
        (void)addresses_add(s, error,
                            sizeof(error)); /* the engine is told, and it is tried again */
        for (size_t i = 0; i < s->addresses.n; i++)
                if (s->addresses.list[i]->is_here)
                        slot_announce_anew(s->addresses.list[i]);
}

/* Whether they are to be here, and which of them we have set under this hold. */
static int save(const struct holding *h, json_t *file)
{
        const struct service *s = h->service;
        json_t *ours = json_array();
        char text[ADDRESS_SIZE];
        int r = 0;

        for (size_t i = 0; r == 0 && i < s->addresses.n; i++)
                if (s->addresses.list[i]->is_ours)
                        r = json_array_append_new(
                                ours, json_string(slot_print(s->addresses.list[i], text)));
        if (r == 0)
                r = json_object_set_new(file, "addresses", json_boolean(s->addresses.wanted));
        if (r == 0)
                return json_object_set_new(file, "addresses_set", ours);
        json_decref(ours);
        return r;
}

static void load(struct holding *h, const json_t *file)
{
        struct service *s = h->service;
        const json_t *ours = json_object_get(file, "addresses_set"), *name;
        char text[ADDRESS_SIZE];
        size_t at;

        s->addresses.wanted = message_is_true(file, "addresses");
        /* In the file of an older version there are none, and their mark alone says it. */
        for (size_t i = 0; i < s->addresses.n; i++)
                json_array_foreach(ours, at, name)
                        if (json_is_string(name) &&
                            strcmp(json_string_value(name),
                                   slot_print(s->addresses.list[i], text)) == 0)
                                s->addresses.list[i]->is_ours = true;
}

static const struct holding_kind address_holding = {
        .remains = "a virtual IP may still be on this node",
        .held = held,
        .let_go = let_go,
        .may_serve = may_serve,
        .abandon = abandon,
        .suspend = suspend,
        .save = save,
        .load = load,
};

int addresses_new(struct service *s)
{
        int r = 0;

        holding_add(s, &address_holding, &s->addresses.holding);
        s->addresses.look = addresses_look;
        for (size_t i = 0; r == 0 && i < s->conf->n_vips; i++) {
                r = slot_new(s, s->conf->vips[i], &s->addresses.list[i]);
                s->addresses.n += r == 0;
        }
        return r;
}

void addresses_done(struct service *s)
{
        for (size_t i = 0; i < s->addresses.n; i++)
                slot_free(s->addresses.list[i]);
        s->addresses.n = 0;
}
