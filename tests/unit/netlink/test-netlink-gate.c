/* Gates in the real kernel: a server in one namespace, a client and a member in another. */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "netlink/gate.h"
#include "tests/lib/deadline.h"
#include "tests/lib/namespace.h"
#include "tests/lib/skip.h"

#define LONG (3600 * USEC_PER_SEC)
#define SHORT (50 * USEC_PER_MSEC)

enum {
        PORT = 5432,
        OTHER_PORT = 5433,
        WAIT_MSEC = 30000, /* an upper limit, also for an emulated machine */
        SOCKETS_MAX = 64,
};

struct family {
        const char *server, *second, *vip; /* on the server's machine */
        const char *client, *member;
};

static const struct family families[] = {
        { "10.1.0.1", "10.1.0.2", "10.1.0.100", "10.1.0.50", "10.1.0.12" },
        { "fd00::1", "fd00::2", "fd00::100", "fd00::50", "fd00::12" },
};

struct lab {
        int here, there; /* namespaces */
        struct netlink_filter *filter;
        struct netlink_gate gate;
        int listener, other_listener;
        int sockets[SOCKETS_MAX];
        size_t n_sockets;
};

struct connection {
        int client, server;
};

static void add_address(struct gate_addresses *list, const char *text)
{
        struct address address;

        assert_int_equal(address_parse(text, &address), 0);
        assert_true(gate_addresses_add(list, &address));
}

static int new_socket(struct lab *lab, int flags)
{
        int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);

        assert_true(fd >= 0 && lab->n_sockets < SOCKETS_MAX);
        return lab->sockets[lab->n_sockets++] = fd;
}

/* Every socket is one of IPv6. It speaks IPv4 by mapped addresses. */
static struct sockaddr_in6 endpoint_of(const char *address, uint16_t port)
{
        struct sockaddr_in6 e = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
        char text[64];

        (void)snprintf(text, sizeof(text), "%s%s", strchr(address, ':') ? "" : "::ffff:", address);
        assert_int_equal(inet_pton(AF_INET6, text, &e.sin6_addr), 1);
        return e;
}

static int listen_on(struct lab *lab, uint16_t port)
{
        struct sockaddr_in6 any = endpoint_of("::", port);
        int fd = new_socket(lab, 0);

        assert_int_equal(bind(fd, (struct sockaddr *)&any, sizeof(any)), 0);
        assert_int_equal(listen(fd, SOCKETS_MAX), 0);
        return fd;
}

static bool is_ready(int fd, short events, int msec)
{
        return poll(&(struct pollfd){ .fd = fd, .events = events }, 1, msec) == 1;
}

static int begin_connect(struct lab *lab, const char *from, struct sockaddr_in6 to)
{
        struct sockaddr_in6 own = endpoint_of(from, 0);
        int fd;

        assert_int_equal(namespace_return(lab->there), 0);
        fd = new_socket(lab, SOCK_NONBLOCK);
        assert_int_equal(namespace_return(lab->here), 0);
        assert_int_equal(bind(fd, (struct sockaddr *)&own, sizeof(own)), 0);
        assert_true(connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0 || errno == EINPROGRESS);
        return fd;
}

static int connect_error(int fd)
{
        socklen_t n = sizeof(int);
        int error;

        assert_true(is_ready(fd, POLLOUT, WAIT_MSEC));
        assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &n), 0);
        return error;
}

static bool is_refused(struct lab *lab, const char *from, const char *to)
{
        return connect_error(begin_connect(lab, from, endpoint_of(to, PORT))) == ECONNREFUSED;
}

static struct connection connect_to(struct lab *lab, const char *from, const char *to,
                                    uint16_t port)
{
        struct connection c = { .client = begin_connect(lab, from, endpoint_of(to, port)) };

        assert_int_equal(connect_error(c.client), 0);
        c.server = accept(port == PORT ? lab->listener : lab->other_listener, NULL, NULL);
        assert_true(c.server >= 0 && lab->n_sockets < SOCKETS_MAX);
        lab->sockets[lab->n_sockets++] = c.server;
        return c;
}

/* 0 if a byte arrives, or why none ever will. */
static int receive_error(int fd)
{
        char byte;
        ssize_t n;

        assert_true(is_ready(fd, POLLIN, WAIT_MSEC));
        n = recv(fd, &byte, 1, 0);
        return n < 0 ? errno : n == 0 ? ENODATA : 0;
}

