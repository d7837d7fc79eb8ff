/*
 * Two machines with one identity. Every call of a member is judged as the daemon's greeting does it.
 * With --twin, the last fault of a seed is a copy of a running machine that is booted beside it: it
 * must stay out and disturb nothing while the first is heard, and be the node afterwards.
 */
#include <stdlib.h>
#include <string.h>

#include "tests/sim/sim.h"

#define CALL_EVERY (200 * USEC_PER_MSEC)
#define LOOK_EVERY (20 * USEC_PER_MSEC)
#define REPORTED_WITHIN (12 * USEC_PER_SEC)
#define JOINED_WITHIN (20 * USEC_PER_SEC) /* and two TTLs */

enum kind {
        BESIDE,
        TAKES_ADDRESS, /* so that the first reaches nobody */
        ONLY_ETCD, /* is what the copy reaches */
};

node_id twin_home(const struct machine *m)
{
        return m->original ? m->original->id : m->id;
}

uint32_t twin_boot(const struct machine *m)
{
        return (uint32_t)m->id << 24 | (uint32_t)m->boot;
}

static bool has_met(const struct machine *m, const struct machine *other)
{
        return m->engine.met[other->id] == other->engine.life;
}

struct machine *twin_route(const struct sim *s, const struct machine *from, struct machine *to)
{
        struct machine *copy = s->twin.copy;

        return copy && copy->original == to && has_met(from, copy) ? copy : to;
}

/* Calls. */

static void call(struct sim *s, struct occurrence *o)
{
        struct machine *m = o->machine, *from = sim_machine(s, o->from);

        m->is_called[from->id] = false;
        if (!engine_is_listening(s, m) || !engine_is_listening(s, from))
                return;
        if (network_is_up(s, m) && network_is_up(s, from) && !network_is_cut(s, from->id, m->id) &&
            !network_is_cut(s, m->id, from->id))
                network_greet(s, m, from);
        else
                duplicate_call_later(s, m, from);
}

void duplicate_call_later(struct sim *s, struct machine *m, const struct machine *from)
{
        if (m->is_called[from->id])
                return;
        m->is_called[from->id] = true;
        sim_plan_at(s, s->now + CALL_EVERY, call, m)->from = from->id;
}

static void answer(struct sim *s, const struct machine *m, struct machine *from, enum twin twin)
{
        struct node_event event = { .type = NODE_JUDGED, .from = m->node, .twin = twin };

        if (network_is_up(s, from) && !from->engine.stepping && !network_is_cut(s, m->id, from->id))
                engine_feed(s, from, &event);
}

bool twin_admits(struct sim *s, struct machine *m, struct machine *from)
{
        struct node_event event = { .type = NODE_CALLED,
                                    .from = from->node,
                                    .boot = twin_boot(from) };
        enum twin twin;

        if (has_met(m, from) || event.boot == BOOT_UNKNOWN)
                return true;
        if (!from->engine.running) /* what it had sent on a connection still arrives */
                return !from->original;
        twin = node_twin_of(m->engine.node, event.from, event.boot);
        if (twin == TWIN_NONE && !node_is_kept_out(m->engine.node) &&
            !node_is_kept_out(from->engine.node)) {
                if (from->original && s->twin.first_lives)
                        sim_fail(s, "%s admits the copy of %s, which still runs",
                                 sim_node_name(s, m->id), sim_node_name(s, from->original->id));
                return true;
        }
        engine_feed(s, m, &event);
        duplicate_call_later(s, m, from);
        answer(s, m, from, twin);
        return false;
}

void twin_noted(struct sim *s, const struct machine *m, const struct node_note *note)
{
        /* Without faults, nothing that a dead machine has sent is under way for seconds. */
        if (!note->ok && s->twin.copy && note->member != s->twin.copy->node)
                sim_fail(s, "%s raises a false alarm: two machines run as %s",
                         sim_node_name(s, m->id), sim_node_name(s, note->member));
}

/* The story. */

static bool is_member(const struct sim *s, unsigned id)
{
        return id <= s->plan.n_nodes && !(s->dead >> id & 1);
}

static void cut(struct sim *s, node_id a, node_id b)
{
        network_cut(s, a, b, USEC_INFINITY / 2);
        network_cut(s, b, a, USEC_INFINITY / 2);
}

static void look_at_second(struct sim *s, struct occurrence *o)
{
        const struct machine *copy = s->twin.copy;
        const struct node *n = copy->engine.node;

        /* The first has passed a milestone since, and the others have heard of it. */
        if (copy->disk.rotten) {
                s->over = true;
        } else if (n && node_is_current(n) && node_is_connected(n) && !node_is_kept_out(n) &&
                   s->now > o->number + 2 * s->plan.ttl) {
                STORY(s, copy, "is the node now");
                s->tally.twins_joined++;
                s->over = true;
        } else if (s->now > o->number + 2 * s->plan.ttl + JOINED_WITHIN) {
                sim_fail(s, "the copy is still out, though the first machine is gone");
        } else {
                queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
        }
}

static void end_first(struct sim *s)
{
        s->twin.first_lives = false;
        s->dead |= (uint16_t)(1u << s->twin.copy->original->id);
        sim_plan_at(s, s->now, look_at_second, NULL)->number = s->now;
}

