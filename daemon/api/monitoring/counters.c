/*
 * What has happened to a service since this engine started. Changes of master are counted from the
 * history, so that all members count the same, and the death of one loses nothing.
 */
#include "daemon/api/monitoring/counters.h"

#include <stdio.h>
#include <string.h>

#include "daemon/api/status/steps.h"
#include "election/service/keys.h"
#include "system/json.h"

void tally_note(struct counters *t, const struct node_note *note, struct instant now)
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

static void observe_outage(struct counters *t)
{
        if (t->pending.index != 0)
                histogram_observe(&t->changes, t->pending.outage);
        t->pending.index = 0;
}

/* A master that was stopped in good order and is started again has not failed over either. */
static bool is_planned(const struct service_change *change)
{
        return change->cause == FAILOVER_CAUSE_HANDOVER ||
               (change->account.departure.trigger == TRIGGER_STOP &&
                strcmp(change->account.from, change->node) == 0);
}

static void take_change(struct counters *t, const struct service_change *change, uint64_t index)
{
        observe_outage(t); /* that master has never committed */
        if (!failover_cause_changes_master(change->cause))
                return;
        if (t->has_read_history) {
                t->n_changes[change->cause]++;
                t->pending.index = index;
                t->pending.outage = change->took;
        }
        if (!is_planned(change) && change->wall > t->failover_wall) {
                t->failover_wall = change->wall;
                (void)snprintf(t->failover_text, sizeof(t->failover_text), "to %s, because %s",
                               change->node, change->text);
        }
}

static void read_history(struct counters *t, struct store *store, const char *service)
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
                take_change(t, &change, store_node_view(c).created);
                if (change.epoch > t->epoch_read)
                        t->epoch_read = change.epoch;
        }
}

void counters_count_crashes(struct counters *t, const json_t *crashes, int64_t started_msec)
{
        const json_t *crash;
        size_t i;

        json_array_foreach(crashes, i, crash) {
                int64_t msec = integer_at(crash, "time_ms");

                if (msec <= t->crash_msec || msec < started_msec)
                        continue;
                t->crash_msec = msec;
                t->n_crashes++;
        }
}

static void sample_clock(struct counters_clock *c, const struct failover_report *r)
{
        if (r->wall == 0 || r->heard_wall == 0 || r->heard_wall == c->heard_wall)
                return;
        c->heard_wall = r->heard_wall;
        c->offsets_msec[c->n++ % COUNTERS_CLOCK_SAMPLES] = (int64_t)(r->wall / USEC_PER_MSEC) -
                                                           (int64_t)(r->heard_wall / USEC_PER_MSEC);
}

/* A sample is too low by the time that its report was on the way, so the highest is the best. */
int64_t counters_clock_offset_msec(const struct counters *t, node_id id)
{
        const struct counters_clock *c = &t->clocks[id];
        int64_t highest = c->offsets_msec[0];

        for (size_t i = 1; i < COUNTERS_CLOCK_SAMPLES && i < c->n; i++)
                if (c->offsets_msec[i] > highest)
                        highest = c->offsets_msec[i];
        return highest;
}

static void note_position(struct standstill *s, const struct failover_report *r)
{
        if (s->position != r->position.lsn || r->database != FAILOVER_DATABASE_RUNNING ||
            (r->conditions & CONDITION_REJOINING))
                *s = (struct standstill){ r->position.lsn, r->heard };
}

void tally_look(struct counters *t, const struct node *n, size_t service, struct instant now)
{
        const struct failover_report *master;
        struct node_service_view v;

        if (!node_is_current(n))
                return;
        node_service_view(n, service, now, &v);
        if (v.epoch > t->epoch_read)
                read_history(t, node_store(n), v.name);
        t->has_read_history = true;
        if (t->pending.index != 0 &&
            steps_find_outage(node_store(n), v.name, t->pending.index, &t->pending.outage))
                observe_outage(t);
        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                sample_clock(&t->clocks[id], &v.reports[id]);
                note_position(&t->standstills[id], &v.reports[id]);
        }
        master = &v.reports[v.holder];
        if (master->state == FAILOVER_MASTER && position_says_how_far(&master->position))
                trail_add(&t->trail, master->position.lsn, master->heard);
}
