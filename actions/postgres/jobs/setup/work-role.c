/* The role as which the members replicate, copy and rewind. */
#include <stdio.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/setup/setup.h"
#include "election/base/cleanup.h"

static char *take(struct buffer *b)
{
        buffer_put_u8(b, '\0');
        return (char *)TAKE_PTR(b->bytes);
}

/* The role has one password, so the password file must give the same one for all members. */
static int take_password(struct work *w, const struct member *m, const char *dbname, char **found)
{
        const struct settings *s = w->settings;
        _cleanup_(freep) char *password = passfile_password(s, m, dbname);

        if (!password && strcmp(m->name, s->node) == 0)
                return 0; /* a node does not replicate from itself */
        if (!password)
                return work_fail(w, "%s has no line for database %s of %s:%u and user %s",
                                 s->passfile, dbname, passfile_host(s, m), m->port,
                                 s->replication_user);
        if (*found && strcmp(*found, password) != 0)
                return work_fail(w,
                                 "%s has more than one password for %s; all members need the same",
                                 s->passfile, s->replication_user);
        free(*found);
        *found = TAKE_PTR(password);
        return 0;
}

static int find_password(struct work *w, char **ret)
{
        const struct settings *s = w->settings;
        _cleanup_(freep) char *found = NULL;
        char flaw[TEXT_SIZE];

        if (s->passfile[0] == '\0')
                return 0;
        passfile_describe_flaw(s, flaw);
        if (flaw[0] != '\0')
                return work_fail(w, "%s", flaw);
        for (size_t i = 0; i < s->n_members; i++) {
                TRY(take_password(w, &s->members[i], "replication", &found));
                TRY(take_password(w, &s->members[i], "postgres", &found));
        }
        if (!found)
                return work_fail(w, "%s has no line for %s", s->passfile, s->replication_user);
        *ret = TAKE_PTR(found);
        return 0;
}

/*
 * Statements get into logs, so the server is sent only the SCRAM verifier. libpq wants a connection
 * for its error message alone, and one with an invalid connection string never opens a socket.
 */
static int quote_verifier(struct work *w, const char *password, char **ret)
{
        _cleanup_(PQfinishp) PGconn *none = PQconnectStart("=");
        _cleanup_(freep) char *verifier = NULL;

        verifier = PQencryptPasswordConn(none, password, w->settings->replication_user,
                                         "scram-sha-256");
        if (!verifier)
                return work_fail(w, "cannot hash the password: %s", PQerrorMessage(none));
        *ret = text_sql_quote(verifier);
        return 0;
}

int work_make_role_sql(struct work *w, char **ret)
{
        _cleanup_(freep) char *name = text_sql_quote(w->settings->replication_user);
        _cleanup_(freep) char *role = text_sql_identifier(w->settings->replication_user);
        _cleanup_(freep) char *password = NULL;
        _cleanup_(freep) char *quoted = NULL;
        _cleanup_(buffer_done) struct buffer b = { 0 };

        TRY(find_password(w, &password));
        if (password)
                TRY(quote_verifier(w, password, &quoted));
        buffer_put_text(&b, "SET client_min_messages = warning;\n");
        buffer_put_text(
                &b,
                "DO $role$ BEGIN IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = ");
        buffer_put_text(&b, name);
        buffer_put_text(&b, ") THEN CREATE ROLE ");
        buffer_put_text(&b, role);
        buffer_put_text(&b, "; END IF; END $role$;\nALTER ROLE ");
        buffer_put_text(&b, role);
        buffer_put_text(&b, " LOGIN REPLICATION");
        if (quoted) {
                buffer_put_text(&b, " PASSWORD ");
                buffer_put_text(&b, quoted);
        }
        buffer_put_text(&b, ";\n");
        work_put_rights(&b, w->settings);
        *ret = take(&b);
        return 0;
}
