/*
 * The end of leases whose holders fell silent. The leader asks the others which leases their own
 * notes show as over, and proposes the expiry of those on which a quorum of clocks agrees; a
 * member that receives such an entry and does not agree takes the message as cut off before it.
 * With etcd, each member that could become master goes by its own notes alone.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/node-internal.h"

void node_receipt_add(struct node *n, uint64_t index, uint64_t term)
{
        n->receipts[index % NODE_NOTES_MAX] = (struct node_receipt){ index, term, n->now };
        if (index <= n->index_recovered)
                n->index_recovered = index - 1; /* what was there at the start is replaced */
}

/* Rule L6: what was received before the start, or forgotten, counts as received late, never early. */
struct instant node_receipt_of(const struct node *n, uint64_t index, uint64_t term)
{
        const struct node_receipt *r = &n->receipts[index % NODE_NOTES_MAX];

        if (r->index == index && r->term == term)
                return r->at;
        return index <= n->index_recovered ? marks_received(&n->marks, index, n->started) : n->now;
}

/* The TTL that the command of log entry @index grants; USEC_INFINITY if it grants none. */
static usec_t granted_by(const struct node *n, uint64_t index)
{
        const struct raft_entry *entry = raft_entry_at(n->raft, index);
        struct store_command c;
        usec_t ttl = USEC_INFINITY;

        if (!entry || entry->type != RAFT_ENTRY_COMMAND ||
            store_command_decode(entry->bytes, entry->n, &c) < 0)
                return ttl;
        if (c.type == STORE_ACQUIRE)
                ttl = c.ttl;
        else if (c.type == STORE_KEY && c.key.has_ttl)
                ttl = c.key.ttl;
        store_command_done(&c);
        return ttl;
}

/* The TTL that log entry @index asks for the lease of @e; 0 if it asks for none. */
static usec_t asked_by(const struct node *n, uint64_t index, const struct store_expiry *e)
{
        const struct raft_entry *entry = raft_entry_at(n->raft, index);
        struct store_command c;
        usec_t ttl = 0;

        if (!entry || entry->type != RAFT_ENTRY_COMMAND ||
            store_command_peek(entry->bytes, entry->n) != STORE_RENEW ||
            store_command_decode(entry->bytes, entry->n, &c) < 0)
                return 0;
        for (size_t i = 0; i < c.n; i++)
                if (c.renewals[i].epoch == e->epoch)
                        ttl = usec_longer(ttl, c.renewals[i].ttl);
        store_command_done(&c);
        return ttl;
}

/* Rule L16: @ttl, or a longer one that the holder may have got by an entry that is not applied here. */
static usec_t longest_ttl(const struct node *n, const struct store_expiry *e, usec_t ttl)
{
        for (uint64_t i = n->index_applied + 1; i <= e->renewed && i <= raft_index_last(n->raft); i++)
                ttl = usec_longer(ttl, asked_by(n, i, e));
        return ttl;
}

/*
 * A renewal that this member has, but has not applied: judged by the log alone. It may never be
 * applied before the expiry is appended, because what commits both is this very answer.
 */
static bool attests_unapplied(const struct node *n, const struct store_expiry *e)
{
        const struct raft_entry *entry = raft_entry_at(n->raft, e->renewed);
        const struct store_lease *l = store_lease(n->store, e->name);
        struct instant received;
        usec_t ttl;

        if (!entry)
                return false;
        if (e->kind == STORE_LEASE_KEY)
                ttl = granted_by(n, e->renewed);
        else if (e->epoch > n->index_applied)
                ttl = granted_by(n, e->epoch);
        else if (l && l->epoch == e->epoch)
                ttl = l->ttl;
        else
                return true; /* of another epoch than the lease's: it will do nothing */
        received = node_receipt_of(n, e->renewed, entry->term);
        if (e->kind == STORE_LEASE_MASTER) /* rule D3; store_attests() has it from the note */
                received = instant_later(received, node_promise_noted(n, e->name, e->epoch));
        if (e->kind == STORE_LEASE_MASTER)
                ttl = longest_ttl(n, e, ttl);
        return instant_reached(instant_after(received, ttl), n->now);
}

bool node_expiry_attests(const struct node *n, const struct store_expiry *e)
{
        if (e->renewed > n->index_applied)
                return attests_unapplied(n, e);
        return store_attests(n->store, e, n->now);
}

/* Whether @m brings the entry at @index: then we have it since this moment, whatever stood there. */
static bool is_brought_by(const struct node *n, const struct raft_message *m, uint64_t index)
{
        const struct raft_entry *ours = raft_entry_at(n->raft, index);

        if (index <= m->log_index || index - m->log_index > m->n_entries)
                return false;
        return !ours || ours->term != m->entries[index - m->log_index - 1].term;
}

