/* Steps of a running standby: whom it follows, where it is, and the slots of the members. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/stages.h"

enum {
        FROZEN_ANSWERS = 3, /* in a row, before the receiver is believed to be gone for good */
};

#define STANDBY_LIMIT (60 * USEC_PER_SEC)
#define CHECK_INTERVAL USEC_PER_SEC /* between two comparisons of the histories */

static enum progress standby_check(struct agent *a, struct step *s)
{
        if (a->watch.state == WATCH_ALIVE && !a->server->view.known)
                return stage_known(a, s) == STEP_FAILED ? STEP_FAILED : STEP_WAIT;
        if (a->watch.state != WATCH_ALIVE || !a->server->view.in_recovery)
                return step_fail(s, "no standby is running here");
        return STEP_NEXT;
}

/* --- follow */

static bool is_streaming_from(const struct agent *a, const struct step *s)
{
        const struct view *v = &a->server->view;

        if (!v->known || !v->in_recovery || !v->streaming)
                return false;
        if (s->order.primary.is_upstream)
                return v->leads;
        return !s->order.has_primary || (strcmp(v->upstream, s->order.primary.address) == 0 &&
                                     v->upstream_port == s->order.primary.port);
}

static enum progress follow_work(struct agent *a, struct step *s)
{
        enum progress progress = stage_work(a, s, work_follow);

        if (progress == STEP_NEXT) {
                a->needs_rewind = false;
                s->notes->checked = clock_now();
                watch_signal(a, SIGHUP);
        }
        return progress;
}

enum progress stage_streaming(struct agent *a, struct step *s)
{
        if (s->fresh) {
                s->notes->checked = clock_now();
                s->notes->quiet = 0;
        }
        if (s->notes->quiet > 0 && is_streaming_from(a, s)) {
                a->needs_rewind = false;
                return STEP_NEXT;
        }
        if (a->watch.state != WATCH_ALIVE)
                return stage_explain(a, s);
        (void)step_fail(s, "it is not streaming from its primary yet");
        if (stage_look(a, s) == STEP_NEXT)
                s->notes->quiet++; /* an answer from after the reload */
        return STEP_WAIT;
}

/* What could not be told at first (replay was behind) may show now: is this still our history? */
static enum progress follow_wait(struct agent *a, struct step *s)
{
        struct instant now = clock_now();
        enum progress progress = stage_streaming(a, s);

        s->notes->is_check_due = progress == STEP_WAIT && !s->notes->asking &&
                                 instant_reached(instant_after(s->notes->checked, CHECK_INTERVAL),
                                                 now);
        return s->notes->is_check_due ? STEP_NEXT : progress;
}

static enum progress follow_stages(struct agent *a, struct step *s)
{
        struct notes *n = s->notes;

        STAGES(s) {
                RUN(s, standby_check(a, s));
                do {
                        RUN(s, follow_work(a, s));
                        RUN(s, stage_start(a, s));
                        RUN(s, stage_known(a, s));
                        RUN(s, follow_wait(a, s));
                } while (n->is_check_due);
        }
        return STEP_NEXT;
}

const struct step_kind step_follow = {
        .run = follow_stages,
        .limit = STANDBY_LIMIT,
};

const struct step_kind step_unfreeze = {
        .run = follow_stages,
        .limit = STANDBY_LIMIT,
};

/* --- freeze */

static enum progress freeze_work(struct agent *a, struct step *s)
{
        enum progress progress = stage_work(a, s, work_freeze);

        if (progress == STEP_NEXT)
                watch_signal(a, SIGHUP);
        return progress;
}

/*
 * A receiver flushes what it has when it ends, so the position is final once it is gone. The
 * startup process may not have read the reload yet when it is first seen missing.
 */
static enum progress freeze_wait(struct agent *a, struct step *s)
{
        if (s->fresh)
                s->notes->quiet = 0;
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server exited");
        if (stage_look(a, s) != STEP_NEXT)
                return STEP_WAIT;
        s->notes->quiet = a->server->view.frozen ? s->notes->quiet + 1 : 0;
        return s->notes->quiet >= FROZEN_ANSWERS ? STEP_NEXT : STEP_WAIT;
}

static enum progress freeze_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, standby_check(a, s));
                RUN(s, freeze_work(a, s));
                RUN(s, freeze_wait(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_freeze = {
        .run = freeze_stages,
        .limit = STANDBY_LIMIT,
};

/* --- position */

static enum progress position_look(struct agent *a, struct step *s)
{
        if (a->watch.state != WATCH_ALIVE)
                return step_fail(s, "the server is not running");
        return stage_look(a, s);
}

const struct step_kind step_position = {
        .run = position_look,
        .limit = 10 * USEC_PER_SEC,
};

/* --- slots */

static enum progress ask_with_names(struct agent *a, struct step *s, const char *before,
                                    const char *after)
{
        _cleanup_(buffer_done)
        struct buffer sql = { 0 };

        if (a->watch.state != WATCH_ALIVE || !a->server->view.known)
                return step_fail(s, "the server is not running");
        buffer_put_text(&sql, before);
        work_put_slot_names(&sql, &a->settings);
        buffer_put_text(&sql, after);
        buffer_put_u8(&sql, '\0');
        return stage_ask(a, s, a->server->acting, (const char *)sql.bytes);
}

/* On a standby the periodic round creates and advances the same slots, and one of the two would fail. */
static enum progress slots_await_round(struct agent *a, struct step *s)
{
        const struct session *round = a->server->probing;

        (void)s;
        if (a->server->view.in_recovery && session_is_connected(round) && !session_is_free(round))
                return STEP_WAIT;
        return STEP_NEXT;
}

static enum progress slots_create(struct agent *a, struct step *s)
{
        return ask_with_names(a, s,
                              "SELECT pg_create_physical_replication_slot(name, true) FROM unnest",
                              " AS name WHERE name NOT IN"
                              " (SELECT slot_name FROM pg_replication_slots)");
}

/*
 * Nobody reads a standby's slots, so they are moved to what is replayed here: after a promotion
 * the others find what they miss, and until then no more WAL is kept than that. A member that is
 * behind us then misses some of it only if the primary before us had let it go as well.
 */
static enum progress slots_advance(struct agent *a, struct step *s)
{
        if (!a->server->view.in_recovery)
                return STEP_NEXT;
        return ask_with_names(a, s,
                              "SELECT pg_replication_slot_advance(slot_name,"
                              " pg_last_wal_replay_lsn()) FROM pg_replication_slots"
                              " WHERE NOT active AND slot_type = 'physical'"
                              " AND restart_lsn < pg_last_wal_replay_lsn() AND slot_name = ANY",
                              "");
}

static enum progress slots_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, slots_await_round(a, s));
                RUN(s, slots_create(a, s));
                RUN(s, slots_advance(a, s));
        }
        return STEP_NEXT;
}

const struct step_kind step_slots = {
        .run = slots_stages,
        .limit = 10 * USEC_PER_SEC,
};
