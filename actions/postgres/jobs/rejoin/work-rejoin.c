/*
 * Making a stopped server a standby of the primary again: as it is, by pg_rewind, or by a copy. The
 * rows of lost transactions are kept first, and so is the WAL that a rewind throws away.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actions/agent/jobs/evidence.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "actions/postgres/jobs/slots/slots.h"
#include "actions/postgres/jobs/wal/wal.h"
#include "election/base/cleanup.h"
#include "election/base/units.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

enum {
        REWINDS_MAX = 5, /* that fail in a row for a reason that is not known, before a copy */
};

#define REWIND_ROOM (UINT64_C(64) << 20) /* for the files that the primary has and this server has not */

#define TWIN_TIMELINES "its primary may have another timeline under the same number, which a rewind cannot tell apart"

enum need {
        NEED_NOTHING,
        NEED_RECOVERY, /* and then a rewind */
        NEED_REWIND,
        NEED_CLONE,
};

/* --- Evidence */

/* Returns whether something is in @to now. */
static bool keep_evidence(struct work *w, const struct source *source, char to[static WAL_EVIDENCE_SIZE])
{
        const struct controldata *c = &w->found->control;
        const struct history_entry *left = history_find(&source->history, c->timeline);
        const struct wal_span span = { c->timeline, left ? left->end : c->checkpoint, WAL_END };

        if (!w->settings->keep_diverged || c->segment_size == 0)
                return false;
        wal_evidence_path(w, c->timeline, to);
        (void)wal_keep(w, &span, to); /* it has warned */
        return true;
}

/* --- Rewind */

/*
 * Whether pg_rewind says that it can never work here: WAL that both would have to share is gone. These are its own
 * words, which are English in our environment, whatever language the servers speak.
 */
static bool is_hopeless(const char *output)
{
        static const char *const words[] = { "could not find common ancestor", "could not find previous WAL record",
                                             "could not read WAL record", "needs to use either data checksums" };

        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
                if (strstr(output, words[i]))
                        return true;
        return false;
}

/*
 * Tells in @ret whether there is something to rewind. -EBADMSG: the directory is of no use now; -ENODATA: it is as it
 * was, and no rewind can help.
 */
static int run_rewind(struct work *w, const char *conninfo, bool *ret)
{
        const struct settings *s = w->settings;
        char target[PATH_SIZE + 32], config[PATH_SIZE + 32];
        _cleanup_(freep)
        char *output = NULL;
        const char *args[] = { target, NULL, NULL, NULL };
        size_t n_args = 1;
        int r;

        snprintf(target, sizeof(target), "--target-pgdata=%s", s->data_dir);
        args[n_args++] = work_text("--source-server=%s", conninfo);
        if (s->own->config_file[0] != '\0' && s->own->facts->rewind_config_file) {
                snprintf(config, sizeof(config), "--config-file=%s", s->own->config_file);
                args[n_args++] = config;
        }
        r = work_run(w, "pg_rewind", args, NULL, &output);
        if (r == 0)
                *ret = !strstr(output, WORDS_OF(pg_rewind, "no rewind required"));
        else if (output &&
                 strstr(output, WORDS_OF(pg_rewind, "rewinding from last common checkpoint")))
                r = -EBADMSG;
        else if (output && is_hopeless(output))
                r = -ENODATA;
        else
                w->found->cause = CAUSE_REWIND;
        return r;
}

/*
 * A rewind that was cut off leaves old and new pages side by side, which no server may ever start
 * on, whoever starts it. The mark is there from before the first change until the last one.
 */
static int rewind_marked(struct work *w, const struct source *source, bool *ret)
{
        const char *conninfo = NULL;
        struct wal_hold held;
        char mark[PATH_SIZE];
        int r;

        r = carried_note(w);
        if (r < 0)
                return r;
        work_state_path(w, WORK_REWIND_MARK, mark);
        r = file_touch(mark);
        if (r < 0)
                return work_fail_errno(w, r, "cannot write %s", mark);
        wal_hold(w, &source->history, &held);
        r = own_files_shelter(w, &conninfo);
        if (r == 0)
                r = run_rewind(w, conninfo, ret);
        wal_put_back(w, &held, r == 0);
        TRY(own_files_return(w));
        if (r == -EBADMSG)
                return r;
        /* The source may have had none, and then it is gone here. */
        if (r == 0)
                r = work_mark_standby(w, w->settings->data_dir);
        if (r == 0)
                r = carried_restore(w, w->settings->data_dir);
        (void)file_remove(mark); /* what is left of it asks for a copy, which is safe */
        return r;
}

