/*
 * With --ports: the members test each other's databases, and firewalls close ports. They come and go
 * with the other faults. When all is at rest, one stays, and a switchover must end as the rules say.
 * Replication passes every firewall. check.c sees to it that no hand-over loses anything.
 */
#include "tests/sim/sim.h"

#define WALL_EVERY (4 * USEC_PER_SEC)
#define LEARNT (100 * USEC_PER_SEC) /* every trial has ended, and every member has tested */
#define ENDED (90 * USEC_PER_SEC)

enum ending {
        NO_WALL,
        ADDRESS_CLOSED,
        ALL_ADDRESSES_CLOSED,
        TARGET_CLOSED,
        WITNESSES_BLIND,
        STORIES
};

void ports_plan(struct sim_plan *p)
{
        p->has_ports = p->has_database;
        p->fault_weight[FAULT_SWITCHOVER] += 10;
}

void ports_configure(const struct sim *s, struct node_service_config *c)
{
        c->failover.options.tests_reach = s->plan.has_ports;
        c->doors = (struct node_doors){ .port = 5432,
                                        .addresses = { { .family = AF_INET } },
                                        .n_addresses = s->plan.has_address };
}

static bool is_open(struct sim *s, const struct machine *from, node_id to, size_t service,
                    bool at_address)
{
        const struct machine *m = sim_machine(s, to);
        const struct sim_ports *p = &s->ports;

        if (node_set_has(p->blind, from->id) || node_set_has(p->closed, to) ||
            (at_address && (node_set_has(p->address_closed, to) || !m->hands[service].address)))
                return false;
        return m->up && m->hands[service].database.running && !network_is_cut(s, from->id, to) &&
               !network_is_cut(s, to, from->id) && !hands_gate_is_closed(s, m, service);
}

static bool is_way_open(struct sim *s, const struct machine *from, const struct node_effect *e,
                        unsigned way)
{
        if (way < REACH_WAY_ADDRESS)
                return is_open(s, from, way == REACH_WAY_MASTER ? e->knock.master : (node_id)way,
                               e->service, false);
        for (unsigned id = 1; id <= s->plan.n_candidates; id++)
                if (is_open(s, from, (node_id)id, e->service, true))
                        return true;
        return false;
}

static void answer(struct sim *s, struct occurrence *o)
{
        bool are_open = o->n;
        struct node_event event = { .type = NODE_KNOCKED,
                                    .service = o->service,
                                    .knock = { .id = o->number,
                                               .ways = o->epoch,
                                               .open = are_open ? o->epoch : 0,
                                               .closed = are_open ? 0 : o->epoch } };

        if (engine_takes(s, o))
                engine_feed(s, o->machine, &event);
}

static void plan_answer(struct sim *s, struct machine *m, const struct node_effect *e,
                        uint64_t ways, bool are_open)
{
        struct occurrence *o;

        if (ways == 0)
                return;
        o = sim_plan_at(s, s->now + (are_open ? 2 * s->plan.delay_max : e->knock.limit), answer, m);
        o->life = m->engine.life;
        o->service = e->service;
        o->number = e->knock.id;
        o->epoch = ways;
        o->n = are_open;
}

void ports_knock(struct sim *s, struct machine *m, const struct node_effect *e)
{
        uint64_t open = 0;

        if (!hands_executor_awake(s, m))
                return;
        for (unsigned way = 0; way < REACH_WAYS; way++)
                if (e->knock.ways >> way & 1 && is_way_open(s, m, e, way))
                        open |= UINT64_C(1) << way;
        plan_answer(s, m, e, open, true);
        plan_answer(s, m, e, e->knock.ways & ~open, false);
}

void ports_moved(struct sim *s, const struct machine *m, const struct node_note *note)
{
        struct node_service_view v;
        node_id to;

        if (!s->plan.has_ports || note->state_to != FAILOVER_SWITCHING)
                return;
        node_service_view(m->engine.node, note->service, machine_clock(s, m), &v);
        to = v.reports[m->node].reach.returns_to;
        if (to != NODE_NOBODY && v.reports[to].reach.returns_to != NODE_NOBODY)
                sim_fail(s, "%s goes back a second time", s->services[note->service].name);
        s->tally.returns += to != NODE_NOBODY;
}

