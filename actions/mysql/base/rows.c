/* Columns by name, and sets of GTIDs. */
#include "actions/mysql/base/base.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"

#define DIGITS "0123456789"
#define IGNORED_IDS "Replicate_Ignore_Server_Ids"

const char *rows_text(MYSQL_RES *result, MYSQL_ROW row, const char *name)
{
        const MYSQL_FIELD *fields = mysql_fetch_fields(result);

        for (unsigned i = 0; i < mysql_num_fields(result); i++)
                if (strcmp(fields[i].name, name) == 0)
                        return row[i] ? row[i] : "";
        return "";
}

/* MariaDB 12 has turned the boolean into an enum, and answers with its names. */
int rows_parse_read_only(const char *value)
{
        static const char *const closed[] = { "1", "ON", "NO_LOCK", "NO_LOCK_NO_ADMIN" };

        if (strcmp(value, "0") == 0 || strcmp(value, "OFF") == 0)
                return 0;
        for (size_t i = 0; i < sizeof(closed) / sizeof(closed[0]); i++)
                if (strcmp(value, closed[i]) == 0)
                        return 1;
        return -EPROTO;
}

bool rows_list_has(const char *list, const char *word)
{
        for (size_t n; (n = strcspn(list, ", ")) > 0; list += n + strspn(list + n, ", "))
                if (n == strlen(word) && strncmp(list, word, n) == 0)
                        return true;
        return false;
}

/* The ids of retired servers filter out nothing. */
static bool ignores_source(MYSQL_RES *result, MYSQL_ROW row)
{
        const char *ids = rows_text(result, row, IGNORED_IDS);

        return rows_list_has(ids, rows_text(result, row, "Master_Server_Id")) ||
               rows_list_has(ids, rows_text(result, row, "Source_Server_Id"));
}

const char *rows_find_filter(MYSQL_RES *result, MYSQL_ROW row)
{
        static const char *const names[] = {
                "Replicate_Do_DB",         "Replicate_Ignore_DB",
                "Replicate_Do_Table",      "Replicate_Ignore_Table",
                "Replicate_Wild_Do_Table", "Replicate_Wild_Ignore_Table",
                "Replicate_Do_Domain_Ids", "Replicate_Ignore_Domain_Ids",
                "Replicate_Rewrite_DB",
        };

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
                if (*rows_text(result, row, names[i]) != '\0')
                        return names[i];
        return ignores_source(result, row) ? IGNORED_IDS : NULL;
}

const char *rows_receiver_cause(const char *error)
{
        static const char label[] = WORDS_OF(mysqld, " message: ");
        const char *cause = strcasestr(error, label);

        return cause && strstr(error, WORDS_OF(mysqld, "connecting to ")) ? cause + strlen(label)
                                                                          : error;
}

static void add_set(struct gtid_set *set, const struct gtid_set *more)
{
        for (struct gtid_cursor c = gtid_begin(more); gtid_next(&c);)
                gtid_add(set, more->kind, &c.range);
        set->partial |= more->partial;
        set->n_left_out += more->n_left_out;
}

void rows_add_gtids(struct gtid_set *set, const char *text)
{
        char why[GTID_ERROR_SIZE];
        struct gtid_set more;

        if (gtid_parse(text, &more, why) == 0)
                add_set(set, &more);
}

static bool is_mysql(const char *gtids)
{
        return strchr(gtids, ':');
}

/* Reads @text up to the first of @ends. */
static int parse_until(const char *text, const char *ends, struct gtid_set *ret)
{
        _cleanup_(freep) char *part = must_copy(text, strcspn(text, ends));
        char why[GTID_ERROR_SIZE];

        return gtid_parse(part, ret, why);
}

/* MySQL names each UUID once, so its sets are taken one UUID at a time. */
int rows_subtract_gtids(const char *a, const char *b, struct gtid_set *ret, uint64_t *ret_n)
{
        const char *ends = is_mysql(a) ? "," : "";
        struct gtid_set all = { 0 }, own, theirs, rest;
        uint64_t n = 0;

        for (; *(a += strspn(a, ", \n")) != '\0'; a += strcspn(a, ends)) {
                const char *same = *ends ? memmem(b, strlen(b), a, strcspn(a, ":")) : b;

                if (parse_until(a, ends, &own) < 0 ||
                    parse_until(same ? same : "", ends, &theirs) < 0)
                        return -EINVAL;
                n += gtid_subtract(&own, &theirs, &rest);
                add_set(&all, &rest);
        }
        *ret = all;
        *ret_n = n;
        return 0;
}

/* In gtid_owned each number is followed by its thread: "UUID:5#12:6#13". */
char *rows_find_committing(const char *owned)
{
        size_t n = strcspn(owned, " ");
        const char *at = n > 0 ? memmem(owned + n, strlen(owned + n), owned, n) : NULL;
        char *text = must_alloc(1, strlen(owned) + 1), *end = text;

        if (!at)
                return text;
        for (at += n; at[0] == ':' && isdigit((unsigned char)at[1]);) {
                size_t length = 1 + strspn(at + 1, DIGITS);

                if (end == text)
                        end = mempcpy(end, owned, n);
                end = mempcpy(end, at, length);
                at += length + strspn(at + length, "#" DIGITS);
        }
        return text;
}

void rows_add_received(struct gtid_set *set, const char *written, const char *received)
{
        struct gtid_set more;
        uint64_t n;

        if (!is_mysql(received))
                rows_add_gtids(set, received);
        else if (rows_subtract_gtids(received, written, &more, &n) == 0)
                add_set(set, &more);
}
