/* Lets the pause of a delayed standby outlast a restart. */
#include <errno.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/cleanup.h"
#include "system/files.h"

static int ask(struct work *w, const char *sql)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char answer[TEXT_SIZE];

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        return work_ask(w, conn, sql, answer);
}

static int write_hold(struct work *w, const char *path, const char *text, bool is_wanted)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *rest = carried_without_pause(text);

        buffer_put_text(&b, rest);
        if (b.n > 0 && b.bytes[b.n - 1] != '\n')
                buffer_put_text(&b, "\n");
        if (is_wanted)
                buffer_put_text(&b, PAUSE_DELAY " # by failoverd, while replay is paused\n");
        buffer_put_u8(&b, '\0');
        return work_write(w, path, (const char *)b.bytes);
}

static int begin_hold(struct work *w, const char *path, const char *text)
{
        TRY(work_limits(w));
        /* With a limit that is too low, the server has paused by itself. A restart must end that pause. */
        if (w->found->limits_low)
                return 0;
        w->found->is_held = true;
        return write_hold(w, path, text, true);
}

int work_keep_pause(struct work *w)
{
        const struct details *d = w->order.details;
        _cleanup_(freep) char *text = NULL;
        const char *path = work_file(w, AUTO_CONF);

        (void)carried_note(w); /* a clone or rewind tries again */
        TRY(work_read_or_empty(w, path, &text));
        if (!strstr(text, PAUSE_DELAY))
                return d->is_paused ? begin_hold(w, path, text) : 0;
        if (!d->is_paused && d->ends_pause) {
                TRY(write_hold(w, path, text, false));
                return ask(w, "SELECT pg_reload_conf()");
        }
        w->found->is_held = true;
        if (d->is_paused)
                return 0;
        work_log("info", "replay was paused before the restart: pausing it again");
        return ask(w, "SELECT pg_wal_replay_pause()");
}
