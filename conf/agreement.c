/* The options that must be the same on all members of a service, because any of them may become its master. */
#include <string.h>

#include "conf/conf.h"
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
};
/* clang-format on */

enum { N_AGREED = sizeof(agreed) / sizeof(agreed[0]) };
_Static_assert((size_t)N_AGREED <= OPTION_DIGESTS_MAX, "a report has room for all");

struct option_digests conf_service_digests(const struct conf *conf,
                                           const struct conf_service *service)
{
        struct option_digests digests = { 0 };

        for (size_t i = 0; i < N_AGREED; i++) {
                bool is_of_cluster = strcmp(agreed[i].section, "cluster") == 0;
                _cleanup_(freep) char *value = conf_value_text(
                        conf, conf_option_find(agreed[i].section, agreed[i].key),
                        is_of_cluster ? (const void *)&conf->cluster : service);

                digests.list[i] = crc32c(0, value, strlen(value)) | 1;
        }
        return digests;
}

const char *conf_digests_differ_in(const struct option_digests *a, const struct option_digests *b,
                                   size_t i)
{
        bool differ = i < N_AGREED && a->list[i] != 0 && b->list[i] != 0 &&
                      a->list[i] != b->list[i];

        return differ ? agreed[i].key : NULL;
}
