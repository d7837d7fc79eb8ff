/*
 * When TLS is turned on or off, or certificates change, a connection gets a successor while it is
 * still in use. The other side never finds us gone, and if it refuses the successor, nothing is lost.
 */
#include <stdio.h>

#include "daemon/peers/internal.h"
#include "system/clock.h"

#define RETRY_INTERVAL (30 * USEC_PER_SEC)

static bool is_outdated(const struct conn *out)
{
        const struct tls *tls = out->p->config.tls;

        if (!tls_is_ready(tls))
                return out->session != NULL;
        return !out->session || out->generation != tls_generation(tls);
}

void succession_try(struct peer *peer)
{
        if (!peer->out || peer->out->state != CONN_OPEN || peer->successor ||
            !is_outdated(peer->out))
                return;
        peer->succession_due = instant_after(clock_now(), RETRY_INTERVAL);
        peer->succession_generation = tls_generation(peer->p->config.tls);
        peer->successor = peer_connect(peer, &peer->out->to, false, peer->succession_problem);
}

bool succession_is_near(const struct peer *peer)
{
        return peer->successor && peer->successor->state == CONN_GREETING;
}

void succession_complete(struct peer *peer)
{
        struct conn *old = peer->out;

        peer->out = TAKE_PTR(peer->successor);
        peer->out->corked = old->corked;
        old->corked = (struct buffer){ 0 };
        conn_free(old);
        bulk_close(&peer->bulk_out); /* it is outdated too */
}

void succession_fail(struct peer *peer, const char *reason)
{
        (void)snprintf(peer->succession_problem, sizeof(peer->succession_problem), "%s", reason);
        conn_free(TAKE_PTR(peer->successor));
}

const char *peers_succession_problem(const struct peers *p, node_id node)
{
        const struct peer *peer = peers_find(p, node);

        return peer ? peer->succession_problem : "";
}

/* A member that was told to use TLS before it has a certificate keeps what it has. */
static void review(struct conn *conn)
{
        if (conn && conn->state == CONN_OPEN &&
            (conn->session || tls_is_ready(conn->p->config.tls)))
                (void)conn_tls_check(conn, NULL); /* which ends it */
}

void peers_review(struct peers *p)
{
        const struct tls *tls = p->config.tls;

        for (struct peer *peer = p->peers; peer < p->peers + MEMBERS_MAX; peer++) {
                review(peer->out);
                review(peer->in);
                review(peer->aside);
                review(peer->bulk_out);
                review(peer->bulk_in);

                if (peer->succession_generation != tls_generation(tls) ||
                    instant_reached(peer->succession_due, clock_now()))
                        succession_try(peer);
        }
}
