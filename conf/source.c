/* Reading a file and preparing its text. */
#include "conf/internal.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conf/options.h"
#include "election/base/charset.h"
#include "system/io.h"

enum { DEPTH_MAX = 4 }; /* a list in a block in a block, and one too many */

struct brace {
        unsigned line;
        const char *word; /* the last one before it, or NULL */
        bool is_list;
        bool is_square; /* a list in [ ], as most other languages have it */
};

struct scanner {
        const char *path;
        const char *at;
        const char *end;
        unsigned line;
        char before; /* the last character that is neither space nor comment */
        const char *word; /* where the last word outside of quotes begins */
        unsigned invalid; /* the first line with a character that is no UTF-8, or 0 */
        struct brace open[DEPTH_MAX];
        unsigned depth;
        unsigned warned; /* the last line with a warning about a backslash */
        struct buffer *text;
        struct conf *conf; /* for warnings */
        struct conf_complaint *complaint;
};

static struct character look(const struct scanner *s)
{
        return character_read(s->at, (size_t)(s->end - s->at));
}

static void keep(struct scanner *s)
{
        struct character c = look(s);

        if (c.code == '\n')
                s->line++;
        if (c.is_invalid && s->invalid == 0)
                s->invalid = s->line;
        buffer_put(s->text, s->at, c.n);
        s->at += c.n;
}

static bool sees(const struct scanner *s, const char *word)
{
        size_t n = strlen(word);

        return (size_t)(s->end - s->at) >= n && memcmp(s->at, word, n) == 0;
}

static void skip_line(struct scanner *s)
{
        while (s->at < s->end && *s->at != '\n')
                s->at++;
}

/* Newlines stay, so that libconfuse counts as we do. */
static int skip_comment(struct scanner *s)
{
        unsigned begin = s->line;

        for (s->at += 2; s->at < s->end; s->at++) {
                if (sees(s, "*/")) {
                        s->at += 2;
                        buffer_put_u8(s->text, ' ');
                        return 0;
                }
                if (*s->at == '\n') {
                        s->line++;
                        buffer_put_u8(s->text, '\n');
                }
        }
        return complain(s->complaint, s->path, begin, "the comment is not closed; write */");
}

static int refuse_environment(struct scanner *s)
{
        return complain(s->complaint, s->path, s->line,
                        "environment variables (\"${\") are not supported; write the value "
                        "itself, or \"\\${\" for these characters");
}

static bool is_word(const char *word, const char *name)
{
        return word && strncmp(word, name, strlen(name)) == 0 && strchr(" \t\n={", word[strlen(name)]);
}

/* Whether /bin/sh gets the value that is being read. */
static bool is_for_shell(const struct scanner *s)
{
        const char *block = s->depth > 0 ? s->open[s->depth - 1].word : NULL;

        if (is_word(s->word, "command"))
                return !is_word(block, "agent") && !is_word(block, "elastic_ip");
        return is_word(s->word, "plugin") || is_word(s->word, "script");
}

/* Whether the escape at hand is a quotation mark, or the number of a printable character: \x41 or \101. */
static bool stands_for_character(const struct scanner *s)
{
        bool is_hex = s->at[1] == 'x';
        char digits[4] = "";

        (void)strncat(digits, s->at + 1 + is_hex, is_hex ? 2 : 3);
        return strchr("'`", s->at[1]) ||
               (isxdigit((unsigned char)digits[0]) && strtoul(digits, NULL, is_hex ? 16 : 8) >= ' ');
}

/*
 * In double quotes libconfuse drops every backslash, also one that is no escape of ours. A command needs that one, for
 * a regular expression or for printf. Elsewhere, and where it stands for a character, files may rely on the loss.
 */
static void note_backslash(struct scanner *s)
{
        bool stays;

        if (strchr("\"\\$\n", s->at[1]))
                return;
        stays = is_for_shell(s) && !stands_for_character(s);
        if (stays)
                buffer_put_u8(s->text, '\\');
        if (s->warned != s->line)
                conf_warn(s->conf, s->path, s->line, "%s; write \\\\ for a backslash, or put the value in single quotes",
                          stays ? "a single backslash is passed to the shell, but earlier versions dropped it"
                                : "a single backslash is read as an escape, and is not part of the value");
        s->warned = s->line;
}

