/* Sets of GTIDs as coded ranges that are read in order, and written in order. */
#include "election/base/gtid.h"

#include <string.h>

uint32_t gtid_domain(const struct gtid_range *r)
{
        return (uint32_t)r->source[0] << 24 | (uint32_t)r->source[1] << 16 |
               (uint32_t)r->source[2] << 8 | r->source[3];
}

uint32_t gtid_server(const struct gtid_range *r)
{
        return (uint32_t)r->source[4] << 24 | (uint32_t)r->source[5] << 16 |
               (uint32_t)r->source[6] << 8 | r->source[7];
}

void gtid_set_mariadb_source(struct gtid_range *r, uint32_t domain, uint32_t server)
{
        memset(r->source, 0, sizeof(r->source));
        for (unsigned i = 0; i < 4; i++) {
                r->source[i] = (uint8_t)(domain >> (24 - 8 * i));
                r->source[4 + i] = (uint8_t)(server >> (24 - 8 * i));
        }
        memset(r->tag, 0, sizeof(r->tag));
}

int gtid_compare_sources(const struct gtid_range *a, const struct gtid_range *b)
{
        int order = memcmp(a->source, b->source, sizeof(a->source));

        return order != 0 ? order : strcmp(a->tag, b->tag);
}

/* Numbers of seven bits a byte, the lowest first; all but the last byte have the highest bit. */
static uint64_t get_number(struct reader *r)
{
        uint64_t value = 0;

        for (unsigned shift = 0; shift < 64; shift += 7) {
                uint8_t byte = reader_get_u8(r);

                if (shift == 63 && byte > 1)
                        break;
                value |= (uint64_t)(byte & 0x7f) << shift;
                if (byte < 0x80)
                        return value;
        }
        r->failed = true;
        return 0;
}

static void put_number(struct gtid_set *s, uint64_t value)
{
        for (; value >= 0x80; value >>= 7)
                s->bytes[s->n++] = (uint8_t)(value | 0x80);
        s->bytes[s->n++] = (uint8_t)value;
}

struct gtid_cursor gtid_begin(const struct gtid_set *s)
{
        return (struct gtid_cursor){ .kind = s->kind, .rest = reader_of(s->bytes, s->n) };
}

static void get_mariadb_source(struct gtid_cursor *c)
{
        uint64_t domain = get_number(&c->rest), server = get_number(&c->rest);

        if (domain > UINT32_MAX || server > UINT32_MAX)
                c->rest.failed = true;
        gtid_set_mariadb_source(&c->range, (uint32_t)domain, (uint32_t)server);
        c->range.last = 0;
}

enum { DIGEST_BYTES = 6 };

static size_t source_bytes(enum gtid_kind kind)
{
        return kind == GTID_MYSQL_DIGESTS ? DIGEST_BYTES : sizeof(((struct gtid_range *)0)->source);
}

/* A byte of 0 is for another range of the source before; else it is the length of the tag, and 1. */
static void get_mysql_source(struct gtid_cursor *c)
{
        uint8_t head = reader_get_u8(&c->rest);

        if (head == 0)
                return;
        if (head > GTID_TAG_SIZE)
                c->rest.failed = true;
        for (size_t i = 0; i < source_bytes(c->kind); i++)
                c->range.source[i] = reader_get_u8(&c->rest);
        memset(c->range.tag, 0, sizeof(c->range.tag));
        for (uint8_t i = 0; i + 1 < head && !c->rest.failed; i++)
                c->range.tag[i] = (char)reader_get_u8(&c->rest);
        c->range.last = 0;
}

bool gtid_next(struct gtid_cursor *c)
{
        uint64_t gap, length;

        if (c->rest.failed || c->rest.n == 0)
                return false;
        if (c->kind == GTID_MARIADB)
                get_mariadb_source(c);
        else
                get_mysql_source(c);
        gap = get_number(&c->rest);
        length = get_number(&c->rest);
        if (gap > UINT64_MAX - c->range.last || length > UINT64_MAX - c->range.last - gap)
                c->rest.failed = true;
        c->range.first = c->range.last + gap;
        c->range.last = c->range.first + length;
        return !c->rest.failed;
}

