/* Which packets the relay's filters accept, in the real kernel: a cable with both ends in one namespace. */
#include <arpa/inet.h>
#include <linux/if_packet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "netlink/internal.h"
#include "netlink/relay.h"
#include "tests/lib/namespace.h"
#include "tests/lib/skip.h"

enum { WAIT_MSEC = 30000, PACKET_SIZE = 200, MEMORY = 64 << 10, LAST = 77 };

static const uint8_t here[ETH_ALEN] = { 2, 0, 0, 0, 0, 1 }, there[ETH_ALEN] = { 2, 0, 0, 0, 0, 2 };

struct lab {
        struct request_filter filter;
        unsigned far_index;
        uint16_t protocol;
        int requests, far; /* the second hears what is forwarded */
        uint8_t request[PACKET_SIZE];
        size_t n, tcp; /* its size, and where its TCP header begins */
};

static void begin(struct lab *lab, const char *vip, const char *client)
{
        struct tickle t = { .from.port = 40000, .to.port = 5432 };
        struct request_filter far;

        assert_true(namespace_enter() >= 0);
        assert_int_equal(
                namespace_run("ip link add d0 address 02:00:00:00:00:01 up type veth"
                              " peer name p0 address 02:00:00:00:00:02 && ip link set p0 up"),
                0);
        assert_int_equal(address_parse(vip, &t.to.address), 0);
        assert_int_equal(address_parse(client, &t.from.address), 0);
        *lab = (struct lab){ .filter = { if_nametoindex("d0"), .to = t.to.address },
                             .far_index = if_nametoindex("p0") };
        lab->protocol = t.to.address.family == AF_INET ? ETHERTYPE_IP : ETHERTYPE_IPV6;
        lab->n = tickle_packet(&t, lab->request);
        lab->tcp = lab->n - sizeof(struct tcphdr);
        lab->request[lab->tcp + 13] = TH_SYN | 0xc0; /* with the flags of ECN */
        if (lab->protocol == ETHERTYPE_IP)
                lab->request[3] = (uint8_t)lab->n;
        lab->requests = requests_open(&lab->filter, MEMORY);
        far = (struct request_filter){ lab->far_index, .to = t.to.address };
        lab->far = requests_open(&far, (size_t)100 * MEMORY);
        assert_true(lab->requests >= 0 && lab->far >= 0);
}

static bool is_readable(int fd, int msec)
{
        return poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, msec) == 1;
}

static void arrive(const struct lab *lab, const uint8_t *mac, const uint8_t *bytes, size_t n)
{
        assert_int_equal(packet_socket_send(lab->far, lab->far_index, lab->protocol, mac, bytes, n),
                         0);
}

static void arrive_changed(const struct lab *lab, size_t offset, uint8_t value)
{
        uint8_t bytes[PACKET_SIZE];

        memcpy(bytes, lab->request, sizeof(bytes));
        bytes[offset] = value;
        arrive(lab, here, bytes, lab->n);
}

/* A new link drops what is sent until the kernel has noticed its carrier. */
static void await_direction(const struct lab *lab, int fd, unsigned from, const uint8_t *mac)
{
        uint8_t bytes[PACKET_SIZE];

        memcpy(bytes, lab->request, sizeof(bytes));
        for (int i = 0; i < WAIT_MSEC && !is_readable(fd, 1); i++)
                (void)packet_socket_send(fd, from, lab->protocol, mac, bytes, lab->n);
        bytes[lab->tcp + 4] = LAST;
        assert_int_equal(packet_socket_send(fd, from, lab->protocol, mac, bytes, lab->n), 0);
        do
                assert_true(is_readable(fd, WAIT_MSEC));
        while (recv(fd, bytes, sizeof(bytes), 0) < 0 || bytes[lab->tcp + 4] != LAST);
}

/* Packets keep their order only on one processor. */
static void await_link(const struct lab *lab)
{
        cpu_set_t one;

        CPU_ZERO(&one);
        CPU_SET((size_t)sched_getcpu(), &one);
        assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
        await_direction(lab, lab->requests, lab->far_index, here);
        await_direction(lab, lab->far, lab->filter.ifindex, there);
}

