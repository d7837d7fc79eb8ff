/*
 * Tests a new login to each member, by address and password. A replication connection that has been open for
 * months does not prove that a login would work after a failover.
 */
#include "actions/mysql/jobs/setup/setup.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "system/files.h"

#define SHOW_POLICY "SHOW GLOBAL VARIABLES LIKE '%s%%'"

enum {
        ID_SIZE = 40,
};

/* A password cannot be tried against a policy without changing an account, so this only names the policy. */
static void tell_policy(struct work *w, const struct dialect *d)
{
        static const char *const policies[] = { "simple_password_check", "cracklib_password_check",
                                                "password_reuse_check", "validate_password" };
        _cleanup_(sql_closep) MYSQL *here = NULL;
        _cleanup_(freep) char *variable = NULL;
        char command[TEXT_SIZE];
        int r = sql_connect_here(w, &here);

        for (size_t i = 0; r == 0 && i < sizeof(policies) / sizeof(policies[0]); i++) {
                r = sql_get_whole(w, here, &variable, SHOW_POLICY, policies[i]);
                if (r < 0 || variable[0] == '\0')
                        continue;
                snprintf(command, sizeof(command), "%s -e \"" SHOW_POLICY "\"", d->rights->client,
                         policies[i]);
                advice_find(VERDICT_WARNING, command,
                            "the server's policy %s may refuse the password in passfile, and "
                            "\"failoverctl grants\" then fails too: check the password first",
                            policies[i]);
        }
        w->error[0] = '\0'; /* a local server that refuses us was reported before */
}

/*
 * A failure at the present master counts as missing. At another member it is a warning: that one gets its
 * accounts with the master's data.
 */
static void tell_failure(struct work *w, const struct dialect *d, const struct member *m, int error)
{
        bool is_primary = w->order.has_primary && strcmp(m->name, w->order.primary.name) == 0;
        enum verdict verdict = is_primary ? VERDICT_MISSING : VERDICT_WARNING;
        char command[TEXT_SIZE];

        if (error == -EHOSTUNREACH)
                advice_find(verdict, NULL, "%s; %s", w->error,
                            is_primary
                                    ? "check its bind_address, and firewalls between the machines"
                                    : "if its server is running, check bind_address and firewalls");
        else if (error == -EPROTO)
                advice_find(VERDICT_MISSING, NULL,
                            "%s; check sslmode and sslrootcert here, and ssl_cert of that server",
                            w->error);
        else if (is_primary)
                advice_find_failure(w, verdict, preflight_grants(w, d, command, sizeof(command)));
        else
                advice_find(verdict, NULL, "%s; bootstrap and clone create the account", w->error);
        w->error[0] = '\0';
}

static void tell_tls(const struct work *w, const struct member *m, MYSQL *there)
{
        if (w->settings->own->tls.mode == TLS_PREFER && !mysql_get_ssl_cipher(there))
                advice_find(VERDICT_WARNING, NULL,
                            "replication from %s is not encrypted: "
                            "set ssl_cert and ssl_key in its option files, or sslmode = disable",
                            m->name);
}

static void tell_rights(struct work *w, const struct member *m, MYSQL *there)
{
        char missing[TEXT_SIZE], command[TEXT_SIZE];

        if (preflight_find_missing(w, there, sql_dialect(there)->rights->members, missing) < 0)
                advice_find_failure(w, VERDICT_WARNING, NULL);
        else if (missing[0] != '\0')
                advice_find(VERDICT_MISSING,
                            preflight_grants(w, sql_dialect(there), command, sizeof(command)),
                            "%s lacks privileges on %s: %s", w->settings->replication_user, m->name,
                            missing);
        else
                advice_find(VERDICT_OK, NULL, "%s can log in to %s from here, and replicate",
                            w->settings->replication_user, m->name);
}

