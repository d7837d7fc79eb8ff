/* The settings of both sides of semi-synchronous replication. */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/files.h"

#define MOMENT (300 * USEC_PER_MSEC)

/* In the state directory. */
#define WAS_OFF_NOTE "semi-sync-was-off"
#define EXCUSE_NOTE "semi-sync-released"

enum {
        WAS_OFF_SECONDS = 600,
        EXCUSE_SECONDS = 8, /* longer than between two runs of work_synchronize() */
};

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

/* What the server calls @side in its options. MySQL may have the plugins with the older names. */
static const char *word_for(struct work *w, MYSQL *m, enum semi_sync_side side)
{
        const char *older = side == SEMI_SYNC_SOURCE ? "master" : "slave";
        char name[NAME_SIZE], value[NAME_SIZE];

        snprintf(name, sizeof(name), "rpl_semi_sync_%s_enabled", older);
        if (!sql_dialect(m)->has_semi_sync_plugins ||
            (show(w, m, "VARIABLES", name, value) == 0 && value[0] != '\0'))
                return older;
        return side == SEMI_SYNC_SOURCE ? "source" : "replica";
}

int semi_sync_get_status(struct work *w, MYSQL *m, enum semi_sync_side side, const char *name,
                         unsigned long *ret)
{
        char whole[NAME_SIZE], value[NAME_SIZE];
        int r;

        snprintf(whole, sizeof(whole), "Rpl_semi_sync_%s_%s", word_for(w, m, side), name);
        r = show(w, m, "STATUS", whole, value);
        *ret = strcmp(value, "ON") == 0 ? 1 : strtoul(value, NULL, 10);
        return r;
}

static int get_enabled(struct work *w, MYSQL *m, enum semi_sync_side side,
                       char ret[static NAME_SIZE])
{
        char name[NAME_SIZE];

        snprintf(name, sizeof(name), "rpl_semi_sync_%s_enabled", word_for(w, m, side));
        return show(w, m, "VARIABLES", name, ret);
}

static int set_enabled(struct work *w, MYSQL *m, enum semi_sync_side side, bool on)
{
        char now[NAME_SIZE];

        TRY(get_enabled(w, m, side, now));
        if ((strcmp(now, "ON") == 0) == on)
                return 0;
        return sql_run(w, m, "SET GLOBAL rpl_semi_sync_%s_enabled = %d", word_for(w, m, side), on);
}

int semi_sync_end(struct work *w, MYSQL *m)
{
        return set_enabled(w, m, SEMI_SYNC_SOURCE, false);
}

int semi_sync_follow(struct work *w, MYSQL *m, bool is_wanted)
{
        unsigned long n_standbys;

        if (!sync_is_unmanaged(w->sync))
                return 0;
        TRY(semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "clients", &n_standbys));
        return (n_standbys > 0 && !is_wanted) ? 0
                                              : set_enabled(w, m, SEMI_SYNC_SOURCE, n_standbys > 0);
}

/* Turns it off and on in one statement, so that a job that is killed cannot leave it off. */
int semi_sync_release(struct work *w, MYSQL *m)
{
        const char *source = word_for(w, m, SEMI_SYNC_SOURCE);

        return sql_run(
                w, m,
                "SET GLOBAL rpl_semi_sync_%s_enabled = OFF, GLOBAL rpl_semi_sync_%s_enabled = ON",
                source, source);
}

bool semi_sync_is_stuck(struct work *w, MYSQL *m)
{
        struct instant late = instant_after(clock_now(), MOMENT);
        unsigned long before, now, n_waiting;

        if (semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "yes_tx", &before) < 0 ||
            semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "wait_sessions", &n_waiting) < 0 ||
            n_waiting == 0)
                return false;
        while (!instant_reached(late, clock_now()) && work_wait(w))
                ;
        return semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "yes_tx", &now) == 0 && now == before;
}

static void write_note(const struct work *w, const char *name)
{
        char path[PATH_SIZE];

        work_state_path(w, name, path);
        (void)file_write(path, "", 0600); /* a failure affects only a warning */
}

static bool has_note(const struct work *w, const char *name, time_t seconds)
{
        char path[PATH_SIZE];
        struct stat st;

        work_state_path(w, name, path);
        return stat(path, &st) == 0 &&
               labs((time_t)(clock_wall() / USEC_PER_SEC) - st.st_mtime) < seconds;
}

