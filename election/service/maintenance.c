/*
 * A member in maintenance is like one that may not be promoted. It reports that itself, which all
 * versions obey. The others read the key too, because a member that has just booted reports before
 * it has read the store.
 */
#include "election/service/service-internal.h"

void service_maintenance_read(struct service_node *n)
{
        node_set found = 0;

        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                if (n->members.names[id][0] &&
                    service_key_get(n, SERVICE_KEY_MAINTENANCE, n->members.names[id]).text)
                        found |= node_set_of(id);
        if (found != n->maintenance)
                for (size_t i = 0; i < n->config.n_services; i++)
                        n->services[i].report_at = n->now;
        n->maintenance = found;
}

unsigned service_maintenance_of(const struct service_node *n, node_id id)
{
        return node_set_has(n->maintenance, id) ? CONDITION_MAINTENANCE | CONDITION_NEVER_PROMOTED
                                                : 0;
}