static void check_undisturbed(struct sim *s)
{
        const struct machine *copy = s->twin.copy, *first = copy->original;
        const struct node *n = first->engine.node;

        for (size_t i = 0; i < s->plan.n_services; i++) {
                const struct store_lease *l = n ? store_lease(node_store(n), s->services[i].name)
                                                : NULL;

                if (copy->hands[i].armed)
                        sim_fail(s, "the copy holds the lease of %s", s->services[i].name);
                if (s->accepting[i] == NODE_NOBODY || s->epoch_accepted[i] != s->twin.epochs[i] ||
                    (l && l->state == STORE_LEASE_FREE))
                        sim_fail(s, "the copy has disturbed the master of %s", s->services[i].name);
        }
        if (n && node_is_kept_out(n))
                sim_fail(s, "the first machine is kept out");
        if (n && !node_recognises(n, first->node, first->disk.incarnation, &first->disk.milestones))
                sim_fail(s, "the member list takes the first machine for an older copy");
}

static void check_reported(struct sim *s)
{
        const struct machine *copy = s->twin.copy;

        /* Nothing can tell the copy of a standby that reaches only etcd. */
        if (!copy->engine.node ||
            (!s->twin.reaches_members && s->accepting[0] != copy->original->id))
                return;
        if (!node_is_kept_out(copy->engine.node) ||
            !node_has_duplicate(copy->engine.node, copy->node))
                sim_fail(s, "the copy does not know that it is the second machine");
        for (unsigned i = 1; s->twin.reaches_members && i <= s->plan.n_nodes; i++)
                if (is_member(s, i) && !node_has_duplicate(s->machines[i].engine.node, copy->node))
                        sim_fail(s, "%s does not report the copy", sim_node_name(s, (node_id)i));
        s->tally.twins_kept_out++;
}

static void look_at_both(struct sim *s, struct occurrence *o)
{
        struct machine *first = s->twin.copy->original;

        check_undisturbed(s);
        if (s->now < o->number) {
                queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
                return;
        }
        check_reported(s);
        if (!s->twin.reaches_members) {
                s->over = true;
                return;
        }
        machine_crash(s, first, USEC_INFINITY / 2);
        end_first(s);
}

static void boot_copy(struct sim *s, struct machine *first)
{
        struct machine *copy = sim_machine(s, (node_id)(s->plan.n_machines + 1));
        struct disk *kept = first->copy;

        copy->id = (node_id)(s->plan.n_machines + 1);
        copy->original = first;
        copy->node = first->node;
        copy->joined = first->joined;
        copy->is_on_raft = first->is_on_raft;
        copy->lists_two = first->lists_two;
        disk_keep(first);
        copy->disk = *first->copy;
        free(first->copy);
        first->copy = kept;
        memcpy(copy->disk.memo, first->disk.memo, sizeof(copy->disk.memo));
        for (size_t i = 0; i < s->plan.n_services; i++) {
                copy->hands[i].database = first->hands[i].database;
                copy->hands[i].epoch_seen = first->hands[i].epoch_seen;
                s->twin.epochs[i] = s->epoch_accepted[i];
        }
        s->plan.ppm[copy->id] = 0;
        s->twin.copy = copy;
        STORY(s, copy, "is a copy of %s", sim_node_name(s, first->id));
        hands_machine_crash(s, copy);
        machine_boot(s, copy);
}

static void call_all(struct sim *s, struct occurrence *o)
{
        struct machine *copy = s->twin.copy;

        for (unsigned i = 1; i <= s->plan.n_nodes; i++)
                if (is_member(s, i) && i != copy->original->id && !has_met(&s->machines[i], copy))
                        duplicate_call_later(s, &s->machines[i], copy);
        queue_plan_again(&s->queue, o, s->now + CALL_EVERY);
}

static void begin(struct sim *s, struct occurrence *o)
{
        node_id id = (node_id)sim_between(s, 1, s->plan.n_nodes), master = s->accepting[0];
        enum kind kind = (enum kind)sim_between(s, 0, s->plan.has_etcd ? 2 : 1);
        struct machine *first = sim_machine(s, kind == TAKES_ADDRESS || sim_chance(s, 600) ? master
                                                                                           : id);

        (void)o;
        if (master == NODE_NOBODY || !heal_can_spare(s, first)) {
                s->over = true;
                return;
        }
        boot_copy(s, first);
        (void)sim_plan_at(s, s->now, call_all, NULL);
        s->twin.reaches_members = kind != ONLY_ETCD;
        for (unsigned i = s->plan.has_etcd ? SIM_ETCD : 1; i <= s->plan.n_machines; i++) {
                if (kind == TAKES_ADDRESS && i != first->id)
                        cut(s, first->id, (node_id)i);
                if (kind == ONLY_ETCD && i != SIM_ETCD)
                        cut(s, s->twin.copy->id, (node_id)i);
        }
        if (kind == TAKES_ADDRESS) {
                end_first(s);
                return;
        }
        s->twin.first_lives = true;
        /* Long enough for every objection to run out, unless it is repeated. */
        sim_plan_at(s, s->now, look_at_both, NULL)->number = s->now + REPORTED_WITHIN +
                                                             sim_between(s, 0, 3 * s->plan.ttl);
}

void twin_start(struct sim *s)
{
        if (s->plan.n_machines == MEMBERS_MAX || check_clock_lies(s) || s->tally.etcd_forks > 0)
                s->over = true;
        else
                (void)sim_plan_at(s, s->now + 2 * s->plan.ttl + USEC_PER_SEC, begin, NULL);
}
