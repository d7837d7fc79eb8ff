/*
 * A record is one line, of which all behind "desc:" depends on the resource manager:
 *
 *      rmgr: Heap  len (rec/tot): 59/59, tx: 735, lsn: 0/03000060, prev 0/03000028, desc: INSERT off 2 flags 0x00, ...
 */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/time.h"

/* What stands behind @label in @text; nothing if it is not there. */
static const char *behind(const char *text, const char *label)
{
        const char *at = strstr(text, label);

        return at ? at + strlen(label) : "";
}

static bool take_word(const char **text, const char *word)
{
        if (strncmp(*text, word, strlen(word)) != 0)
                return false;
        *text += strlen(word);
        return true;
}

static bool take_number(const char **text, uint32_t *ret)
{
        const char *digits = *text + strspn(*text, " ");
        char *end;
        unsigned long long n = strtoull(digits, &end, 10);

        if (!isdigit((unsigned char)*digits) || n > UINT32_MAX)
                return false;
        *text = end;
        *ret = (uint32_t)n;
        return true;
}

static bool read_number(const char *text, uint32_t *ret)
{
        return take_number(&text, ret);
}

static bool read_lsn(const char *text, uint64_t *ret)
{
        char word[LSN_SIZE];

        (void)snprintf(word, sizeof(word), "%.*s", (int)strspn(text, "0123456789ABCDEF/"), text);
        return lsn_parse(word, ret) == 0;
}

/* "2024-05-01 10:00:00.123456 UTC; subxacts: 736 737" */
static bool read_commit(const char *text, struct wal_record *r)
{
        struct tm tm = { 0 };
        const char *rest = strptime(text, " %Y-%m-%d %H:%M:%S.", &tm);
        uint32_t usec;

        if (!rest || !read_number(rest, &usec))
                return false;
        r->wall = (uint64_t)timegm(&tm) * USEC_PER_SEC + usec;
        r->subxids = behind(rest, "; subxacts:");
        return true;
}

static bool read_commit_prepared(const char *text, struct wal_record *r)
{
        return take_number(&text, &r->xid) && take_word(&text, ":") && read_commit(text, r);
}

static bool read_row(const char *text, struct wal_record *r)
{
        text = behind(text, "blkref #0: rel ");
        r->n_rows = 1;
        return take_number(&text, &r->relation.tablespace) && take_word(&text, "/") &&
               take_number(&text, &r->relation.database) && take_word(&text, "/") &&
               take_number(&text, &r->relation.number);
}

/* "5 tuples" up to 15, then "ntuples: 5". */
static bool read_rows(const char *text, struct wal_record *r)
{
        return read_row(text, r) &&
               (read_number(text, &r->n_rows) || read_number(behind(text, "ntuples:"), &r->n_rows));
}

static bool read_row_lock(const char *text, struct wal_record *r)
{
        enum { PG_AM = 2601 }; /* the file of the catalog in which a test commit locks a row */
        struct wal_record row = { 0 };

        if (!read_row(text, &row) || row.relation.number != PG_AM)
                r->type = WAL_OTHER;
        return true;
}

static bool read_lock(const char *text, struct wal_record *r)
{
        return read_number(behind(text, " db "), &r->relation.database) &&
               read_number(behind(text, " rel "), &r->relation.number);
}

static bool read_next_xid(const char *text, struct wal_record *r)
{
        return read_number(behind(text, "nextXid"), &r->next);
}

static bool read_next_oid(const char *text, struct wal_record *r)
{
        return read_number(text, &r->next);
}

/* clang-format off */
static const struct {
        const char *manager;
        const char *name;
        enum wal_record_type type;
        bool (*read)(const char *text, struct wal_record *r);
} records[] = {
        { "Heap ",        "INSERT",          WAL_CHANGE,   read_row },
        { "Heap ",        "UPDATE",          WAL_CHANGE,   read_row },
        { "Heap ",        "HOT_UPDATE",      WAL_CHANGE,   read_row },
        { "Heap ",        "DELETE",          WAL_CHANGE,   read_row },
        { "Heap ",        "LOCK",            WAL_TEST_COMMIT, read_row_lock },
        { "Heap2 ",       "MULTI_INSERT",    WAL_CHANGE,   read_rows },
        { "Transaction ", "COMMIT",          WAL_COMMIT,   read_commit },
        { "Transaction ", "COMMIT_PREPARED", WAL_COMMIT,   read_commit_prepared },
        { "Standby ",     "LOCK",            WAL_CHANGE,   read_lock },
        { "Standby ",     "RUNNING_XACTS",   WAL_NEXT_XID, read_next_xid },
        { "XLOG ",        "NEXTOID",         WAL_NEXT_OID, read_next_oid },
};
/* clang-format on */

int waldump_parse(const char *line, struct wal_record *ret)
{
        const char *description = behind(line, ", desc: ");
        struct wal_record r = { .subxids = "" };

        if (!take_word(&line, "rmgr: "))
                return -ENOMSG;
        if (!read_number(behind(line, " tx:"), &r.xid) || !read_lsn(behind(line, " lsn: "), &r.lsn))
                return -EBADMSG;
        for (size_t i = 0; i < sizeof(records) / sizeof(records[0]) && r.type == WAL_OTHER; i++) {
                const char *manager = line, *text = description;

                if (!take_word(&manager, records[i].manager) ||
                    !take_word(&text, records[i].name) ||
                    !(take_word(&text, " ") || take_word(&text, "+INIT ")))
                        continue;
                r.type = records[i].type;
                if (records[i].read && !records[i].read(text, &r))
                        return -EBADMSG;
        }
        *ret = r;
        return 0;
}

bool waldump_next_xid(const char **subxids, uint32_t *ret)
{
        return take_number(subxids, ret);
}

bool waldump_parse_end(const char *line, uint64_t *ret)
{
        return read_lsn(behind(line, "error in WAL record at "), ret) ||
               read_lsn(behind(line, "could not find a valid record after "), ret);
}
