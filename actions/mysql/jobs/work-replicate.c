/* Jobs of a running standby: what it receives, from whom, and whether all of it is applied. */
#include <stdio.h>
#include <string.h>

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "system/clock.h"

#define TIMEOUT USEC_PER_SEC /* before clients that block the applier are disconnected */
#define LOGIN_LIMIT (5 * USEC_PER_SEC) /* a receiver tries each second */
#define ADOPTION_LIMIT (10 * USEC_PER_SEC) /* of one try */

/* A replica that was restarted, or stopped by an administrator, still has its relay log to apply. */
static int start_applier(struct work *w, MYSQL *m, const struct replica *here)
{
        TRY(replica_keep_received(w, m, here));
        return replica_run(w, m, "START REPLICA SQL_THREAD");
}

static int freeze(struct work *w, MYSQL *m)
{
        struct replica here;

        TRY(events_disable(w, m));
        TRY(semi_sync_end(w, m));
        TRY(replica_read(w, m, &here));
        /* With both threads stopped, a repair by hand would throw away what was received. */
        if (!here.applies && here.error[0] != '\0' && sql_dialect(m)->keep_received)
                return work_fail(w, "it cannot apply what it has received: %s", here.error);
        /* If somebody else has started the receiver, a tail is left from an earlier failure. */
        if (here.receives && !w->order.details->is_for_promotion)
                TRY(work_remove(w, work_file(w, REPLICA_TAIL)));
        if (here.receives)
                TRY(replica_run(w, m, "STOP REPLICA IO_THREAD"));
        if (here.applies || !here.has_source || w->order.details->is_held)
                return 0;
        /* What it has acknowledged before a restart shows only when it is applied. */
        return w->sync->id != 0 ? start_applier(w, m, &here) : replica_keep_received(w, m, &here);
}

int work_freeze(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here(w, &m));
        return freeze(w, m);
}

int work_unfreeze(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here(w, &m));
        return replica_resume(w, m);
}

static int is_applied(struct work *w, MYSQL *m, const struct replica *here, const char *goal,
                      bool *ret)
{
        const char *gtids = goal ? goal : here->received;
        _cleanup_(freep) char *answer = NULL;
        int r = 0;

        if (gtids[0] != '\0')
                r = sql_get_whole(w, m, &answer, "SELECT %s('%s', 0.5)", sql_dialect(m)->wait,
                                  gtids);
        *ret = (goal || here->is_all_applied) && (!answer || strcmp(answer, "0") == 0);
        return r;
}

int work_await_applier(struct work *w, MYSQL *m, const char *goal)
{
        struct instant late = instant_after(clock_now(), TIMEOUT);
        struct replica here;
        bool is_started = false, is_done = false;

        while (!is_done) {
                TRY(replica_read(w, m, &here));
                if (!here.has_source)
                        return 0;
                if ((here.delay_seconds > 0 || w->order.details->is_held) &&
                    !w->order.details->is_for_promotion)
                        return 0;
                if (here.delay_seconds > 0) {
                        TRY(replica_end_delay(w, m));
                } else if (here.applies) {
                        TRY(is_applied(w, m, &here, goal, &is_done));
                } else if (!is_started) {
                        TRY(start_applier(w, m, &here));
                        is_started = true;
                } else {
                        /* keep the relay log for a repair by hand */
                        (void)replica_keep_received(w, m, &here);
                        return work_fail(w, "it cannot apply what it has received: %s",
                                         here.error[0] ? here.error : "its SQL thread was stopped");
                }
                if (!is_done && !work_wait(w))
                        return work_fail(w, "it has not applied all that it has received yet");
                /* Readers of a standby may hold the locks that the applier waits for. */
                if (!is_done && instant_reached(late, clock_now())) {
                        TRY(w->order.details->is_for_promotion ? clients_end_for_promotion(w, m)
                                                               : clients_end(w, m));
                        late = instant_after(late, TIMEOUT);
                }
        }
        return 0;
}

int work_apply(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;

        TRY(sql_connect_here(w, &m));
        TRY(freeze(w, m));
        return work_await_applier(w, m, NULL);
}

/* --- Following a primary */

