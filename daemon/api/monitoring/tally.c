/*
 * What has happened to a service since this engine started. Changes of master are counted from the
 * history, so that all members count the same, and the death of one loses nothing.
 */
#include "daemon/api/monitoring/tally.h"

#include <stdio.h>

#include "election/service-keys.h"

void tally_note(struct tally *t, const struct node_note *note, struct instant now)
{
        if (note->type == NODE_NOTE_STEP_ENDED) {
                histogram_observe(&t->steps[note->step], note->took);
                t->n_steps_failed[note->step] += !note->ok;
        } else if (note->type == NODE_NOTE_EXPIRY_EARLY ||
                   (note->type == NODE_NOTE_INTRUDER && !note->is_unrelated)) {
                t->n_splits += !note->ok;
                t->split_at = now;
        }
}

static void take_change(struct tally *t, const struct service_change *change)
{
        if (!failover_cause_changes_master(change->cause))
                return;
        if (t->has_read_history) {
                t->n_changes[change->cause]++;
                histogram_observe(&t->changes, change->took);
        }
        if (change->cause != FAILOVER_CAUSE_HANDOVER && change->wall > t->failover_wall) {
                t->failover_wall = change->wall;
                (void)snprintf(t->failover_text, sizeof(t->failover_text), "to %s, because %s",
                               change->node, change->text);
        }
}

static void read_history(struct tally *t, struct store *store, const char *service)
{
        const uint64_t epoch_before = t->epoch_read;
        const struct store_node *directory;
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(SERVICE_KEY_HISTORY, service, path);
        if (store_get(store, path, &directory) != STORE_OK)
                return;
        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c)) {
                struct service_change change;

                if (!service_change_parse(store_node_view(c).value, &change) ||
                    change.epoch <= epoch_before)
                        continue;
                take_change(t, &change);
                if (change.epoch > t->epoch_read)
                        t->epoch_read = change.epoch;
        }
}

void tally_look(struct tally *t, const struct node *n, size_t service, struct instant now)
{
        const struct failover_report *master;
        struct node_service_view v;

        if (!node_is_current(n))
                return;
        node_service_view(n, service, now, &v);
        if (v.epoch > t->epoch_read)
                read_history(t, node_store(n), v.name);
        t->has_read_history = true;
        master = &v.reports[v.holder];
        if (master->state == FAILOVER_MASTER && position_says_how_far(&master->position))
                trail_add(&t->trail, master->position.lsn, master->heard);
}
