/* The kernel has each part of its answer ready when the last call returns, so nothing here waits. */
#include "system/tcp-diag.h"

#include <errno.h>
#include <inttypes.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

enum { PART_SIZE = 8192 }; /* netlink(7): enough for a part of a dump */
enum {
        CLOSED_MAX = 4096
}; /* more than a socket's buffer holds, so a reader ends however busy the machine is */

static int read_answer(int netlink, tcp_diag_visitor *visit, void *userdata)
{
        for (;;) {
                struct nlmsghdr part[PART_SIZE / sizeof(struct nlmsghdr)];
                ssize_t left = recv(netlink, part, sizeof(part), 0);

                if (left < 0)
                        return -errno;
                for (struct nlmsghdr *h = part; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left)) {
                        if (h->nlmsg_type == NLMSG_DONE || h->nlmsg_type == NLMSG_ERROR)
                                return *(const int *)NLMSG_DATA(h); /* 0 or a negative errno */
                        visit(NLMSG_DATA(h), userdata);
                        if (!(h->nlmsg_flags & NLM_F_MULTI))
                                return 0;
                }
        }
}

static int send_question(const struct nlmsghdr *question, tcp_diag_visitor *visit, void *userdata)
{
        _cleanup_(closep) int netlink = socket(
                AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);

        if (netlink < 0 || send(netlink, question, question->nlmsg_len, 0) < 0)
                return -errno;
        return read_answer(netlink, visit, userdata);
}

static int ask(const struct inet_diag_req_v2 *request, uint16_t flags, tcp_diag_visitor *visit,
               void *userdata)
{
        const struct {
                struct nlmsghdr head;
                struct inet_diag_req_v2 body;
        } question = {
                { .nlmsg_len = sizeof(question),
                  .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                  .nlmsg_flags = NLM_F_REQUEST | flags },
                *request,
        };

        return send_question(&question.head, visit, userdata);
}

int tcp_diag_list_listeners(uint8_t family, tcp_diag_visitor *visit, void *userdata)
{
        const struct inet_diag_req_v2 request = { .sdiag_family = family,
                                                  .sdiag_protocol = IPPROTO_TCP,
                                                  .idiag_states = 1U << TCP_LISTEN };

        return ask(&request, NLM_F_DUMP, visit, userdata);
}

/* The older form of the question covers both families with one walk through the kernel's table. */
int tcp_diag_list_connections(tcp_diag_visitor *visit, void *userdata)
{
        const struct {
                struct nlmsghdr head;
                struct inet_diag_req body;
        } question = {
                { .nlmsg_len = sizeof(question),
                  .nlmsg_type = TCPDIAG_GETSOCK,
                  .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
                { .idiag_states = 1U << TCP_ESTABLISHED | 1U << TCP_SYN_RECV |
                                  1U << TCP_CLOSE_WAIT | 1U << TCP_FIN_WAIT1 | 1U << TCP_CLOSING |
                                  1U << TCP_LAST_ACK },
        };

        return send_question(&question.head, visit, userdata);
}

int tcp_diag_watch_closed(int *ret_fd)
{
        const struct sockaddr_nl groups = { .nl_family = AF_NETLINK,
                                            .nl_groups = 1U << (SKNLGRP_INET_TCP_DESTROY - 1) |
                                                         1U << (SKNLGRP_INET6_TCP_DESTROY - 1) };
        _cleanup_(closep) int netlink = socket(
                AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);

        if (netlink < 0 || bind(netlink, (const struct sockaddr *)&groups, sizeof(groups)) < 0)
                return -errno;
        *ret_fd = netlink;
        netlink = -1; /* NOLINT(clang-analyzer-deadcode.DeadStores): _cleanup_ reads it */
        return 0;
}

void tcp_diag_read_closed(int fd, tcp_diag_visitor *visit, void *userdata)
{
        for (unsigned i = 0; i < CLOSED_MAX; i++) {
                int r = read_answer(fd, visit, userdata);

                if (r < 0 && r != -ENOBUFS)
                        return;
        }
}

static struct endpoint endpoint_of(uint8_t family, const uint32_t words[static 4], uint16_t port)
{
        struct endpoint e = { .address.family = family, .port = ntohs(port) };

        memcpy(&e.address.v6, words, address_size(&e.address));
        if (family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&e.address.v6))
                e.address = (struct address){ .family = AF_INET, .v4 = { words[3] } };
        return e;
}

struct endpoint tcp_diag_local(const struct inet_diag_msg *found)
{
        return endpoint_of(found->idiag_family, found->id.idiag_src, found->id.idiag_sport);
}

struct endpoint tcp_diag_remote(const struct inet_diag_msg *found)
{
        return endpoint_of(found->idiag_family, found->id.idiag_dst, found->id.idiag_dport);
}

static void copy_socket(const struct inet_diag_msg *found, void *userdata)
{
        *(struct inet_diag_msg *)userdata = *found;
}

int tcp_diag_find(const struct endpoint *local, const struct endpoint *remote,
                  struct inet_diag_msg *ret)
{
        struct inet_diag_req_v2 request = {
                .sdiag_family = (uint8_t)local->address.family,
                .sdiag_protocol = IPPROTO_TCP,
                .id = { .idiag_sport = htons(local->port),
                        .idiag_dport = htons(remote->port),
                        .idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE } },
        };

        memcpy(request.id.idiag_src, &local->address.v6, address_size(&local->address));
        memcpy(request.id.idiag_dst, &remote->address.v6, address_size(&remote->address));
        *ret = (struct inet_diag_msg){ 0 };
        return ask(&request, 0, copy_socket, ret);
}

/* The columns are those of RFC 1213. The line with their names has no numbers, so it does not match. */
int tcp_read_counters(struct tcp_counters *ret)
{
        _cleanup_(freep) char *text = NULL;
        int r = file_read("/proc/self/net/snmp", &text);

        if (r < 0)
                return r;
        for (const char *line = text; line; line = strchr(line + 1, '\n'))
                if (sscanf(line, " Tcp: %*s %*s %*s %*s %" SCNu64 " %" SCNu64 " %*s %*s %" SCNu64,
                           &ret->n_connected, &ret->n_accepted, &ret->n_established) == 3)
                        return 0;
        return -EBADMSG;
}
