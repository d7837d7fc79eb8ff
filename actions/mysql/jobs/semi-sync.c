/* The settings of both sides of semi-synchronous replication. */
#include "actions/mysql/jobs/semi-sync.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/jobs/clients.h"
#include "election/base/cleanup.h"
#include "system/clock.h"

#define FOR_EVER "4294967295" /* milliseconds, 49 days: the most that MySQL takes */
#define MOMENT (300 * USEC_PER_MSEC)

/* Empty if there is no such thing, as without MySQL's plugins. @list is VARIABLES or STATUS. */
static int show(struct work *w, MYSQL *m, const char *list, const char *name,
                char ret[static NAME_SIZE])
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        char sql[TEXT_SIZE];
        MYSQL_ROW row;
        int r;

        snprintf(sql, sizeof(sql), "SHOW GLOBAL %s LIKE '%s'", list, name);
        r = sql_query(w, m, sql, &result);
        row = result ? mysql_fetch_row(result) : NULL;
        snprintf(ret, NAME_SIZE, "%s", row && row[1] ? row[1] : "");
        return r;
}

int semi_sync_get_status(struct work *w, MYSQL *m, const char *side, const char *name,
                         unsigned long *ret)
{
        char whole[NAME_SIZE], value[NAME_SIZE];
        int r;

        snprintf(whole, sizeof(whole), "Rpl_semi_sync_%s_%s", side, name);
        r = show(w, m, "STATUS", whole, value);
        *ret = strcmp(value, "ON") == 0 ? 1 : strtoul(value, NULL, 10);
        return r;
}

static int get_enabled(struct work *w, MYSQL *m, const char *side, char ret[static NAME_SIZE])
{
        char name[NAME_SIZE];

        snprintf(name, sizeof(name), "rpl_semi_sync_%s_enabled", side);
        return show(w, m, "VARIABLES", name, ret);
}

static int set_enabled(struct work *w, MYSQL *m, const char *side, bool on)
{
        char now[NAME_SIZE];
        int r = get_enabled(w, m, side, now);

        if (r < 0 || (strcmp(now, "ON") == 0) == on)
                return r;
        return sql_run(w, m, "SET GLOBAL rpl_semi_sync_%s_enabled = %d", side, on);
}

int semi_sync_end(struct work *w, MYSQL *m)
{
        return set_enabled(w, m, sql_dialect(m)->source, false);
}

int semi_sync_follow(struct work *w, MYSQL *m, bool is_wanted)
{
        const char *source = sql_dialect(m)->source;
        unsigned long n_standbys;
        int r;

        if (!sync_is_unmanaged(w->sync))
                return 0;
        r = semi_sync_get_status(w, m, source, "clients", &n_standbys);
        return r < 0 || (n_standbys > 0 && !is_wanted) ? r
                                                       : set_enabled(w, m, source, n_standbys > 0);
}

bool semi_sync_is_stuck(struct work *w, MYSQL *m)
{
        const char *source = sql_dialect(m)->source;
        struct instant late = instant_after(clock_now(), MOMENT);
        unsigned long before, now, n_waiting;

        if (semi_sync_get_status(w, m, source, "yes_tx", &before) < 0 ||
            semi_sync_get_status(w, m, source, "wait_sessions", &n_waiting) < 0 || n_waiting == 0)
                return false;
        while (!instant_reached(late, clock_now()) && work_wait(w))
                ;
        return semi_sync_get_status(w, m, source, "yes_tx", &now) == 0 && now == before;
}

/* --- By an order */

/* Standbys ask for the plugin of their source when they connect. */
static int install(struct work *w, MYSQL *m, const char *side)
{
        char enabled[NAME_SIZE], is_closed[8];
        int r = get_enabled(w, m, side, enabled);

        if (r < 0 || enabled[0] != '\0' || !sql_dialect(m)->has_semi_sync_plugins)
                return r;
        r = sql_get(w, m, "SELECT @@global.super_read_only", is_closed, sizeof(is_closed));
        if (r == 0)
                r = sql_open_for_us(w, m);
        if (r < 0)
                return r;
        if (sql_run(w, m, "INSTALL PLUGIN rpl_semi_sync_%s SONAME 'semisync_%s.so'", side, side) <
            0)
                r = work_fail(
                        w, "add plugin_load_add = semisync_%s.so to the server's option files: %s",
                        side, mysql_error(m));
        if (strcmp(is_closed, "1") == 0 && sql_run(w, m, "%s", sql_dialect(m)->close) < 0)
                r = -EIO;
        return r < 0 ? r : clients_end_standbys(w, m);
}

int semi_sync_enforce(struct work *w, MYSQL *m)
{
        const struct dialect *d = sql_dialect(m);
        unsigned long is_on;
        int r;

        if (w->sync->id == 0)
                return 0;
        r = install(w, m, d->source);
        if (w->sync->number == 0)
                return semi_sync_end(w, m); /* which can do without the plugin */
        if (r == 0)
                r = sql_run(w, m,
                            "SET GLOBAL rpl_semi_sync_%s_timeout = " FOR_EVER ","
                            " GLOBAL rpl_semi_sync_%s_wait_point = AFTER_SYNC,"
                            " GLOBAL rpl_semi_sync_%s_wait_no_%s = ON",
                            d->source, d->source, d->source, d->replica);
        if (r == 0 && d->standby_count)
                r = sql_run(w, m, "SET GLOBAL %s = %u", d->standby_count, w->sync->number);
        if (r == 0)
                r = semi_sync_get_status(w, m, d->source, "status", &is_on);
        if (r != 0 || is_on)
                return r;
        r = semi_sync_end(w, m); /* one that has timed out is enabled, and waits for nobody */
        return r < 0 ? r : set_enabled(w, m, d->source, true);
}

int semi_sync_acknowledge(struct work *w, MYSQL *m)
{
        const struct dialect *d = sql_dialect(m);
        int r;

        if (w->sync->id == 0)
                return 0;
        if (!sync_names(w->sync, w->settings->node))
                return set_enabled(w, m, d->replica, false);
        r = install(w, m, d->replica);
        if (r == 0)
                r = install(w, m,
                            d->source); /* a promotion is too late to find out that it cannot */
        if (r == 0)
                r = sql_run(w, m, "%s", d->keep_acknowledged);
        return r < 0 ? r : set_enabled(w, m, d->replica, true);
}
