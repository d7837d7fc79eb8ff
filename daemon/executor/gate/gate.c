/*
 * The gate of one service. It exists from the first hold until the release, and each hold keeps it
 * open. A standby that has diverged gets a closed one. Events only note what is wanted, and
 * service_gate_update() carries that out.
 */
#include "daemon/executor/gate/gate.h"

#include <errno.h>

#include "daemon/base/journal.h"
#include "daemon/executor/internal.h"
#include "election/base/chain.h"

/* A timeout is relative, so it is set again if we were held up for longer on the way. */
#define STALL_MAX (5 * USEC_PER_MSEC)
#define STALL_TRIES 3

/* A transaction that fails blocks for some 20 ms. */
#define RETRY_PAUSE USEC_PER_SEC

/* A load balancer can have so many connections that resetting all at once would cost other leases. */
enum { RESETS_PER_TURN = 256 };

static struct netlink_filter *filter_of(const struct service *s)
{
        return s->executor->gates.filter;
}

static bool is_enabled(const struct service *s)
{
        return s->conf->gate == CONF_GATE_ON && s->executor->gates.is_available;
}

/* Changing the kernel. */

/* The next update sets the usual rules again, and corrects the timeout. */
static int stop_vips(struct service *s)
{
        struct service_gate *g = &s->gate;
        struct netlink_gate rules = g->rules;
        int r;

        if (!g->is_damaged && (rules.stops_vips || g->open_until.usec == INSTANT_NEVER.usec))
                return 0;
        rules.stops_vips = true;
        r = netlink_gate_set(filter_of(s), &rules, instant_until(g->open_until, clock_now()));
        if (r == 0)
                g->rules = rules;
        return r;
}

/* G5: a virtual IP that is gone comes back for the reset, but only where the gate stops it. */
static int reset_found(struct service *s, size_t n_max)
{
        struct service_gate *g = &s->gate;

        if (g->clients.vips.n > 0 && stop_vips(s) == 0)
                addresses_lend(s, &g->clients.vips);
        return netlink_reset_clients(filter_of(s), &g->clients, n_max);
}

/* Every reset goes through here. What is beyond @n_max stays in the list of clients. */
static int pay_reset(struct service *s, size_t n_max)
{
        struct service_gate *g = &s->gate;
        int r = 0, r_loan;

        if (s->addresses.wanted) /* they are back */
                g->owed &= ~(unsigned)GATE_SCOPE_PORTS_AT_VIPS;
        if (g->clients.n == 0)
                r = netlink_gate_find_clients(filter_of(s), &g->rules, g->owed, &g->clients);
        if (r == 0)
                r = reset_found(s, n_max);
        r_loan = addresses_end_loan(s);
        if (r < 0 || g->clients.n == 0)
                gate_clients_done(&g->clients);
        /* G4: this one must not stop the renewals, and the release finds its clients again. */
        if (r < 0 && g->owed != GATE_SCOPE_PORTS_AT_VIPS)
                return r;
        if (g->clients.n == 0)
                g->owed = 0;
        return r_loan;
}

static int take_down(struct service *s)
{
        struct service_gate *g = &s->gate;
        int r = g->is_present ? netlink_gate_remove(filter_of(s), g->rules.name) : 0;

        g->is_present = r < 0;
        return r;
}

static bool has_rules(const struct service_gate *g, const struct netlink_gate *rules)
{
        return g->is_present && !g->is_damaged && netlink_gate_equal(&g->rules, rules);
}

/* A gate that has gone or closed may be set anew: the hold shows that nobody else was master (S3). */
static int put(struct service *s, const struct netlink_gate *rules, usec_t open_for)
{
        struct service_gate *g = &s->gate;
        int r = -ENOENT;

        if (open_for > 0 && has_rules(g, rules))
                r = netlink_gate_renew(filter_of(s), rules, open_for);
        if (r < 0)
                r = netlink_gate_set(filter_of(s), rules, open_for);
        if (r < 0)
                return r;
        g->is_present = true;
        g->is_damaged = false;
        g->rules = *rules;
        g->open_until = open_for > 0 ? g->closes_at : INSTANT_NEVER;
        return 0;
}

static int keep_open(struct service *s, const struct netlink_gate *rules)
{
        struct service_gate *g = &s->gate;
        struct instant began;
        unsigned n = 0;
        int r;

        if (has_rules(g, rules) && g->open_until.usec == g->closes_at.usec)
                return 0;
        do {
                began = clock_now();
                r = put(s, rules, instant_until(g->closes_at, began));
        } while (r == 0 && instant_until(clock_now(), began) > STALL_MAX && ++n < STALL_TRIES);
        /* G4: a gate that cannot be renewed would close on a master with a valid lease. */
        if (r < 0)
                (void)take_down(s); /* the first error is the one to report */
        return r;
}