static void send_byte(int fd)
{
        assert_int_equal(send(fd, "x", 1, MSG_NOSIGNAL), 1);
}

static void assert_works(struct connection c)
{
        send_byte(c.client);
        assert_int_equal(receive_error(c.server), 0);
        send_byte(c.server);
        assert_int_equal(receive_error(c.client), 0);
}

/* Whatever was sent over the cable before has arrived when this exchange is over. */
static void let_packets_arrive(struct lab *lab, const struct family *f)
{
        assert_works(connect_to(lab, f->client, f->server, OTHER_PORT));
}

static void set_gate(struct lab *lab, usec_t open_for)
{
        assert_int_equal(netlink_gate_set(lab->filter, &lab->gate, open_for), 0);
}

static void need_nft(void)
{
        if (namespace_run("nft --version >/dev/null") != 0)
                skip_because("needs the package nftables");
}

static bool has_no_open_element(void *userdata)
{
        (void)userdata;
        return namespace_run("nft list ruleset | grep -q expires") != 0;
}

/* Without indentation and empty lines, and with the name of a field that old versions lack. */
static void assert_ruleset(const char *expected)
{
        FILE *nft = popen("nft list ruleset | tr -d '\\t' |"
                          "sed '/^$/d; s/@th,64,128 0xfd0*100/icmpv6 taddr fd00::100/'",
                          "re");
        char text[4096] = "";

        assert_non_null(nft);
        assert_true(fread(text, 1, sizeof(text) - 1, nft) < sizeof(text) - 1);
        assert_int_equal(pclose(nft), 0);
        assert_string_equal(text, expected);
}

static bool is_ours(const char *name, void *userdata)
{
        (void)userdata;
        return strncmp(name, "gate", 4) == 0;
}

static void add_to_link(const char *link, const char *address)
{
        assert_int_equal(namespace_run("ip addr add %s/%s dev %s", address,
                                       strchr(address, ':') ? "64 nodad" : "24", link),
                         0);
}

static int setup(void **state)
{
        struct lab *lab = calloc(1, sizeof(*lab));

        *state = lab;
        assert_non_null(lab);
        lab->there = namespace_enter();
        lab->here = namespace_enter();
        assert_true(lab->there >= 0 && lab->here >= 0);
        assert_int_equal(
                namespace_run("ip link add d0 up type veth peer name p0 netns /proc/%d/fd/%d",
                              (int)getpid(), lab->there),
                0);
        lab->gate = (struct netlink_gate){ .name = "gate", .ports = { PORT }, .n_ports = 1 };
        for (const struct family *f = families; f < families + 2; f++) {
                add_to_link("d0", f->server);
                add_to_link("d0", f->second);
                add_to_link("d0", f->vip);
                add_address(&lab->gate.vips, f->vip);
                add_address(&lab->gate.peers, f->member);
        }
        assert_int_equal(namespace_return(lab->there), 0);
        assert_int_equal(namespace_run("ip link set p0 up"), 0);
        for (const struct family *f = families; f < families + 2; f++) {
                add_to_link("p0", f->client);
                add_to_link("p0", f->member);
        }
        assert_int_equal(namespace_return(lab->here), 0);
        lab->listener = listen_on(lab, PORT);
        lab->other_listener = listen_on(lab, OTHER_PORT);
        return netlink_filter_new(&lab->filter);
}

static int teardown(void **state)
{
        struct lab *lab = *state;

        for (size_t i = 0; i < lab->n_sockets; i++)
                (void)close(lab->sockets[i]);
        netlink_filter_free(lab->filter);
        (void)close(lab->here);
        (void)close(lab->there);
        free(lab);
        return 0;
}

