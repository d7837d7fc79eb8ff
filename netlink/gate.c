/* The rules of a gate, and its life in the kernel. The unit test shows them as nft(8) prints them. */
#include "netlink/gate.h"

#include <errno.h>
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>

#include "election/base/try.h"
#include "netlink/filter.h"
#include "netlink/match.h"

#define COMMENT "managed by failoverd; to remove it, run failoverd --remove-gates"

enum {
        PRIORITY_RAW = -300, /* before connection tracking and the usual firewalls */
        HOOK_ARP_OUT = 1, /* NF_ARP_OUT, whose header clashes with the C library's */
        TCP_FLAGS_OFFSET = 13,
        SWEEP_MAX = 1024, /* gates that one sweep removes */
};

/* The keys of "open" mean nothing. They are chosen so that every packet has one of them. */
static const struct nft_set open_inet = { "open", .type = 2, .key_size = 1, .has_timeouts = true };
static const struct nft_set open_arp = { "open", .type = 10, .key_size = 2, .has_timeouts = true };
static const struct nft_set ports = { "ports", .type = 13, .key_size = 2 };

static const struct nft_chain input = { "input", NF_INET_LOCAL_IN, PRIORITY_RAW };
static const struct nft_chain output = { "output", NF_INET_LOCAL_OUT, PRIORITY_RAW };
static const struct nft_chain output_arp = { "output", HOOK_ARP_OUT, 0 };

/* The lists. */

bool netlink_gate_add_port(struct netlink_gate *g, uint16_t port)
{
        for (size_t i = 0; i < g->n_ports; i++)
                if (g->ports[i] == port)
                        return true;
        if (g->n_ports == GATE_PORTS_MAX)
                return false;
        g->ports[g->n_ports++] = port;
        return true;
}

bool gate_addresses_have(const struct gate_addresses *a, const struct address *address)
{
        for (size_t i = 0; i < a->n; i++)
                if (address_equal(&a->list[i], address))
                        return true;
        return false;
}

bool gate_addresses_add(struct gate_addresses *a, const struct address *address)
{
        if (gate_addresses_have(a, address))
                return true;
        if (a->n == GATE_ADDRESSES_MAX)
                return false;
        a->list[a->n++] = *address;
        return true;
}

static bool addresses_equal(const struct gate_addresses *a, const struct gate_addresses *b)
{
        for (size_t i = 0; i < a->n; i++)
                if (!gate_addresses_have(b, &a->list[i]))
                        return false;
        return a->n == b->n;
}

bool netlink_gate_equal(const struct netlink_gate *a, const struct netlink_gate *b)
{
        return strcmp(a->name, b->name) == 0 && a->n_ports == b->n_ports &&
               a->keeps_connections == b->keeps_connections && a->stops_vips == b->stops_vips &&
               memcmp(a->ports, b->ports, a->n_ports * sizeof(a->ports[0])) == 0 &&
               addresses_equal(&a->local, &b->local) && addresses_equal(&a->peers, &b->peers) &&
               addresses_equal(&a->vips, &b->vips);
}

static bool needs_arp(const struct netlink_gate *g)
{
        for (size_t i = 0; i < g->vips.n; i++)
                if (g->vips.list[i].family == AF_INET)
                        return true;
        return false;
}

/* The rules. */

/*
 * Twice, because a lookup can miss both the old and the new element if a renewal is committed at
 * that very moment. The second lookup then finds the new one.
 */
static void accept_while_open(struct nft_batch *b, const struct nft_chain *chain)
{
        bool is_arp = b->family == NFPROTO_ARP;

        for (unsigned i = 0; i < 2; i++) {
                nft_rule(b, chain);
                if (is_arp)
                        nft_load_field(b, network(offsetof(struct arphdr, ar_pro), 2));
                else
                        nft_load_meta(b, NFT_META_NFPROTO);
                nft_test_in_set(b, is_arp ? &open_arp : &open_inet);
                nft_accept(b);
        }
}

/* Without this rule, neither a reject nor a destroyed socket would reach the client. */
static void accept_resets(struct nft_batch *b, const struct nft_chain *chain)
{
        nft_rule(b, chain);
        match_meta(b, NFT_META_L4PROTO, IPPROTO_TCP);
        nft_load_field(b, transport(TCP_FLAGS_OFFSET, 1));
        nft_test_bit(b, TH_RST);
        nft_accept(b);
}

static void drop_advertisements(struct nft_batch *b, const struct address *vip)
{
        const uint8_t type = ND_NEIGHBOR_ADVERT;

        nft_rule(b, &output);
        match_meta(b, NFT_META_L4PROTO, IPPROTO_ICMPV6);
        nft_load_field(b, transport(offsetof(struct icmp6_hdr, icmp6_type), sizeof(type)));
        nft_test_equal(b, &type, sizeof(type));
        nft_load_field(
                b, transport(offsetof(struct nd_neighbor_advert, nd_na_target), sizeof(vip->v6)));
        nft_test_equal(b, &vip->v6, sizeof(vip->v6));
        nft_drop(b);
}

