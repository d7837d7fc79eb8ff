/*
 * Seeds with two members and etcd as their tiebreaker. etcd is slow, cut off and down, and its
 * operators delete the keys and restore them from snapshots.
 *
 * Mostly they do so only while no record is taken, and all checks apply. In hostile seeds they do
 * it at any time, while the members are cut off from each other. That may split the log, so the
 * only check left is that there are never two masters.
 */
#include <string.h>

#include "election/base/memory.h"
#include "tests/sim/sim.h"

enum {
        HOSTILE_SEEDS = 4, /* one in so many */
        SLOW_PERMILLE = 20,
};

struct exchange {
        struct tiebreak_request request;
        struct tiebreak_answer answer;
        usec_t deadline;
};

void etcd_plan(struct sim_plan *p)
{
        p->has_etcd = true;
        p->is_etcd_hostile = p->seed % HOSTILE_SEEDS == 0 && p->change_every == 0;
        p->only_blips = false;
        p->heal_all = true;
        p->n_machines -= p->n_nodes - 2;
        if (p->change_every == 0)
                p->n_machines = 2;
        p->n_nodes = p->n_candidates = 2;
        p->sync.number = 1;
        p->earlier_permille = 0;
        /* Two members withstand neither a clock that lies nor the loss of what one wrote alone. */
        p->fault_weight[FAULT_DISK_ROT] = p->fault_weight[FAULT_DISK_COPY] = 0;
        for (unsigned i = 1; i <= MEMBERS_MAX; i++)
                p->ppm[i] = p->ppm[i] > SIM_PPM_MAX ? SIM_PPM_MAX : p->ppm[i];
}

static struct etcd_key *key_of(struct sim *s, uint64_t pair)
{
        struct etcd_keys *keys = &s->etcd.keys;

        for (size_t i = 0; i < keys->n; i++)
                if (keys->list[i].pair == pair)
                        return &keys->list[i];
        if (keys->n == SIM_ETCD_KEYS_MAX) {
                sim_fail(s, "too many keys in etcd");
                keys->n--;
        }
        keys->list[keys->n] = (struct etcd_key){ .pair = pair };
        return &keys->list[keys->n++];
}

static bool reaches(const struct sim *s, const struct machine *m)
{
        return s->now >= s->etcd.down_until && s->now >= s->etcd.cut_until[m->id];
}

static usec_t delay_of(struct sim *s)
{
        if (!s->faults_stopped && sim_chance(s, SLOW_PERMILLE))
                return fault_length(s, sim_between(s, 0, s->plan.ttl));
        return sim_between(s, s->plan.delay_min, s->plan.delay_max + s->plan.sync_max);
}

static void answer_comes(struct sim *s, struct occurrence *o)
{
        const struct exchange *x = o->data;
        struct node_event event = { .type = NODE_TIEBREAK_ANSWERED, .tiebreak = &x->answer };

        if (engine_takes(s, o))
                engine_feed(s, o->machine, &event);
}

static void plan_answer(struct sim *s, const struct occurrence *asked, usec_t at,
                        const struct tiebreak_answer *answer)
{
        struct occurrence *o = sim_plan_at(s, at, answer_comes, asked->machine);

        o->life = asked->life;
        o->data = must_copy(&(struct exchange){ .answer = *answer }, sizeof(struct exchange));
}

static struct tiebreak_answer serve(struct sim *s, const struct machine *m,
                                    const struct tiebreak_request *r)
{
        struct etcd_key *key = key_of(s, r->pair);

        if (!r->next.exists || !tiebreak_value_equal(&key->value, &r->expected))
                return (struct tiebreak_answer){ .outcome = TIEBREAK_READ, .found = key->value };
        STORY(s, m, "writes to etcd: %s", r->next.text);
        key->value = r->next;
        return (struct tiebreak_answer){ .outcome = TIEBREAK_WRITTEN };
}

/* A request that its sender has given up is served all the same. */
static void request_comes(struct sim *s, struct occurrence *o)
{
        const struct exchange *x = o->data;
        struct tiebreak_answer answer = { .outcome = TIEBREAK_FAILED };
        usec_t at = s->now + delay_of(s);

        if (reaches(s, o->machine))
                answer = serve(s, o->machine, &x->request);
        if (s->now >= x->deadline)
                return;
        if (at >= x->deadline)
                answer = (struct tiebreak_answer){ .outcome = TIEBREAK_FAILED };
        if (at >= x->deadline || (answer.outcome == TIEBREAK_FAILED && sim_chance(s, 500)))
                at = x->deadline;
        plan_answer(s, o, at, &answer);
}

