/* The gates as a whole. The ruleset is shared, so it is compared with the holds after each change. */
#include "daemon/executor/gate/gates.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "election/base/try.h"

/*
 * Containers on one host share the boot id. A table that names another member and our run_dir is from
 * a copied ruleset, because no other failoverd here can use that directory.
 */
static bool concerns_us(const char *name, void *userdata)
{
        const struct executor *x = userdata;
        char prefix[GATE_PREFIX_SIZE];

        for (size_t i = 0; i < x->conf->cluster.n_members; i++) {
                gate_name_prefix(x->conf, x->conf->cluster.members[i]->name, x->boot_id, prefix);
                if (gate_name_concerns(name, prefix))
                        return true;
        }
        return false;
}

static bool is_left_over(const char *name, void *userdata)
{
        const struct executor *x = userdata;

        for (size_t i = 0; i < x->n_services; i++) {
                const struct service_gate *g = &x->services[i].gate;

                if (g->is_present && strcmp(name, g->rules.name) == 0)
                        return false;
        }
        return concerns_us(name, userdata);
}

static void sweep(struct executor *x)
{
        struct gates *all = &x->gates;
        int r = all->filter ? netlink_gates_sweep(all->filter, is_left_over, x) : 0;

        if (r > 0)
                log_info("removed %d gate%s left over from a previous run or a saved ruleset", r,
                         r == 1 ? "" : "s");
        if (r > 0 || !all->is_available)
                r = 0;
        if (r < 0 && r != all->sweep_error)
                (void)log_error(r, "cannot remove leftover gates from the kernel");
        all->sweep_error = r;
}

static void update_all(struct executor *x)
{
        for (size_t i = 0; i < x->n_services; i++)
                service_gate_update(&x->services[i]);
}

static void on_turn(void *userdata)
{
        update_all(userdata);
}

void gates_update_soon(struct executor *x)
{
        if (x->gates.turn.event)
                loop_timer_trigger(&x->gates.turn);
}

/* A timer, because an event that activates itself would keep the loop from reading anything. */
void gates_update_later(struct executor *x)
{
        if (x->gates.turn.event)
                loop_timer_start(&x->gates.turn, 0);
}

static void on_changed(evutil_socket_t fd, short what, void *userdata)
{
        struct executor *x = userdata;
        bool has_gate = false;

        (void)fd;
        (void)what;
        if (!netlink_filter_has_changed(x->gates.filter, concerns_us, x))
                return;
        for (size_t i = 0; i < x->n_services; i++) {
                struct service_gate *g = &x->services[i].gate;

                g->is_damaged = g->is_present;
                has_gate |= g->is_present;
        }
        gates_begin(x);
        if (has_gate)
                (void)log_warning(0,
                                  "somebody has changed the nftables ruleset: restoring the gates");
}

static int watch(struct executor *x)
{
        struct gates *all = &x->gates;
        int fd;

        TRY(netlink_filter_new(&all->filter));
        fd = netlink_filter_watch(all->filter);
        if (fd < 0)
                return fd;
        all->changed = event_new(x->base, fd, EV_READ | EV_PERSIST, on_changed, x);
        loop_timer_init(&all->turn, x->base, on_turn, x);
        return event_add(all->changed, NULL) == 0 ? 0 : -ENOMEM;
}

static void disconnect(struct gates *all)
{
        if (all->changed)
                event_free(TAKE_PTR(all->changed));
        loop_timer_done(&all->turn);
        netlink_filter_free(TAKE_PTR(all->filter));
}

static bool is_any_wanted(const struct executor *x)
{
        for (size_t i = 0; i < x->n_services; i++)
                if (x->services[i].conf->gate == CONF_GATE_ON &&
                    conf_service_can_be_gated(x->services[i].conf))
                        return true;
        return false;
}

/* The ruleset is watched even if no gate is wanted: a saved one can still have a gate. */
static void connect_to_kernel(struct executor *x)
{
        struct gates *all = &x->gates;
        int r = all->filter ? 0 : watch(x);

        if (r < 0)
                disconnect(all);
        if (all->is_available || !is_any_wanted(x))
                return;
        if (r == 0)
                r = netlink_filter_probe(all->filter);
        all->is_available = r == 0;
        if (r < 0)
                log_event(&(struct log_fields){ .priority = LOG_NOTICE },
                          "running without the gate, which this kernel does not allow: %s",
                          strerror(-r));
}

void gates_open(struct executor *x)
{
        gate_name_prefix(x->conf, x->conf->node.name, x->boot_id, x->gates.prefix);
        connect_to_kernel(x);
}

void gates_begin(struct executor *x)
{
        update_all(x);
        sweep(x);
}

void gates_configure(struct executor *x)
{
        connect_to_kernel(x);
        gates_begin(x);
}

void gates_check(struct executor *x)
{
        if (x->gates.sweep_error < 0)
                sweep(x);
        update_all(x);
}

void gates_close(struct executor *x)
{
        for (size_t i = 0; x->is_stopping && i < x->n_services; i++)
                service_gate_leave(&x->services[i]);
        for (size_t i = 0; i < x->n_services; i++)
                gate_clients_done(&x->services[i].gate.clients);
        disconnect(&x->gates);
}

static bool is_any_gate(const char *name, void *userdata)
{
        (void)userdata;
        return gate_name_is_valid(name);
}

static bool note_gate(const char *name, void *userdata)
{
        *(bool *)userdata |= gate_name_is_valid(name);
        return false; /* so the sweep removes nothing */
}

bool gates_exist(void)
{
        _cleanup_(netlink_filter_freep) struct netlink_filter *filter = NULL;
        bool found = false;

        if (netlink_filter_new(&filter) == 0)
                (void)netlink_gates_sweep(filter, note_gate, &found); /* see the prototype */
        return found;
}

int gates_remove_all(void)
{
        _cleanup_(netlink_filter_freep) struct netlink_filter *filter = NULL;
        int r = netlink_filter_new(&filter);

        if (r == 0)
                r = netlink_gates_sweep(filter, is_any_gate, NULL);
        if (r == -EPROTONOSUPPORT) /* a kernel without netfilter has none */
                r = 0;
        if (r < 0) {
                (void)log_error(r, "cannot remove the gates%s",
                                r == -EPERM ? " (run this as root)" : "");
                return EXIT_FAILURE;
        }
        printf("Removed %d gate%s.\n", r, r == 1 ? "" : "s");
        return EXIT_SUCCESS;
}
