/* The greeting of a connection: who is let in, and what we do with the answer to ours. */
#include <errno.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "daemon/peers/internal.h"
#include "daemon/peers/wire.h"
#include "system/clock.h"

/* How soon a machine asks again that is not known to be a second one. */
#define VERDICT_PAUSE (200 * USEC_PER_MSEC)

static bool is_kept_out(const struct peers *p)
{
        return p->callbacks.is_kept_out && p->callbacks.is_kept_out(p->callbacks.userdata);
}

static enum twin judge(const struct peers *p, const struct peers_greeting *greeting)
{
        const struct peers_callbacks *c = &p->callbacks;

        return c->judge ? c->judge(c->userdata, greeting->from, greeting->boot) : TWIN_NONE;
}

static const char *words_for(enum twin twin)
{
        switch (twin) {
        case TWIN_CERTAIN:
                return "two machines run as one member";
        case TWIN_POSSIBLE:
                return "the member was heard on another boot a moment ago";
        case TWIN_NONE:
                break;
        }
        return "one of the two machines is kept out as a possible copy";
}

void conn_greet(struct conn *conn, node_id to, const char *refusal)
{
        struct peers *p = conn->p;
        struct peers_greeting greeting = {
                .cluster_id = p->config.cluster_id,
                .from = p->config.self,
                .to = to,
                .is_refusal = refusal != NULL,
                .is_outdated = conn->is_outdated,
                .is_unlisted = conn->is_unlisted,
                .is_verdict = conn->is_verdict,
                .twin = conn->twin,
                .boot = p->config.boot,
                .is_kept_out = is_kept_out(p),
                .takes_bulk = p->callbacks.receive_bulk != NULL,
                .is_bulk = conn->is_bulk,
                .standing = conn->standing,
                .seal = conn->seal,
        };

        /* Only members may know our disk, since it identifies us. */
        if (!conn->is_unlisted)
                greeting.incarnation = p->config.incarnation;
        if (!conn->is_unlisted && p->config.milestones)
                greeting.milestones = *p->config.milestones;
        conn->named = milestones_last(&greeting.milestones).number;
        if (refusal)
                (void)snprintf(greeting.reason, sizeof(greeting.reason), "%s", refusal);
        buffer_clear(&p->scratch);
        peers_greeting_put(&p->scratch, &greeting);
        conn_write(conn, p->scratch.bytes, p->scratch.n);
}

static void on_refusal_written(struct bufferevent *bev, void *userdata)
{
        struct conn *conn = userdata;

        (void)bev;
        conn_lose(conn, "refused");
}

/* Says why, and closes when that is written. The connection stays pending until then. */
static void conn_refuse(struct conn *conn, const struct peers_greeting *greeting,
                        const char *reason)
{
        struct peer *peer = greeting ? peers_find(conn->p, greeting->from) : NULL;

        conn->state = CONN_CLOSING;
        conn_greet(conn, greeting ? greeting->from : NODE_NOBODY, reason);
        bufferevent_setcb(conn->bev, NULL, on_refusal_written, conn_ended, conn);
        (void)bufferevent_disable(conn->bev, EV_READ); /* what comes is of no interest */
        loop_timer_start(&conn->deadline, GREETING_USEC);
        if (conn->is_verdict) /* the core reports it */
                return;
        if (peer && address_equal(&peer->member.endpoint.address, &conn->from))
                peers_tell_refusal(peer, conn->is_outdated ? PEERS_OUTDATED : PEERS_REFUSED,
                                   reason);
        else
                peers_tell_stranger(conn->p, &conn->from, reason);
}

__attribute__((format(printf, 2, 3))) static bool refuse(char *ret, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(ret, PEERS_REASON_SIZE, format, ap); /* may cut */
        va_end(ap);
        return false;
}

