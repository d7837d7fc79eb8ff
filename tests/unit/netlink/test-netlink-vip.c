/* Service addresses in a real kernel, in a network namespace of this test's own. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "netlink/netlink.h"
#include "tests/lib/deadline.h"
#include "tests/lib/namespace.h"

static struct vip make_vip(const char *address, unsigned prefix_len)
{
        struct vip vip = { .prefix_len = prefix_len, .interface = "d0" };

        assert_int_equal(address_parse(address, &vip.address), 0);
        return vip;
}

static struct vip_state look(struct netlink *nl, const struct vip *vip)
{
        struct vip_state state;

        assert_int_equal(netlink_vip_get(nl, vip, &state), 0);
        return state;
}

static size_t count_ours(struct netlink *nl)
{
        struct vip *vips = NULL;
        size_t n = 0;

        assert_int_equal(netlink_vip_list_ours(nl, &vips, &n), 0);
        free(vips);
        return n;
}

static uint64_t setup_msec;

/* The kernel counts a lifetime down, but by no more than the test has taken. */
static void assert_lifetime(uint32_t found_sec, uint32_t given_sec)
{
        assert_true(found_sec <= given_sec);
        assert_true(given_sec - found_sec <= (deadline_now_msec() - setup_msec) / 1000 + 1);
}

/* Each test begins with a fresh pair of interfaces: d0, which has 10.1.0.1/24 and fd01::1/64, and d1. */
static int setup(void **state)
{
        if (namespace_run("ip link add d0 type veth peer name d1 &&"
                          "ip link set d0 up && ip link set d1 up &&"
                          "ip addr add 10.1.0.1/24 dev d0 &&"
                          "ip addr add fd01::1/64 dev d0 nodad") != 0)
                return -1;
        setup_msec = deadline_now_msec();
        return netlink_new((struct netlink **)state);
}

static int teardown(void **state)
{
        netlink_free(*state);
        (void)namespace_run("ip link del d1 2>/dev/null"); /* and its peer with it */
        return 0;
}

static void address_that_is_set_is_there_until_removed(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);
        struct vip_state s;

        assert_false(look(*state, &vip).present);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        s = look(*state, &vip);
        assert_true(s.present);
        assert_false(s.foreign);
        assert_int_equal(s.found.prefix_len, 32);
        assert_lifetime(s.found.valid_sec, 30);
        assert_int_equal(s.found.tag, VIP_TAG);
        assert_int_equal(namespace_run("ip -4 addr show dev d0 | grep -q 'inet 10.1.0.100/32 '"),
                         0);

        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
        assert_false(look(*state, &vip).present);
        assert_int_equal(namespace_run("ip -4 addr show | grep -q 10.1.0.100"), 1);
}

static void setting_and_removing_again_changes_nothing(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);

        assert_int_equal(netlink_vip_set(*state, &vip, 5), 0);
        assert_int_equal(netlink_vip_set(*state, &vip, 60), 0);
        assert_lifetime(look(*state, &vip).found.valid_sec, 60);
        assert_int_equal(netlink_vip_set(*state, &vip, 7), 0);
        assert_lifetime(look(*state, &vip).found.valid_sec, 7);
        assert_int_equal(count_ours(*state), 1);
        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
}

static void renewal_needs_to_know_the_interface_only(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);

        assert_int_equal(netlink_vip_set(*state, &vip, 5), 0);
        assert_int_equal(netlink_vip_renew(*state, &vip, if_nametoindex("d0"), 60), 0);
        assert_lifetime(look(*state, &vip).found.valid_sec, 60);
        assert_int_equal(count_ours(*state), 1);
        assert_int_equal(netlink_vip_renew(*state, &vip, 9999, 60), -ENODEV);
        assert_int_equal(netlink_vip_renew(*state, &vip, 0, 60), -EINVAL);
}

