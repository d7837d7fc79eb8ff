/*
 * Counts lost transactions: the commits in this server's WAL after the fork, where its history leaves the
 * primary's. Their changes may precede the fork, so the WAL is read twice: for the commits, and then from
 * where the oldest began. Their rows take further readings; see jobs/lost/lost.h.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "actions/agent/jobs/evidence.h"
#include "actions/agent/report/loss.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/lost/lost.h"
#include "actions/postgres/jobs/probes/escapes.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "system/clock.h"
#include "system/files.h"

/* Counting delays the rejoin, and the service lacks a standby meanwhile. */
#define READ_LIMIT (120 * USEC_PER_SEC)
#define ROWS_LIMIT (300 * USEC_PER_SEC)
#define REPLAY_LIMIT (10 * USEC_PER_SEC)

enum naming {
        NAMES_OF_BOTH, /* the server runs */
        NAMES_OF_PRIMARY,
        NAMES_OF_PRIMARY_OR_LATER,
};

struct search {
        struct work *work;
        struct history history; /* of this server */
        uint32_t timeline;
        struct instant deadline;
        uint64_t fork;
        uint64_t quiet; /* none of the commits has changed anything before; 0: not known */
        uint64_t first_change, last_commit;
        struct commits commits;
        struct tables tables;
        const char *incomplete;
};

static void search_done(struct search *s)
{
        history_done(&s->history);
        commits_done(&s->commits);
        tables_done(&s->tables);
}

/* --- The fork */

/* The control file lags behind a promotion, and pg_wal may have files of the primary's timeline. */
static uint32_t own_timeline(const struct work *w)
{
        uint32_t known = MAX(w->found->control.timeline, w->found->control.recovery_end_timeline);

        for (uint32_t t = MIN(work_newest_timeline(w), known + HISTORY_MAX); t > known; t--)
                if (work_wrote_timeline(w, t))
                        return t;
        return known;
}

static bool read_history(struct search *s)
{
        _cleanup_(freep) char *text = NULL;
        char path[PATH_SIZE * 2];

        s->timeline = own_timeline(s->work);
        (void)snprintf(path, sizeof(path), "%s/pg_wal/%08" PRIX32 ".history",
                       s->work->settings->data_dir, s->timeline);
        return s->timeline == 1 ||
               (file_read(path, &text) == 0 && history_parse(text, &s->history) == 0);
}

/* The timeline that has @lsn for a server on @timeline with the ancestors @h, from there to its end. */
static struct wal_span span_from(const struct history *h, uint32_t timeline, uint64_t lsn)
{
        for (size_t i = 0; i < h->n; i++)
                if (lsn < h->entries[i].end)
                        return (struct wal_span){ h->entries[i].timeline, lsn, h->entries[i].end };
        return (struct wal_span){ timeline, lsn, WAL_END };
}

static uint64_t file_begin(const struct search *s, uint64_t lsn)
{
        return lsn - lsn % s->work->found->control.segment_size;
}

/*
 * Where to read this server's WAL from @lsn on. A server that archives renames the last file of a timeline to .partial
 * when it is promoted. The first file of the next timeline begins with the same records.
 */
static struct wal_span own_span(const struct search *s, uint64_t lsn)
{
        struct wal_span span = span_from(&s->history, s->timeline, lsn);

        while (span.end != WAL_END && file_begin(s, span.end) <= lsn &&
               !wal_has_begin(s->work, &span)) {
                span = span_from(&s->history, s->timeline, span.end);
                span.begin = lsn;
        }
        return span;
}

/*
 * Where, according to @h, the oldest timeline in @other begins; @other is the history of @timeline. That is
 * not timeline 1 after a restore from an archive that lacks the backup's history file.
 */
static uint64_t known_from(const struct history *h, const struct history *other, uint32_t timeline)
{
        uint32_t oldest = other->n > 0 ? other->entries[0].timeline : timeline;
        uint64_t lsn = 0;

        for (size_t i = 0; i < h->n && h->entries[i].timeline < oldest; i++)
                lsn = h->entries[i].end;
        return lsn;
}