void semi_sync_excuse(const struct work *w)
{
        write_note(w, EXCUSE_NOTE);
}

bool semi_sync_is_excused(const struct work *w)
{
        return has_note(w, EXCUSE_NOTE, EXCUSE_SECONDS);
}

bool semi_sync_was_off(const struct work *w, bool is_off)
{
        if (is_off)
                write_note(w, WAS_OFF_NOTE);
        return is_off || has_note(w, WAS_OFF_NOTE, WAS_OFF_SECONDS);
}

/* --- By an order */

/* Standbys ask for the plugin of their source when they connect. */
static int install(struct work *w, MYSQL *m, enum semi_sync_side side)
{
        char enabled[NAME_SIZE], is_closed[8];
        const char *word;
        int r;

        TRY(get_enabled(w, m, side, enabled));
        if (enabled[0] != '\0' || !sql_dialect(m)->has_semi_sync_plugins)
                return 0;
        r = sql_get(w, m, "SELECT @@global.super_read_only", is_closed, sizeof(is_closed));
        if (r == 0)
                r = sql_open_for_us(w, m);
        if (r < 0)
                return r;
        word = word_for(w, m, side);
        if (sql_run(w, m, "INSTALL PLUGIN rpl_semi_sync_%s SONAME 'semisync_%s.so'", word, word) <
            0)
                r = work_fail(
                        w, "add plugin_load_add = semisync_%s.so to the server's option files: %s",
                        word, mysql_error(m));
        if (strcmp(is_closed, "1") == 0 && sql_run(w, m, "%s", sql_dialect(m)->close) < 0)
                r = -EIO;
        return r < 0 ? r : clients_end_standbys(w, m);
}

static int set_waiting(struct work *w, MYSQL *m)
{
        const char *source = word_for(w, m, SEMI_SYNC_SOURCE);
        const char *replica = strcmp(source, "master") == 0 ? "slave" : "replica";

        TRY(sql_run(w, m,
                    "SET GLOBAL rpl_semi_sync_%s_timeout = " SEMI_SYNC_FOR_EVER ","
                    " GLOBAL rpl_semi_sync_%s_wait_point = AFTER_SYNC,"
                    " GLOBAL rpl_semi_sync_%s_wait_no_%s = ON",
                    source, source, source, replica));
        if (!sql_dialect(m)->counts_standbys)
                return 0;
        return sql_run(w, m, "SET GLOBAL rpl_semi_sync_%s_wait_for_%s_count = %u", source, replica,
                       w->sync->number);
}

int semi_sync_enforce(struct work *w, MYSQL *m)
{
        unsigned long is_on;
        int r;

        if (w->sync->id == 0)
                return 0;
        r = install(w, m, SEMI_SYNC_SOURCE);
        if (w->sync->number == 0)
                return semi_sync_end(w, m); /* which can do without the plugin */
        if (r == 0)
                r = set_waiting(w, m);
        if (r == 0)
                r = semi_sync_get_status(w, m, SEMI_SYNC_SOURCE, "status", &is_on);
        if (r != 0 || is_on)
                return r;
        /* after a timeout it is still enabled but waits for nobody, so reset it */
        TRY(semi_sync_end(w, m));
        return set_enabled(w, m, SEMI_SYNC_SOURCE, true);
}

int semi_sync_acknowledge(struct work *w, MYSQL *m, bool is_wanted)
{
        const struct dialect *d = sql_dialect(m);

        if (w->sync->id == 0)
                return 0;
        if (!is_wanted)
                return set_enabled(w, m, SEMI_SYNC_REPLICA, false);
        TRY(install(w, m, SEMI_SYNC_REPLICA));
        /* Install the source's plugin now: during a promotion, a failure would come too late. */
        TRY(install(w, m, SEMI_SYNC_SOURCE));
        if (d->end_quickly)
                TRY(sql_run(w, m, "%s", d->end_quickly));
        if (w->settings->own->syncs_relay_log)
                TRY(sql_run(w, m, "%s", d->keep_acknowledged));
        else
                overrides_end(w, m, OVERRIDE_RELAY_LOG);
        return set_enabled(w, m, SEMI_SYNC_REPLICA, true);
}
