/*
 * Two voters and a tiebreaker. While both are in contact they are their own majority, and only read
 * the record. A voter that misses the other one takes the record, and is a quorum by itself until
 * the other one has caught up. The rules T1 to T8 and the argument are in docs/leases.md.
 */
#include "election/node-internal.h"

#define POLL_INTERVAL (2 * USEC_PER_SEC) /* while all is well */
#define TELL_INTERVAL USEC_PER_SEC
#define TTL_WITHOUT_SERVICES (3 * USEC_PER_SEC)

enum {
        ATTEMPTS_PER_TTL = 3, /* if each runs into its time limit */
        WRITES_PER_TTL = 10,
        PATIENCE_PART_OF_TTL = 5,
};

static bool has_passed(const struct node *n, struct instant since, usec_t length)
{
        return instant_reached(instant_after(since, length), n->now);
}

/* A lease may have been granted with a longer TTL than the configuration has now. */
static usec_t ttl_longest(const struct node *n)
{
        usec_t ttl = n->tiebreak.ttl_longest;
        const struct store_lease *l;

        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++)
                if (l->state != STORE_LEASE_FREE && l->ttl > ttl)
                        ttl = l->ttl;
        return ttl;
}

static bool has_valid_lease(const struct node *n)
{
        for (size_t i = 0; i < n->config.n_services; i++) {
                const struct node_holder *h = &n->services[i].holder;

                if (h->epoch != 0 && !h->over && !instant_reached(h->valid_until, n->now))
                        return true;
        }
        return false;
}

/* The other voter. */

/*
 * Until then its silence may be an election. A master waits longer, because nobody could
 * replace it if it died with the record taken.
 */
static struct instant apart_at(const struct node *n)
{
        usec_t patience = has_valid_lease(n) ? n->tiebreak.ttl_shortest / PATIENCE_PART_OF_TTL : 0;

        if (patience < n->config.election_timeout)
                patience = n->config.election_timeout;
        return instant_after(n->tiebreak.together_at, patience);
}

static bool is_apart(const struct node *n)
{
        return instant_reached(apart_at(n), n->now);
}

static void note_contact(struct node *n)
{
        struct node_tiebreak *t = &n->tiebreak;
        struct instant contact = raft_leader(n->raft) == t->other
                                         ? n->contact.heard[t->other]
                                         : raft_peer_view(n->raft, t->other).answered;

        t->together_at = instant_later(t->together_at, contact);
}

static bool is_needed(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        return is_apart(n) || !instant_reached(t->wanted_until, n->now) ||
               (node_disk_hangs(n, t->other) && !node_disk_hangs(n, n->config.self));
}

/* Whoever has applied an entry of our term has our history, not one that a restore has split off. */
static bool is_followed(const struct node *n)
{
        return raft_is_ready(n->raft) && n->tiebreak.told.term_applied == raft_term(n->raft);
}

/* The record. */

static bool is_ours(const struct node *n, const struct tiebreak_record *r,
                    enum tiebreak_state state)
{
        return r->state == state && r->owner == n->config.self;
}

static bool is_theirs(const struct node *n, const struct tiebreak_record *r)
{
        return (r->state == TIEBREAK_CLAIMED || r->state == TIEBREAK_TAKEN) &&
               r->owner != n->config.self;
}

static bool is_signed_by(const struct tiebreak_record *r, node_id id)
{
        return r->signers & 1u << id;
}

/* The index of the last change of the voters, or 0 if a snapshot covers it. */
static uint64_t voters_changed(const struct node *n)
{
        const struct raft_membership *m = raft_membership(n->raft);

        while (m->index > raft_index_snapshot(n->raft)) {
                const struct raft_membership *before = raft_membership_at(n->raft, m->index - 1);

                if (raft_voters_that_differ(&before->members, &m->members) > 0)
                        return m->index;
                m = before;
        }
        return 0;
}

/* Our log has the record's entry, which proves that these two voters are committed. */
static bool fits_log(const struct node *n, const struct tiebreak_record *r)
{
        const struct raft_entry *entry = raft_entry_at(n->raft, r->index);

        return (r->index <= raft_index_snapshot(n->raft) || (entry && entry->term == r->term)) &&
               voters_changed(n) <= r->index;
}

