/* How a cluster moves between Raft and etcd, or to another etcd, without using two at once (E8, E12). */
#include "election/node-internal.h"

/* How long a start waits for a member to announce itself, before it writes to an empty etcd. */
#define ANNOUNCEMENT_WAIT (3 * USEC_PER_SEC)

bool node_etcd_was_last_store(const struct node *n)
{
        return etcd_term_is_ours(raft_term(n->raft)) &&
               (raft_term(n->raft) == raft_term_last(n->raft) || raft_has_voted(n->raft));
}

bool node_etcd_is_returning(const struct node *n)
{
        return !n->config.has_etcd && (etcd_term_is_ours(raft_term(n->raft)) ||
                                       etcd_term_is_ours(raft_term_last(n->raft)));
}

void node_etcd_set_place(struct node *n, uint64_t place)
{
        if (place == n->etcd.place)
                return;
        /* If etcd has been replaced, a dead member does not use the old one. A live one tells us. */
        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (n->presences[id].place == n->etcd.place)
                        n->presences[id].place = 0;
        n->etcd.place = place;
        n->etcd.was_in_step = n->etcd.is_vouched = false;
        node_etcd_peers_tell(n);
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
 * The record is a term of etcd's kind that no entry has brought. With it, Raft refuses all leaders and
 * candidates from before, and etcd gets no write until a majority has arrived there.
 */
void node_etcd_depart(struct node *n)
{
        struct node_etcd *e = &n->etcd;
        uint64_t term = raft_term(n->raft);
        bool is_recorded = etcd_term_is_ours(term) && !node_etcd_was_last_store(n);

        /* Until etcd has continued our log, a member that goes back can undo the majority. */
        if (n->config.has_etcd && !(e->has_settled && node_etcd_was_last_store(n)))
                e->has_settled = e->place != 0 && has_majority_left_raft(n);
        if (is_recorded || (n->config.has_etcd ? e->has_settled : !etcd_term_is_ours(term)) ||
            raft_role(n->raft) != RAFT_FOLLOWER || raft_leader(n->raft) != NODE_NOBODY)
                return;
        node_feed_raft(n, &(struct raft_event){ .type = RAFT_EVENT_DECIDED,
                                                .now = n->now,
                                                .term = etcd_term_after(term, n->config.self, 0) });
        e->departure = n->writes.generation;
        e->proof_at = n->now;
}

bool node_etcd_all_have_moved(const struct node *n)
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

static bool is_here(const struct node *n, node_id id)
{
        return node_hears(n, id) && n->presences[id].place == n->etcd.place;
}

/* A master has not been removed, and talks to no member that has. */
static bool is_with_master(const struct node *n)
{
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service_view v;

                service_view(n->services, i, n->now, &v);
                if (v.lease != FAILOVER_LEASE_FREE && v.holder != NODE_NOBODY &&
                    (v.holder == n->config.self ? !instant_reached(v.valid_until, n->now)
                                                : is_here(n, v.holder)))
                        return true;
        }
        return false;
}

/*
 * An etcd that lacks our log looks the same whether it has lost it, the others use another one, or
 * they have removed us and not filled it yet. On the way from Raft, a majority tells these apart.
 *
 * If etcd has gone back to an older log under our eyes, waiting would let a member that knows no
 * newer one continue it.
 */
node_set node_etcd_awaited(const struct node *n)
{
        const struct node_etcd *e = &n->etcd;
        node_set awaited = 0;

        if (e->state != NODE_ETCD_REPAIRING || !node_etcd_was_last_store(n) || e->is_vouched ||
            (e->was_in_step && (e->head.index != 0 || is_with_master(n))))
                return 0;
        for (unsigned i = 0; i < n->members.n; i++) {
                const struct member *m = &n->members.list[i];

                if (m->id != n->config.self && m->kind == MEMBER_FULL && !is_here(n, m->id))
                        awaited |= node_set_of(m->id);
        }
        return awaited;
}

/* The writer of the head that we have read has had time to tell us of it. */
bool node_etcd_log_is_best(const struct node *n)
{
        struct instant fresh = instant_after(n->etcd.head_read_at, ANNOUNCEMENT_WAIT);

        for (unsigned i = 0; i < n->members.n; i++) {
                node_id id = n->members.list[i].id;
                const struct node_presence *p = &n->presences[id];

                if (id != n->config.self &&
                    (!instant_reached(fresh, p->log_told_at) || p->place != n->etcd.place ||
                     etcd_mark_wins(p->log_end, node_log_end(n))))
                        return false;
        }
        return true;
}

/* A majority does not have all that etcd has committed, so only the best log may win. */
bool node_may_campaign(const struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);
        uint64_t term = raft_term_last(n->raft);

        if (n->deposed_by != NODE_NOBODY)
                return false;
        for (unsigned i = 0; i < m->n_voters; i++) {
                const struct node_presence *p = &n->presences[m->voters[i]];
                bool is_better = p->log_end.term > term ||
                                 (p->log_end.term == term &&
                                  p->log_end.index > raft_index_last(n->raft));

                if (m->voters[i] == n->config.self)
                        continue;
                if (node_etcd_is_returning(n) ? !p->has_returned || is_better
                                              : is_better && etcd_term_is_ours(p->log_end.term))
                        return false;
        }
        return !node_is_kept_out(n);
}
