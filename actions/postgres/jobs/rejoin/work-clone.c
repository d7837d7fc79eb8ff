/* Making a copy of the primary, and a standby of it. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "actions/agent/jobs/place.h"
#include "actions/agent/jobs/swap.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "actions/postgres/jobs/slots/slots.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "election/base/units.h"
#include "system/files.h"

enum { RATE_MIN_KIB = 32 }; /* that pg_basebackup accepts */

/* pg_basebackup says once a second, on a line: " 1234/5678 kB (21%), 0/1 tablespace". */
static void show_progress(const char *output)
{
        char done_text[32], all_text[32];
        uint64_t done, all;

        if (sscanf(output, "%" SCNu64 "/%" SCNu64 " kB", &done, &all) != 2 || all == 0)
                return;
        size_print_rounded(done * 1024, done_text, sizeof(done_text));
        size_print_rounded(all * 1024, all_text, sizeof(all_text));
        work_log("progress", "%s of %s copied (%" PRIu64 " %%)", done_text, all_text,
                 done >= all ? 100 : done * 100 / all);
}

/* OLD=NEW, as pg_basebackup reads it. */
static void put_mapping(struct buffer *b, const char *dir)
{
        buffer_put_text(b, "--tablespace-mapping=");
        for (unsigned i = 0; i < 2; i++) {
                for (const char *s = dir; *s; s++) {
                        if (*s == '=')
                                buffer_put_u8(b, '\\');
                        buffer_put_u8(b, (uint8_t)*s);
                }
                if (i == 0)
                        buffer_put_u8(b, '=');
        }
}

/* What the data directory has elsewhere is made in SWAP_NEW there. */
static int back_up(struct work *w, const struct source *s, const struct place *p, const struct parts *parts)
{
        _cleanup_(freep)
        char *conninfo = work_conninfo_for_program(w, NULL);
        const char *args[14 + PARTS_MAX + 1] = { "-D",     p->made, "-d",   conninfo, "-X",
                                                 "stream", "-c",    "fast", "-w",     "-P" };
        struct buffer options[PARTS_MAX] = { 0 };
        char slot[SLOT_NAME_SIZE];
        size_t n = 10;
        int r;

        /* An idle slot would keep all WAL of a long clone on the primary, or be given up for that. */
        if (s->has_new_slot && work_slot_on(w, &w->order.primary, slot))
                args[n++] = work_text("--slot=%s", slot);
        args[n++] = "--status-interval=1"; /* the slot advances with each status */
        if (w->settings->clone_max_rate > 0)
                args[n++] = work_text("--max-rate=%" PRIu64 "k", MAX(w->settings->clone_max_rate / 1024, RATE_MIN_KIB));
        for (size_t i = 0; i < parts->n; i++) {
                const struct part *part = &parts->list[i];

                if (part->is_wal) {
                        buffer_put_text(&options[i], "--waldir=");
                        buffer_put_text(&options[i], part->dir);
                } else {
                        put_mapping(&options[i], part->dir);
                }
                buffer_put_text(&options[i], "/" SWAP_NEW);
                buffer_put_u8(&options[i], '\0');
                args[n++] = (const char *)options[i].bytes;
        }
        w->on_output = show_progress;
        r = work_run(w, "pg_basebackup", args, NULL, NULL);
        w->on_output = NULL;
        for (size_t i = 0; i < parts->n; i++)
                buffer_done(&options[i]);
        return r;
}

static int copy(struct work *w, const struct source *s, const struct place *p, const struct parts *parts)
{
        const char *const verify[] = { "-q", p->made, NULL };
        int r;

        work_log("info", "copying %s into %s", w->order.primary.name, p->made);
        r = back_up(w, s, p, parts);
        if (r < 0)
                return r;
        work_log("info", "verifying the checksums of the base backup");
        return work_run(w, "pg_verifybackup", verify, NULL, NULL);
}

static int make_standby(struct work *w, const struct place *p, const struct outside *o)
{
        int r;

        r = work_outside_bring(w, o);
        if (r == 0)
                r = work_outside_admit(w, o);
        if (r == 0)
                r = work_mark_standby(w, p->made);
        if (r == 0)
                r = work_include_conf(w, p->made);
        if (r == 0)
                r = carried_restore(w, p->made);
        if (r == 0)
                r = work_write_replication_conf(w, p->made, &w->order.primary, ARCHIVE_ON);
        return r;
}

/* Up to the moment at which it takes the place of what is there. */
static int make(struct work *w, const struct place *p, const struct parts *parts,
                const struct source *s, const struct outside *o)
{
        int r;

        r = w->found->from_backup ? 0 : copy(w, s, p, parts);
        if (r == 0)
                r = own_files_copy(w, s, p->made);
        if (r == 0)
                r = make_standby(w, p, o);
        if (r == 0)
                return 0;
        w->found->cause = CAUSE_COPY;
        (void)dir_remove(p->made); /* the first error is what matters */
        (void)parts_clear(parts);
        return r;
}

/* PostgreSQL takes the modes of its files from the directory. Nobody starts a server while parts of it are replaced. */
static int set_mode(struct work *w, const struct place *p)
{
        const char *dir = p->stays ? p->data : p->made;
        struct stat made, st;

        if (stat(p->made, &made) < 0 || stat(dir, &st) < 0 || chmod(dir, ((made.st_mode | st.st_mode) & 0750) | 0701) < 0)
                return work_fail_errno(w, -errno, "cannot change the mode of %s", dir);
        return 0;
}

