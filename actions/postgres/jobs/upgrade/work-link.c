/* A standby's phases of an upgrade: "settle" and "link". In any doubt they fail, and the standby is cloned later. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/postgres/jobs/upgrade/inventory.h"
#include "actions/postgres/jobs/upgrade/prepare.h"
#include "election/base/units.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

/* How long replay may stand still. The master is down, so WAL that has not arrived hardly will. */
#define TIMEOUT_WITHOUT_WAL (3 * USEC_PER_SEC)
#define TIMEOUT_WITH_WAL (30 * USEC_PER_SEC)
#define TELL_INTERVAL USEC_PER_SEC

/* --- Settling */

/* The position of replay, and whether all WAL up to $1 is here and may be replayed. */
static const char replay_sql[] =
        "SELECT pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn() > $1 AND NOT pg_is_wal_replay_paused()"
        " AND current_setting('recovery_min_apply_delay') = '0'";

/* A query may hold replay up, and the shutdown is about to end it anyway. */
static const char readers_sql[] =
        "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE backend_type = 'client backend'"
        " AND xact_start IS NOT NULL AND NOT starts_with(application_name, 'failoverd')";

/* They may be younger than the checks. A clone would lose them too. */
static const char slots_sql[] =
        "SELECT string_agg(slot_name, ', ') FROM pg_replication_slots s WHERE slot_type = 'logical'"
        " AND NOT temporary AND NOT to_jsonb(s) @> '{\"synced\": true}'";

int work_upgrade_replay(struct work *w)
{
        uint64_t checkpoint = w->order.details->upgrade.checkpoint, before = 0;
        struct instant moved = clock_now(), told = moved;
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char wanted[LSN_SIZE], ended[TEXT_SIZE];
        const char *parameter = wanted;

        lsn_print(checkpoint, wanted);
        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_ask(w, conn, slots_sql, ended));
        if (ended[0] != '\0')
                upgrade_warn(work_text("a standby cannot keep its logical slots: %s", ended));
        for (;;) {
                _cleanup_(PQclearp) PGresult *result = PQexecParams(conn, replay_sql, 1, NULL,
                                                                    &parameter, NULL, NULL, 0);
                struct instant now = clock_now();
                uint64_t replayed = 0;
                bool has_wal;

                if (PQresultStatus(result) != PGRES_TUPLES_OK ||
                    lsn_parse(PQgetvalue(result, 0, 0), &replayed) < 0)
                        return work_fail(w, "the standby does not report its position: %s",
                                         PQerrorMessage(conn));
                if (replayed > checkpoint)
                        return 0;
                has_wal = strcmp(PQgetvalue(result, 0, 1), "t") == 0;
                if (replayed != before)
                        moved = now;
                else if (has_wal)
                        TRY(work_ask(w, conn, readers_sql, ended));
                before = replayed;
                if (instant_until(now, told) >= TELL_INTERVAL) {
                        work_log("progress", "%" PRIu64 " kB of WAL are left to replay",
                                 (checkpoint - replayed) >> 10);
                        told = now;
                }
                if (instant_until(now, moved) >=
                            (has_wal ? TIMEOUT_WITH_WAL : TIMEOUT_WITHOUT_WAL) ||
                    !work_wait(w))
                        return work_fail(
                                w,
                                "its replay has stopped at %s, before the master's last checkpoint at %s",
                                PQgetvalue(result, 0, 0), wanted);
        }
}

/* Fails unless the data directory is an exact copy of the one that @master describes. */
static int check_copy(struct work *w, const struct controldata *master)
{
        const struct controldata *own = &w->found->control;
        char here[LSN_SIZE], there[LSN_SIZE];

        TRY(work_inspect(w));
        if (!w->found->has_control)
                return work_fail(w, "there is no database in %s", w->settings->data_dir);
        if (controldata_is_copy_at(own, master))
                return 0;
        lsn_print(own->checkpoint, here);
        lsn_print(master->checkpoint, there);
        return work_fail(
                w,
                "it has not stopped cleanly at the master's last checkpoint (%s on timeline %u of "
                "database %s); its own is %s on timeline %u of %s",
                there, master->timeline, master->system_id, here, own->timeline, own->system_id);
}

int work_upgrade_settled(struct work *w)
{
        const struct upgrade_order *order = &w->order.details->upgrade;
        struct controldata master = { .checkpoint = order->checkpoint,
                                      .timeline = order->timeline };

        memcpy(master.system_id, order->system_id, sizeof(master.system_id));
        return check_copy(w, &master);
}

/* --- The new directory */

static int make_dir(struct work *w, const char *path)
{
        return mkdir(path, 0750) < 0 ? work_fail_errno(w, -errno, "cannot create %s", path) : 0;
}

static int make_link(struct work *w, const char *target, const char *path)
{
        return symlink(target, path) < 0 ? work_fail_errno(w, -errno, "cannot create %s", path) : 0;
}

/* Removes what an interrupted attempt has left. */
static int clear(struct work *w, const char *dir)
{
        int r = dir_remove(dir);

        return r < 0 ? work_fail_errno(w, r, "cannot remove %s", dir) : 0;
}

/* A tablespace stays where it is on this node. */
static int make_tablespace(struct work *w, const struct layout *l, const struct piece *p)
{
        const char *old = work_text("%s/pg_tblspc/%s", l->real, p->name);
        const char *new = work_text("%s/pg_tblspc/%s", l->built, p->name);
        _cleanup_(freep) char *real = realpath(old, NULL);
        char target[PATH_MAX] = "";

        if (!real)
                return work_fail_errno(w, -errno, "cannot find the tablespace %s", old);
        if (readlink(old, target, sizeof(target) - 1) < 0)
                TRY(make_dir(w, new)); /* by allow_in_place_tablespaces */
        else
                TRY(make_link(w, target[0] == '/' ? target : real, new));
        TRY(clear(w, p->new));
        return make_dir(w, p->new);
}

