/*
 * Creates, moves and drops the copies of users' slots, as owner.c decides.
 *
 * The master creates the copies. Only a standby that keeps a copy moving lets it hold WAL, so none piles up where
 * failoverd is stopped or of an earlier version.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/slots/slots.h"
#include "system/clock.h"

static uint64_t new_id(void)
{
        uint64_t id = 0;

        if (getrandom(&id, sizeof(id), 0) != sizeof(id))
                id = clock_wall(); /* it only has to differ from earlier slots of that name */
        return MAX(id, SLOT_ID_OF_1_1 + 1);
}

/* --- Changing a slot. One that fails must not keep the others from moving, so it is only noted. */

static void doubt(struct work *w, const char *text)
{
        if (w->found->doubt[0] == '\0')
                (void)snprintf(w->found->doubt, sizeof(w->found->doubt), "%s", text);
}

/* A full disk must stop neither a switchover nor the drop of a slot. */
static bool save(struct work *w, const struct survey *ours)
{
        if (survey_save(w, &ours->slots) == 0)
                return true;
        doubt(w, work_text("slots would not survive a change of master: %s", w->error));
        w->error[0] = '\0';
        return false;
}

/* @call is what follows SELECT. Returns whether it has worked. */
static bool change(struct work *w, PGconn *conn, const char *name, const char *call)
{
        _cleanup_(PQclearp)
        PGresult *result = PQexec(conn, work_text("SELECT pg_catalog.%s", call));
        const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
        const char *why = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);

        if (PQresultStatus(result) == PGRES_TUPLES_OK)
                return true;
        /* Duplicate, undefined or in use: the agent on the other node, or a user, was faster. */
        if (!state || !strstr("42710 42704 55006", state))
                doubt(w, work_text("slot %s would not survive a change of master: %s", name,
                                   why ? why : "the connection was lost"));
        return false;
}

static bool create(struct work *w, PGconn *conn, const char *name, bool keeps_wal)
{
        return change(w, conn, name,
                      work_text("pg_create_physical_replication_slot('%s', %s)", name,
                                keeps_wal ? "true" : "false"));
}

static bool drop(struct work *w, PGconn *conn, const char *name)
{
        return change(w, conn, name, work_text("pg_drop_replication_slot('%s')", name));
}

/* A slot cannot move back, nor beyond what its server has. */
static void advance(struct work *w, PGconn *conn, const struct slot *model)
{
        char lsn[LSN_SIZE];

        lsn_print(model->restart, lsn);
        (void)change(
                w, conn, model->tag.name,
                work_text("pg_replication_slot_advance(slot_name, goal) FROM pg_replication_slots,"
                          " least('%s', CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()"
                          " ELSE pg_current_wal_flush_lsn() END) goal"
                          " WHERE slot_name = '%s' AND restart_lsn < goal AND wal_status <> 'lost'",
                          lsn, model->tag.name));
}

/* Its tag stays in the ledger, where the next run takes it as the proof. */
static bool drop_ours(struct work *w, const struct survey *ours, const struct slot *slot)
{
        if (!drop(w, ours->conn, slot->tag.name))
                return false;
        work_log("info", "dropped slot %s: %s no longer has it", slot->tag.name,
                 w->order.primary.name);
        return true;
}

/* --- On a standby */

/* Where the WAL on this standby begins, and where a slot that is created now does. */
struct reach {
        uint64_t oldest, redo;
};

static int find_reach(struct work *w, PGconn *conn, struct reach *ret)
{
        static const char sql[] =
                "SELECT concat_ws(' ', (SELECT min(substr(name, 9) COLLATE \"C\") FROM pg_ls_waldir()"
                " WHERE name ~ '^[0-9A-F]{24}$'), pg_size_bytes(current_setting('wal_segment_size')),"
                " (SELECT redo_lsn - '0/0' FROM pg_control_checkpoint()))";
        char answer[TEXT_SIZE], *rest;
        uint64_t file, segment_size;

        TRY(work_ask(w, conn, sql, answer));
        file = strtoull(answer, &rest, 16); /* the upper half of an LSN, and a segment in that */
        segment_size = strtoull(rest, &rest, 10);
        ret->oldest = (file & ~(uint64_t)UINT32_MAX) + (file & UINT32_MAX) * segment_size;
        ret->redo = strtoull(rest, NULL, 10);
        return 0;
}

/*
 * A former master's slot has the last feedback of its reader, and the copy of a dropped slot can be ahead of its
 * successor. Only a new slot mends either, and it must not skip WAL.
 */
static bool needs_replacing(const struct slot *copy, const struct slot *model,
                            const struct reach *reach)
{
        return (copy->restart != 0) != (model->restart != 0) ||
               (copy->has_feedback && model->restart >= reach->redo) ||
               (copy->tag.id != model->tag.id && model->tag.role != SLOT_UNTAGGED &&
                copy->restart > MAX(model->restart, reach->redo));
}