static void forever_is_a_lifetime_too(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);

        assert_int_equal(netlink_vip_set(*state, &vip, VIP_FOREVER), 0);
        assert_int_equal(look(*state, &vip).found.valid_sec, VIP_FOREVER);
        assert_int_equal(netlink_vip_set(*state, &vip, 9), 0);
        assert_lifetime(look(*state, &vip).found.valid_sec, 9);
}

/* For deadline_wait(): an address that is looked at, and renewed from time to time. */
struct watched {
        struct netlink *nl;
        struct vip vip;
        unsigned renew_msec; /* 0: never */
        uint64_t renewed_msec;
        unsigned n_renewed;
};

static bool is_gone(void *userdata)
{
        struct watched *w = userdata;
        uint64_t now = deadline_now_msec();

        if (w->renew_msec && now >= w->renewed_msec + w->renew_msec) {
                assert_int_equal(netlink_vip_set(w->nl, &w->vip, 1), 0);
                w->renewed_msec = now;
                w->n_renewed++;
        }
        return !look(w->nl, &w->vip).present;
}

static void kernel_removes_what_nobody_renews(void **state)
{
        struct watched v4 = { .nl = *state, .vip = make_vip("10.1.0.100", 32) };
        struct watched v6 = { .nl = *state, .vip = make_vip("fd01::100", 128) };
        uint64_t start = deadline_now_msec();

        assert_int_equal(netlink_vip_set(*state, &v4.vip, 1), 0);
        assert_int_equal(netlink_vip_set(*state, &v6.vip, 1), 0);
        assert_false(is_gone(&v4));
        assert_false(is_gone(&v6));
        assert_true(deadline_wait(is_gone, &v4, 3000));
        assert_true(deadline_wait(is_gone, &v6, 3000));
        assert_in_range(deadline_now_msec() - start, 800, 3000);
}

static void renewed_address_never_vanishes(void **state)
{
        struct watched w = { .nl = *state,
                             .vip = make_vip("10.1.0.100", 32),
                             .renew_msec = 300,
                             .renewed_msec = deadline_now_msec() };

        assert_int_equal(netlink_vip_set(*state, &w.vip, 1), 0);
        assert_false(deadline_wait(is_gone, &w, 2500));
        assert_in_range(w.n_renewed, 2, 9);
}

static void own_address_of_the_interface_survives_removal(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32), wide = make_vip("10.1.0.101", 24);

        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        assert_int_equal(netlink_vip_set(*state, &wide, 30), 0);
        assert_int_equal(netlink_vip_remove(*state, &wide), 0);
        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
        assert_int_equal(namespace_run("ip -4 addr show dev d0 | grep -q 'inet 10.1.0.1/24 '"), 0);
        assert_int_equal(namespace_run("ip route show | grep -q '10.1.0.0/24 dev d0'"), 0);
}

static void own_address_that_came_later_survives_removal(void **state)
{
        struct vip vip = make_vip("10.2.0.100", 24);

        for (int promote = 0; promote <= 1; promote++) {
                assert_int_equal(namespace_run("echo %d >/proc/sys/net/ipv4/conf/d0/promote_secondaries", promote), 0);
                assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
                assert_int_equal(namespace_run("ip addr add 10.2.0.1/24 dev d0"), 0);
                assert_int_equal(netlink_vip_remove(*state, &vip), 0);
                assert_int_equal(namespace_run("ip -4 addr show dev d0 | grep -q 'inet 10.2.0.1/24 '"), 0);
                assert_int_equal(namespace_run("ip route show | grep -q '^10.2.0.0/24 dev d0 .*src 10.2.0.1'"), 0);
                assert_int_equal(namespace_run("grep -qx %d /proc/sys/net/ipv4/conf/d0/promote_secondaries",
                                               promote), 0);
                assert_int_equal(namespace_run("ip addr del 10.2.0.1/24 dev d0"), 0);
        }
}

