/* Lists the connections at this node's virtual IPs on a thread, and sends each list that changes. */
#include <assert.h>
#include <errno.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/engine/internal.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/tcp-diag.h"

/* So the others know every connection that is two seconds old. */
#define INTERVAL (1500 * USEC_PER_MSEC)
/* After a list that has changed, if listing then takes at most one part in BUSY_SHARE of the time. */
#define INTERVAL_BUSY (200 * USEC_PER_MSEC)

enum { BUSY_SHARE = 100 };

static_assert(CLIENT_LIST_MAX * CLIENT_ENTRY_BYTES_MAX + 2 * NAME_SIZE <= PEERS_FRAME_MAX,
              "a list is one message");

struct listing_job {
        struct job job;
        struct client_listing *listing;
        int result;
        usec_t took;
};

/* The thread. */

static bool is_vip_of(const struct listed_service *s, const struct address *address)
{
        for (size_t i = 0; i < s->n_vips; i++)
                if (address_equal(&s->vips[i], address))
                        return true;
        return false;
}

static void take_socket(const struct inet_diag_msg *found, void *userdata)
{
        const struct client_entry entry = { tcp_diag_local(found), tcp_diag_remote(found) };
        const struct client_entry outgoing = { .vip = entry.client, .client = entry.vip };
        struct client_listing *l = userdata;

        /* A client on this machine has the virtual IP as its own address, and dies with us. */
        if (address_equal(&entry.vip.address, &entry.client.address))
                return;
        for (struct listed_service *s = l->listed; s < l->listed + l->n_listed; s++) {
                client_arrivals_see(s->arrivals, found);
                if (is_vip_of(s, &entry.vip.address) && s->n_found++ < CLIENT_LIST_MAX)
                        client_list_put(&s->list.entries, &entry);
                if (s->has_arrived && is_vip_of(s, &outgoing.vip.address))
                        client_list_put(&s->local, &outgoing);
        }
}

static void run_listing(struct job *job)
{
        struct listing_job *j = (struct listing_job *)job;
        struct instant begun = clock_now();

        j->result = tcp_diag_list_connections(take_socket, j->listing);
        for (size_t i = 0; i < j->listing->n_listed; i++)
                client_arrivals_end_listing(j->listing->listed[i].arrivals);
        j->took = instant_until(clock_now(), begun);
}

/* Sending. */

int clients_list_send_to(struct engine *e, node_id to, size_t service,
                         const struct client_list *list)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };

        buffer_put_u8(&b, BULK_CLIENTS);
        buffer_put_string(&b, e->conf->services[service]->name);
        buffer_put_u64(&b, list->epoch);
        buffer_put_blob(&b, list->entries.bytes, list->entries.n);
        return peers_send_bulk(e->peers, to, b.bytes, b.n);
}

static void send_service(struct engine *e, size_t service)
{
        const struct conf_service *conf = e->conf->services[service];
        struct own_clients *own = &e->client_listing.services[service];

        if (conf->n_vips == 0 || !conf_service_has_member(conf, e->conf->self))
                return;
        for (size_t i = 0; i < conf->n_members; i++) {
                node_id to = conf->members[i];
                uint64_t connection = peers_open_bulk(e->peers, to);

                /* A former master sends its last list once, and not after each reconnection. */
                if (own->list.epoch == 0 || connection == 0 || own->sent_on[to] == connection ||
                    (!own->is_served && own->sent_on[to] != 0))
                        continue;
                if (clients_list_send_to(e, to, service, &own->list) == 0)
                        own->sent_on[to] = connection;
        }
}

/* The services take turns to be first, in case a link is too slow for all of their lists. */
void clients_list_send(struct engine *e)
{
        size_t n = e->conf->n_services, first = e->client_listing.first++;

        for (size_t i = 0; i < n; i++)
                send_service(e, (first + i) % n);
}

/* The loop. */

static void warn(const struct engine *e, struct own_clients *own, const struct listed_service *s,
                 int result)
{
        const char *name = e->conf->services[s->service]->name;

        if (own->has_warned || (result == 0 && s->n_found <= CLIENT_LIST_MAX))
                return;
        own->has_warned = true;
        if (result < 0)
                (void)log_warning(
                        result,
                        "%s: if this machine dies, clients will wait for their own timeouts: cannot list their connections",
                        name);
        else
                (void)log_warning(
                        0,
                        "%s has %zu connections: if this machine dies, the next master resets only %d of them",
                        name, s->n_found, CLIENT_LIST_MAX);
}

static bool is_same(const struct client_list *a, const struct client_list *b)
{
        return a->epoch == b->epoch && a->entries.n == b->entries.n &&
               (a->entries.n == 0 || memcmp(a->entries.bytes, b->entries.bytes, a->entries.n) == 0);
}

/*
 * Once the virtual IPs have gone, a listing misses the connections that we have reset, although that
 * packet can be lost. So the previous list stays. It does no harm if an entry is there twice.
 */