/* Normally the kernel has closed it already, but its timeout does not count a suspend. */
static int keep_closed(struct service *s, const struct netlink_gate *rules)
{
        struct service_gate *g = &s->gate;
        int r;

        if (has_rules(g, rules) && g->open_until.usec == INSTANT_NEVER.usec)
                return 0;
        r = put(s, rules, 0);
        if (r < 0 || g->keeps_connections)
                return r;
        log_event(&(struct log_fields){ .service = s->conf->name, .epoch = s->hold.epoch },
                  "the gate is closed: clients are cut off until %s",
                  g->is_held ? "the release is verified" : "the diverged database has rejoined");
        g->owed |= GATE_SCOPE_PORTS; /* so that they do not wait */
        return pay_reset(s, SIZE_MAX);
}

static int carry_out(struct service *s)
{
        struct service_gate *g = &s->gate;
        bool is_over = instant_reached(g->closes_at, clock_now());
        struct netlink_gate rules;
        int r = pay_reset(s, g->is_held ? SIZE_MAX : RESETS_PER_TURN); /* a new hold cannot wait */

        if (r < 0)
                return r;
        if (g->clients.n > 0) {
                gates_update_later(s->executor);
                return 0;
        }
        if (!gate_rules_make(s, &rules))
                return take_down(s);
        if (!g->is_held)
                return is_enabled(s) ? keep_closed(s, &rules) : take_down(s);
        /* Not even a reload opens a closed gate. */
        if (is_over && (is_enabled(s) || g->is_present))
                return keep_closed(s, &rules);
        return is_enabled(s) ? keep_open(s, &rules) : take_down(s);
}

/* Telling people. */

static enum gate_state state_of(const struct service *s)
{
        const struct gates *all = &s->executor->gates;

        if (s->gate.error < 0 || all->sweep_error < 0)
                return GATE_FAILING;
        if (!conf_service_can_be_gated(s->conf))
                return GATE_UNKNOWN;
        if (s->conf->gate == CONF_GATE_OFF)
                return GATE_OFF;
        return all->is_available ? GATE_ON : GATE_UNAVAILABLE;
}

void service_gate_report(struct service *s)
{
        executor_tell_engine(s->executor,
                             json_pack("{s:s, s:s, s:s}", "type", "gate", "service", s->conf->name,
                                       "state", gate_state_name(s->gate.state)));
}

static void note_result(struct service *s, int r)
{
        struct service_gate *g = &s->gate;

        if (r < 0 && r != g->error)
                (void)log_error(r, "cannot update the gate of %s in the kernel", s->conf->name);
        if (r == 0 && g->error < 0)
                log_info("the gate of %s works again", s->conf->name);
        g->error = r;
        g->retry_at = r < 0 ? instant_after(clock_now(), RETRY_PAUSE) : INSTANT_NEVER;
}

void service_gate_update(struct service *s)
{
        struct service_gate *g = &s->gate;
        const struct agent *a = service_database(s);

        if ((g->is_held || g->has_diverged) && s->conf->database) {
                g->guards_server |= g->is_held && a->database.may_write;
                gate_rules_take_listeners(s, json_object_get(a->status, "listeners"));
        }
        if (instant_reached(g->retry_at, clock_now()))
                note_result(s, carry_out(s));
        if (g->state != state_of(s)) {
                g->state = state_of(s);
                service_gate_report(s);
        }
}

/* Events. */

void service_gate_guard_server(struct service *s)
{
        s->gate.guards_server = true;
        service_gate_update(s);
}

void service_gate_note_divergence(struct service *s, bool has_diverged)
{
        s->gate.has_diverged = has_diverged;
        service_gate_update(s);
}

void service_gate_note_removal(struct service *s)
{
        if (!s->gate.is_present || s->gate.rules.n_ports == 0)
                return;
        s->gate.owed |= GATE_SCOPE_PORTS_AT_VIPS;
        gates_update_soon(s->executor);
}

/*
 * The next failoverd may be a version that renews no gate, and an operator may run the server by
 * hand. So the gate goes, provided that the agent is there to meet the deadline.
 */
void service_gate_leave(struct service *s)
{
        struct service_gate *g = &s->gate;
        bool is_covered = grip_allows(s, s->hold.epoch, 0) &&
                          (g->rules.n_ports == 0 || service_database(s)->is_ready);

        if (!g->is_present)
                return;
        if ((g->is_held && !is_covered) || pay_reset(s, SIZE_MAX) < 0 || take_down(s) < 0)
                (void)log_warning(
                        0,
                        "the gate of %s stays in the kernel, and blocks clients after the lease; to use the server without failoverd, run \"failoverd --remove-gates\"",
                        s->conf->name);
}

