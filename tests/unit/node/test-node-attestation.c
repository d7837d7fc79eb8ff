/*
 * What a member agrees to, appends and confirms while expiries are about: rules D2 to D8 of
 * docs/design/renewals.md.
 */
#include "tests/unit/node/lease-bench.h"

#define KEY_TTL USEC_PER_SEC
#define OTHER_TTL (2 * USEC_PER_SEC)

/* Entries that a leader sends to the standby again and again, and never commits. */
struct tail {
        struct bench *b;
        struct node *member;
        uint64_t committed, term;
        struct raft_entry entries[8];
        struct buffer commands[8];
        size_t n;
};

static void tail_init(struct tail *t, struct bench *b)
{
        *t = (struct tail){ .b = b, .member = node_of(b, STANDBY) };
        bench_isolate(b, STANDBY, true);
        t->committed = raft_index_committed(t->member->raft);
        t->term = raft_term(t->member->raft);
}

static void tail_clear(struct tail *t)
{
        while (t->n > 0)
                buffer_done(&t->commands[--t->n]);
}

/* Returns the index. */
static uint64_t add(struct tail *t, struct store_command command)
{
        struct buffer *bytes = &t->commands[t->n];

        *bytes = (struct buffer){ 0 };
        command.origin = node_origin(node_of(t->b, MASTER));
        store_command_encode(&command, bytes);
        t->entries[t->n] = (struct raft_entry){ t->committed + 1 + t->n, t->term,
                                                RAFT_ENTRY_COMMAND, bytes->bytes, bytes->n };
        return t->entries[t->n++].index;
}

static uint64_t add_key(struct tail *t, usec_t ttl)
{
        return add(t, (struct store_command){
                              .type = STORE_KEY,
                              .key = { .path = "/k", .has_ttl = ttl != 0, .ttl = ttl } });
}

static uint64_t add_renewal(struct tail *t, struct store_renewal renewal)
{
        return add(t, (struct store_command){ .type = STORE_RENEW, .renewals = &renewal, .n = 1 });
}

static void add_expiry(struct tail *t, struct store_expiry e)
{
        (void)add(t, (struct store_command){ .type = STORE_EXPIRE, .expiries = &e, .n = 1 });
}

/* Returns whether the standby takes all of it. */
static bool is_appended(struct tail *t)
{
        const struct raft_message m = { .type = RAFT_APPEND,
                                        .from = LEADER,
                                        .to = STANDBY,
                                        .term = t->term,
                                        .log_index = t->committed,
                                        .log_term = node_entry_at(t->member, t->committed)->term,
                                        .commit = t->committed,
                                        .entries = t->entries,
                                        .n_entries = t->n };
        const struct raft_entry *last;
        struct buffer bytes = { 0 };

        buffer_put_u8(&bytes, NODE_MESSAGE_RAFT);
        raft_message_encode(&m, &bytes);
        assert_true(deliver(t->b, LEADER, STANDBY, &bytes));
        last = node_entry_at(t->member, t->committed + t->n);
        return last && last->term == t->term;
}

static struct store_expiry expiry_of(const struct store_lease *l)
{
        return (struct store_expiry){ .kind = STORE_LEASE_MASTER,
                                      .name = (char *)l->service,
                                      .epoch = l->epoch,
                                      .renewed = l->renewed };
}

static struct store_expiry expiry_of_key(uint64_t index)
{
        return (struct store_expiry){ .kind = STORE_LEASE_KEY, .name = "/k", .renewed = index };
}

static void assert_attested_after(struct tail *t, struct store_expiry e, usec_t length)
{
        t->member->now = instant_after(t->b->now, length - 1);
        assert_false(node_expiry_attests(t->member, &e));
        t->member->now = instant_after(t->b->now, length);
        assert_true(node_expiry_attests(t->member, &e));
}

