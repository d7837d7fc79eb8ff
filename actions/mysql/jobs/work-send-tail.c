/*
 * The old master's side of the tail. The standby's request has three lines: a file of this log, the offset up to
 * which it has applied that, and all its GTIDs. The answer is an excerpt of the log, in parts.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "actions/agent/tail.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

struct request {
        const char *file;
        size_t offset;
        struct gtid_list has;
};

static void request_done(struct request *q)
{
        gtid_list_done(&q->has);
}

static int read_request(struct work *w, struct transfer_part *part, struct request *ret)
{
        char *rest = part->bytes;
        const char *file = strsep(&rest, "\n"), *offset = strsep(&rest, "\n");

        if (part->type != TRANSFER_BEGIN || !rest || gtid_list_add(&ret->has, rest) < 0)
                return work_fail(w, "cannot read the standby's GTIDs");
        ret->file = file;
        ret->offset = strtoul(offset, NULL, 10);
        return 0;
}

/*
 * What a killed server has written is in the files, synced or not. But if this agent has never seen it run, the
 * machine may have restarted.
 */
static int find_index(struct work *w, const char **ret)
{
        struct options o;

        *ret = w->order.details->log_index;
        if (*ret)
                return 0;
        TRY(options_read(w, &o));
        if (!o.syncs_log)
                return work_fail(
                        w,
                        "without sync_binlog = 1, a restart of the machine may have cut the binary log short");
        *ret = work_text("%s", o.log_index);
        return 0;
}

static int fail_at(struct work *w, int error, const char *name)
{
        switch (error) {
        case -ENOKEY:
                return work_fail(w, "the binary log is encrypted");
        case -EBADMSG:
                return work_fail(w, "%s is damaged", basename(name));
        case -ENOTSUP:
                return work_fail(w, "%s has an event that no standby can apply", basename(name));
        case -EFBIG:
                return work_fail(w, "the standby lacks more than %" PRIu64 " MiB of the binary log",
                                 TAIL_BYTES_MAX >> 20);
        default:
                return work_fail_errno(w, error, "cannot read %s", basename(name));
        }
}

/* The last file before which the standby lacks nothing. */
static int find_first(struct work *w, const struct log_files *files, struct request *q, size_t *ret)
{
        for (size_t i = files->n; i-- > 0;) {
                _cleanup_(log_file_close) struct log_file f = { 0 };
                int r = log_files_open(files, i, &f);

                if (r == 0)
                        r = log_has_all_before(f.bytes, f.n, &q->has);
                if (r < 0)
                        return fail_at(w, r, files->names[i]);
                if (r > 0) {
                        *ret = i;
                        return 0;
                }
        }
        return work_fail(w, "the standby lacks transactions that are purged from the binary log");
}

static int make_excerpt(struct work *w, struct request *q, struct log_excerpt *x)
{
        struct log_place log = { .data_dir = w->settings->data_dir };
        _cleanup_(log_files_done) struct log_files files = { 0 };
        size_t first = 0;
        int r;

        TRY(find_index(w, &log.index));
        r = log_files_list(&log, &files);
        if (r < 0)
                return fail_at(w, r, log.index);
        TRY(find_first(w, &files, q, &first));
        for (size_t i = first; i < files.n; i++) {
                bool has_hint = i == first && strcmp(basename(files.names[i]), q->file) == 0;
                _cleanup_(log_file_close) struct log_file f = { 0 };

                r = log_files_open(&files, i, &f);
                if (r == 0)
                        r = log_excerpt_add(
                                x, &(struct log_source){ .bytes = f.bytes,
                                                         .n = f.n,
                                                         .hint = has_hint ? q->offset : 0,
                                                         .may_be_torn = i + 1 == files.n });
                if (r < 0)
                        return fail_at(w, r, files.names[i]);
        }
        return gtid_list_has_doubt(&q->has)
                       ? work_fail(w, "the standby has other transactions in the place of some")
                       : 0;
}

int work_send_tail(struct work *w, const struct transfer *t)
{
        _cleanup_(freep) struct transfer_part *part = must_alloc(1, sizeof(*part));
        _cleanup_(request_done) struct request q = { .file = "" };
        _cleanup_(log_excerpt_done) struct log_excerpt x = { .has = &q.has,
                                                             .size_max = TAIL_BYTES_MAX };
        int r = transfer_receive(t, part);

        if (r < 0)
                return work_fail_errno(w, r, "the standby's request did not arrive");
        TRY(read_request(w, part, &q));
        TRY(make_excerpt(w, &q, &x));
        for (size_t at = 0; r == 0 && at < x.log.n; at += TRANSFER_BYTES_MAX)
                r = transfer_send(t, TRANSFER_DATA, x.log.bytes + at,
                                  x.log.n - at < TRANSFER_BYTES_MAX ? x.log.n - at
                                                                    : TRANSFER_BYTES_MAX);
        if (r == 0)
                r = transfer_send(t, TRANSFER_END, "", 0);
        return r < 0 ? work_fail_errno(w, r, "the transfer broke off") : 0;
}
