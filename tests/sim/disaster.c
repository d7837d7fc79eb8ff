/*
 * With --disaster: what follows when the cluster is at rest again. Either a standby secedes, and the others come back;
 * or a standby cluster of the service is promoted, and this cluster is attached to it and promoted in its turn.
 * Machines lose their power all along.
 *
 * A secession forks the log, so the judges of the one log and of the one history rest from then on.
 */
#include <string.h>

#include "tests/sim/sim.h"

#define LOOK_EVERY (20 * USEC_PER_MSEC)
#define ORDER_AGAIN USEC_PER_SEC
#define STAGE_MAX (150 * USEC_PER_SEC)
#define SHAKEN_FOR (20 * USEC_PER_SEC)
#define CRASH_EVERY (3 * USEC_PER_SEC)

void disaster_plan(struct sim_plan *p)
{
        p->has_disaster = p->heal_all = true;
        p->gtids = GTID_NONE;
}

static bool is_master(const struct sim *s, const struct machine *m)
{
        struct node_service_view v;

        if (!network_is_up(s, m))
                return false;
        node_service_view(m->engine.node, 0, machine_clock(s, m), &v);
        return v.state == FAILOVER_MASTER;
}

static struct machine *find_master(struct sim *s)
{
        for (unsigned i = 1; i <= s->plan.n_candidates; i++)
                if (is_master(s, &s->machines[i]))
                        return &s->machines[i];
        return NULL;
}

static struct node_service_view view_of(const struct sim *s, const struct machine *m)
{
        struct node_service_view v = { 0 };

        if (network_is_up(s, m) && node_is_current(m->engine.node))
                node_service_view(m->engine.node, 0, machine_clock(s, m), &v);
        return v;
}

static void enter(struct sim *s, enum disaster_stage stage, const char *words)
{
        STORY(s, NULL, "%s", words);
        s->disaster.stage = stage;
        s->disaster.since = s->now;
}

static bool may_order(struct sim *s)
{
        if (s->now < s->disaster.ordered_at + ORDER_AGAIN)
                return false;
        s->disaster.ordered_at = s->now;
        return true;
}

/* Returns whether that is over. */
static bool shake(struct sim *s, node_id spared)
{
        node_id id = (node_id)sim_between(s, 1, s->plan.n_nodes);

        if (s->now >= s->disaster.since + SHAKEN_FOR)
                return true;
        if (id != spared && sim_between(s, 1, CRASH_EVERY / LOOK_EVERY) == 1)
                machine_crash(s, sim_machine(s, id), sim_between(s, 1, CRASH_EVERY));
        return false;
}

static void cut_off(struct sim *s, node_id id, usec_t length)
{
        for (node_id other = 1; other <= (node_id)s->plan.n_machines; other++)
                if (other != id) {
                        network_cut(s, id, other, length);
                        network_cut(s, other, id, length);
                }
}

/* Members. */

void disaster_call(struct sim *s, struct machine *from, const struct machine *to)
{
        struct node_event event = { .type = NODE_DISMISSED, .from = to->node };

        if (member_machine(s, from, to->node) != to ||
            !node_dismisses(to->engine.node, from->node, &event.standing))
                return;
        if (s->disaster.survivor != NODE_NOBODY)
                engine_feed(s, from, &event);
        else if (!s->plan.has_etcd && members_by_id(&s->members, from->node) &&
                 members_by_id(&s->members, from->node)->incarnation == from->disk.incarnation &&
                 node_is_superseded(from->engine.node, to->node, event.standing))
                sim_fail(s, "%s would depose %s, which is a member", sim_node_name(s, to->id),
                         sim_node_name(s, from->id));
}

/* A member that calls the survivor has been told, and lets go as fast as it would without a quorum. */
static void call_survivor(struct sim *s)
{
        struct machine *survivor = sim_machine(s, s->disaster.survivor);

        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++) {
                struct machine *m = sim_machine(s, id);
                usec_t *told_at = &s->disaster.told_at[id];

                if (m != survivor && network_is_up(s, m) && network_is_up(s, survivor) &&
                    !network_is_cut(s, id, survivor->id) &&
                    node_is_current(survivor->engine.node)) {
                        disaster_call(s, m, survivor);
                        if (*told_at == 0)
                                *told_at = s->now;
                }
                if (!m->engine.running && !strstr(m->disk.memo, "deposed ") &&
                    s->now < *told_at + s->plan.ttl)
                        *told_at = 0; /* it has died before its disk had that */
                for (size_t k = 0; *told_at != 0 && k < s->plan.n_services; k++)
                        if (s->now > *told_at + 2 * s->plan.ttl && check_accepts(s, m, k))
                                sim_fail(s, "%s accepts writes of %s after %s has seceded",
                                         sim_node_name(s, id), s->services[k].name,
                                         sim_node_name(s, survivor->id));
        }
}

static void secede(struct sim *s)
{
        struct machine *m = sim_machine(s, s->disaster.survivor);

        if (node_members(m->engine.node)->n > 1) {
                if (may_order(s))
                        client_order(s, m, NODE_ORDER_SECEDE, 0, NODE_NOBODY);
        } else if (!check_accepts(s, m, 0)) {
                if (may_order(s))
                        client_order(s, m, NODE_ORDER_FAILOVER, 0, m->node);
        } else {
                enter(s, DISASTER_RETURN, "the others come back");
                s->tally.secessions++;
                if (sim_chance(s, 500)) /* they have a master of their own, until they hear */
                        cut_off(s, m->id, sim_between(s, 1, SHAKEN_FOR / 2));
                for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++)
                        machine_boot(s, sim_machine(s, id));
        }
}