/* Writes ranges in their order. The newest one waits for those that continue it. */
struct writer {
        struct gtid_set *set;
        struct gtid_range written; /* the last one in the set */
        struct gtid_range waiting;
        bool waits;
};

static struct writer writer_of(struct gtid_set *s, enum gtid_kind kind, bool partial)
{
        *s = (struct gtid_set){ .kind = kind, .partial = partial };
        return (struct writer){ .set = s };
}

static void encode_range(struct writer *w, const struct gtid_range *r)
{
        struct gtid_set *s = w->set;
        bool continues = s->n > 0 && gtid_compare_sources(&w->written, r) == 0;

        if (s->kind == GTID_MARIADB) {
                put_number(s, gtid_domain(r));
                put_number(s, gtid_server(r));
        } else if (continues) {
                s->bytes[s->n++] = 0;
        } else {
                size_t length = strlen(r->tag), n = source_bytes(s->kind);

                s->bytes[s->n++] = (uint8_t)(length + 1);
                memcpy(s->bytes + s->n, r->source, n);
                memcpy(s->bytes + s->n + n, r->tag, length);
                s->n += n + length;
        }
        put_number(s, r->first - (continues ? w->written.last : 0));
        put_number(s, r->last - r->first);
        w->written = *r;
}

static void copy_from(const struct gtid_set *all, uint64_t last_min, struct writer *w)
{
        *w = writer_of(w->set, all->kind, true);
        for (struct gtid_cursor c = gtid_begin(all); gtid_next(&c);)
                if (c.range.last >= last_min)
                        encode_range(w, &c.range);
}

static uint64_t count_mysql(const struct gtid_set *s)
{
        uint64_t n = 0;

        for (struct gtid_cursor c = gtid_begin(s); s->kind != GTID_MARIADB && gtid_next(&c);)
                n += c.range.last - c.range.first + 1;
        return n;
}

/* Leaves out the ranges with the lowest numbers, until the rest has at most @max bytes. */
static void shorten(struct writer *w, size_t max)
{
        struct gtid_set all = *w->set;
        uint64_t low = 0, high = UINT64_MAX;

        while (low < high) {
                uint64_t middle = low + (high - low) / 2;

                copy_from(&all, middle, w);
                if (w->set->n <= max)
                        high = middle;
                else
                        low = middle + 1;
        }
        copy_from(&all, high, w);
        w->set->n_left_out = all.n_left_out + count_mysql(&all) - count_mysql(w->set);
}

static void flush(struct writer *w)
{
        if (!w->waits)
                return;
        encode_range(w, &w->waiting);
        w->waits = false;
        if (w->set->n > GTID_SET_BYTES_MAX)
                shorten(w, GTID_SET_BYTES_MAX * 3 / 4);
}

static void put_range(struct writer *w, const struct gtid_range *r)
{
        if (w->waits && gtid_compare_sources(&w->waiting, r) == 0 &&
            (r->first <= w->waiting.last || r->first - 1 == w->waiting.last)) {
                if (r->last > w->waiting.last)
                        w->waiting.last = r->last;
                return;
        }
        flush(w);
        w->waiting = *r;
        w->waits = true;
}

static bool comes_before(const struct gtid_range *a, const struct gtid_range *b)
{
        int order = gtid_compare_sources(a, b);

        return order < 0 || (order == 0 && a->first < b->first);
}

void gtid_add(struct gtid_set *s, enum gtid_kind kind, const struct gtid_range *r)
{
        struct gtid_set before = *s;
        struct writer w = writer_of(s, kind, before.partial);
        bool added = false;

        s->n_left_out = before.n_left_out;
        for (struct gtid_cursor c = gtid_begin(&before); gtid_next(&c);) {
                if (!added && comes_before(r, &c.range)) {
                        put_range(&w, r);
                        added = true;
                }
                put_range(&w, &c.range);
        }
        if (!added)
                put_range(&w, r);
        flush(&w);
}