static void removal_takes_the_exact_prefix_only(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);
        struct vip_state s;

        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        /* Somebody adds the same address, with the network's prefix, next to ours. */
        assert_int_equal(namespace_run("ip addr add 10.1.0.100/24 dev d0"), 0);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        s = look(*state, &vip);
        assert_true(s.present);
        assert_true(s.foreign);

        assert_int_equal(netlink_vip_remove(*state, &vip), -EEXIST);
        s = look(*state, &vip);
        assert_false(s.present);
        assert_true(s.foreign);
        assert_int_equal(namespace_run("ip -4 addr show dev d0 | grep -q 'inet 10.1.0.100/24 '"),
                         0);
}

static void foreign_address_is_neither_taken_nor_deleted(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32), v6 = make_vip("fd01::100", 128);

        /* The same prefix, another prefix, another interface. */
        const char *const places[] = { "10.1.0.100/32 dev d0", "10.1.0.100/24 dev d0",
                                       "10.1.0.100/32 dev d1" };

        for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
                assert_int_equal(namespace_run("ip addr add %s", places[i]), 0);
                assert_int_equal(netlink_vip_set(*state, &vip, 30), -EEXIST);
                assert_int_equal(netlink_vip_remove(*state, &vip), -EEXIST);
                assert_true(look(*state, &vip).foreign);
                assert_false(look(*state, &vip).present);
                /* Still there, and still without an end. */
                assert_int_equal(namespace_run("ip -4 addr show to 10.1.0.100 |"
                                               "grep -q 'valid_lft forever'"),
                                 0);
                assert_int_equal(namespace_run("ip addr del %s", places[i]), 0);
        }
        assert_int_equal(namespace_run("ip addr add fd01::100/64 dev d0 nodad"), 0);
        assert_int_equal(netlink_vip_set(*state, &v6, 30), -EEXIST);
        assert_int_equal(netlink_vip_remove(*state, &v6), -EEXIST);
        assert_int_equal(namespace_run("ip -6 addr show dev d0 | grep -q fd01::100/64"), 0);
}

static void address_is_taken_from_others_in_any_form(void **state)
{
        struct vip v4 = make_vip("10.1.0.100", 32), v6 = make_vip("fd01::100", 128);
        const struct {
                const struct vip *vip;
                const char *how;
        } forms[] = {
                { &v4, "add 10.1.0.100/32 dev d0" },   { &v4, "add 10.1.0.100/24 dev d0" },
                { &v4, "add 10.1.0.100/32 dev d1" },   { &v4, "add 10.1.0.100 peer 10.1.0.9/32 dev d0" },
                { &v6, "add fd01::100/64 dev d0 nodad" }, { &v6, "add fd01::100 peer fd01::9/128 dev d0 nodad" },
                { &v6, "add fd01::100/128 dev d1 nodad" },
        };

        for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
                const struct vip *vip = forms[i].vip;
                struct vip_state s;

                assert_int_equal(namespace_run("ip addr %s", forms[i].how), 0);
                assert_int_equal(netlink_vip_take(*state, vip, 30), 0);
                s = look(*state, vip);
                assert_true(s.present);
                assert_false(s.foreign || s.stray);
                assert_lifetime(s.found.valid_sec, 30);
                assert_int_equal(netlink_vip_remove(*state, vip), 0);

                assert_int_equal(namespace_run("ip addr %s", forms[i].how), 0);
                assert_int_equal(netlink_vip_remove_all(*state, vip), 0);
                assert_int_equal(namespace_run("ip addr show | grep -qE '10.1.0.100|fd01::100'"), 1);
        }
        assert_int_equal(namespace_run("ip addr show dev d0 | grep -q 'inet 10.1.0.1/24 '"), 0);
        assert_int_equal(namespace_run("ip addr show dev d0 | grep -q 'inet6 fd01::1/64 '"), 0);
}

