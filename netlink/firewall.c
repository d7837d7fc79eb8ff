/* Finding this host's firewall, and adding entries to its connection tracking by ctnetlink. */
#include "netlink/firewall.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <string.h>
#include <unistd.h>

#include "netlink/filter.h"

#define OUR_TABLES "failoverd-"

enum { ADMISSION_SEC = 10 }; /* as the kernel's default for a closed connection */

static int note_foreign_table(const struct nlmsghdr *header, void *userdata)
{
        const char *name = nft_table_of(header);

        *(bool *)userdata |= name && strncmp(name, OUR_TABLES, strlen(OUR_TABLES)) != 0;
        return 0;
}

static bool lists_tables(const char *path)
{
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        bool is_empty;
        char byte;

        if (fd < 0)
                return errno != ENOENT;
        is_empty = read(fd, &byte, 1) == 0;
        (void)close(fd); /* only read from */
        return !is_empty;
}

bool netlink_has_firewall(struct netlink_filter *f)
{
        bool has_table = false;

        if (f && nft_list_tables(f->tables, note_foreign_table, &has_table) < 0)
                return true;
        return has_table || lists_tables("/proc/net/ip_tables_names") ||
               lists_tables("/proc/net/ip6_tables_names");
}

struct flow {
        const struct endpoint *from, *to;
};

static void put_tuple(struct netlink_message *m, uint16_t type, struct flow flow)
{
        bool is_v4 = flow.from->address.family == AF_INET;
        size_t size = address_size(&flow.from->address);
        struct nlattr *tuple = netlink_message_nest(m, type), *part;

        part = netlink_message_nest(m, CTA_TUPLE_IP);
        netlink_message_put(m, is_v4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC, &flow.from->address.v6, size);
        netlink_message_put(m, is_v4 ? CTA_IP_V4_DST : CTA_IP_V6_DST, &flow.to->address.v6, size);
        netlink_message_nest_end(m, part);

        part = netlink_message_nest(m, CTA_TUPLE_PROTO);
        netlink_message_put_u8(m, CTA_PROTO_NUM, IPPROTO_TCP);
        netlink_message_put(m, CTA_PROTO_SRC_PORT, &(uint16_t){ htons(flow.from->port) }, 2);
        netlink_message_put(m, CTA_PROTO_DST_PORT, &(uint16_t){ htons(flow.to->port) }, 2);
        netlink_message_nest_end(m, part);
        netlink_message_nest_end(m, tuple);
}

/*
 * BE_LIBERAL, because nobody knows the sequence numbers. With CLOSE_INIT, a SYN deletes the entry
 * instead of passing as a part of it (nf_conntrack_tcp_packet() in Linux).
 */
static void put_closed_state(struct netlink_message *m)
{
        const uint8_t bits = IP_CT_TCP_FLAG_BE_LIBERAL | IP_CT_TCP_FLAG_CLOSE_INIT;
        const struct nf_ct_tcp_flags flags = { .flags = bits, .mask = bits };
        struct nlattr *info = netlink_message_nest(m, CTA_PROTOINFO);
        struct nlattr *tcp = netlink_message_nest(m, CTA_PROTOINFO_TCP);

        netlink_message_put_u8(m, CTA_PROTOINFO_TCP_STATE, TCP_CONNTRACK_CLOSE);
        netlink_message_put(m, CTA_PROTOINFO_TCP_FLAGS_ORIGINAL, &flags, sizeof(flags));
        netlink_message_put(m, CTA_PROTOINFO_TCP_FLAGS_REPLY, &flags, sizeof(flags));
        netlink_message_nest_end(m, tcp);
        netlink_message_nest_end(m, info);
}

int netlink_admit_tickle(struct netlink_filter *f, const struct tickle *t)
{
        struct netlink_message m;
        int r;

        /* The request would load the kernel's module. */
        if (access("/proc/sys/net/netfilter/nf_conntrack_count", F_OK) < 0)
                return 0;
        netlink_message_init(&m, NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_NEW,
                             NLM_F_CREATE | NLM_F_EXCL);
        *(struct nfgenmsg *)netlink_message_put_body(&m, sizeof(struct nfgenmsg)) =
                (struct nfgenmsg){ .nfgen_family = (uint8_t)t->from.address.family };
        put_tuple(&m, CTA_TUPLE_ORIG, (struct flow){ .from = &t->to, .to = &t->from });
        put_tuple(&m, CTA_TUPLE_REPLY, (struct flow){ .from = &t->from, .to = &t->to });
        netlink_message_put_u32(&m, CTA_TIMEOUT, htonl(ADMISSION_SEC));
        put_closed_state(&m);
        r = netlink_request(f->tables, &m, NULL, NULL);
        return r == -EEXIST ? 0 : r;
}
