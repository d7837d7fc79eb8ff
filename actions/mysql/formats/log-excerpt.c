/*
 * Copies the whole transactions that a standby lacks out of the files of a binary log. The result proves that
 * nothing is missing, so whatever is not understood is an error, and is never passed over.
 */
#include "actions/mysql/formats/formats.h"

#include <errno.h>
#include <string.h>

#include "election/base/try.h"

enum {
        QUERY = 2,
        STOP = 3,
        ROTATE = 4,
        FORMAT = 15,
        XID = 16,
        INCIDENT = 26, /* changes are missing in the log, and an applier stops here */
        XA_PREPARE = 38,
        CHECKPOINT = 161,
        QUERY_COMPRESSED = 165,

        TYPE_OFFSET = 4, /* in the head of an event */
        NEXT_OFFSET = 13, /* where the next one begins */
        FLAGS_OFFSET = 17,
        FLAG_IN_USE = 1,
        CREATED_OFFSET = LOG_HEAD_SIZE + 52, /* in a FORMAT, behind two versions */
        CREATED_SIZE = 4,
        CHECKSUM_SIZE = 4,
        FORMAT_SIZE_MIN = CREATED_OFFSET + CREATED_SIZE + 1 + CHECKSUM_SIZE,
        GTID_STANDALONE = 1, /* MariaDB: a statement without a COMMIT */
};

static const uint8_t magic[LOG_MAGIC_SIZE] = { 0xfe, 'b', 'i', 'n' };

/* A place in a file. */
struct walk {
        const uint8_t *bytes;
        size_t n, at;
        bool has_checksums;
};

static bool next(struct walk *k, struct log_event *ret)
{
        return log_event_next(k->bytes, k->n, &k->at, ret);
}

static uint32_t u32_at(const uint8_t *bytes)
{
        struct reader r = reader_of(bytes, sizeof(uint32_t));

        return reader_get_u32(&r);
}

/* --- Checksums: CRC-32 of ISO 3309, not the CRC-32C of our own formats */

struct crc_table {
        uint32_t of[UINT8_MAX + 1];
};

static void crc_init(struct crc_table *t)
{
        for (uint32_t i = 0; i <= UINT8_MAX; i++) {
                t->of[i] = i;
                for (unsigned bit = 0; bit < 8; bit++)
                        t->of[i] = t->of[i] >> 1 ^ (t->of[i] & 1 ? 0xedb88320 : 0);
        }
}

static uint32_t crc_of(const struct crc_table *t, const uint8_t *bytes, size_t n)
{
        uint32_t crc = UINT32_MAX;

        for (size_t i = 0; i < n; i++)
                crc = t->of[(crc ^ bytes[i]) & UINT8_MAX] ^ crc >> 8;
        return ~crc;
}

/* A FORMAT ends with the kind of checksum that the events behind it have, and always with room for its own. */
static int take_format(struct walk *k, const struct log_event *e)
{
        if (e->type != FORMAT || LOG_HEAD_SIZE + e->body.n < FORMAT_SIZE_MIN)
                return -EBADMSG;
        k->has_checksums = e->body.bytes[e->body.n - CHECKSUM_SIZE - 1] != 0;
        return 0;
}

bool log_checksums_match(const uint8_t *bytes, size_t n)
{
        struct walk k = { .bytes = bytes, .n = n, .at = LOG_MAGIC_SIZE };
        struct crc_table table;
        struct log_event e;

        crc_init(&table);
        for (size_t begin = k.at; next(&k, &e); begin = k.at) {
                size_t end = k.at - CHECKSUM_SIZE;

                if (e.type == FORMAT && take_format(&k, &e) < 0)
                        return false;
                if (k.has_checksums &&
                    crc_of(&table, bytes + begin, end - begin) != u32_at(bytes + end))
                        return false;
        }
        return k.at == n;
}

/* --- The head of a file */

static int open_file(struct walk *k)
{
        struct log_event e;
        struct walk ahead;

        if (k->n < LOG_MAGIC_SIZE)
                return -EBADMSG;
        if (memcmp(k->bytes, magic, sizeof(magic)) != 0)
                return k->bytes[0] == 0xfd ? -ENOKEY : -EBADMSG; /* MySQL's mark of encryption */
        k->at = LOG_MAGIC_SIZE;
        TRY(next(k, &e) ? take_format(k, &e) : -EBADMSG);
        ahead = *k;
        return next(&ahead, &e) && log_event_kind(&e) == LOG_EVENT_ENCRYPTION ? -ENOKEY : 0;
}

