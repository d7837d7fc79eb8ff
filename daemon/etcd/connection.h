/* One HTTP connection to etcd, which is kept between requests. */
#pragma once

#include "daemon/etcd/etcd.h"
#include "election/base/buffer.h"

struct etcd_connection {
        const struct conf_etcd *conf;
        void *curl;
        void *multi; /* owns the socket */
        usec_t round_trip; /* 0: unknown */
        bool may_connect; /* otherwise a request fails if the connection has gone */
        bool has_connected; /* set by each new connection; the owner clears it */
        long status; /* of the last answer, */
        struct buffer body; /* and its text, with a NUL behind it */
};

struct etcd_request {
        const char *endpoint;
        const char *path;
        const char *body; /* NULL: it is a GET */
        const char *token; /* or NULL */
        usec_t timeout; /* for each silence of the endpoint */
};

/* Returns 0 if there is any answer, -ENOTCONN if it would have had to connect, or -EIO. */
int etcd_connection_ask(struct etcd_connection *c, const struct etcd_request *r,
                        struct etcd_trouble *ret_trouble);
void etcd_connection_done(struct etcd_connection *c);

__attribute__((format(printf, 3, 4))) void etcd_trouble_set(struct etcd_trouble *t,
                                                            const char *advice, const char *format,
                                                            ...);
