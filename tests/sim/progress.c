/*
 * The end of a seed of --network: links go bad for good, and the promise of progress must hold all
 * the same. First the master must outlive a mishap elsewhere. Then it dies, and must be replaced.
 * The bounds are explained in README.md.
 */
#include <inttypes.h>
#include <string.h>

#include "tests/sim/sim.h"

#define LOOK_EVERY (10 * USEC_PER_MSEC)
#define FOR_GOOD (USEC_INFINITY / 2)
#define NOTICED (15 * USEC_PER_SEC) /* members know by then what is wrong with a link */
#define OUTAGE_NOTICED (3 * USEC_PER_SEC) /* a poll of etcd has timed out by then */
#define AWAY_MAX (15 * USEC_PER_SEC)
#define GRACE (3 * USEC_PER_SEC) /* and two election timeouts: rule S6 */
#define HAND_OVER (1500 * USEC_PER_MSEC) /* a leader waits so long before it gives way */
#define TAKEOVER_MAX (90 * USEC_PER_SEC) /* however bad the links are */

enum {
        ELECTION_TIMEOUTS = 4, /* two attempts */
        ROUND_TRIPS = 8, /* inquiry 1, expiry 2, reports 1, grant 2, record of standbys 2 */
        FENCE_ROUND_TRIPS = 4, /* two more commits */
        LOSS_LIGHT_PERMILLE = 50,
};

/* What a link is good for, at worst. */
enum grade {
        GRADE_USELESS, /* cut, too narrow or too long: nothing is promised */
        GRADE_SHAKY, /* it flaps, or loses much */
        GRADE_SOUND, /* it loses little */
        GRADE_CLEAN,
};

static enum grade grade_one_way(const struct wire *w)
{
        if (w->is_blocked || (w->packet_max != 0 && w->packet_max < SIM_PACKET_MAX))
                return GRADE_USELESS;
        if (w->flaps || w->loss_permille > LOSS_LIGHT_PERMILLE)
                return GRADE_SHAKY;
        return w->loss_permille > 0 ? GRADE_SOUND : GRADE_CLEAN;
}

static bool is_linked(const struct sim *s, node_id a, node_id b, enum grade grade)
{
        return a == b ||
               (wire_round_trip(s, a, b) <= s->plan.round_trip_max &&
                grade_one_way(&s->wires[a][b]) >= grade && grade_one_way(&s->wires[b][a]) >= grade);
}

static node_set set_of(unsigned first, unsigned last)
{
        return (node_set)((2u << last) - (1u << first));
}

/* @hub and the members that it is linked with, apart from the dead. */
static node_set around(const struct sim *s, node_id hub, enum grade grade)
{
        node_set set = 0;

        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++)
                if (!(s->dead >> id & 1) && is_linked(s, hub, id, grade))
                        set |= set_of(id, id);
        return set;
}

static bool is_majority(const struct sim *s, node_set set)
{
        return (unsigned)__builtin_popcount(set) > s->plan.n_nodes / 2;
}

static usec_t longest_round_trip(const struct sim *s)
{
        usec_t longest = 0;

        for (node_id a = 0; a <= (node_id)s->plan.n_nodes; a++)
                for (node_id b = 0; b < a; b++)
                        if (wire_round_trip(s, a, b) > longest)
                                longest = wire_round_trip(s, a, b);
        return longest < s->plan.round_trip_max ? longest : s->plan.round_trip_max;
}

usec_t progress_calm_needed(const struct sim *s)
{
        const struct sim_plan *p = &s->plan;
        unsigned round_trips = ROUND_TRIPS + (p->fencing.when != FENCING_OFF) * FENCE_ROUND_TRIPS;

        return ELECTION_TIMEOUTS * p->election_timeout + p->renew + p->step_max +
               round_trips * (longest_round_trip(s) + p->sync_max);
}

/* The worst of the connections between @hub and @set. */
static enum wire_flow flow_around(const struct sim *s, node_id hub, node_set set)
{
        enum wire_flow worst = WIRE_FLOWING;

        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++) {
                if (id == hub || !node_set_has(set, id))
                        continue;
                if (wire_flow(s, hub, id) < worst)
                        worst = wire_flow(s, hub, id);
                if (wire_flow(s, id, hub) < worst)
                        worst = wire_flow(s, id, hub);
        }
        return worst;
}

