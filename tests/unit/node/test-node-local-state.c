/* What a member that starts during an outage of etcd makes of its local state. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "election/base/memory.h"
#include "election/base/random.h"
#include "tests/lib/node-rig.h"

enum { TALLY = 4711, MILESTONE = 8, N_DAMAGED = 2000 };

static int start(void **state)
{
        struct bench *b = must_alloc(1, sizeof(*b));

        bench_start(b, &(struct bench_setup){ 0 });
        b->config.has_etcd = true;
        b->config.milestone.number = MILESTONE;
        *state = b;
        return 0;
}

static int stop(void **state)
{
        bench_done(*state);
        free(*state);
        return 0;
}

static const struct node *restart_with(struct bench *b, const char *memo)
{
        bench_stop(b, 2);
        bench_forget(b);
        b->config.memo = memo;
        bench_run(b, 2, false);
        b->config.memo = NULL;
        return b->machines[2].node;
}

/* Rule E10. */
static void tally_counts_only_if_no_other_process_has_run_since(void **state)
{
        assert_int_equal(restart_with(*state, "tally 4711 7\n")->inquiry.tally, TALLY);
        assert_int_not_equal(restart_with(*state, "tally 4711 6\n")->inquiry.tally, TALLY);
        assert_int_not_equal(restart_with(*state, "tally 4711\n")->inquiry.tally, TALLY);
}

static void pledge_is_found_among_lines_of_a_later_version(void **state)
{
        struct bench *b = *state;
        char memo[BENCH_TEXT_SIZE];
        struct service_pledge pledge;

        (void)snprintf(memo, sizeof(memo), "novelty 1\npledge gone 3 0\npledge %s 12 1\n",
                       b->services[0].name);
        pledge = service_pledge_of(restart_with(b, memo)->services, 0);
        assert_int_equal(pledge.epoch, 12);
        assert_true(pledge.gives_up_sync);
}

static void local_state_of_version_1_0_is_read_whole(void **state)
{
        FILE *file = fopen("tests/fixtures/ff28cfe4/memo", "re");
        char memo[BENCH_TEXT_SIZE] = "";
        const struct store_renewal *renewal;
        struct bench *b = *state;
        const struct node *n;

        assert_non_null(file);
        assert_true(fread(memo, 1, sizeof(memo) - 1, file) > 0);
        assert_int_equal(fclose(file), 0);
        (void)snprintf(b->services[0].name, sizeof(b->services[0].name), "orders");
        b->config.milestone.number = 2;
        n = restart_with(b, memo);
        assert_int_equal(n->inquiry.tally, UINT64_C(7001520255409433889));
        assert_int_equal(service_pledge_of(n->services, 0).epoch, 5);
        assert_int_equal(n->promises.n, 1);
        renewal = &n->promises.list[0].renewal;
        assert_int_equal(renewal->n_position, 24);
        assert_memory_equal(renewal->position + 16, "\xa8\x11\x02\x03", 4);
}

static void damaged_local_state_does_not_prevent_a_start(void **state)
{
        struct bench *b = *state;
        struct random random = { .state = 1 };
        char memo[BENCH_TEXT_SIZE];

        for (unsigned i = 0; i < N_DAMAGED; i++) {
                size_t n = (size_t)snprintf(
                        memo, sizeof(memo),
                        "tally 4711 7\npledge %s 12 1\nposition %s 12 14 00ff10\n",
                        b->services[0].name, b->services[0].name);

                for (unsigned k = 0; k <= i % 4; k++)
                        memo[random_below(&random, n)] = (char)random_below(&random, UINT8_MAX);
                assert_non_null(restart_with(b, memo));
        }
}

/* Each of these lacks a field, or names a member that cannot exist. */
static void line_that_makes_no_sense_is_dropped(void **state)
{
        static const char *const local_states[] = {
                "spares 0\n",  "spares 10\n",          "spares 4000000000\n",
                "spares\n",    "deposed 0\n",          "deposed 10\n",
                "deposed\n",   "pledge service0 12\n", "position service0 12\n",
                "novelty 1\n",
        };

        for (size_t i = 0; i < sizeof(local_states) / sizeof(*local_states); i++) {
                const struct node *n = restart_with(*state, local_states[i]);

                assert_string_equal(n->memo.written.bytes, "");
                assert_int_equal(bench_count(*state, 2, NODE_MEMO), 1);
                assert_int_equal(n->promises.n, 0);
        }
}

static void position_is_read_up_to_its_first_flaw_or_its_limit(void **state)
{
        char memo[3 * STORE_POSITION_MAX] = "position service0 12 14 ";
        size_t n = strlen(memo);

        assert_int_equal(restart_with(*state, "position service0 12 14 00ff1\n")
                                 ->promises.list->renewal.n_position,
                         2);
        assert_int_equal(restart_with(*state, "position service0 12 14 00zz10\n")
                                 ->promises.list->renewal.n_position,
                         1);
        memset(memo + n, 'f', sizeof(memo) - n - 1);
        assert_int_equal(restart_with(*state, memo)->promises.list->renewal.n_position,
                         STORE_POSITION_MAX);
}

/* Each write costs a sync, and one that fails may lose what was there. */
static void new_process_would_write_the_local_state_that_it_has_read(void **state)
{
        static const char memo[] = "deposed 3\npledge service0 12 1\nspares 1\n"
                                   "position service0 12 14 00ff10\n";

        assert_string_equal(restart_with(*state, memo)->memo.written.bytes, memo);
        assert_int_equal(bench_count(*state, 2, NODE_MEMO), 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start, stop)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(tally_counts_only_if_no_other_process_has_run_since),
                TEST(pledge_is_found_among_lines_of_a_later_version),
                TEST(local_state_of_version_1_0_is_read_whole),
                TEST(damaged_local_state_does_not_prevent_a_start),
                TEST(line_that_makes_no_sense_is_dropped),
                TEST(position_is_read_up_to_its_first_flaw_or_its_limit),
                TEST(new_process_would_write_the_local_state_that_it_has_read),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
