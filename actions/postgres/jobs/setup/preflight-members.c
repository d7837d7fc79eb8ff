/*
 * Each login is a new one, by address and password file: for replication, as copies and standbys do it, and to the
 * database in which pg_rewind reads.
 */
#include <stdio.h>
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "actions/postgres/jobs/setup/setup.h"
#include "election/base/cleanup.h"

/* The command that makes our roles, and where. Returns @ret of @size bytes. */
static const char *print_grants(const struct work *w, char *ret, size_t size)
{
        bool is_elsewhere = w->order.has_primary &&
                            strcmp(w->order.primary.name, w->settings->node) != 0;

        snprintf(ret, size,
                 "failoverctl grants %s | runuser -u %s -- psql -v ON_ERROR_STOP=1 -p %u%s%s",
                 w->settings->service, w->settings->user, w->settings->port,
                 is_elsewhere ? " # on " : "", is_elsewhere ? w->order.primary.name : "");
        return ret;
}

static int log_in(struct work *w, const struct member *m, enum refusal *ret_refusal, PGconn **ret)
{
        _cleanup_(freep) char *plain = work_conninfo(w, m, NULL);
        _cleanup_(buffer_done) struct buffer walsender = { 0 };
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char dbname[DBNAME_SIZE] = "postgres";

        buffer_put_text(&walsender, plain);
        text_conninfo_put(&walsender, "replication", "true");
        buffer_put_u8(&walsender, '\0');
        TRY(work_connect(w, m->name, (const char *)walsender.bytes, "replication", ret_refusal,
                         &conn));
        return work_connect_any(w, m->name, plain, dbname, ret_refusal, ret);
}

/*
 * A failure at the present primary counts as missing. At another member it is a warning: that one gets its
 * roles with the primary's data.
 */
static void tell_failure(struct work *w, const struct member *m, enum refusal refusal)
{
        bool is_primary = w->order.has_primary && strcmp(m->name, w->order.primary.name) == 0;
        enum verdict verdict = is_primary ? VERDICT_MISSING : VERDICT_WARNING;
        char command[2 * TEXT_SIZE];

        if (refusal == REFUSAL_NONE)
                advice_find(verdict, NULL, "%s; %scheck its listen_addresses and the firewall",
                            w->error,
                            is_primary || m == settings_self(w->settings)
                                    ? ""
                                    : "if a server is running there, ");
        else if (w->order.has_primary && strstr(w->error, "pg_hba.conf"))
                advice_find(verdict, NULL,
                            "%s; preflight on %s shows whether failoverd's block is missing there",
                            w->error, m->name);
        else if (w->order.has_primary)
                advice_find_failure(w, verdict, print_grants(w, command, sizeof(command)));
        else
                advice_find(verdict, NULL, "%s; bootstrap and clone grant the members access",
                            w->error);
        w->error[0] = '\0';
}

/* Checks replication_user's privileges, which standbys get from their primary. */
static void tell_rights(struct work *w, const struct member *m, PGconn *there)
{
        const char *user = w->settings->replication_user;
        _cleanup_(buffer_done) struct buffer question = { 0 };
        _cleanup_(PQclearp) PGresult *result = NULL;
        char command[2 * TEXT_SIZE];

        work_put_access_question(&question, w->settings);
        buffer_put_u8(&question, '\0');
        result = PQexec(there, (const char *)question.bytes);
        if (PQresultStatus(result) != PGRES_TUPLES_OK)
                advice_find(VERDICT_WARNING, NULL, "%s reports: %s", m->name,
                            PQresultErrorMessage(result));
        else if (strcmp(PQgetvalue(result, 0, 1), "t") == 0)
                advice_find(VERDICT_MISSING, print_grants(w, command, sizeof(command)),
                            "%s may not use the functions on %s that pg_rewind needs", user,
                            m->name);
        else
                advice_find(VERDICT_OK, NULL, "%s can log in to %s from here, and replicate", user,
                            m->name);
}

/* Checks whether a clone would work, but only on a node that needs one. */
static void look_at_clone(struct work *w, const struct member *m)
{
        struct work dry = *w;
        _cleanup_(source_done) struct source source = { 0 };
        struct outside outside;
        struct parts parts;

        if (!w->order.has_primary || strcmp(m->name, w->order.primary.name) != 0 ||
            work_has_file(w, WORK_REPLICATION_CONF) ||
            (w->found->has_control && !controldata_was_primary(&w->found->control)))
                return;
        dry.order.details = &(const struct details){ .only_looks = true };
        if (work_ready_to_clone(&dry, false, &source, &outside, &parts) < 0)
                advice_find(VERDICT_MISSING, NULL, "a clone would fail: %s", dry.error);
}

void preflight_members(struct work *w, bool runs_here)
{
        const struct settings *s = w->settings;

        for (size_t i = 0; i < s->n_members; i++) {
                const struct member *m = &s->members[i];
                enum refusal refusal = REFUSAL_NONE;
                _cleanup_(PQfinishp) PGconn *there = NULL;

                if (!runs_here && strcmp(m->name, s->node) == 0)
                        continue;
                if (log_in(w, m, &refusal, &there) < 0) {
                        tell_failure(w, m, refusal);
                        continue;
                }
                tell_rights(w, m, there);
                look_at_clone(w, m);
        }
}
