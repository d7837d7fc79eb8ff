/* The services' side of backend.h: their keys by name, and what they do when the store changes. */
#include "election/service/service-internal.h"

struct service_value service_key_get(const struct service_node *n, enum service_key key,
                                     const char *service)
{
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(key, service, path);
        return backend_get(n->node, path);
}

void service_key_write(struct service_node *n, const struct node_service *s, enum service_key key,
                       struct service_write write)
{
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(key, s->config.name, path);
        write.path = path;
        backend_write(n->node, &write);
}

void service_keys_changed(struct service_node *n)
{
        n->has_read_keys = false;
}

void service_leases_changed(struct service_node *n)
{
        service_look_again(n);
}

void service_store_caught_up(struct service_node *n)
{
        n->current = true;
        service_look_again(n);
}

void service_store_switched(struct service_node *n)
{
        n->switched_at = n->now;
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct node_service *s = &n->services[i];

                s->holder.renew_at = n->now; /* not to lose a lease by an election */
                s->looked_at = false;
                if (s->failover && failover_state(s->failover) == FAILOVER_CAMPAIGNING &&
                    service_store_is_reachable(n))
                        service_lease_campaign(n, i);
        }
}

void service_store_replaced(struct service_node *n)
{
        n->has_read_keys = false;
        for (size_t i = 0; i < n->config.n_services; i++)
                n->services[i].looked_at = n->services[i].has_campaigned = false;
}

/* Once for each silence of a master, or a link that flaps would keep a dead one in office. */
void service_store_recovered(struct service_node *n, struct instant grace_until)
{
        for (struct node_service *s = n->services; s < n->services + n->config.n_services; s++) {
                const struct store_lease *l = service_lease(n, s);

                /* A renewal that arrives during the grace period may be an old one that was missed. */
                if (l && !instant_reached(s->grace_from, n->heard[l->holder]) &&
                    !instant_reached(s->grace_until, l->noted))
                        continue;
                s->grace_from = n->now;
                s->grace_until = grace_until;
        }
}
