/* What must hold after every step, looked at from outside and in true time. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/etcd-record.h"
#include "tests/sim/sim.h"

#define STATUS_OLD_MAX (300 * USEC_PER_MSEC)

enum {
        FULL_KNOWN_AFTER = 4, /* election timeouts, until a leader must know whose disk is full */
};

uint64_t check_digest(const uint8_t *bytes, size_t n, uint64_t digest)
{
        uint64_t word;

        for (; n >= sizeof(word); bytes += sizeof(word), n -= sizeof(word)) {
                memcpy(&word, bytes, sizeof(word));
                digest = (digest ^ word) * 0x9e3779b97f4a7c15u;
                digest ^= digest >> 29;
        }
        for (; n > 0; bytes++, n--)
                digest = (digest ^ *bytes) * 0x9e3779b97f4a7c15u;
        return digest ^ digest >> 32;
}

static uint64_t entry_digest(const struct raft_entry *e)
{
        return check_digest(e->bytes, e->n, e->term * 31 + (uint64_t)e->type + 1);
}

/* One leader a term. */
static void check_leader(struct sim *s, struct machine *m, uint64_t term)
{
        for (size_t i = 0; i < s->n_leaders; i++)
                if (s->leaders[i].term == term && s->leaders[i].id != m->id)
                        sim_fail(s, "two leaders in term %" PRIu64 ": %s and %s", term,
                                 sim_node_name(s, s->leaders[i].id), sim_node_name(s, m->id));
        MUST_GROW(s->leaders, s->n_leaders, s->n_leaders_max);
        s->leaders[s->n_leaders++] = (struct leadership){ term, m->id };
        if (term >= s->newest.term)
                s->newest = (struct leadership){ term, m->id };
}

/* A member can leave etcd before it has read its own last write. Raft then never sees that entry. */
static bool is_left_in_etcd(struct sim *s, size_t index)
{
        for (unsigned i = 1; i <= s->plan.n_machines; i++) {
                const struct machine *m = sim_machine(s, (node_id)i);
                const struct node *n = m->is_on_raft ? m->engine.node : NULL;
                const struct raft_entry *e = n ? node_entry_at(n, index) : NULL;

                if (e && e->term == s->committed[index - 1].term)
                        return false;
        }
        return etcd_term_is_ours(s->committed[index - 1].term);
}

/* Leader completeness: what was committed in earlier terms is in the log of every new leader. */
static void check_complete(struct sim *s, struct machine *m, uint64_t term)
{
        size_t i = s->n_committed;
        const struct raft_entry *e;

        while (i > 0 && s->committed[i - 1].term_seen >= term)
                i--;
        if (i == 0)
                return;
        if (i <= raft_index_snapshot(node_raft(m->engine.node)))
                return; /* compared when the snapshot was installed, or its entries were committed */
        e = node_entry_at(m->engine.node, i);
        if (e && entry_digest(e) == s->committed[i - 1].digest)
                return;
        if (s->plan.moves && is_left_in_etcd(s, i))
                s->tally.etcd_forks++;
        else
                sim_fail(s, "%s leads term %" PRIu64 " without the committed entry %zu",
                         sim_node_name(s, m->id), term, i);
}

static void note_key(struct sim *s, uint64_t index, const struct store_command *c)
{
        uint64_t number = 0;

        if (c->key.value && c->key.value[0] == 'w' && !c->key.system)
                number = strtoull(c->key.value + 1, NULL, 10);
        if (number == 0 || number > s->n_requests)
                return;
        s->requests[number - 1].index = index;
        if (c->key.has_ttl)
                s->committed[index - 1].lives_until = s->requests[number - 1].sent + c->key.ttl -
                                                      c->key.ttl * SIM_PPM_MAX / 1000000 - 1;
}