/* WAL_END if both have one history. */
static uint64_t find_fork(const struct search *s, const struct source *source)
{
        uint64_t lsn = known_from(&s->history, &source->history, source->timeline);

        while (lsn != WAL_END) {
                struct wal_span ours = span_from(&s->history, s->timeline, lsn),
                                theirs = span_from(&source->history, source->timeline, lsn);
                bool is_twin = theirs.end == WAL_END &&
                               work_wrote_timeline(s->work, theirs.timeline);

                if (ours.timeline != theirs.timeline || is_twin)
                        break;
                lsn = MIN(ours.end, theirs.end);
        }
        return lsn;
}

/* Without this server's history, the fork is where the primary's history leaves its timeline. 0: it is not known. */
static uint64_t find_fork_by_source(const struct search *s, const struct source *source)
{
        for (size_t i = 0; i < source->history.n; i++)
                if (source->history.entries[i].timeline == s->timeline)
                        return source->history.entries[i].end;
        if (s->timeline == source->timeline && !work_wrote_timeline(s->work, s->timeline))
                return WAL_END;
        return 0;
}

/* The WAL of a directory that a rewind or copy has made, or begun to make, is the primary's. */
static bool has_own_wal(const struct work *w, const struct source *source)
{
        return w->found->has_control && w->found->control.segment_size > 0 && !source->is_other &&
               !file_exists(work_state_file(w, WORK_REWIND_MARK)) &&
               !work_has_file(w, "backup_label");
}

static bool ends_before_fork(const struct search *s)
{
        const struct controldata *c = &s->work->found->control;
        const struct wal_span span = own_span(s, s->fork);

        if (s->fork == WAL_END)
                return true;
        return c->checkpoint < s->fork &&
               (c->state == CONTROL_SHUT_DOWN || !wal_has_begin(s->work, &span));
}

/* --- Reading */

static void read_from(struct search *s, uint64_t lsn, const struct wal_reader *reader)
{
        const struct controldata *c = &s->work->found->control;

        while (lsn != WAL_END) {
                struct wal_span span = own_span(s, lsn);

                if (lsn < c->checkpoint && !wal_has_begin(s->work, &span)) {
                        s->incomplete = "some of the WAL is gone";
                        lsn = MIN(span.end, file_begin(s, lsn) + c->segment_size);
                        continue;
                }
                if (!wal_read(s->work, &span, reader))
                        s->incomplete = instant_reached(s->deadline, clock_now())
                                                ? "reading the WAL took too long"
                                                : "pg_waldump could not read all WAL";
                lsn = span.end;
        }
}

static void take_commit(const struct wal_record *record, void *userdata)
{
        struct search *s = userdata;

        if (record->type != WAL_COMMIT)
                return;
        s->last_commit = record->lsn;
        if (!commits_add(&s->commits, record))
                s->incomplete = "there are too many to list";
}

static void take_next_xid(const struct wal_record *record, void *userdata)
{
        struct search *s = userdata;

        if (record->type == WAL_NEXT_XID && commits_begin_from(&s->commits, record->next))
                s->quiet = record->lsn;
}

static void take_change(const struct wal_record *record, void *userdata)
{
        struct search *s = userdata;

        if (record->type == WAL_CHANGE && commits_add_change(&s->commits, record))
                s->first_change = MIN(s->first_change, record->lsn);
        if (record->type == WAL_TEST_COMMIT)
                commits_mark_test(&s->commits, record);
        if (record->type != WAL_NEXT_OID || record->lsn < s->fork)
                return;
        if (s->tables.n_own_oids == 0)
                s->tables.first_own_oid = record->next - WAL_OIDS_AT_ONCE;
        s->tables.n_own_oids = record->next - s->tables.first_own_oid;
}

/* Where the file or the timeline begins that has the byte before @lsn, whichever is later. */
static uint64_t step_back(const struct search *s, uint64_t lsn)
{
        uint64_t begin = file_begin(s, lsn - 1);

        while (own_span(s, begin).end < lsn)
                begin = own_span(s, begin).end;
        return begin;
}

/*
 * Searches back from the fork for a point before the oldest transaction. A busy server logs its next xid
 * every 15 s.
 */
