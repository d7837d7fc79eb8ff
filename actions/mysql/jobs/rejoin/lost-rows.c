/*
 * With --verbose, the programs print a row like this, with numbers for columns and their own forms of values:
 *
 *      ### UPDATE `shop`.`orders`
 *      ### WHERE
 *      ###   @1=-1 (255)
 *      ### SET
 *      ###   @1='text\x00'
 */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

/* A table that keeps its history has hidden columns, and rows that no statement can write. */
#define COLUMNS_SQL                                                                                             \
        "SELECT concat('`', replace(column_name, '`', '``'), '`'), data_type, column_type, character_set_name," \
        " column_key = 'PRI', extra RLIKE '(VIRTUAL|STORED) GENERATED', extra LIKE '%%on update%%',"            \
        " character_octet_length"                                                                               \
        " FROM information_schema.columns WHERE table_schema = %s AND table_name = %s"                          \
        " AND column_type NOT LIKE '%%COMPRESSED%%' AND extra NOT LIKE '%%ROW START%%' ORDER BY ordinal_position"

enum { NAME, TYPE, FULL_TYPE, CHARSET, IS_KEY, IS_GENERATED, UPDATES_ITSELF, N_BYTES };
enum { COLUMNS_MAX = 4096, QUOTED_SIZE = 2 * TEXT_SIZE + 3 };

/* The values as they were printed; NULL for a column that the log leaves out. */
struct row {
        const char *before[COLUMNS_MAX], *after[COLUMNS_MAX];
        size_t n_columns; /* up to the last one that it has */
};

static bool sees_all_tables(MYSQL *m)
{
        struct work aside = { 0 };
        char n[24];

        return sql_get(&aside, m,
                       "SELECT count(*) FROM information_schema.columns WHERE table_schema = 'mysql' AND table_name = 'db'",
                       n, sizeof(n)) == 0 &&
               strcmp(n, "0") != 0;
}

static void forget_catalog(struct row_writer *r, const char *reason)
{
        work_log("warning", "the lost rows are saved without the names of their columns: %s",
                 reason);
        sql_closep(&r->catalog);
        r->catalog = NULL;
}

/* On MySQL, only the replication user may see the tables. */
void row_writer_init(struct row_writer *r, const struct work *w)
{
        const struct member *self = settings_self(w->settings);
        struct work aside = *w; /* its failure is not the job's */

        *r = (struct row_writer){ 0 };
        aside.order.loan = (struct loan){ .fd = -1 };
        if (sql_connect_here(&aside, &r->catalog) == 0 && self && !sees_all_tables(r->catalog)) {
                sql_closep(&r->catalog);
                r->catalog = NULL;
                (void)sql_connect_member(&aside, self, &r->catalog); /* see below */
        }
        if (r->catalog && sql_run(&aside, r->catalog, "SET NAMES utf8mb4") == 0)
                r->is_mysql = sql_dialect(r->catalog)->family == FAMILY_MYSQL;
        else
                forget_catalog(r, aside.error);
}

static void forget_table(struct row_writer *r)
{
        mysql_free_result(TAKE_PTR(r->answer));
        free(TAKE_PTR(r->columns));
        free(TAKE_PTR(r->table));
        r->n_columns = 0;
}

void row_writer_done(struct row_writer *r)
{
        forget_table(r);
        sql_closep(&r->catalog);
}

/* --- Tables */

const char *lost_rows_table_of(const char *line)
{
        static const char *const words[] = { "### INSERT INTO ", "### UPDATE ",
                                             "### DELETE FROM " };

        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
                if (strncmp(line, words[i], strlen(words[i])) == 0)
                        return line + strlen(words[i]);
        return NULL;
}

/* Takes `name` off @text, and makes a string of it. */
static bool take_name(MYSQL *m, const char **text, char ret[static QUOTED_SIZE])
{
        const char *s = *text;
        char name[TEXT_SIZE];
        size_t n = 0;

        if (*s++ != '`')
                return false;
        for (; s[0] != '`' || s[1] == '`'; s += *s == '`' ? 2 : 1) {
                if (*s == '\0' || n + 1 == sizeof(name))
                        return false;
                name[n++] = *s;
        }
        name[n] = '\0';
        sql_quote(m, name, ret, QUOTED_SIZE);
        *text = s + 1;
        return true;
}