/* People expect single quotes to keep everything, as the shell's do. Only a pair at the end is unavoidable. */
static void note_pair_of_backslashes(struct scanner *s)
{
        if (!sees(s, "\\\\") || sees(s, "\\\\'") || !is_for_shell(s) || s->warned == s->line)
                return;
        conf_warn(s->conf, s->path, s->line,
                  "two backslashes in single quotes are read as one; write one, or four in double quotes to get two");
        s->warned = s->line;
}

/*
 * From one quote to the next of its kind.
 * Long strings end here: libconfuse lets them grow by 32 bytes at a time.
 */
static int copy_string(struct scanner *s)
{
        const char *from = s->at;
        char quote = *s->at;

        buffer_put_u8(s->text, (uint8_t)quote);
        for (s->at++; s->at < s->end && *s->at != '\n'; keep(s)) {
                if (*s->at == quote) {
                        s->at++;
                        buffer_put_u8(s->text, (uint8_t)quote);
                        return 0;
                }
                if (s->at - from > CONF_VALUE_MAX)
                        return complain(s->complaint, s->path, s->line,
                                        "the string has more than %d characters", CONF_VALUE_MAX);
                if (quote == '"' && sees(s, "${"))
                        return refuse_environment(s);
                if (*s->at != '\\' || s->at + 1 == s->end)
                        continue;
                if (quote == '"')
                        note_backslash(s);
                else
                        note_pair_of_backslashes(s);
                keep(s);
        }
        return complain(s->complaint, s->path, s->line, "the string is not closed; write %c",
                        quote);
}

/* "16 MB" without quotes: what follows a number, and begins neither an option nor a block, is its unit. */
static int copy_number(struct scanner *s)
{
        const char *unit, *behind;

        while (s->at < s->end && strchr("0123456789.", *s->at))
                keep(s);
        if (*s->at == ',' && isdigit((unsigned char)s->at[1]))
                return complain(s->complaint, s->path, s->line,
                                "a number cannot have a \",\"; write 1.5 for one and a half, and 1000000 for a "
                                "million");
        unit = s->at + strspn(s->at, " \t");
        for (behind = unit; behind < s->end && isalpha((unsigned char)*behind);)
                behind++;
        if (behind == unit)
                return 0;
        if (behind < s->end && !strchr(" \t\n#/}", *behind))
                return 0;
        while (behind < s->end && strchr(" \t", *behind))
                behind++;
        if (behind == s->end || strchr("\n#/}", *behind))
                s->at = unit;
        return 0;
}

/* "ANY 2" without quotes, as PostgreSQL has it, is one value. */
static bool copy_quorum(struct scanner *s)
{
        size_t n = strlen("ANY ");

        if (s->before != '=' || !(sees(s, "ANY ") || sees(s, "any ")) || !isdigit((unsigned char)s->at[n]))
                return false;
        buffer_put_u8(s->text, '"');
        for (n += strspn(s->at + n, "0123456789"); n > 0; n--)
                keep(s);
        buffer_put_u8(s->text, '"');
        return true;
}

static int open_brace(struct scanner *s)
{
        bool is_list = s->before == '=', is_square = *s->at == '[';
        char line[64];
        int n;

        if (s->depth == DEPTH_MAX)
                return complain(s->complaint, s->path, s->line,
                                "blocks are nested too deeply");
        s->open[s->depth++] = (struct brace){ s->line, s->word, is_list, is_square };
        buffer_put_u8(s->text, '{');
        s->at++;
        if (is_list)
                return 0;
        n = snprintf(line, sizeof(line), " %s = %u ", SOURCE_LINE, s->line);
        buffer_put(s->text, line, (size_t)n);
        return 0;
}

static int close_brace(struct scanner *s)
{
        if (s->depth == 0)
                return complain(s->complaint, s->path, s->line,
                                "\"}\" has no matching {; remove it, or open a block with {");
        s->depth--;
        if (s->open[s->depth].is_list && strchr("{[", s->before))
                return complain(s->complaint, s->path, s->line,
                                "the list is empty; write a value into it, or leave the option "
                                "out");
        buffer_put_u8(s->text, '}');
        s->at++;
        return 0;
}