static uint64_t find_beginning(struct search *s)
{
        const struct wal_reader reader = { "Standby", take_next_xid, s, s->deadline };
        uint64_t lsn = s->fork;

        while (lsn > 0 && !instant_reached(s->deadline, clock_now())) {
                struct wal_span span = own_span(s, step_back(s, lsn));

                span.end = lsn;
                if (!wal_has_begin(s->work, &span))
                        break;
                (void)wal_read(s->work, &span, &reader); /* its last record may be cut off */
                if (s->quiet != 0)
                        return s->quiet;
                lsn = span.begin;
        }
        if (!s->incomplete)
                s->incomplete = "the oldest may have begun before the WAL that was read";
        return lsn;
}

/* The server can name the newest tables only after it has replayed their creation. */
static void wait_for_replay(const struct search *s)
{
        struct work w = *s->work;
        char sql[LSN_SIZE + 64], lsn[LSN_SIZE];
        PGconn *conn = NULL;
        bool is_behind;

        if (work_connect_locally(&w, NULL, NULL, &conn) < 0)
                return;
        w.order.deadline = instant_after(clock_now(), REPLAY_LIMIT);
        lsn_print(s->last_commit, lsn);
        (void)snprintf(sql, sizeof(sql), "SELECT WHERE pg_last_wal_replay_lsn() <= '%s'", lsn);
        do {
                PGresult *result = PQexec(conn, sql);

                is_behind = PQntuples(result) > 0;
                PQclear(result);
        } while (is_behind && work_wait(&w));
        PQfinish(conn);
}

/* --- Rows */

static uint32_t timeline_at(uint64_t lsn, void *search)
{
        return own_span(search, lsn).timeline;
}

/* Goes back from @lsn by up to @n_files, as far as there is WAL. */
static uint64_t go_back(const struct search *s, uint64_t lsn, uint64_t n_files)
{
        for (; n_files > 0 && lsn > 0; n_files--) {
                struct wal_span span = own_span(s, step_back(s, lsn));

                if (!wal_has_begin(s->work, &span))
                        break;
                lsn = span.begin;
        }
        return lsn;
}

/* Each reading begins earlier, until the old rows are found. The checkpoint before the first change is early enough. */
static void read_changes(struct search *s, struct changes *c)
{
        const struct wal_reader reader = { NULL, changes_take, c, s->deadline };
        uint64_t lsn = s->first_change;

        read_from(s, lsn, &reader);
        for (uint64_t n_files = 1; c->n_missing > 0 && !c->failure && !c->reads_tables;
             n_files *= 4) {
                uint64_t earlier = go_back(s, lsn, n_files);

                if (instant_reached(s->deadline, clock_now())) {
                        c->failure = "reading the WAL took too long";
                        return;
                }
                c->reads_tables = earlier == lsn;
                lsn = earlier;
                changes_restart(c);
                read_from(s, lsn, &reader);
        }
}

static int write_rows(FILE *to, void *search)
{
        struct search *s = search;
        _cleanup_(changes_done) struct changes changes = {
                .storage = { .work = s->work, .timeline_at = timeline_at, .userdata = s },
                .commits = &s->commits,
        };

        s->deadline = instant_after(clock_now(), ROWS_LIMIT);
        if (s->commits.n > 0)
                read_changes(s, &changes);
        if (changes.failure)
                return work_fail(s->work, "%s", changes.failure);
        if (changes.n > 0)
                TRY(script_write(&changes, &s->tables, to));
        return s->incomplete ? work_fail(s->work, "%s", s->incomplete) : 0;
}

/* --- Telling */

/* The server's own commits, as of ANALYZE and VACUUM, change nobody's rows, and are left out. */
static void add_commit(struct search *s, const struct commit *commit, struct loss *loss)
{
        bool counts = s->incomplete && commit->n_changes == 0 && !commit->is_test;
        char id[16];

        for (size_t i = 0; i < commit->n_changes; i++) {
                const struct commit_change *change = &commit->changes[i];
                const char *table = tables_name(&s->tables, &change->relation);

                if (table[0] == '\0')
                        continue;
                loss_add_rows(loss, table, change->n_rows);
                counts = counts || change->n_rows > 0;
        }
        (void)snprintf(id, sizeof(id), "%" PRIu32, commit->xid);
        if (counts)
                loss_commit(loss, id, commit->wall);
        else
                loss_roll_back(loss);
}