static int take_place(struct work *w, const struct place *p)
{
        char mark[PATH_SIZE];
        int r;

        work_state_path(w, WORK_UNCHECKED_MARK, mark);
        r = w->found->from_backup ? file_touch(mark) : 0;
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", mark);
        TRY(set_mode(w, p));
        return place_take(w, p, parts_settle);
}

/* A repair gets here only with the rows kept. An operator's clone keeps the old directory instead, if that can be moved. */
static int keep_rows(struct work *w, struct source *s, const struct place *p)
{
        if (lost_keep(w, s) < 0) {
                work_log("warning", "cannot save the lost rows as SQL: %s", w->error);
                if (p->stays && w->settings->keep_diverged)
                        return work_fail(w,
                                         "neither the lost rows nor %.100s can be kept, because it cannot be renamed; "
                                         "copy it elsewhere, and clone with keep_diverged = false",
                                         p->data);
        }
        w->error[0] = '\0';
        return 0;
}

int work_clone_copy(struct work *w)
{
        _cleanup_(source_done)
        struct source s = { 0 };
        _cleanup_(PQfinishp)
        PGconn *held = NULL;
        struct parts parts;
        struct outside o;
        struct place p;
        int r;

        r = place_finish(w, parts_settle);
        if (r == 0)
                r = own_files_return(w);
        /* A copy of another cluster over this one is not what anybody asks for. */
        if (r == 0)
                r = work_ready_to_clone(w, false, &s, &o, &parts);
        if (r == 0)
                r = place_find(w, &p);
        if (r == 0)
                r = carried_note(w);
        /* The slot moves on with the copy, but the old standby needs its WAL if the operator cancels. */
        if (r == 0 && w->order.details->was_streaming)
                held = source_hold_wal(w);
        if (r == 0)
                r = source_renew_slot(w, &s);
        if (r == 0)
                r = place_clear(w, &p);
        if (r == 0)
                r = place_check(w, &p);
        if (r == 0 && (r = parts_clear(&parts)) < 0)
                r = work_fail_errno(w, r, "cannot remove the remains of an earlier clone");
        if (r == 0)
                r = work_keep_servers_out(w);
        if (r < 0)
                return r;
        r = keep_rows(w, &s, &p);
        if (r == 0) {
                survey_keep_drops(w);
                r = archive_save(w, &s);
        }
        if (r == 0) {
                w->found->from_backup = backup_restore(w, &s, &p, &parts);
                r = make(w, &p, &parts, &s, &o);
        }
        if (r < 0)
                work_let_servers_in(w, p.data);
        return r;
}

int work_clone_take(struct work *w)
{
        _cleanup_(source_done)
        struct source s = { 0 };
        char mark[PATH_SIZE];
        struct place p;
        int r;

        w->found->from_backup |= w->order.details->takes_backup;
        TRY(place_find(w, &p));
        r = take_place(w, &p);
        if (r < 0) {
                work_let_servers_in(w, p.data);
                return r;
        }
        work_state_path(w, WORK_REWIND_MARK, mark);
        r = file_remove(mark);
        if (r < 0)
                return work_fail_errno(w, r, "cannot remove %s", mark);
        work_state_path(w, WORK_COPY_MARK, mark);
        (void)file_touch(mark); /* without it the next clone may use the same backup */
        r = work_forget_own_timeline(w);
        if (r < 0)
                return r;
        work_let_servers_in(w, p.replaced);
        work_let_servers_in(w, p.data);
        w->found->cloned = true;
        w->found->absent = false;
        /* It is older than the checkpoint with which the copy began, and may have lost its WAL to that. */
        if (source_open_any(w, &s) < 0 || source_make_slot(w, &s) < 0)
                w->error[0] = '\0'; /* the new server says what it cannot use */
        return 0;
}

int work_clone(struct work *w)
{
        TRY(work_clone_copy(w));
        return work_clone_take(w);
}

int work_clone_abandon(struct work *w)
{
        _cleanup_(source_done)
        struct source s = { 0 };
        struct parts parts;
        int r;

        work_let_servers_in(w, w->settings->data_dir);
        TRY(place_abandon(w));
        TRY(work_look(w, w->settings->data_dir));
        TRY(source_open_any(w, &s));
        /* Without a standby here, nobody would ever read the slot. */
        if (!w->found->has_control || s.is_other)
                TRY(source_drop_slot(w, &s));
        TRY(parts_find(w, &parts));
        r = place_is_unfinished(w) ? 0 : parts_clear(&parts);
        return r < 0 ? work_fail_errno(w, r, "cannot remove the partial copy of a tablespace or of pg_wal") : 0;
}

int work_tidy(struct work *w)
{
        char mark[PATH_SIZE];
        struct place p;
        bool is_kept;
        int r;

        work_state_path(w, WORK_COPY_MARK, mark);
        (void)file_remove(mark); /* at worst the next clone does without clone_command */
        r = place_find(w, &p);
        if (r < 0)
                return r;
        is_kept = !file_exists(work_text("%s/" WORK_SEED_MARK, p.replaced)) && place_keep(w, &p) == PLACE_KEPT;
        parts_put_away(w, p.data, is_kept ? p.old : p.replaced, is_kept);
        r = is_kept ? 0 : dir_remove(p.replaced);
        if (r < 0)
                work_log("warning", "cannot clean up %s: %s", p.replaced, strerror(-r));
        return 0; /* the server streams, and that is what was asked for */
}
