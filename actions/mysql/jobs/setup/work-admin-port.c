/* Finds the admin port in the option files and tries it, since the server cannot be asked. */
#include "actions/mysql/jobs/setup/setup.h"

#include "actions/agent/jobs/advice.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/endpoint.h"

/* Logs in the way that the health check's session will. */
static int log_in(struct work *w, const struct member *where, struct admin_login *ret)
{
        const struct member *self = settings_self(w->settings);
        const unsigned seconds = 5;
        _cleanup_(sql_closep) MYSQL *m = client_new();
        struct address numeric;
        struct replica replica;

        /* To look a name up would block the agent's loop. */
        if (address_parse(where->address, &numeric) < 0)
                return work_fail(w, "admin_address is %s: use a numeric address", where->address);
        if (!m || !self || mysql_options(m, MYSQL_OPT_BIND, self->address) != 0 ||
            mysql_options(m, MYSQL_OPT_CONNECT_TIMEOUT, &seconds) != 0 ||
            !tls_apply(m, &w->settings->own->tls, ret->tls))
                return work_fail(w, "out of memory for a connection");
        TRY(password_read(w, ret->password));
        (void)password_read_at(w, where, ret->password); /* or the login says what is wrong */
        if (!mysql_real_connect(m, where->address, w->settings->replication_user, ret->password,
                                NULL, where->port, NULL, 0) ||
            !sql_dialect(m))
                return work_fail(w, "cannot connect to the admin port %u: %s", where->port,
                                 mysql_error(m));
        ret->where = *where;
        return replica_read(w, m, &replica);
}

/* It does not leave the machine, so TLS is only for a server that insists. */
static int try_login(struct work *w, const struct member *where, struct admin_login *ret)
{
        ret->tls = TLS_DISABLE;
        if (log_in(w, where, ret) == 0)
                return 0;
        ret->tls = TLS_PREFER;
        return log_in(w, where, ret);
}

int work_find_admin_port(struct work *w)
{
        struct options o;

        TRY(options_read(w, &o));
        return o.admin.port == 0 ? 0 : try_login(w, &o.admin, &w->found->admin);
}

void admin_port_preflight(struct work *w, const struct options *o, bool runs)
{
        struct admin_login login;
        char command[TEXT_SIZE];

        if (o->admin.port == 0)
                advice_find(VERDICT_WARNING, NULL,
                            "%s is not in the option files: "
                            "the server cannot be checked while all its connections are in use",
                            o->dialect->admin_line);
        else if (runs && w->order.has_primary && try_login(w, &o->admin, &login) < 0)
                advice_find_failure(w, VERDICT_WARNING,
                                    preflight_grants(w, o->dialect, command, sizeof(command)));
        else
                advice_find(
                        VERDICT_OK, NULL,
                        "the server can be checked on the admin port %u when all its connections are in use",
                        o->admin.port);
}