/* Notes why the engine lets go. An order may be cancelled before the release is committed. */
void check_let_go(const struct sim *s, struct machine *m, const struct node_effect *e)
{
        struct node_service_view view;

        node_service_view(m->engine.node, e->service, machine_clock(s, m), &view);
        if (view.order.type == FAILOVER_ORDER_FAILOVER)
                m->hands[e->service].epoch_forced = e->epoch;
        if (view.state != FAILOVER_RELEASING)
                m->hands[e->service].epoch_lost = e->epoch;
}

/* A release in favour of another node, unless an operator accepts that something is lost. */
static void note_release(struct sim *s, const struct store_command *c)
{
        struct machine *m = sim_machine(s, c->origin.node);

        for (size_t i = 0; i < s->plan.n_services; i++) {
                if (strcmp(c->service, s->services[i].name) != 0)
                        continue;
                s->handovers[i] = (struct handover){ 0 };
                if (c->reserved_for == NODE_NOBODY || !m->engine.running || !s->plan.has_database)
                        return;
                if (m->hands[i].epoch_forced != c->epoch)
                        s->handovers[i] = (struct handover){ .to = c->reserved_for,
                                                             .lsn = m->hands[i].database.lsn };
        }
}

bool check_clock_lies(const struct sim *s)
{
        for (unsigned i = 1; i <= s->plan.n_machines; i++)
                if (s->plan.ppm[i] > SIM_PPM_MAX)
                        return true;
        return s->tally.machine_pauses > 0;
}

/* When nothing keeps the candidates from comparing, none has more than the one that is promoted. */
static void check_choice(struct sim *s, const struct machine *m, size_t service)
{
        const struct database *chosen = &m->hands[service].database;
        bool differs = false;

        for (unsigned i = 1; i <= s->plan.n_candidates; i++) {
                const struct machine *other = sim_machine(s, (node_id)i);
                const struct database *d = &other->hands[service].database;

                if (other == m || !d->running || d->hung || d->primary || s->dead >> i & 1)
                        continue;
                if (database_has_all(s, service, chosen, d))
                        differs = differs || d->lsn != chosen->lsn ||
                                  d->timeline != chosen->timeline;
                else
                        sim_fail(s,
                                 "%s is promoted with timeline %" PRIu64 ", %" PRIu64
                                 ", and %s has %" PRIu64 ", %" PRIu64,
                                 sim_node_name(s, m->id), chosen->timeline, chosen->lsn,
                                 sim_node_name(s, other->id), d->timeline, d->lsn);
        }
        s->tally.choices += differs;
}

void check_promotion(struct sim *s, struct machine *m, size_t service)
{
        struct handover *h = &s->handovers[service];
        uint64_t lsn = m->hands[service].database.lsn;

        if (s->calm_since != 0 && !check_clock_lies(s) && sim_sync(s, service)->mode == SYNC_ASYNC)
                check_choice(s, m, service);
        loss_check_promotion(s, m, service);
        if (h->to == m->id && lsn < h->lsn)
                sim_fail(s, "the hand-over of %s to %s lost %" PRIu64 " bytes",
                         s->services[service].name, sim_node_name(s, m->id), h->lsn - lsn);
        s->tally.handovers += h->to == m->id;
        *h = (struct handover){ 0 };
}

/* Whether the engine of @m knows how its database is, and what has been committed. */
static bool is_up_to_date(const struct sim *s, const struct machine *m, size_t service)
{
        usec_t since = m->hands[service].database.streaming_since;

        since = since > m->engine.slept_at ? since : m->engine.slept_at;
        since = since > m->executor_paused_until ? since : m->executor_paused_until;
        return s->now > since + STATUS_OLD_MAX &&
               raft_index_committed(node_raft(m->engine.node)) == s->n_committed;
}

/*
 * A standby that receives from a master goes on until that one must have closed, whatever is said about its
 * health: nothing that clients write until then may be missing later.
 */
