/* The settings that failoverd overrides: lists them for preflight, and restores the administrator's values. */
#include "actions/mysql/jobs/base/base.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "election/base/cleanup.h"
#include "system/files.h"

/* Three silent name servers then take less time than a standby waits for its source. */
#define QUICK_LOOKUPS "timeout:1 attempts:1"

#define SYNC "under synchronous replication"
#define RELAY_LOG "on a standby " SYNC ", unless sync_relay_log = false"

enum { MARIADB = 1 << FAMILY_MARIADB, ORACLE = 1 << FAMILY_MYSQL, BOTH = MARIADB | ORACLE };

/* clang-format off */
static const struct override {
        const char *name, *value; /* patterns, if the override is ever taken back */
        unsigned families;
        enum override_need need;
        const char *when; /* rows with the same text must be adjacent */
} overrides[] = {
        { "datadir, port, socket",                 NULL,               BOTH,    OVERRIDE_OTHER,   "at each start" },
        { "server_id (unless set)",                NULL,               BOTH,    OVERRIDE_OTHER,   "at each start" },
        { "ignore_db_dirs",                        NULL,               MARIADB, OVERRIDE_OTHER,   "at each start" },
        { "skip_slave_start",                      "ON",               MARIADB, OVERRIDE_OTHER,   "at each start" },
        { "skip_replica_start",                    "ON",               ORACLE,  OVERRIDE_OTHER,   "at each start" },
        { "relay_log_recovery",                    "OFF",              BOTH,    OVERRIDE_OTHER,   "at each start" },
        { "read_only, event_scheduler",            NULL,               BOTH,    OVERRIDE_OTHER,   "by the server's role" },
        { "super_read_only",                       NULL,               ORACLE,  OVERRIDE_OTHER,   "by the server's role" },
        { "rpl_semi_sync_master_enabled",          NULL,               MARIADB, OVERRIDE_OTHER,   "by the server's role" },
        { "rpl_semi_sync_source_enabled",          NULL,               ORACLE,  OVERRIDE_OTHER,   "by the server's role" },
        { "slave_net_timeout",                     "4|60",             MARIADB, OVERRIDE_STANDBY, "on a standby" },
        { "replica_net_timeout",                   "4|60",             ORACLE,  OVERRIDE_STANDBY, "on a standby" },
        { "slave_parallel_mode",                   "none",             MARIADB, OVERRIDE_STANDBY, "until a killed standby has rejoined" },
        { "rpl_semi_sync_*_timeout",               SEMI_SYNC_FOR_EVER, BOTH,    OVERRIDE_SYNC,    SYNC },
        { "rpl_semi_sync_*_wait_point",            "AFTER_SYNC",       BOTH,    OVERRIDE_SYNC,    SYNC },
        { "rpl_semi_sync_*_wait_no_*",             "ON",               BOTH,    OVERRIDE_SYNC,    SYNC },
        { "rpl_semi_sync_*_count",                 NULL,               ORACLE,  OVERRIDE_SYNC,    SYNC },
        { "rpl_semi_sync_slave_enabled",           NULL,               BOTH,    OVERRIDE_SYNC,    "on a standby " SYNC },
        { "rpl_semi_sync_replica_enabled",         NULL,               ORACLE,  OVERRIDE_SYNC,    "on a standby " SYNC },
        { "rpl_semi_sync_slave_kill_conn_timeout", "1",                MARIADB, OVERRIDE_SYNC,    "on a standby " SYNC },
        { "sync_relay_log",                        "1",                BOTH,    OVERRIDE_RELAY_LOG, RELAY_LOG },
        { "sync_relay_log_info",                   "1",                MARIADB, OVERRIDE_RELAY_LOG, RELAY_LOG },
        { "max_connections",                       NULL,               BOTH,    OVERRIDE_OTHER,   "while waiting commits fill the server" },
        { "innodb_io_capacity*",                   NULL,               BOTH,    OVERRIDE_OTHER,   "for a master's shutdown" },
        { "innodb_max_dirty_pages_pct",            "0",                BOTH,    OVERRIDE_OTHER,   "for a master's shutdown" },
        { "innodb_fast_shutdown",                  "2",                BOTH,    OVERRIDE_OTHER,   "for a master's shutdown" },
        { "offline_mode",                          "ON",               ORACLE,  OVERRIDE_OTHER,   "for a master's shutdown" },
        { 0 },
};
/* clang-format on */

