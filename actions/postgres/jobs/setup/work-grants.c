/*
 * The statements by which an administrator makes our roles. That of the agent is a superuser: it ends the sessions of
 * any other, reads and changes the server's files, and gives the other role its functions.
 */
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/setup/setup.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"

static void put_agent(struct buffer *b, const struct settings *s)
{
        _cleanup_(freep) char *name = text_sql_quote(s->user);
        _cleanup_(freep) char *role = text_sql_identifier(s->user);
        const char *const parts[] = {
                "DO $role$ BEGIN IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = ",
                name,
                ") THEN CREATE ROLE ",
                role,
                "; END IF; END $role$;\nALTER ROLE ",
                role,
                " LOGIN SUPERUSER;",
        };

        for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
                buffer_put_text(b, parts[i]);
        buffer_put_u8(b, '\0');
}

static void state_lines(char *sql)
{
        char *line;

        while ((line = strsep(&sql, "\n")))
                if (*line != '\0')
                        advice_state(line);
}

int work_grants(struct work *w)
{
        _cleanup_(buffer_done) struct buffer agent = { 0 };
        _cleanup_(freep) char *members = NULL;

        TRY(work_make_role_sql(w, &members));
        put_agent(&agent, w->settings);
        state_lines((char *)agent.bytes);
        state_lines(members);
        return 0;
}
