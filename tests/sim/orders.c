/*
 * With --orders: an operator who gives any order, on any node, at any time. Whatever the members
 * accept must be safe. The operator never lies, so "the master is off" follows a pulled plug.
 * When the faults stop, each mode is ended as the manual says.
 */
#include <inttypes.h>

#include "election/base/words.h"
#include "election/service/keys.h"
#include "tests/sim/sim.h"

#define TIDY_EVERY (2 * USEC_PER_SEC)
/* A node that becomes the master this soon after it has announced a restart takes a respite. */
#define ANNOUNCED_FOR (5 * USEC_PER_SEC)

enum { ORDER_TYPES_MAX = 32 }; /* more than there are, so that a new one is drawn too */

void orders_plan(struct sim_plan *p)
{
        struct random r = { .state = p->seed * 0x9e3779b97f4a7c15u + 6 };

        p->has_orders = p->heal_all = true;
        p->order_every = (50 + random_below(&r, 800)) * USEC_PER_MSEC;
        p->mishap_permille = (unsigned)(random_below(&r, 3) * p->order_every /
                                        (10 * USEC_PER_MSEC));
        /* A removal begins with that pause, and has the longest way back. */
        p->favorite_order = random_below(&r, 2) == 0
                                    ? NODE_ORDER_KEEP_ALONE
                                    : (enum node_order_type)random_below(&r, ORDER_TYPES_MAX);
        p->accepts_loss = random_below(&r, 4) == 0;
        p->fault_every *= 1 + random_below(&r, 3);
        p->fault_weight[FAULT_DISK_ROT] = p->fault_weight[FAULT_DISK_COPY] = 0;
        p->large_permille = 0;
        p->request_every = 2 * USEC_PER_SEC;
        if (p->change_every == 0 && !p->has_etcd)
                p->n_machines = p->n_nodes = p->seed % 2 == 0 || p->n_candidates > 3 ? 5 : 3;
        if (p->sync.mode == SYNC_ASYNC && p->has_address && random_below(&r, 4) == 0)
                p->has_database = p->has_own_agents = false;
}

static struct machine *some_machine(struct sim *s, size_t service)
{
        if (s->accepted_last[service] != NODE_NOBODY && sim_chance(s, 400))
                return sim_machine(s, s->accepted_last[service]);
        return sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_machines));
}

/* The master may or may not learn of an order before this. */
static void mishap_comes(struct sim *s, struct occurrence *o)
{
        static const enum sim_fault faults[] = { FAULT_ISOLATE,        FAULT_LATE_ANSWER,
                                                 FAULT_ENGINE_CRASH,   FAULT_ENGINE_PAUSE,
                                                 FAULT_EXECUTOR_CRASH, FAULT_EXECUTOR_PAUSE };
        node_id master = s->accepted_last[o->service];

        if (!s->faults_stopped && master != NODE_NOBODY)
                fault_strike(s, sim_machine(s, master),
                             faults[sim_between(s, 0, sizeof(faults) / sizeof(faults[0]) - 1)]);
}

void orders_granted(struct sim *s, const struct node_note *note)
{
        struct machine *m = sim_machine(s, note->member);

        if (m->hands[note->service].is_disowned && !s->faults_stopped && sim_chance(s, 200))
                engine_pause(s, m, fault_length(s, 2 * s->plan.ttl));
}

static void give(struct sim *s, struct machine *m, const char *command, struct node_order order)
{
        STORY(s, m, "the operator runs: %s %s%s", command, s->services[order.service].name,
              order.is_dry_run ? " --dry-run" : "");
        client_give(s, m, order);
        if (sim_chance(s, s->plan.mishap_permille))
                sim_plan_at(s, s->now + sim_about(s, s->plan.sync_max), mishap_comes, NULL)
                        ->service = order.service;
}

/* Whichever other node is or was the master. */
static void pull_plugs(struct sim *s, const struct machine *spared, size_t service)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++) {
                struct machine *m = &s->machines[i];

                if (m != spared && (m->hands[service].armed || m->hands[service].is_disowned))
                        machine_crash(s, m, fault_length(s, 3 * s->plan.ttl));
        }
}

