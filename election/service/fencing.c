/* The record of fencing on its way into the store and the view, and each result into the history. */
#include <stdio.h>
#include <string.h>

#include "election/service/service-internal.h"

void service_fencing_write(struct service_node *n, const struct node_service *s,
                           const struct fencing_record *record)
{
        char value[SERVICE_KEY_VALUE_SIZE];

        service_fencing_print(record, value);
        service_key_write(n, s, SERVICE_KEY_FENCING,
                          (struct service_write){ .action = SERVICE_PUT,
                                                  .value = value,
                                                  .if_absent = record->version == 0,
                                                  .if_version = record->version });
}

void service_fencing_read(const struct service_node *n, struct node_service *s)
{
        struct service_value key = service_key_get(n, SERVICE_KEY_FENCING, s->config.name);
        struct fencing_record *r = &s->view.fencing;

        if (key.version == r->version)
                return;
        if (!service_fencing_parse(key.text, r))
                *r = (struct fencing_record){ 0 };
        r->version = key.version;
        if (r->successor_epoch != 0 && r->turn == 0)
                r->turn = r->version;
}

/* An announcement counts for as long as its author has that lease. */
static bool is_announced(const struct service_node *n, const struct node_service *s)
{
        const struct store_lease *l = service_lease(n, s);

        return l && l->state != STORE_LEASE_FREE && l->epoch == s->view.fencing.successor_epoch;
}

bool service_fencing_comes_second(const struct service_node *n, const struct node_service *own)
{
        for (size_t i = 0; own->view.fencing.turn != 0 && i < n->config.n_services; i++) {
                const struct fencing_record *r = &n->services[i].view.fencing;

                if (r->node == n->config.self && r->turn < own->view.fencing.turn &&
                    is_announced(n, &n->services[i]))
                        return true;
        }
        return false;
}

void service_fencing_follow_members(const struct service_node *n, struct node_service_config *c)
{
        c->failover.options.fencing.devices = 0;
        for (unsigned i = 0; i < c->n_fenceable; i++)
                for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                        if (strcmp(n->members.names[id], c->fenceable[i]) == 0)
                                c->failover.options.fencing.devices |= node_set_of((node_id)id);
        c->failover.options.fencing.devices &= n->members.present;
}

void service_fencing_ended(struct service_node *n, const struct node_service *s,
                           const struct failover_effect *f)
{
        char details[2 * NAME_SIZE];

        (void)snprintf(details, sizeof(details), "{\"member\":\"%s\",\"ok\":%s}",
                       service_member_name(n, f->peer), f->ok ? "true" : "false");
        service_history_add(
                n, &(struct history_event){ .service = s->config.name,
                                            .kind = "power_off",
                                            .wall = n->wall > f->took ? n->wall - f->took : 0,
                                            .took = f->took,
                                            .text = f->text,
                                            .details = details });
}
