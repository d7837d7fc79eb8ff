/* The options that must be the same on all members of a service, because any of them may become its master. */
#include "conf/agreement.h"

#include <string.h>

#include "conf/options.h"
#include "election/base/crc32c.h"

/* The places are a format of the reports, so new rows go to the end. */
/* clang-format off */
static const struct {
        const char *section, *key;
} agreed[] = {
        { "cluster", "heartbeat" },
        { "cluster", "election_timeout" },
        { "service", "ttl" },
        { "service", "renew" },
        { "service", "mode" },
        { "service", "replication" },
        { "service", "sync_standbys" },
        { "service", "sync_site" },
        { "service", "max_loss" },
        { "service", "max_lost_transactions" },
        { "service", "max_switchover_lag" },
        { "service", "max_switchover_transactions" },
        { "service", "failback" },
        { "service", "failback_delay" },
        { "service", "last_resort" },
        { "service", "reads_from" },
        { "service", "max_lag" },
        { "service", "demote_soft" },
        { "service", "demote_hard" },
        { "service", "on_crash" },
        { "service", "recovery_timeout" },
        { "service", "on_unhealthy" },
        { "service", "on_upgrade" },
        { "service", "suspend_timeout" },
        { "database", "port" },
        { "database", "replication_user" },
        { "elastic_ip", "address" },
};
/* clang-format on */

enum {
        N_AGREED = sizeof(agreed) / sizeof(agreed[0]),
        N_OF_VOTERS = 4, /* the first rows matter on a witness too */
};
_Static_assert((size_t)N_AGREED <= OPTION_DIGESTS_MAX, "a report has room for all");

/* 0 if such blocks lack the option. */
static uint32_t digest_of(const struct conf *conf, const char *section, const char *key,
                          const void *block)
{
        const struct conf_option *o = conf_option_find(section, key);
        _cleanup_(freep) char *value = o ? conf_value_text(conf, o, block) : NULL;

        return value ? crc32c(0, value, strlen(value)) : 0;
}

static uint32_t digest_of_row(const struct conf *conf, const struct conf_service *s, size_t row)
{
        const char *section = agreed[row].section, *key = agreed[row].key;
        uint32_t sum = 0;

        if (strcmp(section, "cluster") == 0)
                return digest_of(conf, section, key, &conf->cluster);
        if (strcmp(section, "service") == 0)
                return digest_of(conf, section, key, s);
        if (strcmp(section, "database") == 0)
                return s->database ? digest_of(conf, s->database->kind, key, s->database) : 0;
        for (size_t i = 0; i < s->n_elastic_ips; i++) /* in any order */
                sum += digest_of(conf, section, key, s->elastic_ips[i]);
        return sum;
}

struct option_digests conf_service_digests(const struct conf *conf,
                                           const struct conf_service *service)
{
        struct option_digests digests = { 0 };

        for (size_t i = 0; i < N_AGREED; i++)
                digests.list[i] = digest_of_row(conf, service, i) | 1;
        return digests;
}

json_t *conf_voter_digests(const struct conf *conf)
{
        json_t *services = json_object();

        for (size_t k = 0; k < conf->n_services; k++) {
                const struct conf_service *s = conf->services[k];
                json_t *list;

                if (conf_service_has_member(s, conf->self))
                        continue;
                list = json_array();
                for (size_t i = 0; i < N_OF_VOTERS; i++)
                        (void)json_array_append_new(list,
                                                    json_integer(digest_of_row(conf, s, i) | 1));
                (void)json_object_set_new(services, s->name, list);
        }
        return services;
}

struct option_digests conf_voter_digests_read(const json_t *services, const char *service)
{
        const json_t *list = json_object_get(services, service);
        struct option_digests digests = { 0 };

        for (size_t i = 0; i < N_OF_VOTERS; i++)
                digests.list[i] = (uint32_t)json_integer_value(json_array_get(list, i));
        return digests;
}

const char *conf_digests_differ_in(const struct option_digests *a, const struct option_digests *b,
                                   size_t i)
{
        bool differ = i < N_AGREED && a->list[i] != 0 && b->list[i] != 0 &&
                      a->list[i] != b->list[i];

        return differ ? agreed[i].key : NULL;
}
