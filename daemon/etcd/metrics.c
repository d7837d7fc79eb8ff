/* How full an etcd is. Its API tells the quota only since 3.6, and never whether it compacts. */
#include <stdlib.h>
#include <string.h>

#include "daemon/etcd/internal.h"

#define TIMEOUT (3 * USEC_PER_SEC)
#define VALUE_MAX 1e18

/* @line is a metric's name between a newline and a blank. Returns -1 if the metric is missing. */
static json_int_t value_of(const char *metrics, const char *line)
{
        const char *found = strstr(metrics, line);
        double value = found ? strtod(found + strlen(line), NULL) : -1;

        if (!found || value > VALUE_MAX)
                return -1;
        return value > 0 ? (json_int_t)value : 0;
}

static json_t *read_metrics(const char *metrics)
{
        json_int_t size = value_of(metrics, "\netcd_mvcc_db_total_size_in_bytes ");
        json_int_t quota = value_of(metrics, "\netcd_server_quota_backend_bytes ");
        json_int_t compacted = value_of(metrics, "\netcd_debugging_mvcc_compact_revision ");

        if (size < 0 || quota < 0)
                return NULL;
        return json_pack("{s:I, s:I, s:o*}", "size", size, "quota", quota, "compacted",
                         compacted < 0 ? NULL : json_boolean(compacted > 0));
}

json_t *etcd_measure(const struct conf_etcd *conf, const char *endpoint,
                     const struct address *address)
{
        const struct etcd_request r = { .endpoint = endpoint,
                                        .path = "/metrics",
                                        .address = address ? *address : (struct address){ 0 },
                                        .timeout = TIMEOUT };
        struct etcd_connection c = { .conf = conf, .may_connect = true };
        struct etcd_trouble trouble;
        json_t *found = NULL;

        if (etcd_connection_ask(&c, &r, &trouble) == 0)
                found = read_metrics((const char *)c.body.bytes);
        etcd_connection_done(&c);
        return found;
}