static void find_columns(struct row_writer *r, const char *table)
{
        char database[QUOTED_SIZE], name[QUOTED_SIZE],
                sql[sizeof(COLUMNS_SQL) + 2 * (size_t)QUOTED_SIZE];
        struct work aside = { 0 };

        if (!r->catalog || (r->table && strcmp(r->table, table) == 0))
                return;
        forget_table(r);
        r->table = must_copy(table, strlen(table));
        if (!take_name(r->catalog, &table, database) || *table != '.')
                return;
        table++;
        if (!take_name(r->catalog, &table, name) || *table != '\0')
                return;
        (void)snprintf(sql, sizeof(sql), COLUMNS_SQL, database, name);
        if (sql_query(&aside, r->catalog, sql, &r->answer) < 0)
                return;
        r->n_columns = (size_t)mysql_num_rows(r->answer);
        r->columns = must_alloc(r->n_columns + 1, sizeof(*r->columns));
        for (size_t i = 0; i < r->n_columns; i++)
                r->columns[i] = mysql_fetch_row(r->answer);
}

static bool is_true(MYSQL_ROW column, unsigned fact)
{
        return column[fact] && column[fact][0] == '1';
}

/* @types has a space on both sides of each. */
static bool is_of(MYSQL_ROW column, const char *types)
{
        char word[NAME_SIZE];

        (void)snprintf(word, sizeof(word), " %s ", column[TYPE]);
        return strstr(types, word) != NULL;
}

/* --- Values */

/*
 * MySQL escapes as C does. MariaDB escapes only control characters, and prints a backslash as it is: see
 * may_be_misread() in lost-script.c.
 */
static bool unquote(const char *text, bool is_mysql, struct buffer *ret)
{
        static const char letters[] = "abfnrtv\\'\"", meant[] = "\a\b\f\n\r\t\v\\'\"";
        const char *end = text + strlen(text) - 1;

        if (text[0] != '\'' || end == text || *end != '\'')
                return false;
        for (const char *s = text + 1; s < end; s++) {
                if (s[0] == '\\' && s[1] == 'x' && charset_hex_digit(s[2]) >= 0 &&
                    charset_hex_digit(s[3]) >= 0) {
                        buffer_put_u8(ret, (uint8_t)(charset_hex_digit(s[2]) * 16 +
                                                     charset_hex_digit(s[3])));
                        s += 3;
                } else if (s[0] == '\\' && is_mysql) {
                        const char *letter = strchr(letters, *++s);

                        if (!letter)
                                return false;
                        buffer_put_u8(ret, (uint8_t)meant[letter - letters]);
                } else {
                        buffer_put_u8(ret, (uint8_t)*s);
                }
        }
        return true;
}

static bool is_readable(const struct buffer *bytes, const char *charset)
{
        bool is_utf8 = strncmp(charset, "utf8", 4) == 0;

        if (!is_utf8 && (strncmp(charset, "utf", 3) == 0 || strcmp(charset, "ucs2") == 0 ||
                         strcmp(charset, "swe7") == 0))
                return false;
        for (size_t i = 0; i < bytes->n;) {
                struct character c = character_read(bytes->bytes + i, bytes->n - i);

                if (c.is_invalid || (c.n > 1 && !is_utf8) ||
                    (character_is_control(c.code) && c.code != '\n' && c.code != '\t' &&
                     c.code != '\r'))
                        return false;
                i += c.n;
        }
        return true;
}

static void put_bytes(struct buffer *b, const struct buffer *bytes, const char *charset)
{
        static const char special[] = "\n\t\r\\'", escaped[] = "ntr\\'";
        bool is_text = is_readable(bytes, charset);
        char piece[NAME_SIZE];

        (void)snprintf(piece, sizeof(piece), is_text ? "'" : "_%s X'", charset);
        buffer_put_text(b, piece);
        for (size_t i = 0; i < bytes->n; i++) {
                const char *found = strchr(special, bytes->bytes[i]);

                if (!is_text)
                        (void)snprintf(piece, sizeof(piece), "%02X", bytes->bytes[i]);
                else if (found)
                        (void)snprintf(piece, sizeof(piece), "\\%c", escaped[found - special]);
                else
                        (void)snprintf(piece, sizeof(piece), "%c", bytes->bytes[i]);
                buffer_put_text(b, piece);
        }
        buffer_put_u8(b, '\'');
}