/* Whether a greeting comes from @peer, on the disk that it had, and belongs to our cluster. */
static bool fits(const struct peer *peer, const struct peers_greeting *greeting, char *ret)
{
        const struct peers_config *c = &peer->p->config;

        if (greeting->cluster_id != c->cluster_id)
                return refuse(ret,
                              "member %u belongs to cluster %016" PRIx64 ", member %u to %016" PRIx64,
                              greeting->from, greeting->cluster_id, c->self, c->cluster_id);
        if (greeting->to != c->self)
                return refuse(ret, "this is member %u, not %u", c->self, greeting->to);
        if (peer->incarnation && greeting->incarnation != peer->incarnation)
                return refuse(ret,
                              "member %u has a different data directory than before and has lost its log, "
                              "so it must not vote",
                              greeting->from);
        return true;
}

/*
 * Versions before 1.1 offer no bulk connection. The greeting of 1.1 equals that of 1.2, so the core
 * recognizes it by its reports: see service_keeps_out().
 */
static bool is_supported(const struct peers *p, const struct peers_greeting *greeting, char *ret)
{
        if (greeting->takes_bulk || !p->callbacks.receive_bulk)
                return true;
        return refuse(ret, "member %u runs a failoverd older than 1.2; upgrade all members to 1.2 first",
                      greeting->from);
}

/*
 * Whether the log of @peer is no older copy. That is asked here only, before the first message that it
 * sends to us: whoever has forgotten promises must not make new ones.
 */
static bool is_recognised(const struct peer *peer, const struct peers_greeting *greeting, char *ret)
{
        const struct peers_callbacks *c = &peer->p->callbacks;

        if (!c->recognise ||
            c->recognise(c->userdata, greeting->from, greeting->incarnation, &greeting->milestones,
                         greeting->boot))
                return true;
        return refuse(ret,
                      "member %u runs on an older copy of its data directory and lacks newer entries, "
                      "so it must not vote",
                      greeting->from);
}

/* A member has connected to us. An older connection of the same one is dead or stale. */
static void adopt(struct conn *conn, struct peer *peer, const struct peers_greeting *greeting)
{
        conn_forget(conn);
        if (peer->in)
                conn_free(TAKE_PTR(peer->in));
        conn->peer = peer;
        peer->in = conn;
        peer->incarnation = greeting->incarnation;
        conn_greet(conn, peer->member.node, NULL);
        conn_open(conn);
        if (!peer->status.is_heard) {
                peer->status.is_heard = true;
                peers_tell(peer->p, PEERS_HEARD, peer->member.node, "");
        }
        /* What we send goes to this one, and to no copy elsewhere. */
        if (peer->out && !address_equal(&peer->out->to.address, &conn->from))
                peer_lose_out(peer, "it has moved");
        if (peer->status.is_up && peer->out->boot != conn->boot)
                peer_lose_out(peer, "it has booted again");
        bulk_close(&peer->bulk_in);
        if (peer->aside && peer->aside->boot != conn->boot) /* it is judged when it returns */
                conn_free(TAKE_PTR(peer->aside));
        /* What has kept it from taking our TLS may be over. */
        if (conn->session)
                succession_try(peer);
        /* It lives: no need to wait until the next attempt is due. */
        if (!peer->out) {
                peer->backoff = BACKOFF_MIN_USEC;
                loop_timer_start(&peer->retry, 0);
        }
}

/*
 * Whether a greeting names the disk of @peer, which only members are told. Then it is that member, or a copy of
 * its machine.
 */
static bool names_disk(const struct peer *peer, const struct peers_greeting *greeting)
{
        return peer && peer->incarnation != 0 && greeting->incarnation == peer->incarnation &&
               greeting->cluster_id == peer->p->config.cluster_id;
}

/*
 * A member comes from where the list does not have it: it has moved, or we have missed that. It may say where
 * the others are, and ask for a change of the list. Its votes count where the list has it: of two machines with
 * the same data only one can be there. So its log is not looked at either, and what we hear of the other one stays.
 */
static void adopt_aside(struct conn *conn, struct peer *peer)
{
        char address[ADDRESS_SIZE], reason[PEERS_REASON_SIZE];

        conn_forget(conn);
        if (peer->aside)
                conn_free(TAKE_PTR(peer->aside));
        conn->peer = peer;
        peer->aside = conn;
        if (!address_equal(&peer->elsewhere.address, &conn->from))
                peer->elsewhere = (struct endpoint){ conn->from, peer->member.endpoint.port };
        conn_greet(conn, peer->member.node, NULL);
        conn_open(conn);
        address_print(&conn->from, address, sizeof(address));
        (void)refuse(reason, "its address is now %s, and its votes count only from the address in the member list; "
                             "run failoverctl member update", address);
        peers_tell_refusal(peer, PEERS_REFUSED, reason);
        if (!peer->out)
                loop_timer_start(&peer->retry, 0);
}

