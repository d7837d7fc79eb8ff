/*
 * An external etcd in the place of Raft's elections and replication. Each member still has its own
 * copy of the log. It appends by a compare-and-swap in etcd, and polls for the entries of the
 * others. One transaction is under way at a time. The rules E1 to E12 are in docs/design/etcd.md.
 */
#include <assert.h>
#include <errno.h>
#include <string.h>

#include "election/base/backoff.h"
#include "election/node-internal.h"

#define POLL_INTERVAL_MAX USEC_PER_SEC
#define REFUSAL_PAUSE USEC_PER_SEC
#define SLOW_MIN (200 * USEC_PER_MSEC)
#define RESTART_TIME (500 * USEC_PER_MSEC) /* of an engine, until it writes again */
#define PROOF_INTERVAL (60 * USEC_PER_SEC) /* a member with nothing to write tests its rights */
#define ABSENCE (PROOF_INTERVAL * 3 / 2)

enum {
        POLLS_PER_TTL = 4,
        SLOW_IN_A_ROW = 3,
        OUTRUN_IN_A_ROW = 3,
        CHECKPOINT_ENTRIES = 1000,
        /* By default, etcd takes requests of 1.5 MiB. */
        CHECKPOINT_BYTES_MAX = 1024 * 1024,
        PENDING_BYTES_MAX = 256 * 1024,
};

struct etcd_mark node_log_end(const struct node *n)
{
        return (struct etcd_mark){ raft_index_last(n->raft), raft_term_last(n->raft) };
}

static usec_t shortest_ttl(const struct node *n)
{
        usec_t ttl = USEC_INFINITY;

        for (size_t i = 0; i < n->config.n_services; i++)
                if (service_config(n->services, i)->ttl < ttl)
                        ttl = service_config(n->services, i)->ttl;
        return ttl;
}

static usec_t poll_interval(const struct node *n)
{
        usec_t interval = shortest_ttl(n) / POLLS_PER_TTL;

        return interval < POLL_INTERVAL_MAX ? interval : POLL_INTERVAL_MAX;
}

bool node_etcd_is_slow(const struct node *n)
{
        return n->etcd.n_slow == SLOW_IN_A_ROW;
}

/* A lease that is granted too late is given back, so no master may give way to a member with a slow etcd. */
static void judge_speed(struct node *n)
{
        struct node_etcd *e = &n->etcd;
        usec_t took = instant_until(n->now, e->asked_at);
        bool was_slow = node_etcd_is_slow(n);

        if (took <= SLOW_MIN || took <= shortest_ttl(n) / NODE_TRIPS_PER_TTL)
                e->n_slow = 0;
        else if (!was_slow)
                e->n_slow++;
        if (was_slow != node_etcd_is_slow(n))
                node_etcd_peers_tell(n);
}

bool node_etcd_is_starved(const struct node *n)
{
        return n->etcd.n_outrun >= OUTRUN_IN_A_ROW;
}

/* One of the leases that the member @id holds, or NULL. */
static const struct store_lease *lease_of(const struct node *n, node_id id)
{
        const struct store_lease *l;

        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++)
                if (l->state == STORE_LEASE_HELD && l->holder == id)
                        break;
        return l;
}

/*
 * The pauses are short and far apart, so they cost no lease. A member that is starved too makes none.
 * But a holder cannot wait for its turn behind members that have no lease to lose. Their pause must
 * also last until that of the members that do not hear the holder: see leave_room().
 */
static usec_t room_owed(const struct node *n, node_id id)
{
        const struct node_etcd *e = &n->etcd;
        const struct store_lease *l = lease_of(n, id);

        if (l && !lease_of(n, e->room_for) && !lease_of(n, n->config.self))
                return usec_shorter(shortest_ttl(n), l->ttl) / 2;
        if (node_etcd_is_starved(n) ||
            !instant_reached(instant_after(e->room_until, poll_interval(n)), n->now))
                return 0;
        return poll_interval(n);
}

