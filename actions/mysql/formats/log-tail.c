/*
 * Finds a transaction that a full disk or a power failure has cut short at the end of MariaDB's binary log.
 *
 * InnoDB commits only what is in the log whole, so the server has rolled it back. MySQL then removes the
 * fragment, but MariaDB leaves it, and can send no standby past it. Removing too much would hide a commit from
 * the standbys, so anything doubtful counts as whole.
 */
#include "actions/mysql/formats/formats.h"

#include <string.h>

enum {
        QUERY = 2,
        STOP = 3,
        ROTATE = 4,
        CHECKPOINT = 161,
        GTID = 162,
        GTID_LIST = 163,
        TYPE_OFFSET = 4, /* in the head of an event */
        CHECKSUM_SIZE = 4,
        SECTOR_SIZE = 512,

        GTID_STANDALONE = 1, /* a statement without a COMMIT */
        GTID_TRANSACTIONAL = 4, /* it can be rolled back */
};

/* Spares reading the whole file after a clean shutdown. */
static bool ends_with_stop(const uint8_t *bytes, size_t n, size_t size)
{
        size_t at = n - size;
        struct log_event e;

        return n >= size && log_event_next(bytes, n, &at, &e) && e.type == STOP && at == n;
}

static uint8_t flags_of(struct reader gtid)
{
        (void)reader_get_u64(&gtid); /* the sequence number */
        (void)reader_get_u32(&gtid); /* the domain */
        return reader_get_u8(&gtid);
}

static bool can_roll_back(uint8_t flags)
{
        return (flags & (GTID_STANDALONE | GTID_TRANSACTIONAL)) == GTID_TRANSACTIONAL;
}

/*
 * Whether the torn event at @rest, which follows a whole transaction, stands for no lasting change. If the tear
 * comes before the flags of a GTID, nothing tells what kind of transaction began there.
 */
static bool is_harmless_beginning(const uint8_t *rest, size_t n)
{
        static const uint8_t between[] = { STOP, ROTATE, CHECKPOINT, GTID_LIST };

        if (n <= TYPE_OFFSET)
                return false;
        if (rest[TYPE_OFFSET] != GTID)
                return memchr(between, rest[TYPE_OFFSET], sizeof(between)) != NULL;
        return n > LOG_HEAD_SIZE &&
               can_roll_back(flags_of(reader_of(rest + LOG_HEAD_SIZE, n - LOG_HEAD_SIZE)));
}

/* The statement follows the name of its database, which ends with a zero. */
static bool may_end_transaction(const uint8_t *query, size_t n)
{
        return memmem(query, n, "\0COMMIT", 7) ||
               (memmem(query, n, "\0ROLLBACK", 9) && !memmem(query, n, "\0ROLLBACK TO ", 13));
}

/* Whether a transaction certainly goes on after this event. */
static bool needs_sequel(uint8_t type, const uint8_t *event, size_t n)
{
        static const uint8_t inner[] = {
                5,   13,  14, /* values for the next statement */
                19,  160, /* the table and the statement of the next rows */
                23,  24,  25, /* rows */
                166, 167, 168, /* compressed rows */
        };

        return type == QUERY ? !may_end_transaction(event, n)
                             : memchr(inner, type, sizeof(inner)) != NULL;
}

/* Whether @server seems to have begun another transaction after the unreadable event at @rest. */
static bool goes_on(const uint8_t *rest, size_t n, uint32_t server)
{
        const uint8_t sign[] = { GTID, (uint8_t)server, (uint8_t)(server >> 8),
                                 (uint8_t)(server >> 16), (uint8_t)(server >> 24) };
        const size_t own = 5; /* the time and the type of that event itself */

        return n > own && memmem(rest + own, n - own, sign, sizeof(sign));
}

size_t log_tail_judge(const uint8_t *bytes, size_t n, bool *ret_hides_change)
{
        size_t at = LOG_MAGIC_SIZE, whole = n;
        uint8_t flags = GTID_STANDALONE;
        struct log_event e;
        uint32_t server = 0;

        *ret_hides_change = false;
        if (ends_with_stop(bytes, n, LOG_HEAD_SIZE + CHECKSUM_SIZE) ||
            ends_with_stop(bytes, n, LOG_HEAD_SIZE))
                return n;
        for (size_t begin = at; log_event_next(bytes, n, &at, &e); begin = at) {
                if (log_event_kind(&e) == LOG_EVENT_ENCRYPTION)
                        return n;
                server = e.server;
                if (e.type == GTID) {
                        whole = begin;
                        flags = flags_of(e.body);
                } else if ((e.type == QUERY && (flags & GTID_STANDALONE)) ||
                           !needs_sequel(e.type, bytes + begin, at - begin)) {
                        whole = at;
                }
        }
        if (whole == n || goes_on(bytes + at, n - at, server))
                return n;
        /* A change of the schema or of a MyISAM table has taken effect: only a clone brings that to a standby. */
        *ret_hides_change = whole < at ? !can_roll_back(flags)
                                       : !is_harmless_beginning(bytes + at, n - at);
        return *ret_hides_change ? n : whole;
}

size_t log_tail_find(const uint8_t *bytes, size_t n)
{
        bool hides_change;

        return log_tail_judge(bytes, n, &hides_change);
}

/*
 * Whether the disk has the sector of @at as it was when the file ended there. Later sectors may be newer, but no sync
 * has covered them. Damage would not begin in the middle of a sector, and exactly at an event.
 */
static bool was_never_written(const uint8_t *bytes, size_t n, size_t at)
{
        static const uint8_t zeros[SECTOR_SIZE];
        size_t before = at % SECTOR_SIZE, after = SECTOR_SIZE - before;

        return n - at >= after && memcmp(bytes + at, zeros, after) == 0 &&
               memcmp(bytes + at - before, zeros, before) != 0;
}

size_t log_tail_find_torn_event(const uint8_t *bytes, size_t n)
{
        size_t at = LOG_MAGIC_SIZE;
        uint8_t sign[5] = { 0 }; /* the type and the server of the last GTID event */
        size_t last_begin = 0;
        uint64_t last_size = 0; /* of that transaction; only MySQL tells it */
        bool is_encrypted = false;
        struct log_event e;

        for (size_t begin = at; log_event_next(bytes, n, &at, &e); begin = at) {
                if (log_event_kind(&e) == LOG_EVENT_ENCRYPTION)
                        is_encrypted = true;
                if (is_encrypted || log_event_kind(&e) != LOG_EVENT_TRANSACTION)
                        continue;
                memcpy(sign, bytes + begin + TYPE_OFFSET, sizeof(sign));
                last_begin = begin;
                last_size = log_event_family(&e) == GTID_MYSQL ? log_event_get_transaction_size(e)
                                                               : 0;
        }
        /* Without one whole event, it is no log that we can read. */
        if (at == LOG_MAGIC_SIZE || memcmp(bytes, "\376bin", LOG_MAGIC_SIZE) != 0)
                return n;
        /* If a transaction follows, this is damage and no tear: acknowledged commits may be behind it. */
        if (sign[0] != 0 && !was_never_written(bytes, n, at) && n - at > LOG_HEAD_SIZE &&
            memmem(bytes + at + LOG_HEAD_SIZE, n - at - LOG_HEAD_SIZE, sign, sizeof(sign)))
                return n;
        /* MySQL 8.0 would wait for the rest of half a transaction. */
        return last_size > at - last_begin ? last_begin : at;
}
