/*
 * Keeps the master's list of connections. When the virtual IPs come here, the executor tickles each
 * client on it. The client answers, and the kernel resets the connection, which it does not know.
 */
#include <netinet/tcp.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/message-bytes.h"
#include "daemon/engine/internal.h"
#include "system/clock.h"
#include "system/link.h"
#include "system/tcp-diag.h"

/* A client's answer comes here only after the announcement, and for IPv6 after the kernel's worker. */
#define FIRST_WAIT (15 * USEC_PER_MSEC)
/* Linux answers a tickle with SYN at most twice a second. Each further pause is twice as long. */
#define FIRST_PAUSE (600 * USEC_PER_MSEC)

enum {
        ROUNDS = 7, /* they take 38 s: a switch with spanning tree forwards nothing for 30 s */
        PASSES_PER_ROUND = 2, /* with FIN, then with SYN */
        BATCH_MAX = 128, /* a hold can be queued behind so many tickles */
};

static void forget(struct client_list *list)
{
        buffer_done(&list->entries);
        *list = (struct client_list){ 0 };
}

/* The tickles. */

/* The client may have used its port again, or this node has only been suspended. */
static bool is_alive_here(const struct client_entry *entry)
{
        struct inet_diag_msg found;

        return tcp_diag_find(&entry->vip, &entry->client, &found) == 0 &&
               found.idiag_state != TCP_LISTEN;
}

static void end_pass(struct foreign_clients *f)
{
        unsigned n_rounds = ++f->n_passes / PASSES_PER_ROUND;

        f->offset = 0;
        if (n_rounds == ROUNDS)
                forget(&f->list);
        else if (f->n_passes % PASSES_PER_ROUND == 0)
                f->due = instant_after(clock_now(), FIRST_PAUSE << (n_rounds - 1));
}

static void send_batch(struct engine *e, size_t service)
{
        struct foreign_clients *f = &e->client_resets.services[service];
        const struct buffer *all = &f->list.entries;
        struct reader rest = reader_of(all->bytes + f->offset, all->n - f->offset);
        _cleanup_(buffer_done) struct buffer batch = { 0 };
        json_t *message = json_pack("{s:s, s:s, s:b}", "type", "tickle", "service",
                                    e->conf->services[service]->name, "syn",
                                    f->n_passes % PASSES_PER_ROUND == 1);
        struct client_entry entry;

        for (unsigned i = 0; i < BATCH_MAX && client_list_next(&rest, &entry); i++)
                if (!is_alive_here(&entry))
                        client_list_put(&batch, &entry);
        f->offset = all->n - rest.n;
        if (rest.n == 0)
                end_pass(f);
        (void)message_set_bytes(message, "clients", batch.bytes, batch.n); /* or we are told */
        (void)link_send(e->link, message); /* or the link ends us */
        e->client_resets.awaited = f;
}

/* One batch at a time is on its way, and the service that has got least far goes first. */
static void advance(void *userdata)
{
        struct engine *e = userdata;
        struct client_resets *r = &e->client_resets;
        struct foreign_clients *next = NULL;
        struct instant now = clock_now(), wake = INSTANT_FOREVER;

        if (r->awaited)
                return;
        for (size_t i = 0; i < e->conf->n_services; i++) {
                struct foreign_clients *f = &r->services[i];

                if (!e->client_listing.services[i].is_served || f->list.entries.n == 0)
                        continue;
                wake = instant_earlier(wake, f->due);
                if (instant_reached(f->due, now) && (!next || f->n_passes < next->n_passes))
                        next = f;
        }
        if (next)
                send_batch(e, (size_t)(next - r->services));
        else if (wake.usec != INSTANT_FOREVER.usec)
                loop_timer_start(&r->timer, instant_until(wake, now));
}

