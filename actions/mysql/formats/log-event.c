/* Reads GTIDs from binary log events. MariaDB and MySQL share the event header, but not the event types. */
#include "actions/mysql/formats/formats.h"

#include <string.h>

enum {
        MYSQL_GTID = 33,
        MYSQL_PREVIOUS_GTIDS = 35,
        MYSQL_GTID_TAGGED = 42,
        MARIADB_GTID = 162,
        MARIADB_GTID_LIST = 163,
        MARIADB_START_ENCRYPTION = 164,

        LIST_COUNT_MASK = 0x0fffffff,
};

bool log_event_next(const uint8_t *bytes, size_t n, size_t *at, struct log_event *ret)
{
        struct reader head;
        uint32_t size;

        if (n < *at + LOG_HEAD_SIZE)
                return false;
        head = reader_of(bytes + *at, LOG_HEAD_SIZE);
        (void)reader_get_u32(&head); /* the time */
        ret->type = reader_get_u8(&head);
        ret->server = reader_get_u32(&head);
        size = reader_get_u32(&head);
        if (size < LOG_HEAD_SIZE || size > n - *at)
                return false;
        ret->body = reader_of(bytes + *at + LOG_HEAD_SIZE, size - LOG_HEAD_SIZE);
        *at += size;
        return true;
}

enum log_event_kind log_event_kind(const struct log_event *e)
{
        switch (e->type) {
        case MYSQL_GTID:
        case MYSQL_GTID_TAGGED:
        case MARIADB_GTID:
                return LOG_EVENT_TRANSACTION;
        case MYSQL_PREVIOUS_GTIDS:
        case MARIADB_GTID_LIST:
                return LOG_EVENT_BEFORE;
        case MARIADB_START_ENCRYPTION:
                return LOG_EVENT_ENCRYPTION;
        default:
                return LOG_EVENT_OTHER;
        }
}

enum gtid_kind log_event_family(const struct log_event *e)
{
        return e->type >= MARIADB_GTID ? GTID_MARIADB : GTID_MYSQL;
}

/* --- MySQL's numbers and tags */

/* A variable-length integer, little-endian. The trailing one bits of its first byte count the bytes that follow. */
static uint64_t get_number(struct reader *r)
{
        uint8_t byte = reader_get_u8(r);
        unsigned more = 0;
        uint64_t value;

        while (more < 8 && (byte >> more & 1))
                more++;
        value = more < 8 ? (uint64_t)byte >> (more + 1) : 0;
        for (unsigned i = 0, shift = more < 8 ? 7 - more : 0; i < more; i++, shift += 8)
                value |= (uint64_t)reader_get_u8(r) << shift;
        return value;
}

static void get_tag(struct reader *r, struct gtid_range *ret)
{
        uint64_t n = get_number(r);

        memset(ret->tag, 0, sizeof(ret->tag));
        if (n >= sizeof(ret->tag))
                r->failed = true;
        for (uint64_t i = 0; i < n && !r->failed; i++)
                ret->tag[i] = (char)reader_get_u8(r);
}

static void get_uuid(struct reader *r, struct gtid_range *ret)
{
        for (size_t i = 0; i < sizeof(ret->source); i++)
                ret->source[i] = reader_get_u8(r);
}

/* Fields with a number before each, in their order, of which the first four matter: flags, UUID, number, and tag. */
static void get_tagged(struct reader *r, struct gtid_range *ret)
{
        enum { FLAGS, UUID, NUMBER, TAG };
        uint64_t field;

        (void)get_number(r); /* the version of this coding */
        (void)get_number(r); /* how long it is */
        (void)get_number(r); /* the last field that nobody may ignore */
        field = get_number(r);
        if (field == FLAGS) {
                (void)get_number(r);
                field = get_number(r);
        }
        r->failed = r->failed || field != UUID;
        for (size_t i = 0; i < sizeof(ret->source); i++)
                ret->source[i] = (uint8_t)get_number(r);
        r->failed = r->failed || get_number(r) != NUMBER;
        ret->first = ret->last = get_number(r) >> 1; /* the lowest bit is the sign */
        r->failed = r->failed || get_number(r) != TAG;
        get_tag(r, ret);
}

/* --- Transactions */

bool log_event_get_gtid(struct log_event *e, struct gtid_range *ret)
{
        struct reader *r = &e->body;

        *ret = (struct gtid_range){ 0 };
        if (e->type == MARIADB_GTID) {
                ret->last = reader_get_u64(r);
                gtid_set_mariadb_source(ret, reader_get_u32(r), e->server);
        } else if (e->type == MYSQL_GTID) {
                (void)reader_get_u8(r); /* flags */
                get_uuid(r, ret);
                ret->first = ret->last = reader_get_u64(r);
        } else {
                get_tagged(r, ret);
        }
        return !r->failed && ret->last > 0;
}

static bool add_mariadb(struct reader *r, struct gtid_set *set)
{
        uint32_t n = reader_get_u32(r) & LIST_COUNT_MASK;

        for (uint32_t i = 0; i < n && !r->failed; i++) {
                struct gtid_range range = { 0 };
                uint32_t domain = reader_get_u32(r), server = reader_get_u32(r);

                range.last = reader_get_u64(r);
                gtid_set_mariadb_source(&range, domain, server);
                if (!r->failed)
                        gtid_add(set, GTID_MARIADB, &range);
        }
        return !r->failed;
}

/* The highest byte of the number of sources says whether there are tags; then the lowest byte repeats it. */
static bool add_mysql(struct reader *r, struct gtid_set *set)
{
        uint64_t n_sources = reader_get_u64(r);
        bool has_tags = n_sources >> 56 != 0;

        if (has_tags)
                n_sources = (n_sources & 0x00ffffffffffffff) >> 8;
        for (uint64_t i = 0; i < n_sources && !r->failed; i++) {
                struct gtid_range range = { 0 };
                uint64_t n;

                get_uuid(r, &range);
                if (has_tags)
                        get_tag(r, &range);
                n = reader_get_u64(r);
                for (uint64_t k = 0; k < n && !r->failed; k++) {
                        range.first = reader_get_u64(r);
                        range.last = reader_get_u64(r) - 1;
                        if (range.first == 0 || range.last < range.first)
                                r->failed = true;
                        if (!r->failed)
                                gtid_add(set, GTID_MYSQL, &range);
                }
        }
        return !r->failed;
}

bool log_event_add_before(struct log_event *e, struct gtid_set *set)
{
        return e->type == MARIADB_GTID_LIST ? add_mariadb(&e->body, set) : add_mysql(&e->body, set);
}
