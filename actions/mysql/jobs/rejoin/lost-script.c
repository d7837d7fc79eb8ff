/*
 * The programs print each event as statements that end with DELIMITER, among comments. Rows are a BINLOG statement
 * in base64, followed by comments with their values. The script drops all that ties the transactions to the old
 * master, such as GTIDs, and has plain statements in place of BINLOG wherever those do exactly the same.
 */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"

#define DELIMITER "/*!*/;"

static const char head[] =
        "-- For mariadb or mysql in binary mode, as an administrator. Read it first: it overwrites what the master\n"
        "-- has in the same rows. BINLOG statements write the rows in the comments after them, and fire no triggers.\n";

struct alteration {
        long at; /* in the evidence */
        char *text;
};

struct script {
        FILE *from, *to;
        struct row_writer *rows;
        struct buffer item; /* a statement without its delimiter, or a comment with its line end */
        struct alteration *alterations;
        size_t n_alterations, n_alterations_max;
        bool has_formats,
                needs_formats; /* BINLOG statements that describe the log, for the others */
        struct buffer settings; /* all so far, which a logged statement depends on */
        struct buffer new_settings; /* since the last such statement */
        struct buffer events, comments; /* of the rows of one statement */
        char title[TEXT_SIZE]; /* of the transaction, until it is written */
        char time[NAME_SIZE]; /* of the last event */
        bool wants_begin, is_open;
        enum { SESSION_UNKNOWN, SESSION_OF_ROWS, SESSION_OF_STATEMENTS } session;
        bool hides_bytes; /* the events are compressed */
};

static bool begins(const char *text, const char *words)
{
        return strncasecmp(text, words, strlen(words)) == 0;
}

/* As a string. */
static char *text_of(struct buffer *b)
{
        buffer_put_u8(b, '\0');
        b->n--;
        return (char *)b->bytes;
}

/* --- Reading */

static bool ends_with(const struct buffer *b, const char *end)
{
        return b->n >= strlen(end) && memcmp(b->bytes + b->n - strlen(end), end, strlen(end)) == 0;
}

/* What the programs print before the first event and after the last has a plain semicolon. */
static bool is_frame(const char *line)
{
        return line[0] == '\n' || begins(line, "DELIMITER ") ||
               begins(line, "/*!50530 SET @@SESSION.PSEUDO") ||
               begins(line, "/*!40019 SET @@session.max_") ||
               begins(line, "/*!50003 SET @OLD_COMPLETION") ||
               begins(line, "/*!50003 SET COMPLETION_TYPE") ||
               begins(line, "/*!50616 SET @@SESSION.GTID") ||
               strstr(line, WORDS_OF(mysqlbinlog, " /* added by mysqlbinlog */"));
}

/* Returns false at the end. */
static bool read_item(struct script *s, bool *ret_is_comment)
{
        _cleanup_(freep) char *line = NULL;
        size_t size = 0;
        ssize_t n;

        buffer_clear(&s->item);
        while ((n = getline(&line, &size, s->from)) > 0) {
                if (s->item.n == 0 && is_frame(line))
                        continue;
                buffer_put(&s->item, line, (size_t)n);
                *ret_is_comment = s->item.bytes[0] == '#';
                if (*ret_is_comment)
                        break;
                if (ends_with(&s->item, DELIMITER "\n")) {
                        s->item.n -= strlen(DELIMITER "\n");
                        break;
                }
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): _cleanup_ frees the line */
        return n > 0;
}

/* The server knows a table only as it is in the end. */
static void find_alterations(struct script *s)
{
        static const char *const verbs[] = { "ALTER", "DROP", "RENAME", "REPLACE" };
        bool is_comment;

        (void)fseek(s->from, 0, SEEK_SET); /* it is a plain file */
        while (read_item(s, &is_comment)) {
                const char *text = text_of(&s->item);
                bool alters = false;

                for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]) && !is_comment; i++)
                        alters = alters || strcasestr(text, verbs[i]);
                if (!alters || begins(text, "BINLOG '") || !strcasestr(text, "TABLE"))
                        continue;
                MUST_GROW(s->alterations, s->n_alterations, s->n_alterations_max);
                s->alterations[s->n_alterations++] =
                        (struct alteration){ ftell(s->from), must_copy(text, s->item.n) };
        }
        (void)fseek(s->from, 0, SEEK_SET); /* likewise */
}