static void tell_monitor_rights(struct work *w, const struct member *m, MYSQL *there)
{
        char missing[TEXT_SIZE], command[TEXT_SIZE];

        if (preflight_find_missing(w, there, sql_dialect(there)->rights->monitor, missing) == 0 &&
            missing[0] != '\0')
                advice_find(VERDICT_WARNING,
                            preflight_grants(w, sql_dialect(there), command, sizeof(command)),
                            "%s cannot always check the server on %s: it lacks %s",
                            w->settings->replication_user, m->name, missing);
}

static bool is_master_elsewhere(const struct work *w, const struct member *m)
{
        return w->order.has_primary && strcmp(m->name, w->order.primary.name) == 0 &&
               m != settings_self(w->settings);
}

static void tell_drift(struct work *w, const struct drift *d)
{
        advice_find(VERDICT_WARNING, NULL, "%s is \"%s\" here, but \"%s\" on the master, %s",
                    d->name, d->standby, d->master, w->order.primary.name);
}

/* Whether this node could clone the master. A standby needs no clone now, and may be newer during an upgrade. */
static void look_at_clone(struct work *w, const struct member *m, MYSQL *there)
{
        if (!is_master_elsewhere(w, m) || clone_check(w, there) == 0)
                return;
        advice_find(file_exists(work_file(w, IDENTITY_NOTE)) ? VERDICT_WARNING : VERDICT_MISSING,
                    NULL, "a clone would fail: %s", w->error);
}

/* Two MySQL servers have the same UUID if a data directory was copied as files. */
static void compare_uuids(const struct settings *s, char (*uuids)[ID_SIZE])
{
        for (size_t i = 0; i < s->n_members; i++)
                for (size_t k = 0; k < i; k++)
                        if (uuids[i][0] != '\0' && strcmp(uuids[i], uuids[k]) == 0)
                                advice_find(
                                        VERDICT_MISSING, NULL,
                                        "%s and %s have the same server_uuid: remove auto.cnf from the data "
                                        "directory of the standby, and restart it",
                                        s->members[k].name, s->members[i].name);
}

/* Duplicates of the default server_id, 1, do no harm: failoverd replaces it before replication begins. */
static void compare_ids(const struct settings *s, char (*ids)[ID_SIZE])
{
        for (size_t i = 0; i < s->n_members; i++)
                for (size_t k = 0; k < i; k++)
                        if (ids[i][0] != '\0' && strcmp(ids[i], "1") != 0 &&
                            strcmp(ids[i], ids[k]) == 0)
                                advice_find(
                                        VERDICT_MISSING, NULL,
                                        "%s and %s both have server_id = %s: remove that line from their option files, "
                                        "and restart one",
                                        s->members[k].name, s->members[i].name, ids[i]);
}

void preflight_members(struct work *w, const struct dialect *d, bool runs_here)
{
        const struct settings *s = w->settings;
        char ids[MEMBERS_MAX][ID_SIZE] = { 0 }, uuids[MEMBERS_MAX][ID_SIZE] = { 0 };
        bool is_denied = false;

        for (size_t i = 0; i < s->n_members; i++) {
                const struct member *m = &s->members[i];
                _cleanup_(sql_closep) MYSQL *there = NULL;
                int r;

                if (!runs_here && strcmp(m->name, s->node) == 0)
                        continue;
                r = sql_connect_member(w, m, &there);
                if (r < 0) {
                        is_denied = is_denied || r == -EKEYREJECTED;
                        tell_failure(w, d, m, r);
                        continue;
                }
                tell_tls(w, m, there);
                tell_rights(w, m, there);
                tell_monitor_rights(w, m, there);
                look_at_clone(w, m, there);
                if (runs_here && is_master_elsewhere(w, m) && drift_find(w, there, tell_drift) < 0)
                        advice_find_failure(w, VERDICT_WARNING, NULL);
                if (sql_get(w, there, "SELECT @@global.server_id", ids[i], sizeof(ids[i])) < 0 ||
                    sql_get(w, there, "SELECT @@global.server_uuid", uuids[i], sizeof(uuids[i])) <
                            0)
                        w->error[0] = '\0'; /* it has just gone, or is MariaDB */
        }
        if (is_denied && runs_here)
                tell_policy(w, d);
        compare_ids(s, ids);
        compare_uuids(s, uuids);
}
