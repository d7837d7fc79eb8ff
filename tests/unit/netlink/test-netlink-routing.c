/* Routes and rules in a real kernel, in a network namespace of this test's own. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "netlink/netlink.h"
#include "tests/lib/namespace.h"

static int setup(void **state)
{
        if (namespace_run(
                    "ip link set lo up && ip link add d0 type veth peer name d1 &&"
                    "ip link set d0 up && ip link set d1 up &&"
                    "ip addr add 10.0.0.1/24 dev d0 && ip addr add fd00::1/64 dev d0 nodad") != 0)
                return -1;
        return netlink_new((struct netlink **)state);
}

static int teardown(void **state)
{
        netlink_free(*state);
        return namespace_run("ip link del d1");
}

static struct routing parse(const char *text)
{
        struct routing r;

        assert_int_equal(routing_parse(text, strstr(text, "lookup") != NULL, &r), 0);
        return r;
}

static void each_is_added_once_found_again_and_removed(void **state)
{
        static const char *const texts[] = {
                "default via 10.0.0.254 dev d0 table 1000",
                "10.7.0.0/16 dev d0 src 10.0.0.1 metric 7",
                "10.8.0.0/16 via 192.0.2.1 dev d0 onlink",
                "blackhole 10.9.0.0/16",
                "fd07::/48 via fd00::fe dev d0 metric 1",
                "fd08::/48 dev d0 table 9 metric 1",
                "blackhole fd09::/48 metric 1",
                "from 10.0.0.1 lookup 1000",
                "from all to 10.7.0.0/16 iif d0 fwmark 0x10 lookup 9 priority 5",
                "from fd00::/64 lookup 9",
        };

        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
                const struct routing r = parse(texts[i]);
                _cleanup_(freep) struct routing *found = NULL;
                _cleanup_(freep) struct routing *left = NULL;
                size_t n;

                assert_int_equal(netlink_routing_add(*state, &r), 0);
                assert_int_equal(netlink_routing_add(*state, &r), 0);
                assert_int_equal(netlink_routing_list_ours(&found, &n), 0);
                if (n != 1 || !routing_equal(found, &r))
                        fail_msg("\"%s\" is not what was found, of %zu", texts[i], n);
                assert_int_equal(netlink_routing_remove(*state, found), 0);
                assert_int_equal(netlink_routing_remove(*state, &r), 0);
                assert_int_equal(netlink_routing_list_ours(&left, &n), 0);
                assert_int_equal(n, 0);
        }
}

static void the_route_of_others_is_back_when_ours_has_gone(void **state)
{
        const struct routing ours = parse("default via 10.0.0.254");
        const struct routing same = parse("default via 10.0.0.253");

        assert_int_equal(namespace_run("ip route add default via 10.0.0.253"), 0);
        assert_int_equal(netlink_routing_add(*state, &ours), 0);
        assert_int_equal(namespace_run("ip route get 192.0.2.7 | grep -q 10.0.0.254"), 0);
        assert_int_equal(netlink_routing_remove(*state, &ours), 0);
        assert_int_equal(netlink_routing_remove(*state, &same), 0);
        assert_int_equal(namespace_run("ip route get 192.0.2.7 | grep -q 10.0.0.253"), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(each_is_added_once_found_again_and_removed, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(the_route_of_others_is_back_when_ours_has_gone,
                                                setup, teardown),
        };
        int namespace, r;

        namespace = namespace_enter();
        if (namespace < 0) {
                print_error("cannot make a network namespace: %s\n", strerror(-namespace));
                return EXIT_FAILURE;
        }
        r = cmocka_run_group_tests(tests, NULL, NULL);
        (void)close(namespace);
        return r;
}
