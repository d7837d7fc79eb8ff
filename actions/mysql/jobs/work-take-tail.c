/*
 * A standby's side of the tail. Fetching only saves it in one file, so it can be cut off anywhere, and does not
 * wait for a backlog. A promotion first applies the relay log, and then puts the tail into a new one.
 *
 * The file has a line with the source, the GTIDs that the standby had received, a NUL, and the excerpt of the log.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "actions/agent/tail.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/io.h"

#define GIVE_UP "to go on without it, delete " REPLICA_TAIL " in the data directory"

/* Replaces @path at once, so that a reader finds all of the @n parts or none. */
static int replace(struct work *w, const char *path, const struct reader *parts, size_t n)
{
        const char *made = work_text("%s.new", path);
        _cleanup_(closep) int fd = open(made, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW,
                                        0600);
        int r = fd < 0 ? -errno : 0;

        for (size_t i = 0; r == 0 && i < n; i++)
                r = write_all(fd, parts[i].bytes, parts[i].n);
        if (r == 0)
                r = fsync(fd) < 0 || rename(made, path) < 0 ? -errno : file_sync_parent(path);
        if (r == 0)
                return 0;
        (void)unlink(made); /* or the next one overwrites it */
        return work_fail_errno(w, r, "cannot write %s", path);
}

static const char *name_source(const struct replica *here)
{
        return work_text("%s %u\n", here->host, here->port);
}

/* The file in which the applier is. */
static int open_relay_log(struct work *w, MYSQL *m, const struct replica *here,
                          struct log_file *ret)
{
        char base[PATH_SIZE];
        const char *path;
        int r;

        TRY(sql_get(w, m, "SELECT @@global.relay_log_basename", base, sizeof(base)));
        path = base[0] == '/'
                       ? work_text("%.*s%s", (int)(basename(base) - base), base, here->relay.file)
                       : work_file(w, here->relay.file);
        r = log_file_open(path, ret);
        return r < 0 ? work_fail_errno(w, r, "cannot read %s", path) : 0;
}

/* The transactions of @log that are missing in @x->has. */
static int select_missing(struct work *w, struct reader log, struct log_excerpt *x)
{
        x->size_max = TAIL_BYTES_MAX;
        if (log_excerpt_add(x, &(struct log_source){ .bytes = log.bytes, .n = log.n }) < 0 ||
            x->gtids.partial)
                return work_fail(w, "cannot read the tail of the old master's log");
        return gtid_list_has_doubt(x->has)
                       ? work_fail(
                                 w,
                                 "this server has other transactions in the place of the old master's")
                       : 0;
}

/* --- Fetching */

static int check_standby(struct work *w, const struct replica *here)
{
        const struct member *source = &w->order.primary;

        if (!here->has_source || strcmp(here->host, source->address) != 0 ||
            here->port != source->port)
                return work_fail(w, "it has not been replicating from %s", source->name);
        if (here->receives)
                return work_fail(w, "it is still receiving");
        if (here->filter)
                return work_fail(w, "%s would filter out a part of the tail", here->filter);
        if (!here->applies && here->error[0] != '\0')
                return work_fail(w, "it cannot apply what it has received: %s", here->error);
        return 0;
}

/* A promotion must not be the first to find out that it cannot add to the relay log. */
static int check_relay_log(struct work *w, MYSQL *m)
{
        _cleanup_(log_file_close) struct log_file f = { 0 };
        struct replica here;
        size_t at;

        /* The applier may remove its file at this moment. */
        while (replica_read(w, m, &here) < 0 || open_relay_log(w, m, &here, &f) < 0)
                if (here.is_all_applied || !here.applies || !work_wait(w))
                        return -EIO;
        w->error[0] = '\0';
        return log_find_rotation(f.bytes, f.n, &at) == -ENOKEY
                       ? work_fail(w, "the relay log is encrypted")
                       : 0;
}

static int download(struct work *w, const char *request, struct buffer *log)
{
        _cleanup_(freep) struct transfer_part *part = must_alloc(1, sizeof(*part));
        _cleanup_(transfer_done) struct transfer t = { .fd = -1 };
        int r;

        TRY(tail_connect(w, &t));
        r = transfer_send(&t, TRANSFER_BEGIN, request, strlen(request));
        if (r < 0)
                return work_fail_errno(w, r, "cannot ask %s", w->order.primary.name);
        while ((r = tail_receive(w, &t, part)) == 0 && part->type != TRANSFER_END) {
                if (part->type != TRANSFER_DATA || log->n + part->n > TAIL_BYTES_MAX)
                        return work_fail(w, "%s has sent something other than the tail",
                                         w->order.primary.name);
                buffer_put(log, part->bytes, part->n);
        }
        if (r == 0 && !log_checksums_match(log->bytes, log->n))
                return work_fail(w, "the binary log of %s is damaged", w->order.primary.name);
        return r;
}