void check_freeze(struct sim *s, struct machine *m, size_t service)
{
        const struct database *d = &m->hands[service].database;
        const struct machine *master = sim_machine(s, d->upstream);
        const struct node_hold *hold = &master->hands[service].hold;
        usec_t soft = s->plan.demote_soft * hold->ttl / s->plan.ttl - hold->ttl * 4 * SIM_PPM_MAX / 1000000;

        if (!d->streaming || s->accepting[service] != d->upstream || check_clock_lies(s) ||
            !is_up_to_date(s, m, service))
                return;
        /* Only the members' messages are clogged, and with them the renewals. Replication goes on. */
        if (s->now < s->links[master->id][m->id].clogged_until)
                return;
        if (!instant_reached(instant_after(hold->demote_at, soft), machine_clock(s, master)))
                sim_fail(s, "%s stops to receive from %s, which is master", sim_node_name(s, m->id),
                         sim_node_name(s, master->id));
}

/* What is compared for a free lease is final: the database behind it receives nothing any more. */
void check_position(struct sim *s, struct machine *m, size_t service, enum failover_state state)
{
        const struct database *d = &m->hands[service].database;
        struct node_service_view v;

        if (!s->plan.has_database || m->id > s->plan.n_candidates || !m->engine.running)
                return;
        node_service_view(m->engine.node, service, machine_clock(s, m), &v);
        if (!v.reports[m->node].frozen)
                return;
        if (d->running && !d->frozen)
                sim_fail(s, "%s says that it is frozen, but may have received since",
                         sim_node_name(s, m->id));
        s->tally.frozen_early += state == FAILOVER_CANDIDATE;
}

/* The first time that an entry is committed anywhere. */
static void note_command(struct sim *s, const struct raft_entry *e)
{
        enum store_command_type type = store_command_peek(e->bytes, e->n);
        struct store_command c;

        if (e->type != RAFT_ENTRY_COMMAND || (type != STORE_KEY && type != STORE_RELEASE) ||
            store_command_decode(e->bytes, e->n, &c) < 0)
                return;
        if (type == STORE_KEY)
                note_key(s, e->index, &c);
        else
                note_release(s, &c);
        store_command_done(&c);
}

static void committed_first(struct sim *s, uint64_t term_seen, const struct raft_entry *e)
{
        MUST_GROW(s->committed, s->n_committed, s->n_committed_max);
        s->committed[s->n_committed++] = (struct committed){ .term = e->term,
                                                             .term_seen = term_seen,
                                                             .digest = entry_digest(e) };
        s->tally.committed++;
        if (e->type == RAFT_ENTRY_MEMBERS)
                member_committed(s, e);
        note_command(s, e);
        fence_committed(s, e);
}

static bool have_all_left_etcd(const struct sim *s)
{
        for (unsigned i = 1; i <= s->plan.n_machines; i++)
                if (!s->machines[i].is_on_raft)
                        return false;
        return true;
}

/* If etcd has lost entries, and no member that knows them is near, others take their place. */
void check_stored(struct sim *s, const struct raft_entry *e)
{
        if (s->tally.etcd_forks == 0 && e->index > s->n_committed) {
                committed_first(s, e->term, e);
                return;
        }
        /* A last request can arrive late. Whoever takes its entry after all fails check_committed(). */
        if (s->tally.etcd_forks == 0 && have_all_left_etcd(s))
                return;
        fence_committed(s, e);
        if (s->tally.etcd_forks > 0)
                return;
        if (s->tally.etcd_tamperings == 0)
                sim_fail(s, "entry %" PRIu64 " is written twice", e->index);
        STORY(s, NULL, "the log forks at entry %" PRIu64, e->index);
        s->tally.etcd_forks++;
}