static void keep_previous(const struct own_clients *own, struct listed_service *s)
{
        struct reader previous = reader_of(own->list.entries.bytes, own->list.entries.n);
        struct client_entry entry;

        while (s->n_found++ < CLIENT_LIST_MAX && client_list_next(&previous, &entry))
                client_list_put(&s->list.entries, &entry);
        s->list.epoch = own->list.epoch;
}

/* Returns whether the list has changed. */
static bool take_list(struct own_clients *own, struct listed_service *s)
{
        if (!own->is_served && own->list.epoch != 0)
                keep_previous(own, s);
        if (is_same(&own->list, &s->list))
                return false;
        buffer_done(&own->list.entries);
        own->list = s->list;
        s->list = (struct client_list){ 0 };
        memset(own->sent_on, 0, sizeof(own->sent_on));
        return true;
}

static void on_listed(struct job *job, void *userdata)
{
        struct listing_job *j = (struct listing_job *)job;
        struct engine *e = userdata;
        struct client_listing *l = &e->client_listing;
        usec_t affordable = BUSY_SHARE * j->took;
        bool has_changed = false;

        l->is_running = false;
        if (j->result < 0)
                l->n_still = 0;
        for (struct listed_service *s = l->listed; s < l->listed + l->n_listed; s++) {
                warn(e, &l->services[s->service], s, j->result);
                if (j->result == 0)
                        has_changed |= take_list(&l->services[s->service], s);
                if (s->has_arrived)
                        clients_reset_local(e, s->service, reader_of(s->local.bytes, s->local.n));
                buffer_done(&s->list.entries);
                buffer_done(&s->local);
                client_arrivals_tell(e, s->service, j->result == 0);
        }
        clients_list_send(e);
        if (has_changed && affordable + j->took < INTERVAL)
                loop_timer_start(&l->timer,
                                 affordable > INTERVAL_BUSY ? affordable : INTERVAL_BUSY);
        for (size_t i = 0; i < e->conf->n_services; i++)
                if (l->services[i].is_due)
                        loop_timer_trigger(&l->timer);
}

static void add_service(struct engine *e, size_t service)
{
        const struct conf_service *conf = e->conf->services[service];
        struct listed_service *s = &e->client_listing.listed[e->client_listing.n_listed++];
        struct own_clients *own = &e->client_listing.services[service];
        struct node_service_view view;

        node_service_view(e->node, service, clock_now(), &view);
        *s = (struct listed_service){ .service = service,
                                      .list.epoch = view.epoch,
                                      .has_arrived = own->is_served && own->is_due,
                                      .arrivals = &own->arrivals };
        client_arrivals_prepare(e, service, clock_now());
        for (; s->n_vips < conf->n_vips; s->n_vips++)
                s->vips[s->n_vips] = conf->vips[s->n_vips]->address;
}

/*
 * Whether the lists that we have are still right. The kernel counts a connection just before it can
 * be listed, so one more listing follows each change.
 */
static bool is_still(struct client_listing *l)
{
        struct tcp_counters counters = { 0 };
        bool is_unchanged = tcp_read_counters(&counters) == 0 &&
                            memcmp(&counters, &l->counters, sizeof(counters)) == 0;

        for (const struct listed_service *s = l->listed; s < l->listed + l->n_listed; s++)
                is_unchanged &= s->list.epoch == l->services[s->service].list.epoch;
        l->counters = counters;
        l->n_still = is_unchanged ? l->n_still + 1 : 0;
        return l->n_still >= 2;
}

static void on_timer(void *userdata)
{
        struct engine *e = userdata;
        struct client_listing *l = &e->client_listing;
        struct listing_job *j;

        loop_timer_start(&l->timer, INTERVAL);
        if (l->is_running)
                return;
        l->n_listed = 0;
        for (size_t i = 0; i < e->conf->n_services; i++) {
                if (l->services[i].is_served || l->services[i].is_due)
                        add_service(e, i);
                l->services[i].is_due = false;
        }
        if (l->n_listed == 0) {
                loop_timer_stop(&l->timer);
                return;
        }
        if (is_still(l))
                return;
        j = must_alloc(1, sizeof(*j));
        *j = (struct listing_job){ .job = { run_listing, on_listed }, .listing = l };
        l->is_running = worker_add(l->worker, &j->job);
}

void clients_list_follow(struct engine *e, size_t service, bool is_served)
{
        struct client_listing *l = &e->client_listing;
        struct own_clients *own = &l->services[service];

        if (own->is_served == is_served)
                return;
        if (!l->worker) {
                l->worker = worker_new(e->base, e);
                loop_timer_init(&l->timer, e->base, on_timer, e);
        }
        own->is_served = is_served;
        own->is_due = true;
        l->n_still = 0;
        loop_timer_trigger(&l->timer);
        if (is_served)
                clients_reset_begin(e, service);
}

void clients_list_done(struct client_listing *l)
{
        if (l->worker)
                worker_free(l->worker);
        loop_timer_done(&l->timer);
        for (size_t i = 0; i < SERVICES_MAX; i++) {
                buffer_done(&l->services[i].list.entries);
                client_arrivals_done(&l->services[i].arrivals);
                buffer_done(&l->listed[i].list.entries);
                buffer_done(&l->listed[i].local);
        }
}
