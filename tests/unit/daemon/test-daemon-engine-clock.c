/* The time that the engine gives an event: rule L4 of docs/design/leases.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#include "daemon/engine/internal.h"
#include "tests/lib/node-rig.h"

static struct bench bench;

int clock_gettime(clockid_t id, struct timespec *ret)
{
        (void)id;
        *ret = (struct timespec){ .tv_sec = (time_t)(bench.now.usec / USEC_PER_SEC),
                                  .tv_nsec = (long)(bench.now.usec % USEC_PER_SEC * 1000) };
        return 0;
}

/* A message that is read late in a turn of the loop may have been sent after the turn began. */
static void clock_is_read_for_each_event_of_a_turn(void **state)
{
        struct engine e = { .is_in_turn = true };

        (void)state;
        bench_start(&bench, &(struct bench_setup){ 0 });
        e.node = bench.machines[1].node;
        e.now = e.turn_began = bench.now;
        for (int i = 0; i < 2; i++) {
                bench.now.usec++;
                engine_feed(&e, &(struct node_event){ .type = NODE_TIMEOUT });
                assert_int_equal(e.node->now.usec, bench.now.usec);
        }
        bench_done(&bench);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(clock_is_read_for_each_event_of_a_turn),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