static bool put_string(struct buffer *b, MYSQL_ROW column, const char *text, bool is_mysql)
{
        _cleanup_(buffer_done) struct buffer bytes = { 0 };
        const char *charset = column[CHARSET] ? column[CHARSET] : "binary";
        size_t size = 0;

        if (!unquote(text, is_mysql, &bytes))
                return false;
        /* The log leaves out the zeros at the end of a value of fixed size. */
        if (is_of(column, " binary ") && column[N_BYTES])
                size = strtoul(column[N_BYTES], NULL, 10);
        else if (is_of(column, " uuid inet6 inet4 "))
                size = is_of(column, " inet4 ") ? 4 : 16;
        while (bytes.n < size)
                buffer_put_u8(&bytes, 0);
        if (is_of(column, " uuid inet6 inet4 "))
                charset = "binary";
        if (is_of(column, " uuid inet6 inet4 ") && is_readable(&bytes, charset))
                return false; /* it would be taken for the text form */
        put_bytes(b, &bytes, is_of(column, " json ") ? "utf8mb4" : charset);
        return true;
}

/* b'0000000100000010', with the lowest byte first. */
static bool put_set(struct buffer *b, const char *text)
{
        size_t n = strspn(text + strcspn(text, "01"), "01");
        uint64_t members = 0;
        char number[24];

        if (strncmp(text, "b'", 2) != 0 || n > 64)
                return false;
        for (size_t i = 0; i < n; i++)
                members |= (uint64_t)(text[2 + i] == '1') << (i / 8 * 8 + 7 - i % 8);
        (void)snprintf(number, sizeof(number), "%" PRIu64, members);
        buffer_put_text(b, number);
        return true;
}

/* The log does not say whether a number has a sign, so a negative one is printed both ways: -1 (255). */
static bool put_number(struct buffer *b, MYSQL_ROW column, const char *text)
{
        const char *without_sign = strchr(text, '(');
        size_t n;

        if (without_sign && strstr(column[FULL_TYPE], "unsigned"))
                text = without_sign + 1;
        text += strspn(text, " ");
        n = strspn(text, "0123456789+-.e");
        buffer_put(b, text, n);
        return n > 0;
}

static bool put_value(struct buffer *b, MYSQL_ROW column, const char *text, bool is_mysql)
{
        if (strcmp(text, "NULL") == 0) {
                buffer_put_text(b, text);
        } else if (is_of(column, " timestamp ") && text[strspn(text, "0.")] != '\0') {
                buffer_put_text(b, "from_unixtime(");
                buffer_put(b, text, strspn(text, "0123456789."));
                buffer_put_text(b, ")");
        } else if (is_of(column, " date ") && strlen(text) == strlen("'2024:05:01'")) {
                for (; *text; text++)
                        buffer_put_u8(b, *text == ':' ? '-' : (uint8_t)*text);
        } else if (is_of(column, " bit ")) {
                buffer_put_text(b, text);
                return strncmp(text, "b'", 2) == 0 && text[2 + strspn(text + 2, "01'")] == '\0';
        } else if (is_of(column, " set ")) {
                return put_set(b, text);
        } else if (is_of(column, " year ") && strcmp(text, "1900") == 0) {
                buffer_put_text(b, "0");
        } else if (
                is_of(column,
                      " tinyint smallint mediumint int bigint decimal double enum year timestamp ")) {
                return put_number(b, column, text);
        } else {
                return put_string(b, column, text, is_mysql);
        }
        return true;
}

/* --- Statements */

struct statement {
        const struct row_writer *writer;
        const struct row *row;
        struct buffer *text;
        bool is_whole, is_exact;
};

static void put_column(struct statement *s, MYSQL_ROW column, const char *text)
{
        bool is_float = is_of(column, " float ") && strcmp(text, "NULL") != 0;

        s->is_exact &= !is_float; /* the programs print only six digits */
        s->is_whole &= is_float ? put_number(s->text, column, text)
                                : put_value(s->text, column, text, s->writer->is_mysql);
}

