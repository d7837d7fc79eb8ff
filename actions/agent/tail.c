/* Offering the tail of the log, and reaching the agent that offers it. */
#include "actions/agent/tail.h"

#include <errno.h>
#include <openssl/sha.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "actions/agent/agent.h"
#include "actions/agent/passwords.h"
#include "system/binding.h"
#include "system/io.h"

#define OFFER_IDLE (2 * USEC_PER_SEC) /* without a standby, after which the offer ends */
#define OFFER_LIMIT (10 * USEC_PER_SEC)
#define PORT_WAIT (2 * USEC_PER_SEC) /* a killed server has its port until its last thread ends */

enum {
        SILENCE_SEC = 2, /* clients wait meanwhile */
        SILENT_MAX = 512, /* connections that have said nothing yet */
};

/*
 * Whoever can send a log can write anything into the database. So the key needs both the secret of
 * this offer, which only the members' reports carry, and the replication password if there is one.
 */
static int make_terms(struct work *w, const struct member *sender, struct transfer_terms *ret)
{
        _cleanup_(freep) char *password = NULL;
        unsigned char key[SHA256_DIGEST_LENGTH];
        const char *text;

        /* The automatic one may be on its way to a standby, and the secret has come through TLS anyway. */
        if (w->settings->passfile[0] != '\0' && !w->settings->has_automatic_password &&
            w->database->passwords->read(w, sender, &password) < 0)
                w->error[0] = '\0'; /* the members log in by other means */
        text = work_text("%s%s", w->order.secret, password ? password : "");
        if (!SHA256((const unsigned char *)text, strlen(text), key))
                return work_fail(w, "cannot compute the key of the transfer");
        *ret = (struct transfer_terms){ .requires_tls = true, .silence_sec = SILENCE_SEC };
        transfer_spell_secret(key, true, ret->secret);
        return 0;
}

/* --- The old master */

/* A password file need not have a line for its own node, and all members share one account. */
static const struct member *find_other_member(const struct settings *s)
{
        return &s->members[s->n_members > 1 && settings_self(s) == &s->members[0] ? 1 : 0];
}

/* Takes @fd. Returns whether it was a standby. */
static bool serve(struct work *w, int fd, struct transfer_terms *terms)
{
        _cleanup_(transfer_done) struct transfer t = { .fd = -1 };

        if (transfer_admit(fd, terms, &t) < 0)
                return false;
        if (w->database->send_tail(w, &t) < 0) {
                work_log("warning", "cannot send the end of the log: %s", w->error);
                (void)transfer_send(&t, TRANSFER_FAILED, w->error,
                                    strlen(w->error)); /* it may be gone */
        }
        return true;
}

/*
 * The database's clients try this port too, and those of MariaDB and MySQL wait for a greeting. So a
 * connection gets its turn only when it has spoken, and a new one takes the place of the oldest.
 */
static int work_offer(struct work *w)
{
        struct instant idle_at = instant_after(clock_now(), OFFER_IDLE);
        struct pollfd fds[SILENT_MAX + 1], *listener = &fds[SILENT_MAX];
        struct transfer_terms terms;
        size_t oldest = 0;

        TRY(make_terms(w, find_other_member(w->settings), &terms));
        for (size_t i = 0; i <= SILENT_MAX; i++)
                fds[i] = (struct pollfd){ .fd = -1, .events = POLLIN };
        listener->fd = w->order.loan.fd;
        while (!instant_reached(idle_at, clock_now())) {
                if (poll(fds, SILENT_MAX + 1,
                         (int)(instant_until(idle_at, clock_now()) / USEC_PER_MSEC) + 1) <= 0)
                        continue;
                for (struct pollfd *p = fds; p < listener; p++) {
                        if (p->revents == 0)
                                continue;
                        if (serve(w, p->fd, &terms))
                                idle_at = instant_after(clock_now(), OFFER_IDLE);
                        p->fd = -1;
                }
                if (listener->revents != 0) {
                        closep(&fds[oldest].fd);
                        fds[oldest].fd = accept4(listener->fd, NULL, NULL, SOCK_CLOEXEC);
                        oldest = (oldest + 1) % SILENT_MAX;
                }
        }
        return 0;
}

/* Behind NAT, the address by which the members know this node is not its own. */
static int listen_for_members(const struct member *self)
{
        struct address a;

        if (address_parse(self->address, &a) == 0 && binding_is_local(&a))
                return transfer_listen(self->address, self->port);
        return transfer_listen(strchr(self->address, ':') ? "::" : "0.0.0.0", self->port);
}

/* The status tells the secret only when the port is open, so that a standby connects just once. */
static enum progress begin_offer(struct agent *a, struct step *s)
{
        const struct member *self = settings_self(&a->settings);
        enum progress progress;
        int fd, r;

        if (!self)
                return step_fail(s, "this node is not among the members");
        fd = listen_for_members(self);
        if (fd == -EADDRINUSE && !instant_reached(instant_after(s->begun, PORT_WAIT), clock_now()))
                return STEP_AGAIN;
        if (fd < 0)
                return step_fail(s, "cannot listen on port %u: %s", self->port, strerror(-fd));
        s->fd_listening = s->order.loan.fd = fd;
        r = transfer_make_secret(true, s->order.secret);
        if (r < 0)
                return step_fail(s, "cannot generate random numbers: %s", strerror(-r));
        progress = step_work(a, s, work_offer);
        status_send(a, false);
        return progress;
}

/* The log is final only while no process of the server is left. */
static enum progress offer(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_NONE)
                return step_fail(s, "the server is running");
        return s->fresh ? begin_offer(a, s) : step_work(a, s, work_offer);
}

const struct step_kind step_send_tail = {
        .run = offer,
        .limit = OFFER_LIMIT,
};

/* --- A standby */

int tail_connect(struct work *w, struct transfer *ret)
{
        const struct member *sender = &w->order.primary;
        uint16_t port = sender->port;
        struct transfer_terms terms;
        int r;

        if (w->order.secret[0] == '\0')
                return work_fail(w, "the secret is missing");
        TRY(make_terms(w, sender, &terms));
        r = transfer_connect(sender->address, port, &terms, ret);
        if (r == -EKEYREJECTED)
                return work_fail(
                        w,
                        "port %u of %s gives no answer with the secret and the replication password",
                        port, sender->name);
        return r < 0 ? work_fail_errno(w, r, "cannot connect to port %u of %s", port, sender->name)
                     : 0;
}

int tail_receive(struct work *w, const struct transfer *t, struct transfer_part *ret)
{
        int r = transfer_receive(t, ret);

        if (r < 0)
                return work_fail_errno(w, r, "the transfer from %s broke off",
                                       w->order.primary.name);
        if (ret->type == TRANSFER_FAILED)
                return work_fail(w, "%s reports: %s", w->order.primary.name, ret->bytes);
        return 0;
}