static int make_piece(struct work *w, const struct layout *l, const struct piece *p)
{
        if (strcmp(p->name, PIECE_DATA) == 0) {
                TRY(clear(w, p->new));
                return make_dir(w, p->new);
        }
        if (strcmp(p->name, PIECE_WAL) != 0)
                return make_tablespace(w, l, p);
        if (l->built_wal[0] == '\0')
                return make_dir(w, p->new);
        TRY(clear(w, l->built_wal));
        TRY(layout_make_wal(w, l));
        return make_link(w, l->built_wal, p->new);
}

/* --- Linking */

/* @name is the first segment, below both directories of @p. Returns how many there are, or fails the job. */
static int link_fork(struct work *w, const struct piece *p, const char *name)
{
        for (int n = 0;; n++) {
                char old[2 * PATH_SIZE], new[2 * PATH_SIZE], segment[16] = "";

                if (n > 0)
                        words_print(segment, sizeof(segment), ".%d", n);
                words_print(old, sizeof(old), "%s/%s/%s%s", p->old, p->databases, name, segment);
                words_print(new, sizeof(new), "%s/%s/%s%s", p->new, p->databases, name, segment);
                if (link(old, new) == 0)
                        continue;
                /* ENOENT may also be about the new directory. */
                if (errno != ENOENT || access(old, F_OK) == 0 || errno != ENOENT)
                        return work_fail_errno(w, -errno, "cannot link %s", old);
                return n;
        }
}

/* A standby may have other maps than the master, and more or fewer empty segments. */
static int link_relations(struct work *w, const struct piece *p, const PGresult *relations)
{
        static const char *const forks[] = { "", "_fsm", "_vm" };

        for (int row = 0; row < PQntuples(relations); row++) {
                for (size_t i = 0; i < sizeof(forks) / sizeof(forks[0]); i++) {
                        char name[64];
                        int n;

                        words_print(name, sizeof(name), "%lu/%lu%s",
                                    strtoul(PQgetvalue(relations, row, 0), NULL, 10),
                                    strtoul(PQgetvalue(relations, row, 1), NULL, 10), forks[i]);
                        n = link_fork(w, p, name);
                        if (n < 0)
                                return n;
                        if (n == 0 && i == 0)
                                return work_fail(w, "%s/%s/%s is missing", p->old, p->databases,
                                                 name);
                }
        }
        return 0;
}

static int build(struct work *w, const struct layout *l, PGconn *conn, const struct bundle *b)
{
        const char *archive = work_text("%s/piece.tar.gz", l->scratch);
        uint64_t bytes = 0;
        char size[32];
        struct stat st;
        int n = 0;

        if (stat(l->real, &st) < 0)
                return work_fail_errno(w, -errno, "cannot read %s", l->real);
        (void)umask(st.st_mode & S_IRGRP ? 0027 : 0077); /* as PostgreSQL does */
        for (const struct piece *p = b->pieces; p < b->pieces + b->n; p++) {
                _cleanup_(PQclearp) PGresult *relations = NULL;

                TRY(transfer_server_fetch(w, conn, p, archive, &bytes));
                TRY(transfer_server_ask_relations(w, conn, p, &relations));
                TRY(make_piece(w, l, p));
                TRY(bundle_unpack(w, p, archive));
                if (p->old)
                        TRY(link_relations(w, p, relations));
                n += PQntuples(relations);
        }
        size_print_rounded(bytes, size, sizeof(size));
        work_log("info",
                 "fetched %s from %s, and kept this node's own files of %d tables and indexes",
                 size, w->order.primary.name, n);
        return 0;
}

int work_upgrade_link(struct work *w)
{
        _cleanup_(bundle_done) struct bundle b = { 0 };
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        const struct controldata *found = &w->found->control;
        struct marker m = { 0 };
        const struct layout *l = &m.layout;
        struct conversion c;

        TRY(marker_read(w, &m));
        TRY(work_upgrade_settled(w));
        if (m.phase == UPGRADE_LINK)
                return 0;
        if (work_finds_server(w))
                return work_fail(w, "a server was started in %s outside failoverd", l->real);
        TRY(transfer_server_connect(w, &conn));
        TRY(transfer_server_ask_conversion(w, conn, &c));
        TRY(check_copy(w, &c.old)); /* what counts is what the bundle was made from */
        /* pg_checksums works on one node at a time. */
        if (c.new.checksums && !found->checksums)
                return work_fail(w, "the master has data checksums, and this node has none");
        c.old = *found;
        TRY(bundle_find_pieces(w, l, &c, &b));
        TRY(transfer_server_check_pieces(w, conn, &b));
        TRY(layout_make_scratch(w, l));
        TRY(build(w, l, conn, &b));
        TRY(trial_repeat(w, l));
        TRY(upgrade_configure(w, l, l->built));
        TRY(work_mark_standby(w, l->built));
        TRY(bundle_sync(w, &b));
        TRY(upgrade_look_at_new(w, l));
        if (strcmp(found->system_id, c.new.system_id) != 0 || found->checkpoint != c.new.checkpoint)
                return work_fail(w, "the new files are not those of %s", w->order.primary.name);
        /* Nobody may have run the old version in the meantime. */
        return check_copy(w, &c.old);
}