static bool have_all_been_told(const struct sim *s)
{
        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++)
                if (id != s->disaster.survivor &&
                    (s->disaster.told_at[id] == 0 ||
                     s->now < s->disaster.told_at[id] + 2 * s->plan.ttl))
                        return false;
        return true;
}

static void boot_all_apart(struct sim *s)
{
        enter(s, DISASTER_APART, "all boot, and nobody reaches the survivor");
        cut_off(s, s->disaster.survivor, STAGE_MAX);
        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++)
                machine_crash(s, sim_machine(s, id), sim_between(s, 1, CRASH_EVERY));
}

/* Sites. */

bool disaster_tells(const struct sim *s, const struct database *d, size_t service)
{
        return s->disaster.stage == DISASTER_RIVAL && service == 0 && d->running && d->open;
}

static bool is_closed_and_known(struct sim *s)
{
        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++) {
                struct node_service_view v = view_of(s, sim_machine(s, id));

                if (!v.deposed || v.lease != FAILOVER_LEASE_FREE)
                        return false;
        }
        return true;
}

static void attach(struct sim *s)
{
        struct machine *m = sim_machine(s, 1);
        struct node_service_view v = view_of(s, m);

        if (v.follows && !v.paused)
                enter(s, DISASTER_FOLLOWING, "the service is a standby cluster");
        else if (!may_order(s))
                return;
        else if (v.follows && is_master(s, m))
                client_order(s, m, NODE_ORDER_RESUME, 0, NODE_NOBODY);
        else if (!v.paused)
                client_order(s, m, NODE_ORDER_PAUSE, 0, NODE_NOBODY);
        else if (!v.follows && s->now >= s->disaster.attached_at + SHAKEN_FOR) {
                s->disaster.attached_at = s->now;
                s->acknowledged[0].lsn = 0; /* the operator gives up what the other site lacks */
                client_bootstrap(s, m, 0, FAILOVER_BOOTSTRAP_FOLLOW_ADOPT);
        }
}

static void promote(struct sim *s)
{
        struct machine *m = find_master(s);

        if (s->accepting[0] != NODE_NOBODY) {
                s->tally.sites_promoted++;
                s->over = true;
        } else if (m && may_order(s)) {
                client_order(s, m, NODE_ORDER_PROMOTE, 0, NODE_NOBODY);
        }
}

void disaster_check(struct sim *s, const struct machine *m, size_t service)
{
        enum disaster_stage stage = s->disaster.stage;
        const struct database *d = &m->hands[service].database;

        if (service == 0 && stage >= DISASTER_DEPOSED && stage <= DISASTER_FOLLOWING &&
            d->running && d->open)
                sim_fail(s, "%s accepts writes, though the other site has the service",
                         sim_node_name(s, m->id));
}

static void go_on(struct sim *s)
{
        node_id survivor = s->disaster.survivor;

        switch (s->disaster.stage) {
        case DISASTER_NONE:
                break;
        case DISASTER_SECESSION:
                secede(s);
                break;
        case DISASTER_RETURN:
                call_survivor(s);
                if (shake(s, survivor) && have_all_been_told(s))
                        boot_all_apart(s);
                break;
        case DISASTER_APART:
                call_survivor(s);
                s->over |= shake(s, survivor) && check_accepts(s, sim_machine(s, survivor), 0);
                break;
        case DISASTER_RIVAL:
                if (s->accepting[0] != NODE_NOBODY && may_order(s))
                        hands_report(s, sim_machine(s, s->accepting[0]), 0);
                (void)shake(s, NODE_NOBODY);
                if (is_closed_and_known(s))
                        enter(s, DISASTER_DEPOSED, "the other site is out of reach");
                break;
        case DISASTER_DEPOSED:
                if (shake(s, NODE_NOBODY))
                        enter(s, DISASTER_ATTACHING, "the operator attaches this site");
                break;
        case DISASTER_ATTACHING:
                attach(s);
                break;
        case DISASTER_FOLLOWING:
                if (shake(s, NODE_NOBODY))
                        enter(s, DISASTER_PROMOTION, "the operator promotes this site");
                break;
        case DISASTER_PROMOTION:
                promote(s);
                break;
        }
}

static void look(struct sim *s, struct occurrence *o)
{
        go_on(s);
        if (!s->over && s->now > s->disaster.since + STAGE_MAX)
                sim_fail(s, "the recovery is stuck at stage %u", (unsigned)s->disaster.stage);
        queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

void disaster_start(struct sim *s)
{
        node_id survivor = (node_id)sim_between(s, 1, s->plan.n_candidates);

        s->clients_rest_until = USEC_INFINITY / 2;
        if (s->dead == 0 && s->plan.has_database && sim_chance(s, 500)) {
                enter(s, DISASTER_RIVAL, "a standby cluster of the service is promoted");
        } else if (s->dead != 0 || s->plan.has_etcd) {
                s->over = true;
        } else {
                enter(s, DISASTER_SECESSION, "all machines but one lose their power");
                s->disaster.survivor = survivor;
                for (node_id id = 1; id <= (node_id)s->plan.n_machines; id++)
                        if (id != survivor)
                                machine_crash(s, sim_machine(s, id), USEC_INFINITY / 2);
        }
        (void)sim_plan_at(s, s->now, look, NULL);
}