/* @local is NULL for every address. */
static void match_ports(struct nft_batch *b, const struct nft_chain *chain,
                        const struct address *local)
{
        bool is_input = chain == &input;

        nft_rule(b, chain);
        if (local)
                match_address(b, is_input ? DESTINATION : SOURCE, local);
        match_meta(b, NFT_META_L4PROTO, IPPROTO_TCP);
        nft_load_field(b, transport(is_input ? offsetof(struct tcphdr, th_dport)
                                             : offsetof(struct tcphdr, th_sport),
                                    ports.key_size));
        nft_test_in_set(b, &ports);
}

static void refuse_new_connections(struct nft_batch *b, const struct address *local)
{
        match_ports(b, &input, local);
        nft_load_field(b, transport(TCP_FLAGS_OFFSET, 1));
        nft_test_bit(b, TH_SYN);
        nft_reject_with_reset(b);
}

static void stop_ports(struct nft_batch *b, const struct netlink_gate *g,
                       const struct nft_chain *chain, const struct address *local)
{
        if (chain == &input && g->keeps_connections)
                refuse_new_connections(b, local);
        match_ports(b, chain, local);
        if (chain == &input && !g->keeps_connections)
                nft_reject_with_reset(b);
        else
                nft_drop(b);
}

/* The input chain turns clients away. The output chain is the fence: it stops acknowledgments. */
static void put_chain(struct nft_batch *b, const struct netlink_gate *g,
                      const struct nft_chain *chain)
{
        bool is_input = chain == &input;

        nft_add_chain(b, chain);
        if (!g->stops_vips)
                accept_while_open(b, chain);
        if (!is_input || g->stops_vips) /* a client on this machine has the virtual IP as its own */
                accept_resets(b, chain);
        for (size_t i = 0; i < g->vips.n; i++) {
                if (is_input && g->keeps_connections && g->n_ports > 0)
                        refuse_new_connections(b, &g->vips.list[i]);
                nft_rule(b, chain);
                match_address(b, is_input ? DESTINATION : SOURCE, &g->vips.list[i]);
                nft_drop(b);
                if (!is_input && g->vips.list[i].family == AF_INET6)
                        drop_advertisements(b, &g->vips.list[i]);
        }
        if (g->n_ports == 0)
                return;
        if (g->stops_vips)
                accept_while_open(b, chain);
        for (size_t i = 0; i < g->peers.n; i++) {
                nft_rule(b, chain);
                match_address(b, is_input ? SOURCE : DESTINATION, &g->peers.list[i]);
                nft_accept(b);
        }
        for (size_t i = 0; i < g->local.n; i++)
                stop_ports(b, g, chain, &g->local.list[i]);
        if (g->local.n == 0)
                stop_ports(b, g, chain, NULL);
}

static void put_inet_table(struct nft_batch *b, const struct netlink_gate *g)
{
        nft_use_table(b, NFPROTO_INET, g->name);
        nft_add_table(b, COMMENT);
        nft_add_set(b, &open_inet);
        nft_add_set(b, &ports);
        for (size_t i = 0; i < g->n_ports; i++)
                nft_add_element(b, &ports, &(uint16_t){ htons(g->ports[i]) }, 0);
        put_chain(b, g, &input);
        put_chain(b, g, &output);
}

/* Requests are dropped too, because they also teach the neighbors. */
static void put_arp_table(struct nft_batch *b, const struct netlink_gate *g)
{
        nft_use_table(b, NFPROTO_ARP, g->name);
        nft_add_table(b, COMMENT);
        nft_add_set(b, &open_arp);
        nft_add_chain(b, &output_arp);
        if (!g->stops_vips)
                accept_while_open(b, &output_arp);
        for (size_t i = 0; i < g->vips.n; i++) {
                const struct address *vip = &g->vips.list[i];

                if (vip->family != AF_INET)
                        continue;
                nft_rule(b, &output_arp);
                nft_load_field(b, network(offsetof(struct ether_arp, arp_spa), sizeof(vip->v4)));
                nft_test_equal(b, &vip->v4, sizeof(vip->v4));
                nft_drop(b);
        }
}

/* Opening and closing. */

struct opening {
        usec_t length;
        bool is_renewal;
};

/* Adding an element again does not change its timeout before Linux 6.12, so it is deleted first. */
static void put_key(struct nft_batch *b, const struct nft_set *set, const void *key,
                    struct opening o)
{
        if (o.is_renewal)
                nft_delete_element(b, set, key);
        if (o.length >= GATE_OPEN_MIN)
                nft_add_element(b, set, key, o.length / USEC_PER_MSEC);
}