void node_etcd_make_room(struct node *n, node_id id, bool is_starved)
{
        struct node_etcd *e = &n->etcd;
        usec_t room = is_starved ? room_owed(n, id) : 0;

        if (!is_starved && id == e->room_for) {
                e->room_for = NODE_NOBODY;
                e->room_until = instant_earlier(e->room_until, n->now);
        }
        if (room == 0)
                return;
        e->room_for = id;
        e->room_until = instant_after(n->now, room);
}

/* Since the pause began, we may have got a lease, or be starved ourselves. */
static void shorten_room(struct node *n)
{
        usec_t left = node_etcd_is_starved(n) ? 0 : poll_interval(n);

        if (lease_of(n, n->config.self))
                n->etcd.room_until = instant_earlier(n->etcd.room_until,
                                                     instant_after(n->now, left));
}

static void set_state(struct node *n, enum node_etcd_state state)
{
        struct node_etcd *e = &n->etcd;
        bool was_ready = e->state == NODE_ETCD_READY;

        e->state = state;
        if (was_ready == (state == NODE_ETCD_READY))
                return;
        e->was_in_step = e->was_in_step || !was_ready;
        e->is_vouched = false;
        node_note(n, NODE_NOTE_ETCD)->ok = !was_ready;
        buffer_clear(&e->pending);
        node_request_leader_changed(n);
        service_store_switched(n->services);
        node_etcd_peers_tell(n);
}

/* Rule E3: entries may have come and gone unseen, and with them a lease. */
static void distrust(struct node *n)
{
        n->etcd.trusted_since = n->now;
        n->etcd.needs_term = true;
        n->etcd.proof_at = n->now;
        node_promise_assume_all(n);
        set_state(n, NODE_ETCD_LOADING);
}

bool node_etcd_is_wary(const struct node *n, const char *service, usec_t ttl)
{
        const struct store_lease *l = store_lease(n->store, service);

        if (l && l->ttl > ttl)
                ttl = l->ttl;
        return n->config.has_etcd &&
               !instant_reached(instant_after(n->etcd.trusted_since, ttl), n->now);
}

/* Reading. */

static void take_entry(const struct raft_entry *entry, void *userdata)
{
        struct node *n = userdata;

        node_feed_raft(n, &(struct raft_event){ .type = RAFT_EVENT_DECIDED,
                                                .now = n->now,
                                                .commands = entry,
                                                .n_commands = 1 });
}

static int into_checkpoint(void *userdata, const uint8_t *bytes, size_t n)
{
        struct buffer *b = userdata;

        if (b->n + n > CHECKPOINT_BYTES_MAX)
                return -EFBIG;
        buffer_put(b, bytes, n);
        return 0;
}

static bool make_checkpoint(struct node *n)
{
        struct node_etcd *e = &n->etcd;

        buffer_clear(&e->checkpoint);
        e->checkpoint_tried = n->index_applied;
        e->is_too_large = node_snapshot_write_brief(n, into_checkpoint, &e->checkpoint) < 0;
        return !e->is_too_large;
}

/* Rule E5: our log is to replace what etcd has. */
static void need_repair(struct node *n)
{
        distrust(n);
        n->etcd.repaired_at = n->now;
        (void)make_checkpoint(n); /* so that the status shows at once if it is too large */
        set_state(n, NODE_ETCD_REPAIRING);
}

/* The log in etcd is longer than ours, and does not continue it. */
static void load_all(struct node *n, const struct etcd_answer *answer)
{
        struct node_etcd *e = &n->etcd;
        struct buffer snapshot = { 0 };

        if (!e->reads_all) {
                e->reads_all = true;
                e->poll_at = n->now;
                set_state(n, NODE_ETCD_LOADING);
                return;
        }
        e->reads_all = false;
        distrust(n);
        node_etcd_peers_forget(n);
        if (!etcd_log_replay(answer, &e->head, &snapshot) ||
            !node_snapshot_adopt(n, &snapshot, e->head.index, e->head.term)) {
                e->is_damaged = true;
                need_repair(n);
        }
        buffer_done(&snapshot);
}