struct comparison {
        struct gtid_list *has;
        bool is_complete;
};

static void compare(enum gtid_kind kind, const struct gtid_range *r, void *userdata)
{
        struct comparison *c = userdata;

        if (gtid_list_judge(c->has, kind, r) == GTID_MISSING)
                c->is_complete = false;
}

int log_has_all_before(const uint8_t *bytes, size_t n, struct gtid_list *has)
{
        struct comparison c = { .has = has, .is_complete = true };
        struct walk k = { .bytes = bytes, .n = n };
        struct log_event e;

        TRY(open_file(&k));
        if (!next(&k, &e) || log_event_kind(&e) != LOG_EVENT_BEFORE ||
            !log_event_each_before(&e, compare, &c))
                return -EBADMSG;
        return c.is_complete;
}

int log_find_rotation(const uint8_t *bytes, size_t n, size_t *ret)
{
        struct walk k = { .bytes = bytes, .n = n };
        struct log_event e;

        TRY(open_file(&k));
        for (size_t begin = k.at; next(&k, &e) && log_event_kind(&e) != LOG_EVENT_TRANSACTION;
             begin = k.at)
                if (e.type == ROTATE && k.at == n) {
                        *ret = begin;
                        return 0;
                }
        return -ENOENT;
}

/* --- Transactions */

static bool is_statement(const struct walk *k, struct log_event e, const char *text)
{
        size_t n = strlen(text), n_other = k->has_checksums ? CHECKSUM_SIZE : 0;

        (void)reader_get_u64(&e.body); /* the thread, and how long it took */
        n_other += reader_get_u8(&e.body) + 1U; /* the name of the database */
        (void)reader_get_u16(&e.body); /* the error */
        n_other += reader_get_u16(&e.body); /* the session's settings */
        return !e.body.failed && e.body.n == n_other + n &&
               memcmp(e.body.bytes + n_other - (k->has_checksums ? CHECKSUM_SIZE : 0), text, n) ==
                       0;
}

static bool ends_mariadb(const struct walk *k, struct log_event gtid, const struct log_event *e)
{
        (void)reader_get_u64(&gtid.body); /* the sequence number */
        (void)reader_get_u32(&gtid.body); /* the domain */
        if (reader_get_u8(&gtid.body) & GTID_STANDALONE)
                return e->type == QUERY || e->type == QUERY_COMPRESSED;
        return e->type == XID || e->type == XA_PREPARE ||
               (e->type == QUERY &&
                (is_statement(k, *e, "COMMIT") || is_statement(k, *e, "ROLLBACK")));
}

/*
 * Moves @k behind the transaction whose first event @gtid it has just passed. Returns -ENODATA if there are no
 * more events before its end.
 */
static int pass_transaction(struct walk *k, struct log_event gtid, bool *ret_has_incident)
{
        size_t begin = k->at - gtid.body.n - LOG_HEAD_SIZE;
        bool is_mariadb = log_event_family(&gtid) == GTID_MARIADB;
        uint64_t size = is_mariadb ? 0 : log_event_get_transaction_size(gtid);
        struct log_event e;

        *ret_has_incident = false;
        while (next(k, &e)) {
                if (log_event_kind(&e) != LOG_EVENT_OTHER)
                        return -EBADMSG;
                *ret_has_incident |= e.type == INCIDENT;
                if (is_mariadb && (e.type == INCIDENT || ends_mariadb(k, gtid, &e)))
                        return 0;
                if (!is_mariadb && (k->at - begin >= size || e.type == ROTATE))
                        return k->at - begin == size ? 0 : -EBADMSG;
                if (e.type == ROTATE || e.type == STOP)
                        return -EBADMSG;
        }
        return -ENODATA;
}

/* Whether the bytes at @at look like the beginning of a transaction. Those of a row can, too. */
static bool seems_to_begin(const struct walk *k, size_t at)
{
        struct log_event e = { .type = k->n - at > TYPE_OFFSET ? k->bytes[at + TYPE_OFFSET] : 0 };
        size_t end = at;

        return log_event_kind(&e) == LOG_EVENT_TRANSACTION &&
               log_event_next(k->bytes, k->n, &end, &e) &&
               u32_at(k->bytes + at + NEXT_OFFSET) == (uint32_t)end;
}

