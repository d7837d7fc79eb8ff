/*
 * Linux 5.14 for processes that are started with this library preloaded: it has that number, and
 * shows no tag on any address. With $SHIM_KERNEL_OLDER, it also lacks close_range().
 */
#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

enum { ADDRESS_TAG = 11 }; /* IFA_PROTO */

int uname(struct utsname *name)
{
        int r = (int)syscall(SYS_uname, name);

        (void)snprintf(name->release, sizeof(name->release), "5.14.0");
        return r;
}

int close_range(unsigned first, unsigned last, int flags)
{
        if (!getenv("SHIM_KERNEL_OLDER"))
                return (int)syscall(SYS_close_range, first, last, flags);
        errno = ENOSYS;
        return -1;
}

static int option_of(int fd, int name)
{
        int value;

        return getsockopt(fd, SOL_SOCKET, name, &value, &(socklen_t){ sizeof(value) }) < 0 ? -1
                                                                                           : value;
}

static void hide_tag(struct nlmsghdr *h)
{
        long left = (long)IFA_PAYLOAD(h);

        for (struct rtattr *a = IFA_RTA(NLMSG_DATA(h)); RTA_OK(a, left); a = RTA_NEXT(a, left))
                if (a->rta_type == ADDRESS_TAG)
                        a->rta_type = IFA_UNSPEC;
}

ssize_t recvmsg(int fd, struct msghdr *message, int flags)
{
        ssize_t n = syscall(SYS_recvmsg, fd, message, flags), left = n;

        if (n <= 0 || (size_t)n > message->msg_iov[0].iov_len ||
            option_of(fd, SO_DOMAIN) != AF_NETLINK || option_of(fd, SO_PROTOCOL) != NETLINK_ROUTE)
                return n;
        for (struct nlmsghdr *h = message->msg_iov[0].iov_base; NLMSG_OK(h, left);
             h = NLMSG_NEXT(h, left))
                if (h->nlmsg_type == RTM_NEWADDR || h->nlmsg_type == RTM_DELADDR)
                        hide_tag(h);
        return n;
}