static void keep_head(struct node_etcd *e, const struct etcd_pair *pair)
{
        buffer_clear(&e->head_text);
        e->head_revision = pair ? pair->revision : 0;
        e->head_version = pair ? pair->version : 0;
        if (pair)
                buffer_put(&e->head_text, pair->value, pair->n);
}

static bool is_foreign(const struct node *n, const struct etcd_head *head)
{
        uint64_t disk = head->disks[n->config.self];

        return head->cluster_id != n->config.cluster_id ||
               (disk != 0 && disk != n->config.disk_incarnation);
}

/* Rule E4: whether @head has followed the one that we saw last by appends alone. */
static bool follows(const struct node_etcd *e, const struct etcd_pair *pair,
                    const struct etcd_head *head)
{
        return head->repair == e->head.repair && head->version == pair->version &&
               (head->index > e->head.index || pair->revision == e->head_revision);
}

/* Whether the others have continued the log without us, and we are no longer a member there. */
static bool is_left_out(const struct node *n)
{
        const struct etcd_head *head = &n->etcd.head;
        const struct raft_entry *ours = raft_entry_at(n->raft, head->index);

        return head->disks[n->config.self] == 0 && !(ours && ours->term == head->term);
}

/* Whether the head was put back, or copied from another etcd or prefix, which may still be in use. */
static bool is_head_copied(const struct node_etcd *e)
{
        return e->head.version != e->head_version ||
               (e->head.place != 0 && e->head.place != e->place);
}

static void take_log(struct node *n, const struct etcd_answer *answer)
{
        struct node_etcd *e = &n->etcd;
        struct etcd_mark end = node_log_end(n);
        uint64_t index_before = end.index;
        bool is_level = etcd_log_continue(answer, &e->head, &end, take_entry, n);

        if (n->current && raft_index_last(n->raft) > index_before)
                e->others_wrote_at = n->now;
        if (!is_level && etcd_mark_wins((struct etcd_mark){ e->head.index, e->head.term }, end)) {
                if (end.index < e->head.index)
                        load_all(n, answer);
                else /* Raft has left us entries that it never committed, and a log cannot shrink */
                        set_state(n, NODE_ETCD_WAITING);
                return;
        }
        e->reads_all = false;
        if (is_level && !is_head_copied(e))
                set_state(n, NODE_ETCD_READY);
        else if (!is_level && is_left_out(n))
                set_state(n, NODE_ETCD_FOREIGN);
        else
                need_repair(n);
}

static void take_record(struct node *n, const struct etcd_answer *answer)
{
        const struct etcd_pair *pair = etcd_answer_find(answer, ETCD_KEY_HEAD);
        struct node_etcd *e = &n->etcd;
        struct etcd_head head = { 0 };
        int r = pair ? etcd_head_decode(pair->value, pair->n, &head) : -ENOENT;

        if (r == 0 && !follows(e, pair, &head)) {
                distrust(n);
                e->repaired_at = n->now;
        }
        keep_head(e, pair);
        e->head = head;
        e->head_read_at = n->now;
        e->is_damaged = false;
        if (r == -EPROTONOSUPPORT)
                set_state(n, NODE_ETCD_NEWER);
        else if (r < 0)
                need_repair(n);
        else if (is_foreign(n, &head))
                set_state(n, NODE_ETCD_FOREIGN);
        else
                take_log(n, answer);
}

/* Answers. */