/* One that runs out of room on its way leaves nothing but the wish for a copy, which needs more. */
static int check_room(struct work *w)
{
        const char *dir = w->settings->data_dir;
        char free_text[32];
        struct statvfs fs;
        uint64_t room;

        if (statvfs(dir, &fs) < 0)
                return work_fail_errno(w, -errno, "cannot inspect %s", dir);
        room = (uint64_t)fs.f_bavail * fs.f_frsize;
        size_print_rounded(room, free_text, sizeof(free_text));
        return room >= REWIND_ROOM ? 0 : work_fail(w, "a rewind needs space, but only %s are free in %s",
                                                      free_text, dir);
}

/* pg_rewind only says that it could not connect in the words of the server, in whatever language. */
static int check_connection(struct work *w)
{
        PGresult *result = NULL;
        int r;

        r = source_ask(w, "SELECT 1", 1, &result);
        PQclear(result);
        return r;
}

static int prepare_rewind(struct work *w, const struct source *source)
{
        if (!w->found->control.wal_log_hints && !w->found->control.checksums)
                return (void)work_fail(w, "pg_rewind needs wal_log_hints or data checksums"), -ENODATA;
        TRY(parts_retire(w));
        TRY(check_room(w));
        TRY(check_connection(w));
        return source_wait_for_checkpoint(w, source);
}

static int rewind_server(struct work *w, void *userdata)
{
        const struct source *source = userdata;
        char control[PATH_SIZE], copy[PATH_SIZE], evidence[WAL_EVIDENCE_SIZE];
        bool rewound = true, kept;
        struct stat st;
        int r;

        TRY(archive_save(w, source));
        kept = keep_evidence(w, source, evidence);
        work_path(w, "global/pg_control", control);
        work_state_path(w, "pg_control.before-rewind", copy);
        r = file_copy(control, copy);
        if (r < 0)
                return work_fail_errno(w, r, "cannot copy %s", control);
        work_log("info", "rewinding to %s", w->order.primary.name);
        r = rewind_marked(w, source, &rewound);
        /* A server that was closed cleanly and had sent everything lost nothing. */
        if (r == 0 && !rewound && kept)
                (void)dir_remove(evidence); /* then it is more than needed */
        else if (kept)
                work_log("info", "the diverged WAL of this server was saved in %s", evidence);
        evidence_forget_old(w);
        if (r == 0 && rewound) {
                /* pg_rewind spares the files that it has read, and a standby is taken to be on their timeline. */
                wal_remove_later(w, source->timeline);
                archive_leave_to_source(w);
                source_nudge(w);
        }
        /* A rewind that failed early can leave an empty control file behind. */
        if (r < 0 && (stat(control, &st) < 0 || st.st_size == 0))
                (void)file_copy(copy, control);
        return r;
}

/* --- Decision */

static enum need need_clone(const char *reason, const char **ret_reason)
{
        *ret_reason = reason;
        return NEED_CLONE;
}

static enum need need_of_standby(const struct work *w, const struct source *s, const char **ret_reason)
{
        const struct controldata *c = &w->found->control;
        uint32_t timeline = c->timeline;
        uint64_t lsn = c->checkpoint;
        enum ancestry a;

        if (c->recovery_end_timeline >= timeline && c->recovery_end > lsn) {
                timeline = c->recovery_end_timeline;
                lsn = c->recovery_end;
        }
        if (source_may_catch_up(w, s, timeline, lsn))
                return NEED_NOTHING;
        if (source_is_behind(s, timeline, lsn)) {
                work_log("warning", "%s lacks the latest WAL of this server; "
                                    "was it restored from a backup? This server must be cloned again",
                         w->order.primary.name);
                return need_clone("it is ahead of its primary", ret_reason);
        }
        a = source_compare(s, w->settings->data_dir, timeline, lsn);
        if (work_wrote_timeline(w, s->timeline) ||
            (a == ANCESTRY_FOREIGN && timeline == s->timeline))
                return need_clone(TWIN_TIMELINES, ret_reason);
        if (a == ANCESTRY_DIVERGED || a == ANCESTRY_FOREIGN || w->order.details->force)
                return NEED_REWIND;
        return NEED_NOTHING;
}