static int compare(struct work *w, MYSQL *here, MYSQL *there)
{
        const char *primary = w->order.primary.name;
        char own_id[NAME_SIZE], their_id[NAME_SIZE], text[TEXT_SIZE / 2];
        struct gtid_set surplus;
        uint64_t n = 0;

        TRY(replica_get_system_id(w, here, own_id));
        TRY(replica_get_system_id(w, there, their_id));
        TRY(replica_get_surplus(w, here, there, &surplus, &n));
        if (strcmp(own_id, their_id) != 0) {
                w->diverged = true;
                return work_fail(w, "this server has a different database than %s", primary);
        }
        if (n == 0)
                return 0;
        w->diverged = true;
        gtid_print(&surplus, text, sizeof(text));
        return work_fail(w, "%llu transactions here are not on %s: %s", (unsigned long long)n,
                         primary, text);
}

/* A standby that was set up before the bootstrap gets the service's id by replication. Waits for that. */
static int await_identity(struct work *w, MYSQL *m)
{
        struct instant late = instant_after(clock_now(), ADOPTION_LIMIT);
        struct replica here;
        char id[NAME_SIZE];
        int r;

        TRY(replica_get_system_id(w, m, id));
        if (id[0] != '\0')
                return 0;
        TRY(replica_read(w, m, &here));
        if (!here.has_source)
                return 0;
        r = replica_run(w, m, "START REPLICA");
        while (r == 0 && id[0] == '\0') {
                if (instant_reached(late, clock_now()) || !work_wait(w))
                        return work_fail(
                                w,
                                "it replicates from %s, and has not received the bootstrap of %s yet; "
                                "if it never will, run: failoverctl clone",
                                here.host, w->order.primary.name);
                r = replica_get_system_id(w, m, id);
        }
        return r;
}

/*
 * Applies the relay log before a change of source discards it. If that fails, the master still has those
 * commits.
 */
static void apply_acknowledged(struct work *w, MYSQL *m)
{
        char is_safe[8];

        if (w->sync->id != 0 &&
            sql_get(w, m, sql_dialect(m)->refuses_repeats_sql, is_safe, sizeof(is_safe)) == 0 &&
            strcmp(is_safe, "1") == 0 && work_apply(w) < 0)
                work_log("warning", "%s", w->error);
}

static int prepare(struct work *w, MYSQL *m)
{
        TRY(events_disable(w, m));
        TRY(semi_sync_acknowledge(w, m, sync_names(w->sync, w->settings->node)));
        /* A server that others have started may let administrators write. */
        return sql_run(w, m, "%s", sql_dialect(m)->close);
}

static bool follows(const struct work *w, const struct replica *here)
{
        const struct member *primary = &w->order.primary;

        return here->has_source && here->receives && here->applies && !here->is_denied &&
               strcmp(here->host, primary->address) == 0 && here->port == primary->port &&
               strcmp(here->user, w->settings->replication_user) == 0;
}

/* A receiver keeps the password that it was given. Its next try shows whether that is still good. */
static int await_login(struct work *w, MYSQL *m, struct replica *ret)
{
        struct instant late = instant_after(clock_now(), LOGIN_LIMIT);
        int r;

        while ((r = replica_read(w, m, ret)) == 0 && follows(w, ret) && !ret->is_connected &&
               !instant_reached(late, clock_now()) && work_wait(w))
                ;
        return r;
}

int work_follow(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *here = NULL;
        _cleanup_(sql_closep) MYSQL *there = NULL;
        struct replica replica = { 0 };

        TRY(sql_connect_here(w, &here));
        TRY(position_settle(w, here));
        TRY(events_disable(w, here)); /* first, because the rest may take long */
        TRY(semi_sync_end(w, here));
        TRY(sql_connect_member(w, &w->order.primary, &there));
        TRY(await_identity(w, here));
        TRY(compare(w, here, there));
        TRY(hazards_refuse_torn(w));
        TRY(identity_note(w, here, w->settings->data_dir));
        TRY(await_login(w, here, &replica));
        if (follows(w, &replica) && member_login_is_as_noted(w, there))
                return 0;
        apply_acknowledged(w, here);
        TRY(server_id_settle(w, here, NULL));
        TRY(replica_stop(w, here));
        TRY(compare(w, here, there)); /* again: it may have applied more meanwhile */
        TRY(prepare(w, here));
        return replica_start_from(w, here, there);
}