static void take_own_batch(struct node *n, uint64_t revision)
{
        struct node_etcd *e = &n->etcd;
        struct etcd_mark end = node_log_end(n);

        e->head = e->next;
        keep_head(e, &(struct etcd_pair){ .value = e->next_text.bytes,
                                          .n = e->next_text.n,
                                          .revision = revision,
                                          .version = e->next.version });
        e->needs_term = e->is_refused = e->is_damaged = false;
        e->proof_at = instant_after(n->now, PROOF_INTERVAL);
        e->n_tests_passed = e->n_tests_begun;
        if (e->n_sent > 0) {
                e->pending.n -= e->n_sent;
                memmove(e->pending.bytes, e->pending.bytes + e->n_sent, e->pending.n);
        }
        e->is_applying = true;
        (void)etcd_batch_continue(e->batch.bytes, e->batch.n, &end, take_entry, n);
        e->is_applying = false;
        if (e->state == NODE_ETCD_REPAIRING) {
                distrust(n);
                node_note(n, NODE_NOTE_ETCD_REPAIRED)->index = end.index;
                set_state(n, NODE_ETCD_READY);
        }
        node_etcd_peers_tell(n);
}

static void take_refusal(struct node *n)
{
        struct node_etcd *e = &n->etcd;

        e->is_refused = true;
        e->proof_at = e->write_at = instant_after(n->now, REFUSAL_PAUSE);
        e->poll_at = n->now;
        buffer_clear(&e->pending);
}

static void take_failure(struct node *n)
{
        struct node_etcd *e = &n->etcd;
        usec_t pause = backoff_nth(e->n_failures++, n->config.heartbeat / 4, poll_interval(n));

        e->poll_at = instant_after(n->now, pause);
        set_state(n, NODE_ETCD_UNREACHABLE);
        /* A standby must start its database even so, because commits may be waiting for it. */
        if (!n->current && node_etcd_peers_vouch(n))
                node_set_current(n);
}

void node_etcd_answered(struct node *n, const struct etcd_answer *answer)
{
        struct node_etcd *e = &n->etcd;
        bool has_written = e->transaction.success.n > 0;

        e->is_asking = false;
        if (answer->outcome == ETCD_CONFLICT && (has_written || e->is_held_back))
                e->n_outrun++;
        else if (has_written || e->pending.n == 0)
                e->n_outrun = 0;
        n->memo.has_news = n->memo.has_tally || answer->outcome != ETCD_SUCCEEDED ||
                           n->memo.has_news;
        buffer_clear(&e->change); /* it was decided on a state that may be outdated now */
        if (answer->has_reconnected)
                distrust(n);
        if (answer->outcome == ETCD_REFUSED && has_written) {
                take_refusal(n);
                return;
        }
        if (answer->outcome != ETCD_SUCCEEDED && answer->outcome != ETCD_CONFLICT) {
                take_failure(n);
                return;
        }
        node_etcd_set_place(n, answer->place);
        judge_speed(n);
        if (!answer->has_reconnected)
                e->n_failures = 0;
        if (answer->outcome == ETCD_CONFLICT)
                take_record(n, answer);
        else if (has_written)
                take_own_batch(n, answer->revision);
        else if (e->state == NODE_ETCD_LOADING)
                e->poll_at = n->now; /* on a new connection, only a full reading counts */
        shorten_room(n);
        if (node_etcd_is_starved(n))
                node_etcd_peers_tell(n);
        if (e->state == NODE_ETCD_READY && e->has_settled)
                node_request_confirm_reads(n, e->read_batch, raft_index_last(n->raft));
}

/* Asking. */

static struct etcd_operation *add(struct etcd_branch *b, enum etcd_action action, const char *key)
{
        struct etcd_operation *o = &b->list[b->n++];

        *o = (struct etcd_operation){ .action = action };
        memcpy(o->key, key, strlen(key) + 1);
        return o;
}

static struct etcd_operation *add_put(struct etcd_branch *b, const char *key,
                                      const struct buffer *value)
{
        struct etcd_operation *o = add(b, ETCD_PUT, key);

        o->value = value->bytes;
        o->n = value->n;
        return o;
}

