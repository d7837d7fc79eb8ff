/*
 * What members that use an etcd tell each other: where their logs end. That prompts the others to
 * read, and keeps a member from continuing a log that etcd has lost a part of. Here too is how a
 * cluster moves between the two stores without using both at once (rule E8).
 */
#include "election/node-internal.h"

/* How long a start waits for a member to announce itself, before it writes to an empty etcd. */
#define ANNOUNCEMENT_WAIT (3 * USEC_PER_SEC)

/* The bits are a format. */
enum {
        END_DURABLE = 1 << 0,
        END_WRITES = 1 << 1,
        END_RETURNED = 1 << 2, /* the sender uses Raft */
};

/* Whether we use Raft, but we or another member have used etcd since the last election. */
static bool is_returning(const struct node *n)
{
        return !n->config.has_etcd && (etcd_term_is_ours(raft_term(n->raft)) ||
                                       etcd_term_is_ours(raft_term_last(n->raft)));
}

bool node_writes_to_etcd(const struct node *n, node_id id)
{
        return id == n->config.self ? n->etcd.state == NODE_ETCD_READY && !n->etcd.is_refused &&
                                              n->etcd.has_settled
                                    : n->presences[id].writes_to_etcd && node_shares_store(n, id);
}

void node_etcd_peer_tell(struct node *n, node_id to)
{
        bool is_durable = n->writes.generation_durable == n->writes.generation;
        bool has_returned = !n->config.has_etcd && raft_term(n->raft) > raft_term_last(n->raft) &&
                            n->writes.generation_durable >= n->etcd.departure;
        struct buffer *b;

        if (!n->config.has_etcd && !is_returning(n))
                return;
        b = node_send_extension(n, to, NODE_EXTENSION_LOG_END);
        buffer_put_u64(b, n->etcd.place);
        buffer_put_u64(b, raft_index_last(n->raft));
        buffer_put_u64(b, raft_term_last(n->raft));
        buffer_put_u64(b, instant_until(n->now, n->etcd.trusted_since));
        buffer_put_u8(b, (uint8_t)((is_durable ? END_DURABLE : 0) |
                                   (node_writes_to_etcd(n, n->config.self) ? END_WRITES : 0) |
                                   (has_returned ? END_RETURNED : 0)));
        node_send_end(n);
}

void node_etcd_peers_tell(struct node *n)
{
        for (unsigned i = 0; n->config.has_etcd && i < n->members.n; i++)
                if (n->members.list[i].id != n->config.self)
                        node_etcd_peer_tell(n, n->members.list[i].id);
}

void node_etcd_peers_told(struct node *n, node_id from, struct reader *r)
{
        struct node_presence *p = &n->presences[from];
        uint64_t place = reader_get_u64(r);
        uint64_t index = reader_get_u64(r);
        uint64_t term = reader_get_u64(r);
        usec_t trusted_for = reader_get_u64(r);
        uint8_t flags = reader_get_u8(r);

        if (r->failed)
                return;
        if (is_returning(n)) /* the sender may have renewed a lease in etcd until now */
                node_promise_assume_all(n);
        if (index > raft_index_last(n->raft) && index != p->log_end.index)
                node_etcd_poll(n);
        if (p->writes_to_etcd && !(flags & END_WRITES)) /* etcd may refuse us too */
                n->etcd.proof_at = n->now;
        p->log_end = (struct etcd_mark){ index, term };
        p->place = place;
        p->log_told_at = n->now;
        p->trusted_for = trusted_for;
        p->writes_to_etcd = flags & END_WRITES;
        p->has_returned = flags & END_RETURNED;
        if ((flags & END_DURABLE) && index == n->index_applied && term == n->term_applied)
                p->version_shared = store_index(n->store);
}

void node_etcd_peers_place(struct node *n, uint64_t place)
{
        if (place == n->etcd.place)
                return;
        /* If etcd has been replaced, a dead member does not use the old one. A live one tells us. */
        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (n->presences[id].place == n->etcd.place)
                        n->presences[id].place = 0;
        n->etcd.place = place;
        node_etcd_peers_tell(n);
}

void node_etcd_peers_forget(struct node *n)
{
        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                n->presences[id].version_shared = 0;
}