static bool is_in_name(char c)
{
        return isalnum((unsigned char)c) || c == '_';
}

static bool has_word(const char *text, const char *word)
{
        for (const char *at = text; *at && (at = strcasestr(at, word)); at++)
                if ((at == text || !is_in_name(at[-1])) && !is_in_name(at[strlen(word)]))
                        return true;
        return false;
}

/* @table is `database`.`name` and a line end. A statement that has the name anywhere counts. */
static bool is_altered_later(const struct script *s, const char *table)
{
        const char *name = strstr(table, "`.`");
        char word[TEXT_SIZE];

        if (!name)
                return true;
        name += strlen("`.`");
        (void)snprintf(word, sizeof(word), "%.*s", (int)strcspn(name, "\n") - 1, name);
        for (size_t i = s->n_alterations; i > 0 && s->alterations[i - 1].at >= ftell(s->from); i--)
                if (has_word(s->alterations[i - 1].text, word))
                        return true;
        return false;
}

/* --- Writing */

static void put_buffer(struct script *s, struct buffer *b)
{
        (void)fwrite(text_of(b), 1, b->n, s->to); /* the caller asks ferror() */
}

/* Before each statement. A transaction without any is left out. */
static void begin(struct script *s)
{
        if (s->title[0])
                fprintf(s->to, "\n-- Transaction %s\n", s->title);
        if (s->wants_begin)
                fputs("BEGIN;\n", s->to);
        s->is_open = s->is_open || s->wants_begin;
        s->title[0] = '\0';
        s->wants_begin = false;
}

static void end(struct script *s, const char *statement)
{
        if (s->is_open)
                fprintf(s->to, "%s;\n", statement);
        s->is_open = s->wants_begin = false;
}

static void put_comments(struct script *s, const char *lines)
{
        for (const char *line = lines; *line; line += strcspn(line, "\n") + 1)
                fprintf(s->to, "-- %.*s\n", (int)strcspn(line, "\n"), line);
}

/* Where the next row begins after the one at @row. */
static const char *end_of_row(const char *row)
{
        do
                row += strcspn(row, "\n") + 1;
        while (*row && !lost_rows_table_of(row));
        return row;
}

/* Appends a statement for each row, or else its comments. Returns whether the statements can replace the events. */
static bool translate_rows(struct script *s, struct buffer *ret)
{
        const char *first = text_of(&s->comments), *first_table = lost_rows_table_of(first);
        bool can_replace = first_table != NULL;

        for (const char *row = first, *next; *row; row = next) {
                const char *table = lost_rows_table_of(row);
                _cleanup_(freep) char *lines = NULL;
                size_t n = ret->n;

                next = end_of_row(row);
                lines = must_copy(row, (size_t)(next - row));
                if (!table || is_altered_later(s, table) || !row_writer_put(s->rows, lines, ret))
                        can_replace = false;
                if (ret->n == n)
                        buffer_put(ret, row, (size_t)(next - row));
                /* A second table is the work of a trigger, which a plain statement would fire again. */
                can_replace = can_replace &&
                              strncmp(table, first_table, strcspn(table, "\n") + 1) == 0;
        }
        return can_replace;
}

/*
 * MariaDB's comments have "\x0a" both for a line break and for those four characters. So the events themselves are searched
 * for the characters.
 */
