/*
 * Finds lost transactions in the binary log files, without a server. Each file begins with the GTIDs of all
 * earlier files, which tells how far back to read.
 */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <stdio.h>

#include "actions/mysql/formats/formats.h"
#include "election/base/cleanup.h"

enum { MAGIC = 0xfe }; /* the first byte; an encrypted file of MySQL's has another one */

/* --- Transactions */

/* Extends @last by @r if they are adjacent. Returns whether it has. */
static bool extend(struct gtid_range *last, const struct gtid_range *r)
{
        if (last->last == 0 || gtid_compare_sources(last, r) != 0 ||
            (r->first > 0 && r->first != last->last + 1))
                return false;
        last->last = r->last;
        return true;
}

static bool is_in(const struct gtid_set *set, const struct gtid_range *r)
{
        for (struct gtid_cursor c = gtid_begin(set); gtid_next(&c);)
                if (gtid_compare_sources(&c.range, r) == 0 && c.range.first <= r->last &&
                    r->last <= c.range.last)
                        return true;
        return false;
}

/* --- Files */

/* All transactions up to the end of @f. */
static int read_state(const struct log_file *f, struct gtid_set *ret)
{
        struct gtid_range last = { 0 }, gtid;
        enum gtid_kind family = GTID_NONE;
        size_t at = LOG_MAGIC_SIZE;
        struct log_event e;

        *ret = (struct gtid_set){ 0 };
        if (f->bytes && f->n > 0 && f->bytes[0] != MAGIC)
                return -EACCES;
        while (log_event_next(f->bytes, f->n, &at, &e)) {
                switch (log_event_kind(&e)) {
                case LOG_EVENT_ENCRYPTION:
                        return -EACCES;
                case LOG_EVENT_BEFORE:
                        if (!log_event_add_before(&e, ret))
                                return -EBADMSG;
                        break;
                case LOG_EVENT_TRANSACTION:
                        if (!log_event_get_gtid(&e, &gtid))
                                return -EBADMSG;
                        if (extend(&last, &gtid))
                                break;
                        if (last.last > 0)
                                gtid_add(ret, family, &last);
                        last = gtid;
                        family = log_event_family(&e);
                        break;
                case LOG_EVENT_OTHER:
                        break;
                }
        }
        if (last.last > 0)
                gtid_add(ret, family, &last);
        return 0;
}

int lost_read_log(const struct log_place *log, struct gtid_set *ret)
{
        _cleanup_(log_files_done) struct log_files files = { 0 };
        _cleanup_(log_file_close) struct log_file f = { 0 };

        TRY(log_files_list(log, &files));
        if (files.n == 0)
                return -ENOENT;
        TRY(log_files_open(&files, files.n - 1, &f));
        return read_state(&f, ret);
}

int lost_find(const struct log_place *log, const struct gtid_set *theirs, struct gtid_set *ret,
              uint64_t *ret_n)
{
        struct gtid_set own;

        TRY(lost_read_log(log, &own));
        *ret_n = gtid_subtract(&own, theirs, ret);
        return 0;
}

/* Whether some of @lost may be in the files before @f. */
static bool goes_back(const struct log_file *f, const struct gtid_set *lost)
{
        struct gtid_set before = { 0 };
        size_t at = LOG_MAGIC_SIZE;
        struct log_event e;

        while (log_event_next(f->bytes, f->n, &at, &e) &&
               log_event_kind(&e) != LOG_EVENT_TRANSACTION)
                if (log_event_kind(&e) == LOG_EVENT_BEFORE)
                        (void)log_event_add_before(&e, &before); /* the last file could be read */
        for (struct gtid_cursor i = gtid_begin(&before); gtid_next(&i);)
                for (struct gtid_cursor k = gtid_begin(lost); gtid_next(&k);)
                        if (gtid_compare_sources(&i.range, &k.range) == 0 &&
                            k.range.first <= i.range.last && i.range.first <= k.range.last)
                                return true;
        return before.partial;
}

static int take_runs(const struct log_file *f, const struct gtid_set *lost,
                     int (*take)(const struct lost_run *run, void *userdata), void *userdata)
{
        struct lost_run run = { 0 };
        size_t at = LOG_MAGIC_SIZE, begin = at;
        struct log_event e;
        int r = 0;

        snprintf(run.path, sizeof(run.path), "%s", f->path);
        while (r == 0 && log_event_next(f->bytes, f->n, &at, &e)) {
                if (log_event_kind(&e) == LOG_EVENT_TRANSACTION) {
                        struct gtid_range gtid;
                        bool is_lost = log_event_get_gtid(&e, &gtid) && is_in(lost, &gtid);

                        if (is_lost && run.begin == 0)
                                run.begin = begin;
                        if (!is_lost && run.begin > 0) {
                                r = take(&run, userdata);
                                run.begin = 0;
                        }
                }
                run.end = begin = at;
        }
        run.is_torn = run.end < f->n;
        return r == 0 && run.begin > 0 ? take(&run, userdata) : r;
}

bool lost_is_purged(const struct log_place *log, const struct gtid_set *lost)
{
        _cleanup_(log_files_done) struct log_files files = { 0 };
        _cleanup_(log_file_close) struct log_file f = { 0 };

        return log_files_list(log, &files) < 0 || files.n == 0 ||
               log_files_open(&files, 0, &f) < 0 || goes_back(&f, lost);
}

int lost_each(const struct log_place *log, const struct gtid_set *lost,
              int (*take)(const struct lost_run *run, void *userdata), void *userdata)
{
        _cleanup_(log_files_done) struct log_files files = { 0 };
        size_t first;

        TRY(log_files_list(log, &files));
        for (first = files.n; first > 0; first--) {
                _cleanup_(log_file_close) struct log_file f = { 0 };

                TRY(log_files_open(&files, first - 1, &f));
                if (!goes_back(&f, lost))
                        break;
        }
        for (size_t i = first > 0 ? first - 1 : 0; i < files.n; i++) {
                _cleanup_(log_file_close) struct log_file f = { 0 };

                TRY(log_files_open(&files, i, &f));
                TRY(take_runs(&f, lost, take, userdata));
        }
        return 0;
}

int lost_read_before(const struct lost_run *run, struct gtid_set *ret)
{
        _cleanup_(log_file_close) struct log_file f = { 0 };

        TRY(log_file_open(run->path, &f));
        if (run->begin > f.n)
                return -EBADMSG;
        return read_state(&(struct log_file){ .bytes = f.bytes, .n = run->begin }, ret);
}

int lost_each_event(const struct lost_run *run, int (*take)(struct log_event *e, void *userdata),
                    void *userdata)
{
        _cleanup_(log_file_close) struct log_file f = { 0 };
        struct log_event e;

        TRY(log_file_open(run->path, &f));
        for (size_t at = run->begin; at < run->end;)
                TRY(log_event_next(f.bytes, f.n, &at, &e) ? take(&e, userdata) : -EBADMSG);
        return 0;
}
