/* Opening the sockets for gates, and hearing what others do to the ruleset. */
#include "netlink/filter.h"

#include <errno.h>
#include <linux/filter.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "election/base/memory.h"
#include "election/base/try.h"
#include "netlink/netlink.h"

enum {
        CHANGES_BUFFER = 4 * 1024 * 1024, /* bytes; enough for a reload of a large firewall */
        CHANGES_PER_READ = 64, /* datagrams */
};

int netlink_filter_new(struct netlink_filter **ret)
{
        _cleanup_(netlink_filter_freep) struct netlink_filter *f = must_alloc(1, sizeof(*f));

        TRY(netlink_open(NETLINK_NETFILTER, &f->tables));
        TRY(netlink_open(NETLINK_SOCK_DIAG, &f->sockets));
        *ret = TAKE_PTR(f);
        return 0;
}

void netlink_filter_free(struct netlink_filter *f)
{
        if (!f)
                return;
        if (f->changes)
                (void)mnl_socket_close(f->changes); /* only read from */
        netlink_free(f->sockets);
        netlink_free(f->tables);
        free(f);
}

/* The events of one datagram come from one transaction, and name the socket that has sent it. */
static int ignore_own_changes(const struct netlink_filter *f, int fd)
{
        struct sock_filter code[] = {
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_pid)),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htonl(mnl_socket_get_portid(f->tables->socket)),
                         0, 1),
                BPF_STMT(BPF_RET | BPF_K, 0),
                BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
        };
        const struct sock_fprog program = { sizeof(code) / sizeof(code[0]), code };

        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) < 0 ? -errno
                                                                                           : 0;
}

int netlink_filter_watch(struct netlink_filter *f)
{
        int size = CHANGES_BUFFER, fd;

        f->changes = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (!f->changes)
                return -errno;
        fd = mnl_socket_get_fd(f->changes);
        /* Without it, events are lost sooner, which counts as a change. */
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof(size));
        TRY(ignore_own_changes(f, fd));
        if (mnl_socket_bind(f->changes, 1U << (NFNLGRP_NFTABLES - 1), MNL_SOCKET_AUTOPID) < 0)
                return -errno;
        return fd;
}

bool netlink_filter_has_changed(struct netlink_filter *f, netlink_name_fn *matches, void *userdata)
{
        uint8_t *bytes = f->tables->reply;
        bool has_changed = false;

        for (unsigned i = 0; i < CHANGES_PER_READ; i++) {
                const struct nlmsghdr *header = (const struct nlmsghdr *)bytes;
                int n = netlink_receive(f->changes, bytes, REPLY_SIZE);

                if (n == -EAGAIN)
                        break;
                has_changed |= n < 0;
                for (; mnl_nlmsg_ok(header, n); header = mnl_nlmsg_next(header, &n)) {
                        const char *table = nft_table_of(header);

                        has_changed |= table && matches(table, userdata);
                }
        }
        return has_changed;
}
