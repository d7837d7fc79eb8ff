/*
 * Full disks. A member without room says so in each answer to an append. So the leader knows who can
 * take its place if its own disk is full, and when no majority has room for ordinary writes: what is
 * left on the full disks is then kept for leases, their end, orders, and changes of the member list.
 */
#include "election/node-internal.h"

#define HAND_OVER_AGAIN_AFTER (5 * USEC_PER_SEC) /* if nobody took over */

void node_space_changed(struct node *n, bool is_full)
{
        n->space.is_full = is_full;
        n->space.hand_over_at = n->now;
}

void node_space_put(const struct node *n, const struct raft_message *m, struct buffer *b)
{
        if (n->space.is_full && m->type == RAFT_APPEND_REPLY)
                buffer_put_u8(b, true);
}

void node_space_get(struct node *n, const struct raft_message *m, struct reader *r)
{
        struct node_room *room = &n->space.others[m->from];
        bool is_full = r->n > 0 && reader_get_u8(r);

        /* Answers overtake one another: the newest counts. */
        if (m->type != RAFT_APPEND_REPLY || m->term != raft_term(n->raft) ||
            (m->term == room->term && m->round < room->round))
                return;
        *room = (struct node_room){ .term = m->term, .round = m->round, .is_full = is_full };
}

/* What was said to a leader before us may be long ago. */
static bool is_known_full(const struct node *n, node_id id)
{
        const struct node_room *room = &n->space.others[id];

        if (id == n->config.self)
                return n->space.is_full;
        return room->is_full && room->term == raft_term(n->raft);
}

static bool has_room(const struct node *n, node_id id)
{
        return !is_known_full(n, id) && !raft_peer_view(n->raft, id).is_silent;
}

/* Without a full disk it is not ours to judge: then writes wait for a majority as ever. */
static bool majority_has_room(const struct node *n)
{
        const struct raft_members *members = raft_members(n->raft);
        unsigned n_full = 0, n_with_room = 0;

        for (unsigned i = 0; i < members->n_voters; i++) {
                n_full += is_known_full(n, members->voters[i]);
                n_with_room += has_room(n, members->voters[i]);
        }
        return n_full == 0 || n_with_room >= node_quorum(n);
}

bool node_space_allows(const struct node *n, const uint8_t *bytes, size_t size)
{
        return !node_is_leader(n) || !store_command_is_clients(bytes, size) ||
               (!n->space.is_full && majority_has_room(n));
}

/* Who has not answered us yet may be as full as we are: else leadership would go round among full disks. */
bool node_space_may_lead(const struct node *n, node_id id)
{
        return n->space.others[id].term == raft_term(n->raft) && has_room(n, id) &&
               !node_disk_hangs(n, id);
}

/* Another one each time, because one that does not take over may have a reason. */
static node_id next_to_lead(const struct node *n)
{
        const struct raft_members *members = raft_members(n->raft);
        node_id fit[MEMBERS_MAX];
        unsigned n_fit = 0;

        for (unsigned i = 0; i < members->n_voters; i++)
                if (members->voters[i] != n->config.self && node_space_may_lead(n, members->voters[i]))
                        fit[n_fit++] = members->voters[i];
        return n_fit == 0 ? NODE_NOBODY : fit[n->space.n_handed_over % n_fit];
}

void node_space_hand_over_to(struct node *n, node_id next, bool is_urgent)
{
        bool is_due = instant_reached(n->space.hand_over_at, n->now) ||
                      (is_urgent && n->space.term_handed_over != raft_term(n->raft));

        if (!raft_is_ready(n->raft) || !is_due || next == NODE_NOBODY)
                return;
        n->space.n_handed_over++;
        n->space.term_handed_over = raft_term(n->raft);
        n->space.hand_over_at = instant_after(n->now, HAND_OVER_AGAIN_AFTER);
        node_feed_raft(n, &(struct raft_event){
                                  .type = RAFT_EVENT_TRANSFER, .now = n->now, .target = next });
}

void node_space_hand_over(struct node *n)
{
        node_space_hand_over_to(n, next_to_lead(n), false);
}

void node_space_look(struct node *n)
{
        if (n->space.is_full)
                node_space_hand_over(n);
}