/* Each member's committed entries are the same as everybody's. */
static void check_committed(struct sim *s, struct machine *m, uint64_t index)
{
        const struct raft_entry *e = node_entry_at(m->engine.node, index);

        if (!e) {
                sim_fail(s, "%s committed entry %" PRIu64 ", which it does not have",
                         sim_node_name(s, m->id), index);
                return;
        }
        if (index > s->n_committed) {
                committed_first(s, raft_term(node_raft(m->engine.node)), e);
                return;
        }
        if (entry_digest(e) == s->committed[index - 1].digest)
                return;
        if (s->plan.moves && is_left_in_etcd(s, index))
                s->tally.etcd_forks++;
        else
                sim_fail(s, "%s committed another entry %" PRIu64 " than others did",
                         sim_node_name(s, m->id), index);
}

/* What a snapshot covers was committed, and its last entry is of the term that it says. */
static void check_installed(struct sim *s, struct machine *m, uint64_t index)
{
        const struct disk_file *f = NULL;

        for (size_t i = 0; i < m->disk.n_files; i++)
                if (m->disk.files[i].index == index)
                        f = &m->disk.files[i];
        if (index > s->n_committed)
                sim_fail(s, "%s has a snapshot of entry %" PRIu64 ", but only %zu were committed",
                         sim_node_name(s, m->id), index, s->n_committed);
        else if (!f || f->term != s->committed[index - 1].term)
                sim_fail(s, "the snapshot of %s up to %" PRIu64 " is of another term or not there",
                         sim_node_name(s, m->id), index);
        m->engine.index_checked = index;
        m->engine.members_checked = false;
}

/* A member that moves to etcd applies its whole log, until a better one replaces it. */
static bool brings_uncommitted(const struct sim *s, const struct machine *m)
{
        const struct raft *r = node_raft(m->engine.node);
        uint64_t last = raft_index_last(r);

        return s->plan.moves && !m->is_on_raft && last > 0 && !etcd_term_is_ours(raft_term_last(r)) &&
               (last > s->n_committed || s->committed[last - 1].term != raft_term_last(r));
}

/* After a fork nothing is compared, but fencing still needs its commit. check_stored() sees those of etcd. */
static void follow_fork(struct sim *s, const struct machine *m)
{
        uint64_t committed = raft_index_committed(node_raft(m->engine.node));

        while (m->is_on_raft && s->index_of_raft < committed) {
                const struct raft_entry *e = node_entry_at(m->engine.node, ++s->index_of_raft);

                if (e && !etcd_term_is_ours(e->term))
                        fence_committed(s, e);
        }
}

void check_engine(struct sim *s, struct machine *m)
{
        const struct raft *r = node_raft(m->engine.node);
        uint64_t committed = raft_index_committed(r);
        bool leads = raft_role(r) == RAFT_LEADER;

        upgrades_observe(s, m);
        if (m->id == s->disaster.survivor)
                return;
        s->tally.etcd_forks += s->tally.etcd_forks == 0 && brings_uncommitted(s, m);
        if (s->tally.etcd_forks > 0) {
                follow_fork(s, m);
                return;
        }
        if (m->is_on_raft && committed > s->index_of_raft)
                s->index_of_raft = committed;
        if (leads && (!m->engine.was_leader || raft_term(r) != m->engine.term_led)) {
                s->tally.elections++;
                m->engine.term_led = raft_term(r);
                m->engine.led_since = s->now;
                check_leader(s, m, raft_term(r));
                check_complete(s, m, raft_term(r));
        }
        m->engine.was_leader = leads;
        if (committed < m->engine.index_checked) {
                sim_fail(s, "%s takes back that it committed up to %" PRIu64,
                         sim_node_name(s, m->id), m->engine.index_checked);
                return;
        }
        if (leads && committed > m->engine.index_checked)
                fault_aim(s, m, AIM_COMMITTED);
        if (raft_index_snapshot(r) > m->engine.index_checked)
                check_installed(s, m, raft_index_snapshot(r));
        if (m->engine.index_checked < committed || !m->engine.members_checked) {
                while (m->engine.index_checked < committed && !s->over)
                        check_committed(s, m, ++m->engine.index_checked);
                member_check(s, m);
                m->engine.members_checked = true;
        }
        observe_engine(s, m);
}

