/* The syntax of keepalived.conf(5): a statement is the words of a line, and may have a block in braces. */
#include <ctype.h>
#include <glob.h>
#include <limits.h>
#include <string.h>

#include "daemon/failoverctl/patroni/formats.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/json.h"

enum { DEPTH_MAX = 16, FILES_MAX = 256, LINE_MAX_SIZE = 4096 };

struct reading {
        struct document *d;
        const char *host;
        json_t *definitions; /* the values of $NAME */
        json_t *open
                [DEPTH_MAX]; /* the blocks around this place; an included file goes on in them */
        unsigned depth, n_files;
        const char *file;
        size_t line;
};

static int read_source(struct reading *r, const struct source *s);

static int fail(struct reading *r, const char *why)
{
        return document_fail(r->d, r->file, r->line, "%s", why);
}

static size_t length_of_name(const char *text)
{
        size_t n = 0;

        while (isalpha((unsigned char)text[n]) || text[n] == '_' ||
               (n > 0 && isdigit((unsigned char)text[n])))
                n++;
        return n;
}

/* Replaces $NAME and ${NAME}. One without a definition stays, because it may be the shell's. */
static int expand(struct reading *r, const char *text, struct buffer *ret)
{
        while (*text && ret->n < LINE_MAX_SIZE) {
                bool has_braces = text[0] == '$' && text[1] == '{';
                const char *name = text + 1 + has_braces;
                size_t n = text[0] == '$' ? length_of_name(name) : 0;
                const json_t *value = n > 0 ? value_of_key(r->definitions, name, n) : NULL;

                if (value && (!has_braces || name[n] == '}')) {
                        buffer_put_text(ret, json_string_value(value));
                        text = name + n + has_braces;
                } else {
                        buffer_put(ret, text++, 1);
                }
        }
        buffer_put_u8(ret, '\0');
        return *text ? fail(r, "the line is too long") : 0;
}

static int define(struct reading *r, const char *name, size_t n)
{
        _cleanup_(freep) char *key = must_copy(name, n);
        _cleanup_(buffer_done) struct buffer value = { 0 };
        const char *text = strchr(name, '=') + 1;

        TRY(expand(r, text + strspn(text, " \t"), &value));
        if (value.n > 1 && value.bytes[value.n - 2] == '\\')
                return fail(r, "definitions of several lines are not supported; write them out");
        json_object_set_new(r->definitions, key, json_string((const char *)value.bytes));
        return 0;
}

static int include(struct reading *r, const char *pattern)
{
        _cleanup_(globfree) glob_t found = { 0 };
        const char *slash = strrchr(r->file, '/');
        char path[PATH_MAX];

        if (!slash)
                return fail(r, "cannot include files here");
        words_print(path, sizeof(path), "%.*s%s",
                    pattern[0] == '/' ? 0 : (int)(slash + 1 - r->file), r->file, pattern);
        if (glob(path, GLOB_BRACE, NULL, &found) != 0)
                return 0; /* keepalived goes on, too */
        for (size_t i = 0; i < found.gl_pathc; i++) {
                _cleanup_(freep) char *text = NULL;

                if (++r->n_files > FILES_MAX)
                        return fail(r, "too many files are included; does one include itself?");
                if (file_read_plain(found.gl_pathv[i], &text) < 0)
                        return document_fail(r->d, r->file, r->line, "cannot read %s",
                                             found.gl_pathv[i]);
                TRY(read_source(r, &(struct source){ found.gl_pathv[i], text }));
        }
        return 0;
}

/* The brace may stand in a line of its own. */
static int open_block(struct reading *r)
{
        json_t *around = r->open[r->depth];
        json_t *statement = json_array_get(around, json_array_size(around) - 1);

        if (!statement || has_value(statement, "block"))
                return fail(r, "a block needs a keyword before its {");
        if (r->depth + 1 == DEPTH_MAX)
                return fail(r, "blocks are nested too deeply");
        r->open[++r->depth] = json_array();
        json_object_set_new(statement, "block", r->open[r->depth]);
        return 0;
}

