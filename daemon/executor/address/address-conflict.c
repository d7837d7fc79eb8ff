/* A master asks whether another host has its addresses. It only reports that: moving would not help. */
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/address/address-slot.h"
#include "election/base/words.h"
#include "system/io.h"

#define FIRST_AFTER                                                                                \
        (2 * USEC_PER_SEC) /* a dead master's address may outlive its lease by a moment */
#define ANSWER_TIME USEC_PER_SEC
#define PAUSE (14 * USEC_PER_SEC)

enum { ANSWERS_MAX = 1024 }; /* more than a socket holds */

void conflicts_tell(struct executor *x)
{
        executor_tell_engine(
                x, json_pack("{s:s, s:s}", "type", "conflict", "text", x->conflicts.text));
}

static bool is_asked_for(const struct service *s, const struct rival *r)
{
        for (size_t i = 0; addresses_are_served(s) && i < s->addresses.n; i++) {
                const struct address_slot *a = s->addresses.list[i];

                if (a->is_asked_for && a->ifindex == r->ifindex &&
                    address_equal(&a->vip.address, &r->address))
                        return true;
        }
        return false;
}

/* Empties the socket. Describes the first conflict in @text, unless that is NULL or has one. */
static void read_answers(const struct executor *x, int fd, char *text)
{
        char address[ADDRESS_SIZE];
        struct rival r, own = { 0 };

        for (unsigned n = 0; n < ANSWERS_MAX && rivals_next(fd, &r); n++) {
                for (size_t i = 0; text && !text[0] && i < x->n_services; i++) {
                        if (!is_asked_for(&x->services[i], &r))
                                continue;
                        if (memcmp(r.mac, own.mac, sizeof(r.mac)) == 0 || rival_is_this_host(&r)) {
                                own = r;
                                continue;
                        }
                        address_print(&r.address, address, sizeof(address));
                        words_print(text, REASON_SIZE,
                                    "%s is also at %02x:%02x:%02x:%02x:%02x:%02x", address,
                                    r.mac[0], r.mac[1], r.mac[2], r.mac[3], r.mac[4], r.mac[5]);
                }
        }
}

static void ask(struct service *s)
{
        for (size_t i = 0; i < s->addresses.n; i++) {
                struct address_slot *a = s->addresses.list[i];
                int *fd = &s->executor->conflicts.fds[a->vip.address.family == AF_INET6];

                a->is_asked_for = false;
                /* A cloud's network answers for every address. */
                if (!addresses_are_served(s) || s->conf->n_elastic_ips > 0)
                        continue;
                if (*fd < 0) /* it stays open, because closing it waits for the kernel */
                        *fd = rivals_open(a->vip.address.family);
                a->is_asked_for = rivals_ask(slot_netlink(a), *fd, &a->vip) == 0;
        }
}

static void on_time(void *userdata)
{
        struct executor *x = userdata;
        struct conflicts *c = &x->conflicts;
        char text[REASON_SIZE] = "";

        for (size_t i = 0; i < 2; i++)
                read_answers(x, c->fds[i], c->has_asked ? text : NULL);
        c->has_asked = !c->has_asked;
        loop_timer_start(&c->timer, c->has_asked ? ANSWER_TIME : PAUSE);
        for (size_t i = 0; c->has_asked && i < x->n_services; i++)
                ask(&x->services[i]);
        if (c->has_asked || strcmp(text, c->text) == 0)
                return;
        if (text[0])
                (void)log_warning(0, "another host has a virtual IP: %s", text);
        memcpy(c->text, text, sizeof(text));
        conflicts_tell(x);
}

void conflicts_look_soon(struct executor *x)
{
        struct conflicts *c = &x->conflicts;

        if (!c->timer.event) {
                c->fds[0] = c->fds[1] = -1;
                loop_timer_init(&c->timer, x->base, on_time, x);
        }
        c->has_asked = false;
        loop_timer_start(&c->timer, FIRST_AFTER);
}

void conflicts_done(struct conflicts *c)
{
        for (size_t i = 0; c->timer.event && i < 2; i++)
                closep(&c->fds[i]);
        loop_timer_done(&c->timer);
}