/* Voters of the leader @m that have been without room for so long that it must know. */
static unsigned n_full(struct sim *s, const struct machine *m)
{
        const struct raft_members *members = raft_members(node_raft(m->engine.node));
        usec_t known_after = FULL_KNOWN_AFTER * s->plan.election_timeout;
        unsigned n = 0;

        for (unsigned i = 0; i < members->n_voters; i++) {
                const struct machine *voter = member_machine(s, m, members->voters[i]);
                usec_t since, measured;

                if (!voter || voter->engine.full_since == 0)
                        continue;
                /* The leader's append and its answer must have crossed the link. */
                since = usec_longer(voter->engine.full_since, m->engine.led_since);
                /* If none comes, it waits three round trips more, as slow as it has lately found them. */
                measured = node_link_view(m->engine.node, m->node, voter->node).slow_trip;
                since += usec_longer(2 * wire_round_trip(s, m->id, voter->id),
                                     usec_shorter(3 * measured, 10 * s->plan.election_timeout));
                n += s->now > since + known_after;
        }
        return n;
}

/*
 * The little room that a full disk has left is for leases. Ordinary writes that need such disks for
 * their majority would use it up, and then nobody could renew.
 */
void check_room(struct sim *s, struct machine *m, const struct raft_persist *persist)
{
        const struct raft *r = node_raft(m->engine.node);
        /* A machine that sleeps learns nothing. */
        usec_t since = m->engine.led_since > m->suspended_until ? m->engine.led_since : m->suspended_until;

        if (raft_role(r) != RAFT_LEADER || persist->first == 0 ||
            s->now <= since + FULL_KNOWN_AFTER * s->plan.election_timeout ||
            raft_members(r)->n_voters - n_full(s, m) >= raft_quorum(raft_members(r)))
                return;
        for (uint64_t i = persist->first; i <= persist->last; i++) {
                const struct raft_entry *e = raft_entry_at(r, i);

                if (e->term == raft_term(r) && e->type == RAFT_ENTRY_COMMAND &&
                    store_command_is_clients(e->bytes, e->n))
                        sim_fail(s, "%s takes a write though no majority has room for it",
                                 sim_node_name(s, m->id));
        }
}

static bool is_writable(const struct sim *s, const struct machine *m, size_t service)
{
        const struct database *d = &m->hands[service].database;

        return machine_is_awake(s, m) && d->running && d->open && !d->hung && !d->suspended;
}

static bool is_addressed(const struct sim *s, const struct machine *m, size_t service)
{
        return machine_is_awake(s, m) && m->hands[service].address;
}

/* Executor and agent both gone or stopped: the database stays writable, behind the kernel's gate. */
static bool is_cut_off(const struct sim *s, const struct machine *m, size_t service)
{
        return !hands_executor_awake(s, m) && !hands_agent_awake(s, m) &&
               hands_gate_is_closed(s, m, service);
}

static bool accepts(const struct sim *s, const struct machine *m, size_t service)
{
        return (!s->plan.has_database || is_writable(s, m, service)) &&
               (!s->plan.has_address || is_addressed(s, m, service));
}

bool check_accepts(const struct sim *s, const struct machine *m, size_t service)
{
        return accepts(s, m, service);
}

static void accepting_begins(struct sim *s, struct machine *m, size_t service)
{
        uint64_t epoch = m->hands[service].epoch;

        if (s->tally.etcd_forks > 0 || s->disaster.survivor != NODE_NOBODY) /* the two branches have counted on their own */
                s->epoch_accepted[service] = 0;
        if (s->accepted_last[service] != m->id) {
                s->tally.moves += s->accepted_last[service] != NODE_NOBODY;
                if (epoch <= s->epoch_accepted[service])
                        sim_fail(s,
                                 "%s accepts writes under epoch %" PRIu64 ", %s did under %" PRIu64,
                                 sim_node_name(s, m->id), epoch,
                                 sim_node_name(s, s->accepted_last[service]),
                                 s->epoch_accepted[service]);
        }
        if (epoch < s->epoch_accepted[service])
                sim_fail(s, "%s accepts writes under epoch %" PRIu64 " again",
                         sim_node_name(s, m->id), epoch);
        STORY(s, m, "accepts writes of %s under epoch %" PRIu64, s->services[service].name, epoch);
        s->accepted_last[service] = m->id;
        s->epoch_accepted[service] = epoch;
        s->accepting_since[service] = s->now;
}