static void renewal_that_is_not_applied_yet_lasts_for_the_ttl_of_its_own_grant(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct store_expiry own = expiry_of(bench_lease(b, STANDBY)), other = own, key, eternal;
        struct tail t;

        tail_init(&t, b);
        key = expiry_of_key(add_key(&t, KEY_TTL));
        eternal = expiry_of_key(add_key(&t, 0));
        own.renewed = add_renewal(&t, (struct store_renewal){ "service0", .epoch = own.epoch });
        other.name = "other";
        other.epoch = add(&t, (struct store_command){ .type = STORE_ACQUIRE,
                                                      .service = "other",
                                                      .ttl = OTHER_TTL });
        other.renewed = add_renewal(&t, (struct store_renewal){ "other", .epoch = other.epoch });
        assert_true(is_appended(&t));
        assert_attested_after(&t, other, OTHER_TTL);
        assert_attested_after(&t, own, BENCH_TTL);
        assert_false(node_expiry_attests(t.member, &eternal));

        /* Rules D4 and D6 renew services, but no keys. */
        t.member->now = instant_after(b->now, KEY_TTL / 2);
        node_promise_assume_all(t.member);
        assert_attested_after(&t, own, BENCH_TTL + KEY_TTL / 2);
        assert_attested_after(&t, key, KEY_TTL);

        /* An expiry that can do nothing must not block the log. */
        own.epoch--;
        other.epoch = own.epoch;
        assert_true(node_expiry_attests(t.member, &own) && node_expiry_attests(t.member, &other));
        tail_clear(&t);
}

static void renewal_counts_from_its_first_arrival_however_often_it_is_sent(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct store_expiry e = expiry_of(bench_lease(b, STANDBY));
        struct tail t;

        tail_init(&t, b);
        bench_wait(b, BENCH_TTL);
        e.renewed = add_renewal(&t, (struct store_renewal){ "service0", .epoch = e.epoch });
        add_expiry(&t, e);
        assert_false(is_appended(&t));
        assert_int_equal(backend_state(t.member), SERVICE_STORE_LAGGING);
        bench_wait(b, BENCH_TTL);
        assert_true(is_appended(&t));
        assert_int_equal(backend_state(t.member), SERVICE_STORE_REACHABLE);
        tail_clear(&t);
}

/* Rule D6. */
static void new_member_list_delays_only_the_expiry_of_a_service_in_the_same_message(void **state)
{
        enum { SERVICE_BEHIND_KEY, KEY_BEHIND_LIST, SERVICE_BEHIND_LIST, CASES };
        const struct node_change removal = { .type = NODE_CHANGE_REMOVE, .name = "n4" };

        for (unsigned c = 0; c < CASES; c++) {
                struct bench *b = start_cluster(state, (struct bench_setup){ .n_nodes = 4 });
                struct store_expiry key;
                struct tail t;

                tail_init(&t, b);
                key = expiry_of_key(add_key(&t, KEY_TTL));
                assert_true(is_appended(&t));
                (void)bench_change(b, LEADER, &removal);
                bench_wait(b, BENCH_TTL);
                (void)add_key(&t, 0);
                if (c != SERVICE_BEHIND_KEY) {
                        const struct node *leader = node_of(b, LEADER);

                        t.entries[1] = *node_entry_at(leader, leader->members.index);
                        t.entries[1].index = t.committed + 2;
                }
                add_expiry(&t, c == KEY_BEHIND_LIST ? key : expiry_of(bench_lease(b, STANDBY)));
                assert_int_equal(is_appended(&t), c != SERVICE_BEHIND_LIST);
                bench_wait(b, BENCH_TTL);
                assert_true(is_appended(&t));
                assert_int_equal(node_expiry_is_pending(t.member, 0, 0), c != KEY_BEHIND_LIST);
                tail_clear(&t);
        }
}

/* Rules D2 and D3. The member has searched its log up to that index before. */
static void expiry_that_replaces_another_entry_is_judged_and_ends_confirmations(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct store_expiry e = expiry_of(bench_lease(b, STANDBY));
        struct tail t;

        tail_init(&t, b);
        (void)add_key(&t, 0);
        assert_true(is_appended(&t) && confirms(b, STANDBY, e.epoch));
        tail_clear(&t);
        t.term++;
        add_expiry(&t, e);
        assert_false(is_appended(&t));
        bench_wait(b, BENCH_TTL);
        assert_true(is_appended(&t));
        assert_false(confirms(b, STANDBY, e.epoch));
        tail_clear(&t);
}

