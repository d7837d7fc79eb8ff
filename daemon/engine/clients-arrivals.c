/*
 * Finds new connections from other hosts to a service's database at its virtual IPs. They prove that
 * clients get through, whatever the members' SYN probes say. A connection is new if the listing before
 * did not have it. Those that end between two listings are in the kernel's news of closed sockets.
 */
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/engine/internal.h"
#include "election/base/crc32c.h"

static int compare(const void *a, const void *b)
{
        uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

        return (x > y) - (x < y);
}

/* The number of @address among the service's, or their count. */
static unsigned find_door(const struct node_doors *doors, const struct address *address)
{
        unsigned i = 0;

        while (i < doors->n_addresses && !address_equal(&doors->addresses[i], address))
                i++;
        return i;
}

/* If two connections have the same checksum, one proof is missed. */
void client_arrivals_see(struct client_arrivals *a, const struct inet_diag_msg *found)
{
        const struct endpoint here = tcp_diag_local(found), there = tcp_diag_remote(found);
        unsigned door = find_door(&a->doors, &here.address);
        uint32_t sum;

        /* A SYN probe never gets beyond SYN_RECV, and a listener has no other end. */
        if (here.port != a->doors.port || door == a->doors.n_addresses || there.port == 0 ||
            found->idiag_state == TCP_SYN_RECV)
                return;
        if (address_equal(&there.address, &a->self) || address_is_loopback(&there.address) ||
            find_door(&a->doors, &there.address) < a->doors.n_addresses)
                return;
        sum = crc32c(door << 16 | there.port, &there.address.v6, address_size(&there.address));
        buffer_put(&a->seen, &sum, sizeof(sum));
        if (a->known.n == 0 ||
            !bsearch(&sum, a->known.bytes, a->known.n / sizeof(sum), sizeof(sum), compare))
                a->found.ways |= UINT64_C(1) << (REACH_WAY_ADDRESS + door);
}

static void see_closed(const struct inet_diag_msg *found, void *userdata)
{
        client_arrivals_see(userdata, found);
}

void client_arrivals_end_listing(struct client_arrivals *a)
{
        if (a->has_news)
                tcp_diag_read_closed(a->news, see_closed, a);
        buffer_done(&a->known);
        a->known = a->seen;
        a->seen = (struct buffer){ 0 };
        if (a->known.n > 0)
                qsort(a->known.bytes, a->known.n / sizeof(uint32_t), sizeof(uint32_t), compare);
}

/* The news slows down each close() on this machine, so it is read only while there is a doubt. */
static void subscribe(struct client_arrivals *a, bool is_wanted)
{
        if (a->has_news && !is_wanted)
                (void)close(a->news); /* nothing was written to it */
        else if (!a->has_news && is_wanted)
                is_wanted = tcp_diag_watch_closed(&a->news) == 0; /* the listings do without it */
        a->has_news = is_wanted;
}

static bool is_in_doubt(const struct reach_verdicts *reach, bool is_new_master)
{
        return reach->gap != REACH_GAP_NONE || (reach->master != REACH_PASSED &&
                                                (is_new_master || reach->master != REACH_UNTESTED));
}

void client_arrivals_prepare(struct engine *e, size_t service, struct instant listed_at)
{
        const struct own_clients *own = &e->client_listing.services[service];
        struct client_arrivals *a = &e->client_listing.services[service].arrivals;
        const struct conf_member *self = conf_member_by_id(e->conf, e->conf->self);
        struct node_service_view view;

        node_service_view(e->node, service, listed_at, &view);
        engine_knocks_configure(e->conf->services[service], &a->doors);
        a->self = self ? self->address : (struct address){ 0 };
        a->found = (struct node_arrivals){ .since = own->is_due ? INSTANT_NEVER : a->listed_at };
        a->listed_at = listed_at;
        subscribe(a, own->is_served && a->doors.port != 0 && is_in_doubt(&view.reach, own->is_due));
}

void client_arrivals_tell(struct engine *e, size_t service, bool is_complete)
{
        struct client_arrivals *a = &e->client_listing.services[service].arrivals;

        if (a->found.ways != 0 && !a->has_gap)
                engine_feed(e, &(struct node_event){ .type = NODE_CLIENTS_ARRIVED,
                                                     .service = service,
                                                     .arrivals = a->found });
        a->has_gap = !is_complete;
}

void client_arrivals_done(struct client_arrivals *a)
{
        subscribe(a, false);
        buffer_done(&a->known);
}