/* A column that updates itself is named even if it has not changed, and a FLOAT may only seem unchanged. */
static bool is_set(const struct statement *s, size_t i)
{
        const char *old = s->row->before[i], *new = s->row->after[i];
        MYSQL_ROW column = s->writer->columns[i];

        return new && !is_true(column, IS_GENERATED) &&
               (!old || strcmp(old, new) != 0 || is_true(column, UPDATES_ITSELF) ||
                is_of(column, " float "));
}

static size_t put_assignments(struct statement *s, const char *separator, const char *const *values)
{
        size_t n = 0;

        for (size_t i = 0; i < s->row->n_columns; i++) {
                if (!is_set(s, i) || !values[i])
                        continue;
                buffer_put_text(s->text, n++ == 0 ? separator : ", ");
                buffer_put_text(s->text, s->writer->columns[i][NAME]);
                buffer_put_text(s->text, " = ");
                put_column(s, s->writer->columns[i], values[i]);
        }
        return n;
}

static bool has_key(const struct statement *s)
{
        bool has_any = false;

        for (size_t i = 0; i < s->writer->n_columns; i++) {
                if (is_true(s->writer->columns[i], IS_KEY) && !s->row->before[i])
                        return false;
                has_any = has_any || is_true(s->writer->columns[i], IS_KEY);
        }
        return has_any;
}

/* Without a key, it chooses one of the rows that have the same values, byte for byte. */
static void put_condition(struct statement *s)
{
        const char *separator = " WHERE ";
        bool by_key = has_key(s);

        for (size_t i = 0; i < s->row->n_columns; i++) {
                MYSQL_ROW column = s->writer->columns[i];
                bool is_json = is_of(column, " json ");

                if (!s->row->before[i] ||
                    (by_key ? !is_true(column, IS_KEY) : is_true(column, IS_GENERATED)))
                        continue;
                buffer_put_text(s->text, separator);
                separator = " AND ";
                if (!by_key && column[CHARSET] && !is_of(column, " enum set uuid inet6 inet4 "))
                        buffer_put_text(s->text, "BINARY ");
                buffer_put_text(s->text, column[NAME]);
                buffer_put_text(s->text, by_key ? " = " : is_json ? " <=> CAST(" : " <=> ");
                put_column(s, column, s->row->before[i]);
                buffer_put_text(s->text, is_json ? " AS JSON)" : "");
        }
        buffer_put_text(s->text, by_key ? ";" : " LIMIT 1;");
}

static bool read_row(char *lines, struct row *ret)
{
        const char **values = NULL;

        for (char *line; (line = strsep(&lines, "\n")) && *line;) {
                unsigned long number = strncmp(line, "###   @", 7) == 0
                                               ? strtoul(line + 7, &line, 10)
                                               : 0;

                if (number > 0 && number <= COLUMNS_MAX && values && *line == '=')
                        values[number - 1] = line + 1;
                else if (strcmp(line, "### WHERE") == 0)
                        values = ret->before;
                else if (strcmp(line, "### SET") == 0)
                        values = ret->after;
                else
                        return false;
                ret->n_columns = number > ret->n_columns ? number : ret->n_columns;
        }
        return true;
}

bool row_writer_put(struct row_writer *r, char *lines, struct buffer *ret)
{
        _cleanup_(freep) struct row *row = must_alloc(1, sizeof(*row));
        struct statement s = { r, row, ret, .is_whole = true, .is_exact = true };
        const char *first = strsep(&lines, "\n"), *verb = first + strlen("### ");
        size_t begin = ret->n;

        find_columns(r, lost_rows_table_of(first));
        if (!read_row(lines, row))
                return false;
        /* MariaDB 11 may not log generated columns, which no statement names anyway. */
        while (row->n_columns < r->n_columns && is_true(r->columns[row->n_columns], IS_GENERATED))
                row->n_columns++;
        /* With other numbers, the table has hidden columns, or the log leaves more out. */
        if (row->n_columns != r->n_columns || r->n_columns == 0)
                return false;
        buffer_put_text(ret, verb);
        if (verb[0] != 'D' && put_assignments(&s, " SET ", row->after) == 0)
                s.is_whole = false;
        if (verb[0] == 'I') {
                buffer_put_text(ret, ";");
        } else {
                put_condition(&s);
                (void)put_assignments(&s, " -- was: ", row->before); /* may be none */
        }
        buffer_put_text(ret, "\n");
        if (!s.is_whole)
                ret->n = begin;
        return s.is_whole && s.is_exact;
}