/* Rule D2. The member has searched its log only for the earlier epoch. */
static void expiry_of_a_later_grant_is_found_when_its_first_renewal_comes(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct store_expiry e = expiry_of(bench_lease(b, STANDBY));
        uint64_t earlier = e.epoch;
        struct tail t;

        tail_init(&t, b);
        e.epoch = e.renewed = add(&t, (struct store_command){ .type = STORE_ACQUIRE,
                                                              .service = "service0",
                                                              .ttl = OTHER_TTL });
        add_expiry(&t, e);
        assert_false(is_appended(&t));
        assert_true(confirms(b, STANDBY, earlier)); /* rule D7 is about that epoch only */
        bench_wait(b, OTHER_TTL);
        assert_true(is_appended(&t) && confirms(b, STANDBY, earlier));
        assert_false(confirms(b, STANDBY, e.epoch));
        tail_clear(&t);
}

/* Rule L6. */
static void entry_never_inherits_the_receipt_of_another(void **state)
{
        struct node *n = node_of(start_cluster(state, (struct bench_setup){ 0 }), STANDBY);

        node_receipt_add(n, 100, 7);
        n->now.usec++;
        assert_int_equal(node_receipt_of(n, 100, 8).usec, n->now.usec);
        assert_int_equal(node_receipt_of(n, 100 + NODE_NOTES_MAX, 7).usec, n->now.usec);
}

static bool is_expiring(struct bench *b)
{
        const struct store_lease *l = bench_lease(b, LEADER);

        return l->holder != MASTER || l->state == STORE_LEASE_FREE ||
               node_expiry_is_pending(node_of(b, LEADER), l->epoch, 0);
}

/* Rule D8. Its clock may be the one that is wrong. */
static void new_process_helps_to_expire_no_service_until_it_is_known_for_a_ttl(void **state)
{
        const struct store_key_command key = { .path = "/k", .has_ttl = true, .ttl = KEY_TTL };
        const struct store_node *found;

        for (node_id id = STANDBY; id <= (node_id)LEADER; id++) {
                struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

                bench_isolate(b, MASTER, true);
                bench_wait(b, BENCH_TTL / 2);
                greet(b, id, STANDBY + LEADER - id);
                (void)bench_write(b, LEADER, &key);
                bench_wait(b, BENCH_TTL - 1);
                assert_false(is_expiring(b));
                assert_int_equal(store_get(node_store(node_of(b, LEADER)), "/k", &found),
                                 STORE_KEY_NOT_FOUND);
                bench_wait(b, BENCH_HEARTBEAT + 1);
                assert_true(is_expiring(b));
        }
}

static bool keeps_answer(struct bench *b, node_id from, node_id to, const uint8_t *bytes, size_t n)
{
        (void)from, (void)to;
        if (bytes[0] != NODE_MESSAGE_ATTESTED)
                return false;
        buffer_clear(b->catcher);
        buffer_put(b->catcher, bytes, n);
        return true;
}

/* The standby agrees that the lease is over. That is in @ret, and has not reached the leader. */
static struct bench *start_with_agreement(void **state, struct buffer *ret)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });

        *ret = (struct buffer){ 0 };
        b->catcher = ret;
        b->catches = keeps_answer;
        bench_isolate(b, MASTER, true);
        bench_wait(b, BENCH_TTL + BENCH_HEARTBEAT);
        return b;
}

/* Rules D3, D6 and D8. */
static void agreement_counts_only_if_nothing_has_happened_since_the_question(void **state)
{
        enum { NOTHING, ALL_RENEWED, NEWER_STAMP, NEW_PROCESS, CASES };

        for (unsigned c = 0; c < CASES; c++) {
                struct buffer answer, later = { 0 };
                struct bench *b = start_with_agreement(state, &answer);

                b->catcher = &later;
                if (c == ALL_RENEWED)
                        node_promise_assume_all(node_of(b, LEADER));
                if (c == NEWER_STAMP) { /* and the leader's clock races */
                        assert_true(confirms(b, LEADER, bench_lease(b, LEADER)->epoch));
                        ((struct store_lease *)bench_lease(b, LEADER))->noted.usec -= BENCH_TTL;
                }
                if (c == NEW_PROCESS) {
                        greet(b, LEADER, STANDBY);
                        bench_wait(b, BENCH_TTL + 2 * BENCH_HEARTBEAT);
                }
                assert_true(deliver(b, STANDBY, LEADER, &answer));
                buffer_done(&later);
                assert_int_equal(is_expiring(b), c == NOTHING);
        }
}