/* Calm time stands still during a retransmission, and begins anew when a connection breaks. */
static void count_calm(struct trial *t, enum wire_flow flow)
{
        if (flow == WIRE_BROKEN)
                t->calm = 0;
        else if (flow == WIRE_FLOWING)
                t->calm += LOOK_EVERY;
}

/* The dead master. */

static bool is_within_max_loss(const struct sim *s, node_id id)
{
        uint64_t last = s->machines[s->trial.master].hands[0].database.lsn;

        return last - s->machines[id].hands[0].database.lsn <= s->plan.max_loss;
}

/* With synchronous replication, it takes all standbys to show that one has every commit. */
static bool has_successor(const struct sim *s, node_set set)
{
        bool has_one = false, has_all = true;

        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++) {
                const struct database *d = &s->machines[id].hands[0].database;
                bool is_fit = node_set_has(set, id) &&
                              (!s->plan.has_etcd || is_linked(s, id, SIM_ETCD, GRADE_CLEAN)) &&
                              (!s->plan.has_database ||
                               (d->running && !d->primary && is_within_max_loss(s, id)));

                if (id == s->trial.master)
                        continue;
                has_one = has_one || is_fit;
                has_all = has_all && is_fit && is_linked(s, id, s->trial.master, GRADE_SOUND) &&
                          d->streaming;
        }
        return s->plan.sync.mode == SYNC_ASYNC ? has_one : has_all && s->trial.is_protected;
}

/* Finds the best group that is promised a takeover. With etcd, that may be a standby alone. */
static void find_group(struct sim *s)
{
        struct trial *t = &s->trial;

        for (enum grade grade = GRADE_CLEAN; grade > GRADE_USELESS; grade--)
                for (node_id hub = 1; hub <= (node_id)s->plan.n_nodes; hub++) {
                        node_set set = around(s, hub, grade);

                        if (hub == t->master || !has_successor(s, set) ||
                            !(s->plan.has_etcd || is_majority(s, set)))
                                continue;
                        t->hub = hub;
                        t->group = set;
                        return;
                }
}

static void fail_to_replace(struct sim *s)
{
        const struct trial *t = &s->trial;

        sim_fail(s, "no successor of %s after %" PRIu64 " ms, though %s %s",
                 sim_node_name(s, t->master), (s->now - t->since) / USEC_PER_MSEC,
                 sim_node_name(s, t->hub != NODE_NOBODY ? t->hub : t->prophet),
                 t->hub != NODE_NOBODY ? "reaches all that it takes" : "has foreseen one");
}

static uint64_t count_milestones(const struct sim *s, node_set set)
{
        uint64_t count = 0;

        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++)
                if (node_set_has(set, id))
                        count += milestones_last(&s->machines[id].disk.milestones).number;
        return count;
}

/* Whether the time that the promise allows is over. */
static bool is_overdue(struct sim *s)
{
        struct trial *t = &s->trial;
        enum wire_flow flow = flow_around(s, t->hub, t->group);

        t->is_shaken = t->is_shaken || flow != WIRE_FLOWING;
        if (s->now < t->quiet_until)
                return false;
        count_calm(t, flow);
        if (t->calm < progress_calm_needed(s))
                return false;
        if (!t->is_shaken)
                return true;
        if (!t->had_grace) {
                t->had_grace = true;
                t->quiet_until = s->now + GRACE + 2 * s->plan.election_timeout;
        } else if (!t->had_false_restart && count_milestones(s, t->group) != t->milestones) {
                /* A milestone that was lost with a connection looks like a restart (rule D8). */
                t->had_false_restart = true;
                t->quiet_until = s->now + s->plan.ttl;
        } else {
                return true;
        }
        t->calm = 0;
        return false;
}