static void assert_only_a_plain_request_passes(const char *vip, const char *client)
{
        uint8_t bytes[PACKET_SIZE];
        struct lab lab;

        begin(&lab, vip, client);
        await_link(&lab);
        arrive(&lab, there, lab.request, lab.n);
        arrive(&lab, here, lab.request, PACKET_SIZE);
        arrive(&lab, here, lab.request, lab.tcp + 13);
        arrive_changed(&lab, lab.tcp - 1, 99); /* another destination */
        arrive_changed(&lab, lab.tcp + 13, TH_SYN | TH_ACK);
        arrive_changed(&lab, lab.tcp + 13, TH_SYN | TH_RST);
        arrive_changed(&lab, lab.tcp + 13, TH_ACK);
        arrive_changed(&lab, lab.protocol == ETHERTYPE_IP ? 9 : 6, IPPROTO_UDP);
        if (lab.protocol == ETHERTYPE_IP) {
                arrive_changed(&lab, 0, 0x46); /* options */
                arrive_changed(&lab, 6, 0x20); /* more fragments */
                arrive_changed(&lab, 7, 1); /* a later fragment */
        }
        lab.request[lab.tcp + 4] = LAST; /* tells it from all of those */
        arrive(&lab, here, lab.request, lab.n + 6); /* padded */
        assert_true(is_readable(lab.requests, WAIT_MSEC));
        assert_int_equal(recv(lab.requests, bytes, sizeof(bytes), MSG_PEEK), lab.n);
        assert_memory_equal(bytes, lab.request, lab.n);

        /* Its checksum is wrong, and must stay so. */
        requests_forward(lab.requests, &lab.filter, there);
        assert_true(is_readable(lab.far, WAIT_MSEC));
        assert_int_equal(recv(lab.far, bytes, sizeof(bytes), 0), lab.n);
        assert_memory_equal(bytes, lab.request, lab.n);
}

static void only_a_plain_request_is_forwarded_and_it_is_unchanged(void **state)
{
        (void)state;
        assert_only_a_plain_request_passes("10.1.0.100", "10.1.0.50");
        assert_only_a_plain_request_passes("fd00::100", "fd00::50");
}

static void memory_is_bounded(void **state)
{
        uint8_t bytes[PACKET_SIZE];
        size_t n_kept = 0;
        struct lab lab;

        (void)state;
        if (geteuid() != 0) /* the size of the buffer needs more than a user namespace */
                skip_because("needs root");
        begin(&lab, "10.1.0.100", "10.1.0.50");
        await_link(&lab);
        for (unsigned i = 0; i < 900; i++)
                arrive(&lab, here, lab.request, lab.n);
        assert_true(is_readable(lab.requests, WAIT_MSEC));
        while (recv(lab.requests, bytes, sizeof(bytes), 0) > 0)
                n_kept++;
        assert_in_range(n_kept, 1, MEMORY / 400);
}

static void only_an_announcement_of_the_address_is_heard(void **state)
{
        static const uint8_t all[ETH_ALEN] = { 255, 255, 255, 255, 255, 255 };
        struct ether_arp claim, other;
        uint8_t mac[ETH_ALEN];
        struct lab lab;
        int fd;

        (void)state;
        begin(&lab, "10.1.0.100", "10.1.0.50");
        await_link(&lab);
        fd = announcements_open(&lab.filter);
        lab.protocol = ETHERTYPE_ARP;
        claim = other = arp_claim(ARPOP_REPLY, lab.filter.to.v4, there);
        other.arp_spa[3] = 50; /* a client asks for the address */
        arrive(&lab, all, (const uint8_t *)&other, sizeof(other));
        arrive(&lab, here, (const uint8_t *)&claim, sizeof(claim)); /* a proxy answers */
        arrive(&lab, all, (const uint8_t *)&claim, sizeof(claim));
        assert_true(is_readable(fd, WAIT_MSEC));
        assert_true(announcements_next(fd, mac));
        assert_memory_equal(mac, there, ETH_ALEN);
        assert_false(announcements_next(fd, mac));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_a_plain_request_is_forwarded_and_it_is_unchanged),
                cmocka_unit_test(memory_is_bounded),
                cmocka_unit_test(only_an_announcement_of_the_address_is_heard),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
