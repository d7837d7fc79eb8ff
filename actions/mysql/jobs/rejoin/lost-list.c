/*
 * Counts lost transactions from the output of mariadb-binlog or mysqlbinlog. Only those programs can read all
 * kinds of events, including compressed ones.
 */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "actions/agent/jobs/evidence.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

struct transaction {
        char gtid[TEXT_SIZE]; /* empty before the first one */
        uint64_t wall;
        bool is_open; /* begun and not committed: a crash has cut it off */
        bool has_rows;
        bool has_own_rows; /* of failoverd's tables */
};

struct listing {
        struct loss *loss;
        struct transaction transaction;
        uint64_t wall; /* of the last event */
        uint64_t n_seen;
        /* the previous line was BEGIN, which inside a procedure's body is followed by no delimiter */
        bool is_behind_begin;
};

/* NULL if @line does not begin with @words. */
static const char *behind(const char *line, const char *words)
{
        return strncmp(line, words, strlen(words)) == 0 ? line + strlen(words) : NULL;
}

static void end_transaction(struct listing *l)
{
        const struct transaction *t = &l->transaction;

        if (t->gtid[0] == '\0' || t->is_open || (t->has_own_rows && !t->has_rows)) {
                loss_roll_back(l->loss);
                return;
        }
        if (!t->has_rows)
                loss_add_rows(l->loss, "(statements)", 0);
        loss_commit(l->loss, t->gtid, t->wall);
}

static void begin_transaction(struct listing *l, const char *gtid)
{
        end_transaction(l);
        l->n_seen++;
        l->transaction = (struct transaction){ .wall = l->wall };
        (void)snprintf(l->transaction.gtid, sizeof(l->transaction.gtid), "%.*s",
                       (int)strcspn(gtid, " '"), gtid);
}

/* "#240501 10:00:00 server id 1  end_log_pos 386 CRC32 0x1b2c3d4e <tab>GTID 0-1-5 trans", in local time. */
static void take_event(struct listing *l, const char *line)
{
        static const char mariadb_gtid[] = "\tGTID ",
                          mysql_time[] = "\toriginal_committed_timestamp=";
        struct tm tm = { .tm_isdst = -1 };
        const char *rest = strptime(line, "#%y%m%d %H:%M:%S server id", &tm), *at;

        if (!rest)
                return;
        at = strstr(rest, mysql_time);
        l->wall = at ? strtoull(at + strlen(mysql_time), NULL, 10)
                     : (uint64_t)mktime(&tm) * USEC_PER_SEC;
        at = strstr(rest, mariadb_gtid);
        if (at)
                begin_transaction(l, at + strlen(mariadb_gtid));
}

static void take_line(struct listing *l, const char *line)
{
        const char *table = lost_rows_table_of(line),
                   *mysql_gtid = behind(line, "SET @@SESSION.GTID_NEXT= '");
        struct transaction *t = &l->transaction;

        if (table && behind(table, "`failoverd`.")) {
                t->has_own_rows = true;
        } else if (table) {
                t->has_rows = t->is_open = true;
                loss_add_rows(l->loss, table, 1);
        } else if (mysql_gtid && !behind(mysql_gtid, "AUTOMATIC")) {
                begin_transaction(l, mysql_gtid);
        } else if (behind(line, "COMMIT") || behind(line, "XA PREPARE") ||
                   behind(line, "XA COMMIT")) {
                t->is_open = false;
        } else if (l->is_behind_begin && behind(line, "/*!*/;")) {
                t->is_open = true;
        } else {
                take_event(l, line);
        }
        l->is_behind_begin = strcmp(line, "BEGIN") == 0 ||
                             strcmp(line, WORDS_OF(mysqlbinlog, "START TRANSACTION")) == 0;
}

uint64_t lost_list_read(FILE *evidence, struct loss *loss)
{
        struct listing l = { .loss = loss };
        _cleanup_(freep) char *line = NULL;
        size_t size = 0;

        while (getline(&line, &size, evidence) > 0) {
                line[strcspn(line, "\n")] = '\0';
                take_line(&l, line);
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): _cleanup_ frees the line */
        end_transaction(&l);
        return l.n_seen;
}

struct saved {
        struct work *work;
        FILE *evidence;
        const char *incomplete;
};

static int write_rows(FILE *to, void *userdata)
{
        const struct saved *s = userdata;
        _cleanup_(row_writer_done) struct row_writer rows = { 0 };
        int r;

        row_writer_init(&rows, s->work);
        r = lost_script_write(s->evidence, &rows, to);
        if (r < 0)
                return work_fail_errno(s->work, r, "cannot convert the saved binary log");
        return s->incomplete ? work_fail(s->work, "%s", s->incomplete) : 0;
}

int lost_list_tell(struct work *w, const char *path, uint64_t n_expected, bool is_purged)
{
        const char *last_gtid = strchr(strrchr(path, '/'), '_') + 1;
        const char *name = work_text("%.*s", (int)strcspn(last_gtid, "."), last_gtid);
        _cleanup_(loss_done) struct loss loss = { 0 };
        struct saved s = { .work = w };
        int r;

        if (evidence_has_rows(w, name))
                return 0;
        s.evidence = fopen(path, "re");
        if (!s.evidence)
                return work_fail_errno(w, -errno, "cannot read %s", path);
        loss_init(&loss, w, name);
        if (lost_list_read(s.evidence, &loss) < n_expected)
                loss.incomplete = "the binary log has fewer transactions than the GTIDs indicate";
        s.incomplete = is_purged ? loss.incomplete : NULL;
        if (w->settings->keep_diverged)
                loss.evidence = path;
        if (!loss_is_told(w, name))
                loss_tell(&loss);
        /* There may be only failoverd's own rows, or a transaction that was never committed. */
        r = loss.n_transactions > 0 || loss.incomplete ? evidence_keep_rows(w, name, write_rows, &s)
                                                       : 0;
        (void)fclose(s.evidence); /* read only */
        return r;
}