/* @words is NULL before the first word of a statement. */
static int put_word(struct reading *r, json_t **words, const char *word, size_t n)
{
        if (!*words) {
                *words = json_array();
                json_array_append_new(r->open[r->depth],
                                      json_pack("{s:o, s:o*}", "words", *words, "place",
                                                json_sprintf("%s:%zu", r->file, r->line)));
        }
        return json_array_append_new(*words, json_stringn(word, n)) < 0
                       ? fail(r, "this is not valid UTF-8")
                       : 0;
}

static int read_words(struct reading *r, const char *text)
{
        json_t *words = NULL;

        for (text += strspn(text, " \t"); *text && !strchr("#!", *text);
             text += strspn(text, " \t")) {
                size_t n = 1;

                if (*text == '"') {
                        for (; text[n] != '"'; n += text[n] == '\\' && text[n + 1] ? 2 : 1)
                                if (!text[n])
                                        return fail(r, "a quote is not closed");
                        TRY(put_word(r, &words, text + 1, n++ - 1));
                } else if (*text == '{') {
                        words = NULL;
                        TRY(open_block(r));
                } else if (*text == '}') {
                        words = NULL;
                        if (r->depth-- == 0)
                                return fail(r, "this } closes no block");
                } else {
                        n = strcspn(text, " \t{}\"#!");
                        TRY(put_word(r, &words, text, n));
                }
                text += n;
        }
        return 0;
}

static int read_line(struct reading *r, const char *line)
{
        _cleanup_(buffer_done) struct buffer expanded = { 0 };
        char pattern[LINE_MAX_SIZE];
        size_t n;

        line += strspn(line, " \t");
        if (line[0] == '@') {
                bool is_negated = line[1] == '^';
                const char *host = line + 1 + is_negated;

                n = strcspn(host, " \t");
                if ((strlen(r->host) == n && strncmp(host, r->host, n) == 0) == is_negated)
                        return 0;
                line = host + n + strspn(host + n, " \t");
        }
        n = line[0] == '$' ? length_of_name(line + 1) : 0;
        if (n > 0 && line[1 + n + strspn(line + 1 + n, " \t")] == '=')
                return define(r, line + 1, n);
        if (line[0] == '~')
                return fail(r, "~SEQ and ~LST are not supported; write the lines out");
        TRY(expand(r, line, &expanded));
        line = (const char *)expanded.bytes;
        if (strncmp(line, "include", strlen("include")) == 0 &&
            sscanf(line, "%*s%*[ \t\"]%4000[^ \t\"]", pattern) == 1)
                return include(r, pattern);
        return read_words(r, line);
}

static int read_source(struct reading *r, const struct source *s)
{
        _cleanup_(freep) char *copy = must_copy(s->text, strlen(s->text));
        const char *includer = r->file;
        size_t includer_line = r->line;

        r->file = s->name;
        r->line = 1;
        for (char *rest = copy, *line; (line = strsep(&rest, "\n")); r->line++) {
                line[strcspn(line, "\r")] = '\0';
                TRY(read_line(r, line));
        }
        r->file = includer;
        r->line = includer_line;
        return 0;
}

int keepalived_read(struct document *d, const struct source *s, const char *host)
{
        json_auto_t *definitions = json_pack("{s:s}", "_INSTANCE", host);
        struct reading r = { .d = d, .host = host, .definitions = definitions };
        const json_t *around, *unclosed;

        r.open[0] = d->tree = json_array();
        TRY(read_source(&r, s));
        if (r.depth == 0)
                return 0;
        around = r.open[r.depth - 1];
        unclosed = json_array_get(around, json_array_size(around) - 1);
        return document_fail(d, text_at(unclosed, "place"), 0, "the block of %s is not closed",
                             text_at(unclosed, "words.0"));
}