/* The kernel tells of a new IPv6 address only when a worker has got to it, and has it all the while. */
static void address_is_taken_that_came_a_moment_ago(void **state)
{
        struct vip theirs = make_vip("fd01::100", 64), vip = make_vip("fd01::100", 128);
        struct netlink *other;

        assert_int_equal(netlink_new(&other), 0);
        for (uint8_t i = 2; i < 250; i++) {
                theirs.address.v6.s6_addr[15] = vip.address.v6.s6_addr[15] = i;
                assert_false(look(*state, &vip).stray);
                assert_int_equal(netlink_vip_set(other, &theirs, 30), 0);
                assert_int_equal(netlink_vip_take(*state, &vip, 30), 0);
                assert_true(look(*state, &vip).present);

                assert_int_equal(netlink_vip_remove(*state, &vip), 0);
                assert_false(look(other, &theirs).present);
                assert_int_equal(netlink_vip_set(other, &theirs, 30), 0);
                assert_int_equal(netlink_vip_remove_all(*state, &vip), 0);
                assert_int_equal(count_ours(other), 0);
        }
        netlink_free(other);
}

static void ours_at_another_place_is_told_and_removed(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32), elsewhere = make_vip("10.1.0.100", 32);

        strcpy(elsewhere.interface, "d1");
        assert_int_equal(netlink_vip_set(*state, &elsewhere, 30), 0);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -EEXIST);
        assert_true(look(*state, &vip).stray);
        assert_false(look(*state, &vip).foreign);
        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
        assert_int_equal(count_ours(*state), 0);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
}

static void left_over_addresses_are_found(void **state)
{
        struct vip a = make_vip("10.1.0.100", 32), b = make_vip("fd01::100", 128);
        struct netlink *later;
        struct vip *vips;
        size_t n;

        strcpy(b.interface, "d1");
        assert_int_equal(netlink_vip_set(*state, &a, 30), 0);
        assert_int_equal(netlink_vip_set(*state, &b, VIP_FOREVER), 0);

        /* Another life knows nothing of the one before. */
        assert_int_equal(netlink_new(&later), 0);
        assert_int_equal(netlink_vip_list_ours(later, &vips, &n), 0);
        assert_int_equal(n, 2);
        for (size_t i = 0; i < n; i++) {
                const struct vip *want = vips[i].address.family == AF_INET ? &a : &b;

                assert_true(address_equal(&vips[i].address, &want->address));
                assert_int_equal(vips[i].prefix_len, want->prefix_len);
                assert_string_equal(vips[i].interface, want->interface);
                assert_int_equal(netlink_vip_remove(later, &vips[i]), 0);
        }
        free(vips);
        assert_int_equal(count_ours(later), 0);
        netlink_free(later);
        assert_int_equal(namespace_run("ip -4 addr show dev d0 | grep -q 'inet 10.1.0.1/24 '"), 0);
}

static void missing_interface_holds_nothing(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);
        struct vip_state s;

        strcpy(vip.interface, "nowhere0");
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -ENODEV);
        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
        s = look(*state, &vip);
        assert_false(s.present || s.stray || s.foreign);
}

static void interface_that_came_back_is_found_again(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);

        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        assert_int_equal(namespace_run("ip link del d0"), 0);
        assert_false(look(*state, &vip).present);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -ENODEV);
        assert_int_equal(namespace_run("ip link add d2 type veth peer name d3 &&"
                                       "ip link add d0 type veth peer name d1 &&"
                                       "ip link del d2 && ip link set d0 up"),
                         0);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        assert_true(look(*state, &vip).present);
}

static void address_is_removed_from_a_renamed_interface(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);

        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        assert_int_equal(namespace_run("ip link set d0 down && ip link set d0 name d9"), 0);
        assert_true(look(*state, &vip).stray);
        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
        assert_int_equal(count_ours(*state), 0);
}

