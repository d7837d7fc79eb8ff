/*
 * Keeps the server open to the members and to our own sessions. A line of pg_hba.conf, a privilege or our
 * database can vanish while all open sessions go on, and the next failover would then fail. So a refused
 * login or a periodic query starts work_access(), which repairs that.
 */
#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

#define ACCESS_PAUSE (500 * USEC_PER_MSEC)
#define ACCESS_PAUSE_FAILED (10 * USEC_PER_SEC)

/* The first one that is refused, or NULL. */
static const struct session *find_refused(const struct agent *a)
{
        const struct session *const sessions[] = { a->server->watching, a->server->acting,
                                                   a->server->background, a->server->probing };

        for (size_t i = 0; i < sizeof(sessions) / sizeof(sessions[0]); i++)
                if (session_refusal(sessions[i]) != REFUSAL_NONE)
                        return sessions[i];
        return NULL;
}

const char *access_trouble(const struct agent *a)
{
        const struct session *refused = find_refused(a);

        return refused ? session_trouble(refused) : "";
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        const char *before = a->settings.own->dbname;
        bool has_failed = a->server->access.error[0] != '\0';

        if (!result->ok && strcmp(a->server->access.error, result->error) != 0)
                agent_log(a, "warning", "cannot check who may connect to the server: %s",
                          result->error);
        snprintf(a->server->access.error, sizeof(a->server->access.error), "%s",
                 result->ok ? "" : result->error);
        if (result->found->dbname[0] != '\0' && strcmp(before, result->found->dbname) != 0) {
                agent_log(a, "info", "failoverd now connects to the database %s, not %s",
                          result->found->dbname, before);
                snprintf(a->settings.own->dbname, sizeof(a->settings.own->dbname), "%s",
                         result->found->dbname);
        }
        if (!result->ok) {
                /* Retry at once after the first failure: a DROP DATABASE may just have ended the job's session. */
                if (has_failed)
                        t->again = instant_after(clock_now(), ACCESS_PAUSE_FAILED);
                return;
        }
        session_keep(a->server->acting);
        view_hurry(a);
}

static void take_rights(struct agent *a, const PGresult *result)
{
        a->server->access.is_wanted |= strcmp(PQgetvalue(result, 0, 0), a->settings.own->dbname) !=
                                               0 ||
                                       strcmp(PQgetvalue(result, 0, 1), "t") == 0 ||
                                       strcmp(PQgetvalue(result, 0, 2), "t") == 0;
}

/*
 * A refused login is repaired even during a step, which may be waiting for it. Other updates wait until the
 * step ends.
 */
static bool is_due(const struct agent *a)
{
        const struct session *refused = find_refused(a);

        return (refused && session_refusal(refused) != REFUSAL_OTHER &&
                session_refusal(refused) != REFUSAL_FULL) ||
               (a->server->access.is_wanted && !a->step && a->server->view.known);
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        (void)order;
        (void)details;
        a->server->access.is_wanted = false;
}

const struct task_kind access_task = {
        .job = work_access,
        .interval = ACCESS_PAUSE,
        .limit = 10 * USEC_PER_SEC,
        .outlives_server = true,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
};

const struct question access_rights = {
        .before = "",
        .put = work_put_access_question,
        .trouble = "cannot check the privileges of the members",
        .take = take_rights,
};