/* Rule D6: a new member list may restart our notes, but only when it is appended. */
static bool brings_members(const struct node *n, const struct raft_message *m, uint64_t before)
{
        for (size_t i = 0; m->entries[i].index < before; i++)
                if (m->entries[i].type == RAFT_ENTRY_MEMBERS &&
                    is_brought_by(n, m, m->entries[i].index))
                        return true;
        return false;
}

static bool attests_entry(struct node *n, const struct raft_message *m,
                          const struct raft_entry *entry)
{
        struct store_command c;
        bool agreed = true;

        if (entry->type != RAFT_ENTRY_COMMAND ||
            store_command_peek(entry->bytes, entry->n) != STORE_EXPIRE ||
            store_command_decode(entry->bytes, entry->n, &c) < 0)
                return true; /* what is no command does nothing when it is applied */
        for (size_t i = 0; i < c.n; i++) {
                const struct store_expiry *e = &c.expiries[i];
                bool is_service = e->kind == STORE_LEASE_MASTER;

                if (!is_brought_by(n, m, e->renewed) && node_expiry_attests(n, e) &&
                    !(is_service && brings_members(n, m, entry->index)))
                        continue;
                agreed = false;
                if (is_service)
                        node_promise_withhold(n, e);
        }
        store_command_done(&c);
        return agreed;
}

static bool is_expiry_of(const uint8_t *bytes, size_t size, uint64_t epoch)
{
        struct store_command c;
        bool found = false;

        if (store_command_peek(bytes, size) != STORE_EXPIRE ||
            store_command_decode(bytes, size, &c) < 0)
                return false;
        for (size_t i = 0; !found && i < c.n; i++)
                found = c.expiries[i].kind == STORE_LEASE_MASTER &&
                        (epoch == 0 || c.expiries[i].epoch == epoch);
        store_command_done(&c);
        return found;
}

bool node_expiry_is_pending(const struct node *n, uint64_t epoch, uint64_t index_searched)
{
        uint64_t from = index_searched > n->index_applied ? index_searched : n->index_applied;

        for (size_t i = 0; i < n->n_proposals; i++)
                if (is_expiry_of(n->proposals_bytes.bytes + n->proposals[i].offset,
                                 n->proposals[i].n, epoch))
                        return true;
        for (uint64_t i = from + 1; i <= raft_index_last(n->raft); i++) {
                const struct raft_entry *entry = raft_entry_at(n->raft, i);

                if (entry->type == RAFT_ENTRY_COMMAND &&
                    is_expiry_of(entry->bytes, entry->n, epoch))
                        return true;
        }
        return false;
}

/* What the leader knows to be committed was attested by a quorum before; the rest is ours to judge. */
size_t node_expiry_filter(struct node *n, const struct raft_message *m)
{
        for (size_t i = 0; i < m->n_entries; i++) {
                const struct raft_entry *entry = &m->entries[i];
                const struct raft_entry *ours = raft_entry_at(n->raft, entry->index);

                if (entry->index <= m->commit || (ours && ours->term == entry->term))
                        continue;
                if (!attests_entry(n, m, entry)) {
                        node_note(n, NODE_NOTE_EXPIRY_REFUSED)->member = m->from;
                        n->refused_at = n->now;
                        return i;
                }
        }
        return m->n_entries;
}

void node_expiry_forget(struct node *n)
{
        struct node_inquiry *q = &n->inquiry;

        while (q->n > 0)
                free(q->questions[--q->n].expiry.name);
}

static void put_inquiry(const struct node_inquiry *q, struct buffer *b)
{
        buffer_put_u64(b, q->number);
        buffer_put_u32(b, (uint32_t)q->n);
        for (size_t i = 0; i < q->n; i++) {
                const struct store_expiry *e = &q->questions[i].expiry;

                buffer_put_u8(b, (uint8_t)e->kind);
                buffer_put_string(b, e->name);
                buffer_put_u64(b, e->epoch);
                buffer_put_u64(b, e->renewed);
        }
        for (size_t i = 0; i < q->n; i++) /* earlier versions read no further */
                buffer_put_u64(b, q->questions[i].stamp);
}

/*
 * Rule D8: the member @id may have forgotten promises when it started, and its clock alone must not
 * decide that they have run out. Returns how long we still have to wait at @now.
 */
static usec_t wait_for_restart(const struct node *n, node_id id, const struct store_expiry *e,
                               struct instant now)
{
        const struct store_lease *l =
                e->kind == STORE_LEASE_MASTER ? store_lease(n->store, e->name) : NULL;

