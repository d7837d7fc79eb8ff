/*
 * Both ends of the transfer of the WAL that a standby lacks of its stopped primary. The standby says
 * where it is, and gets whole pages from there on. It writes them into pg_wal, where a server looks
 * before it obeys a promotion (WaitForWALToBecomeAvailable in xlogrecovery.c).
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "actions/agent/tail.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/buffer.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/io.h"

#define NEW_SEGMENT "pg_wal/pgsql_tmp.failoverd-tail" /* pg_rewind does not copy such files */

/* A place in the WAL of this data directory. */
struct cursor {
        uint32_t timeline;
        uint32_t segment_size;
        uint64_t lsn;
};

static const char *segment_path(const struct work *w, const struct cursor *c)
{
        char name[SEGMENT_NAME + 1];

        lsn_name_segment(c->timeline, c->lsn, c->segment_size, name);
        return work_file(w, work_text("pg_wal/%s", name));
}

static uint64_t offset_of(const struct cursor *c)
{
        return c->lsn % c->segment_size;
}

static int look(struct work *w)
{
        TRY(work_look(w, w->settings->data_dir));
        return w->found->control.segment_size > 0 ? 0
                                                  : work_fail(w, "the control file cannot be read");
}

/* --- The old primary */

/*
 * Reads the pages from @c on that belong there, up to one part or the end of the segment. Returns their
 * bytes. A recycled file still has the pages of an earlier position.
 */
static ssize_t read_pages(struct work *w, const struct cursor *c, char *ret)
{
        const char *path = segment_path(w, c);
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t n, valid = 0;

        if (fd < 0 && errno == ENOENT)
                return 0;
        n = fd < 0 ? -1 : pread(fd, ret, TRANSFER_BYTES_MAX, (off_t)offset_of(c));
        if (n < 0)
                return work_fail_errno(w, -errno, "cannot read %s", path);
        while (valid + WAL_PAGE <= n && lsn_of_page(ret + valid) == c->lsn + (uint64_t)valid)
                valid += WAL_PAGE;
        return valid;
}

/* After a switch of files, as by archive_timeout, the rest of a segment is empty and the WAL goes on in the next. */
static ssize_t read_next_pages(struct work *w, struct cursor *c, char *ret)
{
        struct cursor next = *c;
        ssize_t n = read_pages(w, c, ret);

        if (n != 0 || offset_of(c) == 0)
                return n;
        next.lsn -= offset_of(c);
        n = read_pages(w, &next, ret);
        if (n <= 0) /* the whole segment is gone, so what follows would leave a gap */
                return n;
        next.lsn += c->segment_size;
        n = read_pages(w, &next, ret);
        if (n > 0)
                *c = next;
        return n;
}

/* Leaves in @ret where the standby's WAL ends. */
static int take_request(struct work *w, const struct transfer *t, struct transfer_part *part,
                        struct cursor *ret)
{
        char system_id[sizeof(w->found->control.system_id)];
        struct reader r;

        if (transfer_receive(t, part) < 0)
                return work_fail(w, "the standby has not said where it is");
        r = reader_of(part->bytes, part->n);
        reader_get_string(&r, system_id, sizeof(system_id));
        ret->timeline = reader_get_u32(&r);
        ret->lsn = reader_get_u64(&r);
        if (r.failed)
                return work_fail(w, "the standby's request is damaged");
        TRY(look(w));
        ret->segment_size = w->found->control.segment_size;
        if (strcmp(system_id, w->found->control.system_id) != 0)
                return work_fail(w, "the standby has another database");
        if (work_newest_timeline(w) != ret->timeline)
                return work_fail(
                        w, "its WAL ends on timeline %" PRIu32 ", and the standby's on %" PRIu32,
                        work_newest_timeline(w), ret->timeline);
        return 0;
}

static int send_part(struct work *w, const struct transfer *t, enum transfer_type type,
                     const void *bytes, size_t n)
{
        int r = transfer_send(t, type, bytes, n);

        return r < 0 ? work_fail_errno(w, r, "the standby takes no more") : 0;
}

/* TRANSFER_BEGIN has the position of the pages in the TRANSFER_DATA behind it. */
static int send_pages(struct work *w, const struct transfer *t, const struct cursor *c,
                      const char *pages, size_t n)
{
        _cleanup_(buffer_done) struct buffer position = { 0 };

        buffer_put_u64(&position, c->lsn);
        TRY(send_part(w, t, TRANSFER_BEGIN, position.bytes, position.n));
        return send_part(w, t, TRANSFER_DATA, pages, n);
}

/* At the boundary of a segment, a missing file looks like the end of the WAL, also if all files are missing. */
static bool has_last_segment(struct work *w, struct cursor end, char *scratch)
{
        end.lsn--;
        end.lsn -= offset_of(&end);
        return read_pages(w, &end, scratch) > 0;
}

int work_send_tail(struct work *w, const struct transfer *t)
{
        _cleanup_(freep) struct transfer_part *part = must_alloc(1, sizeof(*part));
        struct cursor c = { 0 };
        uint64_t from, sent = 0;
        ssize_t n;

        TRY(take_request(w, t, part, &c));
        from = c.lsn;
        c.lsn -= c.lsn % WAL_PAGE;
        while ((n = read_next_pages(w, &c, part->bytes)) > 0) {
                sent += (uint64_t)n;
                if (sent > TAIL_BYTES_MAX)
                        return work_fail(w, "the standby lacks more than %" PRIu64 " MiB",
                                         TAIL_BYTES_MAX >> 20);
                TRY(send_pages(w, t, &c, part->bytes, (size_t)n));
                c.lsn += (uint64_t)n;
        }
        if (n < 0)
                return (int)n;
        /* The server keeps all WAL from its last checkpoint on, so there is no gap behind that. */
        if (c.lsn <= w->found->control.checkpoint || !has_last_segment(w, c, part->bytes))
                return work_fail(w, "some of the WAL that the standby lacks is gone");
        if (c.lsn < from)
                return work_fail(w, "it has less WAL than the standby");
        return send_part(w, t, TRANSFER_END, NULL, 0);
}

