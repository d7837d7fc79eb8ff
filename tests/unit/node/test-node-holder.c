/*
 * The guards of a holder and of those who confirm it, one by one. In a whole cluster they stand behind each other, so
 * that one can fail unnoticed. Each case begins with a new master, changes one thing, and asks the guard directly.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

struct scene {
        struct bench b;
        struct service_node *n; /* of the master */
        struct node_holder *h;
        struct store_lease *l; /* in its store */
        struct node *member; /* another one */
        struct store_renewal renewal; /* the master's next one */
        struct service_lease_event event; /* the answer to a request that it has just made */
};

static void begin(struct scene *s)
{
        enum { REQUEST = 1000001 };

        bench_start(&s->b, &(struct bench_setup){ .n_services = 2 });
        bench_master(&s->b, 1);
        bench_wait(&s->b, BENCH_TTL);
        s->n = s->b.machines[1].node->services;
        s->h = bench_holder(&s->b, 1);
        s->l = (struct store_lease *)bench_lease(&s->b, 1);
        s->member = s->b.machines[2].node;
        s->member->now = s->n->now = instant_after(s->b.now, 1);
        service_lease_renewal(s->n, 0, &s->renewal);
        s->renewal.sequence = UINT64_MAX;
        s->h->stamps[REQUEST % NODE_STAMPS_MAX] = (struct node_stamp){ REQUEST, s->n->now };
        s->event = (struct service_lease_event){ .result = SERVICE_LEASE_RENEWED,
                                                 .service = s->l->service,
                                                 .epoch = s->h->epoch,
                                                 .request = REQUEST };
}

/* Whether @holds is true after @change has been made to a new scene "s". */
#define ASSERT_AFTER(change, holds, wanted)                                                        \
        do {                                                                                       \
                struct scene s;                                                                    \
                                                                                                   \
                begin(&s);                                                                         \
                (void)(change);                                                                    \
                assert_int_equal(holds(&s), wanted);                                               \
                bench_done(&s.b);                                                                  \
        } while (0)

static bool is_ours(struct scene *s)
{
        return service_lease_state(s->n, 0) == FAILOVER_LEASE_OURS;
}

static void a_lease_is_ours_only_while_it_is_valid_and_the_store_names_this_process(void **state)
{
        (void)state;
        ASSERT_AFTER(0, is_ours, true);
        ASSERT_AFTER(s.n->now = s.h->valid_until, is_ours, false);
        ASSERT_AFTER(s.h->over = true, is_ours, false);
        ASSERT_AFTER(s.l->state = STORE_LEASE_FREE, is_ours, false);
        ASSERT_AFTER(s.l->holder = 2, is_ours, false);
        ASSERT_AFTER(s.l->epoch++, is_ours, false);
        ASSERT_AFTER(s.l->incarnation++, is_ours, false);
        ASSERT_AFTER(s.n->current = false, is_ours, true);
        ASSERT_AFTER((s.n->current = false, s.l->epoch++), is_ours, false);
}

static bool is_extended_by_members(struct scene *s)
{
        struct instant before = s->h->close_by;

        service_lease_confirmed(s->n, 0, s->n->now);
        return s->h->close_by.usec > before.usec;
}

static bool is_extended_by_the_log(struct scene *s)
{
        struct instant before = s->h->close_by;

        service_lease_event(s->n, &s->event);
        return s->h->close_by.usec > before.usec;
}

static void only_the_answer_to_a_stamped_request_of_a_living_tenure_extends_it(void **state)
{
        (void)state;
        ASSERT_AFTER(0, is_extended_by_members, true);
        ASSERT_AFTER(s.h->over = true, is_extended_by_members, false);
        ASSERT_AFTER(s.n->now = s.h->valid_until, is_extended_by_members, false);
        ASSERT_AFTER(s.l->holder = 2, is_extended_by_members, false);

        ASSERT_AFTER(0, is_extended_by_the_log, true);
        ASSERT_AFTER(s.n->now = s.h->valid_until, is_extended_by_the_log, false);
        ASSERT_AFTER(s.event.epoch--, is_extended_by_the_log, false);
        ASSERT_AFTER(s.event.request += NODE_STAMPS_MAX, is_extended_by_the_log, false);
        ASSERT_AFTER(s.event.result = SERVICE_LEASE_REFUSED, is_extended_by_the_log, false);
}

static bool takes_up_a_grant(struct scene *s)
{
        s->event.result = SERVICE_LEASE_GRANTED;
        s->event.epoch++;
        service_lease_event(s->n, &s->event);
        assert_int_equal(s->h->resumes, 0);
        assert_int_equal(s->h->old_incarnation, 0);
        assert_int_equal(s->h->over, s->h->close_by.usec == INSTANT_NEVER.usec);
        return !s->h->over;
}