static void ipv6_address_is_usable_at_once_and_never_a_source(void **state)
{
        struct vip vip = make_vip("fd01::100", 128);
        struct vip_state s;

        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        s = look(*state, &vip);
        assert_true(s.present);
        assert_false(s.found.tentative);
        assert_false(s.found.duplicate);
        assert_int_equal(s.found.preferred_sec, 0);
        assert_lifetime(s.found.valid_sec, 30);
        assert_int_equal(netlink_vip_set(*state, &vip, 60), 0);
        s = look(*state, &vip);
        assert_int_equal(s.found.preferred_sec, 0);
        assert_lifetime(s.found.valid_sec, 60);
        assert_int_equal(namespace_run("ip -6 route get fd01::77 | grep -q 'src fd01::1 '"), 0);
        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
        assert_int_equal(namespace_run("ip -6 addr show dev d0 | grep -q fd01::1/64"), 0);
}

/* The kernel tells of a new one only when a worker has got to it. */
static void ipv6_address_is_seen_as_soon_as_it_is_set(void **state)
{
        struct vip vip = make_vip("fd01::100", 128);

        for (uint8_t i = 2; i < 250; i++) {
                vip.address.v6.s6_addr[15] = i;
                assert_false(look(*state, &vip).present);
                assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
                assert_true(look(*state, &vip).present);
        }
}

static void no_connected_route_comes_with_the_address(void **state)
{
        struct vip v4 = make_vip("192.0.2.7", 24), v6 = make_vip("fd02::7", 64);

        assert_int_equal(netlink_vip_set(*state, &v4, 30), 0);
        assert_int_equal(netlink_vip_set(*state, &v6, 30), 0);
        assert_int_equal(namespace_run("ip route show | grep -q 192.0.2"), 1);
        assert_int_equal(namespace_run("ip -6 route show | grep -q fd02"), 1);
        assert_int_equal(namespace_run("ip addr show dev d0 | grep -q 'brd 192.0.2.255'"), 0);
}

static bool route_is_gone(void *userdata)
{
        return namespace_run("ip route get %s 2>/dev/null | grep -q 'dev d0'", (const char *)userdata) != 0;
}

static void route_of_the_network_ends_with_the_address(void **state)
{
        struct vip v4 = make_vip("10.2.3.100", 32), v6 = make_vip("fd02::7", 128);

        assert_int_equal(netlink_route_set(*state, &v4, 20, 30), -EINVAL); /* there is no such address yet */
        assert_int_equal(netlink_vip_set(*state, &v4, 1), 0);
        assert_int_equal(netlink_vip_set(*state, &v6, 1), 0);
        for (int i = 0; i < 2; i++) {
                assert_int_equal(netlink_route_set(*state, &v4, 20, 1), 0);
                assert_int_equal(netlink_route_set(*state, &v6, 64, 1), 0);
        }
        assert_int_equal(namespace_run("ip route get 10.2.15.9 | grep -q 'dev d0 src 10.2.3.100'"), 0);
        assert_int_equal(namespace_run("ip route get fd02::9 | grep -q 'dev d0.* src fd02::7'"), 0);
        assert_int_equal(namespace_run("test $(ip route show 10.2.0.0/20 | wc -l) = 1"), 0);
        /* Nobody renews them. */
        assert_true(deadline_wait(route_is_gone, "10.2.15.9", 4000));
        assert_true(deadline_wait(route_is_gone, "fd02::9", 4000));
}