/* This comes before a look at the log: what a second machine says of that must not be remembered. */
static bool is_one_kept_out(struct conn *conn, const struct peers_greeting *greeting)
{
        conn->boot = greeting->boot;
        conn->twin = judge(conn->p, greeting);
        return conn->twin != TWIN_NONE || greeting->is_kept_out || is_kept_out(conn->p);
}

static bool dismiss(struct conn *conn, const struct peers_greeting *greeting)
{
        const struct peers_callbacks *c = &conn->p->callbacks;

        if (!conn->is_unlisted || !c->dismisses ||
            !c->dismisses(c->userdata, greeting->from, &conn->from, &conn->standing))
                return false;
        conn->seal = tls_seal(conn->p->config.incarnation, greeting->incarnation);
        return true;
}

/* It stops a master, so it counts only from the very member that we have called. */
static bool is_dismissal(const struct peer *peer, const struct peers_greeting *greeting)
{
        const struct peers_config *c = &peer->p->config;

        return greeting->standing.index != 0 && greeting->cluster_id == c->cluster_id &&
               greeting->from == peer->member.node && greeting->to == c->self &&
               (peer->incarnation == 0 ||
                greeting->seal == tls_seal(peer->incarnation, c->incarnation));
}

static void hear_greeting(struct conn *conn, const struct peers_greeting *greeting)
{
        struct peer *peer = peers_find(conn->p, greeting->from);
        bool is_listed = peer && address_equal(&peer->member.endpoint.address, &conn->from);
        char address[ADDRESS_SIZE], reason[PEERS_REASON_SIZE];

        if (!conn_tls_check(conn, peer))
                return;
        if (greeting->is_bulk) {
                bulk_greeted(conn, greeting);
        } else if (!peer) {
                (void)dismiss(conn, greeting); /* or it is only refused */
                (void)refuse(reason, "there is no other member %u: it was removed, or not added yet", greeting->from);
                conn_refuse(conn, greeting, reason);
        } else if (!is_listed && !names_disk(peer, greeting)) {
                address_print(&conn->from, address, sizeof(address));
                (void)refuse(reason, "member %u does not have the address %s", greeting->from, address);
                conn_refuse(conn, greeting, reason);
        } else if (!fits(peer, greeting, reason) || !is_supported(conn->p, greeting, reason)) {
                conn_refuse(conn, greeting, reason);
        } else if (is_one_kept_out(conn, greeting)) {
                conn->is_verdict = true;
                conn_refuse(conn, greeting, words_for(conn->twin));
        } else if (!is_listed) {
                adopt_aside(conn, peer);
        } else if (!is_recognised(peer, greeting, reason)) {
                conn->is_outdated = true;
                conn_refuse(conn, greeting, reason);
        } else {
                adopt(conn, peer, greeting);
        }
}

/* Whether a greeting comes from our cluster, but from no member. That is how a removed one returns. */
static bool is_unlisted(struct peers *p, const struct peers_greeting *greeting)
{
        return greeting->cluster_id == p->config.cluster_id && greeting->from != p->config.self &&
               !peers_find(p, greeting->from);
}

/*
 * Whether our log has gone on since we greeted: the other side may have heard of that first, and taken the
 * greeting for that of an older copy. The next one tells.
 */
static bool was_overtaken(const struct conn *conn)
{
        const struct milestones *own = conn->p->config.milestones;

        return own && milestones_last(own).number > conn->named;
}

static void hear_verdict(struct conn *conn, enum twin twin)
{
        const struct peers_callbacks *c = &conn->p->callbacks;
        struct peer *peer = conn->peer;
        bool was_kept_out = is_kept_out(conn->p);

        if (c->judged)
                c->judged(c->userdata, peer->member.node, twin);
        if (twin != TWIN_CERTAIN && (was_kept_out || twin == TWIN_POSSIBLE))
                peer->backoff = VERDICT_PAUSE;
        conn_lose(conn, words_for(twin));
}