/*
 * A copy or a restored backup on which no server has begun to recover. Its control file is that of a primary, but it has
 * written nothing of its own: it is compared when it runs.
 */
static bool is_new_copy(const struct work *w)
{
        char label[PATH_SIZE];

        work_path(w, "backup_label", label);
        return file_exists(label) || work_is_just_linked(w);
}

static bool was_rewind_interrupted(const struct work *w)
{
        char mark[PATH_SIZE];

        work_state_path(w, WORK_REWIND_MARK, mark);
        return file_exists(mark);
}

/*
 * A primary that was closed cleanly, as in a switchover, ends with its checkpoint record. A timeline is left between
 * two records, so if this one begins before that point, all of it has become history.
 */
static bool has_become_history(const struct work *w, const struct source *s)
{
        const struct controldata *c = &w->found->control;
        const struct history_entry *left = history_find(&s->history, c->timeline);

        return left && c->state == CONTROL_SHUT_DOWN && c->checkpoint < left->end && !w->order.details->force &&
               source_compare(s, w->settings->data_dir, c->timeline, c->checkpoint) == ANCESTRY_CHILD_FOLLOWS;
}

/* @ret_reason is set for NEED_CLONE. */
static enum need decide(const struct work *w, const struct source *s, const char **ret_reason)
{
        if (w->found->absent)
                return need_clone("it has no data", ret_reason);
        if (w->order.details->copy)
                return need_clone("a clone was requested", ret_reason);
        if (was_rewind_interrupted(w))
                return need_clone("the last rewind did not finish", ret_reason);
        if (w->order.details->clone_now)
                return need_clone("nothing else has made it stream", ret_reason);
        if (is_new_copy(w) && !w->order.details->force)
                return NEED_NOTHING;
        /*
         * Two primaries of one timeline have written it both, and pg_rewind, which looks at numbers of
         * timelines only, would see nothing to do. An upstream may have such a twin of any of our timelines.
         */
        if (controldata_was_primary(&w->found->control) &&
            (work_newest_timeline(w) == s->timeline || w->order.primary.is_upstream))
                return need_clone(TWIN_TIMELINES, ret_reason);
        /*
         * The server recovers from a crash by itself, as a standby, and is compared when it runs. pg_rewind
         * would do it in a single-user server, which wants no standby.signal: whoever started another one at
         * that moment would get it writable.
         */
        if (!controldata_is_clean(&w->found->control) && !w->order.details->force)
                return NEED_NOTHING;
        if (!controldata_is_clean(&w->found->control))
                return w->order.details->may_recover ? NEED_RECOVERY
                                                     : need_clone("it does not shut down cleanly, as a rewind requires", ret_reason);
        return controldata_was_primary(&w->found->control) ? NEED_REWIND : need_of_standby(w, s, ret_reason);
}

/* Behind copies that did not help there is a pause, which grows. */
static int wait_for_copy(struct work *w)
{
        usec_t left = instant_until(w->order.details->copy_at, clock_now());
        char why[TEXT_SIZE];

        if (w->order.details->copy || instant_reached(w->order.details->copy_at, clock_now()))
                return 0;
        snprintf(why, sizeof(why), "%s", w->error[0] ? w->error : "a new clone is needed");
        return work_fail(w, "%.180s; the last clone did not help, and the next starts in %u s", why,
                         (unsigned)(left / USEC_PER_SEC));
}

/* The journal gets the job's error as the reason, or else @reason. */
static int clone_if_allowed(struct work *w, const char *reason)
{
        if (!w->order.details->clone) {
                char why[sizeof(w->error)];

                w->diverged = true;
                memcpy(why, w->error, sizeof(why));
                return work_fail(w, "%s; see \"failoverctl lost %s\", then run \"failoverctl clone %s\"",
                                 why[0] ? why : "a new clone is needed, but not allowed", w->settings->service,
                                 w->settings->service);
        }
        if (wait_for_copy(w) < 0)
                return -EIO;
        if (w->error[0])
                work_log("warning", "%s; cloning again", w->error);
        else
                work_log("info", "cloning this server: %s", reason);
        w->error[0] = '\0';
        w->found->cause = CAUSE_ANY;
        return work_clone(w);
}

