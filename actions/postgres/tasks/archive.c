/*
 * Prevents gaps in the WAL archive. A former primary may have WAL that it never archived, and as a standby it
 * never will. One task saves those files once the standby streams, and another archives them, whether or not
 * the server runs; work-archive.c has both jobs. A query also warns if a primary's archiving is stuck.
 */
#include <stdio.h>
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

enum {
        /* quick retries while a standby may not have reached its primary's timeline */
        QUICK_LOOKS = 10,
        QUICK_TRIES = 3, /* of a command that fails, as by PostgreSQL; then once a minute */
};

#define ROUND (10 * USEC_PER_SEC) /* after this, the archiving job ends and starts anew */
#define SILENCE_MAX (60 * USEC_PER_SEC) /* before a running archive_command is reported as hung */
#define LOOK_AGAIN USEC_PER_SEC
#define LOOK_INTERVAL (60 * USEC_PER_SEC)
/* between two tries, check whether an operator has deleted the files */
#define LOOK_FOR_FILES (3 * USEC_PER_SEC)

static void archive_soon(struct agent *a)
{
        struct task *t = task_of(a, &archive_task);

        t->again = a->server->archive.retry_at = INSTANT_NEVER;
        t->hurried = clock_now(); /* a run that is under way may miss the new files */
}

static void on_kept(struct agent *a, struct task *t, const struct work_result *result)
{
        struct archive *x = &a->server->archive;

        x->is_kept = result->ok && !result->found->wal_waits;
        x->lacks_space = !result->ok;
        x->n_looks++;
        if (result->ok && x->n_looks < QUICK_LOOKS)
                t->again = instant_after(clock_now(), LOOK_AGAIN);
        archive_soon(a);
        if (!result->ok)
                agent_warn(a, x->warning, result->error);
        status_send(a, false);
}

/* An operator may shut the machine down on this word, so both jobs must be done, and in this order. */
static void tell_if_complete(struct agent *a, const struct task *t,
                             const struct work_result *result)
{
        struct archive *x = &a->server->archive;

        x->is_drained = result->ok && !result->found->wal_waits &&
                        (x->is_drained || result->found->has_archived);
        if (!x->is_drained || !x->is_kept || t->hurried.usec > t->begun.usec)
                return;
        x->is_drained = false;
        agent_log(a, "info", "all WAL that this server wrote as the primary is archived");
}

static void on_archived(struct agent *a, struct task *t, const struct work_result *result)
{
        struct archive *x = &a->server->archive;
        usec_t pause = result->found->wal_waits ? 0 : LOOK_INTERVAL;

        tell_if_complete(a, t, result);
        if (x->only_looks && result->found->wal_waits) {
                t->again = instant_after(clock_now(), LOOK_FOR_FILES);
                return;
        }
        x->n_failed = result->ok ? 0 : x->n_failed + 1;
        x->retry_at = INSTANT_NEVER;
        if (x->n_failed >= QUICK_TRIES) {
                x->retry_at = instant_after(clock_now(), LOOK_INTERVAL);
                pause = LOOK_FOR_FILES;
        } else if (x->n_failed > 0) {
                pause = LOOK_AGAIN;
        }
        t->again = instant_after(clock_now(), pause);
        if (!result->ok || !x->lacks_space)
                agent_warn(a, x->warning, result->ok ? "" : result->error);
        status_send(a, false);
}

/* Only a standby that streams knows which of its WAL is part of the new primary's history. */
static bool may_keep(const struct agent *a)
{
        return a->server->view.streaming && !a->server->archive.is_kept;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        order->deadline = instant_after(clock_now(), ROUND);
        details->timeline = a->server->view.timeline;
}

static void prepare_archive(struct agent *a, struct work_order *order, struct details *details)
{
        struct archive *x = &a->server->archive;

        prepare(a, order, details);
        details->only_looks = x->only_looks = !instant_reached(x->retry_at, clock_now());
}

static void watch_command(struct agent *a, struct task *t)
{
        if (t->worker && instant_reached(instant_after(t->begun, SILENCE_MAX), clock_now()))
                agent_warn(
                        a, a->server->archive.warning,
                        "archive_command hangs: WAL that this server wrote as the primary is waiting for it");
}

static void let_go(struct agent *a)
{
        struct archive *x = &a->server->archive;

        x->is_kept = x->lacks_space = false;
        x->n_looks = 0;
        archive_soon(a);
}

const struct task_kind archive_keep_task = {
        .job = work_keep_unarchived,
        .interval = LOOK_INTERVAL,
        .limit = USEC_INFINITY,
        .is_due = may_keep,
        .prepare = prepare,
        .on_done = on_kept,
        .forget = let_go,
};

const struct task_kind archive_task = {
        .job = work_archive,
        .limit = USEC_INFINITY,
        .outlives_server = true,
        .watch = watch_command,
        .prepare = prepare_archive,
        .on_done = on_archived,
};

/* --- What this server archives by itself, as the primary */

static void take_archive(struct agent *a, const PGresult *result)
{
        char text[TEXT_SIZE] = "";

        if (PQntuples(result) > 0)
                snprintf(
                        text, sizeof(text),
                        "no WAL was archived for %s min: %s files are waiting for archive_command; "
                        "see its errors in the server's log, and repair it before pg_wal fills up",
                        PQgetvalue(result, 0, 0), PQgetvalue(result, 0, 1));
        agent_warn(a, a->server->archive_warning, text);
}

const struct question archive_late = {
        /* Returns a row only if WAL has waited for a minute in which nothing was archived. */
        .before =
                "SELECT extract(epoch FROM now() - min(modification))::int / 60, count(*)"
                " FROM pg_ls_archive_statusdir() WHERE NOT pg_is_in_recovery() AND name LIKE '%.ready'"
                " HAVING min(modification) < now() - interval '1 min' AND coalesce((SELECT last_archived_time"
                " FROM pg_stat_archiver), '-infinity') < now() - interval '1 min'",
        .trouble = "cannot check the archive",
        .take = take_archive,
};
