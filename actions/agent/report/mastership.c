/*
 * The mark is a line "EPOCH IDENTITY" in the state directory. In the data directory, it would come
 * back with every backup. The identity is that of a file which a copy or a restore creates anew.
 */
#include "actions/agent/report/mastership.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/agent/agent.h"
#include "election/base/cleanup.h"
#include "system/files.h"

#define MARK "mastership"
#define RETRY (5 * USEC_PER_SEC)
#define LIMIT (30 * USEC_PER_SEC)

/* NULL if there are no data. File systems reuse inode numbers, so the time of birth counts where there is one. */
static const char *identity_of_data(const struct work *w)
{
        struct statx s;

        if (statx(AT_FDCWD, work_file(w, w->database->permanent_name), 0, STATX_INO | STATX_BTIME,
                  &s) < 0)
                return NULL;
        if (!(s.stx_mask & STATX_BTIME))
                s.stx_btime = (struct statx_timestamp){ 0 };
        return work_text(" %" PRIu64 " %" PRId64 ".%09" PRIu32 "\n", (uint64_t)s.stx_ino,
                         (int64_t)s.stx_btime.tv_sec, s.stx_btime.tv_nsec);
}

uint64_t mastership_find(const struct work *w)
{
        _cleanup_(freep) char *line = NULL;
        const char *identity;
        uint64_t epoch;
        char *rest;

        if (file_read(work_state_file(w, MARK), &line) < 0)
                return 0;
        identity = identity_of_data(w);
        epoch = strtoull(line, &rest, 10);
        return identity && strcmp(rest, identity) == 0 ? epoch : 0;
}

uint64_t mastership_began(const struct work *w)
{
        struct stat st;

        return stat(work_state_file(w, MARK), &st) < 0 ? 0 : (uint64_t)st.st_mtime * USEC_PER_SEC;
}

void mastership_forget(const struct work *w)
{
        (void)file_remove(work_state_file(w, MARK)); /* the history takes only the first report */
}

static int mark(struct work *w)
{
        const char *identity = identity_of_data(w);

        if (!identity)
                return work_fail(w, "cannot inspect the data directory");
        return work_write(w, work_state_file(w, MARK),
                          work_text("%" PRIu64 "%s", w->order.epoch, identity));
}

static bool lacks_mark(const struct agent *a)
{
        return a->mastership.marked != a->epoch.highest;
}

static void begin_mark(struct agent *a, struct work_order *order, struct details *details)
{
        (void)details;
        a->mastership = (struct mastership){ .marking = order->epoch };
}

static void on_marked(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (result->ok)
                a->mastership.marked = a->mastership.marking;
}

const struct task_kind mastership_task = {
        .job = mark,
        .interval = RETRY,
        .limit = LIMIT,
        .is_due = lacks_mark,
        .prepare = begin_mark,
        .on_done = on_marked,
};