static void a_grant_counts_from_its_stamp_and_keeps_nothing_of_the_tenure_before(void **state)
{
        (void)state;
        ASSERT_AFTER(s.h->old_incarnation = 7, takes_up_a_grant, true);
        ASSERT_AFTER(s.event.request += NODE_STAMPS_MAX, takes_up_a_grant, false);
        ASSERT_AFTER(s.n->now.usec += s.b.services[0].chain.demote, takes_up_a_grant, false);
}

static bool outlives_a_refusal(struct scene *s)
{
        s->h->old_incarnation = s->l->incarnation + 1;
        s->event.result = SERVICE_LEASE_REFUSED;
        service_lease_event(s->n, &s->event);
        return !s->h->over;
}

static bool outlives_an_expiry(struct scene *s)
{
        s->event.result = SERVICE_LEASE_EXPIRED;
        service_lease_event(s->n, &s->event);
        return !s->h->over;
}

static void a_refusal_or_an_early_expiry_ends_the_tenure(void **state)
{
        (void)state;
        ASSERT_AFTER(0, outlives_a_refusal, true); /* it has named the wrong earlier process */
        ASSERT_AFTER(s.l->state = STORE_LEASE_FREE, outlives_a_refusal, false);
        ASSERT_AFTER(s.l->holder = 2, outlives_a_refusal, false);
        ASSERT_AFTER(s.l->epoch++, outlives_a_refusal, false);

        ASSERT_AFTER(0, outlives_an_expiry, false);
        ASSERT_AFTER(s.event.epoch--, outlives_an_expiry, true);
}

static bool proposes_a_release(struct scene *s)
{
        const struct node *node = s->b.machines[1].node;
        size_t before = node->n_proposals;

        service_lease_release(s->n, 0, NODE_NOBODY);
        assert_false(service_lease_is_spent(s->n, 0));
        s->n->now = s->h->valid_until;
        assert_true(service_lease_is_spent(s->n, 0));
        return node->n_proposals > before;
}

static void nobody_releases_the_lease_of_another_node(void **state)
{
        (void)state;
        ASSERT_AFTER(0, proposes_a_release, true);
        ASSERT_AFTER(s.l->holder = 2, proposes_a_release, false);
        ASSERT_AFTER(s.l->state = STORE_LEASE_FREE, proposes_a_release, false);
}

static struct store_lease *members_lease(struct scene *s)
{
        return (struct store_lease *)bench_lease(&s->b, 2);
}

static bool is_promised(struct scene *s)
{
        const char *other = s->b.services[1].name;
        uint64_t other_epoch = store_lease(s->member->store, other)->epoch;
        bool ret = node_promise_make(s->member, &s->renewal);

        assert_int_equal(node_promise_noted(s->member, s->renewal.service, s->renewal.epoch).usec ==
                                 s->member->now.usec,
                         ret);
        assert_true(node_promise_noted(s->member, other, other_epoch).usec < s->member->now.usec);
        return ret;
}

static void hear_of_a_later_grant(struct scene *s)
{
        struct store_renewal later = s->renewal;

        later.epoch = s->member->index_applied + 1;
        assert_true(node_promise_make(s->member, &later));
}

static void a_member_confirms_only_the_newest_grant_that_it_knows(void **state)
{
        (void)state;
        ASSERT_AFTER(0, is_promised, true);
        ASSERT_AFTER(members_lease(&s)->state = STORE_LEASE_FREE, is_promised, false);
        ASSERT_AFTER(members_lease(&s)->epoch--, is_promised, false);
        ASSERT_AFTER(hear_of_a_later_grant(&s), is_promised, false);
}

/* The member has the grant in its log, but has not applied it. */
static bool attests_unapplied(struct scene *s)
{
        const struct store_expiry e = { .kind = STORE_LEASE_MASTER,
                                        .name = s->renewal.service,
                                        .epoch = s->renewal.epoch,
                                        .renewed = s->renewal.epoch };

        s->member->index_applied = e.epoch - 1;
        return node_expiry_attests(s->member, &e);
}

static void a_promise_counts_although_its_grant_is_not_applied_yet(void **state)
{
        (void)state;
        ASSERT_AFTER(0, attests_unapplied, false);
        ASSERT_AFTER(s.member->now.usec += BENCH_TTL, attests_unapplied, true);
        ASSERT_AFTER(s.renewal.epoch += 1000, attests_unapplied, false); /* nor in the log */
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(
                        a_lease_is_ours_only_while_it_is_valid_and_the_store_names_this_process),
                cmocka_unit_test(
                        only_the_answer_to_a_stamped_request_of_a_living_tenure_extends_it),
                cmocka_unit_test(
                        a_grant_counts_from_its_stamp_and_keeps_nothing_of_the_tenure_before),
                cmocka_unit_test(a_refusal_or_an_early_expiry_ends_the_tenure),
                cmocka_unit_test(nobody_releases_the_lease_of_another_node),
                cmocka_unit_test(a_member_confirms_only_the_newest_grant_that_it_knows),
                cmocka_unit_test(a_promise_counts_although_its_grant_is_not_applied_yet),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
