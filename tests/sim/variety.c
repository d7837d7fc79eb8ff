/*
 * With --varied: two services, and each node has its own settings for each of them. While the faults
 * last, the settings are reloaded, checks change their color, and faults repeat or come in pairs.
 */
#include "election/base/words.h"
#include "tests/sim/sim.h"

#define LOOK_EVERY (1 * USEC_PER_SEC) /* as often as the hands report */

void variety_plan(struct sim_plan *p)
{
        struct random r = { .state = p->seed * 0x9e3779b97f4a7c15u + 11 };

        p->has_variety = p->heal_all = true;
        p->n_services = 2;
        if (p->sync.mode == SYNC_ASYNC)
                p->n_candidates = 2 + (unsigned)random_below(&r, 5) / 2;
        p->n_nodes = p->n_candidates > 3 || random_below(&r, 4) == 0 ? 5 : 3;
        p->n_machines = p->n_nodes;
        p->change_every = 0;
        p->fault_every *= 2;
        p->fault_weight[FAULT_DISK_ROT] = p->fault_weight[FAULT_DISK_COPY] = 0;
        p->large_permille = 0;
        p->request_every = 2 * USEC_PER_SEC;
        p->renew = p->ttl / 5;
        p->election_timeout = p->ttl / 8;
        p->heartbeat = p->election_timeout / 3;
        p->tampers = p->moves = p->relists = false;
        for (unsigned i = 1; i <= MEMBERS_MAX; i++)
                p->ppm[i] = p->ppm[i] > SIM_PPM_MAX ? SIM_PPM_MAX : p->ppm[i];
}

/* Settings that differ from node to node, but keep none from being master. */
static void draw_mild(struct sim *s, size_t service, struct failover_options *o)
{
        static const char *const sites[] = { "", "east", "west" };

        *o = s->services[service].failover.options;
        o->priority = (uint32_t)sim_between(s, 1, 2);
        words_print(o->site, sizeof(o->site), "%s", sites[sim_between(s, 0, 2)]);
        o->crash_restart = sim_chance(s, 300);
        o->health_interval = LOOK_EVERY;
        o->recovery_timeout = sim_between(s, 1, 10) * USEC_PER_SEC;
        o->suspend_timeout = sim_between(s, 0, 4 * s->plan.ttl);
        for (enum failover_step step = 0; step < FAILOVER_STEPS; step++)
                if (failover_step_is_hook(step))
                        o->hook_limits[step] = sim_chance(s, 300) ? s->plan.ttl : 0;
}

static void draw_wild(struct sim *s, size_t service, struct failover_options *o)
{
        draw_mild(s, service, o);
        o->automatic = !sim_chance(s, 100);
        o->health_failover = !sim_chance(s, 200);
        o->last_resort = sim_chance(s, 300);
        o->failback = sim_chance(s, 300);
        o->failback_delay = sim_between(s, 0, 2 * s->plan.ttl);
        o->exclusions = sim_chance(s, 150) ? CONDITION_NEVER_PROMOTED : 0;
        o->exclusions |= sim_chance(s, 150) ? CONDITION_NEVER_SYNCHRONOUS : 0;
        o->max_loss = o->max_lost_transactions = sim_chance(s, 200) ? 2000 : UINT64_MAX;
        o->sync.any = sim_chance(s, 500);
        o->sync.spans_sites = sim_chance(s, 300);
        if (o->sync.mode == SYNC_SYNC)
                o->sync.number = (unsigned)sim_between(s, 1, s->plan.n_candidates - 1);
}

void variety_calm(struct sim *s, struct machine *m)
{
        for (size_t k = 0; k < s->plan.n_services; k++) {
                draw_mild(s, k, &m->settings[k].options);
                m->settings[k].is_red = false;
        }
        variety_reload(s, m);
}

void variety_configure(const struct sim *s, const struct machine *m, size_t service,
                       struct node_service_config *c)
{
        const struct sim_settings *own = &m->settings[service];

