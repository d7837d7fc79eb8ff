/* The record of fencing on its way into the store and the view, and each result into the history. */
#include <stdio.h>

#include "election/node-internal.h"

void node_fencing_write(struct node *n, const struct node_service *s,
                        const struct fencing_record *record)
{
        char path[SERVICE_KEY_PATH_SIZE], value[SERVICE_KEY_VALUE_SIZE];

        service_key_path(SERVICE_KEY_FENCING, s->config.name, path);
        service_fencing_print(record, value);
        node_request_write(n, 0,
                           &(struct store_key_command){ .action = STORE_SET,
                                                        .path = path,
                                                        .value = value,
                                                        .condition = record->version == 0
                                                                             ? STORE_MUST_NOT_EXIST
                                                                             : STORE_ANY,
                                                        .previous_index = record->version,
                                                        .system = true });
}

void node_fencing_read(struct node_service *s, const struct store_view *key)
{
        struct fencing_record *r = &s->view.fencing;

        if (key->modified == r->version)
                return;
        if (!service_fencing_parse(key->value, r))
                *r = (struct fencing_record){ 0 };
        r->version = key->modified;
        if (r->successor_epoch != 0 && r->turn == 0)
                r->turn = r->version;
}

/* An announcement counts for as long as its author has that lease. */
static bool is_announced(const struct node *n, const struct node_service *s)
{
        const struct store_lease *l = store_lease(n->store, s->config.name);

        return l && l->state != STORE_LEASE_FREE && l->epoch == s->view.fencing.successor_epoch;
}

bool node_fencing_comes_second(const struct node *n, const struct node_service *own)
{
        for (size_t i = 0; own->view.fencing.turn != 0 && i < n->config.n_services; i++) {
                const struct fencing_record *r = &n->services[i].view.fencing;

                if (r->node == n->config.self && r->turn < own->view.fencing.turn &&
                    is_announced(n, &n->services[i]))
                        return true;
        }
        return false;
}

void node_fencing_follow_members(const struct node *n, struct node_service_config *c)
{
        c->failover.fencing.devices = 0;
        for (unsigned i = 0; i < c->n_fenceable; i++) {
                const struct member *m = members_by_name(&n->members, c->fenceable[i]);

                if (m)
                        c->failover.fencing.devices |= node_set_of(m->id);
        }
}

void node_fencing_ended(struct node *n, const struct node_service *s,
                        const struct failover_effect *f)
{
        char details[2 * NAME_SIZE];

        (void)snprintf(details, sizeof(details), "{\"member\":\"%s\",\"ok\":%s}",
                       node_name(n, f->peer), f->ok ? "true" : "false");
        node_history_add(n,
                         &(struct history_event){ .service = s->config.name,
                                                  .kind = "power_off",
                                                  .wall = n->wall > f->took ? n->wall - f->took : 0,
                                                  .took = f->took,
                                                  .text = f->text,
                                                  .details = details });
}