/* The second half of "failoverctl remove". */
static void remove_comes(struct sim *s, struct occurrence *o)
{
        if (!s->faults_stopped)
                give(s, o->machine, "remove",
                     (struct node_order){ .type = NODE_ORDER_REMOVE, .service = o->service });
}

static const char *prepare_bootstrap(struct sim *s, struct machine *m, struct node_order *order)
{
        order->bootstrap = FAILOVER_BOOTSTRAP_ADOPT;
        /* What can be upgraded can also be replaced. */
        order->is_dry_run |= s->plan.has_upgrades && !s->plan.accepts_loss;
        if (!s->plan.accepts_loss || sim_chance(s, 500))
                return "bootstrap --adopt";
        if (s->plan.gtids == GTID_NONE && m->hands[order->service].database.exists &&
            sim_chance(s, 700)) {
                order->bootstrap = (enum failover_bootstrap)sim_between(
                        s, FAILOVER_BOOTSTRAP_INITDB, FAILOVER_BOOTSTRAP_FOLLOW_ADOPT);
                return failover_bootstrap_name(order->bootstrap);
        }
        pull_plugs(s, m, order->service);
        order->master_is_off = true;
        return "bootstrap --adopt --master-is-off";
}

/*
 * Completes @order and returns its command, or NULL if there is none to give. The switch has no
 * default, so a new order does not compile until it is listed here.
 */
#pragma GCC diagnostic error "-Wswitch"
static const char *prepare(struct sim *s, struct machine *m, struct node_order *order)
{
        node_id target = (node_id)sim_between(s, 0, s->plan.n_candidates);
        usec_t soon = s->now + sim_between(s, 0, s->plan.ttl);

        switch (order->type) {
        case NODE_ORDER_SWITCHOVER:
                order->target = target;
                order->due = sim_chance(s, 300) ? soon : 0;
                order->is_forced = s->now % 4 == 0; /* a draw would change pinned seeds */
                return order->due != 0 ? "switchover --at" : "switchover";
        case NODE_ORDER_FAILOVER: /* it also vouches for a machine that cannot be fenced */
                order->target = target;
                order->is_dry_run |= !s->plan.accepts_loss || s->plan.pauses_machines;
                return "failover";
        case NODE_ORDER_CANCEL:
                return "cancel";
        case NODE_ORDER_PAUSE:
                return "pause";
        case NODE_ORDER_RESUME:
                return "resume";
        case NODE_ORDER_KEEP_MASTER:
                return "pause --keep-master";
        case NODE_ORDER_KEEP_ALONE:
                if (sim_chance(s, 500))
                        sim_plan_at(s, soon, remove_comes, m)->service = order->service;
                return "pause --keep-master --force";
        case NODE_ORDER_MASTER_IS_OFF:
                order->is_forced = sim_chance(s, 500);
                order->is_dry_run |= sim_chance(s, 700);
                if (!order->is_dry_run)
                        pull_plugs(s, NULL, order->service);
                return "resume --master-is-off";
        case NODE_ORDER_REMOVE:
                return "remove";
        case NODE_ORDER_BOOTSTRAP:
                return prepare_bootstrap(s, m, order);
        case NODE_ORDER_CLONE:
                return "clone";
        case NODE_ORDER_PROMOTE:
                return "promote";
        case NODE_ORDER_RESTART:
                order->target = target;
                return "restart";
        case NODE_ORDER_DRAIN:
                if (sim_chance(s, 300))
                        fault_strike(s, m, FAULT_DRAIN);
                return NULL;
        case NODE_ORDER_SECEDE: /* "all others are lost" is true only in disaster.c */
                order->is_dry_run = true;
                return "secede";
        case NODE_ORDER_UPGRADE: /* see upgrades.c */
                return NULL;
        }
        return NULL;
}