/* What libconfuse would drop without a word, or take for a call of a function. */
static int refuse_character(struct scanner *s)
{
        return complain(s->complaint, s->path, s->line,
                        "unexpected \"%c\"; write a value that contains it in quotes", *s->at);
}

static bool word_begins(const struct scanner *s)
{
        return s->text->n == 0 || strchr(" \t\r\n={},\"'", s->text->bytes[s->text->n - 1]);
}

static bool comment_begins(const struct scanner *s)
{
        return *s->at == '#' || (sees(s, "//") && word_begins(s));
}

/* Where a value that is a list begins, and not an IPv6 address in its brackets. */
static bool square_list_begins(const struct scanner *s)
{
        char word[CONF_VALUE_MAX];
        struct address address;
        const char *end;
        size_t n = 0;

        if (*s->at != '[' || s->before != '=' || !s->word)
                return false;
        while (isalpha((unsigned char)s->word[n]) || s->word[n] == '_')
                n++;
        if (n >= sizeof(word))
                return false;
        memcpy(word, s->word, n);
        word[n] = '\0';
        if (!conf_option_is_list(word))
                return false;
        end = memchr(s->at, ']', (size_t)(s->end - s->at));
        n = end ? (size_t)(end - s->at - 1) : sizeof(word);
        if (n >= sizeof(word))
                return true;
        memcpy(word, s->at + 1, n);
        word[n] = '\0';
        return address_parse(word, &address) < 0 || address.family != AF_INET6;
}

static bool is_in_square(const struct scanner *s)
{
        return s->depth > 0 && s->open[s->depth - 1].is_square;
}

/* In a list in brackets: the whole address, whose own bracket ends nothing. */
static bool copy_bracketed(struct scanner *s)
{
        if (*s->at != '[' || !is_in_square(s))
                return false;
        while (s->at < s->end && !strchr("]\n", *s->at))
                keep(s);
        if (s->at < s->end && *s->at == ']')
                keep(s);
        return true;
}

/* The first character that is no blank from @c on; the text ends with a NUL. */
static const char *skip_blanks(const char *c, const char *blanks)
{
        return c + strspn(c, blanks);
}

/* Other languages end a line with ";". */
static bool is_line_end(const struct scanner *s)
{
        const char *behind = s->at + 1;

        return *s->at == ';' && strchr("\n#};", *skip_blanks(behind, " \t"));
}

/* A value may stand on the next line, but not if that is an option itself. */
static int check_value_is_there(const struct scanner *s)
{
        static const char letters[] = "abcdefghijklmnopqrstuvwxyz_";
        const char *next = skip_blanks(s->at + 1, " \t");

        if (!s->word || (*next != '\n' && *next != '#'))
                return 0;
        while (*next == '#' || *next == '\n')
                next = skip_blanks(next + strcspn(next, "\n"), " \t\n");
        next += strspn(next, letters);
        if (*skip_blanks(next, " \t") != '=')
                return 0;
        return complain(s->complaint, s->path, s->line, "%.*s: a value is missing after \"=\"",
                        (int)strspn(s->word, letters), s->word);
}

/* Characters that are no ASCII, outside of quotes. Word processors put some in the place of plain ones. */
static int scan_other(struct scanner *s)
{
        struct character c = look(s);

        if (character_is_invisible(c.code))
                return complain(s->complaint, s->path, s->line,
                                "the line has the invisible character U+%04X; type it again", (unsigned)c.code);
        if (c.code == 0xab || c.code == 0xbb || (c.code >= 0x2018 && c.code <= 0x201f))
                return complain(s->complaint, s->path, s->line,
                                "%.*s is a typographic quote; write a plain \" or '", (int)c.n, s->at);
        keep(s);
        s->before = 'x'; /* any letter */
        return 0;
}