        if (!l || n->presences[id].started.usec == INSTANT_NEVER.usec)
                return 0;
        return instant_until(instant_after(n->presences[id].started, longest_ttl(n, e, l->ttl)), now);
}

/* Proposes what a quorum agrees on, the leader's own notes among it. */
static void propose_agreed(struct node *n)
{
        struct node_inquiry *q = &n->inquiry;
        struct store_expiry agreed[NODE_ATTEST_MAX];
        struct store_command c = { .type = STORE_EXPIRE, .expiries = agreed };

        for (struct node_question *a = q->questions; a < q->questions + q->n; a++) {
                if (!a->is_open || node_set_count(a->agreed) < (n->config.has_etcd ? 1 : node_quorum(n)))
                        continue;
                /* Rules D3 and D8: we may have confirmed a renewal since we asked. */
                if (node_promise_stamp(n, &a->expiry) != a->stamp ||
                    !node_expiry_attests(n, &a->expiry))
                        continue;
                a->is_open = false;
                agreed[c.n++] = a->expiry;
        }
        if (c.n == 0)
                return;
        c.origin = node_origin(n);
        node_propose(n, &c);
}

/* Removes the leases that are over, but must not be expired yet. Returns how many are left. */
static size_t drop_spared(const struct node *n, struct store_expiry *due, size_t n_due)
{
        size_t n_left = 0;

        for (size_t i = 0; i < n_due; i++) {
                size_t service = service_find(n->services, due[i].name);

                if (due[i].kind == STORE_LEASE_MASTER &&
                    service_pause_spares(n->services, due[i].name, due[i].epoch))
                        continue; /* rule K1 */
                if (due[i].kind == STORE_LEASE_MASTER &&
                    service_bystanders_include_us(n->services, due[i].name))
                        continue; /* rule E9 */
                if (due[i].kind == STORE_LEASE_MASTER && node_twin_spares(n, due[i].name))
                        continue; /* rule T5 */
                if (due[i].kind != STORE_LEASE_MASTER || service == n->config.n_services ||
                    !service_suspend_awaits(n->services, service))
                        due[n_left++] = due[i];
        }
        return n_left;
}

/* Whether @a asks about one of the leases that are @due. That one is taken off the list. */
static bool take_due(const struct node *n, const struct node_question *a, struct store_expiry *due,
                     size_t n_due)
{
        for (struct store_expiry *e = due; e < due + n_due; e++) {
                if (!e->name || e->kind != a->expiry.kind || e->renewed != a->expiry.renewed ||
                    strcmp(e->name, a->expiry.name) != 0 || node_promise_stamp(n, e) != a->stamp)
                        continue;
                e->name = NULL;
                return true;
        }
        return false;
}

/* There is a place for it, because no more questions are open than leases are due. */
static void open_question(struct node *n, const struct store_expiry *e)
{
        struct node_inquiry *q = &n->inquiry;
        struct node_question *a = q->questions;

        while (a < q->questions + q->n && a->is_open)
                a++;
        assert(a < q->questions + NODE_ATTEST_MAX);
        if (a == q->questions + q->n)
                q->n++;
        else
                free(a->expiry.name);
        *a = (struct node_question){ .is_open = true,
                                     .expiry = *e,
                                     .stamp = node_promise_stamp(n, e),
                                     .number = q->number,
                                     .asked_at = n->now };
        a->expiry.name = must_copy(e->name, strlen(e->name));
        if (raft_is_voter(raft_members(n->raft), n->config.self))
                a->agreed = node_set_of(n->config.self);
        q->tally += e->kind == STORE_LEASE_MASTER;
}

/* Rule D8: a member that had only just started when we asked must be asked once more. */
static void ask_newcomers(struct node *n, struct node_question *a)
{
        for (node_id id = 1; id <= MEMBERS_MAX; id++) {
                if (wait_for_restart(n, id, &a->expiry, a->asked_at) > 0 &&
                    wait_for_restart(n, id, &a->expiry, n->now) == 0) {
                        a->number = n->inquiry.number;
                        a->asked_at = n->now;
                }
        }
}

/* A question stays open while its lease is due, so that an answer counts however long it takes. */
static void update_questions(struct node *n)
{
        struct store_expiry due[NODE_ATTEST_MAX];
        struct node_inquiry *q = &n->inquiry;
        size_t n_due = drop_spared(n, due, store_leases_due(n->store, n->now, due, NODE_ATTEST_MAX));

        for (struct node_question *a = q->questions; a < q->questions + q->n; a++) {
                a->is_open = a->is_open && take_due(n, a, due, n_due);
                ask_newcomers(n, a);
        }
        for (size_t i = 0; i < n_due; i++)
                if (due[i].name)
                        open_question(n, &due[i]);
        while (q->n > 0 && !q->questions[q->n - 1].is_open)
                free(q->questions[--q->n].expiry.name);
}

