/*
 * Finds lost transactions in the binary log files, without a server. Each file begins with the GTIDs of all
 * earlier files, which tells how far back to read.
 */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/mysql/formats/formats.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/io.h"

enum {
        MAGIC = 0xfe, /* the first byte; an encrypted file of MySQL's has another one */
        FILES_MAX = 100000,
};

struct file {
        char path[PATH_SIZE];
        const uint8_t *bytes;
        size_t n;
};

static void file_close(struct file *f)
{
        if (f->n > 0)
                (void)munmap((void *)(uintptr_t)f->bytes, f->n); /* was mapped */
        f->n = 0;
}

static int file_open(const char *path, struct file *ret)
{
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
        struct stat st;
        void *bytes;

        *ret = (struct file){ 0 };
        if (fd < 0 || fstat(fd, &st) < 0)
                return -errno;
        snprintf(ret->path, sizeof(ret->path), "%s", path);
        if (st.st_size <= LOG_MAGIC_SIZE)
                return 0;
        bytes = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_SHARED, fd, 0);
        if (bytes == MAP_FAILED)
                return -errno;
        ret->bytes = bytes;
        ret->n = (size_t)st.st_size;
        return 0;
}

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

/* The names in the index, the last file first. Release them with free(). */
static int read_index(const struct log_place *log, char **ret_text, char ***ret, size_t *ret_n)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char **names = must_alloc(FILES_MAX, sizeof(*names));
        char *rest, *line;
        size_t n = 0;

        TRY(file_read(log->index, &text));
        rest = text;
        while ((line = strsep(&rest, "\n")) && n < FILES_MAX)
                if (*line != '\0')
                        names[n++] = line;
        *ret_text = TAKE_PTR(text);
        *ret = TAKE_PTR(names);
        *ret_n = n;
        return 0;
}

static int open_named(const struct log_place *log, const char *name, struct file *ret)
{
        char path[PATH_SIZE];

        if (name[0] == '/')
                snprintf(path, sizeof(path), "%s", name);
        else
                snprintf(path, sizeof(path), "%.*s/%.100s", PATH_MAX_GIVEN, log->data_dir, name);
        return file_open(path, ret);
}

/* All transactions up to the end of @f. */
static int read_state(const struct file *f, struct gtid_set *ret)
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
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char **names = NULL;
        _cleanup_(file_close) struct file f = { 0 };
        size_t n;

        TRY(read_index(log, &text, &names, &n));
        if (n == 0)
                return -ENOENT;
        TRY(open_named(log, names[n - 1], &f));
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
static bool goes_back(const struct file *f, const struct gtid_set *lost)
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

static int take_runs(const struct file *f, const struct gtid_set *lost,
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
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char **names = NULL;
        _cleanup_(file_close) struct file f = { 0 };
        size_t n = 0;

        return read_index(log, &text, &names, &n) < 0 || n == 0 ||
               open_named(log, names[0], &f) < 0 || goes_back(&f, lost);
}

int lost_each(const struct log_place *log, const struct gtid_set *lost,
              int (*take)(const struct lost_run *run, void *userdata), void *userdata)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char **names = NULL;
        size_t n = 0, first;

        TRY(read_index(log, &text, &names, &n));
        for (first = n; first > 0; first--) {
                _cleanup_(file_close) struct file f = { 0 };

                TRY(open_named(log, names[first - 1], &f));
                if (!goes_back(&f, lost))
                        break;
        }
        for (size_t i = first > 0 ? first - 1 : 0; i < n; i++) {
                _cleanup_(file_close) struct file f = { 0 };

                TRY(open_named(log, names[i], &f));
                TRY(take_runs(&f, lost, take, userdata));
        }
        return 0;
}

int lost_read_before(const struct lost_run *run, struct gtid_set *ret)
{
        _cleanup_(file_close) struct file f = { 0 };

        TRY(file_open(run->path, &f));
        if (run->begin > f.n)
                return -EBADMSG;
        return read_state(&(struct file){ .bytes = f.bytes, .n = run->begin }, ret);
}

int lost_each_event(const struct lost_run *run, int (*take)(struct log_event *e, void *userdata),
                    void *userdata)
{
        _cleanup_(file_close) struct file f = { 0 };
        struct log_event e;

        TRY(file_open(run->path, &f));
        for (size_t at = run->begin; at < run->end;)
                TRY(log_event_next(f.bytes, f.n, &at, &e) ? take(&e, userdata) : -EBADMSG);
        return 0;
}