static void route_of_the_network_is_behind_that_of_the_host(void **state)
{
        struct vip a = make_vip("10.2.0.100", 32), b = make_vip("10.2.0.101", 32);

        assert_int_equal(netlink_vip_set(*state, &a, 30), 0);
        assert_int_equal(netlink_vip_set(*state, &b, 30), 0);
        assert_int_equal(netlink_route_set(*state, &a, 24, 30), 0);
        assert_int_equal(netlink_route_set(*state, &b, 24, 30), 0);
        assert_int_equal(namespace_run("ip addr add 10.2.0.1/24 dev d0"), 0);
        assert_int_equal(namespace_run("ip route get 10.2.0.9 | grep -q 'src 10.2.0.1 '"), 0);
        assert_int_equal(namespace_run("ip addr del 10.2.0.1/24 dev d0"), 0);
        /* The one goes, the other stays. */
        assert_int_equal(netlink_route_remove(*state, &a, 24), 0);
        assert_int_equal(netlink_route_remove(*state, &a, 24), 0);
        assert_int_equal(namespace_run("ip route get 10.2.0.9 | grep -q 'src 10.2.0.101 '"), 0);
        assert_int_equal(netlink_route_remove(*state, &b, 24), 0);
        assert_true(route_is_gone("10.2.0.9"));
}

static void label_is_kept_for_ipv4_and_ignored_for_ipv6(void **state)
{
        struct vip v4 = make_vip("10.1.0.100", 32), v6 = make_vip("fd01::100", 128);

        strcpy(v4.label, "d0:fo");
        strcpy(v6.label, "d0:fo");
        assert_int_equal(netlink_vip_set(*state, &v4, 30), 0);
        assert_int_equal(netlink_vip_set(*state, &v6, 30), 0);
        assert_int_equal(namespace_run("ip -4 addr show label d0:fo | grep -q 10.1.0.100"), 0);
}

static void impossible_addresses_are_refused(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);

        assert_int_equal(netlink_vip_set(*state, &vip, 0), -EINVAL);
        vip.prefix_len = 33;
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -EINVAL);
        vip.prefix_len = 0;
        assert_int_equal(netlink_vip_remove(*state, &vip), -EINVAL);
        vip = make_vip("10.1.0.100", 32);
        vip.interface[0] = '\0';
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -EINVAL);
        memset(vip.interface, 'x', sizeof(vip.interface));
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -EINVAL);
        vip = make_vip("10.1.0.100", 32);
        memset(vip.label, 'x', sizeof(vip.label));
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -EINVAL);
        vip = make_vip("10.1.0.100", 32);
        vip.address.family = 99;
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -EINVAL);
}

static void connected_address_is_told_from_others(void **state)
{
        struct vip inside = make_vip("10.1.0.100", 32), outside = make_vip("10.2.0.100", 24);
        bool connected = false;

        assert_int_equal(netlink_address_is_connected(*state, "d0", &inside.address, &connected),
                         0);
        assert_true(connected);
        assert_int_equal(netlink_address_is_connected(*state, "d1", &inside.address, &connected),
                         0);
        assert_false(connected);
        /* What we have put there does not count. */
        assert_int_equal(netlink_vip_set(*state, &outside, 30), 0);
        assert_int_equal(netlink_address_is_connected(*state, "d0", &outside.address, &connected),
                         0);
        assert_false(connected);
        assert_int_equal(
                netlink_address_is_connected(*state, "nowhere0", &inside.address, &connected),
                -ENODEV);
}

static void interface_is_found_by_the_network_of_the_address(void **state)
{
        struct vip inside = make_vip("10.1.0.100", 32), outside = make_vip("10.2.0.100", 24);
        struct vip v6 = make_vip("fd01::100", 128);
        char interface[IFNAMSIZ] = "none";

        assert_int_equal(netlink_interface_for(*state, &outside.address, interface), -ENETUNREACH);
        assert_string_equal(interface, "none");
        assert_int_equal(netlink_interface_for(*state, &inside.address, interface), 0);
        assert_string_equal(interface, "d0");
        assert_int_equal(netlink_interface_for(*state, &v6.address, interface), 0);
        assert_string_equal(interface, "d0");
        /* Neither the address itself nor another one of ours says where it belongs. */
        assert_int_equal(netlink_vip_set(*state, &outside, 30), 0);
        assert_int_equal(netlink_interface_for(*state, &outside.address, interface), -ENETUNREACH);
        outside = make_vip("10.2.0.101", 32);
        assert_int_equal(netlink_interface_for(*state, &outside.address, interface), -ENETUNREACH);
        /* The smallest network is the nearest one. */
        assert_int_equal(namespace_run("ip addr add 10.1.0.65/26 dev d1"), 0);
        assert_int_equal(netlink_interface_for(*state, &inside.address, interface), 0);
        assert_string_equal(interface, "d1");
}