/* Rule T2. */
static bool is_usable(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        return t->known.state != TIEBREAK_UNKNOWN && is_signed_by(&t->known, n->config.self) &&
               is_signed_by(&t->known, t->other) && fits_log(n, &t->known);
}

static bool is_in_touch(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        return t->has_read && !has_passed(n, t->answered_at, POLL_INTERVAL + ttl_longest(n));
}

/* Whether this member could take over if the other one died now. */
static bool is_ready(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        return t->pair != 0 && is_in_touch(n) && !t->refuses_writes && is_usable(n) &&
               (t->known.state != TIEBREAK_TAKEN || t->known.owner == n->config.self);
}

/* When a run of our writes is a TTL long; see rule T5. */
static struct instant settles_at(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        return t->is_in_run ? instant_after(t->run_since, ttl_longest(n)) : INSTANT_FOREVER;
}

static bool is_settled(const struct node *n)
{
        return instant_reached(settles_at(n), n->tiebreak.written_at);
}

/* Rule T6: the other voter cannot have replaced us if our lease is valid, or if it follows us. */
static bool may_hurry(const struct node *n)
{
        return has_valid_lease(n) || (is_followed(n) && !is_apart(n));
}

/* What to write. TIEBREAK_UNKNOWN stands for a read. */

static enum tiebreak_state bid(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        if (!is_usable(n))
                return TIEBREAK_UNKNOWN;
        if (t->known.state == TIEBREAK_TAKEN) /* rule T1 */
                return is_theirs(n, &t->known) ? TIEBREAK_UNKNOWN : TIEBREAK_TAKEN;
        if (may_hurry(n) || instant_reached(settles_at(n), n->now))
                return TIEBREAK_TAKEN;
        /* Two members that kept overwriting each other's claim would never finish. */
        if (is_theirs(n, &t->known) && !has_passed(n, t->found_at, ttl_longest(n) / 2))
                return TIEBREAK_UNKNOWN;
        return TIEBREAK_CLAIMED;
}

/* Rule T3. */
static bool leader_frees(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;
        struct raft_peer_view other = raft_peer_view(n->raft, t->other);

        if (!is_followed(n) || other.match < raft_index_committed(n->raft) ||
            voters_changed(n) > raft_index_committed(n->raft))
                return false;
        /* By then its owner no longer acts on the answer to that write. */
        if (is_theirs(n, &t->known))
                return instant_reached(instant_after(t->found_at, 2 * ttl_longest(n)),
                                       other.answered);
        return t->known.state != TIEBREAK_FREE || t->is_lost ||
               t->told.version_lost >= t->known.version || !fits_log(n, &t->known) ||
               !is_signed_by(&t->known, n->config.self);
}

/* Rule T3: an elected leader has all that we have committed. */
static bool follower_frees(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        if (raft_leader(n->raft) != t->other || t->is_lost || t->known.state == TIEBREAK_UNKNOWN)
                return false;
        return t->known.state == TIEBREAK_FREE ? !is_signed_by(&t->known, n->config.self)
                                               : !is_theirs(n, &t->known);
}

static enum tiebreak_state intention(const struct node *n)
{
        if (n->tiebreak.pair == 0 || !n->tiebreak.has_read)
                return TIEBREAK_UNKNOWN;
        if (is_needed(n) || raft_is_alone(n->raft))
                return bid(n);
        return leader_frees(n) || follower_frees(n) ? TIEBREAK_FREE : TIEBREAK_UNKNOWN;
}

static struct tiebreak_record next_record(struct node *n, enum tiebreak_state state)
{
        struct node_tiebreak *t = &n->tiebreak;
        struct tiebreak_record r = t->known;

        if (t->version < t->known.version)
                t->version = t->known.version;
        if (t->version < t->told.version_lost)
                t->version = t->told.version_lost;
        r.state = state;
        r.owner = state == TIEBREAK_FREE ? NODE_NOBODY : n->config.self;
        r.version = ++t->version;
        r.writer = n->config.incarnation;
        if (state != TIEBREAK_FREE)
                return r;
        /* After a loss, this may be another store than the one that the other voter uses. */
        r.signers = (t->is_lost ? 0 : r.signers) | 1u << n->config.self;
        if (node_is_leader(n)) {
                r.index = raft_index_committed(n->raft);
                r.term = raft_term(n->raft);
        }
        return r;
}

