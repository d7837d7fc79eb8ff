/*
 * Entries from a member that does not lead. With etcd, a member that has missed some confirms no
 * renewal and starts no database. With Raft, it gets no votes, even if it alone reaches a majority.
 */
#include "election/node-internal.h"

void node_fill(struct node *n, node_id to, struct etcd_mark end)
{
        const struct raft_entry *last = raft_entry_at(n->raft, end.index);
        struct raft_message m = { .type = RAFT_APPEND,
                                  .from = n->config.self,
                                  .to = to,
                                  .term = raft_term(n->raft),
                                  .log_index = end.index,
                                  .log_term = end.term,
                                  .commit = raft_index_committed(n->raft),
                                  .entries = raft_entry_at(n->raft, end.index + 1) };
        size_t n_bytes = 0;

        if (!last || last->term != end.term)
                return;
        while (m.log_index + m.n_entries < raft_index_last(n->raft) &&
               m.n_entries < RAFT_APPEND_ENTRIES_MAX &&
               n_bytes + m.entries[m.n_entries].n <= RAFT_APPEND_BYTES_MAX)
                n_bytes += m.entries[m.n_entries++].n;
        if (m.n_entries == 0)
                return;
        raft_message_encode(&m, node_send_extension(n, to, NODE_EXTENSION_ENTRIES));
        node_send_end(n);
}

static bool reaches_quorum(const struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);
        unsigned count = 0;

        for (unsigned i = 0; i < m->n_voters; i++)
                count += node_link_answers(n, m->voters[i]);
        return count >= node_quorum(n);
}

/* A quorum of two is always linked directly, and the one with the longer log wins. */
void node_fill_candidate(struct node *n, const struct raft_message *pre_vote)
{
        if (raft_leader(n->raft) == NODE_NOBODY && node_quorum(n) > 2 && !reaches_quorum(n))
                node_fill(n, pre_vote->from,
                          (struct etcd_mark){ .index = pre_vote->log_index,
                                              .term = pre_vote->log_term });
}

/* Only a read can be under way while etcd is unreachable, so no batch of ours builds on the old end. */
static bool continues_etcd_log(const struct node *n, const struct raft_message *m)
{
        for (size_t i = 0; i < m->n_entries; i++)
                if (!etcd_term_is_ours(m->entries[i].term))
                        return false;
        return node_etcd_wants_entries(n) && node_shares_store(n, m->from) &&
               etcd_term_is_ours(m->log_term);
}

void node_filled(struct node *n, node_id from, struct reader *r)
{
        struct etcd_mark end = node_log_end(n);
        struct raft_message m;

        if (!raft_message_decode(r, n->entries, &m) || m.type != RAFT_APPEND || m.from != from) {
                r->failed = true;
                return;
        }
        if (m.n_entries == 0 || m.log_index != end.index || m.log_term != end.term)
                return;
        if (n->config.has_etcd && continues_etcd_log(n, &m)) {
                node_feed_raft(n, &(struct raft_event){ .type = RAFT_EVENT_DECIDED,
                                                        .now = n->now,
                                                        .commands = m.entries,
                                                        .n_commands = m.n_entries });
        } else if (!n->config.has_etcd && !n->presences[from].has_etcd) {
                m.n_entries = node_expiry_filter(n, &m);
                node_feed_raft(n, &(struct raft_event){
                                          .type = RAFT_EVENT_FILL, .now = n->now, .message = &m });
        }
}

bool node_etcd_wants_entries(const struct node *n)
{
        return n->config.has_etcd && n->etcd.state == NODE_ETCD_UNREACHABLE &&
               n->etcd.n_failures > 0 && n->etcd.has_settled && !n->arrival.reader;
}