static void tell_with_evidence(const struct search *s, struct loss *loss)
{
        struct work *w = s->work;
        char dir[WAL_EVIDENCE_SIZE], command[PATH_SIZE * 3], begin[LSN_SIZE];
        struct wal_span span = own_span(s, s->first_change);

        wal_evidence_path(w, s->timeline, dir);
        lsn_print(span.begin, begin);
        (void)snprintf(command, sizeof(command), "%s/pg_waldump -p '%s' -t %" PRIu32 " -s %s",
                       w->settings->bin_dir, dir, span.timeline, begin);
        for (; w->settings->keep_diverged && span.begin != WAL_END; span = own_span(s, span.end)) {
                if (wal_keep(w, &span, dir)) {
                        loss->evidence = dir;
                        loss->read_with = command;
                }
        }
        loss->incomplete = s->incomplete;
        loss_tell(loss);
        loss->evidence = loss->read_with = NULL;
}

/* Silence would be taken for proof that nothing was lost. */
static int tell_uncounted(struct search *s, const char *name)
{
        _cleanup_(loss_done) struct loss loss = { 0 };

        s->incomplete = "the timeline history cannot be read";
        if (!loss_is_told(s->work, name)) {
                loss_init(&loss, s->work, name);
                loss.incomplete = s->incomplete;
                loss_tell(&loss);
        }
        return evidence_keep_rows(s->work, name, write_rows, s);
}

static int keep(struct work *w, const struct source *source, enum naming naming)
{
        _cleanup_(search_done) struct search s = {
                .work = w,
                .deadline = instant_after(clock_now(), READ_LIMIT),
                .tables = { .work = w, .runs_here = naming == NAMES_OF_BOTH }
        };
        _cleanup_(loss_done) struct loss loss = { 0 };
        char name[NAME_SIZE];
        bool has_history, has_all_commits;

        if (!has_own_wal(w, source))
                return 0;
        has_history = read_history(&s);
        s.fork = has_history ? find_fork(&s, source) : find_fork_by_source(&s, source);
        s.first_change = s.fork;
        (void)snprintf(name, sizeof(name), "%08" PRIX32 "-%016" PRIX64, s.timeline, s.fork);
        if (evidence_has_rows(w, name))
                return 0;
        if (ends_before_fork(&s)) {
                loss_tell_none(w);
                return 0;
        }
        cancels_catch_up(w);
        if (!has_history && s.fork == 0)
                return tell_uncounted(&s, name);
        read_from(&s, s.fork, &(struct wal_reader){ "Transaction", take_commit, &s, s.deadline });
        has_all_commits = !s.incomplete;
        if (s.commits.n > 0)
                read_from(&s, find_beginning(&s),
                          &(struct wal_reader){ NULL, take_change, &s, s.deadline });
        if (has_all_commits && s.commits.n_tests == s.commits.n) {
                loss_tell_none(w);
                return 0;
        }
        if (s.commits.n > 0 && s.tables.runs_here)
                wait_for_replay(&s);
        loss_init(&loss, w, name);
        for (size_t i = 0; i < s.commits.n; i++)
                add_commit(&s, &s.commits.list[i], &loss);
        if (s.tables.has_unknown && naming == NAMES_OF_PRIMARY_OR_LATER)
                return work_fail(w, "%s does not know all their tables", w->order.primary.name);
        if (loss.n_transactions == 0 && !s.incomplete) {
                loss_tell_none(w);
                return 0;
        }
        if (!loss_is_told(w, name))
                tell_with_evidence(&s, &loss);
        return evidence_keep_rows(w, name, write_rows, &s);
}

int lost_keep(struct work *w, const struct source *s)
{
        return keep(w, s, NAMES_OF_PRIMARY);
}

int lost_keep_if_named(struct work *w, const struct source *s)
{
        return keep(w, s, NAMES_OF_PRIMARY_OR_LATER);
}

int work_lost(struct work *w)
{
        _cleanup_(source_done) struct source s = { 0 };

        TRY(work_look(w, w->settings->data_dir));
        TRY(source_open_any(w, &s));
        if (keep(w, &s, NAMES_OF_BOTH) == 0)
                return 0;
        /* A server that was killed meanwhile gets another try. */
        return tables_answer_here(&(struct tables){ .work = w, .runs_here = true })
                       ? evidence_refuse_repair(w)
                       : -EIO;
}
