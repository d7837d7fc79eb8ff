/* PostgreSQL's part in the automatic password and TLS. A reload puts both into effect. */
#include "actions/agent/protection.h"

#include <string.h>

#include "actions/agent/jobs/certificate.h"
#include "actions/agent/passwords.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/setup/setup.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

#define RELOADED                                                                                   \
        TERMS_PREFIX                                                                               \
        "reloaded" /* in the state directory: what the server has last been told to read */

enum { RELOAD_LOOKS = 200 };

static int has_password(struct work *w, bool *ret)
{
        _cleanup_(freep) char *name = text_sql_quote(w->settings->replication_user);
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char verifier[TEXT_SIZE];

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_ask(w, conn,
                     work_text("SELECT rolpassword FROM pg_authid WHERE rolname = %s", name),
                     verifier));
        *ret = passwords_match_scram(w->protection.terms.password, verifier);
        return 0;
}

/* --- The certificate */

static bool is_chosen(const struct work *w, const char *setting)
{
        _cleanup_(freep) char *value = carried_find(w, w->settings->data_dir, setting);

        return value;
}

/* With one of these, "ssl = on" could keep the server from starting. */
static bool has_chosen_files(const struct work *w)
{
        static const char *const settings[] = { "ssl_cert_file", "ssl_key_file",
                                                "ssl_ca_file",   "ssl_crl_file",
                                                "ssl_crl_dir",   "ssl_dh_params_file" };

        for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++)
                if (is_chosen(w, settings[i]))
                        return true;
        return false;
}

/* Our settings yield to each one that the administrator has made, also later. */
static int plan_tls(struct work *w, PGconn *conn, struct buffer *ret)
{
        const char *pem = work_state_file(w, TERMS_CERTIFICATE);
        _cleanup_(freep) char *before = NULL;
        char can[TEXT_SIZE];

        TRY(work_read_or_empty(w, work_state_file(w, WORK_TLS_CONF), &before));
        TRY(work_ask(w, conn,
                     "SELECT current_setting('ssl_library') <> '' AND source = 'default'"
                     " FROM pg_settings WHERE name = 'ssl'",
                     can));
        if (is_chosen(w, "ssl") || !file_exists(pem) ||
            (before[0] == '\0' &&
             (!w->settings->has_automatic_tls || can[0] != 't' || has_chosen_files(w))))
                return 0;
        text_setting_put(ret, "ssl", "on");
        if (!is_chosen(w, "ssl_cert_file")) {
                text_setting_put(ret, "ssl_cert_file", pem);
                text_setting_put(ret, "ssl_key_file", pem);
        }
        return 0;
}

/* A session reads the files at its next statement, and the postmaster has read them before. */
static int reload(struct work *w, PGconn *conn)
{
        char before[TEXT_SIZE], now[TEXT_SIZE];

        TRY(work_ask(w, conn, "SELECT pg_conf_load_time(), pg_reload_conf()", before));
        for (unsigned i = 0; i < RELOAD_LOOKS && work_wait(w); i++) {
                TRY(work_ask(w, conn, "SELECT pg_conf_load_time()", now));
                if (strcmp(now, before) != 0)
                        return 0;
        }
        return work_fail(w, "the server does not reload its settings");
}

static int write_files(struct work *w, PGconn *conn, const char *authority)
{
        _cleanup_(buffer_done) struct buffer tls = { 0 };
        _cleanup_(freep) char *hba = NULL;
        _cleanup_(freep) char *reloaded = NULL;
        bool demands = w->settings->has_automatic_password && terms_demand_password(w->settings);
        const char *state;

        TRY(plan_tls(w, conn, &tls));
        state = work_text("%s%.*s%s", demands ? "password\n" : "", (int)tls.n,
                          tls.n > 0 ? (const char *)tls.bytes : "", tls.n > 0 ? authority : "");
        buffer_put_u8(&tls, '\0');
        TRY(work_read_or_empty(w, work_state_file(w, RELOADED), &reloaded));
        if (strcmp(state, reloaded) == 0)
                return 0;
        TRY(work_write_tls_conf(w, (const char *)tls.bytes));
        TRY(work_get_setting(w, conn, "hba_file", &hba));
        TRY(work_renew_hba(w, hba));
        TRY(reload(w, conn));
        return work_write(w, work_state_file(w, RELOADED), state);
}