static int scan_one(struct scanner *s)
{
        char c = *s->at;
        int r = 0;

        if ((unsigned char)c >= 0x80)
                return scan_other(s);
        if (comment_begins(s)) {
                skip_line(s);
                return 0;
        }
        if (sees(s, "/*"))
                return skip_comment(s);
        if (sees(s, "${"))
                return refuse_environment(s);
        if (is_line_end(s)) {
                s->at++;
                return 0;
        }
        if (c == '=')
                r = check_value_is_there(s);
        if (r < 0)
                return r;
        if (strchr("*()", c) || (c == '+' && !sees(s, "+=")) || (c == '@' && word_begins(s)))
                return refuse_character(s);

        if (word_begins(s) && isalpha((unsigned char)c))
                s->word = s->at;
        if (c == '"' || c == '\'')
                r = copy_string(s);
        else if (c == '{' || square_list_begins(s))
                r = open_brace(s);
        else if (c == '}' || (c == ']' && is_in_square(s)))
                r = close_brace(s);
        else if (isdigit((unsigned char)c) && s->before == '=')
                r = copy_number(s);
        else if (!copy_bracketed(s) && !copy_quorum(s))
                keep(s);
        if (!strchr(" \t\r\n", c))
                s->before = c;
        return r;
}

static int refuse_binary(struct scanner *s)
{
        unsigned line = 1;

        for (const char *c = s->at; c < s->end; c++) {
                if (*c == '\n')
                        line++;
                else if (*c == '\r')
                        return complain(s->complaint, s->path, line, "a carriage return stands alone; end lines with LF or CRLF");
                else if (((unsigned char)*c < ' ' && *c != '\t') || *c == 0x7f)
                        return complain(s->complaint, s->path, line,
                                        "the byte 0x%02x is not text; write the file in UTF-8",
                                        (unsigned char)*c);
        }
        return 0;
}

static int prepare(struct scanner *s)
{
        int r = refuse_binary(s);

        while (r == 0 && s->at < s->end)
                r = scan_one(s);
        if (s->invalid > 0)
                return complain(s->complaint, s->path, s->invalid, "this line is not UTF-8; save the file as UTF-8");
        if (r < 0)
                return r;
        if (s->depth > 0)
                return complain(s->complaint, s->path, s->open[s->depth - 1].line,
                                "the %s that is opened here is never closed; write %c",
                                s->open[s->depth - 1].is_list ? "list" : "block",
                                is_in_square(s) ? ']' : '}');
        return 0;
}

/* Not blocking, so that a pipe in the place of the file is refused instead of waited for. */
static int open_regular(const char *path, int *ret)
{
        _cleanup_(closep)
        int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        struct stat st;

        if (fd < 0 || fstat(fd, &st) < 0)
                return -errno;
        if (!S_ISREG(st.st_mode))
                return -EBADF;
        *ret = fd;
        fd = -1;
        return 0;
}

int source_read(const char *path, struct conf *conf, struct buffer *ret, struct conf_complaint *ret_complaint)
{
        struct scanner s = { .path = path, .line = 1, .text = ret, .conf = conf, .complaint = ret_complaint };
        _cleanup_(buffer_done)
        struct buffer bytes = { 0 };
        _cleanup_(buffer_done)
        struct buffer text = { 0 };
        _cleanup_(closep)
        int fd = -1;
        int r;

        r = open_regular(path, &fd);
        if (r == 0)
                r = read_all(fd, CONF_FILE_MAX, &bytes);
        if (r == -EFBIG)
                r = -E2BIG;
        if (r == -EBADF)
                (void)complain(ret_complaint, path, 0, "this is not a regular file");
        else if (r == -E2BIG)
                (void)complain(ret_complaint, path, 0, "the file has more than %d bytes",
                               CONF_FILE_MAX);
        else if (r < 0)
                (void)complain(ret_complaint, path, 0, "cannot read the file: %s", strerror(-r));
        if (r < 0)
                return r;
        if (!charset_put_file(&text, bytes.bytes, bytes.n))
                return complain(ret_complaint, path, 1, CHARSET_NOT_UTF8);
        buffer_put_u8(&text, '\0'); /* so that looking ahead ends */
        s.at = (const char *)text.bytes;
        s.end = s.at + text.n - 1;
        return prepare(&s);
}