/* For the batches that end at @first or later, and before @end. */
static void add_range(struct etcd_branch *b, enum etcd_action action, uint64_t first, uint64_t end)
{
        struct etcd_operation *o = add(b, action, "");

        etcd_log_key(first, o->key);
        etcd_log_key(end, o->end);
}

static void begin_transaction(struct node *n)
{
        struct node_etcd *e = &n->etcd;
        struct etcd_transaction *t = &e->transaction;
        bool knows_head = e->state != NODE_ETCD_UNREACHABLE && e->state != NODE_ETCD_LOADING;

        *t = (struct etcd_transaction){ .expected = { .key = ETCD_KEY_HEAD,
                                                      .value = e->head_text.bytes,
                                                      .n = e->head_text.n,
                                                      .revision = e->head_revision } };
        if (!knows_head)
                t->expected.revision = ETCD_REVISION_IMPOSSIBLE;
        (void)add(&t->failure, ETCD_GET, ETCD_KEY_HEAD);
        if (e->reads_all)
                (void)add(&t->failure, ETCD_GET, ETCD_KEY_CHECKPOINT);
        add_range(&t->failure, ETCD_GET, e->reads_all ? 0 : raft_index_last(n->raft) + 1,
                  UINT64_MAX);
}

static void make_batch(struct node *n)
{
        struct node_etcd *e = &n->etcd;
        struct etcd_mark end = node_log_end(n);
        /* Only an entry of a later term ends a recorded change of the store (rule E8). */
        bool needs_term = e->needs_term || !node_etcd_was_last_store(n);
        struct buffer list = { 0 };

        e->n_sent = e->pending.n;
        buffer_put(&list, e->pending.bytes, e->pending.n);
        if (e->change.n > 0)
                etcd_entry_put(&list, RAFT_ENTRY_MEMBERS, e->change.bytes, e->change.n);
        if (list.n == 0)
                etcd_entry_put(&list, RAFT_ENTRY_NOOP, NULL, 0);
        e->next.term = needs_term ? etcd_term_after(raft_term(n->raft), n->config.self,
                                                    random_next(&e->random))
                                  : end.term;
        e->next.index = etcd_batch_encode(end, e->next.term, reader_of(list.bytes, list.n),
                                          &e->batch);
        buffer_done(&list);
}

static void make_head(struct node *n)
{
        struct node_etcd *e = &n->etcd;

        e->next.cluster_id = n->config.cluster_id;
        e->next.version = e->head_version + 1;
        e->next.place = e->place;
        memset(e->next.disks, 0, sizeof(e->next.disks));
        for (unsigned i = 0; i < n->members.n; i++)
                e->next.disks[n->members.list[i].id] = n->members.list[i].incarnation;
        e->next.disks[n->config.self] = n->config.disk_incarnation;
        buffer_clear(&e->next_text);
        etcd_head_encode(&e->next, &e->next_text);
}

static bool is_checkpoint_due(const struct node *n)
{
        const struct node_etcd *e = &n->etcd;
        uint64_t last = e->is_too_large ? e->checkpoint_tried : e->head.checkpoint;

        return n->index_applied >= last + CHECKPOINT_ENTRIES && e->pending.n <= PENDING_BYTES_MAX;
}

/* The batches since the previous checkpoint stay, for members that are a little behind. */
static void add_writes(struct node *n)
{
        struct node_etcd *e = &n->etcd;
        struct etcd_branch *b = &e->transaction.success;
        bool repairs = e->state == NODE_ETCD_REPAIRING;
        bool has_checkpoint = (repairs || is_checkpoint_due(n)) && make_checkpoint(n);

        assert(node_etcd_awaited(n) == 0);
        if (repairs && !has_checkpoint)
                return;
        e->next = e->head;
        make_batch(n);
        if (has_checkpoint) {
                e->next.checkpoint = n->index_applied;
                (void)add_put(b, ETCD_KEY_CHECKPOINT, &e->checkpoint);
                add_range(b, ETCD_DELETE, 0, repairs ? e->next.index : e->head.checkpoint + 1);
        }
        if (repairs) {
                e->next.repair = random_next(&e->random);
                add_range(b, ETCD_DELETE, e->next.index + 1, UINT64_MAX);
        }
        make_head(n);
        etcd_log_key(e->next.index, add_put(b, "", &e->batch)->key);
        (void)add_put(b, ETCD_KEY_HEAD, &e->next_text);
}

