/*
 * Applies the engine's order of synchronous replication, and reports what is really in force. The engine
 * promises zero loss on the strength of that answer, so it must never claim too much: the job repeats, in
 * case somebody changes the settings, and the answer counts no standby while a non-member can acknowledge
 * commits.
 */
#include "actions/agent/sync.h"

#include <stdio.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "election/base/words.h"

#define LOOK_INTERVAL (5 * USEC_PER_SEC)
#define UNKNOWN_CLIENT_INTERVAL USEC_PER_SEC
#define RETRY (500 * USEC_PER_MSEC)
#define JOB_LIMIT (10 * USEC_PER_SEC)
/* An unknown client counts as present for this long after it has left: such programs reconnect after 5 s. */
#define QUARANTINE (12 * USEC_PER_SEC)

bool sync_names(const struct sync_wanted *wanted, const char *name)
{
        for (unsigned i = 0; i < wanted->n_standbys; i++)
                if (strcmp(wanted->standbys[i], name) == 0)
                        return true;
        return false;
}

void sync_take(struct agent *a, const json_t *order)
{
        const json_t *standbys = json_object_get(order, "standbys");
        struct sync_wanted wanted = {
                .is_known = true,
                .id = (uint64_t)json_integer_value(json_object_get(order, "id")),
                .number = (unsigned)json_integer_value(json_object_get(order, "number")),
                .is_spare = json_is_true(json_object_get(order, "spare")),
        };

        /* A step may have waited in the executor while a later order passed. */
        if (wanted.id != 0 && wanted.id < a->sync.wanted.id)
                return;
        for (size_t i = 0; i < json_array_size(standbys) && i < MEMBERS_MAX; i++) {
                const char *name = json_string_value(json_array_get(standbys, i));

                if (name && name_is_valid(name))
                        snprintf(wanted.standbys[wanted.n_standbys++], NAME_SIZE, "%s", name);
        }
        if (sync_is_unmanaged(&a->sync.wanted) && wanted.id != 0)
                tasks_yield_to_sync(a);
        /* The running job can take seconds, and clients may be waiting for the next one. */
        if (wanted.id != a->sync.wanted.id &&
            (a->sync.found.is_unfinished || (wanted.number == 0 && a->sync.wanted.number > 0)))
                sync_yield(a);
        a->sync.wanted = wanted;
        if (json_is_true(json_object_get(order, "measure_stall")))
                stall_measure(a);
}

void sync_see_unknown_client(struct agent *a, const char *text)
{
        struct sync_unknown_client *x = &a->sync.stranger;
        struct instant now = clock_now();
        bool is_new = x->text[0] == '\0';

        if (sync_is_unmanaged(&a->sync.wanted)) {
                *x = (struct sync_unknown_client){ 0 };
        } else if (text[0] == '\0') {
                x->is_gone = !is_new && instant_reached(instant_after(x->seen, QUARANTINE), now);
        } else {
                *x = (struct sync_unknown_client){ .seen = now };
                words_print(x->text, sizeof(x->text), "%s", text);
                if (is_new && a->sync.wanted.id != 0) {
                        agent_log(a, "warning", "%s", text);
                        status_send(a, true);
                }
        }
}

/*
 * Keeps the position of the first answer to an order, because the standbys need a fixed goal to reach.
 * Commits that an unknown client has acknowledged lie beyond it, so it is read anew once the unknown client is gone.
 */
static void take_answer(struct agent *a, const struct sync_found *found)
{
        struct sync *s = &a->sync;

        if (found->knows_unknown_clients)
                sync_see_unknown_client(a, found->unknown_client);
        s->found.local_state = found->local_state;
        if (s->found.id != s->id_begun || s->found.lsn == 0 || found->lsn == 0 ||
            s->stranger.is_outlived)
                s->found.lsn = found->lsn;
        if (s->stranger.is_outlived)
                s->stranger = (struct sync_unknown_client){ 0 };
        s->found.id = s->id_begun;
        s->found.number = found->number;
        s->found.is_unfinished = found->is_unfinished;
        agent_warn(a, s->found.escape, found->escape);
        agent_warn(a, s->found.delay, found->delay);
}

static void on_done(struct agent *a, const struct work_result *result)
{
        struct sync *s = &a->sync;
        char trouble[TEXT_SIZE] = "";

        s->worker = NULL;
        lending_end(a, s, result->ok);
        s->again = instant_after(clock_now(), result->ok ? LOOK_INTERVAL : RETRY);
        if (!result->ok && suspension_excuses(a))
                return;
        if (result->ok)
                take_answer(a, &result->sync);
        else if (
                s->has_failed) /* a single failure may be the server's crash, which bypasses nothing */
                words_print(trouble, sizeof(trouble), "cannot verify synchronous replication: %s",
                            result->error);
        s->has_failed = !result->ok;
        if (result->ok && s->found.is_unfinished)
                s->is_hurried = true;
        if (s->stranger.text[0] != '\0')
                s->again = instant_earlier(s->again,
                                           instant_after(clock_now(), UNKNOWN_CLIENT_INTERVAL));
        agent_warn(a, s->trouble, trouble);
        status_send(a, true);
        sync_look(a);
}

static bool is_undisturbed(const struct agent *a)
{
        return a->locked && a->watch.state == WATCH_ALIVE && !a->watch.foreign &&
               !a->closing.active && !a->suspension.is_active &&
               a->database->role(a) != ROLE_UNKNOWN &&
               (!a->step || a->step->type == FAILOVER_STEP_CHECKPOINT ||
                (a->step->admits_sync && a->sync.wanted.number == 0));
}

void sync_look(struct agent *a)
{
        struct instant now = clock_now();
        struct work_order order = { .epoch = a->epoch.highest,
                                    .deadline = instant_after(now, JOB_LIMIT / 2) };
        struct sync *s = &a->sync;
        bool is_primary;

        if (!a->database->synchronize || (s->wanted.id == 0 && s->found.id == 0) || s->worker ||
            !is_undisturbed(a))
                return;
        is_primary = a->database->role(a) == ROLE_PRIMARY;
        if (s->id_begun == s->wanted.id && s->was_primary == is_primary && !s->is_hurried &&
            (!instant_reached(s->again, now) || !lending_begin(a, s, s->again, &order.loan)))
                return;
        s->id_begun = s->wanted.id;
        s->was_primary = is_primary;
        s->again = INSTANT_NEVER;
        s->is_hurried = false;
        s->stranger.is_outlived = s->stranger.is_gone;
        if (s->wanted.number == 0) /* claim no standby, even if the job is cancelled halfway */
                s->found.number = 0;
        /* on failure, the next call tries again */
        if (agent_work(a, a->database->synchronize, &order, JOB_LIMIT, on_done, &s->worker) < 0)
                lending_end(a, s, true);
}

void sync_hurry(struct agent *a)
{
        a->sync.is_hurried = true;
        sync_look(a);
}

void sync_admit(struct agent *a, struct step *s)
{
        s->admits_sync = true;
        sync_look(a);
}

void sync_yield(struct agent *a)
{
        process_cancel(a->sync.worker);
        a->sync.worker = NULL;
        lending_end(a, &a->sync, false);
}

void sync_forget(struct agent *a)
{
        struct sync fresh = { .wanted = a->sync.wanted };

        sync_yield(a);
        stall_see(a, false, 0);
        memcpy(fresh.found.escape, a->sync.found.escape, sizeof(fresh.found.escape));
        a->sync = fresh;
}
