/* What the files of the etcd client share. */
#pragma once

#include <jansson.h>

#include "daemon/etcd/etcd.h"
#include "election/base/buffer.h"

struct transport;

struct etcd {
        const struct conf_etcd *conf;
        char *directory; /* with which the keys of this cluster begin */
        size_t endpoint;
        struct transport *transport; /* NULL before the first call */
        char *token; /* NULL: none yet; "": etcd wants none */
        uint64_t quota; /* in bytes; 0: not asked yet */
};

struct etcd_call {
        const char *path;
        const json_t *body; /* NULL: a GET */
        usec_t limit;
};

/* Release with etcd_reply_done(). */
struct etcd_reply {
        long status; /* of HTTP; 0: there was no answer */
        struct buffer text; /* ends with a NUL byte if there was an answer */
        json_t *json; /* or NULL */
        struct etcd_fault fault;
};

/* transport.c: one request to the current endpoint. It sets a fault only if there is no answer. */
void etcd_transport_send(struct etcd *c, const struct etcd_call *call, struct etcd_reply *ret);
void etcd_transport_free(struct transport *t);

/* gateway.c */
void etcd_fault_set(struct etcd_fault *f, const char *advice, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Logs in if that is needed. Returns whether the call has succeeded; otherwise @ret has a fault. */
bool etcd_call(struct etcd *c, const struct etcd_call *call, struct etcd_reply *ret);
void etcd_reply_done(struct etcd_reply *r);
/* The gRPC status code of a call that failed, or 0. */
json_int_t etcd_reply_code(const struct etcd_reply *r);

/* record.c: the key of @pair, in base64. */
json_t *etcd_key(const struct etcd *c, uint64_t pair);
