/* The kernel names the owner of a socket to whoever knows both of its ends: sock_diag(7). */
#include "daemon/access/peer.h"

#include <errno.h>
#include <netinet/tcp.h>

#include "daemon/base/sockaddr.h"
#include "system/tcp-diag.h"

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
        int r = get_ends(fd, &peer, &own);

        if (r < 0)
                return r;
        r = tcp_diag_find(&peer, &own, &found);
        /* After a reset, the same two ends may be those of somebody else's connection. */
        if (r < 0 || !is_held(&found) || get_ends(fd, &peer, &own) < 0)
                return -ENOENT;
        *ret = found.idiag_uid;
        return 0;
}