/* Asking. */

static bool is_at_rest(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        return t->pair == 0 || (t->known.state == TIEBREAK_FREE &&
                                is_signed_by(&t->known, t->other) && !t->is_lost && !is_needed(n));
}

static struct instant ask_at(const struct node *n, enum tiebreak_state state)
{
        const struct node_tiebreak *t = &n->tiebreak;
        usec_t pace = t->ttl_shortest / WRITES_PER_TTL;
        struct instant at;

        if (t->is_asking)
                return INSTANT_FOREVER;
        if (t->has_failed)
                return instant_after(t->asked_at, pace);
        if (!t->has_read ||
            (state != TIEBREAK_UNKNOWN && (state != t->sent.state || t->has_missed)))
                return n->now;
        at = instant_after(t->asked_at, is_at_rest(n) ? POLL_INTERVAL : pace);
        if (state != TIEBREAK_UNKNOWN && !is_settled(n))
                at = instant_earlier(at, settles_at(n));
        return at;
}

static void ask(struct node *n, enum tiebreak_state state)
{
        struct node_tiebreak *t = &n->tiebreak;

        t->request = (struct tiebreak_request){ .pair = t->pair,
                                                .expected = t->found,
                                                .limit = t->ttl_shortest / ATTEMPTS_PER_TTL,
                                                .is_urgent = t->pair != 0 && is_needed(n) };
        t->sent = (struct tiebreak_record){ 0 };
        if (state != TIEBREAK_UNKNOWN) {
                t->sent = next_record(n, state);
                t->request.next = tiebreak_record_print(&t->sent);
        }
        t->is_asking = true;
        t->asked_at = n->now;
        node_add(n, NODE_TIEBREAK)->tiebreak = &t->request;
}

/* Answers. */

static void set_alone(struct node *n, bool is_alone)
{
        if (is_alone == raft_is_alone(n->raft))
                return;
        n->tiebreak.index_alone = raft_index_committed(n->raft);
        node_feed_raft(
                n, &(struct raft_event){ .type = RAFT_EVENT_ALONE, .now = n->now, .ok = is_alone });
}

static void written(struct node *n)
{
        struct node_tiebreak *t = &n->tiebreak;
        bool allowed_grant = node_tiebreak_allows_grant(n);

        t->known = t->sent;
        t->found = t->request.next;
        t->found_at = n->now;
        t->is_lost = false;
        /* Rule T5. A longer gap has room for a snapshot, another member's write, and a restore. */
        if (!t->is_in_run || has_passed(n, t->written_at, ttl_longest(n)))
                t->run_since = n->now;
        t->is_in_run = t->sent.state != TIEBREAK_FREE;
        if (!t->is_in_run)
                return;
        t->written_at = t->asked_at;
        if (t->sent.state != TIEBREAK_TAKEN || has_passed(n, t->written_at, ttl_longest(n)))
                return;
        if (is_needed(n) && is_usable(n) && (may_hurry(n) || is_settled(n)))
                set_alone(n, true);
        for (size_t i = 0; i < n->config.n_services; i++)
                n->services[i].holder.renew_at = n->now;
        if (!allowed_grant && node_tiebreak_allows_grant(n) && node_is_leader(n))
                node_service_leader_came(n); /* campaigns have waited for this */
}

/* Rule T4: the key is missing, or older than what this process has seen. */
static void lost(struct node *n, struct tiebreak_record found)
{
        struct node_tiebreak *t = &n->tiebreak;
        bool keeps_it = is_ours(n, &t->known, TIEBREAK_TAKEN) && is_in_touch(n);

        t->is_lost = true;
        if (found.state == TIEBREAK_TAKEN && is_theirs(n, &found) && !keeps_it) {
                found.version = t->known.version;
                t->known = found;
        } else if (t->known.state != TIEBREAK_TAKEN && !is_in_touch(n)) {
                t->known.state = TIEBREAK_UNKNOWN;
        }
}