void clients_reset_begin(struct engine *e, size_t service)
{
        struct client_resets *r = &e->client_resets;
        struct foreign_clients *f = &r->services[service];

        if (f->list.entries.n == 0)
                return;
        log_event(&(struct log_fields){ .service = e->conf->services[service]->name },
                  "resetting what is left of the previous master's connections");
        f->n_passes = 0;
        f->offset = 0;
        f->due = instant_after(clock_now(), FIRST_WAIT);
        f->has_warned = false;
        if (!r->timer.event)
                loop_timer_init(&r->timer, e->base, advance, e);
        loop_timer_trigger(&r->timer);
}

void clients_reset_answered(struct engine *e, const json_t *message)
{
        struct foreign_clients *f = TAKE_PTR(e->client_resets.awaited);
        int error = (int)json_integer_value(json_object_get(message, "errno"));

        if (f && error != 0 && !f->has_warned) {
                f->has_warned = true;
                (void)log_warning(-error,
                                  "%s: cannot reset some of the previous master's connections",
                                  message_get_string(message, "service"));
        }
        if (f)
                advance(e);
}

/* The lists. */

static void return_list(struct engine *e, size_t service)
{
        struct foreign_clients *f = &e->client_resets.services[service];

        if (f->returned.entries.n > 0 &&
            clients_list_send_to(e, f->from, service, &f->returned) == 0)
                forget(&f->returned);
}

void clients_reset_second(struct engine *e)
{
        for (size_t i = 0; i < e->conf->n_services; i++)
                return_list(e, i);
}

static void begin_with_local(struct engine *e, size_t service)
{
        struct foreign_clients *f = &e->client_resets.services[service];

        buffer_put(&f->list.entries, f->local.bytes, f->local.n);
        clients_reset_begin(e, service);
}

void clients_reset_local(struct engine *e, size_t service, struct reader found)
{
        struct foreign_clients *f = &e->client_resets.services[service];
        struct client_entry entry;

        buffer_done(&f->local);
        while (client_list_next(&found, &entry))
                if (!is_alive_here(&entry))
                        client_list_put(&f->local, &entry);
        if (f->local.n > 0 && e->client_listing.services[service].is_served)
                begin_with_local(e, service);
}

static void take_list(struct engine *e, size_t service, node_id from, uint64_t epoch,
                      struct reader entries)
{
        struct foreign_clients *f = &e->client_resets.services[service];
        bool is_served = e->client_listing.services[service].is_served;

        if (epoch < f->list.epoch) /* a former master's last list can be late */
                return;
        /* A master that follows itself, as after a reboot, has nobody else to get its list from. */
        if (!is_served && f->from == from && f->list.epoch != epoch) {
                forget(&f->returned);
                f->returned = f->list;
                f->list = (struct client_list){ 0 };
                return_list(e, service);
        }
        f->from = from;
        f->list.epoch = epoch;
        buffer_clear(&f->list.entries);
        buffer_put(&f->list.entries, entries.bytes, entries.n);
        if (is_served)
                begin_with_local(e, service);
}

/* A later version may send other kinds of message, or more at the end of this one. */
void clients_reset_heard(void *engine, node_id from, const uint8_t *bytes, size_t n)
{
        struct engine *e = engine;
        struct reader r = reader_of(bytes, n), entries = { 0 };
        char name[NAME_SIZE];
        uint64_t epoch;

        if (reader_get_u8(&r) != BULK_CLIENTS)
                return;
        reader_get_string(&r, name, sizeof(name));
        epoch = reader_get_u64(&r);
        entries.bytes = reader_get_blob(&r, &entries.n);
        if (r.failed || client_list_count(entries) < 0)
                return;
        for (size_t i = 0; i < e->conf->n_services; i++)
                if (strcmp(e->conf->services[i]->name, name) == 0)
                        take_list(e, i, from, epoch, entries);
}

void clients_reset_done(struct client_resets *r)
{
        loop_timer_done(&r->timer);
        for (size_t i = 0; i < SERVICES_MAX; i++) {
                forget(&r->services[i].list);
                forget(&r->services[i].returned);
                buffer_done(&r->services[i].local);
        }
}
