/* Transactions, answers and errors as the JSON gateway writes them. */
#pragma once

#include "daemon/etcd/etcd.h"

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