static void change_walls(struct sim *s, struct occurrence *o)
{
        struct sim_ports *p = &s->ports;
        node_set *walls[] = { &p->address_closed, &p->address_closed, &p->closed, &p->blind };

        if (s->faults_stopped)
                return;
        *walls[sim_between(s, 0, 3)] ^= node_set_of((node_id)sim_between(s, 1, s->plan.n_nodes));
        STORY(s, NULL, "firewalls: address %#x, port %#x, outgoing %#x", p->address_closed,
              p->closed, p->blind);
        queue_plan_again(&s->queue, o, s->now + sim_about(s, WALL_EVERY));
}

void ports_start(struct sim *s)
{
        if (s->plan.has_ports)
                (void)sim_plan_at(s, s->now + s->plan.setup_max, change_walls, NULL);
}

void ports_mend(struct sim *s)
{
        s->ports.address_closed = s->ports.closed = s->ports.blind = 0;
}

/* The last story. */

static enum ending story_of(const struct sim *s)
{
        enum ending story = (enum ending)(s->plan.seed % STORIES);

        return !s->plan.has_address && story <= ALL_ADDRESSES_CLOSED ? NO_WALL : story;
}

static void judge(struct sim *s, struct occurrence *o)
{
        static const uint64_t changes[STORIES] = { [NO_WALL] = 1,
                                                   [ADDRESS_CLOSED] = 2,
                                                   [ALL_ADDRESSES_CLOSED] = 2,
                                                   [TARGET_CLOSED] = 0,
                                                   [WITNESSES_BLIND] = 1 };
        uint64_t n = s->tally.grants - o->number, wanted = changes[story_of(s)];
        /* Each further standby may be tried once. */
        bool may_go_on = story_of(s) == ALL_ADDRESSES_CLOSED && n > wanted &&
                         n <= s->plan.n_candidates + 1;

        if (!may_go_on && (n != wanted || (s->accepting[0] == o->from) != (wanted != 1)))
                sim_fail(s, "story %u of the ports has %llu changes of master instead of %llu",
                         story_of(s), (unsigned long long)n, (unsigned long long)wanted);
        s->over = true;
}

static void close_all_addresses(struct sim *s, struct occurrence *o)
{
        if (s->accepting[0] == o->from || s->accepting[0] == NODE_NOBODY)
                queue_plan_again(&s->queue, o, s->now + 100 * USEC_PER_MSEC);
        else
                s->ports.address_closed = NODE_SET_ALL;
}

static void switch_over(struct sim *s, struct occurrence *o)
{
        node_id master = s->accepting[0], target = master == 1 ? 2 : 1;
        enum ending story = story_of(s);

        STORY(s, NULL, "story %u of the ports begins", story);
        if (story == ADDRESS_CLOSED || story == ALL_ADDRESSES_CLOSED)
                s->ports.address_closed = node_set_of(target);
        if (story == ALL_ADDRESSES_CLOSED)
                sim_plan_at(s, s->now, close_all_addresses, NULL)->from = master;
        if (story == TARGET_CLOSED)
                s->ports.closed = node_set_of(target);
        for (unsigned id = s->plan.n_candidates + 1; story == WITNESSES_BLIND && id <= MEMBERS_MAX;
             id++)
                s->ports.blind |= node_set_of((node_id)id);
        client_order(s, sim_machine(s, master), NODE_ORDER_SWITCHOVER, 0, target);
        o = sim_plan_at(s, s->now + ENDED, judge, NULL);
        o->from = master;
        o->number = s->tally.grants;
}

bool ports_end(struct sim *s)
{
        if (!s->plan.has_ports || s->plan.n_candidates < 2 || s->plan.n_nodes < 3 || s->dead != 0 ||
            s->plan.change_every != 0)
                return false;
        (void)sim_plan_at(s, s->now + LEARNT, switch_over, NULL);
        return true;
}