/* Changes a key that is named after @m, as the API does. */
static void write_own_key(struct sim *s, struct machine *m, enum service_key key,
                          struct store_key_command command)
{
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(key, sim_node_name(s, m->id), path);
        command.path = path;
        command.system = true;
        if (network_is_up(s, m))
                engine_feed(s, m, &(struct node_event){ .type = NODE_WRITE, .key = &command });
}

void orders_set_maintenance(struct sim *s, struct machine *m, bool begins)
{
        STORY(s, m, "the operator %s its maintenance", begins ? "begins" : "ends");
        write_own_key(s, m, SERVICE_KEY_MAINTENANCE,
                      (struct store_key_command){ .action = begins ? STORE_SET : STORE_DELETE,
                                                  .value = "1" });
}

/* Asks for a respite (rule K6). What follows may be the restart, or any other mishap. */
static void announce_restart(struct sim *s, struct machine *m, size_t service)
{
        char stamp[SERVICE_KEY_VALUE_SIZE];

        STORY(s, m, "the operator announces a restart of failoverd");
        words_print(stamp, sizeof(stamp), "%" PRIu64, machine_clock(s, m).usec);
        write_own_key(s, m, SERVICE_KEY_RESTARTING,
                      (struct store_key_command){
                              .value = stamp, .has_ttl = true, .ttl = LEASE_RESPITE });
        sim_plan_at(s, s->now + sim_about(s, s->plan.renew), mishap_comes, NULL)->service = service;
}

static void give_any(struct sim *s)
{
        struct node_order order = { .service = (size_t)sim_between(s, 0, s->plan.n_services - 1) };
        struct machine *m = some_machine(s, order.service);
        const char *command = NULL;

        if (sim_chance(s, 100)) {
                orders_set_maintenance(s, m, sim_chance(s, 300));
                return;
        }
        if (sim_chance(s, 50)) {
                announce_restart(s, m, order.service);
                return;
        }
        order.is_dry_run = sim_chance(s, 100);
        while (!command) {
                /* Three orders pause, and a service that is always paused shows little. */
                order.type = sim_chance(s, 50) ? NODE_ORDER_RESUME
                             : sim_chance(s, 100)
                                     ? s->plan.favorite_order
                                     : (enum node_order_type)sim_between(s, 0, ORDER_TYPES_MAX - 1);
                command = prepare(s, m, &order);
        }
        give(s, m, command, order);
}

static bool has_key(const struct machine *m, enum service_key key, const char *name)
{
        char path[SERVICE_KEY_PATH_SIZE];
        const struct store_node *found;

        service_key_path(key, name, path);
        return store_get(node_store(m->engine.node), path, &found) == STORE_OK;
}

static bool has_any_diverged(const struct sim *s, size_t service, const struct database *from)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++) {
                const struct database *d = &s->machines[i].hands[service].database;

                if (d->exists && !database_has_all(s, service, from, d))
                        return true;
        }
        return false;
}

/*
 * A forced failover has made @m the master in the record of synchronous replication, and broke off
 * before it served. Some node's data have diverged from the last master's, and nobody can know that
 * @m has acknowledged none of them. So only the operator can choose.
 */
static bool must_force_again(const struct sim *s, const struct machine *m, size_t service,
                             const struct node_service_view *v)
{
        const struct database *own = &m->hands[service].database;
        const struct database *last =
                &s->machines[s->accepted_last[service]].hands[service].database;

        return s->faults_stopped && s->plan.accepts_loss && !s->plan.pauses_machines &&
               v->lease == FAILOVER_LEASE_FREE && v->sync.master == m->node &&
               v->sync.epoch > s->epoch_accepted[service] && own->timeline < last->timeline &&
               has_any_diverged(s, service, last);
}

/* @m was to lead a standby cluster, and its bootstrap broke off when the others were listed as stale. */
static bool is_left_without_lease(const struct sim *s, const struct machine *m,
                                  const struct node_service_view *v)
{
        return s->faults_stopped && v->lease == FAILOVER_LEASE_FREE &&
               node_set_has(v->stale, v->holder) && !node_set_has(v->stale, m->node);
}