static bool may_append(const struct node *n)
{
        return n->etcd.state == NODE_ETCD_READY && node_is_member(n, n->config.self) &&
               n->etcd.has_settled && !node_is_kept_out(n);
}

static bool may_repair(const struct node *n)
{
        return n->etcd.state == NODE_ETCD_REPAIRING && !n->etcd.is_too_large &&
               node_is_member(n, n->config.self) && node_etcd_all_have_moved(n) &&
               !node_is_kept_out(n) && node_etcd_awaited(n) == 0;
}

/* A renewal that another member has relayed does not say whether the holder is starved. */
static struct instant last_known_well(const struct node *n, const struct store_lease *l)
{
        const struct node_receipt *r = &n->receipts[l->renewed % NODE_NOTES_MAX];

        return instant_later(n->contact.heard[l->holder],
                             r->index == l->renewed ? r->at : n->started);
}

/* The room outlasts a restart of the holder's engine, which would otherwise use it up. */
static struct instant end_of_room(const struct node *n, const struct store_lease *l,
                                  struct instant since)
{
        return instant_reached(instant_after(since, l->ttl / 3), n->now)
                       ? instant_after(since, l->ttl / 2 + usec_shorter(l->ttl / 6, RESTART_TIME))
                       : INSTANT_NEVER;
}

/* Our own lease @l allows a pause for a third of the time from a renewal to a demotion. */
static struct instant end_of_wait(const struct node *n, const struct store_lease *l)
{
        size_t service = service_find(n->services, l->service);
        const struct lease_chain *chain;
        struct node_service_view v;

        if (service == n->config.n_services)
                return INSTANT_NEVER;
        service_view(n->services, service, n->now, &v);
        chain = &service_config(n->services, service)->chain;
        return v.holds ? instant_before(v.valid_until, chain->holder_valid - chain->demote / 3)
                       : INSTANT_NEVER;
}

/*
 * Of two writers, the one that is nearer to etcd wins every compare-and-swap. A holder whose
 * renewals fail to arrive therefore gets etcd to itself for a while, well before its lease ends.
 */
static struct instant leave_room(const struct node *n, struct instant due)
{
        const struct store_lease *l;
        struct instant until = INSTANT_NEVER;

        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++) {
                if (l->state != STORE_LEASE_HELD || l->holder == n->config.self)
                        continue;
                until = instant_later(until, end_of_room(n, l, l->noted));
                until = instant_later(until, end_of_room(n, l, last_known_well(n, l)));
        }
        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++)
                if (l->state == STORE_LEASE_HELD && l->holder == n->config.self &&
                    !instant_reached(until, n->now))
                        until = instant_earlier(until, end_of_wait(n, l));
        return instant_later(due, until);
}

/* Rule E6. A member that cannot read the log in etcd overwrites it, so that the others notice. */
static struct instant write_due(const struct node *n)
{
        const struct node_etcd *e = &n->etcd;

        if (!(may_append(n) || may_repair(n)) || (!e->is_damaged && node_etcd_peer_is_ahead(n)))
                return INSTANT_FOREVER;
        if (e->state == NODE_ETCD_REPAIRING || e->pending.n > 0 || e->change.n > 0 ||
            e->n_tests_passed < e->n_tests_asked)
                return leave_room(n, instant_later(e->write_at, e->room_until));
        return instant_later(e->write_at, e->proof_at);
}

struct instant node_etcd_deadline(const struct node *n)
{
        if (!n->config.has_etcd || n->etcd.is_asking || n->arrival.reader ||
            n->writes.generation_durable < n->etcd.departure)
                return INSTANT_FOREVER;
        return instant_earlier(n->etcd.poll_at, write_due(n));
}

