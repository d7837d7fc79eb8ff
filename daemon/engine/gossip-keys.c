/* Carries the members' talk about their gossip keys, and decides who makes the first key. */
#include "daemon/engine/internal.h"
#include "daemon/gossip/gossip.h"

enum { GREETING_SECONDS = 15 };

static void send_keys(struct engine *e, node_id to, const struct buffer *talk)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };

        if (talk->n == 0)
                return;
        node_message_begin_topic(&b, NODE_TOPIC_GOSSIP_KEYS);
        buffer_put(&b, talk->bytes, talk->n);
        (void)peers_send(e->peers, to, b.bytes, b.n); /* greetings are repeated */
}

void engine_gossip_keys_heard(struct engine *e, node_id from, const uint8_t *bytes, size_t n)
{
        _cleanup_(buffer_done) struct buffer reply = { 0 };
        size_t head = node_message_topic_offset(bytes, n, NODE_TOPIC_GOSSIP_KEYS);
        struct engine_key_peer *p;

        if (head == 0 || !members_by_id(node_members(e->node), from))
                return;
        p = &e->key_peers[from];
        if (!e->gossip) { /* an empty reply, so that nobody waits for us */
                if (n > head)
                        (void)peers_send(e->peers, from, bytes, head);
                return;
        }
        p->has_no_gossip = n == head;
        p->is_undecided = gossiper_hear_keys(e->gossip, peers_session(e->peers, from),
                                             (struct raw){ bytes + head, n - head }, &reply);
        send_keys(e, from, &reply);
}

/* If most voters are new, so is the cluster. The first of them that is up makes the key. */
static void decide(struct engine *e)
{
        const struct members *list = node_members(e->node);
        unsigned n_voters = 0, n_new = 0;
        bool may_make = true;

        for (const struct member *m = list->list; m < list->list + list->n; m++) {
                struct engine_key_peer *p = &e->key_peers[m->id];
                bool is_up = peers_session(e->peers, m->id);

                if (is_up && !p->has_no_gossip && (!p->is_undecided || m->id < e->conf->self))
                        may_make = false;
                if (!member_votes(m) || p->has_no_gossip)
                        continue;
                n_voters++;
                n_new += is_up || m->id == e->conf->self;
        }
        if (may_make && 2 * n_new > n_voters)
                gossiper_decide_keys(e->gossip);
}

void engine_gossip_keys_second(struct engine *e)
{
        const struct members *list = node_members(e->node);
        bool is_urgent;

        if (e->gossip)
                gossiper_follow_stage(e->gossip, closing_majority_has(e, CONF_AUTHENTICATING));
        if (!e->gossip || !gossiper_is_sealed(e->gossip))
                return;
        is_urgent = gossiper_is_undecided(e->gossip);
        if (is_urgent)
                decide(e);
        for (const struct member *m = list->list; m < list->list + list->n; m++) {
                _cleanup_(buffer_done) struct buffer greeting = { 0 };
                struct engine_key_peer *p = &e->key_peers[m->id];
                struct peers_status status;

                if (!peers_status(e->peers, m->id, &status) || !status.is_up)
                        *p = (struct engine_key_peer){ 0 };
                else if (p->n_seconds++ % GREETING_SECONDS == 0 || is_urgent)
                        gossiper_greet(e->gossip, peers_session(e->peers, m->id), &greeting);
                send_keys(e, m->id, &greeting);
        }
        peers_flush(e->peers);
}