static void put_opening(struct nft_batch *b, const struct netlink_gate *g, struct opening o)
{
        nft_use_table(b, NFPROTO_INET, g->name);
        put_key(b, &open_inet, &(uint8_t){ NFPROTO_IPV4 }, o);
        put_key(b, &open_inet, &(uint8_t){ NFPROTO_IPV6 }, o);
        if (!needs_arp(g))
                return;
        nft_use_table(b, NFPROTO_ARP, g->name);
        put_key(b, &open_arp, &(uint16_t){ htons(ETHERTYPE_IP) }, o);
}

static void put_removal(struct nft_batch *b, const char *name)
{
        nft_use_table(b, NFPROTO_INET, name);
        nft_delete_table(b);
        nft_use_table(b, NFPROTO_ARP, name);
        nft_delete_table(b);
}

static struct nft_batch *begin(struct netlink_filter *f)
{
        nft_begin(&f->batch, f->tables);
        return &f->batch;
}

static void put_gate(struct nft_batch *b, const struct netlink_gate *g, usec_t open_for)
{
        put_removal(b, g->name);
        put_inet_table(b, g);
        if (needs_arp(g))
                put_arp_table(b, g);
        put_opening(b, g, (struct opening){ .length = open_for });
}

int netlink_gate_set(struct netlink_filter *f, const struct netlink_gate *g, usec_t open_for)
{
        put_gate(begin(f), g, open_for);
        return nft_commit(&f->batch);
}

int netlink_gate_renew(struct netlink_filter *f, const struct netlink_gate *g, usec_t open_for)
{
        put_opening(begin(f), g, (struct opening){ .length = open_for, .is_renewal = true });
        return nft_commit(&f->batch);
}

int netlink_gate_remove(struct netlink_filter *f, const char *name)
{
        put_removal(begin(f), name);
        return nft_commit(&f->batch);
}

int netlink_filter_probe(struct netlink_filter *f)
{
        static const struct netlink_gate sample = {
                .name = "failoverd-probe",
                .ports = { 1 },
                .n_ports = 1,
                .vips = { { { .family = AF_INET }, { .family = AF_INET6 } }, 2 },
        };

        put_gate(begin(f), &sample, USEC_PER_SEC);
        TRY(nft_check(&f->batch));
        return netlink_filter_probe_reset(f);
}

/* Gates of which only the name is known. */

struct search {
        netlink_name_fn *matches;
        void *userdata;
        const char *after;
        char *name; /* the first match that sorts after that, or empty */
};

static int take_table(const struct nlmsghdr *header, void *userdata)
{
        const struct nfgenmsg *body = mnl_nlmsg_get_payload(header);
        const char *name = nft_table_of(header);
        struct search *s = userdata;

        if (name && strlen(name) < GATE_NAME_SIZE && strcmp(name, s->after) > 0 &&
            (!s->name[0] || strcmp(name, s->name) < 0) &&
            (body->nfgen_family == NFPROTO_INET || body->nfgen_family == NFPROTO_ARP) &&
            s->matches(name, s->userdata))
                (void)snprintf(s->name, GATE_NAME_SIZE, "%s", name); /* fits */
        return 0;
}

static int find_table(struct netlink_filter *f, struct search *s)
{
        int r = -EAGAIN;

        for (unsigned i = 0; r == -EAGAIN && i < DUMP_TRIES_MAX; i++)
                r = nft_list_tables(f->tables, take_table, s);
        return r;
}

static int reset_if_closed(struct netlink_filter *f, struct netlink_gate *g)
{
        uint8_t key;
        struct nft_keys open = { .set = &open_inet, .list = &key, .n_max = 1 };
        struct nft_keys guarded = { .set = &ports, .list = g->ports, .n_max = GATE_PORTS_MAX };
        int r = nft_list_keys(f->tables, g->name, &open);

        if (r == 0 && open.n == 0)
                r = nft_list_keys(f->tables, g->name, &guarded);
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        for (; g->n_ports < guarded.n; g->n_ports++)
                g->ports[g->n_ports] = ntohs(g->ports[g->n_ports]);
        r = netlink_gate_reset_clients(f, g);
        /* If the kernel cannot do that, the gate is from a saved ruleset and has held nothing back. */
        return r == -EOPNOTSUPP || r == -ENOENT ? 0 : r;
}

/* Goes by name, so that a gate which a running executor restores is not found again. */
int netlink_gates_sweep(struct netlink_filter *f, netlink_name_fn *matches, void *userdata)
{
        char last[GATE_NAME_SIZE] = "";

        for (int n = 0; n < SWEEP_MAX; n++) {
                struct netlink_gate g = { 0 };
                int r = find_table(f, &(struct search){ matches, userdata, last, g.name });

                if (r == 0 && !g.name[0])
                        return n;
                if (r == 0)
                        r = reset_if_closed(f, &g);
                if (r == 0)
                        r = netlink_gate_remove(f, g.name);
                if (r < 0)
                        return r;
                memcpy(last, g.name, sizeof(last));
        }
        return -E2BIG;
}
