/* The leader's question whether a lease is over: whose answers count, and how often. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

enum {
        HOLDER = 1,
        LEADER = 3,
        NODES = 5,
};

/* Notes the number of the newest question, which nobody gets. */
static bool keep_question(struct bench *b, node_id from, node_id to, const uint8_t *bytes, size_t n)
{
        struct reader r = reader_of(bytes, n);

        (void)to;
        if (from != LEADER || reader_get_u8(&r) != NODE_MESSAGE_ATTEST)
                return false;
        *(uint64_t *)b->catcher = reader_get_u64(&r);
        return true;
}

/* @from says that the first lease of question @number is over by its clock, too. */
static void agree(struct bench *b, node_id from, uint64_t number)
{
        struct buffer message = { 0 };

        buffer_put_u8(&message, NODE_MESSAGE_ATTESTED);
        buffer_put_u64(&message, number);
        buffer_put_u64(&message, 1);
        buffer_put_u64(&message, 0);
        bench_message(b, from, LEADER, message.bytes, message.n);
        buffer_done(&message);
}

static bool is_over(struct bench *b)
{
        return bench_lease(b, LEADER)->state == STORE_LEASE_FREE ||
               bench_lease(b, LEADER)->holder != HOLDER;
}

/* A lease whose time is over, and a leader that waits for two answers of four. */
static void start(struct bench *b, uint64_t *number)
{
        bench_start(b, &(struct bench_setup){ .n_nodes = NODES });
        bench_lead(b, LEADER);
        bench_master(b, HOLDER);
        b->catcher = number;
        b->catches = keep_question;
        bench_isolate(b, HOLDER, true);
        bench_wait(b, BENCH_TTL + BENCH_RENEW);
        assert_true(*number > 1);
        assert_false(is_over(b));
}

static void each_member_counts_once(void **state)
{
        uint64_t number = 0;
        struct bench b;

        (void)state;
        start(&b, &number);
        for (unsigned i = 0; i < NODES; i++)
                agree(&b, 2, number);
        assert_false(is_over(&b));
        agree(&b, 4, number);
        assert_true(is_over(&b));
        bench_done(&b);
}

static void answers_count_however_often_the_question_was_repeated(void **state)
{
        uint64_t number = 0, first;
        struct bench b;

        (void)state;
        start(&b, &number);
        first = number;
        bench_wait(&b, USEC_PER_SEC);
        assert_true(number > first);
        agree(&b, 2, first);
        assert_false(is_over(&b));
        agree(&b, 4, first + 1);
        assert_true(is_over(&b));
        bench_done(&b);
}

static void answers_from_before_a_renewal_do_not_count(void **state)
{
        uint64_t number = 0, old;
        struct store_renewal renewal = { .service = "service0" };
        struct bench b;

        (void)state;
        start(&b, &number);
        old = number;
        agree(&b, 2, old);
        renewal.epoch = bench_lease(&b, LEADER)->epoch;
        renewal.sequence = b.now.usec;
        assert_true(node_promise_make(b.machines[LEADER].node, &renewal));
        bench_wait(&b, BENCH_TTL + BENCH_RENEW);
        agree(&b, 4, old);
        agree(&b, 5, old);
        agree(&b, 2, number + 1);
        agree(&b, 4, number);
        assert_false(is_over(&b));
        agree(&b, 5, number);
        assert_true(is_over(&b));
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_member_counts_once),
                cmocka_unit_test(answers_count_however_often_the_question_was_repeated),
                cmocka_unit_test(answers_from_before_a_renewal_do_not_count),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