static bool may_be_misread(struct script *s)
{
        static const char digits[] =
                "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        const char *events = text_of(&s->events);
        unsigned bits = 0, n_bits = 0;

        if (s->rows->is_mysql || !strstr(text_of(&s->comments), "\\x"))
                return false;
        if (s->hides_bytes || !begins(events, "BINLOG '"))
                return true;
        for (const char *c = strchr(events, '\''); *c; c++) {
                const char *digit = strchr(digits, *c);

                if (*c == '=') { /* the end of an event */
                        bits >>= n_bits;
                        n_bits = 0;
                }
                if (!digit)
                        continue;
                bits = bits << 6 | (unsigned)(digit - digits);
                n_bits = (n_bits + 6) % 8;
                if (n_bits != 6 && (bits >> n_bits & 0xffff) == ('\\' << 8 | 'x'))
                        return true;
        }
        return false;
}

static void put_rows(struct script *s)
{
        _cleanup_(buffer_done) struct buffer statements = { 0 };

        if (translate_rows(s, &statements) && !may_be_misread(s)) {
                if (s->session != SESSION_OF_ROWS)
                        fputs(ROW_WRITER_SESSION, s->to);
                s->session = SESSION_OF_ROWS;
                begin(s);
                put_buffer(s, &statements);
                return;
        }
        s->needs_formats = true;
        begin(s);
        put_buffer(s, &s->events);
        put_comments(s, text_of(&statements));
        s->session = SESSION_UNKNOWN; /* the events set the time */
}

static void end_rows(struct script *s)
{
        const char *table = lost_rows_table_of(text_of(&s->comments));

        if (s->events.n > 0 && !(table && begins(table, "`failoverd`.")))
                put_rows(s);
        buffer_clear(&s->events);
        buffer_clear(&s->comments);
}

/* As the client had sent it, in its session. */
static void put_statement(struct script *s)
{
        const char *text = text_of(&s->item);
        bool needs_delimiter = memchr(text, ';', s->item.n) != NULL;

        begin(s);
        if (!begins(text, "SAVEPOINT ") && !begins(text, "ROLLBACK TO ")) {
                put_buffer(s,
                           s->session == SESSION_OF_STATEMENTS ? &s->new_settings : &s->settings);
                buffer_clear(&s->new_settings);
                s->session = SESSION_OF_STATEMENTS;
        }
        fputs(needs_delimiter ? "DELIMITER " DELIMITER "\n" : "", s->to);
        put_buffer(s, &s->item);
        fputs(needs_delimiter ? DELIMITER "\nDELIMITER ;\n" : ";\n", s->to);
}

/* --- Items */

/* The programs print a setting only when it changes. A new one replaces the line that begins like it. */
static void note_setting(struct buffer *settings, const char *text)
{
        size_t n_key = strcspn(text, begins(text, "use ") ? " " : "=");
        struct buffer kept = { 0 };

        for (const char *line = text_of(settings); *line; line += strcspn(line, "\n") + 1)
                if (strncmp(line, text, n_key) != 0)
                        buffer_put(&kept, line, strcspn(line, "\n") + 1);
        buffer_put_text(&kept, text);
        buffer_put_text(&kept, ";\n");
        buffer_done(settings);
        *settings = kept;
}

static void take_setting(struct script *s, const char *text)
{
        note_setting(&s->settings, text);
        note_setting(&s->new_settings, text);
}

static void begin_transaction(struct script *s, const char *gtid)
{
        end(s, "ROLLBACK"); /* a crash has cut it off */
        words_print(s->title, sizeof(s->title), "%.*s, logged %s", (int)strcspn(gtid, " '\n"), gtid,
                    s->time);
}

static void take_comment(struct script *s, const char *line)
{
        const char *gtid = strstr(line, WORDS_OF(mysqlbinlog, "\tGTID "));

        if (begins(line, "### ")) {
                buffer_put_text(&s->comments, line);
                return;
        }
        if (s->comments.n > 0)
                end_rows(s);
        if (strspn(line + 1, "0123456789") != strlen("240501"))
                return;
        words_print(s->time, sizeof(s->time), "20%.2s-%.2s-%.11s", line + 1, line + 3, line + 5);
        s->hides_bytes = s->hides_bytes || strstr(line, "_compressed_rows");
        if (gtid)
                begin_transaction(s, gtid + strlen("\tGTID "));
}