/* The offer to ourselves tells whose the slot is, if this job is cut off before it has a tag. */
static struct slot *make_copy(struct work *w, struct survey *ours, const struct slot *model)
{
        const char *name = model->tag.name;
        struct slot *copy = slots_find(&ours->slots, name);
        char restart[TEXT_SIZE];

        if (copy)
                copy->tag.role = SLOT_COPY; /* so that its drop proves nothing */
        slots_note_offer(&ours->slots, name, ours->slots.node, true);
        if (!save(w, ours) || (copy && !drop(w, ours->conn, name)))
                return NULL;
        if (copy)
                copy->tag.role = SLOT_UNTAGGED;
        if (!create(w, ours->conn, name, model->restart != 0) ||
            work_ask(
                    w, ours->conn,
                    work_text("SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = '%s'",
                              name),
                    restart) < 0)
                return NULL;
        if (!copy)
                copy = slots_add(&ours->slots, name);
        copy->restart = 0;
        (void)lsn_parse(restart, &copy->restart); /* null stays 0 */
        return copy;
}

static void follow(struct work *w, struct survey *ours, const struct slot *model,
                   const struct reach *reach)
{
        const char *name = model->tag.name;
        struct slot *copy = slots_find(&ours->slots, name);
        struct slot_tag tag = slot_tag_of_copy(model, ours->slots.node);

        /* The master's slot can be behind the reader, until that connects there. */
        if (copy && (copy->tag.id == tag.id || model->tag.role == SLOT_UNTAGGED))
                tag.fetched = copy->tag.role == SLOT_COPY ? copy->tag.fetched : copy->restart;
        if (!copy || copy->tag.role != SLOT_COPY)
                work_log("info", "slot %s now follows the one on %s", name, w->order.primary.name);
        if (!copy || needs_replacing(copy, model, reach))
                copy = make_copy(w, ours, model);
        if (!copy)
                return;
        tag.limit = MAX(copy->restart, model->restart);
        copy->tag = tag;
        slots_forget_offers(&ours->slots, name, NULL);
        if (!save(w, ours) || model->restart == 0)
                return;
        advance(w, ours->conn, model);
        if (MAX(model->restart, tag.fetched) < reach->oldest)
                doubt(w,
                      work_text("it lacks WAL that the reader of slot %s has yet to fetch from %s",
                                name, w->order.primary.name));
}

static void tend_on_standby(struct work *w, struct survey *ours, const struct slot_case *c,
                            const struct reach *reach)
{
        bool was_untagged = c->slot->tag.role == SLOT_UNTAGGED;
        enum slot_fate fate = slot_judge_on_standby(c);

        if (fate == SLOT_FOLLOWS && was_untagged && c->slot->tag.role == SLOT_COPY)
                work_log("info", "slot %s now follows the one on %s", c->slot->tag.name,
                         w->order.primary.name);
        if (fate == SLOT_FOLLOWS)
                follow(w, ours, slots_find(c->theirs, c->slot->tag.name), reach);
        else if (fate == SLOT_GOES && drop_ours(w, ours, c->slot))
                slots_forget_offers(&ours->slots, c->slot->tag.name, NULL);
}

static int keep_copies(struct work *w, struct survey *ours)
{
        _cleanup_(survey_done) struct survey theirs = { 0 };
        struct slot_case c = { .ours = &ours->slots, .theirs = &theirs.slots };
        struct reach reach;

        TRY(survey_theirs(w, &theirs, true));
        TRY(find_reach(w, ours->conn, &reach));
        for (size_t i = 0; i < ours->slots.n; i++) {
                c.slot = &ours->slots.list[i];
                c.new_id = new_id();
                tend_on_standby(w, ours, &c, &reach);
        }
        for (size_t i = 0; i < theirs.slots.n; i++) {
                const struct slot *model = &theirs.slots.list[i];

                /* A master that keeps a ledger will tag a new slot in a moment, and offer it. */
                if (!slots_find(&ours->slots, model->tag.name) &&
                    (model->tag.role != SLOT_UNTAGGED || !theirs.slots.has_ledger) &&
                    !slot_is_dropped(model, &theirs.slots, &ours->slots))
                        follow(w, ours, model, &reach);
        }
        slots_forget_offers(&ours->slots, NULL, ours->slots.node);
        slots_learn_drops(&ours->slots, &theirs.slots);
        (void)save(w, ours);
        return 0;
}

/* --- On the master */

/*
 * Creates the copy on a standby. On a switchover's target it reserves WAL at once, as that agent has no time
 * to do so.
 */
static void offer(struct work *w, struct survey *ours, const struct survey *theirs,
                  const struct slot *own)
{
        const char *name = own->tag.name, *node = theirs->slots.node;
        const struct slot *copy = slots_find(&theirs->slots, name);
        bool keeps_wal = w->order.details->target[0] != '\0' && own->restart != 0;

        if (copy && copy->tag.role != SLOT_UNTAGGED)
                slots_forget_offers(&ours->slots, name, node);
        else if (copy && !theirs->slots.has_ledger && !slots_find_offer(&ours->slots, name, node))
                slots_note_offer(&ours->slots, name, node, false); /* version 1.1 has made it */
        if (copy &&
            !(keeps_wal && copy->restart == 0 && slot_is_spare(copy, &theirs->slots, &ours->slots)))
                return;
        slots_note_offer(&ours->slots, name, node, keeps_wal);
        (void)save(w, ours); /* without the note, the copy still keeps the reader's WAL */
        if ((copy && !drop(w, theirs->conn, name)) || !create(w, theirs->conn, name, keeps_wal))
                slots_forget_offers(&ours->slots, name, node);
}

