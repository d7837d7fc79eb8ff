/*
 * A dead master cannot tell its clients that their connections are gone. So the master lists the
 * connections at its virtual IPs for the other members, and the next master has them reset.
 * Nothing waits for any of this. docs/design/addresses.md has the reasons.
 */
#pragma once

#include <jansson.h>

#include "conf/conf.h"
#include "daemon/base/client-list.h"
#include "election/base/names.h"
#include "election/node.h"
#include "system/loop.h"
#include "system/tcp-diag.h"

struct engine;

/* The first byte of a bulk message. The numbers are a format. */
enum { BULK_CLIENTS = 1 };

/* The connections of one master, as a list of daemon/base/client-list.h. */
struct client_list {
        struct buffer entries;
        uint64_t epoch;
};

/* clients-arrivals.c: which of the master's connections are new. */

/* While a listing runs, this belongs to its thread. */
struct client_arrivals {
        struct node_doors doors;
        struct address self;
        struct buffer known,
                seen; /* checksums of connections: the last listing's, sorted, and this one's */
        bool has_gap; /* the last listing has failed, so an old connection may seem new */
        bool has_news;
        int news; /* of closed sockets */
        struct instant listed_at;
        struct node_arrivals found;
};

/* Before each listing, and in place of one that would show nothing new. */
void client_arrivals_prepare(struct engine *e, size_t service, struct instant listed_at);
/* On the thread: for each connection, and after the last. */
void client_arrivals_see(struct client_arrivals *a, const struct inet_diag_msg *found);
void client_arrivals_end_listing(struct client_arrivals *a);
/* Tells the core what the listing has found. */
void client_arrivals_tell(struct engine *e, size_t service, bool is_complete);
void client_arrivals_done(struct client_arrivals *a);

/* clients-list.c: the side of the master that has the connections. */

struct own_clients {
        bool is_served; /* the virtual IPs are here */
        bool is_due; /* a listing, even if they have just gone */
        bool has_warned;
        struct client_list list; /* its epoch is 0 until there is one */
        uint64_t sent_on[MEMBERS_MAX + 1]; /* the bulk connection to each member; 0: not sent */
        struct client_arrivals arrivals;
};

/* What the thread looks for, and what it finds. */
struct listed_service {
        size_t service;
        struct address vips[CONF_VIPS_MAX];
        size_t n_vips;
        struct client_list list;
        size_t n_found; /* also those that the list has no room for */
        bool has_arrived; /* the virtual IPs have just come here */
        struct buffer local; /* if so, the connections to them from this machine */
        struct client_arrivals *arrivals;
};

struct client_listing {
        struct worker *worker; /* NULL until it is needed */
        struct loop_timer timer;
        bool is_running; /* then the next two belong to the thread */
        struct listed_service listed[SERVICES_MAX];
        size_t n_listed;
        struct tcp_counters counters; /* before the last listing */
        unsigned n_still; /* intervals in a row in which they have not changed */
        size_t first; /* the service whose list is sent first */
        struct own_clients services[SERVICES_MAX];
};

/* The executor has said whether the virtual IPs of @service are here. */
void clients_list_follow(struct engine *e, size_t service, bool is_served);
/* Keeps the bulk connections open, and sends what a member lacks. Call it each second. */
void clients_list_send(struct engine *e);
/* Returns 0, or an error of peers_send_bulk(). */
int clients_list_send_to(struct engine *e, node_id to, size_t service,
                         const struct client_list *list);
void clients_list_done(struct client_listing *l);

/* clients-reset.c: the side of the members that may take over. */

struct foreign_clients {
        struct client_list list;
        node_id from;
        struct client_list returned; /* an earlier list, which @from is to get back */
        struct buffer local; /* entries that we add to the list: clients on this machine */

        /* The reset, while the virtual IPs are here. */
        unsigned n_passes; /* over the list, that are complete */
        size_t offset; /* in the list */
        struct instant due;
        bool has_warned;
};

struct client_resets {
        struct loop_timer timer;
        struct foreign_clients *awaited; /* the executor has not answered for its tickles yet */
        struct foreign_clients services[SERVICES_MAX];
};

/* A bulk message from another member. */
void clients_reset_heard(void *engine, node_id from, const uint8_t *bytes, size_t n);
/* The virtual IPs of @service have come to this node. */
void clients_reset_begin(struct engine *e, size_t service);
/*
 * Adds those of @found that the previous master had. It cannot reset a client on this machine once the
 * virtual IP is here, because the kernel drops a packet that claims to come from its own address.
 */
void clients_reset_local(struct engine *e, size_t service, struct reader found);
/* The executor's message "tickled". */
void clients_reset_answered(struct engine *e, const json_t *message);
void clients_reset_second(struct engine *e);
void clients_reset_done(struct client_resets *r);
