/* Where the endpoints with host names are. An address counts only once our etcd has answered there. */
#include <limits.h>
#include <string.h>

#include "daemon/etcd/internal.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/json.h"

#define FILE_NAME "/etcd-addresses"

void etcd_addresses_read(const struct conf_etcd *conf, const char *dir, struct etcd_addresses *ret)
{
        json_auto_t *saved = NULL;
        char path[PATH_MAX];

        words_print(path, sizeof(path), "%s" FILE_NAME, dir);
        saved = json_load_file(path, 0, NULL);
        *ret = (struct etcd_addresses){ 0 };
        for (size_t i = 0; i < conf_etcd_count_endpoints(conf); i++) {
                char name[CONF_VALUE_MAX];

                if (conf_etcd_host_name(conf->endpoints[i], name) &&
                    address_parse(text_at(saved, conf->endpoints[i]), &ret->list[i]) == 0)
                        words_print(ret->cluster, sizeof(ret->cluster), "%s",
                                    text_at(saved, "cluster"));
        }
}

int etcd_addresses_save(const struct conf_etcd *conf, const char *dir, struct etcd_addresses *a)
{
        json_auto_t *o = json_pack("{s:s}", "cluster", a->cluster);
        char path[PATH_MAX], address[ADDRESS_SIZE];
        _cleanup_(freep) char *text = NULL;

        if (!a->has_changed)
                return 0;
        for (size_t i = 0; i < conf_etcd_count_endpoints(conf); i++) {
                address_print(&a->list[i], address, sizeof(address));
                (void)json_object_set_new(o, conf->endpoints[i], json_string(address));
        }
        words_print(path, sizeof(path), "%s" FILE_NAME, dir);
        text = json_dumps(o, JSON_INDENT(2));
        TRY(file_write(path, text ? text : "", 0600));
        a->has_changed = false;
        return 0;
}

bool etcd_is_located(const struct conf_etcd *conf, const struct etcd_addresses *a, size_t endpoint)
{
        char name[CONF_VALUE_MAX];

        return a->list[endpoint].family != AF_UNSPEC ||
               !conf_etcd_host_name(conf->endpoints[endpoint], name);
}

/*
 * Whether an etcd answers at @address. It may be a stranger, so it gets no password. @ret_cluster is
 * empty if it tells its id only after a login.
 */
static bool identify(const struct conf_etcd *conf, size_t endpoint, const struct address *address,
                     char ret_cluster[static ETCD_CLUSTER_SIZE])
{
        const struct etcd_request r = { .endpoint = conf->endpoints[endpoint],
                                        .path = "/v3/cluster/member/list",
                                        .body = "{}",
                                        .address = *address,
                                        .timeout = conf->timeout };
        _cleanup_(etcd_connection_done) struct etcd_connection c = { .conf = conf,
                                                                     .may_connect = true };
        json_auto_t *body = NULL;
        struct etcd_trouble trouble;

        if (etcd_connection_ask(&c, &r, &trouble) < 0)
                return false;
        body = json_loads((const char *)c.body.bytes, 0, NULL);
        words_print(ret_cluster, ETCD_CLUSTER_SIZE, "%s",
                    text_at(json_object_get(body, "header"), "cluster_id"));
        return ret_cluster[0] ||
               etcd_error_read(conf, r.endpoint, c.status, (const char *)c.body.bytes, &trouble) ==
                       ETCD_ERROR_TOKEN;
}

static void set_cluster(struct etcd_addresses *a, const char *cluster)
{
        a->has_changed |= strcmp(a->cluster, cluster) != 0;
        words_print(a->cluster, sizeof(a->cluster), "%s", cluster);
}

/* Two endpoints at one address and port fail together. */
static bool is_in_use(const struct conf_etcd *conf, const struct etcd_addresses *a, size_t endpoint,
                      const struct address *address)
{
        const char *port = strrchr(conf->endpoints[endpoint], ':');

        for (size_t i = 0; i < conf_etcd_count_endpoints(conf); i++)
                if (address_equal(&a->list[i], address) &&
                    strcmp(strrchr(conf->endpoints[i], ':'), port) == 0)
                        return true;
        return false;
}

void etcd_locate(const struct conf_etcd *conf, size_t endpoint, const struct lookup_answer *answer,
                 struct etcd_addresses *a)
{
        bool has_tls = strncmp(conf->endpoints[endpoint], "https:", strlen("https:")) == 0;
        struct address *known = &a->list[endpoint];
        char cluster[ETCD_CLUSTER_SIZE];
        bool works = known->family != AF_UNSPEC && identify(conf, endpoint, known, cluster);

        if (works)
                set_cluster(a, cluster); /* a restore changes it */
        if (works && (!cluster[0] || lookup_has(answer, known)))
                return;
        for (const struct address *next = answer->list; next < answer->list + answer->n; next++) {
                if (address_equal(next, known) || (works && is_in_use(conf, a, endpoint, next)) ||
                    !identify(conf, endpoint, next, cluster))
                        continue;
                /* Another id is a stranger's, unless a certificate shows that etcd was rebuilt. */
                if (a->cluster[0] && strcmp(cluster, a->cluster) != 0 && (works || !has_tls))
                        continue;
                *known = *next;
                a->has_changed = true;
                set_cluster(a, cluster);
                return;
        }
}