/* Under heavy loss, the measured round trips wander, and may pass the limit only after the death. */
static bool has_become_too_slow(const struct sim *s)
{
        const struct trial *t = &s->trial;
        const struct machine *hub = &s->machines[t->hub];

        for (node_id id = 1; !s->plan.has_etcd && id <= (node_id)s->plan.n_nodes; id++)
                if (node_set_has(t->group, id) && !is_linked(s, t->hub, id, GRADE_SOUND) &&
                    node_link_view(hub->engine.node, t->hub, id).slow_trip > s->plan.ttl / 5)
                        return true;
        return false;
}

static void await_successor(struct sim *s, struct occurrence *o)
{
        struct trial *t = &s->trial;
        usec_t took = s->now - t->since;
        bool is_due = (t->hub != NODE_NOBODY && !t->is_too_slow) || t->prophet != NODE_NOBODY;

        if (s->accepting[0] != NODE_NOBODY && s->accepting[0] != t->master) {
                STORY(s, sim_machine(s, s->accepting[0]), "has taken over after %" PRIu64 " ms",
                      took / USEC_PER_MSEC);
                s->tally.takeovers_promised += t->hub != NODE_NOBODY;
                s->tally.takeovers_foreseen += t->prophet != NODE_NOBODY;
                s->over = true;
                return;
        }
        if (took > TAKEOVER_MAX && has_become_too_slow(s))
                is_due = false;
        if (took < FAILOVER_RETURN_WAIT + s->plan.ttl && successor_waits_for_last_master(s, 0) &&
            t->prophet == NODE_NOBODY)
                t->calm = 0;
        if ((t->hub != NODE_NOBODY && is_overdue(s)) || (is_due && took > TAKEOVER_MAX))
                fail_to_replace(s);
        else if (!is_due &&
                 took > (s->plan.max_loss != UINT64_MAX || t->is_too_slow ? TAKEOVER_MAX : NOTICED))
                s->over = true;
        else
                queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
}

/* Asks @m as "failoverctl can-failover" does: see engine_foresee(). */
static struct failover_prospect foresee(const struct sim *s, const struct machine *m)
{
        const struct node *n = m->engine.node;
        const struct raft *r = node_raft(n);
        struct failover_voters voters = { .quorum = s->plan.has_etcd
                                                            ? 0
                                                            : raft_quorum(raft_members(r)) };
        struct failover_prospect readiness = { .reason = "it is not in touch with the store" };

        if (!node_is_connected(n) || !node_is_current(n))
                return readiness;
        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++) {
                node_id member = s->machines[id].node;
                bool answers = s->plan.has_etcd ? node_hears(n, member)
                                                : raft_role(r) != RAFT_LEADER ||
                                                          !raft_peer_view(r, member).is_silent;

                voters.is_up[member] = id == m->id ||
                                       (s->wires[m->id][id].state == WIRE_OPEN && answers);
        }
        node_foresee(n, 0, machine_clock(s, m), &voters, &readiness);
        return readiness;
}

static bool is_flawless(const struct sim *s)
{
        for (node_id a = 1; a <= (node_id)s->plan.n_nodes; a++)
                for (node_id b = 0; b < a; b++)
                        if (!is_linked(s, a, b, GRADE_CLEAN))
                                return false;
        return s->now >= s->etcd.down_until;
}

/* Each yes is a promise. A no needs a reason. */
static void ask_all(struct sim *s)
{
        struct trial *t = &s->trial;

        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++) {
                const struct machine *m = sim_machine(s, id);
                struct failover_prospect p;

                if (!engine_is_listening(s, m))
                        continue;
                p = foresee(s, m);
                STORY(s, m, "foresees: %s", p.reason);
                if (id == t->hub && strstr(p.reason, "more than a fifth of the TTL"))
                        t->is_too_slow = true;
                /* What the master wrote in its last moments, nobody can foresee. */
                if (p.successor != NODE_NOBODY && is_within_max_loss(s, p.successor))
                        t->prophet = id;
                if (p.successor == NODE_NOBODY && t->hub != NODE_NOBODY && is_flawless(s))
                        sim_fail(s, "%s foresees no failover on a flawless network: %s",
                                 sim_node_name(s, id), p.reason);
        }
}