void etcd_ask(struct sim *s, struct machine *m, const struct tiebreak_request *request)
{
        struct exchange x = { .request = *request, .deadline = s->now + request->limit };
        usec_t at = s->now + delay_of(s);
        struct occurrence *o = sim_plan_at(s, at, request_comes, m);

        o->life = m->engine.life;
        o->data = must_copy(&x, sizeof(x));
        if (at >= x.deadline)
                plan_answer(s, o, x.deadline, &x.answer);
}

static bool is_taken(const struct sim *s)
{
        for (size_t i = 0; i < s->etcd.keys.n; i++)
                if (tiebreak_record_parse(&s->etcd.keys.list[i].value).state == TIEBREAK_TAKEN)
                        return true;
        return false;
}

/* The owner of the record cannot write it again, and the other member forgets having seen it. */
static void hide_restore(struct sim *s)
{
        for (node_id id = 1; id <= 2; id++) {
                struct machine *m = sim_machine(s, id);

                if (m->engine.running && raft_is_alone(node_raft(m->engine.node)))
                        s->etcd.cut_until[id] = s->now + sim_between(s, 0, 3 * s->plan.ttl);
                else
                        engine_crash(s, m);
        }
}

/* A snapshot is restored a TTL after it was taken, at the earliest. */
static void operate(struct sim *s)
{
        struct etcd *e = &s->etcd;

        if (sim_chance(s, e->snapshot_at == 0 ? 1000 : is_taken(s) ? 30 : 150)) {
                e->snapshot = e->keys;
                e->snapshot_at = s->now;
                return;
        }
        if (is_taken(s)) {
                if (!s->plan.is_etcd_hostile)
                        return;
                if (!e->may_have_forked) {
                        network_cut(s, 1, 2, USEC_INFINITY / 2);
                        network_cut(s, 2, 1, USEC_INFINITY / 2);
                }
                e->may_have_forked = true;
                s->tally.etcd_taken_lost++;
        }
        if (s->now > e->snapshot_at + s->plan.ttl + s->plan.ttl / 100 && sim_chance(s, 600)) {
                STORY(s, NULL, "etcd is restored from a snapshot");
                e->keys = e->snapshot;
                s->tally.etcd_restores++;
                if (e->may_have_forked && sim_chance(s, 500))
                        hide_restore(s);
        } else {
                STORY(s, NULL, "the keys in etcd are deleted");
                e->keys.n = 0;
                s->tally.etcd_deletions++;
        }
}

static void strike(struct sim *s, struct occurrence *o)
{
        usec_t until = s->now + fault_length(s, sim_between(s, 0, 3 * s->plan.ttl));
        node_id id = (node_id)sim_between(s, 1, 2);

        if (s->faults_stopped)
                return;
        if (sim_chance(s, 600)) {
                operate(s);
        } else if (sim_chance(s, 300)) {
                STORY(s, NULL, "etcd is down for %llu us", (unsigned long long)(until - s->now));
                s->etcd.down_until = until;
                s->tally.etcd_outages++;
        } else {
                STORY(s, sim_machine(s, id), "does not reach etcd for %llu us",
                      (unsigned long long)(until - s->now));
                s->etcd.cut_until[id] = until;
        }
        queue_plan_again(
                &s->queue, o,
                s->now + sim_about(s, s->plan.is_etcd_hostile ? s->plan.ttl / 2 : 2 * s->plan.ttl));
}

void etcd_start_faults(struct sim *s)
{
        if (s->plan.has_etcd)
                (void)sim_plan_at(s, s->now, strike, NULL);
}

bool etcd_is_ready(const struct sim *s)
{
        for (node_id id = 1; id <= 2; id++) {
                const struct machine *m = &s->machines[id];
                struct node_tiebreak_view v;

                if (!engine_is_listening(s, m))
                        return false;
                v = node_tiebreak_view(m->engine.node);
                if (v.state != TIEBREAK_FREE || !v.is_ready[1] || !v.is_ready[2])
                        return false;
        }
        return true;
}
