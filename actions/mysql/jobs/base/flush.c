/*
 * A master's shutdown leaves its dirty pages to the next start, which replays them as after a crash.
 * For a gigabyte that takes a minute, in which a restart serves nobody and a switchover has no
 * standby. So InnoDB is made to write them first, while clients are still served.
 */
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/units.h"
#include "system/clock.h"
#include "system/files.h"

#define NOTE "before-flush" /* in the state directory: the statement that restores the settings */
#define CAPACITY "40000" /* pages a second */
#define LITTLE (UINT64_C(32) << 20) /* bytes that are not worth a wait */
#define SLOW_DISK (UINT64_C(64) << 20) /* bytes a second */
#define BATCH_MAX (10 * USEC_PER_SEC) /* CAPACITY pages, on such a disk */
#define LOOK_INTERVAL (100 * USEC_PER_MSEC)
#define TIMEOUT                                                                                    \
        (3 * USEC_PER_SEC) /* with clients that dirty pages as fast; InnoDB acts each second */

static int count_dirty(struct work *w, MYSQL *m, uint64_t *ret)
{
        _cleanup_(sql_freep) MYSQL_RES *result = NULL;
        MYSQL_ROW row;

        TRY(sql_query(w, m, "SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_bytes_dirty'", &result));
        row = result ? mysql_fetch_row(result) : NULL;
        *ret = row && row[1] ? strtoull(row[1], NULL, 10) : 0;
        return 0;
}

/* The count can stand still for a whole batch of writes, and a shutdown would wait for that batch. */
static usec_t timeout_for(uint64_t dirty)
{
        return TIMEOUT + usec_shorter(dirty / SLOW_DISK * USEC_PER_SEC, BATCH_MAX);
}

static int await_clean(struct work *w, MYSQL *m, uint64_t dirty)
{
        struct instant gained = clock_now();
        uint64_t least = dirty;

        while (dirty > LITTLE && instant_until(clock_now(), gained) < timeout_for(dirty)) {
                struct instant again = instant_after(clock_now(), LOOK_INTERVAL);
                char amount[32];

                size_print_rounded(dirty, amount, sizeof(amount));
                work_log("progress", "writing dirty pages, %s left", amount);
                while (!instant_reached(again, clock_now()))
                        if (!work_wait(w))
                                return work_fail(w, "%s of dirty pages are left", amount);
                TRY(count_dirty(w, m, &dirty));
                if (dirty + LITTLE / 4 < least) {
                        least = dirty;
                        gained = clock_now();
                }
        }
        return 0;
}

/* A server that was restarted since has its own settings again. */
int flush_end(struct work *w, MYSQL *m)
{
        const char *path = work_state_file(w, NOTE);
        _cleanup_(freep) char *restore = NULL;
        char is_flushing[8];

        if (file_read(path, &restore) < 0)
                return 0;
        TRY(sql_get(w, m, "SELECT @@innodb_io_capacity_max = " CAPACITY, is_flushing,
                    sizeof(is_flushing)));
        if (strcmp(is_flushing, "1") == 0)
                TRY(sql_run(w, m, "%s", restore));
        return work_remove(w, path);
}

static int note_settings(struct work *w, MYSQL *m)
{
        _cleanup_(freep) char *restore = NULL;

        TRY(flush_end(w, m));
        TRY(sql_get_whole(
                w, m, &restore,
                "SELECT concat('SET GLOBAL innodb_io_capacity = ', @@innodb_io_capacity,"
                " ', GLOBAL innodb_io_capacity_max = ', @@innodb_io_capacity_max,"
                " ', GLOBAL innodb_max_dirty_pages_pct = ', @@innodb_max_dirty_pages_pct,"
                " ', GLOBAL innodb_max_dirty_pages_pct_lwm = ', @@innodb_max_dirty_pages_pct_lwm)"));
        return work_write(w, work_state_file(w, NOTE), restore);
}

/* The settings stay until the shutdown. If none comes, work_settle() takes them back. */
int work_flush(struct work *w)
{
        _cleanup_(sql_closep) MYSQL *m = NULL;
        uint64_t dirty = 0;

        TRY(sql_connect_here(w, &m));
        TRY(count_dirty(w, m, &dirty));
        if (dirty <= LITTLE)
                return 0;
        w->found->had_dirty_pages = true;
        TRY(note_settings(w, m));
        TRY(sql_run(w, m,
                    "SET GLOBAL innodb_io_capacity_max = " CAPACITY
                    ", GLOBAL innodb_io_capacity = " CAPACITY
                    ", GLOBAL innodb_max_dirty_pages_pct = 0"));
        return await_clean(w, m, dirty);
}
