/*
 * Metrics are rows of tables. Most of them name a key of the status, so that Prometheus,
 * check_failoverd and failoverctl never disagree. Private to the API.
 */
#pragma once

#include "daemon/api/internal.h"
#include "daemon/api/monitoring/exposition.h"

/* What a metric has one series for, and its labels besides "cluster". */
enum metric_scope {
        OF_DAEMON,
        OF_PEER, /* peer: each other member */
        OF_SERVICE, /* service */
        OF_SELF, /* service: this node's entry in its "nodes" */
        OF_NODE, /* service, node: each entry there */
        OF_POSTGRES, /* as OF_SELF for PostgreSQL, with Patroni's labels only: scope, name */
};

/* One series while it is written. */
struct series {
        struct exposition *out;
        const struct label *labels;
        const struct api *api;
        const json_t *service; /* in the status; NULL if the scope has none */
        size_t index; /* of that service */
        const json_t *object; /* the scope's part of the status */
};

struct metric {
        const char *name; /* NULL ends a table */
        enum metric_scope scope;
        const char *key; /* for series_read(); or NULL, and: */
        void (*put)(const struct series *s);
        const char *help;
};

extern const struct metric metrics_own[];
extern const struct metric metrics_patroni[];

/*
 * The number or truth value at "KEY" or "KEY.KEY" in @object, in seconds if the key ends in "_ms".
 * "KEY=WORD" is whether it is that word, "KEY?" whether it is not null. NAN if there is no such key.
 */
double series_read(const json_t *object, const char *key);

void series_put(const struct series *s, double value);
/* With one more label. */
void series_put_for(const struct series *s, const char *label, const char *word, double value);