/* The name of the session's variable that @text sets, or NULL. The programs put some in a comment with a version. */
static const char *find_variable(const char *text)
{
        if (begins(text, "/*"))
                text += strspn(text, "/*M!0123456789 ");
        return begins(text, "SET @@session.") ? text + strlen("SET @@session.") : NULL;
}

static bool is_of_replication(const char *variable)
{
        static const char *const names[] = { "gtid_",   "server_id", "skip_",
                                             "pseudo_", "original_", "immediate_" };

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
                if (begins(variable, names[i]))
                        return true;
        return false;
}

/* The first event of a file describes its format. It has the type 15 in its fifth byte. */
static bool is_format(const char *text)
{
        const char *code = text + strlen("BINLOG '\n");

        return begins(text, "BINLOG '\n") && strlen(code) > 7 && strchr("AQgw", code[5]) &&
               strchr("89+/", code[6]);
}

static void take_events(struct script *s, const char *text)
{
        if (!is_format(text)) {
                buffer_put_text(&s->events, text);
                buffer_put_text(&s->events, ";\n");
        } else if (s->has_formats) {
                end(s, "ROLLBACK"); /* a crash has cut it off */
                /* After that statement, MySQL expects the GTIDs that are left out here. */
                fprintf(s->to, "%s;\n/*!80000 SET gtid_next = AUTOMATIC */;\n", text);
        }
}

static bool is_word(const char *text, const char *word)
{
        return begins(text, word) && text[strlen(word) + strspn(text + strlen(word), "\n")] == '\0';
}

static void take_statement(struct script *s, const char *text)
{
        const char *variable = find_variable(text);
        bool is_events = begins(text, "BINLOG ") || begins(text, "SET @binlog_fragment_");

        if (!is_events || s->comments.n > 0)
                end_rows(s);
        if (is_events)
                take_events(s, text);
        else if (variable && begins(variable, "GTID_NEXT= '"))
                begin_transaction(s, variable + strlen("GTID_NEXT= '"));
        else if ((variable && is_of_replication(variable)) ||
                 begins(text, WORDS_OF(mysqlbinlog, "/*!50718 SET TRANSACTION ")) ||
                 begins(text, "/*!\\C "))
                return; /* the last is for the client; the server's part follows as a setting */
        else if (variable || begins(text, "SET TIMESTAMP=") || begins(text, "use `"))
                take_setting(s, text);
        else if (is_word(text, "BEGIN") ||
                 is_word(text, WORDS_OF(mysqlbinlog, "START TRANSACTION")))
                s->wants_begin = true;
        else if (is_word(text, "COMMIT") || is_word(text, "ROLLBACK"))
                end(s, is_word(text, "COMMIT") ? "COMMIT" : "ROLLBACK");
        else
                put_statement(s);
}

/* Returns whether the script needs the formats. */
static bool write_script(struct script s)
{
        bool is_comment;

        find_alterations(&s);
        fputs(head, s.to);
        while (read_item(&s, &is_comment)) {
                if (is_comment)
                        take_comment(&s, text_of(&s.item));
                else
                        take_statement(&s, text_of(&s.item));
        }
        end_rows(&s);
        end(&s, "ROLLBACK");
        for (size_t i = 0; i < s.n_alterations; i++)
                free(s.alterations[i].text);
        free(s.alterations);
        buffer_done(&s.item);
        buffer_done(&s.settings);
        buffer_done(&s.new_settings);
        buffer_done(&s.events);
        buffer_done(&s.comments);
        return s.needs_formats;
}

/* Most scripts need no base64 at all. The others are written once more. */
int lost_script_write(FILE *evidence, struct row_writer *rows, FILE *to)
{
        struct script s = { .from = evidence, .to = to, .rows = rows };

        s.has_formats = write_script(s);
        if (s.has_formats && (fseek(to, 0, SEEK_SET) < 0 || ftruncate(fileno(to), 0) < 0))
                return -errno;
        if (s.has_formats)
                (void)write_script(s); /* it has them now */
        return feof(evidence) && !ferror(evidence) ? 0 : -EIO;
}
