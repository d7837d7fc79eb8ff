/*
 * Watches commits that are stuck in their wait for a standby. On MariaDB, KILL ends that wait, and the client
 * is told of success: after KILL QUERY, which drivers send at their timeouts, or after any KILL of the session
 * that waits for its commit group. The only trace is a counter, which dies with the server. So a master
 * always has that doubt on its disk (work-sync.c), and we remove it only if we see the server end.
 */
#include "actions/mysql/tasks/tasks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/report/bypass.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/server.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

#define LIMIT (30 * USEC_PER_SEC)
#define SPARE (5 * USEC_PER_SEC) /* of that limit, for the last look */

/* clang-format off */
#define COUNTER(name) "max(IF(variable_name = 'Rpl_semi_sync_master_" name "', variable_value, ''))"

/* The first value changes when the wait ends in a regular way. */
static const char waits_sql[] =
        "SELECT concat(" COUNTER("status") ", " COUNTER("yes_tx") "), " COUNTER("no_tx") ", " COUNTER("wait_sessions")
        " FROM information_schema.global_status WHERE variable_name LIKE 'Rpl_semi_sync_master%'";
/* clang-format on */

struct sample {
        char progress[NAME_SIZE];
        unsigned long n_unacknowledged, n_waiting;
};

static bool take_sample(struct work *w, MYSQL *m, struct sample *ret)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        MYSQL_ROW row;

        if (sql_query(w, m, waits_sql, &result) < 0 || !result ||
            !(row = mysql_fetch_row(result)) || !row[0] || !row[1] || !row[2])
                return false;
        words_print(ret->progress, sizeof(ret->progress), "%s", row[0]);
        ret->n_unacknowledged = strtoul(row[1], NULL, 10);
        ret->n_waiting = strtoul(row[2], NULL, 10);
        return true;
}

static int watch_waits(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        struct sample first, now;

        TRY(sql_connect_here(w, &m));
        if (!take_sample(w, m, &first))
                return -EIO;
        for (now = first; now.n_waiting > 0 && strcmp(now.progress, first.progress) == 0;) {
                if (!work_wait(w) ||
                    instant_reached(w->order.deadline, instant_after(clock_now(), SPARE)))
                        return 0;
                if (!take_sample(w, m, &now)) {
                        /* A commit that was killed before we came may not have been noted. */
                        if (first.n_unacknowledged == w->sync_found.local_state.n_unacknowledged)
                                bypass_note_unwatched(w, NULL);
                        break;
                }
                if (now.n_unacknowledged > first.n_unacknowledged &&
                    strncmp(now.progress, "ON", 2) == 0 && !semi_sync_is_excused(w)) {
                        bypass_note(w, SEMI_SYNC_KILLED);
                        w->found->has_killed_commit = true;
                        break;
                }
        }
        return 0;
}

/* MySQL's wait ignores KILL. */
static bool is_due(const struct agent *a)
{
        const struct dialect *d = session_dialect(a->server->watching);

        return d && !d->has_semi_sync_plugins && a->server->view.n_waiting > 0 &&
               a->sync.wanted.number > 0 && a->sync.found.number > 0;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (result->found->has_killed_commit)
                sync_see_unknown_client(a, SEMI_SYNC_KILLED);
}

const struct task_kind kills_task = {
        .job = watch_waits,
        .limit = LIMIT,
        .outlives_server = true,
        .is_due = is_due,
        .on_done = on_done,
};