/* --- The standby */

/* The segment that is being written. */
struct segment {
        int fd;
        struct cursor end; /* of the pages that it has got */
};

/* A server must never see a file that is too short, so a new one gets its name last. */
static int create_segment(const struct work *w, const char *path, uint32_t size)
{
        const char *temporary = work_file(w, NEW_SEGMENT);
        _cleanup_(closep) int fd = -1;

        TRY(file_remove(temporary));
        fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0 || ftruncate(fd, size) < 0 || fsync(fd) < 0 ||
            (link(temporary, path) < 0 && errno != EEXIST))
                return -errno;
        return file_remove(temporary);
}

static int open_segment(struct work *w, struct segment *s)
{
        const char *path = segment_path(w, &s->end);
        int r = offset_of(&s->end) > 0 || file_exists(path)
                        ? 0
                        : create_segment(w, path, s->end.segment_size);

        s->fd = r < 0 ? -1 : open(path, O_RDWR | O_CLOEXEC);
        return s->fd < 0 ? work_fail_errno(w, r < 0 ? r : -errno, "cannot write %s", path) : 0;
}

/*
 * Behind a switch of files, the primary's segment is all zeros. Ours may be a recycled one, and an archive that
 * has the primary's would refuse a different file of the same name.
 */
static int close_segment(struct work *w, struct segment *s)
{
        _cleanup_(closep) int fd = s->fd;
        uint64_t at = offset_of(&s->end);

        s->fd = -1;
        if (fd < 0)
                return 0;
        if ((at > 0 &&
             fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)at,
                       (off_t)(s->end.segment_size - at)) < 0 &&
             errno != EOPNOTSUPP) ||
            fdatasync(fd) < 0)
                return work_fail_errno(w, -errno, "cannot sync pg_wal");
        return 0;
}

/* N2. What the standby has received stays as it is. The first page shows whether the sender has written it. */
static int write_pages(struct work *w, const struct segment *s, const struct transfer_part *part)
{
        uint64_t received = w->order.details->received;
        size_t known = received > s->end.lsn ? received - s->end.lsn : 0;
        char own[WAL_PAGE];
        int r;

        if (known > 0 && (pread(s->fd, own, known, (off_t)offset_of(&s->end)) != (ssize_t)known ||
                          memcmp(own, part->bytes, known) != 0))
                return work_fail(w, "the WAL of %s differs from this server's",
                                 w->order.primary.name);
        r = write_all_at(s->fd, part->bytes + known, part->n - known, offset_of(&s->end) + known);
        return r < 0 ? work_fail_errno(w, r, "cannot write in pg_wal") : 0;
}

/* @part is a TRANSFER_BEGIN. The pages go on where the last ones ended, or begin the next segment. */
static int take_pages(struct work *w, const struct transfer *t, struct transfer_part *part,
                      struct segment *s)
{
        struct reader r = reader_of(part->bytes, part->n);
        uint64_t lsn = reader_get_u64(&r), size = s->end.segment_size;

        TRY(tail_receive(w, t, part));
        if (r.failed || part->type != TRANSFER_DATA ||
            (lsn != s->end.lsn && lsn != roundup(s->end.lsn, size)) || part->n == 0 ||
            part->n % WAL_PAGE != 0 || lsn % size + part->n > size)
                return work_fail(w, "%s sends pages that were not asked for",
                                 w->order.primary.name);
        if (lsn % size == 0)
                TRY(close_segment(w, s));
        s->end.lsn = lsn;
        if (s->fd < 0)
                TRY(open_segment(w, s));
        TRY(write_pages(w, s, part));
        s->end.lsn += part->n;
        return 0;
}

static int ask(struct work *w, const struct transfer *t)
{
        _cleanup_(buffer_done) struct buffer request = { 0 };
        int r;

        buffer_put_string(&request, w->order.details->system_id);
        buffer_put_u32(&request, w->order.details->timeline);
        buffer_put_u64(&request, w->order.details->received);
        r = transfer_send(t, TRANSFER_BEGIN, request.bytes, request.n);
        return r < 0 ? work_fail_errno(w, r, "cannot ask %s for its WAL", w->order.primary.name)
                     : 0;
}

int work_fetch_tail(struct work *w)
{
        const struct details *d = w->order.details;
        _cleanup_(freep) struct transfer_part *part = must_alloc(1, sizeof(*part));
        _cleanup_(transfer_done) struct transfer t = { .fd = -1 };
        struct segment s = { .fd = -1 };
        int r;

        TRY(tail_connect(w, &t));
        TRY(ask(w, &t));
        TRY(look(w));
        s.end = (struct cursor){ d->timeline, w->found->control.segment_size,
                                 d->received - d->received % WAL_PAGE };
        while ((r = tail_receive(w, &t, part)) == 0 && part->type == TRANSFER_BEGIN) {
                r = take_pages(w, &t, part, &s);
                if (r < 0)
                        break;
        }
        if (r == 0 && part->type != TRANSFER_END)
                r = work_fail(w, "%s sends pages that were not asked for", w->order.primary.name);
        if (r < 0) {
                /* The server may replay what has come, so that must be on the disk too. */
                if (s.fd >= 0)
                        (void)fdatasync(s.fd);
                closep(&s.fd);
                return r;
        }
        return close_segment(w, &s);
}
