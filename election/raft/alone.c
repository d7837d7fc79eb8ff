/* One of two voters as a quorum by itself, for as long as a tiebreaker outside allows it. */
#include "election/raft/raft-internal.h"

static bool is_pair(const struct raft *r)
{
        return raft_members(r)->n_voters == 2 && raft_votes(r);
}

static node_id other_voter(const struct raft *r)
{
        const node_id *voters = raft_members(r)->voters;

        return is_pair(r) ? voters[voters[0] == r->config.self] : NODE_NOBODY;
}

bool raft_is_alone(const struct raft *r)
{
        return r->alone.n_voters > 0;
}

const struct raft_members *raft_deciders(const struct raft *r)
{
        return raft_is_alone(r) && is_pair(r) ? &r->alone : raft_members(r);
}

/*
 * Alone, one voter takes the even terms and the other one the odd terms. Index and term then
 * identify an entry even if a tiebreaker that lost its data has let both of them lead.
 */
uint64_t raft_next_term(const struct raft *r)
{
        uint64_t term = r->term + 1;

        if (raft_deciders(r) == &r->alone && term % 2 != (r->config.self < other_voter(r)))
                term++;
        return term;
}

void raft_on_alone(struct raft *r, bool is_alone)
{
        if (is_alone == raft_is_alone(r) || (is_alone && !is_pair(r)))
                return;
        r->alone = (struct raft_members){ .voters = { r->config.self }, .n_voters = is_alone };
        raft_note_peer(r, is_alone ? RAFT_NOTE_ALONE : RAFT_NOTE_TOGETHER, other_voter(r));
        if (r->role == RAFT_LEADER) {
                r->transfer.target = NODE_NOBODY;
                raft_retarget(r, NULL);
                raft_advance_commit(r);
                raft_confirm_reads(r);
        } else if (is_alone) {
                raft_campaign(r, false);
        } else if (r->role == RAFT_CANDIDATE) {
                raft_become_follower(r, r->term, NODE_NOBODY);
        }
}
