/* Only a refusal counts here: whether the server answers at all is judged by view.c. */
#include "actions/mysql/tasks/tasks.h"

#include <mysqld_error.h>
#include <stdio.h>

#include "actions/mysql/server.h"

enum {
        LOOKS_PER_TRY = 10,
};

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
        session_reset(l->session);
}

static void on_ready(void *userdata)
{
        struct agent *a = userdata;
        struct session *s = a->server->login.session;
        const struct dialect *d = session_dialect(s);

        if (!d || session_query(s, d->sources_sql, a->settings.health_timeout, on_answer, a) < 0)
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

void login_forget(struct agent *a)
{
        struct login *l = &a->server->login;

        session_reset(l->session);
        *l = (struct login){ .session = l->session };
}

void login_tend(struct agent *a)
{
        struct login *l = &a->server->login;
        struct instant now = clock_now();

        if (server_role(a) != ROLE_STANDBY || a->closing.active ||
            (a->step && a->step->type == FAILOVER_STEP_DEMOTE)) {
                login_forget(a);
                return;
        }
        if (session_is_refused(l->session) && !session_is_crowded_out(l->session)) {
                snprintf(l->refusal, sizeof(l->refusal), "%s", session_trouble(l->session));
                session_reset(l->session);
        }
        if (!instant_reached(l->again, now))
                return;
        l->again = instant_after(now, LOOKS_PER_TRY * a->settings.health_interval);
        session_ensure(l->session);
}

void login_describe(const struct agent *a, struct status *status)
{
        const char *refusal = a->server->login.refusal;

        if (refusal[0] == '\0' || !(status->healthy || status->facts.unsure))
                return;
        status->healthy = status->facts.unsure = false;
        snprintf(status->reason, sizeof(status->reason), "%.120s; see: failoverctl grants %s",
                 refusal, a->settings.service);
}

bool login_drop_outdated(struct agent *a)
{
        struct session *s = a->server->watching;

        if (!session_is_free(s) || !lacks_right(s))
                return false;
        session_reset(s);
        return true;
}