static void check_alone(struct sim *s, struct machine *m, size_t service)
{
        for (unsigned i = 1; i <= MEMBERS_MAX; i++) {
                struct machine *other = sim_machine(s, (node_id)i);

                if (other == m || !other->up || twin_home(other) > s->plan.n_candidates)
                        continue;
                /* Only fencing stops a paused master, and its record may be in the lost branch. */
                if (s->tally.etcd_forks > 0 && (m->was_paused || other->was_paused))
                        continue;
                /* What the survivor of a secession and the others may do is in disaster.c. */
                if (other->id == s->disaster.survivor || m->id == s->disaster.survivor)
                        continue;
                if (accepts(s, m, service) && accepts(s, other, service))
                        sim_fail(s, "%s and %s accept writes of %s at the same time",
                                 sim_node_name(s, m->id), sim_node_name(s, other->id),
                                 s->services[service].name);
                if (is_addressed(s, m, service) && is_addressed(s, other, service))
                        sim_fail(s, "%s and %s have the address of %s at the same time",
                                 sim_node_name(s, m->id), sim_node_name(s, other->id),
                                 s->services[service].name);
                if (is_writable(s, m, service) && is_writable(s, other, service) &&
                    !is_cut_off(s, m, service) && !is_cut_off(s, other, service))
                        sim_fail(s, "the databases of %s on %s and %s are both writable",
                                 s->services[service].name, sim_node_name(s, m->id),
                                 sim_node_name(s, other->id));
        }
}

void check_resources(struct sim *s, struct machine *m, size_t service)
{
        bool now = accepts(s, m, service);

        disaster_check(s, m, service);
        if (is_writable(s, m, service) || is_addressed(s, m, service))
                check_alone(s, m, service);
        if (now && s->accepting[service] != m->id) {
                s->accepting[service] = m->id;
                accepting_begins(s, m, service);
        } else if (!now && s->accepting[service] == m->id) {
                s->accepting[service] = NODE_NOBODY;
                STORY(s, m, "accepts no writes of %s any more", s->services[service].name);
        }
}

static uint64_t text_digest(const char *text, uint64_t digest)
{
        return text ? check_digest((const uint8_t *)text, strlen(text), digest) : digest;
}

/* The children come in no order that means anything: their digests are added. */
static uint64_t tree_digest(const struct store_node *n)
{
        struct store_view v = store_node_view(n);
        uint64_t digest = text_digest(v.value, text_digest(v.path, 1));

        digest = (digest ^ v.created * 31 ^ v.modified * 37 ^ v.directory) * 0x9e3779b97f4a7c15u;
        digest ^= (v.has_ttl ? v.ttl : 0) * 41;
        for (const struct store_node *c = store_node_first(n); c; c = store_node_next(c))
                digest += tree_digest(c);
        return digest * 0xff51afd7ed558ccdu;
}

uint64_t check_store_digest(const struct node *n)
{
        const struct store *store = node_store(n);
        const struct store_lease *lease;
        const struct store_node *root;
        uint64_t digest = store_index(store) * 43;

        if (store_get(store, "/", &root) == STORE_OK)
                digest ^= tree_digest(root);
        for (size_t i = 0; (lease = store_lease_at(store, i)); i++) {
                digest += text_digest(lease->service, lease->epoch * 3 + lease->renewed * 5 +
                                                              lease->holder * 7 +
                                                              lease->incarnation * 11 +
                                                              (uint64_t)lease->state * 13);
        }
        return digest;
}