/* The last transaction of @domain that both have, by the servers that wrote for both. */
static uint64_t last_common(const struct gtid_set *a, const struct gtid_set *b, uint32_t domain)
{
        uint64_t common = 0;

        for (struct gtid_cursor i = gtid_begin(a); gtid_next(&i);) {
                if (gtid_domain(&i.range) != domain)
                        continue;
                for (struct gtid_cursor k = gtid_begin(b); gtid_next(&k);) {
                        uint64_t both = i.range.last < k.range.last ? i.range.last : k.range.last;

                        if (gtid_compare_sources(&i.range, &k.range) == 0 && both > common)
                                common = both;
                }
        }
        return common;
}

/* The highest number below @r->last that another server has in its domain, but at least @common. */
static uint64_t last_of_others(const struct gtid_set *s, const struct gtid_range *r,
                               uint64_t common)
{
        uint64_t highest = common;

        for (struct gtid_cursor c = gtid_begin(s); gtid_next(&c);)
                if (gtid_domain(&c.range) == gtid_domain(r) && c.range.last < r->last &&
                    c.range.last > highest)
                        highest = c.range.last;
        return highest;
}

static uint64_t subtract_mariadb(const struct gtid_set *a, const struct gtid_set *b,
                                 struct writer *w)
{
        uint64_t n = 0, common = 0;
        uint32_t domain = 0;
        bool has_domain = false;

        for (struct gtid_cursor c = gtid_begin(a); gtid_next(&c);) {
                struct gtid_range rest = c.range;

                if (!has_domain || gtid_domain(&rest) != domain)
                        common = last_common(a, b, gtid_domain(&rest));
                has_domain = true;
                domain = gtid_domain(&rest);
                if (rest.last <= common)
                        continue;
                rest.first = last_of_others(a, &rest, common) + 1;
                n += rest.last - rest.first + 1;
                put_range(w, &rest);
        }
        return n;
}

static uint64_t put_part(struct writer *w, struct gtid_range part, uint64_t first, uint64_t last)
{
        part.first = first;
        part.last = last;
        put_range(w, &part);
        return last - first + 1;
}

static uint64_t subtract_mysql(const struct gtid_set *a, const struct gtid_set *b, struct writer *w)
{
        struct gtid_cursor other = gtid_begin(b);
        bool more = gtid_next(&other);
        uint64_t n = 0;

        for (struct gtid_cursor c = gtid_begin(a); gtid_next(&c);) {
                uint64_t first = c.range.first;
                int order;

                while (more && ((order = gtid_compare_sources(&other.range, &c.range)) < 0 ||
                                (order == 0 && other.range.last < first)))
                        more = gtid_next(&other);
                while (more && first <= c.range.last &&
                       gtid_compare_sources(&other.range, &c.range) == 0 &&
                       other.range.first <= c.range.last) {
                        if (other.range.first > first)
                                n += put_part(w, c.range, first, other.range.first - 1);
                        first = other.range.last + 1;
                        if (first <= c.range.last)
                                more = gtid_next(&other);
                }
                if (first <= c.range.last)
                        n += put_part(w, c.range, first, c.range.last);
        }
        return n;
}

/* FNV-1a of UUID and tag. */
static void digest_source(struct gtid_range *r)
{
        uint64_t digest = 14695981039346656037U;

        for (size_t i = 0; i < sizeof(r->source); i++)
                digest = (digest ^ r->source[i]) * 1099511628211U;
        for (const char *c = r->tag; *c; c++)
                digest = (digest ^ (uint8_t)*c) * 1099511628211U;
        memset(r->source, 0, sizeof(r->source));
        memset(r->tag, 0, sizeof(r->tag));
        for (size_t i = 0; i < DIGEST_BYTES; i++)
                r->source[i] = (uint8_t)(digest >> (8 * i));
}

static struct gtid_set with_digests(const struct gtid_set *s)
{
        struct gtid_set ret = { .kind = GTID_MYSQL_DIGESTS, .partial = s->partial };

        for (struct gtid_cursor c = gtid_begin(s); gtid_next(&c);) {
                struct gtid_range r = c.range;

                digest_source(&r);
                gtid_add(&ret, GTID_MYSQL_DIGESTS, &r);
        }
        return ret;
}