static void ask(struct node *n)
{
        struct node_inquiry *q = &n->inquiry;
        const struct raft_members *members = raft_members(n->raft);

        q->number++;
        q->again = instant_after(n->now, n->config.heartbeat);
        update_questions(n);
        for (unsigned i = 0; q->n > 0 && !n->config.has_etcd && i < members->n_voters; i++) {
                if (members->voters[i] == n->config.self)
                        continue;
                put_inquiry(q, node_send(n, members->voters[i], NODE_MESSAGE_ATTEST));
                node_send_end(n);
        }
        propose_agreed(n);
}

void node_expiry_look(struct node *n)
{
        if (instant_reached(node_expiry_deadline(n), n->now))
                ask(n);
}

struct instant node_expiry_deadline(const struct node *n)
{
        if (!node_decides(n) || !n->current || node_etcd_has_rival(n))
                return INSTANT_FOREVER;
        if (n->etcd.is_refused) /* a futile proposal would still change the tally (rule D9) */
                return INSTANT_FOREVER;
        if (n->config.has_etcd && n->memo.has_tally) /* rule E10 */
                return INSTANT_FOREVER;
        return instant_later(store_next_due(n->store, INSTANT_NEVER), n->inquiry.again);
}

/*
 * Answers for each lease whether it is over here, too, and when the first that is not will be, as
 * a length, because clocks of two machines have nothing in common but their rate.
 */
void node_expiry_asked(struct node *n, node_id from, struct reader *r)
{
        uint64_t number = reader_get_u64(r), agreed = 0, services = 0;
        uint32_t count = reader_get_u32(r);
        uint64_t stamps[NODE_ATTEST_MAX];
        usec_t wait = 0;
        struct buffer *b;

        if (count > NODE_ATTEST_MAX) {
                r->failed = true;
                return;
        }
        for (uint32_t i = 0; i < count && !r->failed; i++) {
                struct store_expiry e = { .kind = reader_get_u8(r) };
                char name[STORE_KEY_BYTES_MAX + 1];
                const struct store_lease *l;
                usec_t left;

                reader_get_string(r, name, sizeof(name));
                e.name = name;
                e.epoch = reader_get_u64(r);
                e.renewed = reader_get_u64(r);
                if (e.kind > STORE_LEASE_KEY)
                        r->failed = true;
                if (r->failed)
                        return;
                stamps[i] = node_promise_stamp(n, &e);
                left = wait_for_restart(n, from, &e, n->now);
                if (left == 0 && node_expiry_attests(n, &e))
                        agreed |= (uint64_t)1 << i;
                services |= (uint64_t)(e.kind == STORE_LEASE_MASTER) << i;
                l = e.kind == STORE_LEASE_MASTER ? store_lease(n->store, name) : NULL;
                if (left == 0 && l && l->renewed == e.renewed)
                        left = instant_until(instant_after(l->noted, l->ttl), n->now);
                if (left > 0 && (wait == 0 || left < wait))
                        wait = left;
        }
        /* Rule D8. A leader of an earlier version sends no stamps. */
        for (uint32_t i = 0; i < count && !r->failed && r->n > 0; i++)
                if (reader_get_u64(r) != stamps[i])
                        agreed &= ~((uint64_t)1 << i);
        if (r->failed)
                return;
        n->inquiry.tally += (agreed & services) != 0;
        b = node_send(n, from, NODE_MESSAGE_ATTESTED);
        buffer_put_u64(b, number);
        buffer_put_u64(b, agreed);
        buffer_put_u64(b, wait);
        node_send_end(n);
}

void node_expiry_answered(struct node *n, node_id from, struct reader *r)
{
        struct node_inquiry *q = &n->inquiry;
        uint64_t number = reader_get_u64(r), agreed = reader_get_u64(r);
        usec_t wait = reader_get_u64(r);

        if (r->failed || q->n == 0 || number > q->number || !raft_is_ready(n->raft) ||
            !raft_is_voter(raft_members(n->raft), from))
                return;
        for (size_t i = 0; i < q->n; i++) {
                struct node_question *a = &q->questions[i];

                if ((agreed & (uint64_t)1 << i) && number >= a->number &&
                    wait_for_restart(n, from, &a->expiry, a->asked_at) == 0)
                        a->agreed |= node_set_of(from);
        }
        if (wait > 0 && number == q->number)
                q->again = instant_earlier(q->again, instant_after(n->now, wait));
        propose_agreed(n);
}