/*
 * Connections that are refused, a disk that is full: what passes is waited for, by the next attempts. A copy of
 * everything is for what no rewind can mend, and for what nobody knows if it stays.
 */
static bool copy_may_help(const struct work *w, int error)
{
        return error == -EBADMSG || error == -ENODATA ||
               (w->found->cause == CAUSE_REWIND && w->order.details->n_rewinds >= REWINDS_MAX);
}

/*
 * A server that has diverged may have fetched the history of the primary's timeline before it was stopped. With that
 * file it refuses to start again, and could neither recover for a rewind nor describe its tables.
 */
static int let_it_start(struct work *w, const struct source *s)
{
        const struct controldata *c = &w->found->control;
        const struct history_entry *left = history_find(&s->history, c->timeline);

        if (!left || controldata_was_primary(c) || c->recovery_end_timeline > c->timeline || is_new_copy(w) ||
            (c->checkpoint < left->end && c->recovery_end <= left->end))
                return 0;
        for (const struct history_entry *e = left + 1; e <= s->history.entries + s->history.n; e++) {
                uint32_t timeline = e < s->history.entries + s->history.n ? e->timeline : s->timeline;

                if (!work_wrote_timeline(w, timeline))
                        TRY(work_remove(w, work_file(w, work_text("pg_wal/%08" PRIX32 ".history", timeline))));
        }
        return 0;
}

/* Fails if a repair would destroy rows that are not kept. */
static int keep_rows(struct work *w, const struct source *s)
{
        const struct details *d = w->order.details;

        if (lost_keep(w, s) < 0 && !d->copy && (d->rewind || d->clone))
                return evidence_refuse_repair(w);
        w->error[0] = '\0';
        return 0;
}

static int rejoin(struct work *w)
{
        _cleanup_(source_done)
        struct source s = { 0 };
        const char *reason = "it cannot be rewound";
        int r;

        r = work_look(w, w->settings->data_dir);
        if (r == 0 && !w->order.details->copy)
                r = restore_refuse_targeted(w);
        /* pg_rewind takes the guard that a primary left here for a file of another kind than the source's. */
        if (r == 0 && work_is_guarded(w))
                r = work_mark_standby(w, w->settings->data_dir);
        if (r == 0)
                r = source_open(w, &s);
        if (r < 0)
                return r;
        switch (decide(w, &s, &reason)) {
        case NEED_NOTHING:
                TRY(let_it_start(w, &s));
                return source_make_slot(w, &s);
        case NEED_RECOVERY:
                w->found->must_recover = true;
                return work_fail(w, "the server has ended without the clean shutdown that a rewind needs");
        case NEED_CLONE:
                TRY(keep_rows(w, &s));
                if (was_rewind_interrupted(w))
                        (void)work_fail(w, "the last rewind did not finish, so the data are unusable");
                return clone_if_allowed(w, reason);
        case NEED_REWIND:
                break;
        }
        if (has_become_history(w, &s)) {
                archive_save_some(w, &s);
                return source_make_slot(w, &s);
        }
        /* If only this server knows the tables, it is started and compared first, as after a crash. */
        if (w->order.details->force) {
                TRY(keep_rows(w, &s));
        } else if (lost_keep_if_named(w, &s) < 0) {
                work_log("info", "starting the server to save its lost rows: %s", w->error);
                w->error[0] = '\0';
                TRY(let_it_start(w, &s));
                return source_make_slot(w, &s);
        }
        if (!w->order.details->rewind) {
                (void)work_fail(w, "this server has diverged, but rejoin does not allow a rewind");
                return clone_if_allowed(w, reason);
        }
        survey_keep_drops(w);
        r = source_make_slot(w, &s);
        if (r == 0)
                r = prepare_rewind(w, &s);
        if (r == 0)
                r = lasting_run(w, rewind_server, &s);
        return r < 0 && copy_may_help(w, r) ? clone_if_allowed(w, reason) : r;
}

int work_rejoin(struct work *w)
{
        int r;

        r = work_keep_servers_out(w);
        if (r < 0)
                return r;
        r = place_finish(w, parts_settle);
        if (r == 0)
                r = own_files_return(w);
        if (r == 0)
                r = rejoin(w);
        work_let_servers_in(w, w->settings->data_dir);
        return r;
}
