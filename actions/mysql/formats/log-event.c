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

/* Behind the tag come two numbers for the parallel applier, and one or two times. */
static uint64_t get_tagged_size(struct reader *r)
{
        enum { SIZE = 8 };

        while (!r->failed) {
                uint64_t field = get_number(r), value = get_number(r);

                if (field >= SIZE)
                        return field == SIZE ? value : 0;
        }
        return 0;
}

/* The same fields with fixed sizes. The highest bit of a time says that another one follows. */
static uint64_t get_plain_size(struct reader *r)
{
        enum { CLOCK_SIZE = 17, TIME_SIZE = 7, TWO_BYTES = 252, THREE_BYTES = 253 };
        uint8_t byte = 0;
        uint64_t low;

        for (unsigned i = 0; i < CLOCK_SIZE + TIME_SIZE; i++)
                byte = reader_get_u8(r);
        for (unsigned i = 0; byte >> 7 && i < TIME_SIZE; i++)
                (void)reader_get_u8(r);
        byte = reader_get_u8(r);
        if (byte < TWO_BYTES)
                return byte;
        if (byte > THREE_BYTES)
                return reader_get_u64(r);
        low = reader_get_u16(r);
        return byte == TWO_BYTES ? low : low | (uint64_t)reader_get_u8(r) << 16;
}

uint64_t log_event_get_transaction_size(struct log_event e)
{
        struct gtid_range gtid;
        uint64_t size;

        if (!log_event_get_gtid(&e, &gtid))
                return 0;
        size = e.type == MYSQL_GTID ? get_plain_size(&e.body) : get_tagged_size(&e.body);
        return e.body.failed ? 0 : size;
}

static bool each_mariadb(struct reader *r, log_take_range *take, void *userdata)
{
        uint32_t n = reader_get_u32(r) & LIST_COUNT_MASK;

        for (uint32_t i = 0; i < n && !r->failed; i++) {
                struct gtid_range range = { 0 };
                uint32_t domain = reader_get_u32(r), server = reader_get_u32(r);

                range.last = reader_get_u64(r);
                gtid_set_mariadb_source(&range, domain, server);
                if (!r->failed)
                        take(GTID_MARIADB, &range, userdata);
        }
        return !r->failed;
}

/* The highest byte of the number of sources says whether there are tags; then the lowest byte repeats it. */
static bool each_mysql(struct reader *r, log_take_range *take, void *userdata)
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
                                take(GTID_MYSQL, &range, userdata);
                }
        }
        return !r->failed;
}

bool log_event_each_before(struct log_event *e, log_take_range *take, void *userdata)
{
        return e->type == MARIADB_GTID_LIST ? each_mariadb(&e->body, take, userdata)
                                            : each_mysql(&e->body, take, userdata);
}

static void add_range(enum gtid_kind kind, const struct gtid_range *r, void *set)
{
        gtid_add(set, kind, r);
}

bool log_event_add_before(struct log_event *e, struct gtid_set *set)
{
        return log_event_each_before(e, add_range, set);
}