/* It needs SCRAM, which the administrator may have replaced in pg_hba.conf. Other failures prove nothing. */
static bool binds_channel(struct work *w)
{
        const struct member *self = settings_self(w->settings);
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(freep) char *conninfo = NULL;
        struct work trial = *w;

        if (!self || !terms_demand_password(w->settings))
                return false;
        conninfo = work_conninfo(w, self, NULL);
        if (work_connect(&trial, self->name,
                         work_text("%s sslmode=require channel_binding=require", conninfo),
                         w->settings->own->dbname, NULL, &conn) == 0)
                return true;
        return w->protection.terms.tls == TERMS_BOUND &&
               !strstr(trial.error, WORDS_OF(libpq, "channel binding"));
}

static int secure_server(struct work *w)
{
        const char *pem = work_state_file(w, TERMS_CERTIFICATE);
        struct protection_found *found = &w->protection;
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(freep) char *ssl = NULL;
        _cleanup_(freep) char *path = NULL;
        char authority[TERMS_AUTHORITY_SIZE] = "";
        bool has_ours = certificate_find_authority(w, pem, "", authority);

        if (!work_has_file(w, WORK_REPLICATION_CONF))
                return 0; /* it is not ours yet */
        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(write_files(w, conn, authority));
        TRY(work_get_setting(w, conn, "ssl", &ssl));
        TRY(work_get_setting(w, conn, "ssl_cert_file", &path));
        if (strcmp(ssl, "on") != 0) {
                found->terms.tls = TERMS_PLAIN;
                words_print(
                        found->flaw, TEXT_SIZE,
                        "its database has no TLS; set ssl = on with a certificate, or remove all ssl settings");
        } else if (has_ours && strcmp(path, pem) == 0) {
                found->terms.tls = TERMS_VERIFIED;
                memcpy(found->terms.authority, authority, sizeof(authority));
        } else if (w->settings->has_automatic_tls && binds_channel(w)) {
                found->terms.tls = TERMS_BOUND;
        } else {
                found->terms.tls = TERMS_ENCRYPTED;
                if (terms_demand_password(w->settings))
                        words_print(found->flaw, TEXT_SIZE, PROTECTION_UNVERIFIED);
        }
        return 0;
}

/* --- The receiver */

static const char *value_of(const PQconninfoOption *options, const char *keyword)
{
        for (const PQconninfoOption *o = options; o && o->keyword; o++)
                if (strcmp(o->keyword, keyword) == 0)
                        return o->val;
        return NULL;
}

static int is_receiver_current(struct work *w, bool *ret)
{
        static const char *const keywords[] = { "sslmode", "sslrootcert", "channel_binding",
                                                "passfile" };
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        _cleanup_(PQclearp) PGresult *result = NULL;
        _cleanup_(freep) char *conninfo = NULL;
        PQconninfoOption *wanted, *actual;

        if ((!w->settings->has_automatic_password && !w->settings->has_automatic_tls) ||
            !work_has_file(w, WORK_REPLICATION_CONF))
                return 0;
        TRY(work_connect_locally(w, NULL, NULL, &conn));
        result = PQexec(conn, "SELECT conninfo FROM pg_stat_wal_receiver WHERE conninfo <> ''");
        if (PQntuples(result) != 1)
                return work_fail(w, "the server does not stream");
        conninfo = work_conninfo(w, &w->order.primary, NULL);
        wanted = PQconninfoParse(conninfo, NULL);
        actual = PQconninfoParse(PQgetvalue(result, 0, 0), NULL);
        for (size_t i = 0; actual && i < sizeof(keywords) / sizeof(keywords[0]); i++) {
                const char *should = value_of(wanted, keywords[i]),
                           *is = value_of(actual, keywords[i]);

                if (should && (!is || strcmp(should, is) != 0))
                        *ret = false;
        }
        PQconninfoFree(wanted);
        PQconninfoFree(actual);
        return 0;
}

const struct protection_ways postgres_protection = {
        .passfile_prefix = "*:*:*:*:",
        .has_password = has_password,
        .secure_server = secure_server,
        .is_receiver_current = is_receiver_current,
};