void node_etcd_look(struct node *n)
{
        struct node_etcd *e = &n->etcd;

        node_etcd_depart(n);
        if (node_is_kept_out(n) &&
            !e->is_asking) { /* it would be outdated by the time it is written */
                buffer_clear(&e->pending);
                buffer_clear(&e->change);
        }
        /* Nobody will continue a log that is left in etcd from an earlier stay. */
        if (e->state == NODE_ETCD_WAITING && !e->is_asking && node_etcd_log_is_best(n))
                need_repair(n);
        if (!instant_reached(node_etcd_deadline(n), n->now) ||
            n->index_applied < raft_index_last(n->raft))
                return;
        begin_transaction(n);
        if (instant_reached(write_due(n), n->now))
                add_writes(n);
        e->is_held_back = e->state == NODE_ETCD_READY && node_etcd_peer_is_ahead(n) &&
                          (e->pending.n > 0 || instant_reached(e->proof_at, n->now));
        e->is_asking = true;
        e->asked_at = n->now;
        e->n_tests_begun = e->n_tests_asked;
        e->read_batch = n->read_batch;
        e->poll_at = instant_after(n->now, poll_interval(n));
        node_add(n, NODE_ETCD)->transaction = &e->transaction;
}

/* For the rest of the node. */

bool node_etcd_propose(struct node *n, const uint8_t *bytes, size_t size)
{
        struct node_etcd *e = &n->etcd;

        if (!may_append(n) || !instant_reached(e->write_at, n->now) ||
            (e->pending.n > 0 && e->pending.n + size > PENDING_BYTES_MAX))
                return false;
        etcd_entry_put(&e->pending, RAFT_ENTRY_COMMAND, bytes, size);
        return true;
}

void node_etcd_change(struct node *n, const struct raft_membership *m)
{
        struct buffer *b = &n->etcd.change;

        buffer_clear(b);
        raft_members_encode(&m->members, b);
        buffer_put(b, m->context, m->n_context);
}

/* An entry does not say who wrote it, so each one counts as a sign of life of all. */
node_set node_etcd_absent(const struct node *n, node_set recorded)
{
        node_set set = 0;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                struct instant seen = instant_later(n->contact.heard[id], n->etcd.others_wrote_at);

                if (!node_set_has(recorded, (node_id)id))
                        seen = instant_later(seen, n->etcd.trusted_since);
                if (seen.usec == INSTANT_NEVER.usec || instant_until(n->now, seen) >= ABSENCE)
                        set |= node_set_of((node_id)id);
        }
        return set;
}

void node_etcd_poll(struct node *n)
{
        n->etcd.poll_at = n->now;
}

struct node_etcd_view node_etcd_view(const struct node *n)
{
        const struct node_etcd *e = &n->etcd;
        bool waits = e->state == NODE_ETCD_REPAIRING
                             ? !node_etcd_all_have_moved(n) || node_etcd_awaited(n) != 0
                             : e->state == NODE_ETCD_READY && !n->etcd.has_settled;

        return (struct node_etcd_view){ .state = waits ? NODE_ETCD_WAITING : e->state,
                                        .awaited = node_etcd_awaited(n),
                                        .is_refused = e->is_refused,
                                        .is_slow = node_etcd_is_slow(n),
                                        .is_too_large = e->is_too_large };
}

void node_etcd_start(struct node *n)
{
        n->etcd.has_settled = node_etcd_was_last_store(n);
        n->etcd.random.state = n->config.seed;
        n->etcd.trusted_since = n->now;
}

void node_etcd_done(struct node_etcd *e)
{
        buffer_done(&e->head_text);
        buffer_done(&e->next_text);
        buffer_done(&e->pending);
        buffer_done(&e->change);
        buffer_done(&e->batch);
        buffer_done(&e->checkpoint);
}
