/* Lets the pause of a delayed standby outlast a restart. */
#include <errno.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/cleanup.h"
#include "system/files.h"

static void finishp(PGconn **conn)
{
        PQfinish(*conn);
}

static int ask(struct work *w, const char *sql)
{
        _cleanup_(finishp) PGconn *conn = NULL;
        char answer[TEXT_SIZE];
        int r = work_connect_locally(w, NULL, NULL, &conn);

        return r < 0 ? r : work_ask(w, conn, sql, answer);
}

static int write_hold(struct work *w, const char *path, const char *text, bool is_wanted)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *rest = carried_without_pause(text);
        int r;

        buffer_put_text(&b, rest);
        if (b.n > 0 && b.bytes[b.n - 1] != '\n')
                buffer_put_text(&b, "\n");
        if (is_wanted)
                buffer_put_text(&b, PAUSE_DELAY " # by failoverd, while replay is paused\n");
        buffer_put_u8(&b, '\0');
        r = file_write(path, (const char *)b.bytes, 0600);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

static int begin_hold(struct work *w, const char *path, const char *text)
{
        int r = work_limits(w);

        /* The server has paused by itself then, and a restart is the cure. */
        if (r < 0 || w->found->limits_low)
                return r;
        w->found->is_held = true;
        return write_hold(w, path, text, true);
}

int work_keep_pause(struct work *w)
{
        const struct details *d = w->order.details;
        _cleanup_(freep) char *text = NULL;
        char path[PATH_SIZE];
        int r;

        (void)carried_note(w); /* a clone or rewind tries again */
        work_path(w, AUTO_CONF, path);
        r = file_read(path, &text);
        if (r < 0 && r != -ENOENT)
                return work_fail_errno(w, r, "cannot read %s", path);
        if (!text || !strstr(text, PAUSE_DELAY))
                return d->is_paused ? begin_hold(w, path, text ? text : "") : 0;
        if (!d->is_paused && d->ends_pause) {
                r = write_hold(w, path, text, false);
                return r < 0 ? r : ask(w, "SELECT pg_reload_conf()");
        }
        w->found->is_held = true;
        if (d->is_paused)
                return 0;
        work_log("info", "replay was paused before the restart: pausing it again");
        return ask(w, "SELECT pg_wal_replay_pause()");
}
