/* Whether etcd would accept a write, now and later. The record is written only when a member is missing. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/etcd/internal.h"

#define QUOTA_METRIC "\netcd_server_quota_backend_bytes "
#define QUOTA_DEFAULT (UINT64_C(2) << 30)
#define QUOTA_MAX 1e18

enum {
        QUOTA_NEAR_PERCENT = 80,
        REVISIONS_UNCOMPACTED_MAX = 100000,
        MIB = 1 << 20,
};

/* The gateway writes 64-bit numbers as strings. */
static uint64_t number_at(const json_t *object, const char *key)
{
        const char *digits = json_string_value(json_object_get(object, key));

        return digits ? strtoull(digits, NULL, 10) : 0;
}

/* Takes @body. */
static bool post(struct etcd *c, const struct etcd_call *call, json_t *body, struct etcd_reply *ret)
{
        bool ok = etcd_call(c, &(struct etcd_call){ call->path, body, call->limit }, ret);

        json_decref(body);
        return ok;
}

/* etcd checks rights and quota for both branches, and no version is below 0. Returns the revision. */
static uint64_t try_write(struct etcd *c, usec_t limit, struct etcd_fault *ret)
{
        json_t *key = etcd_key(c, 0);
        json_t *body = json_pack("{s:[{s:O, s:s, s:s, s:s}], s:[{s:{s:O, s:s}}]}", "compare", "key",
                                 key, "target", "VERSION", "result", "LESS", "version", "0",
                                 "success", "request_put", "key", key, "value", "MA==");
        struct etcd_reply r;
        uint64_t revision = 0;

        if (post(c, &(struct etcd_call){ .path = "/v3/kv/txn", .limit = limit }, body, &r))
                revision = number_at(json_object_get(r.json, "header"), "revision");
        *ret = r.fault;
        etcd_reply_done(&r);
        json_decref(key);
        return revision;
}

/* Before 3.6, only the metrics have it. */
static uint64_t ask_quota(struct etcd *c, usec_t limit)
{
        const char *metric = NULL;
        struct etcd_reply r;
        double quota;

        etcd_transport_send(c, &(struct etcd_call){ .path = "/metrics", .limit = limit }, &r);
        if (r.status != 0)
                metric = strstr((const char *)r.text.bytes, QUOTA_METRIC);
        quota = metric ? strtod(metric + strlen(QUOTA_METRIC), NULL) : 0;
        etcd_reply_done(&r);
        return quota >= 1 && quota < QUOTA_MAX ? (uint64_t)quota : QUOTA_DEFAULT;
}

static bool is_near(uint64_t size, uint64_t quota)
{
        return size >= quota / 100 * QUOTA_NEAR_PERCENT;
}

/* Some versions show the status to root only. The size is then not judged. */
static void look_at_size(struct etcd *c, usec_t limit, struct etcd_fault *ret)
{
        struct etcd_reply r;
        uint64_t size = 0;

        if (post(c, &(struct etcd_call){ .path = "/v3/maintenance/status", .limit = limit },
                 json_object(), &r))
                size = number_at(r.json, "dbSize");
        if (number_at(r.json, "dbSizeQuota") > 0)
                c->quota = number_at(r.json, "dbSizeQuota");
        else if (size > 0 && is_near(size, c->quota))
                c->quota = ask_quota(c, limit); /* the first time, or it may have been raised */
        if (size > 0 && is_near(size, c->quota))
                etcd_fault_set(ret, "compact and defragment etcd, or raise --quota-backend-bytes",
                               "the database of %s has %.1f MiB of its quota of %.1f MiB",
                               etcd_endpoint(c), (double)size / MIB, (double)c->quota / MIB);
        etcd_reply_done(&r);
}

/* The first revision can be read until the first compaction. */
static void look_at_history(struct etcd *c, usec_t limit, struct etcd_fault *ret)
{
        struct etcd_reply r;

        if (post(c, &(struct etcd_call){ .path = "/v3/kv/range", .limit = limit },
                 json_pack("{s:o, s:s}", "key", etcd_key(c, 0), "revision", "1"), &r))
                etcd_fault_set(ret, "start etcd with --auto-compaction-retention=1h",
                               "%s has never been compacted, and keeps %" PRIu64 " revisions",
                               etcd_endpoint(c),
                               number_at(json_object_get(r.json, "header"), "revision"));
        etcd_reply_done(&r);
}

void etcd_examine(struct etcd *c, usec_t limit, struct etcd_health *ret)
{
        uint64_t revision;

        *ret = (struct etcd_health){ 0 };
        revision = try_write(c, limit, &ret->writes);
        if (ret->writes.text[0])
                return;
        look_at_size(c, limit, &ret->quota);
        if (revision > REVISIONS_UNCOMPACTED_MAX)
                look_at_history(c, limit, &ret->compaction);
}