/* Rule P1 forbids such a standby to take over, and it may be the only one with the last commits. */
static bool has_pledged_standby(const struct sim *s)
{
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                if (id != s->accepting[0] && strstr(s->machines[id].disk.memo, "pledge "))
                        return s->now < s->etcd.down_until; /* otherwise it must be released */
        return false;
}

static void kill_master(struct sim *s)
{
        struct trial *t = &s->trial;

        *t = (struct trial){ .master = s->accepting[0],
                             .since = s->now,
                             .quiet_until = s->now + s->plan.ttl,
                             .is_protected = commits_are_protected(s, 0) &&
                                             !has_pledged_standby(s) };
        s->dead |= set_of(t->master, t->master);
        find_group(s);
        t->milestones = count_milestones(s, t->group);
        ask_all(s);
        /* Who has not reached the leader or etcd until now has had an outage of its own. */
        t->is_shaken = !is_flawless(s);
        machine_crash(s, sim_machine(s, t->master), FOR_GOOD);
        if (t->hub == NODE_NOBODY && t->prophet == NODE_NOBODY)
                loss_make_forget(s);
        if (s->now < s->etcd.down_until) {
                s->etcd.down_until = s->now + s->plan.ttl;
                t->quiet_until = s->etcd.down_until + s->plan.ttl + 2 * USEC_PER_SEC; /* rule E3 */
        }
        (void)sim_plan_at(s, s->now + LOOK_EVERY, await_successor, NULL);
}

/* The healthy master. */

/* Whether the members in @set are enough to renew the lease of the master. */
static bool can_renew(const struct sim *s, node_set set)
{
        node_set candidates = set_of(1, s->plan.n_candidates);

        if (!s->plan.has_etcd)
                return is_majority(s, set);
        return ((set & candidates) == candidates && !s->trial.lacks_tally) ||
               (s->now >= s->etcd.down_until &&
                is_linked(s, s->trial.master, SIM_ETCD, GRADE_CLEAN));
}

/* The members whose connections with the master are at least @flow now. */
static node_set in_touch(const struct sim *s, enum wire_flow flow)
{
        node_id master = s->trial.master;
        node_set set = around(s, master, GRADE_SHAKY);

        for (node_id id = 1; id <= (node_id)s->plan.n_nodes; id++)
                if (flow_around(s, master, set_of(id, id)) < flow)
                        set &= (node_set)~set_of(id, id);
        return set;
}

static bool is_shut_down(const struct sim *s)
{
        const struct hands *h = &s->machines[s->trial.master].hands[0];

        return !h->armed || h->letting_go;
}

static bool may_miss_leader(const struct sim *s)
{
        return !s->plan.has_etcd &&
               around(s, s->trial.master, GRADE_CLEAN) != set_of(1, s->plan.n_nodes);
}

static void check_master(struct sim *s)
{
        struct trial *t = &s->trial;
        const char *name = sim_node_name(s, t->master);

        count_calm(t, can_renew(s, in_touch(s, WIRE_FLOWING))   ? WIRE_FLOWING
                      : can_renew(s, in_touch(s, WIRE_STALLED)) ? WIRE_STALLED
                                                                : WIRE_BROKEN);
        if (s->accepting[0] == t->master) {
                s->tally.resumptions_promised += t->is_suspended;
                t->is_suspended = false;
                t->calm = 0;
                return;
        }
        t->is_suspended = true;
        if (is_shut_down(s) && !t->must_survive)
                t->master = NODE_NOBODY;
        else if (is_shut_down(s))
                sim_fail(s, "%s is shut down, though it reaches enough members", name);
        else if (t->must_serve)
                sim_fail(s, "%s does not serve, though it reaches enough members", name);
        else if (t->calm > progress_calm_needed(s) + (may_miss_leader(s) ? HAND_OVER : 0))
                sim_fail(s, "%s does not resume, though it reaches enough members", name);
}

/* A false hint makes a member doubt its leader for a moment, in which it rightly promises nothing. */
static bool is_misled(const struct sim *s)
{
        for (unsigned i = 1; s->plan.hints == HINTS_LYING && i <= s->plan.n_nodes; i++)
                if (engine_is_listening(s, &s->machines[i]) &&
                    !node_is_connected(s->machines[i].engine.node))
                        return is_flawless(s);
        return false;
}

