/*
 * A member that the cluster has gone on without: it was removed, or another one has seceded. It learns that when
 * it connects to a member of its list, which says how far its own log is committed, and that its list lacks the
 * caller. From then on it hears nobody, so it helps no quorum and gets no lease. The local state keeps that across boots.
 *
 * A member that is only behind lacks new members too. But its log ends before the entry that added them, and a
 * secession leaps over all terms that the others will ever reach: see raft_on_secede().
 */
#include <assert.h>

#include "election/node-internal.h"

bool node_dismisses(const struct node *n, node_id id, struct node_standing *ret)
{
        if (n->config.has_etcd || n->deposed_by != NODE_NOBODY || n->members.index == 0 ||
            n->members.index > n->index_applied || !node_is_member(n, n->config.self) ||
            node_is_member(n, id))
                return false;
        *ret = (struct node_standing){ .term = n->term_applied, .index = n->index_applied };
        return true;
}

/* Then our log has the entry that added us. One that joins first reads lists of earlier times. */
static bool is_established(const struct node *n)
{
        const struct member *self = members_by_id(&n->members, n->config.self);

        if (!self)
                return false;
        return self->incarnation != 0 ? self->incarnation == n->config.disk_incarnation
                                      : n->config.members.n > 0;
}

bool node_is_superseded(const struct node *n, node_id by, struct node_standing standing)
{
        uint64_t term = raft_term_last(n->raft);

        if (n->config.has_etcd || by == n->config.self || !node_is_member(n, by) ||
            !is_established(n))
                return false;
        return standing.term > term ||
               (standing.term == term && standing.index >= raft_index_last(n->raft));
}

void node_depose(struct node *n, node_id by)
{
        assert(by != NODE_NOBODY);
        n->deposed_by = by;
        service_depose_all(n->services);
}

static bool serves_anything(const struct node *n)
{
        struct node_service_view v;

        for (size_t i = 0; i < n->config.n_services; i++) {
                node_service_view(n, i, n->now, &v);
                if (!failover_stands_by(v.state))
                        return true;
        }
        return false;
}

void node_dismissed(struct node *n, node_id by, struct node_standing standing)
{
        struct node_note *note;

        if (n->deposed_by != NODE_NOBODY || !node_is_superseded(n, by, standing))
                return;
        node_depose(n, by);
        n->memo.has_news = true;
        note = node_note(n, NODE_NOTE_DEPOSED);
        note->member = by;
        note->ok = !serves_anything(n);
}

node_id node_deposed_by(const struct node *n)
{
        return n->deposed_by;
}