static void take_hold(struct service *s)
{
        s->gate.is_held = true;
        s->gate.keeps_connections = s->gate.stops_members = false;
        s->gate.closes_at = lease_gate_closes_at(s->hold.ttl, s->hold.demote_at, s->hold.close_by);
}

static void held(struct holding *h)
{
        struct service *s = h->service;

        take_hold(s);
        if (s->gate.is_present)
                s->gate.retry_at = INSTANT_NEVER;
        service_gate_update(s);
}

/*
 * A gate with time left stays open, so that the shutdown can finish its transactions. After a
 * suspension it stays closed, and the clients are reset while the virtual IPs are still here (S4).
 */
static void let_go(struct holding *h, enum let_go how)
{
        (void)how;
        h->service->gate.keeps_connections = false;
        service_gate_update(h->service);
}

/*
 * G3: the sockets go before the gate. Other programs' connections at the virtual IPs have been spared
 * until now, because they continue if a switchover is undone.
 */
static void released(struct holding *h)
{
        struct service_gate *g = &h->service->gate;

        g->is_held = g->guards_server = false;
        g->keeps_connections = g->stops_members = false;
        g->n_listeners = 0;
        /* A database's clients are reset before its release is reported. After an error, they stay owed. */
        if (g->is_present && g->rules.n_ports > 0) {
                g->owed |= GATE_SCOPE_PORTS;
                (void)pay_reset(h->service, SIZE_MAX);
        }
        if (g->is_present)
                g->owed |= GATE_SCOPE_VIPS;
        g->retry_at = INSTANT_NEVER;
        /* The addresses of other services may have the same deadline. */
        if (g->rules.n_ports == 0 && (g->owed & GATE_SCOPE_VIPS))
                gates_update_soon(h->service->executor);
        else
                service_gate_update(h->service);
}

/* The clients keep their connections. */
static void abandon(struct holding *h)
{
        struct service_gate *g = &h->service->gate;

        g->is_held = g->guards_server = false;
        g->keeps_connections = g->stops_members = false;
        g->n_listeners = 0;
        service_gate_update(h->service);
}

bool service_gate_is_closed(const struct service *s)
{
        const struct service_gate *g = &s->gate;

        return g->is_present && g->error == 0 && g->open_until.usec == INSTANT_NEVER.usec;
}

static bool can_suspend(const struct holding *h)
{
        const struct service *s = h->service;

        return is_enabled(s) && s->gate.is_present && s->gate.error == 0 &&
               (!s->conf->database || s->gate.rules.n_ports > 0);
}

/* Members pass at first, so that the standbys get all that was acknowledged. */
static void suspend(struct holding *h)
{
        struct service *s = h->service;

        s->gate.closes_at = INSTANT_NEVER;
        s->gate.keeps_connections = true;
        s->gate.stops_members = s->grip == GRIP_SUSPENDED;
        service_gate_update(s);
}

static bool is_suspended(const struct holding *h)
{
        return service_gate_is_closed(h->service);
}

static int save(const struct holding *h, json_t *file)
{
        if (!h->service->gate.guards_server)
                return 0;
        if (h->service->grip == GRIP_SUSPENDED &&
            json_object_set_new(file, "gate_stops_members", json_true()) < 0)
                return -1;
        return json_object_set_new(file, "gate_listeners", gate_rules_listeners(h->service));
}

static void load(struct holding *h, const json_t *file)
{
        const json_t *listeners = json_object_get(file, "gate_listeners");
        struct service *s = h->service;

        take_hold(s);
        s->gate.guards_server = listeners != NULL;
        gate_rules_take_listeners(s, listeners);
        /* S4: the members' sockets hold answers too, so they are reset with the others. */
        s->gate.stops_members = message_is_true(file, "gate_stops_members");
        if (s->gate.stops_members)
                s->gate.closes_at = INSTANT_NEVER;
}

/* A closed gate proves no release, because some clients pass it. */
static const struct holding_kind gate_holding = {
        .held = held,
        .let_go = let_go,
        .released = released,
        .abandon = abandon,
        .can_suspend = can_suspend,
        .suspend = suspend,
        .is_suspended = is_suspended,
        .save = save,
        .load = load,
};

void service_gate_new(struct service *s)
{
        holding_add(s, &gate_holding, &s->gate.holding);
}