static void watch_master(struct sim *s, struct occurrence *o)
{
        struct trial *t = &s->trial;

        if (t->master != NODE_NOBODY)
                check_master(s);
        if (s->now < t->quiet_until ||
            ((s->accepting[0] == NODE_NOBODY || is_misled(s)) && s->now < t->quiet_until + NOTICED))
                queue_plan_again(&s->queue, o, s->now + LOOK_EVERY);
        else if (s->accepting[0] == NODE_NOBODY || s->accepting[0] != t->master)
                s->over = true;
        else
                kill_master(s);
}

/* What is demanded while the member @away, which may be nobody, is missing for a while. */
static void set_demands(struct sim *s, node_id away)
{
        struct trial *t = &s->trial;
        node_set clean = around(s, t->master, GRADE_CLEAN) & (node_set)~set_of(away, away);

        t->must_serve = t->must_serve && can_renew(s, clean);
        t->must_survive = t->must_survive && can_renew(s, around(s, t->master, GRADE_SOUND));
}

static void restart_engine(struct sim *s, struct machine *m)
{
        struct trial *t = &s->trial;

        /*
         * A new engine cannot suspend the service before it has renewed (rule S5). With Raft it
         * needs the leader for that, which may be any member, and may have to be elected first.
         */
        if (may_miss_leader(s))
                t->must_serve = false;
        t->must_survive = t->must_survive && t->must_serve;
        t->must_serve = t->must_serve && s->plan.has_etcd;
        engine_crash(s, m);
        hands_start_engine(s, m, sim_between(s, 1, 200) * USEC_PER_MSEC);
}

static void mishap(struct sim *s, struct occurrence *o)
{
        struct trial *t = &s->trial;
        struct machine *m = sim_machine(s, (node_id)sim_between(s, 1, s->plan.n_nodes));
        usec_t away = sim_between(s, USEC_PER_MSEC, AWAY_MAX);

        (void)o;
        if (t->master == NODE_NOBODY)
                return;
        t->lacks_tally = m->id != t->master && m->id <= s->plan.n_candidates &&
                         (t->tallies_kept_from == 0 || s->now < t->tallies_kept_from);
        set_demands(s, m->id == t->master ? NODE_NOBODY : m->id);
        if (m->id == t->master) {
                restart_engine(s, m);
                return;
        }
        machine_crash(s, m, away);
        t->quiet_until += away;
}

static void etcd_fails(struct sim *s, struct occurrence *o)
{
        (void)o;
        etcd_go_down(s, FOR_GOOD);
        s->trial.tallies_kept_from = s->now + OUTAGE_NOTICED;
        if (s->trial.master != NODE_NOBODY)
                set_demands(s, NODE_NOBODY);
}

static void begin(struct sim *s, struct occurrence *o)
{
        usec_t mishap_at = s->now + sim_between(s, s->plan.ttl, NOTICED);

        (void)o;
        s->trial = (struct trial){ .master = s->accepting[0],
                                   .quiet_until = mishap_at + NOTICED,
                                   .must_serve = true,
                                   .must_survive = true };
        s->over = s->accepting[0] == NODE_NOBODY;
        if (s->over)
                return;
        STORY(s, NULL, "the trial of progress begins");
        /* With etcd, the API serves one key: the lock of a drill, which runs on one member. */
        if (s->plan.has_etcd)
                s->only_writer = (node_id)(1 + s->plan.seed % s->plan.n_nodes);
        terrain_spoil(s, FOR_GOOD);
        set_demands(s, NODE_NOBODY);
        loss_hold_back(s);
        if (s->plan.has_etcd && sim_chance(s, 600))
                (void)sim_plan_at(s, sim_between(s, s->now, mishap_at - 1), etcd_fails, NULL);
        if (sim_chance(s, 800))
                (void)sim_plan_at(s, mishap_at, mishap, NULL);
        (void)sim_plan_at(s, s->now, watch_master, NULL);
}

/* Orders that were given during the faults, and their effects, are over by then. */
void progress_start(struct sim *s)
{
        (void)sim_plan_at(s, s->now + NOTICED, begin, NULL);
}
