/* Two nodes that want to power each other off: rule F5 of docs/design/leases.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

/* In the name of whoever holds the lease of @service. */
static void announce(struct bench *b, const char *service, node_id victim)
{
        const struct store_lease *l = store_lease(node_store(b->machines[3].node), service);
        char path[SERVICE_KEY_PATH_SIZE], value[SERVICE_KEY_VALUE_SIZE];

        service_key_path(SERVICE_KEY_FENCING, service, path);
        service_fencing_print(
                &(struct fencing_record){ .epoch = 1, .node = victim, .successor_epoch = l->epoch },
                value);
        (void)bench_write(
                b, 3,
                &(struct store_key_command){
                        .action = STORE_SET, .path = path, .value = value, .system = true });
        bench_wait(b, BENCH_RENEW);
}

static void author_of_the_later_announcement_waits(void **state)
{
        struct bench b;

        (void)state;
        bench_start(&b, &(struct bench_setup){ .n_services = 2 });
        bench_lead(&b, 3);
        bench_wait(&b, BENCH_TTL);
        (void)bench_order(&b, 1, NODE_ORDER_SWITCHOVER, 2);
        bench_master(&b, 2);
        announce(&b, "service0", 1);
        announce(&b, "service1", 2);
        assert_true(b.machines[1].node->services->services[1].view.is_fenced_first);
        assert_false(b.machines[2].node->services->services[0].view.is_fenced_first);
        bench_done(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(author_of_the_later_announcement_waits),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
