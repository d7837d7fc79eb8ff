/*
 * A member that has missed entries confirms no renewal, and starts no database. While it cannot
 * read them in etcd, it gets them from a member that has. etcd has committed all of them.
 */
#include "election/node-internal.h"

void node_etcd_fill(struct node *n, node_id to)
{
        const struct node_presence *p = &n->presences[to];
        const struct raft_entry *last = raft_entry_at(n->raft, p->log_end.index);
        struct raft_message m = { .type = RAFT_APPEND,
                                  .from = n->config.self,
                                  .to = to,
                                  .term = raft_term(n->raft),
                                  .log_index = p->log_end.index,
                                  .log_term = p->log_end.term,
                                  .entries = raft_entry_at(n->raft, p->log_end.index + 1) };
        size_t n_bytes = 0;

        if (!n->config.has_etcd || !node_shares_store(n, to) || !last || last->term != m.log_term)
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

/* Only a read can be under way while etcd is unreachable, so no batch of ours builds on the old end. */
void node_etcd_filled(struct node *n, node_id from, struct reader *r)
{
        struct etcd_mark end = node_log_end(n);
        struct raft_message m;

        if (!raft_message_decode(r, n->entries, &m) || m.type != RAFT_APPEND) {
                r->failed = true;
                return;
        }
        if (!node_etcd_wants_entries(n) || !node_shares_store(n, from) || m.n_entries == 0 ||
            m.log_index != end.index || m.log_term != end.term || !etcd_term_is_ours(end.term))
                return;
        for (size_t i = 0; i < m.n_entries; i++)
                if (!etcd_term_is_ours(m.entries[i].term))
                        return;
        node_feed_raft(n, &(struct raft_event){ .type = RAFT_EVENT_DECIDED,
                                                .now = n->now,
                                                .commands = m.entries,
                                                .n_commands = m.n_entries });
}

bool node_etcd_wants_entries(const struct node *n)
{
        return n->config.has_etcd && n->etcd.state == NODE_ETCD_UNREACHABLE &&
               n->etcd.n_failures > 0 && n->etcd.has_settled && !n->arrival.reader;
}