bool node_etcd_peer_is_ahead(const struct node *n)
{
        for (unsigned i = 0; i < n->members.n; i++) {
                node_id id = n->members.list[i].id;

                if (etcd_mark_wins(n->presences[id].log_end, node_log_end(n)) &&
                    node_hears(n, id) && node_shares_store(n, id))
                        return true;
        }
        return false;
}

bool node_etcd_peers_have(const struct node *n, uint64_t version)
{
        for (unsigned i = 0; i < n->members.n; i++) {
                const struct member *m = &n->members.list[i];

                if (m->id != n->config.self && m->kind == MEMBER_FULL &&
                    n->presences[m->id].version_shared < version)
                        return false;
        }
        return true;
}

static bool uses_other_etcd(const struct node *n, node_id id)
{
        uint64_t place = n->presences[id].place;

        return place != 0 && n->etcd.place != 0 && place != n->etcd.place;
}

bool node_shares_store(const struct node *n, node_id id)
{
        return id == n->config.self ||
               (n->presences[id].has_etcd == n->config.has_etcd && !uses_other_etcd(n, id));
}

bool node_uses_other_store(const struct node *n, node_id id)
{
        return n->presences[id].is_told && !node_shares_store(n, id);
}

bool node_etcd_has_rival(const struct node *n)
{
        for (unsigned i = 0; n->config.has_etcd && i < n->members.n; i++)
                if (n->members.list[i].kind == MEMBER_FULL &&
                    node_uses_other_store(n, n->members.list[i].id))
                        return true;
        return false;
}

/*
 * A member asks etcd only when its disk says that it has left Raft, so Raft has lost its majority.
 * As in an election, our log has all that Raft has committed if none of theirs is better.
 */
static bool has_majority_left_raft(const struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);
        unsigned count = 0;

        for (unsigned i = 0; i < m->n_voters; i++) {
                const struct node_presence *p = &n->presences[m->voters[i]];

                count += m->voters[i] == n->config.self ||
                         (p->place == n->etcd.place &&
                          !etcd_mark_wins(p->log_end, node_log_end(n)));
        }
        return count >= node_quorum(n);
}

/*
 * The record is a term of etcd's kind that no entry has. With it, Raft refuses all leaders and
 * candidates from before, and etcd gets no write until a majority has arrived there.
 */
void node_etcd_depart(struct node *n)
{
        struct node_etcd *e = &n->etcd;
        uint64_t term = raft_term(n->raft);
        bool is_recorded = etcd_term_is_ours(term) && term > raft_term_last(n->raft);

        if (n->config.has_etcd && !e->has_settled)
                e->has_settled = e->place != 0 && has_majority_left_raft(n);
        if (is_recorded || (n->config.has_etcd ? e->has_settled : !etcd_term_is_ours(term)) ||
            raft_role(n->raft) != RAFT_FOLLOWER || raft_leader(n->raft) != NODE_NOBODY)
                return;
        node_feed_raft(n, &(struct raft_event){ .type = RAFT_EVENT_DECIDED,
                                                .now = n->now,
                                                .term = etcd_term_after(term, n->config.self, 0) });
        e->departure = n->writes.generation;
}

bool node_etcd_peers_have_come(const struct node *n)
{
        bool is_early = !instant_reached(instant_after(n->started, ANNOUNCEMENT_WAIT), n->now);

        for (unsigned i = 0; i < n->members.n; i++) {
                const struct member *m = &n->members.list[i];

                if (m->id != n->config.self &&
                    (uses_other_etcd(n, m->id) ||
                     (is_early && m->kind == MEMBER_FULL &&
                      n->presences[m->id].log_told_at.usec == INSTANT_NEVER.usec)))
                        return false;
        }
        return n->etcd.has_settled;
}

/* A majority does not have all that etcd has committed, so only the best log may win. */
bool node_may_campaign(const struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);
        uint64_t term = raft_term_last(n->raft);

        for (unsigned i = 0; i < m->n_voters; i++) {
                const struct node_presence *p = &n->presences[m->voters[i]];
                bool is_better = p->log_end.term > term ||
                                 (p->log_end.term == term &&
                                  p->log_end.index > raft_index_last(n->raft));

                if (m->voters[i] == n->config.self)
                        continue;
                if (is_returning(n) ? !p->has_returned || is_better
                                    : is_better && etcd_term_is_ours(p->log_end.term))
                        return false;
        }
        return true;
}
