/*
 * A service that goes on elsewhere has no master here: failover_view.deposed. Either this node is no member any
 * more, or the database says that a standby cluster was promoted. The latter is stored for all members, and only
 * the operator's bootstrap takes it back.
 */
#include "election/service/service-internal.h"

#define WRITE_RETRY (500 * USEC_PER_MSEC)

void service_depose_all(struct service_node *n)
{
        n->is_deposed = true;
        for (size_t i = 0; i < n->config.n_services; i++) {
                n->services[i].holder.over = true; /* also one that was adopted */
                n->services[i].looked_at = false;
        }
}

void service_deposed_read(const struct service_node *n, struct node_service *s)
{
        s->deposed.is_stored = service_key_get(n, SERVICE_KEY_DEPOSED, s->config.name).text != NULL;
        if (!s->deposed.is_stored)
                return;
        s->deposed.is_told = false;
        s->deposed.write_at = INSTANT_NEVER;
}

void service_deposed_look(struct service_node *n, struct node_service *s)
{
        if (!s->deposed.is_told || !instant_reached(s->deposed.write_at, n->now))
                return;
        if (s->deposed.write_at.usec == INSTANT_NEVER.usec)
                service_history_add(
                        n,
                        &(struct history_event){
                                .service = s->config.name,
                                .kind = "deposed",
                                .text = "its standby cluster was promoted: no node here becomes master" });
        s->deposed.write_at = instant_after(n->now, WRITE_RETRY);
        service_key_write(n, s, SERVICE_KEY_DEPOSED,
                          (struct service_write){ .action = SERVICE_PUT, .value = "1" });
}

bool service_is_deposed(const struct service_node *n, const struct node_service *s)
{
        return n->is_deposed || s->deposed.is_told || s->deposed.is_stored;
}