/* Whether @variable still has our value. If not, the administrator has set it since, and it stays. */
static bool is_ours(const struct dialect *d, MYSQL_ROW variable, enum override_need need)
{
        for (const struct override *o = overrides; o->name; o++)
                if (o->need == need && (o->families & 1U << d->family) &&
                    fnmatch(o->name, variable[0], 0) == 0 &&
                    (!o->value ||
                     fnmatch(work_text("@(%s)", o->value), variable[1], FNM_EXTMATCH) == 0))
                        return true;
        return false;
}

static int restore(struct work *w, MYSQL *m, MYSQL_ROW variable)
{
        const char *persisted = persisted_find(w, variable[0]), *configured = "DEFAULT", *name,
                   *value;
        _cleanup_(freep) char *list = NULL;

        TRY(options_list(w, &list));
        for (char *rest = list; (name = options_next(&rest, &value));)
                if (strcmp(name, variable[0]) == 0)
                        configured = value;
        return sql_run(w, m, "SET GLOBAL %s = %s", variable[0], persisted ? persisted : configured);
}

void overrides_end(const struct work *w, MYSQL *m, enum override_need need)
{
        _cleanup_(sql_freep) MYSQL_RES *variables = NULL;
        struct work own = *w;

        if (sql_query(
                    &own, m,
                    "SHOW GLOBAL VARIABLES WHERE variable_name RLIKE '^(rpl|slave|replica|sync)_'",
                    &variables) < 0)
                work_log("warning", "cannot restore the server's settings: %s", own.error);
        for (MYSQL_ROW row; variables && (row = mysql_fetch_row(variables));)
                if (row[1] && is_ours(sql_dialect(m), row, need) && restore(&own, m, row) < 0)
                        work_log("warning", "cannot restore %s: %s", row[0], own.error);
}

/* skip_name_resolve would lock out every account that names a host, even localhost over TCP. */
void overrides_limit_lookups(const struct work *w)
{
        struct work own = *w;
        struct options o;

        if (options_read(&own, &o) == 0 && o.resolves_names)
                (void)setenv("RES_OPTIONS", QUICK_LOOKUPS, 0); /* it starts without, too */
}

static void tell_of_lookups(const struct settings *s)
{
        _cleanup_(freep) char *hosts = NULL;

        advice_find(VERDICT_OK, NULL,
                    "failoverd starts the server with RES_OPTIONS=\"" QUICK_LOOKUPS
                    "\", unless that is set");
        (void)file_read("/etc/hosts", &hosts); /* then it lists nobody */
        for (size_t i = 0; i < s->n_members; i++) {
                if (hosts && fnmatch(work_text("*\n%s[ \t]*", s->members[i].address),
                                     work_text("\n%s", hosts), 0) == 0)
                        continue;
                advice_find(
                        VERDICT_WARNING, NULL,
                        "logins from %s wait for the name server: "
                        "list the members in /etc/hosts, or set skip_name_resolve if no account names a host",
                        s->members[i].name);
                return;
        }
}

void overrides_preflight(const struct work *w, const struct options *o)
{
        const char *list = "";

        for (const struct override *i = overrides; i->name; i++) {
                if (i->families & 1U << o->dialect->family)
                        list = work_text("%s, %s%s%s", list, i->name, i->value ? " = " : "",
                                         i->value ? i->value : "");
                if (list[0] == '\0' || (i[1].name && strcmp(i->when, i[1].when) == 0))
                        continue;
                advice_find(VERDICT_OK, NULL, "failoverd overrides %s:%s", i->when, list + 1);
                list = "";
        }
        if (o->resolves_names)
                tell_of_lookups(w->settings);
}