/* The reader of @own is on a standby, so nobody else would move it. */
static void trail(struct work *w, const struct survey *ours, struct slot *own,
                  const struct slot *model)
{
        own->tag.limit = MAX(own->restart, model->restart);
        if (save(w, ours))
                advance(w, ours->conn, model);
}

/* A standby would drop them too, but it may be promoted first. */
static void withdraw_copies(struct work *w, struct survey *ours, const struct survey *theirs)
{
        const struct slots *standby = &theirs->slots;

        for (size_t i = 0; i < standby->n; i++) {
                const struct slot *copy = &standby->list[i];

                if (!slots_find(&ours->slots, copy->tag.name) &&
                    slot_is_spare(copy, standby, &ours->slots) &&
                    drop(w, theirs->conn, copy->tag.name)) {
                        work_log("info", "dropped the copy of slot %s on %s", copy->tag.name,
                                 standby->node);
                        slots_forget_offers(&ours->slots, copy->tag.name, standby->node);
                }
        }
}

/* A standby that refuses us is reported by the probe of the standbys. Returns whether a slot of ours has gone. */
static bool visit(struct work *w, struct survey *ours)
{
        _cleanup_(survey_done) struct survey theirs = { 0 };
        struct slot_case c = { .ours = &ours->slots, .theirs = &theirs.slots };
        bool has_dropped = false;

        if (survey_theirs(w, &theirs, false) < 0)
                return false;
        for (size_t i = 0; i < ours->slots.n; i++) {
                enum slot_fate fate;

                c.slot = &ours->slots.list[i];
                fate = slot_judge_on_master(&c);
                if (fate == SLOT_GOES)
                        has_dropped |= drop_ours(w, ours, c.slot);
                else if (fate == SLOT_FOLLOWS)
                        trail(w, ours, c.slot, slots_find(c.theirs, c.slot->tag.name));
                else
                        offer(w, ours, &theirs, c.slot);
        }
        withdraw_copies(w, ours, &theirs);
        (void)save(w, ours);
        return has_dropped;
}

static int tag_on_master(struct work *w, struct survey *ours)
{
        slots_done(&ours->slots);
        ours->slots = (struct slots){ 0 };
        TRY(survey_ours(w, ours, true));
        for (size_t i = 0; i < ours->slots.n; i++)
                slot_tag_on_master(&ours->slots.list[i], new_id());
        (void)save(w, ours);
        return 0;
}

static int spread_slots(struct work *w, struct survey *ours)
{
        const char *successor = w->order.details->target;
        char streaming[TEXT_SIZE];

        TRY(tag_on_master(w, ours));
        for (size_t i = 0; ours->slots.n + ours->slots.n_notes > 0 && i < w->settings->n_members;
             i++) {
                _cleanup_(freep) char *name = text_sql_quote(w->settings->members[i].name);

                w->order.primary = w->settings->members[i];
                if (successor[0] != '\0' && strcmp(successor, w->order.primary.name) != 0)
                        continue;
                TRY(work_ask(
                        w, ours->conn,
                        work_text("SELECT 1 FROM pg_stat_replication WHERE application_name = %s",
                                  name),
                        streaming));
                if (streaming[0] != '\0' && strcmp(w->order.primary.name, w->settings->node) != 0 &&
                    visit(w, ours))
                        TRY(tag_on_master(w, ours));
        }
        return 0;
}

int work_user_slots(struct work *w)
{
        _cleanup_(survey_done) struct survey ours = { 0 };

        TRY(work_connect_locally(w, NULL, NULL, &ours.conn));
        TRY(revival_run(w, ours.conn));
        if (w->order.has_primary) {
                TRY(survey_ours(w, &ours, false));
                return keep_copies(w, &ours);
        }
        TRY(spread_slots(w, &ours));
        if (w->order.details->target[0] != '\0' && w->found->doubt[0] != '\0')
                work_log("warning", "%s", w->found->doubt);
        return 0;
}

int user_slots_disown(struct work *w, PGconn *conn, bool is_master)
{
        struct survey ours = { .conn = conn };
        int r = survey_ours(w, &ours, is_master);

        for (size_t i = 0; !is_master && i < ours.slots.n; i++)
                if (ours.slots.list[i].tag.role == SLOT_COPY)
                        (void)drop(w, conn, ours.slots.list[i].tag.name); /* unless it is read */
        if (r == 0)
                r = survey_erase(w, &ours.slots);
        slots_done(&ours.slots);
        return r;
}
