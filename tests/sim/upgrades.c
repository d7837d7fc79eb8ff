/*
 * With --upgrade: an operator who orders major upgrades while the faults go on, and what must hold
 * for them. Many seeds end with one more upgrade when all is well, in which the master may be lost.
 */
#include <inttypes.h>

#include "election/node-internal.h"
#include "election/service/service-internal.h"
#include "tests/sim/sim.h"

#define ORDER_EVERY (3 * USEC_PER_SEC)
#define LOOK_EVERY (20 * USEC_PER_MSEC)
/* And some TTLs. A standby that waits for the last master needs longer. */
#define LAST_UPGRADE_LIMIT (45 * USEC_PER_SEC)

void upgrades_plan(struct sim_plan *p)
{
        p->has_upgrades = p->has_database = p->heal_all = true;
        p->gtids = GTID_NONE;
        p->sync.is_nameless = false;
        p->fault_every *= 1 + p->seed % 4;
        /* Nobody stays away for good: it may be the only one that has the new version. */
        p->fault_weight[FAULT_DISK_ROT] = p->fault_weight[FAULT_DISK_COPY] = 0;
        p->tampers = p->moves = p->relists = false;
        p->large_permille = 0;
        p->request_every = 2 * USEC_PER_SEC;
}

void upgrades_configure(const struct sim *s, struct node_service_config *c)
{
        if (!s->plan.has_upgrades)
                return;
        c->failover.is_replaceable = true;
        if (s->plan.seed % 3 == 0)
                c->failover.options.hook_limits[FAILOVER_STEP_BEFORE_RESTART] = 2 * s->plan.ttl;
}

static const struct failover_view *view_of(const struct machine *m, size_t service)
{
        return &m->engine.node->services->services[service].view;
}

/* --- What must hold */

static void check_commit(struct sim *s, size_t service, const struct failover_view *v)
{
        const struct sync_order *order = &v->sync.order;

        if (s->upgrades[service].has_opened)
                sim_fail(s, "upgrade %" PRIu64 " is committed after the old version has reopened",
                         v->upgrade.id);
        if (node_set_count(order->standbys & v->upgrade.standbys) < order->number)
                sim_fail(s,
                         "upgrade %" PRIu64 " is committed without the standbys that commits need",
                         v->upgrade.id);
        s->tally.upgrades_committed++;
        s->tally.upgrade_links += node_set_count(v->upgrade.standbys);
}

/* The first engine that applies a record shows what the store says. */
void upgrades_observe(struct sim *s, const struct machine *m)
{
        for (size_t k = 0; s->plan.has_upgrades && k < s->plan.n_services; k++) {
                const struct upgrade_record *r = &view_of(m, k)->upgrade;
                struct upgrade_record *known = &s->upgrades[k].record;

                if (r->version <= known->version)
                        continue;
                if (r->id == known->id && !upgrade_is_open(known) &&
                    (r->stage == UPGRADE_UNDONE) != (known->stage == UPGRADE_UNDONE))
                        sim_fail(s, "upgrade %" PRIu64 " has two outcomes", r->id);
                if (r->lineage.id > known->lineage.id)
                        check_commit(s, k, view_of(m, k));
                s->tally.upgrades_undone += r->stage == UPGRADE_UNDONE && upgrade_is_open(known) &&
                                            known->stage != UPGRADE_ORDERED;
                *known = *r;
        }
}

void upgrades_check_outcome(struct sim *s, const struct machine *m, size_t service,
                            const struct upgrade_arguments *a)
{
        const struct upgrade_record *r = &s->upgrades[service].record;

        if (a->id == r->id && upgrade_is_open(r))
                sim_fail(s, "%s concludes upgrade %" PRIu64 ", which has no outcome",
                         sim_node_name(s, m->id), a->id);
}

void upgrades_check_opening(struct sim *s, const struct machine *m, size_t service)
{
        struct sim_upgrades *u = &s->upgrades[service];
        unsigned version = conversion_version(&m->hands[service].database);

        u->has_opened = true;
        if (u->record.version != 0 && version != upgrade_in_force(&u->record) && !u->is_replaced)
                sim_fail(s, "%s opens version %u, and version %u is in force",
                         sim_node_name(s, m->id), version, upgrade_in_force(&u->record));
}

const char *upgrades_find_leftover(const struct sim *s)
{
        for (size_t k = 0; k < s->plan.n_services; k++) {
                if (upgrade_is_under_way(&s->upgrades[k].record))
                        return "an upgrade has not ended";
                for (unsigned i = 1; i <= s->plan.n_candidates; i++)
                        if (s->machines[i].hands[k].database.marker.id != 0)
                                return "a node has not concluded an upgrade";
        }
        return s->plan.has_upgrades && s->now < s->heal_at + s->plan.delay_tail
                       ? "an upgrade may still be ordered"
                       : NULL;
}

/* --- The operator */

static void order(struct sim *s, struct machine *m, size_t service)
{
        const struct machine *master = &s->machines[s->accepted_last[service]];
        unsigned to = conversion_version(&master->hands[service].database) + 1;

        STORY(s, m, "the operator runs: upgrade %s --to %u", s->services[service].name, to);
        client_give(s, m,
                    (struct node_order){
                            .type = NODE_ORDER_UPGRADE, .service = service, .version = to });
}

