/*
 * Logs in anew from time to time. An open connection survives a dropped account or a removed socket, so the
 * health check alone would miss that clients and a promotion cannot connect. Jobs borrow the new connection.
 */
#include "actions/mysql/tasks/tasks.h"

#include <mysqld_error.h>
#include <stdio.h>
#include <string.h>

#include "actions/mysql/server.h"
#include "system/files.h"

#define LOGIN_INTERVAL (30 * USEC_PER_SEC)

static bool lacks_right(const struct session *s)
{
        return session_refusal(s) == ER_SPECIFIC_ACCESS_DENIED_ERROR;
}

static void on_answer(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct login *l = &a->server->login;

        (void)result;
        if (error == 0 || lacks_right(l->session))
                snprintf(l->refusal, sizeof(l->refusal), "%s", why);
        if (error < 0 || l->is_full)
                session_reset(l->session);
        tasks_offer_loan(a);
}

static void on_room(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct login *l = &a->server->login;
        const struct dialect *d = session_dialect(l->session);
        MYSQL_ROW row = result ? mysql_fetch_row(result) : NULL;

        (void)error;
        (void)why;
        l->is_offline = row && row[0] && strcmp(row[0], "1") == 0;
        l->is_full = !row || !row[1] || strcmp(row[1], "0") != 0;
        if (!d ||
            session_query(l->session, d->sources_sql, a->settings.health_timeout, on_answer, a) < 0)
                session_reset(l->session);
}

static void on_ready(void *userdata)
{
        struct agent *a = userdata;
        struct session *s = a->server->login.session;
        const struct dialect *d = session_dialect(s);
        char sql[TEXT_SIZE];

        snprintf(
                sql, sizeof(sql),
                "SELECT 0 /*!80000 + @@offline_mode */, variable_value >= @@max_connections FROM %s"
                " WHERE variable_name = 'Threads_connected'",
                d ? d->status_table : "");
        if (!d || session_query(s, sql, a->settings.health_timeout, on_room, a) < 0)
                session_reset(s);
}

void login_init(struct agent *a)
{
        const struct session_events events = { .on_ready = on_ready };

        a->server->login.session = session_new(a->base, &a->settings, SESSION_SETUP, &events, a);
}

void login_done(struct agent *a)
{
        session_free(a->server->login.session);
}

static void forget(struct agent *a)
{
        struct login *l = &a->server->login;

        session_reset(l->session);
        *l = (struct login){ .session = l->session };
}

static void tend(struct agent *a)
{
        struct login *l = &a->server->login;

        if (session_is_shut_out(l->session)) {
                session_ensure(l->session);
                return;
        }
        if (session_is_refused(l->session) && !session_is_crowded_out(l->session)) {
                snprintf(l->refusal, sizeof(l->refusal), "%s", session_trouble(l->session));
                session_reset(l->session);
        }
        if (!lending_renews(a, LOGIN_INTERVAL))
                return;
        if (session_is_free(l->session))
                session_reset(l->session);
        session_ensure(l->session);
}

const struct task_kind login_task = { .tend = tend, .forget = forget };

int login_lend(struct agent *a, struct loan *ret)
{
        return session_lend(a->server->login.session, ret);
}

void login_take_back(struct agent *a, bool is_usable)
{
        if (!is_usable)
                session_reset(a->server->login.session);
}

bool login_has_failed(struct agent *a, char ret_why[static TEXT_SIZE])
{
        const struct login *l = &a->server->login;
        bool is_shut_out = session_is_shut_out(l->session);
        bool is_excused = lending_excuses(a, is_shut_out && !l->is_offline, a->server->view.lsn);

        snprintf(ret_why, TEXT_SIZE, "it accepts no new client: %.200s",
                 l->is_offline ? "offline_mode is on" : session_trouble(l->session));
        return lending_judge(a, l->is_offline || is_shut_out) && !is_excused;
}

void login_describe(const struct agent *a, struct status *status)
{
        const char *refusal = a->server->login.refusal;
        char text[TEXT_SIZE];

        if (server_role(a) != ROLE_STANDBY)
                return;
        /* Open connections survive a lost account or socket, but a promotion needs a new one. */
        if (refusal[0] != '\0')
                snprintf(text, sizeof(text), "%.120s; see: failoverctl grants %s", refusal,
                         a->settings.service);
        else if (!file_exists(a->settings.own->socket))
                snprintf(text, sizeof(text),
                         "its socket %.108s was removed; run there: failoverctl restart %s",
                         a->settings.own->socket, a->settings.service);
        else
                return;
        status_find_as(status, "login", status->healthy || status->facts.unsure, text);
        status->healthy = status->facts.unsure = false;
}

bool login_drop_outdated(struct agent *a)
{
        struct session *s = a->server->watching;

        if (!session_is_free(s) || !lacks_right(s))
                return false;
        session_reset(s);
        return true;
}