static void rules_are_as_documented_and_can_be_saved_and_loaded(void **state)
{
        static const char expected[] =
                "table inet gate {\n"
                "comment \"managed by failoverd; to remove it, run failoverd --remove-gates\"\n"
                "set open {\ntype nf_proto\nflags timeout\n}\n"
                "set ports {\ntype inet_service\nelements = { 5432 }\n}\n"
                "chain input {\n"
                "type filter hook input priority raw; policy accept;\n"
                "meta nfproto @open accept\n"
                "meta nfproto @open accept\n"
                "ip daddr 10.1.0.100 drop\n"
                "ip6 daddr fd00::100 drop\n"
                "ip saddr 10.1.0.12 accept\n"
                "ip6 saddr fd00::12 accept\n"
                "tcp dport @ports reject with tcp reset\n"
                "}\n"
                "chain output {\n"
                "type filter hook output priority raw; policy accept;\n"
                "meta nfproto @open accept\n"
                "meta nfproto @open accept\n"
                "tcp flags & rst == rst accept\n"
                "ip saddr 10.1.0.100 drop\n"
                "ip6 saddr fd00::100 drop\n"
                "icmpv6 type nd-neighbor-advert icmpv6 taddr fd00::100 drop\n"
                "ip daddr 10.1.0.12 accept\n"
                "ip6 daddr fd00::12 accept\n"
                "tcp sport @ports drop\n"
                "}\n}\n"
                "table arp gate {\n"
                "comment \"managed by failoverd; to remove it, run failoverd --remove-gates\"\n"
                "set open {\ntype ether_type\nflags timeout\n}\n"
                "chain output {\n"
                "type filter hook output priority filter; policy accept;\n"
                "arp ptype @open accept\n"
                "arp ptype @open accept\n"
                "arp saddr ip 10.1.0.100 drop\n"
                "}\n}\n";
        static const char reload[] = "(echo flush ruleset; nft list ruleset) | nft -f -";
        struct lab *lab = *state;

        need_nft();
        set_gate(lab, LONG);
        assert_int_equal(namespace_run(reload), 0);
        assert_int_equal(netlink_gate_renew(lab->filter, &lab->gate, 0), 0);
        assert_ruleset(expected);
        set_gate(lab, 0);
        assert_ruleset(expected);
        assert_int_equal(netlink_gate_remove(lab->filter, "gate"), 0);
        assert_int_equal(netlink_gate_remove(lab->filter, "gate"), 0);
        assert_ruleset("");
}

static void probe_succeeds_and_leaves_nothing(void **state)
{
        struct lab *lab = *state;

        need_nft();
        assert_int_equal(netlink_filter_probe(lab->filter), 0);
        assert_ruleset("");
}

static void largest_gate_fits(void **state)
{
        struct lab *lab = *state;
        struct netlink_gate *g = &lab->gate;
        struct address a = { .family = AF_INET6 };

        g->keeps_connections = true;
        memset(g->name, 'g', sizeof(g->name) - 1);
        for (uint16_t port = 1; netlink_gate_add_port(g, port); port++)
                ;
        for (a.v6.s6_addr[0] = 1; gate_addresses_add(&g->local, &a); a.v6.s6_addr[0]++) {
                (void)gate_addresses_add(&g->peers, &a);
                (void)gate_addresses_add(&g->vips, &a);
        }
        set_gate(lab, LONG);
}

static void renewals_disturb_no_client(void **state)
{
        struct lab *lab = *state;

        set_gate(lab, LONG);
        for (const struct family *f = families; f < families + 2; f++) {
                struct connection direct = connect_to(lab, f->client, f->server, PORT);
                struct connection by_vip = connect_to(lab, f->client, f->vip, PORT);

                for (unsigned i = 0; i < 50; i++) {
                        assert_int_equal(netlink_gate_renew(lab->filter, &lab->gate, LONG), 0);
                        assert_works(direct);
                        assert_works(by_vip);
                }
                set_gate(lab, LONG);
                assert_works(direct);
        }
}

/* If a renewal had no effect, as adding the element again has on Linux 6.1, it would stay open. */
static void kernel_closes_the_gate_and_no_renewal_opens_it(void **state)
{
        struct lab *lab = *state;

        need_nft();
        set_gate(lab, LONG);
        assert_int_equal(netlink_gate_renew(lab->filter, &lab->gate, SHORT), 0);
        assert_true(deadline_wait(has_no_open_element, NULL, WAIT_MSEC));
        assert_int_equal(netlink_gate_renew(lab->filter, &lab->gate, LONG), -ENOENT);
        for (const struct family *f = families; f < families + 2; f++)
                assert_true(is_refused(lab, f->client, f->server));
        set_gate(lab, LONG);
        for (const struct family *f = families; f < families + 2; f++)
                assert_works(connect_to(lab, f->client, f->server, PORT));
}

static void less_than_a_tick_is_not_forever(void **state)
{
        static const usec_t lengths[] = { 0, 999, USEC_PER_MSEC, GATE_OPEN_MIN - 1, GATE_OPEN_MIN };
        struct lab *lab = *state;

        need_nft();
        for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
                set_gate(lab, lengths[i]);
                assert_true(deadline_wait(has_no_open_element, NULL, WAIT_MSEC));
                assert_true(is_refused(lab, families->client, families->server));
        }
}