int work_fetch_tail(struct work *w)
{
        _cleanup_(gtid_list_done) struct gtid_list nothing = { 0 };
        _cleanup_(log_excerpt_done) struct log_excerpt x = { .has = &nothing };
        _cleanup_(buffer_done) struct buffer log = { 0 };
        _cleanup_(freep) char *applied = NULL;
        _cleanup_(sql_closep) MYSQL *m = NULL;
        struct replica here;
        const char *head;

        TRY(sql_connect_here(w, &m));
        TRY(replica_read(w, m, &here));
        TRY(check_standby(w, &here));
        TRY(sql_get_whole(w, m, &applied, "%s", sql_dialect(m)->applied_sql));
        TRY(download(w,
                     work_text("%s\n%llu\n%s,%s", here.applied.file, here.applied.offset, applied,
                               here.received),
                     &log));
        TRY(select_missing(w, reader_of(log.bytes, log.n), &x));
        if (x.n_transactions == 0)
                return work_remove(w, work_file(w, REPLICA_TAIL));
        TRY(check_relay_log(w, m));
        head = work_text("%s%s", name_source(&here), here.received);
        TRY(replace(
                w, work_file(w, REPLICA_TAIL),
                (struct reader[]){ reader_of(head, strlen(head) + 1), reader_of(log.bytes, log.n) },
                2));
        work_log("info", "fetched %" PRIu64 " transaction%s from the binary log of %s",
                 x.n_transactions, x.n_transactions == 1 ? "" : "s", w->order.primary.name);
        w->found->tail = x.gtids;
        return 0;
}

/* --- Applying */

/* The tail continues the relay log, which an administrator or a power failure may have discarded since. */
static int check_no_gap(struct work *w, struct gtid_list *applied, const char *received)
{
        for (char *rest = (char *)(uintptr_t)work_text("%s", received), *item;
             (item = strsep(&rest, ","));) {
                struct gtid_set set = { 0 };

                rows_add_gtids(&set, item);
                for (struct gtid_cursor c = gtid_begin(&set); gtid_next(&c);)
                        if (gtid_list_judge(applied, c.kind, &c.range) == GTID_MISSING)
                                return work_fail(
                                        w,
                                        "it has lost transactions that come before the tail of the old master's log; " GIVE_UP);
        }
        return 0;
}

/*
 * A server reads the file to which it writes through a cache, but a closed one from the disk. So we let it close
 * an empty file, and put the events before the one that leads to the next file.
 */
static int fill_relay_log(struct work *w, MYSQL *m, const struct buffer *log)
{
        _cleanup_(log_file_close) struct log_file f = { 0 };
        struct replica here;
        size_t at = 0;

        TRY(replica_empty_relay_log(w, m));
        TRY(replica_run(w, m, "FLUSH LOCAL RELAY LOGS"));
        TRY(replica_read(w, m, &here));
        TRY(open_relay_log(w, m, &here, &f));
        if (log_find_rotation(f.bytes, f.n, &at) < 0 || here.relay.offset > at)
                return work_fail(w,
                                 "the server has not begun a new relay log for the tail; " GIVE_UP);
        return replace(
                w, f.path,
                (struct reader[]){ reader_of(f.bytes, at),
                                   reader_of(log->bytes + LOG_MAGIC_SIZE, log->n - LOG_MAGIC_SIZE),
                                   reader_of(f.bytes + at, f.n - at) },
                3);
}

/* An earlier promotion may have applied a part of it. */
static int apply(struct work *w, MYSQL *m, const char *received, struct reader log)
{
        _cleanup_(gtid_list_done) struct gtid_list has = { 0 };
        _cleanup_(log_excerpt_done) struct log_excerpt x = { .has = &has };
        _cleanup_(freep) char *applied = NULL;
        char goal[GTID_TEXT_SIZE];

        /* After the stop, nothing more gets applied. */
        TRY(replica_stop(w, m));
        TRY(sql_get_whole(w, m, &applied, "%s", sql_dialect(m)->applied_sql));
        if (gtid_list_add(&has, applied) < 0)
                return work_fail(w, "cannot read the GTIDs of the local server");
        TRY(check_no_gap(w, &has, received));
        TRY(select_missing(w, log, &x));
        if (x.n_transactions == 0)
                return 0;
        TRY(fill_relay_log(w, m, &x.log));
        gtid_print(&x.gtids, goal, sizeof(goal));
        return work_await_applier(w, m, goal);
}

int work_apply_with_tail(struct work *w)
{
        const char *path = work_file(w, REPLICA_TAIL), *head, *end, *source;
        _cleanup_(log_file_close) struct log_file f = { 0 };
        _cleanup_(sql_closep) MYSQL *m = NULL;
        struct replica here;
        int r;

        TRY(work_apply(w));
        r = log_file_open(path, &f);
        if (r == -ENOENT)
                return 0;
        head = (const char *)f.bytes;
        end = f.n > 0 ? memchr(head, '\0', f.n) : NULL;
        if (!end)
                return work_fail_errno(w, r < 0 ? r : -EBADMSG, "cannot read %s", path);
        TRY(sql_connect_here(w, &m));
        TRY(replica_read(w, m, &here));
        source = name_source(&here);
        if (strncmp(head, source, strlen(source)) != 0)
                return work_fail(
                        w,
                        "its source was changed after it had fetched the tail of the old master's log; " GIVE_UP);
        TRY(apply(w, m, head + strlen(source), reader_of(end + 1, f.n - (size_t)(end + 1 - head))));
        return work_remove(w, path);
}
