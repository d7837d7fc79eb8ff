/* The descriptors of a process name sockets by inode, and so does sock_diag(7). */
#include "system/listeners.h"

#include <dirent.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "system/io.h"

enum {
        DESCRIPTORS_MAX = 2048, /* servers open their listeners early */
        PART_SIZE = 8192, /* netlink(7): enough for a part of a dump */
};

struct search {
        pid_t pid;
        unsigned long inodes[DESCRIPTORS_MAX];
        size_t n_inodes;
        struct endpoint *found;
        size_t n, max;
};

static void read_inodes(struct search *s)
{
        static const char prefix[] = "socket:[";
        const struct dirent *entry;
        char text[64];
        DIR *dir;

        (void)snprintf(text, sizeof(text), "/proc/%d/fd", (int)s->pid); /* fits */
        dir = opendir(text);
        if (!dir)
                return;
        for (size_t i = 0; i < DESCRIPTORS_MAX && (entry = readdir(dir)); i++) {
                ssize_t n = readlinkat(dirfd(dir), entry->d_name, text, sizeof(text) - 1);

                text[n > 0 ? n : 0] = '\0';
                if (strncmp(text, prefix, strlen(prefix)) == 0)
                        s->inodes[s->n_inodes++] = strtoul(text + strlen(prefix), NULL, 10);
        }
        (void)closedir(dir); /* only read from */
}

static bool has_inode(const struct search *s, unsigned long inode)
{
        for (size_t i = 0; i < s->n_inodes; i++)
                if (s->inodes[i] == inode)
                        return true;
        return false;
}

static void add_endpoint(struct search *s, const struct inet_diag_msg *m)
{
        struct endpoint *e = &s->found[s->n++];

        memset(e, 0, sizeof(*e));
        e->address.family = m->idiag_family;
        memcpy(&e->address.v6, m->id.idiag_src, address_size(&e->address));
        e->port = ntohs(m->id.idiag_sport);
        if (m->idiag_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&e->address.v6)) {
                e->address.family = AF_INET;
                e->address.v4.s_addr = e->address.v6.s6_addr32[3];
        }
}

/* Returns whether the list goes on. The kernel has the next part ready when recv() returns. */
static bool read_part(struct search *s, int netlink)
{
        struct nlmsghdr part[PART_SIZE / sizeof(struct nlmsghdr)];
        ssize_t left = recv(netlink, part, sizeof(part), 0);

        if (left <= 0)
                return false;
        for (struct nlmsghdr *h = part; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left)) {
                const struct inet_diag_msg *m = NLMSG_DATA(h);

                if (h->nlmsg_type != SOCK_DIAG_BY_FAMILY)
                        return false;
                if (s->n < s->max && has_inode(s, m->idiag_inode))
                        add_endpoint(s, m);
        }
        return true;
}

/* Reading /proc/net/tcp would walk the table of all connections, which takes milliseconds. */
static void read_listeners(struct search *s, uint8_t family)
{
        const struct {
                struct nlmsghdr head;
                struct inet_diag_req_v2 body;
        } question = {
                { .nlmsg_len = sizeof(question),
                  .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                  .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
                { .sdiag_family = family,
                  .sdiag_protocol = IPPROTO_TCP,
                  .idiag_states = 1U << TCP_LISTEN },
        };
        _cleanup_(closep) int netlink = socket(
                AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);

        if (netlink < 0 || send(netlink, &question, sizeof(question), 0) < 0)
                return;
        while (read_part(s, netlink))
                ;
}

size_t listeners_of(pid_t pid, struct endpoint *ret, size_t max)
{
        struct search s = { .pid = pid, .found = ret, .max = max };

        read_inodes(&s);
        read_listeners(&s, AF_INET);
        read_listeners(&s, AF_INET6);
        return s.n;
}