static void members_and_other_ports_pass_a_closed_gate(void **state)
{
        struct lab *lab = *state;

        set_gate(lab, 0);
        for (const struct family *f = families; f < families + 2; f++) {
                struct connection member = connect_to(lab, f->member, f->server, PORT);
                struct connection other = connect_to(lab, f->client, f->server, OTHER_PORT);

                assert_int_equal(netlink_gate_reset_clients(lab->filter, &lab->gate), 0);
                assert_works(member);
                assert_works(other);
        }
}

static void server_on_the_same_port_of_another_address_is_left_alone(void **state)
{
        struct lab *lab = *state;

        for (const struct family *f = families; f < families + 2; f++)
                add_address(&lab->gate.local, f->server);
        set_gate(lab, 0);
        for (const struct family *f = families; f < families + 2; f++) {
                struct connection neighbor = connect_to(lab, f->client, f->second, PORT);

                assert_true(is_refused(lab, f->client, f->server));
                assert_int_equal(netlink_gate_reset_clients(lab->filter, &lab->gate), 0);
                assert_works(neighbor);
        }
}

static void answer_that_was_held_back_never_arrives(void **state)
{
        struct lab *lab = *state;

        for (const struct family *f = families; f < families + 2; f++) {
                struct connection c[3];

                set_gate(lab, LONG);
                c[0] = connect_to(lab, f->client, f->server, PORT);
                c[1] = connect_to(lab, f->client, f->vip, PORT);
                c[2] = connect_to(lab, f->member, f->vip, PORT);
                assert_int_equal(netlink_gate_renew(lab->filter, &lab->gate, 0), 0);
                for (size_t i = 0; i < 3; i++)
                        send_byte(c[i].server);
                assert_int_equal(dup2(lab->listener, c[0].server), c[0].server); /* closes it */
                let_packets_arrive(lab, f);
                for (size_t i = 0; i < 3; i++)
                        assert_false(is_ready(c[i].client, POLLIN, 0));
                assert_int_equal(netlink_gate_reset_clients(lab->filter, &lab->gate), 0);
                assert_int_equal(netlink_gate_remove(lab->filter, "gate"), 0);
                for (size_t i = 0; i < 3; i++)
                        assert_int_equal(receive_error(c[i].client), ECONNRESET);
        }
}

static void suspension_refuses_new_clients_and_lets_the_others_wait(void **state)
{
        struct lab *lab = *state;

        for (const struct family *f = families; f < families + 2; f++) {
                const char *const addresses[] = { f->server, f->vip };

                for (size_t i = 0; i < 2; i++) {
                        struct connection c;

                        set_gate(lab, LONG);
                        c = connect_to(lab, f->client, addresses[i], PORT);
                        lab->gate.keeps_connections = true;
                        set_gate(lab, 0);
                        send_byte(c.client);
                        send_byte(c.server);
                        assert_true(is_refused(lab, f->client, addresses[i]));
                        assert_false(is_ready(c.client, POLLIN, 0));
                        assert_false(is_ready(c.server, POLLIN, 0));
                        lab->gate.keeps_connections = false;
                        set_gate(lab, LONG);
                        assert_int_equal(receive_error(c.client), 0);
                        assert_int_equal(receive_error(c.server), 0);
                }
        }
}

static bool is_resolved(struct lab *lab, const char *address)
{
        int status;

        assert_int_equal(namespace_return(lab->there), 0);
        status = namespace_run("ip neigh show to %s | grep -q lladdr", address);
        assert_int_equal(namespace_return(lab->here), 0);
        return status == 0;
}

/* A lookup whose last request was dropped would fail the next connection when it times out. */
static void forget_neighbor(struct lab *lab, const char *address)
{
        assert_int_equal(namespace_return(lab->there), 0);
        assert_int_equal(namespace_run("ip neigh flush to %s", address), 0);
        assert_int_equal(namespace_return(lab->here), 0);
}

static void closed_gate_does_not_answer_for_a_virtual_ip(void **state)
{
        struct lab *lab = *state;

        for (const struct family *f = families; f < families + 2; f++) {
                int fd;

                set_gate(lab, 0);
                let_packets_arrive(lab, f);
                fd = begin_connect(lab, f->member, endpoint_of(f->vip, OTHER_PORT));
                let_packets_arrive(lab, f);
                assert_false(is_resolved(lab, f->vip));
                assert_true(is_resolved(lab, f->server));
                set_gate(lab, LONG);
                (void)shutdown(fd, SHUT_RDWR);
                forget_neighbor(lab, f->vip);
                assert_int_equal(
                        connect_error(begin_connect(lab, f->client, endpoint_of(f->vip, PORT))), 0);
                assert_true(is_resolved(lab, f->vip));
        }
}

