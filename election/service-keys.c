/* Orders, their results and the history of masters as keys of the store. */
#include "election/service-keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "election/store/store.h"

void service_key_path(enum service_key key, const char *service,
                      char ret[static SERVICE_KEY_PATH_SIZE])
{
        /* clang-format off */
        static const char *const directories[] = {
                [SERVICE_KEY_ORDER] = "order",
                [SERVICE_KEY_RESULT] = "result",
                [SERVICE_KEY_PAUSED] = "paused",
                [SERVICE_KEY_SYNC] = "sync",
                [SERVICE_KEY_HISTORY] = "history",
        };
        /* clang-format on */

        (void)snprintf(ret, SERVICE_KEY_PATH_SIZE, STORE_SYSTEM_DIRECTORY "/%s/%s",
                       directories[key], service);
}

void service_order_print(const struct failover_order *order,
                         char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE, "%s %" PRIu64 " %u",
                       order->type == FAILOVER_ORDER_FAILOVER ? "failover" : "switchover",
                       order->epoch, order->target);
}

bool service_order_parse(const char *value, struct failover_order *ret)
{
        struct failover_order order = { 0 };
        unsigned target;
        char type[16];

        if (!value || sscanf(value, "%15s %" SCNu64 " %u", type, &order.epoch, &target) != 3 ||
            target > MEMBERS_MAX)
                return false;
        if (strcmp(type, "switchover") == 0)
                order.type = FAILOVER_ORDER_SWITCHOVER;
        else if (strcmp(type, "failover") == 0)
                order.type = FAILOVER_ORDER_FAILOVER;
        else
                return false;
        order.target = (node_id)target;
        *ret = order;
        return true;
}

void service_result_print(const struct service_result *result,
                          char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE, "%" PRIu64 " %s %s", result->epoch,
                       result->ok ? "ok" : "failed", result->text);
}

bool service_result_parse(const char *value, struct service_result *ret)
{
        uint64_t epoch;
        char outcome[16];
        int n = 0;

        if (!value || sscanf(value, "%" SCNu64 " %15s %n", &epoch, outcome, &n) != 2)
                return false;
        *ret = (struct service_result){ .epoch = epoch,
                                        .ok = strcmp(outcome, "ok") == 0,
                                        .text = value + n };
        return true;
}

void service_change_print(const struct service_change *change,
                          char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE, "%" PRIu64 " %s %" PRIu64 " %" PRIu64 " %s",
                       change->epoch, change->node, change->wall, change->took, change->text);
}

bool service_change_parse(const char *value, struct service_change *ret)
{
        struct service_change change;
        int n = 0;

        if (!value || sscanf(value, "%" SCNu64 " %63s %" SCNu64 " %" SCNu64 " %n", &change.epoch,
                             change.node, &change.wall, &change.took, &n) != 4)
                return false;
        change.text = value + n;
        *ret = change;
        return true;
}

void service_sync_print(const struct sync_record *record, char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE,
                       "%" PRIu64 " %u %u %u %" PRIu64 " %u %u %" PRIu64, record->epoch,
                       record->master, record->members, record->copies, record->floor,
                       record->order.standbys, record->order.number, record->since);
}

bool service_sync_parse(const char *value, struct sync_record *ret)
{
        struct sync_record r = { 0 };

        if (!value ||
            sscanf(value,
                   "%" SCNu64 " %" SCNu8 " %" SCNu16 " %u %" SCNu64 " %" SCNu16 " %u %" SCNu64,
                   &r.epoch, &r.master, &r.members, &r.copies, &r.floor, &r.order.standbys,
                   &r.order.number, &r.since) != 8 ||
            r.master > MEMBERS_MAX || !node_set_has(r.members, r.master))
                return false;
        *ret = r;
        return true;
}
