/*
 * Faults of the gate, for a process that has this library preloaded. While $SHIM_GATE/refuses exists, no
 * gate can be opened. If $SHIM_GATE/stops exists, the process removes it and stops before it resets a client.
 */
#include <errno.h>
#include <limits.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static const char *path_of(const char *name, char ret[static PATH_MAX])
{
        const char *folder = getenv("SHIM_GATE");

        (void)snprintf(ret, PATH_MAX, "%s/%s", folder ? folder : "/nonexistent", name); /* fits */
        return ret;
}

static int option_of(int fd, int name)
{
        int value;

        if (getsockopt(fd, SOL_SOCKET, name, &value, &(socklen_t){ sizeof(value) }) < 0)
                return -1;
        return value;
}

static bool has_message(int type, const struct nlmsghdr *h, size_t n)
{
        for (long left = (long)n; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left))
                if (h->nlmsg_type == type)
                        return true;
        return false;
}

ssize_t sendto(int fd, const void *bytes, size_t n, int flags, __CONST_SOCKADDR_ARG to,
               socklen_t n_to)
{
        int protocol = option_of(fd, SO_DOMAIN) == AF_NETLINK ? option_of(fd, SO_PROTOCOL) : -1;
        char path[PATH_MAX];

        if (protocol == NETLINK_NETFILTER &&
            has_message(NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWSETELEM, bytes, n) &&
            access(path_of("refuses", path), F_OK) == 0) {
                errno = ENOMEM;
                return -1;
        }
        if (protocol == NETLINK_SOCK_DIAG && has_message(SOCK_DESTROY, bytes, n) &&
            unlink(path_of("stops", path)) == 0)
                (void)raise(SIGSTOP); /* the test waits for it */
        return syscall(SYS_sendto, fd, bytes, n, flags, to.__sockaddr__, n_to);
}
