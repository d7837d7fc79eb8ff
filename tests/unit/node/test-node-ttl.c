/* A lease gets another TTL while it is held, by the rules L14 to L16. Node 1 is the master, and node 3 leads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/chain.h"
#include "election/store/lease.h"
#include "tests/lib/node-rig.h"

#define LONG_TTL (10 * BENCH_TTL)
#define SHORT_TTL (BENCH_TTL / 3)
#define STEP (10 * USEC_PER_MSEC)

static void start(struct bench *b)
{
        bench_start(b, &(struct bench_setup){ 0 });
        bench_lead(b, 3);
        bench_master(b, 1);
        bench_wait(b, 2 * BENCH_TTL);
}

static void configure(struct bench *b, node_id node, usec_t ttl)
{
        struct node_service_config s = *service_config(b->machines[node].node->services, 0);
        struct node_config config = b->config;

        s.ttl = s.failover.ttl = ttl;
        s.renew = ttl / 10;
        s.chain = lease_chain_of(ttl, ttl / 6, ttl / 15);
        config.services = &s;
        b->services[0].ttl = LONG_TTL; /* the longest hold that the hands accept */
        bench_feed(b, node, (struct node_event){ .type = NODE_CONFIGURED, .config = &config });
}

/* At each moment, a cut would let the others expire the lease only after all holds have ended. */
static void wait_safely(struct bench *b, usec_t length)
{
        struct instant last = bench_view(b, 1).valid_until;

        for (usec_t waited = 0; waited < length; waited += STEP) {
                const struct store_lease *l;

                bench_wait(b, STEP);
                bench_forget(b);
                l = bench_lease(b, 3);
                last = instant_later(last, bench_view(b, 1).valid_until);
                assert_true(bench_view(b, 1).holds);
                assert_true(last.usec <= instant_after(l->noted, l->ttl).usec);
        }
}

static void lease_follows_the_masters_ttl_in_its_epoch(void **state)
{
        const usec_t ttls[] = { LONG_TTL, SHORT_TTL, BENCH_TTL };
        struct bench b;
        uint64_t epoch;

        (void)state;
        start(&b);
        epoch = bench_lease(&b, 3)->epoch;
        for (size_t i = 0; i < sizeof(ttls) / sizeof(ttls[0]); i++) {
                configure(&b, 1, ttls[i]);
                wait_safely(&b, LONG_TTL + BENCH_TTL);
                for (node_id node = 1; node <= 3; node++)
                        assert_int_equal(bench_lease(&b, node)->ttl, ttls[i]);
        }
        assert_int_equal(bench_lease(&b, 3)->epoch, epoch);
        bench_done(&b);
}

/* Until the leader has committed it, the master may not count by a longer TTL, and must by a shorter one. */
static void request_under_way_counts_only_if_it_is_shorter(void **state)
{
        struct bench b;

        (void)state;
        start(&b);
        b.drop_proposals = true;
        configure(&b, 1, LONG_TTL);
        wait_safely(&b, BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->ttl, BENCH_TTL);
        bench_done(&b);

        start(&b);
        b.drop_proposals = true;
        configure(&b, 1, SHORT_TTL);
        wait_safely(&b, BENCH_TTL);
        assert_int_equal(bench_holder(&b, 1)->ttl_asked, SHORT_TTL);
        configure(&b, 1, LONG_TTL);
        wait_safely(&b, BENCH_TTL);
        assert_true(instant_until(bench_view(&b, 1).valid_until, b.now) <= SHORT_TTL);
        b.drop_proposals = false;
        wait_safely(&b, BENCH_TTL);
        assert_int_equal(bench_lease(&b, 3)->ttl, LONG_TTL);
        bench_done(&b);
}

static void late_request_changes_nothing(void **state)
{
        struct store_command c = { .origin = { .node = 1 }, .service = "s", .ttl = BENCH_TTL };
        struct store_renewal late = {
                .service = "s", .epoch = 1, .ttl = SHORT_TTL, .ttl_after = 1
        };
        struct store_renewal raise = late;
        struct lease_table t = { 0 };

        (void)state;
        raise.ttl = LONG_TTL;
        assert_true(lease_acquire(&t, &c, (struct store_entry){ .index = 1 }));
        assert_true(lease_renew(&t, &c, &raise, (struct store_entry){ .index = 2 }));
        assert_true(lease_renew(&t, &c, &late, (struct store_entry){ .index = 3 }));
        assert_int_equal(lease_find(&t, "s")->ttl, LONG_TTL);
}

/* Node 2 has the entry, but is not told that it is committed. */
static bool cuts_off_after_request(struct bench *b, node_id from, node_id to, const uint8_t *bytes,
                                   size_t n)
{
        const struct node *node = b->machines[2].node;

        (void)from, (void)bytes, (void)n;
        return to == 2 && raft_index_last(node->raft) > *(const uint64_t *)b->catcher;
}

static void member_counts_a_longer_ttl_before_it_has_applied_it(void **state)
{
        char name[NAME_SIZE];
        struct store_expiry e = { .kind = STORE_LEASE_MASTER, .name = name };
        uint64_t before;
        struct bench b;

        (void)state;
        start(&b);
        before = raft_index_last(b.machines[2].node->raft);
        b.catcher = &before;
        b.catches = cuts_off_after_request;
        configure(&b, 1, LONG_TTL);
        bench_wait(&b, STEP);
        memcpy(name, bench_lease(&b, 3)->service, sizeof(name));
        e.epoch = bench_lease(&b, 3)->epoch;
        e.renewed = before + 1;
        assert_int_equal(bench_lease(&b, 3)->ttl, LONG_TTL);
        bench_wait(&b, 2 * BENCH_TTL);
        assert_int_equal(bench_lease(&b, 2)->ttl, BENCH_TTL);
        assert_false(node_expiry_attests(b.machines[2].node, &e));
        bench_forget(&b);
        bench_wait(&b, LONG_TTL);
        assert_true(node_expiry_attests(b.machines[2].node, &e));
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(lease_follows_the_masters_ttl_in_its_epoch),
                cmocka_unit_test(request_under_way_counts_only_if_it_is_shorter),
                cmocka_unit_test(late_request_changes_nothing),
                cmocka_unit_test(member_counts_a_longer_ttl_before_it_has_applied_it),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
