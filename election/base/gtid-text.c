/* Sets of GTIDs as text: what MariaDB and MySQL print and accept. */
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "election/base/charset.h"
#include "election/base/gtid.h"

static const char space[] = " \t\r\n";
static const char more[] = "..."; /* in the place of what a partial set does not name */

struct text {
        const char *at;
        const char *item; /* the one that is being read, for the complaint */
        char *error;
        unsigned n_ranges;
};

static int complain(const struct text *t, const char *what)
{
        size_t n = strcspn(t->item, ",\r\n");

        (void)snprintf(t->error, GTID_ERROR_SIZE, "\"%.*s\": %s", n < 80 ? (int)n : 80, t->item,
                       what);
        return -EINVAL;
}

static void skip_space(struct text *t)
{
        t->at += strspn(t->at, space);
}

static bool take(struct text *t, char c)
{
        skip_space(t);
        if (*t->at != c)
                return false;
        t->at++;
        skip_space(t);
        return true;
}

static bool take_number(struct text *t, uint64_t max, uint64_t *ret)
{
        const char *begin = t->at;
        uint64_t value = 0;

        for (; *t->at >= '0' && *t->at <= '9'; t->at++) {
                uint64_t digit = (uint64_t)(*t->at - '0');

                if (value > (max - digit) / 10)
                        return false;
                value = value * 10 + digit;
        }
        *ret = value;
        return t->at > begin;
}

static int add(struct text *t, struct gtid_set *s, enum gtid_kind kind, const struct gtid_range *r)
{
        if (++t->n_ranges > GTID_RANGES_MAX)
                return complain(t, "the set has too many parts");
        gtid_add(s, kind, r);
        return 0;
}

static int parse_mariadb(struct text *t, struct gtid_set *s)
{
        struct gtid_range r = { 0 };
        uint64_t domain, server;

        if (!take_number(t, UINT32_MAX, &domain) || !take(t, '-') ||
            !take_number(t, UINT32_MAX, &server) || !take(t, '-') ||
            !take_number(t, UINT64_MAX - 1, &r.last))
                return complain(t, "neither a MariaDB GTID, such as 0-1-270, nor a MySQL GTID");
        gtid_set_mariadb_source(&r, (uint32_t)domain, (uint32_t)server);
        return add(t, s, GTID_MARIADB, &r);
}

static bool take_uuid(struct text *t, uint8_t ret[static 16])
{
        for (unsigned i = 0; i < 16; i++) {
                int high, low;

                if ((i == 4 || i == 6 || i == 8 || i == 10) && *t->at++ != '-')
                        return false;
                high = charset_hex_digit(t->at[0]);
                low = high < 0 ? -1 : charset_hex_digit(t->at[1]);
                if (low < 0)
                        return false;
                ret[i] = (uint8_t)(high << 4 | low);
                t->at += 2;
        }
        return true;
}