static void hear_answer(struct conn *conn, const struct peers_greeting *greeting)
{
        struct peer *peer = conn->peer;
        enum peers_event_type type = PEERS_REFUSED;
        char reason[PEERS_REASON_SIZE];

        if (greeting->is_outdated && was_overtaken(conn)) {
                conn_lose(conn, "this member's log has changed in the meantime");
                return;
        }
        if (greeting->from == peer->member.node && fits(peer, greeting, reason)) {
                if (greeting->is_verdict) {
                        hear_verdict(conn, greeting->twin);
                        return;
                }
                conn->boot = greeting->boot;
                conn->twin = judge(conn->p, greeting);
                if (conn->twin != TWIN_NONE) {
                        conn_lose(conn, words_for(conn->twin));
                        return;
                }
        }
        if (greeting->is_outdated && greeting->from == peer->member.node &&
            fits(peer, greeting, reason))
                type = PEERS_WE_ARE_OUTDATED;
        if (greeting->is_refusal)
                (void)refuse(reason, "it refused the connection: %.120s", greeting->reason);
        else if (greeting->from != peer->member.node)
                (void)refuse(reason, "member %u answers at the address of member %u",
                             greeting->from, peer->member.node);
        else if (fits(peer, greeting, reason) && is_supported(conn->p, greeting, reason))
                reason[0] = '\0';
        if (reason[0]) {
                peers_tell_refusal(peer, type, reason);
                conn_lose(conn, reason);
                peer->status.lacks_us = greeting->is_unlisted && !peer->status.is_up;
                if (peer->p->callbacks.dismissed && is_dismissal(peer, greeting))
                        peer->p->callbacks.dismissed(peer->p->callbacks.userdata, peer->member.node,
                                                     greeting->standing);
                return;
        }
        if (conn == peer->successor)
                succession_complete(peer);
        peer->succession_problem[0] = '\0';
        peer->incarnation = greeting->incarnation;
        peer->backoff = BACKOFF_MIN_USEC;
        peer->refusal[0] = '\0';
        peer->status.reason[0] = '\0';
        peer->status.lacks_us = false;
        peer->status.is_up = true;
        peer->status.since = clock_now();
        conn_open(conn);
        peer_follow_round_trip(peer);
        peers_tell(peer->p, PEERS_UP, peer->member.node, "");
}

void conn_greeted(struct conn *conn, const uint8_t *bytes, size_t n)
{
        struct peers_greeting greeting = { 0 };
        char reason[PEERS_REASON_SIZE];
        uint32_t version = 0;
        int r;

        r = peers_greeting_parse(bytes, n, &greeting, &version);
        conn->is_unlisted = r == 0 && !conn->is_ours && is_unlisted(conn->p, &greeting);
        if (conn->session && tls_session_is_revoked(conn->session)) {
                if (dismiss(conn, &greeting))
                        conn_refuse(conn, &greeting, "the member was removed, and its certificate revoked");
                else
                        (void)conn_tls_check(conn, NULL); /* which ends it */
                return;
        }
        if (!conn->is_ours && !conn->is_unlisted && !peers_is_known_address(conn->p, &conn->from) &&
            (r < 0 || !names_disk(peers_find(conn->p, greeting.from), &greeting))) {
                conn_lose(conn, "a stranger"); /* who is told nothing */
                return;
        }
        if (r == -EPROTONOSUPPORT) {
                (void)refuse(reason, "protocol version %" PRIu32 " is incompatible with version %d", version,
                             PEERS_PROTOCOL_VERSION);
                if (!conn->is_ours) {
                        conn_refuse(conn, NULL, reason);
                        return;
                }
                peers_tell_refusal(conn->peer, PEERS_REFUSED, reason);
                conn_lose(conn, reason);
        } else if (r < 0) {
                conn_lose(conn, "the peer does not speak failoverd's protocol");
        } else if (conn->is_bulk) {
                bulk_answered(conn, &greeting);
        } else if (conn->is_ours) {
                hear_answer(conn, &greeting);
        } else {
                hear_greeting(conn, &greeting);
        }
}