static void address_without_an_interface_is_read_and_removed(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32), nowhere = vip;

        nowhere.interface[0] = '\0';
        assert_int_equal(netlink_vip_set(*state, &nowhere, 30), -EINVAL);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        assert_true(look(*state, &nowhere).stray);
        assert_int_equal(netlink_vip_remove(*state, &nowhere), 0);
        assert_false(look(*state, &vip).present);
}

static void address_is_found_among_a_thousand(void **state)
{
        struct vip vip = make_vip("10.1.0.100", 32);

        assert_int_equal(
                namespace_run("for i in 0 1 2 3; do for j in $(seq 250); do"
                              " echo addr add 10.7.$i.$j/32 dev d1; done; done | ip -batch -"),
                0);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        assert_true(look(*state, &vip).present);
        assert_int_equal(netlink_vip_remove(*state, &vip), 0);
        vip = make_vip("10.7.3.250", 32);
        assert_int_equal(netlink_vip_set(*state, &vip, 30), -EEXIST);
}

static uint64_t now_nsec(void)
{
        struct timespec t;

        assert_int_equal(clock_gettime(CLOCK_MONOTONIC, &t), 0);
        return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

/* A number for people; nothing is asserted about it, because machines differ. */
static void time_of_a_call_is_printed(void **state)
{
        enum { CALLS = 200 };
        struct vip vip = make_vip("10.1.0.100", 32);
        uint64_t start, first;

        start = now_nsec();
        assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        first = now_nsec() - start;
        start = now_nsec();
        for (unsigned i = 0; i < CALLS; i++)
                assert_int_equal(netlink_vip_set(*state, &vip, 30), 0);
        print_message("netlink_vip_set: first call %.1f us, renewal %.1f us\n",
                      (double)first / 1000, (double)(now_nsec() - start) / 1000 / (double)CALLS);
        assert_int_equal(count_ours(*state), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(address_that_is_set_is_there_until_removed),
                TEST(setting_and_removing_again_changes_nothing),
                TEST(renewal_needs_to_know_the_interface_only),
                TEST(forever_is_a_lifetime_too),
                TEST(kernel_removes_what_nobody_renews),
                TEST(renewed_address_never_vanishes),
                TEST(own_address_of_the_interface_survives_removal),
                TEST(own_address_that_came_later_survives_removal),
                TEST(removal_takes_the_exact_prefix_only),
                TEST(foreign_address_is_neither_taken_nor_deleted),
                TEST(address_is_taken_from_others_in_any_form),
                TEST(address_is_taken_that_came_a_moment_ago),
                TEST(ours_at_another_place_is_told_and_removed),
                TEST(left_over_addresses_are_found),
                TEST(missing_interface_holds_nothing),
                TEST(interface_that_came_back_is_found_again),
                TEST(address_is_removed_from_a_renamed_interface),
                TEST(ipv6_address_is_usable_at_once_and_never_a_source),
                TEST(ipv6_address_is_seen_as_soon_as_it_is_set),
                TEST(no_connected_route_comes_with_the_address),
                TEST(route_of_the_network_ends_with_the_address),
                TEST(route_of_the_network_is_behind_that_of_the_host),
                TEST(label_is_kept_for_ipv4_and_ignored_for_ipv6),
                TEST(impossible_addresses_are_refused),
                TEST(connected_address_is_told_from_others),
                TEST(interface_is_found_by_the_network_of_the_address),
                TEST(address_without_an_interface_is_read_and_removed),
                TEST(address_is_found_among_a_thousand),
                TEST(time_of_a_call_is_printed),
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