static bool is_letter(char c)
{
        return c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool take_tag(struct text *t, char ret[static GTID_TAG_SIZE])
{
        size_t n = 0;

        memset(ret, 0, GTID_TAG_SIZE);
        for (; is_letter(*t->at) || (*t->at >= '0' && *t->at <= '9'); t->at++) {
                if (n + 1 == GTID_TAG_SIZE)
                        return false;
                ret[n] = *t->at;
                if (ret[n] >= 'A' && ret[n] <= 'Z')
                        ret[n] = (char)(ret[n] - 'A' + 'a');
                n++;
        }
        return true;
}

/* "5" or "1-4". */
static bool take_interval(struct text *t, struct gtid_range *ret)
{
        if (!take_number(t, INT64_MAX - 1, &ret->first) || ret->first == 0)
                return false;
        ret->last = ret->first;
        return !take(t, '-') ||
               (take_number(t, INT64_MAX - 1, &ret->last) && ret->last >= ret->first);
}

/* A UUID with its intervals; a tag is for those behind it. */
static int parse_mysql(struct text *t, struct gtid_set *s)
{
        struct gtid_range r = { 0 };
        int error;

        if (!take_uuid(t, r.source) || !take(t, ':'))
                return complain(t, "does not begin with a UUID and a colon");
        do {
                if (is_letter(*t->at)) {
                        if (!take_tag(t, r.tag))
                                return complain(t, "a tag has at most 32 characters");
                        if (!take(t, ':'))
                                return complain(t, "no interval after a tag");
                }
                if (!take_interval(t, &r))
                        return complain(t, "not an interval of numbers from 1, such as 5 or 1-4");
                error = add(t, s, GTID_MYSQL, &r);
        } while (error == 0 && take(t, ':'));
        return error;
}

int gtid_parse(const char *text, struct gtid_set *ret, char ret_error[static GTID_ERROR_SIZE])
{
        struct text t = { .at = text, .error = ret_error };
        bool is_mysql = strchr(text, ':');
        struct gtid_set s = { 0 };

        for (;;) {
                int r;

                t.at += strspn(t.at, " \t\r\n,");
                if (*t.at == '\0')
                        break;
                if (strncmp(t.at, more, strlen(more)) == 0) {
                        s.partial = true;
                        t.at += strlen(more);
                        continue;
                }
                t.item = t.at;
                r = is_mysql ? parse_mysql(&t, &s) : parse_mariadb(&t, &s);
                if (r < 0)
                        return r;
                skip_space(&t);
                if (*t.at != ',' && *t.at != '\0' && strncmp(t.at, more, strlen(more)) != 0)
                        return complain(&t, "a comma is missing after it");
        }
        *ret = s;
        return 0;
}

static void append(char *text, size_t size, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

static void append(char *text, size_t size, const char *format, ...)
{
        size_t n = strlen(text);
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(text + n, size - n, format, ap);
        va_end(ap);
}

static void print_uuid(const uint8_t uuid[static 16], char *ret, size_t size)
{
        for (unsigned i = 0; i < 16; i++)
                append(ret, size, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "",
                       uuid[i]);
}

static void print_mariadb(const struct gtid_range *r, char *ret, size_t size)
{
        append(ret, size, "%" PRIu32 "-%" PRIu32 "-", gtid_domain(r), gtid_server(r));
        if (r->first != 0 && r->first != r->last)
                append(ret, size, "%" PRIu64 "..", r->first);
        append(ret, size, "%" PRIu64, r->last);
}

static void print_mysql(const struct gtid_range *r, const struct gtid_range *before, char *ret,
                        size_t size)
{
        if (!before || memcmp(r->source, before->source, sizeof(r->source)) != 0)
                print_uuid(r->source, ret, size);
        if (r->tag[0] != '\0' && (!before || gtid_compare_sources(r, before) != 0))
                append(ret, size, ":%s", r->tag);
        append(ret, size, ":%" PRIu64, r->first);
        if (r->last != r->first)
                append(ret, size, "-%" PRIu64, r->last);
}

void gtid_print(const struct gtid_set *s, char *ret, size_t size)
{
        char part[128]; /* the longest one has a UUID, a tag and two numbers: 111 */
        struct gtid_range before;
        bool is_first = true, is_short = s->partial;
        size_t n = 0;

        ret[0] = '\0';
        for (struct gtid_cursor c = gtid_begin(s); gtid_next(&c); is_first = false) {
                bool continues = !is_first && s->kind != GTID_MARIADB &&
                                 memcmp(c.range.source, before.source, sizeof(before.source)) == 0;

                part[0] = '\0';
                if (!is_first && !continues)
                        append(part, sizeof(part), ",");
                if (s->kind == GTID_MARIADB)
                        print_mariadb(&c.range, part, sizeof(part));
                else
                        print_mysql(&c.range, is_first ? NULL : &before, part, sizeof(part));
                before = c.range;
                if (n + strlen(part) + sizeof(more) > size) {
                        is_short = true;
                        break;
                }
                append(ret, size, "%s", part);
                n += strlen(part);
        }
        if (is_short)
                append(ret, size, "%s", more);
}