/* Rule D2. A proposal waits for the log while more events follow. */
static void leader_confirms_nothing_once_it_has_proposed_the_expiry(void **state)
{
        struct buffer answer;
        struct bench *b = start_with_agreement(state, &answer);
        struct store_renewal old = node_of(b, LEADER)->promises.list[0].renewal;
        struct node *leader = node_of(b, LEADER);

        node_propose(leader, &(struct store_command){ .type = STORE_KEY, .key.path = "/k" });
        assert_true(node_promise_make(leader, &old));
        bench_feed(b, LEADER,
                   (struct node_event){ .type = NODE_RECEIVED,
                                        .from = STANDBY,
                                        .bytes = answer.bytes,
                                        .n = answer.n,
                                        .more = true });
        buffer_done(&answer);
        assert_int_equal(leader->n_proposals, 2);
        assert_false(node_promise_make(leader, &old));
}

static void answers_beyond_the_quorum_add_no_second_expiry(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .n_nodes = 5 });
        const struct raft *raft = node_of(b, LEADER)->raft;
        uint64_t before = raft_index_last(raft);

        bench_isolate(b, MASTER, true);
        stall_disks(b, true);
        bench_wait(b,
                   instant_until(instant_after(bench_lease(b, LEADER)->noted, BENCH_TTL), b->now));
        assert_int_equal(raft_index_last(raft), before + 1);
}

static void put_question(struct buffer *m, const struct store_expiry *list, uint32_t n)
{
        buffer_put_u8(m, NODE_MESSAGE_ATTEST);
        buffer_put_u64(m, 1);
        buffer_put_u32(m, n);
        for (const struct store_expiry *e = list; e < list + n; e++) {
                buffer_put_u8(m, (uint8_t)e->kind);
                buffer_put_string(m, e->name);
                buffer_put_u64(m, e->epoch);
                buffer_put_u64(m, e->renewed);
        }
}

static usec_t wait_for(struct bench *b, const struct store_expiry *list, uint32_t n)
{
        const struct bench_seen *answer;
        struct buffer m = { 0 };
        struct reader r;

        put_question(&m, list, n);
        assert_true(deliver(b, LEADER, STANDBY, &m));
        answer = bench_last(b, STANDBY, NODE_SEND);
        r = reader_of(answer->bytes + answer->effect.n - sizeof(uint64_t), sizeof(uint64_t));
        return reader_get_u64(&r);
}

static void answer_says_when_the_first_of_the_valid_leases_ends(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ .n_services = 2 });
        const struct store *store = node_store(node_of(b, STANDBY));
        struct store_lease *first = (struct store_lease *)store_lease(store, "service1");
        struct store_expiry list[] = { expiry_of(bench_lease(b, STANDBY)), expiry_of(first),
                                       expiry_of(bench_lease(b, STANDBY)) };

        first->noted = instant_before(b->now, BENCH_TTL / 5);
        list[2].renewed--; /* it is outdated */
        assert_int_equal(wait_for(b, list, 3), BENCH_TTL - BENCH_TTL / 5);
        assert_int_equal(wait_for(b, list + 2, 1), 0);
        greet(b, STANDBY, LEADER);
        assert_int_equal(wait_for(b, list + 1, 1), BENCH_TTL);
}