/* operator.c ends the pauses. */
static void tidy_service(struct sim *s, struct machine *m, size_t service)
{
        struct node_order order = { .service = service, .bootstrap = FAILOVER_BOOTSTRAP_ADOPT };
        struct node_service_view v;

        node_service_view(m->engine.node, service, machine_clock(s, m), &v);
        if (v.is_removed && !s->plan.has_database) {
                order.type = NODE_ORDER_RESUME;
                give(s, m, "resume", order);
        } else if (v.is_removed) {
                order.type = NODE_ORDER_BOOTSTRAP;
                order.master_is_off = v.last_master == NODE_NOBODY &&
                                      m->id == s->accepted_last[service];
                if (order.master_is_off)
                        pull_plugs(s, m, service);
                give(s, m, "bootstrap --adopt", order);
        } else if (v.follows && !is_left_without_lease(s, m, &v)) {
                order.type = NODE_ORDER_PROMOTE;
                give(s, m, "promote", order);
        } else if (v.order.type != FAILOVER_ORDER_NONE) {
                order.type = NODE_ORDER_CANCEL;
                give(s, m, "cancel", order);
        } else if (must_force_again(s, m, service, &v) || is_left_without_lease(s, m, &v)) {
                order.type = NODE_ORDER_FAILOVER;
                order.target = m->id;
                give(s, m, "failover", order);
        }
}

void orders_end_maintenance(struct sim *s, struct machine *m)
{
        if (network_is_up(s, m) && has_key(m, SERVICE_KEY_MAINTENANCE, sim_node_name(s, m->id)))
                orders_set_maintenance(s, m, false);
}

static void tidy(struct sim *s, struct machine *m)
{
        for (size_t k = 0; k < s->plan.n_services && network_is_up(s, m); k++)
                tidy_service(s, m, k);
        orders_end_maintenance(s, m);
}

const char *orders_find_leftover(const struct sim *s)
{
        if (s->plan.has_orders &&
            s->now < s->heal_at + usec_longer(s->plan.delay_tail, ANNOUNCED_FOR))
                return "an order may still take effect";
        for (unsigned i = 1; s->plan.has_orders && i <= s->plan.n_candidates; i++) {
                const struct machine *m = &s->machines[i];

                if (has_key(m, SERVICE_KEY_MAINTENANCE, sim_node_name(s, m->id)))
                        return "a node is in maintenance";
                for (size_t k = 0; k < s->plan.n_services; k++) {
                        struct node_service_view v;

                        node_service_view(m->engine.node, k, machine_clock(s, m), &v);
                        if (v.is_removed)
                                return "a service is removed";
                        if (v.order.type != FAILOVER_ORDER_NONE ||
                            has_key(m, SERVICE_KEY_SCHEDULE, v.name))
                                return "an order has not ended";
                }
        }
        return NULL;
}

static void look(struct sim *s, struct occurrence *o)
{
        if (!s->faults_stopped) {
                if (sim_chance(s, 200))
                        tidy(s, some_machine(s, 0));
                else
                        give_any(s);
                queue_plan_again(&s->queue, o, s->now + 1 + sim_about(s, s->plan.order_every));
        } else if (!s->has_healed) {
                for (unsigned i = 1; i <= s->plan.n_candidates; i++)
                        tidy(s, &s->machines[i]);
                queue_plan_again(&s->queue, o, s->now + TIDY_EVERY);
        }
}

/* A second operator, who knows nothing of the first one. */
static void colleague_looks(struct sim *s, struct occurrence *o)
{
        if (s->faults_stopped)
                return;
        give_any(s);
        queue_plan_again(&s->queue, o, s->now + 1 + sim_about(s, s->plan.order_every));
}

void orders_start(struct sim *s)
{
        for (size_t k = 0; k < s->plan.n_services; k++)
                s->is_forced[k] = s->plan.accepts_loss;
        (void)sim_plan_at(s, s->now, look, NULL);
        /* A draw would change pinned seeds. */
        if (s->plan.seed % 8 == 1 || s->plan.seed % 8 == 3)
                (void)sim_plan_at(s, s->now, colleague_looks, NULL);
}
