/* The kernel names the owner of a socket to whoever knows both of its ends: sock_diag(7). */
#include "daemon/access/peer.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include "daemon/base/sockaddr.h"

static int get_ends(int fd, struct endpoint *ret_peer, struct endpoint *ret_own)
{
        struct sockaddr_storage peer, own;
        socklen_t n_peer = sizeof(peer), n_own = sizeof(own);

        if (getpeername(fd, (struct sockaddr *)&peer, &n_peer) < 0 ||
            getsockname(fd, (struct sockaddr *)&own, &n_own) < 0)
                return -ENOTCONN;
        *ret_peer = sockaddr_get(&peer);
        *ret_own = sockaddr_get(&own);
        return 0;
}

/* The kernel has answered when send() returns. */
static int describe(int netlink, const struct endpoint *from, const struct endpoint *to,
                    struct inet_diag_msg *ret)
{
        struct {
                struct nlmsghdr head;
                struct inet_diag_req_v2 body;
        } question = {
                { .nlmsg_len = sizeof(question),
                  .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                  .nlmsg_flags = NLM_F_REQUEST },
                { .sdiag_family = (uint8_t)from->address.family,
                  .sdiag_protocol = IPPROTO_TCP,
                  .id = { .idiag_sport = htons(from->port),
                          .idiag_dport = htons(to->port),
                          .idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE } } },
        };
        struct {
                struct nlmsghdr head;
                struct inet_diag_msg body;
        } answer;

        memcpy(question.body.id.idiag_src, &from->address.v6, address_size(&from->address));
        memcpy(question.body.id.idiag_dst, &to->address.v6, address_size(&to->address));
        if (send(netlink, &question, sizeof(question), 0) < 0 ||
            recv(netlink, &answer, sizeof(answer), 0) != sizeof(answer) ||
            answer.head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
                return -ENOENT;
        *ret = answer.body;
        return 0;
}

/* A closed socket is shown as root's, and where there is none, a listener on its port may be found. */
static bool is_held(const struct inet_diag_msg *m)
{
        return m->idiag_inode != 0 &&
               (m->idiag_state == TCP_ESTABLISHED || m->idiag_state == TCP_FIN_WAIT1 ||
                m->idiag_state == TCP_FIN_WAIT2);
}

int peer_uid(int fd, uid_t *ret)
{
        struct inet_diag_msg found;
        struct endpoint peer, own;
        int netlink, r = get_ends(fd, &peer, &own);

        if (r < 0)
                return r;
        netlink = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
        if (netlink < 0)
                return -errno;
        r = describe(netlink, &peer, &own, &found);
        (void)close(netlink); /* nothing waits to be written */
        /* After a reset, the same two ends may be those of somebody else's connection. */
        if (r < 0 || !is_held(&found) || get_ends(fd, &peer, &own) < 0)
                return -ENOENT;
        *ret = found.idiag_uid;
        return 0;
}