static void order_comes(struct sim *s, struct occurrence *o)
{
        if (s->faults_stopped)
                return;
        if (s->heal_at != 0)
                order(s, sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_machines)),
                      (size_t)sim_between(s, 0, s->plan.n_services - 1));
        queue_plan_again(&s->queue, o, s->now + 1 + sim_about(s, ORDER_EVERY));
}

void upgrades_start(struct sim *s)
{
        if (s->plan.has_upgrades)
                (void)sim_plan_at(s, s->now, order_comes, NULL);
}

bool upgrades_want_clone(const struct sim *s, const struct database *d, size_t service)
{
        const struct machine *master = &s->machines[s->accepting[service]];

        if (!s->upgrades[service].is_replaced)
                return !d->exists && !d->is_retired;
        return !d->exists || d->edition.origin != master->hands[service].database.edition.origin;
}

static void mishap_comes(struct sim *s, struct occurrence *o)
{
        static const enum sim_fault faults[] = {
                FAULT_ENGINE_CRASH,  FAULT_ENGINE_CRASH, FAULT_EXECUTOR_CRASH, FAULT_AGENT_CRASH,
                FAULT_MACHINE_CRASH, FAULT_ENGINE_PAUSE, FAULT_AGENT_PAUSE,    FAULT_ISOLATE,
                FAULT_CLOG,          FAULT_DATABASE_LAG, FAULT_FAILOVER,       FAULT_DRAIN,
                FAULT_POWER,
        };
        enum sim_fault fault = faults[sim_between(s, 0, sizeof(faults) / sizeof(faults[0]) - 1)];

        if (s->faults_stopped)
                return;
        if (sim_chance(s, 150))
                client_order(s, o->machine, NODE_ORDER_CANCEL, o->service, NODE_NOBODY);
        else if (s->plan.fault_weight[fault] > 0)
                fault_strike(s, o->machine, fault);
}

void upgrades_aim(struct sim *s, struct machine *m, size_t service)
{
        if (s->faults_stopped || !sim_chance(s, 150))
                return;
        if (sim_chance(s, 500))
                m = sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_candidates));
        sim_plan_at(s, s->now + sim_about(s, s->plan.sync_max), mishap_comes, m)->service = service;
}

/* --- The last upgrade */

static void lose_master(struct sim *s, struct occurrence *o)
{
        STORY(s, o->machine, "is gone for good");
        machine_crash(s, o->machine, USEC_INFINITY / 2);
        s->dead |= (uint16_t)(1U << o->machine->id);
}

/* Nobody must be cloned, unless the master is lost. */
static void judge_last(struct sim *s, const struct upgrade_record *r)
{
        s->over = true;
        if (s->upgrades[0].fatal_stage != UPGRADE_UNHEARD_OF)
                s->tally.upgrade_takeovers++;
        else if (r->stage != UPGRADE_DONE ||
                 node_set_count(r->lineage.linked) < s->plan.n_candidates)
                sim_fail(s, "an upgrade without a fault is %s, with the nodes %#x: %s",
                         upgrade_stage_name(r->stage), r->lineage.linked, r->text);
}

static void look_at_last(struct sim *s, struct occurrence *o)
{
        struct sim_upgrades *u = &s->upgrades[0];
        const struct upgrade_record *r = &u->record;
        bool is_ours = r->id > o->number;

        if (is_ours && u->fatal_stage != UPGRADE_UNHEARD_OF && r->stage >= u->fatal_stage &&
            s->lost_at == 0) {
                s->lost_at = s->now + sim_between(s, 0, s->plan.step_max / 10);
                (void)sim_plan_at(s, s->lost_at, lose_master, o->machine);
        }
        if (is_ours && r->has_ended && s->accepting[0] != NODE_NOBODY &&
            (u->fatal_stage == UPGRADE_UNHEARD_OF || s->accepting[0] != o->machine->id)) {
                judge_last(s, r);
                return;
        }
        if (s->now > o->epoch + LAST_UPGRADE_LIMIT + 4 * s->plan.ttl) {
                s->over = !is_ours; /* the order was refused or lost */
                if (is_ours)
                        sim_fail(s, "nobody has ended an upgrade that is %s",
                                 upgrade_stage_name(r->stage));
                return;
        }
        queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

bool upgrades_end(struct sim *s)
{
        static const enum upgrade_stage fatal[] = { UPGRADE_UNHEARD_OF, UPGRADE_STOPPED,
                                                    UPGRADE_CONVERTED, UPGRADE_COMMITTED,
                                                    UPGRADE_COMMITTED };
        struct occurrence *o;
        struct machine *master;

        if (!s->plan.has_upgrades || sim_chance(s, 300))
                return false;
        master = sim_machine(s, s->accepting[0]);
        if (heal_can_spare(s, master))
                s->upgrades[0].fatal_stage =
                        fatal[sim_between(s, 0, sizeof(fatal) / sizeof(fatal[0]) - 1)];
        o = sim_plan_at(s, s->now, look_at_last, master);
        o->number = s->upgrades[0].record.id;
        o->epoch = s->now;
        order(s, master, 0);
        return true;
}
