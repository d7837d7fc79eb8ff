/*
 * A client of an external etcd, through its v3 JSON gateway. It keeps the tiebreaker's record there,
 * and finds out what would keep that from working. Every call blocks, and none is for two threads.
 */
#pragma once

#include "conf/conf.h"
#include "election/tiebreak.h"

enum { ETCD_TEXT_SIZE = 400 };

/* What is wrong, and its remedy. */
struct etcd_fault {
        char text[ETCD_TEXT_SIZE]; /* empty: nothing is */
        const char *advice; /* static */
};

struct etcd_health {
        struct etcd_fault writes; /* the record could not be written */
        struct etcd_fault quota; /* the database is nearly full */
        struct etcd_fault compaction; /* it grows without end */
};

struct etcd;

/* Borrows the etcd block of @conf, which no reload changes. */
struct etcd *etcd_new(const struct conf *conf);
void etcd_free(struct etcd *c);

/* The endpoint for the next call. A call that fails goes on to the next one. */
const char *etcd_endpoint(const struct etcd *c);
void etcd_choose_endpoint(struct etcd *c, size_t index);

/* @ret_fault is empty unless the outcome is TIEBREAK_FAILED. */
struct tiebreak_answer etcd_exchange(struct etcd *c, const struct tiebreak_request *request,
                                     struct etcd_fault *ret_fault);

/* Changes nothing in etcd. Each of its few requests may take @limit. */
void etcd_examine(struct etcd *c, usec_t limit, struct etcd_health *ret);