static void sweep_resets_clients_only_behind_a_closed_gate(void **state)
{
        struct lab *lab = *state;
        struct connection c = connect_to(lab, families->client, families->server, PORT);

        set_gate(lab, LONG);
        assert_int_equal(netlink_gates_sweep(lab->filter, is_ours, NULL), 1);
        assert_works(c);

        set_gate(lab, 0);
        send_byte(c.server);
        lab->gate = (struct netlink_gate){ .name = "gate2" };
        set_gate(lab, 0);
        lab->gate = (struct netlink_gate){ .name = "foreign" };
        set_gate(lab, LONG);
        assert_int_equal(netlink_gates_sweep(lab->filter, is_ours, NULL), 2);
        assert_int_equal(receive_error(c.client), ECONNRESET);
        assert_works(connect_to(lab, families->client, families->vip, PORT));
        assert_int_equal(netlink_gate_renew(lab->filter, &lab->gate, LONG), 0);
}

/* Acts as an executor that restores "gate1" before the sweep has come to "gate2". */
static bool restores_the_first(const char *name, void *userdata)
{
        static const struct netlink_gate first = { .name = "gate1" };
        struct netlink_filter **executor = userdata;

        if (*executor && strcmp(name, "gate2") == 0) {
                assert_int_equal(netlink_gate_set(*executor, &first, LONG), 0);
                netlink_filter_free(TAKE_PTR(*executor));
        }
        return is_ours(name, NULL);
}

static void sweep_counts_a_restored_gate_once(void **state)
{
        struct lab *lab = *state;
        struct netlink_filter *executor;

        lab->gate = (struct netlink_gate){ .name = "gate1" };
        set_gate(lab, LONG);
        lab->gate = (struct netlink_gate){ .name = "gate2" };
        set_gate(lab, LONG);
        assert_int_equal(netlink_filter_new(&executor), 0);
        assert_int_equal(netlink_gates_sweep(lab->filter, restores_the_first, &executor), 2);
        assert_null(executor);
        assert_int_equal(netlink_gates_sweep(lab->filter, is_ours, NULL), 1);
}

static void only_changes_by_others_to_our_tables_count(void **state)
{
        static const char *const changes[] = {
                "flush ruleset",
                "flush table inet gate",
                "flush chain arp gate output",
                "delete element inet gate ports { 5432 }",
                "add table inet gate { flags dormant; }",
        };
        struct lab *lab = *state;
        int fd = netlink_filter_watch(lab->filter);

        need_nft();
        assert_true(fd >= 0);
        for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
                set_gate(lab, LONG);
                assert_int_equal(netlink_gate_renew(lab->filter, &lab->gate, LONG), 0);
                assert_false(is_ready(fd, POLLIN, 0));
                assert_int_equal(namespace_run("nft add table inet firewall%zu", i), 0);
                assert_false(netlink_filter_has_changed(lab->filter, is_ours, NULL));
                assert_int_equal(namespace_run("nft '%s'", changes[i]), 0);
                assert_true(netlink_filter_has_changed(lab->filter, is_ours, NULL));
        }
        set_gate(lab, 0);
        assert_true(is_refused(lab, families->client, families->server));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(rules_are_as_documented_and_can_be_saved_and_loaded),
                TEST(probe_succeeds_and_leaves_nothing),
                TEST(largest_gate_fits),
                TEST(renewals_disturb_no_client),
                TEST(kernel_closes_the_gate_and_no_renewal_opens_it),
                TEST(less_than_a_tick_is_not_forever),
                TEST(members_and_other_ports_pass_a_closed_gate),
                TEST(server_on_the_same_port_of_another_address_is_left_alone),
                TEST(answer_that_was_held_back_never_arrives),
                TEST(suspension_refuses_new_clients_and_lets_the_others_wait),
                TEST(closed_gate_does_not_answer_for_a_virtual_ip),
                TEST(sweep_resets_clients_only_behind_a_closed_gate),
                TEST(sweep_counts_a_restored_gate_once),
                TEST(only_changes_by_others_to_our_tables_count),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