        if (!s->plan.has_variety)
                return;
        c->failover.options = own->options;
        c->ttl = c->failover.ttl = own->ttl;
        c->renew = c->failover.report_interval = s->plan.renew * own->ttl / s->plan.ttl;
        c->failover.demote_soft = s->plan.demote_soft * own->ttl / s->plan.ttl;
        c->failover.demote_hard = s->plan.demote_hard * own->ttl / s->plan.ttl;
        c->chain = lease_chain_of(own->ttl, c->failover.demote_soft, c->failover.demote_hard);
}

void variety_tell_checks(struct sim *s, struct machine *m)
{
        for (size_t k = 0; k < s->plan.n_services && network_is_up(s, m); k++) {
                struct failover_findings found = { .as_master.color = FAILOVER_GREEN };

                if (m->settings[k].is_red)
                        found.as_master = (struct failover_checks){ .color = FAILOVER_RED,
                                                                    .problem = "a check fails" };
                found.as_standby = found.as_master;
                engine_feed(s, m,
                            &(struct node_event){
                                    .type = NODE_CHECKED, .service = k, .findings = &found });
        }
}

/* An engine that stands still gets it later. */
void variety_reload(struct sim *s, struct machine *m)
{
        m->awaits_reload = !network_is_up(s, m);
        if (m->awaits_reload)
                return;
        engine_reload(s, m);
        variety_tell_checks(s, m);
}

/* No TTL is longer than the plan's, so the bounds that follow from that one hold. */
static usec_t draw_ttl(struct sim *s)
{
        usec_t ttl_min = usec_longer(s->plan.ttl * 2 / 3,
                                     s->plan.has_address ? 2 * USEC_PER_SEC : 0);

        return sim_chance(s, 500) ? s->plan.ttl : ttl_min;
}

static void look(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine;
        size_t service = (size_t)sim_between(s, 0, s->plan.n_services - 1);

        if (s->heal_at != 0 && !s->faults_stopped && sim_chance(s, 200)) {
                draw_wild(s, service, &m->settings[service].options);
                m->settings[service].is_red = sim_chance(s, 150);
                m->settings[service].ttl = draw_ttl(s);
                m->awaits_reload = true;
        }
        if (m->awaits_reload)
                variety_reload(s, m);
        queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

void variety_start(struct sim *s)
{
        struct sync_policy *second = &s->services[1].failover.options.sync;

        if (!s->plan.has_variety)
                return;
        if (second->mode != SYNC_ASYNC) {
                second->mode = (enum sync_mode)sim_between(s, SYNC_ASYNC, SYNC_STRICT);
                second->number = (unsigned)sim_between(s, 1, s->plan.n_candidates - 1);
                second->any = sim_chance(s, 500);
        }
        for (unsigned i = 1; i <= s->plan.n_machines; i++) {
                struct machine *m = &s->machines[i];

                for (size_t k = 0; k < s->plan.n_services; k++) {
                        m->settings[k].ttl = draw_ttl(s);
                        draw_mild(s, k, &m->settings[k].options);
                }
                (void)sim_plan_at(s, sim_between(s, 0, LOOK_EVERY), look, m);
        }
}

void variety_stop_faults(struct sim *s)
{
        for (unsigned i = 1; s->plan.has_variety && i <= s->plan.n_machines; i++)
                variety_calm(s, &s->machines[i]);
}

static void strike(struct sim *s, struct occurrence *o)
{
        if (!s->faults_stopped)
                fault_strike(s, o->machine, (enum sim_fault)o->number);
}

void variety_follow_fault(struct sim *s, struct machine *m, enum sim_fault fault)
{
        struct machine *other;

        if (!s->plan.has_variety)
                return;
        other = &s->machines[sim_between(s, 1, s->plan.n_machines)];
        for (usec_t at = s->now; sim_chance(s, 400);) {
                at += sim_between(s, 0, 2 * s->plan.ttl);
                sim_plan_at(s, at, strike, m)->number = fault;
        }
        if (sim_chance(s, 300))
                sim_plan_at(s, s->now, strike, other)->number = fault_draw(s);
}