uint64_t gtid_subtract(const struct gtid_set *a, const struct gtid_set *b, struct gtid_set *ret)
{
        static const struct gtid_set nothing = { 0 };
        const struct gtid_set *taken = a->kind == b->kind ? b : &nothing;
        struct gtid_set rest, digests;
        struct writer w;
        uint64_t n;

        if (a->kind == GTID_MYSQL && b->kind == GTID_MYSQL_DIGESTS) {
                digests = with_digests(a);
                return gtid_subtract(&digests, b, ret);
        }
        if (a->kind == GTID_MYSQL_DIGESTS && b->kind == GTID_MYSQL) {
                digests = with_digests(b);
                taken = &digests;
        }
        w = writer_of(&rest, a->kind, a->partial);
        n = a->kind == GTID_MARIADB ? subtract_mariadb(a, taken, &w) : subtract_mysql(a, taken, &w);
        flush(&w);
        if (ret)
                *ret = rest;
        return n;
}

bool gtid_contains(const struct gtid_set *a, const struct gtid_set *b)
{
        return !b->partial && gtid_subtract(b, a, NULL) == 0;
}

bool gtid_knows(const struct gtid_set *s, const struct gtid_range *r)
{
        for (struct gtid_cursor c = gtid_begin(s); gtid_next(&c);)
                if (gtid_compare_sources(&c.range, r) == 0 && c.range.last >= r->last)
                        return true;
        return false;
}

uint64_t gtid_count(const struct gtid_set *s)
{
        return gtid_subtract(s, &(struct gtid_set){ 0 }, NULL) + s->n_left_out;
}

enum { PARTIAL = 0x80 }; /* in the first byte, beside the kind */

size_t gtid_encode(const struct gtid_set *s, uint8_t *ret, size_t max)
{
        struct gtid_set short_one = *s;
        struct writer w = { .set = &short_one };

        if (s->kind == GTID_MYSQL && s->n > max - 1)
                short_one = with_digests(s);
        if (short_one.n > max - 1)
                shorten(&w, max - 1);
        ret[0] = (uint8_t)(short_one.kind | (short_one.partial ? PARTIAL : 0));
        memcpy(ret + 1, short_one.bytes, short_one.n);
        return 1 + short_one.n;
}

static bool is_tag(const char *tag)
{
        return tag[strspn(tag, "abcdefghijklmnopqrstuvwxyz0123456789_")] == '\0' &&
               (tag[0] < '0' || tag[0] > '9');
}

/* Whether a server of that kind could have it: MariaDB's has only the last one of each source, MySQL's begin with 1. */
static bool is_possible(enum gtid_kind kind, const struct gtid_range *r)
{
        if (kind == GTID_MARIADB)
                return r->first == 0 && r->last < UINT64_MAX;
        return r->first > 0 && r->last < INT64_MAX && is_tag(r->tag) &&
               (kind == GTID_MYSQL || r->tag[0] == '\0');
}

/* Whether these are ranges in their order, and the bytes that we would write for them. */
static bool is_whole(const struct gtid_set *s)
{
        struct gtid_cursor c = gtid_begin(s);
        struct gtid_range before = { 0 };
        struct gtid_set again;
        struct writer w = writer_of(&again, s->kind, s->partial);

        for (bool is_first = true; gtid_next(&c); is_first = false) {
                if (!is_possible(s->kind, &c.range) ||
                    (!is_first && !comes_before(&before, &c.range)))
                        return false;
                put_range(&w, &c.range);
                before = c.range;
        }
        flush(&w);
        return reader_done(&c.rest) && again.n == s->n && memcmp(again.bytes, s->bytes, s->n) == 0;
}

bool gtid_decode(const uint8_t *bytes, size_t n, struct gtid_set *ret)
{
        struct gtid_set s = { 0 };

        if (n == 0 || n - 1 > GTID_SET_BYTES_MAX || (bytes[0] & ~PARTIAL) > GTID_MYSQL_DIGESTS)
                return false;
        s.kind = bytes[0] & ~PARTIAL;
        s.partial = bytes[0] & PARTIAL;
        s.n = n - 1;
        memcpy(s.bytes, bytes + 1, s.n);
        if ((s.kind == GTID_NONE && s.n > 0) || !is_whole(&s))
                return false;
        *ret = s;
        return true;
}
