/* Collects the steps of a change of master from the core's notes, and finds them again. */
#include "daemon/api/status/steps.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/service/history-keys.h"

#define CHECKPOINT_COUNTS                                                                          \
        (10 * USEC_PER_SEC) /* as part of a hand-over that closes so soon after it */

static void drop_oldest(struct steps *s)
{
        memmove(s->list, s->list + 1, --s->n * sizeof(s->list[0]));
}

static void add(struct steps *s, struct step step, uint64_t ended)
{
        if (s->n == STEPS_MAX)
                drop_oldest(s);
        step.began = ended - step.took;
        s->list[s->n++] = step;
}

/* The states in which a node waits for the cluster, and runs no step of its own. */
static const char *wait_name(enum failover_state state)
{
        switch (state) {
        case FAILOVER_CANDIDATE:
                return "compare_positions";
        case FAILOVER_CAMPAIGNING:
                return "acquire_lease";
        case FAILOVER_RELEASING:
                return "release_lease";
        default:
                return NULL;
        }
}

static json_t *finish(struct steps *s, const char *key, uint64_t epoch)
{
        json_t *list = json_array();

        for (const struct step *step = s->list; step < s->list + s->n; step++)
                (void)json_array_append_new(
                        list, json_pack("{s:s, s:I, s:I, s:b}", "name", step->name, "at_ms",
                                        (json_int_t)(step->began / USEC_PER_MSEC), "took_ms",
                                        (json_int_t)(step->took / USEC_PER_MSEC), "ok", step->ok));
        s->n = 0;
        s->releasing = 0;
        return json_pack("{s:I, s:o}", key, (json_int_t)epoch, "steps", list);
}

/* A master prepares its hand-over before its state changes. */
static void begin_release(struct steps *s, const struct node_note *note, struct steps_moment at)
{
        const struct step *last = s->n > 0 ? &s->list[s->n - 1] : NULL;
        bool is_prepared = last && note->state_to == FAILOVER_SWITCHING &&
                           strcmp(last->name, failover_step_name(FAILOVER_STEP_CHECKPOINT)) == 0 &&
                           at.wall <= last->began + last->took + CHECKPOINT_COUNTS;

        while (s->n > (is_prepared ? 1 : 0))
                drop_oldest(s);
        s->releasing = note->epoch;
}

static json_t *note_served(struct steps *s, const struct node_note *note, struct steps_moment at)
{
        usec_t waited = instant_until(at.now, s->moved);
        json_t *details;

        if (waited >= USEC_PER_MSEC || !note->ok)
                add(s, (struct step){ "first_commit", .took = waited, .ok = note->ok }, at.wall);
        details = finish(s, "acquired", s->acquired);
        if (note->took > 0)
                (void)json_object_set_new(details, "outage_ms",
                                          json_integer((json_int_t)(note->took / USEC_PER_MSEC)));
        return details;
}

static json_t *note_move(struct steps *s, const struct node_note *note, struct steps_moment at)
{
        const char *name = wait_name(note->state_from);

        if (name)
                add(s, (struct step){ name, .took = instant_until(at.now, s->moved), .ok = true },
                    at.wall);
        s->moved = at.now;
        if (note->state_from == FAILOVER_MASTER)
                begin_release(s, note, at);
        if (note->state_to == FAILOVER_MASTER)
                s->releasing = 0;
        return note->state_to == FAILOVER_STANDBY && s->releasing
                       ? finish(s, "released", s->releasing)
                       : NULL;
}

/* For a standby, a change begins with the last renewal of the lease, or with its release. */
static void note_lease_end(struct steps *s, const struct node_note *note, struct steps_moment at)
{
        usec_t waited = note->type == NODE_NOTE_LEASE_EXPIRED ? at.ttl + note->took : 0;

        while (s->n > 0 && s->list[0].began + waited < at.wall)
                drop_oldest(s);
        if (waited > 0)
                add(s, (struct step){ "lease_expiry", .took = waited, .ok = true }, at.wall);
}

