/*
 * What members that use an etcd tell each other: where their logs end. That prompts the others to
 * read, and keeps a member from continuing a log that etcd has lost a part of. They also tell
 * whether they can write to etcd, and test that on request.
 */
#include "election/node-internal.h"

#define TEST_VALIDITY (100 * USEC_PER_MSEC)
#define TEST_LIMIT (5 * USEC_PER_SEC)

/* The bits are a format. */
enum {
        END_DURABLE = 1 << 0,
        END_WRITES = 1 << 1,
        END_RETURNED = 1 << 2, /* the sender uses Raft */
        END_CAN_STAND_BY = 1 << 3,
        END_TAKES_PLEDGES = 1 << 4,
        END_WANTS_ENTRIES = 1 << 5,
        END_STARVED = 1 << 6,
};

bool node_writes_to_etcd(const struct node *n, node_id id)
{
        const struct node_presence *p = &n->presences[id];

        if (id == n->config.self)
                return n->etcd.state == NODE_ETCD_READY && !n->etcd.is_refused &&
                       !node_etcd_is_slow(n) && n->etcd.has_settled;
        return p->writes_to_etcd && p->test_missed == 0 && node_shares_store(n, id);
}

void node_etcd_peer_tell(struct node *n, node_id to)
{
        bool is_durable = n->writes.generation_durable == n->writes.generation;
        bool has_returned = !n->config.has_etcd && raft_term(n->raft) > raft_term_last(n->raft) &&
                            !node_etcd_was_last_store(n) &&
                            n->writes.generation_durable >= n->etcd.departure;
        const struct node_presence *p = &n->presences[to];
        struct buffer *b;

        if (!n->config.has_etcd && !node_etcd_is_returning(n))
                return;
        b = node_send_extension(n, to, NODE_EXTENSION_LOG_END);
        buffer_put_u64(b, n->etcd.place);
        buffer_put_u64(b, raft_index_last(n->raft));
        buffer_put_u64(b, raft_term_last(n->raft));
        buffer_put_u64(b, instant_until(n->now, n->etcd.trusted_since));
        buffer_put_u8(b, (uint8_t)(END_CAN_STAND_BY | END_TAKES_PLEDGES |
                                   (node_etcd_wants_entries(n) ? END_WANTS_ENTRIES : 0) |
                                   (node_etcd_is_starved(n) ? END_STARVED : 0) |
                                   (is_durable ? END_DURABLE : 0) |
                                   (node_writes_to_etcd(n, n->config.self) ? END_WRITES : 0) |
                                   (has_returned ? END_RETURNED : 0)));
        /* One that was cut off has never heard of the test that it has missed. */
        buffer_put_u64(b, n->etcd.test != 0 ? n->etcd.test : p->test_missed);
        buffer_put_u64(b, n->etcd.n_tests_passed >= p->test_number ? p->test_asked : 0);
        node_send_end(n);
}

void node_etcd_peers_tell(struct node *n)
{
        for (unsigned i = 0; n->config.has_etcd && i < n->members.n; i++)
                if (n->members.list[i].id != n->config.self)
                        node_etcd_peer_tell(n, n->members.list[i].id);
}

bool node_etcd_peers_are_doubted(const struct node *n)
{
        return n->config.has_etcd &&
               instant_reached(instant_after(n->etcd.tested_at, TEST_VALIDITY), n->now);
}

void node_etcd_peers_test(struct node *n)
{
        if (n->etcd.test != 0)
                return;
        n->etcd.test = n->now.usec;
        node_etcd_peers_tell(n);
}

/*
 * Our test ends when each candidate has passed it, has said that it cannot write, or is silent. One
 * that takes too long, as under rule E6, counts as unable to write until it has passed.
 */
static void judge_test(struct node *n)
{
        bool is_late = instant_reached((struct instant){ n->etcd.test + TEST_LIMIT }, n->now);

        for (unsigned i = 0; i < n->members.n; i++) {
                const struct member *m = &n->members.list[i];
                struct node_presence *p = &n->presences[m->id];

                if (m->id == n->config.self || m->kind != MEMBER_FULL || !node_hears(n, m->id) ||
                    !node_writes_to_etcd(n, m->id) || p->test_passed == n->etcd.test)
                        continue;
                if (!is_late)
                        return;
                p->test_missed = n->etcd.test;
        }
        n->etcd.test = 0;
        n->etcd.tested_at = n->now;
        service_leases_changed(n->services);
}

static void take_tests(struct node *n, struct node_presence *p, struct reader *r)
{
        uint64_t asked = reader_get_u64(r);

        p->test_passed = reader_get_u64(r);
        if (p->test_passed >= p->test_missed)
                p->test_missed = 0;
        if (asked != 0 && asked != p->test_asked) {
                p->test_asked = asked;
                p->test_number = ++n->etcd.n_tests_asked;
        }
        if (n->etcd.test != 0)
                judge_test(n);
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
        if (node_etcd_is_returning(n)) /* the sender may have renewed a lease in etcd until now */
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
        p->can_stand_by = flags & END_CAN_STAND_BY;
        p->takes_pledges = flags & END_TAKES_PLEDGES;
        p->has_returned = flags & END_RETURNED;
        if ((flags & END_DURABLE) && index == n->index_applied && term == n->term_applied)
                p->version_shared = store_index(n->store);
        node_etcd_make_room(n, from, flags & END_STARVED);
        take_tests(n, p, r);
        if ((flags & END_WANTS_ENTRIES) && n->config.has_etcd && node_shares_store(n, from))
                node_fill(n, from, p->log_end);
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

static bool has_same_log(const struct node *n, node_id id)
{
        struct etcd_mark ours = node_log_end(n), theirs = n->presences[id].log_end;

        return node_shares_store(n, id) && theirs.index == ours.index && theirs.term == ours.term;
}

bool node_is_level_with(const struct node *n, node_id id)
{
        return n->config.has_etcd && node_hears(n, id) && has_same_log(n, id);
}

static bool is_confirmed(const struct node *n, const struct store_lease *l)
{
        size_t service = service_find(n->services, l->service);

        return service < n->config.n_services && node_renewal_is_confirmed(n, service, n->started);
}

bool node_etcd_peers_vouch(const struct node *n)
{
        struct etcd_mark end = node_log_end(n);
        const struct store_lease *l;

        for (size_t i = 0; (l = store_lease_at(n->store, i)) != NULL; i++)
                if (l->state != STORE_LEASE_HELD ||
                    (l->holder == n->config.self && !is_confirmed(n, l)))
                        return false;
        for (unsigned i = 0; i < n->members.n; i++) {
                const struct member *m = &n->members.list[i];

                if (m->id != n->config.self && m->kind == MEMBER_FULL && !has_same_log(n, m->id))
                        return false;
        }
        return n->etcd.has_settled && n->index_applied == end.index;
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
