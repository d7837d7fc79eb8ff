/* Compares the privileges that an account needs with those that the server lists for it. */
#include "actions/mysql/jobs/base/base.h"

#include <stdio.h>
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "actions/mysql/base/base.h"

#define HELD                                                                                                               \
        "SELECT count(*) FROM (SELECT grantee, privilege_type FROM information_schema.user_privileges UNION ALL"           \
        " SELECT grantee, privilege_type FROM information_schema.schema_privileges WHERE table_schema = '" SCHEMA          \
        "'"                                                                                                                \
        " UNION ALL SELECT grantee, privilege_type FROM information_schema.table_privileges WHERE table_schema = '" SCHEMA \
        "') AS held WHERE grantee = concat('''', replace(current_user(), '@', '''@'''), '''')"                             \
        " AND privilege_type = '%.60s'"

static int check(struct work *w, MYSQL *m, const char *name, char ret[static TEXT_SIZE])
{
        char sql[1024], held[8];
        size_t n = strlen(ret);

        snprintf(sql, sizeof(sql), HELD, name);
        TRY(sql_get(w, m, sql, held, sizeof(held)));
        if (strcmp(held, "0") == 0)
                snprintf(ret + n, TEXT_SIZE - n, "%s%s", n > 0 ? ", " : "", name);
        return 0;
}

int preflight_find_missing(struct work *w, MYSQL *m, const struct right *rights,
                           char ret[static TEXT_SIZE])
{
        const unsigned version = dialect_version_number(mysql_get_server_info(m));
        int r = 0;

        ret[0] = '\0';
        for (; r == 0 && (rights = right_for(rights, version)); rights++) {
                char names[128], *rest = names, *name;

                /* Column privileges are not in these lists. A missing one shows when it is used. */
                if (strchr(rights->names, '('))
                        continue;
                snprintf(names, sizeof(names), "%s", rights->names);
                while (r == 0 && (name = strsep(&rest, ",")))
                        r = check(w, m, name + strspn(name, " "), ret);
        }
        return r;
}

const char *preflight_grants(const struct work *w, const struct dialect *d, char *ret, size_t size)
{
        bool is_elsewhere = w->order.has_primary &&
                            strcmp(w->order.primary.name, w->settings->node) != 0;

        snprintf(ret, size, "failoverctl grants %s | %s%s%s", w->settings->service,
                 d->rights->client, is_elsewhere ? " # on " : "",
                 is_elsewhere ? w->order.primary.name : "");
        return ret;
}

void preflight_rights(struct work *w, MYSQL *here, bool runs_events)
{
        char missing[TEXT_SIZE], command[TEXT_SIZE];
        const struct rights *rights = sql_dialect(here)->rights;
        int r;

        r = preflight_find_missing(w, here, rights->agent, missing);
        if (r == 0 && runs_events && rights->scheduler)
                r = check(w, here, rights->scheduler, missing);
        if (r == 0 && missing[0] == '\0' && w->settings->may_flash_back && rights->flashback)
                r = preflight_find_missing(w, here, rights->flashback, missing);
        if (r < 0)
                advice_find_failure(w, VERDICT_MISSING, NULL);
        else if (missing[0] != '\0')
                advice_find(VERDICT_MISSING,
                            preflight_grants(w, sql_dialect(here), command, sizeof(command)),
                            "%s lacks privileges here: %s", w->settings->user, missing);
        else
                advice_find(VERDICT_OK, NULL, "%s has the required privileges here",
                            w->settings->user);
}