json_t *steps_note(struct steps *s, const struct node_note *note, struct steps_moment at)
{
        switch (note->type) {
        case NODE_NOTE_STEP_ENDED:
                add(s,
                    (struct step){ failover_step_name(note->step), .took = note->took,
                                   .ok = note->ok },
                    at.wall);
                return NULL;
        case NODE_NOTE_LEASE_EXPIRED:
        case NODE_NOTE_LEASE_RELEASED:
                if (!s->releasing)
                        note_lease_end(s, note, at);
                return NULL;
        case NODE_NOTE_MOVED:
                return note_move(s, note, at);
        case NODE_NOTE_FAILOVER:
                if (note->is_change)
                        s->acquired = note->epoch;
                return NULL;
        case NODE_NOTE_SERVED:
                return note_served(s, note, at);
        default:
                return NULL;
        }
}

static json_int_t number_at(const json_t *o, const char *key)
{
        return json_integer_value(json_object_get(o, key));
}

char *steps_describe(const json_t *details)
{
        struct buffer b = { 0 };
        const json_t *step;
        size_t i;

        buffer_put_text(&b, number_at(details, "released") ? "gave up the service"
                                                           : "took over the service");
        json_array_foreach(json_object_get(details, "steps"), i, step) {
                char text[NAME_SIZE + 32];

                (void)snprintf(text, sizeof(text), "%s %s %lld ms", i == 0 ? ":" : ",",
                               json_string_value(json_object_get(step, "name")),
                               number_at(step, "took_ms"));
                buffer_put_text(&b, text);
        }
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

static json_t *details_of(const char *value)
{
        _cleanup_(freep) char *copy = must_copy(value, strlen(value) + 1);
        struct history_event event;

        return history_event_parse(copy, &event) && event.details
                       ? json_loads(event.details, 0, NULL)
                       : NULL;
}

bool steps_find_outage(struct store *store, const char *service, uint64_t index, usec_t *ret)
{
        char kinds[HISTORY_PATH_SIZE], path[HISTORY_PATH_SIZE + sizeof(STEPS_KIND)];
        const struct store_node *directory;

        history_directory(service, kinds);
        (void)snprintf(path, sizeof(path), "%s/%s", kinds, STEPS_KIND);
        if (store_get(store, path, &directory) != STORE_OK)
                return false;
        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c)) {
                const struct store_view key = store_node_view(c);
                json_auto_t *details = key.value && key.created > index ? details_of(key.value)
                                                                        : NULL;

                if (number_at(details, "acquired") == 0)
                        continue;
                if (json_object_get(details, "outage_ms"))
                        *ret = (usec_t)number_at(details, "outage_ms") * USEC_PER_MSEC;
                return true;
        }
        return false;
}

static const char *time_of(const json_t *entry)
{
        const char *at = json_string_value(json_object_get(entry, "at"));

        return at ? at : "";
}

/* A restart in place keeps the epoch, so several changes can have the same one. */
static bool is_about(const json_t *event, const json_t *changes, size_t i)
{
        const json_t *details = json_object_get(event, "details"),
                     *change = json_array_get(changes, i);
        json_int_t released = number_at(details, "released");

        if (released == 0)
                return number_at(change, "epoch") == number_at(details, "acquired") &&
                       strcmp(time_of(change), time_of(event)) <= 0;
        return i > 0 && number_at(json_array_get(changes, i - 1), "epoch") == released &&
               number_at(change, "epoch") != released;
}

/* Keeps the order in which the steps began. */
static void insert(json_t *change, json_t *step)
{
        json_t *list = json_object_get(change, "steps");
        size_t i = json_array_size(list);

        if (!list) {
                (void)json_object_set_new(change, "steps", json_pack("[o]", step));
                return;
        }
        while (i > 0 && number_at(json_array_get(list, i - 1), "at_ms") > number_at(step, "at_ms"))
                i--;
        (void)json_array_insert_new(list, i, step);
}

static void attach(json_t *change, const json_t *event)
{
        const json_t *details = json_object_get(event, "details");
        json_t *step;
        size_t i;

        if (json_object_get(details, "outage_ms"))
                (void)json_object_set(change, "outage_ms", json_object_get(details, "outage_ms"));
        json_array_foreach(json_object_get(details, "steps"), i, step) {
                (void)json_object_set(step, "node", json_object_get(event, "node"));
                insert(change, json_incref(step));
        }
}

void steps_attach(json_t *changes, const json_t *events)
{
        const json_t *event;
        size_t k;

        json_array_foreach(events, k, event) {
                size_t i = json_array_size(changes);

                while (i > 0 && !is_about(event, changes, i - 1))
                        i--;
                if (i > 0)
                        attach(json_array_get(changes, i - 1), event);
        }
}