static void read_value(struct node *n, const struct tiebreak_value *value)
{
        struct node_tiebreak *t = &n->tiebreak;
        struct tiebreak_record r = tiebreak_record_parse(value);

        if (!t->has_read || !tiebreak_value_equal(value, &t->found)) {
                bool is_newer = r.version > t->known.version;

                t->found = *value;
                t->found_at = n->now;
                /* A write of ours whose answer was lost does not end the run. */
                if (!is_newer || r.writer != n->config.incarnation || r.state == TIEBREAK_FREE)
                        t->is_in_run = false;
                if (is_newer)
                        t->known = r;
                t->is_lost = !is_newer;
        }
        if (t->is_lost)
                lost(n, r);
}

/* Other voters have another record. */
static void follow_voters(struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);
        struct node_tiebreak *t = &n->tiebreak;
        node_id self = n->config.self, other = NODE_NOBODY;
        uint64_t pair = 0;

        if (m->n_voters == 2 && raft_is_voter(m, self)) {
                const struct member *a = members_by_id(&n->members, m->voters[0]);
                const struct member *b = members_by_id(&n->members, m->voters[1]);

                other = m->voters[m->voters[0] == self];
                if (a && b && a->incarnation != 0 && b->incarnation != 0)
                        pair = (a->incarnation + b->incarnation) | 1;
        }
        if (pair == t->pair)
                return;
        set_alone(n, false);
        t->pair = pair;
        t->other = other;
        t->known = (struct tiebreak_record){ 0 };
        t->told = (struct node_tiebreak_word){ 0 };
        t->has_read = t->is_lost = t->is_in_run = false;
        t->together_at = n->now;
        t->wanted_until = INSTANT_NEVER;
}

void node_tiebreak_answered(struct node *n, const struct tiebreak_answer *answer)
{
        struct node_tiebreak *t = &n->tiebreak;

        follow_voters(n);
        t->is_asking = false;
        t->has_failed = answer->outcome == TIEBREAK_FAILED;
        t->has_missed = answer->outcome == TIEBREAK_READ;
        t->refuses_writes = answer->refuses_writes;
        if (t->has_failed || t->request.pair != t->pair)
                return;
        if (answer->outcome == TIEBREAK_WRITTEN)
                written(n);
        else
                read_value(n, &answer->found);
        t->has_read = true;
        t->answered_at = n->now;
}

/* What the two voters tell each other. */

static void tell(struct node *n)
{
        struct node_tiebreak *t = &n->tiebreak;
        struct node_tiebreak_word word = { .term_applied = n->term_applied,
                                           .version_lost = t->is_lost ? t->known.version : 0,
                                           .is_ready = is_ready(n) };
        struct buffer *b;

        if (word.term_applied == t->said.term_applied && word.is_ready == t->said.is_ready &&
            word.version_lost == t->said.version_lost && !instant_reached(t->tell_at, n->now))
                return;
        t->said = word;
        t->tell_at = instant_after(n->now, TELL_INTERVAL);
        b = node_send_extension(n, t->other, NODE_EXTENSION_TIEBREAK);
        buffer_put_u64(b, word.term_applied);
        buffer_put_u64(b, word.version_lost);
        buffer_put_u8(b, word.is_ready);
        node_send_end(n);
}

void node_tiebreak_told(struct node *n, node_id from, struct reader *r)
{
        struct node_tiebreak_word word;

        word.term_applied = reader_get_u64(r);
        word.version_lost = reader_get_u64(r);
        word.is_ready = reader_get_u8(r);
        if (r->failed || from != n->tiebreak.other)
                return;
        n->tiebreak.told = word;
        n->tiebreak.told_at = n->now;
}

void node_tiebreak_greeted(struct node *n, node_id id)
{
        if (id == n->tiebreak.other)
                n->tiebreak.tell_at = n->now;
}

/* Each step. */

static struct instant lapses_at(const struct node *n)
{
        return instant_after(n->tiebreak.written_at, ttl_longest(n));
}

static bool stays_alone(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        if (!is_ours(n, &t->known, TIEBREAK_TAKEN) || instant_reached(lapses_at(n), n->now))
                return false;
        return is_needed(n) || !is_followed(n) || !raft_peer_view(n->raft, t->other).caught_up;
}