/* A file can have a gigabyte. It is read from @hint on, if the standby has a transaction that ends there. */
static void skip_to(struct walk *k, size_t hint, struct gtid_list *has)
{
        struct walk before = *k;
        struct gtid_range gtid;
        bool has_incident;
        struct log_event e;

        if (hint <= k->at || hint > k->n)
                return;
        for (before.at = hint - 1; !seems_to_begin(k, before.at); before.at--)
                if (before.at == k->at)
                        return;
        if (!next(&before, &e) || pass_transaction(&before, e, &has_incident) < 0 ||
            !log_event_get_gtid(&e, &gtid) ||
            gtid_list_judge(has, log_event_family(&e), &gtid) != GTID_PRESENT)
                return;
        while (before.at < hint && next(&before, &e))
                ;
        if (before.at == hint)
                k->at = hint;
}

/* Whether the rest, in which no event can be read, is what a write has left when it was cut short. */
static bool is_torn_end(const struct walk *k)
{
        for (size_t at = k->at + 1; at < k->n; at++)
                if (seems_to_begin(k, at))
                        return false;
        return true;
}

/* --- The excerpt */

void log_excerpt_done(struct log_excerpt *x)
{
        buffer_done(&x->log);
}

static int put(struct log_excerpt *x, const struct walk *k, size_t begin)
{
        if (x->log.n + (k->at - begin) > x->size_max)
                return -EFBIG;
        buffer_put(&x->log, k->bytes + begin, k->at - begin);
        return 0;
}

/*
 * As a server sends it. A time of creation stands for a restart, at which an applier drops the temporary tables of
 * its source. The standby is past the one of the first file.
 */
static int put_format(struct log_excerpt *x, const struct walk *k, size_t begin)
{
        size_t n = k->at - begin - CHECKSUM_SIZE;
        bool is_first = x->log.n == 0;
        struct crc_table table;
        uint8_t *copy;

        if (is_first)
                buffer_put(&x->log, magic, sizeof(magic));
        TRY(put(x, k, begin));
        x->log.n -= CHECKSUM_SIZE;
        copy = x->log.bytes + x->log.n - n;
        copy[FLAGS_OFFSET] &= (uint8_t)~FLAG_IN_USE;
        if (is_first)
                memset(copy + CREATED_OFFSET, 0, CREATED_SIZE);
        crc_init(&table);
        buffer_put_u32(&x->log, crc_of(&table, copy, n));
        return 0;
}

static int take_transaction(struct log_excerpt *x, struct walk *k, struct log_event *e,
                            size_t begin)
{
        enum gtid_kind family = log_event_family(e);
        struct gtid_range gtid;
        bool has_incident;

        TRY(pass_transaction(k, *e, &has_incident));
        if (!log_event_get_gtid(e, &gtid))
                return -EBADMSG;
        if (gtid_list_judge(x->has, family, &gtid) != GTID_MISSING)
                return 0;
        if (has_incident)
                return -ENOTSUP;
        gtid_add(&x->gtids, family, &gtid);
        x->n_transactions++;
        return put(x, k, begin);
}

static int take_event(struct log_excerpt *x, struct walk *k, struct log_event *e)
{
        size_t begin = k->at - e->body.n - LOG_HEAD_SIZE;

        if (log_event_kind(e) == LOG_EVENT_TRANSACTION)
                return take_transaction(x, k, e, begin);
        if (log_event_kind(e) == LOG_EVENT_BEFORE || e->type == CHECKPOINT || e->type == STOP)
                return 0;
        /* These two tell MySQL's parallel applier that its numbering of transactions begins anew. */
        if (e->type == ROTATE)
                return put(x, k, begin);
        if (e->type != FORMAT)
                return -ENOTSUP;
        TRY(take_format(k, e));
        return put_format(x, k, begin);
}

int log_excerpt_add(struct log_excerpt *x, const struct log_source *file)
{
        struct walk k = { .bytes = file->bytes, .n = file->n };
        struct log_event e;
        int r = 0;

        TRY(open_file(&k));
        TRY(put_format(x, &k, LOG_MAGIC_SIZE));
        skip_to(&k, file->hint, x->has);
        while (r == 0 && next(&k, &e))
                r = take_event(x, &k, &e);
        if (r != -ENODATA && (r < 0 || k.at == k.n))
                return r;
        /* The server rolls a torn transaction back, and no client was told of its commit. */
        return file->may_be_torn && is_torn_end(&k) ? 0 : -EBADMSG;
}
