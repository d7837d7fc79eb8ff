/* The parts of the client for etcd. */
#pragma once

#include "daemon/etcd/etcd.h"
#include "election/base/buffer.h"

/* --- connection.c: One HTTP connection to etcd, which is kept between requests. */

struct etcd_connection {
        const struct conf_etcd *conf;
        void *curl;
        void *multi; /* owns the socket */
        usec_t round_trip; /* 0: unknown */
        char detour[ADDRESS_SIZE + 8]; /* for CURLOPT_CONNECT_TO, or "" */
        bool may_connect; /* otherwise a request fails if the connection has gone */
        bool has_connected; /* set by each new connection; the owner clears it */
        bool is_resolving;
        long status; /* of the last answer, */
        struct buffer body; /* and its text, with a NUL behind it */
};

struct etcd_request {
        const char *endpoint;
        const char *path;
        const char *body; /* NULL: it is a GET */
        const char *token; /* or NULL */
        struct address
                address; /* in place of the endpoint's name; AF_UNSPEC: libcurl looks that up */
        usec_t timeout; /* for each silence of the endpoint */
};

/* Returns 0 if there is any answer, -ENOTCONN if it would have had to connect, or -EIO. */
int etcd_connection_ask(struct etcd_connection *c, const struct etcd_request *r,
                        struct etcd_trouble *ret_trouble);
void etcd_connection_done(struct etcd_connection *c);

__attribute__((format(printf, 3, 4))) void etcd_trouble_set(struct etcd_trouble *t,
                                                            const char *advice, const char *format,
                                                            ...);

/* --- gateway.c: Transactions, answers and errors as the JSON gateway writes them. */

/* The pairs of an answer, and their values. Zero-initialise. */
struct etcd_pairs {
        struct etcd_pair *list;
        size_t n, n_max;
};

void etcd_pairs_clear(struct etcd_pairs *pairs);

json_t *etcd_transaction_json(const char *prefix, const struct etcd_transaction *t);

/* Returns false if @body is no answer to a transaction. @ret points into @pairs. */
bool etcd_answer_read(const char *prefix, const json_t *body, struct etcd_pairs *pairs,
                      struct etcd_answer *ret);

enum etcd_error {
        ETCD_ERROR_OTHER,
        ETCD_ERROR_REFUSAL, /* of this request; others may succeed */
        ETCD_ERROR_TOKEN, /* it is missing or outdated */
        ETCD_ERROR_NO_AUTHENTICATION, /* it is switched off */
};

/* Explains an answer with the HTTP @status and the text @body. */
enum etcd_error etcd_error_read(const struct conf_etcd *conf, const char *endpoint, long status,
                                const char *body, struct etcd_trouble *ret);