void node_tiebreak_look(struct node *n)
{
        enum tiebreak_state state;

        if (!n->config.has_tiebreaker)
                return;
        follow_voters(n);
        if (n->tiebreak.pair != 0) {
                note_contact(n);
                if (raft_is_alone(n->raft) && !stays_alone(n))
                        set_alone(n, false);
                tell(n);
        }
        state = intention(n);
        if (instant_reached(ask_at(n, state), n->now))
                ask(n, state);
}

struct instant node_tiebreak_deadline(const struct node *n)
{
        struct instant deadline;

        if (!n->config.has_tiebreaker)
                return INSTANT_FOREVER;
        deadline = ask_at(n, intention(n));
        if (n->tiebreak.pair == 0)
                return deadline;
        if (!is_apart(n))
                deadline = instant_earlier(deadline, apart_at(n));
        if (raft_is_alone(n->raft))
                deadline = instant_earlier(deadline, lapses_at(n));
        return instant_earlier(deadline, n->tiebreak.tell_at);
}

void node_tiebreak_start(struct node *n)
{
        struct node_tiebreak *t = &n->tiebreak;

        t->ttl_shortest = t->ttl_longest = n->config.n_services > 0 ? n->services[0].config.ttl
                                                                    : TTL_WITHOUT_SERVICES;
        for (size_t i = 1; i < n->config.n_services; i++) {
                usec_t ttl = n->services[i].config.ttl;

                t->ttl_shortest = ttl < t->ttl_shortest ? ttl : t->ttl_shortest;
                t->ttl_longest = ttl > t->ttl_longest ? ttl : t->ttl_longest;
        }
}

/* What the rest of the node asks. */

bool node_tiebreak_allows_grant(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;

        /* The lease would count from our last write. */
        return !raft_is_alone(n->raft) ||
               (is_settled(n) && !has_passed(n, t->written_at, t->ttl_shortest / 2));
}

bool node_tiebreak_limit(const struct node *n, const struct node_holder *h, struct instant *stamp)
{
        const struct node_tiebreak *t = &n->tiebreak;

        if (!raft_is_alone(n->raft) && n->index_applied > t->index_alone)
                return true;
        *stamp = instant_earlier(*stamp, t->written_at);
        return !instant_reached(h->valid_until, n->now) || is_settled(n);
}

bool node_tiebreak_attests(const struct node *n, const struct store_expiry *e)
{
        return raft_is_alone(n->raft) &&
               (e->kind == STORE_LEASE_KEY ||
                (is_settled(n) && store_attests(n->store, e, n->tiebreak.written_at)));
}

bool node_tiebreak_allows_change(struct node *n, const struct raft_members *next)
{
        if (n->tiebreak.pair == 0 || raft_voters_that_differ(raft_members(n->raft), next) == 0)
                return true;
        n->tiebreak.wanted_until = instant_after(n->now,
                                                 n->config.election_timeout + POLL_INTERVAL);
        return raft_is_alone(n->raft);
}

/* A log that ends in the same term as ours would replace none of our entries. */
static bool could_replace_entries(const struct node *n, const struct raft_message *m)
{
        const struct raft_entry *last = raft_entry_at(n->raft, raft_index_last(n->raft));

        return m->log_term > (last ? last->term : n->snapshots.term);
}

bool node_tiebreak_withholds_vote(const struct node *n, const struct raft_message *m)
{
        const struct node_tiebreak *t = &n->tiebreak;

        return t->pair != 0 && (m->type == RAFT_PRE_VOTE || m->type == RAFT_VOTE) && !n->current &&
               has_valid_lease(n) && could_replace_entries(n, m) &&
               (!t->has_read || is_ours(n, &t->known, TIEBREAK_TAKEN));
}

struct node_tiebreak_view node_tiebreak_view(const struct node *n)
{
        const struct node_tiebreak *t = &n->tiebreak;
        struct node_tiebreak_view v = { .is_in_use = t->pair != 0,
                                        .state = t->known.state,
                                        .owner = t->known.owner };

        if (!v.is_in_use)
                return v;
        v.is_ready[n->config.self] = is_ready(n);
        v.is_ready[t->other] = t->told.is_ready && !has_passed(n, t->told_at, 3 * TELL_INTERVAL);
        return v;
}