static void question_that_is_too_long_or_cut_off_is_not_answered(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        struct store_expiry list[NODE_ATTEST_MAX + 1];
        struct buffer m = { 0 };

        for (size_t i = 0; i <= NODE_ATTEST_MAX; i++)
                list[i] = expiry_of_key(1);
        put_question(&m, list, NODE_ATTEST_MAX + 1);
        assert_false(deliver(b, LEADER, STANDBY, &m));
        put_question(&m, list, 1);
        buffer_put_u8(&m, 0); /* a part of its stamp */
        assert_false(deliver(b, LEADER, STANDBY, &m));
        assert_int_equal(bench_count(b, STANDBY, NODE_SEND), 0);
}

/* Rule T5. */
static void with_etcd_a_process_that_has_never_heard_the_holder_waits_longer(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });

        bench_stop(b, MASTER);
        etcd_bench_restart(*state, STANDBY);
        etcd_bench_wait(*state, BENCH_TTL + NODE_IDLE_LOG_INTERVAL - BENCH_RENEW);
        assert_int_equal(bench_view(b, STANDBY).lease, FAILOVER_LEASE_THEIRS);
        etcd_bench_wait(*state, 2 * BENCH_RENEW);
        assert_true(bench_view(b, STANDBY).holds);
}

static bool would_expire(const struct node *n)
{
        return node_expiry_deadline(n).usec != INSTANT_FOREVER.usec;
}

/* Rules D9 and E8. */
static void with_etcd_only_a_current_member_that_can_write_and_has_no_rival_expires(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        struct node *n = node_of(b, STANDBY);
        struct scene x;

        scene_init(&x, b, STANDBY);
        ASSERT_IF(0, would_expire(n));
        ASSERT_IF(n->etcd.state = NODE_ETCD_REPAIRING, !would_expire(n));
        ASSERT_IF(n->presences[MASTER].has_etcd = false, !would_expire(n));
        n->current = false;
        assert_false(would_expire(n));
        n->current = n->etcd.is_refused = true;
        assert_false(would_expire(n));
}

/* Its block is in the master's file only. */
static void lease_of_an_unknown_service_is_confirmed_and_expired_like_any_other(void **state)
{
        struct bench *b = start_cluster_with_etcd(
                state, (struct bench_setup){ .n_nodes = 2, .n_services = 2 });
        const struct store_lease *l;

        b->config.n_services = 1;
        etcd_bench_restart(*state, STANDBY);
        etcd_bench_wait(*state, BENCH_TTL);
        l = store_lease(node_store(node_of(b, STANDBY)), "service1");
        assert_int_equal(l->holder, MASTER);
        assert_true(instant_until(b->now, l->noted) <= BENCH_RENEW);
        bench_stop(b, MASTER);
        etcd_bench_wait(*state, BENCH_TTL + BENCH_RENEW);
        assert_int_equal(l->state, STORE_LEASE_FREE);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(renewal_that_is_not_applied_yet_lasts_for_the_ttl_of_its_own_grant),
                BENCH_TEST(renewal_counts_from_its_first_arrival_however_often_it_is_sent),
                BENCH_TEST(new_member_list_delays_only_the_expiry_of_a_service_in_the_same_message),
                BENCH_TEST(expiry_that_replaces_another_entry_is_judged_and_ends_confirmations),
                BENCH_TEST(expiry_of_a_later_grant_is_found_when_its_first_renewal_comes),
                BENCH_TEST(entry_never_inherits_the_receipt_of_another),
                BENCH_TEST(new_process_helps_to_expire_no_service_until_it_is_known_for_a_ttl),
                BENCH_TEST(agreement_counts_only_if_nothing_has_happened_since_the_question),
                BENCH_TEST(leader_confirms_nothing_once_it_has_proposed_the_expiry),
                BENCH_TEST(answers_beyond_the_quorum_add_no_second_expiry),
                BENCH_TEST(answer_says_when_the_first_of_the_valid_leases_ends),
                BENCH_TEST(question_that_is_too_long_or_cut_off_is_not_answered),
                BENCH_TEST(with_etcd_a_process_that_has_never_heard_the_holder_waits_longer),
                BENCH_TEST(with_etcd_only_a_current_member_that_can_write_and_has_no_rival_expires),
                BENCH_TEST(lease_of_an_unknown_service_is_confirmed_and_expired_like_any_other),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
