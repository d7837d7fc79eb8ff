/* Finds statements in a file that libconfuse has accepted, and changes them in place. */
#include "conf/text.h"

#include <stdlib.h>
#include <string.h>

#include "election/base/charset.h"
#include "election/base/memory.h"
#include "election/base/words.h"

#define INDENTATION "        "

struct scan {
        struct conf_text *text;
        const char *s; /* ends with a NUL */
        size_t at;
        size_t block; /* that is open */
};

void conf_block_name(const char *outer, const struct conf_section *section, const char *title,
                     char ret[static CONF_NAME_SIZE])
{
        bool has_outer = outer[0] && strcmp(outer, "cluster") != 0;
        bool has_title = section->is_titled && section->size > 0;

        words_print(ret, CONF_NAME_SIZE, "%s%s%s%s%s", has_outer ? outer : "", has_outer ? "." : "",
                    section->name, has_title ? "." : "", has_title ? title : "");
}

/* --- Scanning */

static void skip_blanks(struct scan *c)
{
        for (;;) {
                const char *s = c->s + (c->at += strspn(c->s + c->at, " \t\r\n;,")), *end;

                if (*s == '#' || strncmp(s, "//", 2) == 0)
                        c->at += strcspn(s, "\n");
                else if (strncmp(s, "/*", 2) == 0 && (end = strstr(s + 2, "*/")))
                        c->at += (size_t)(end + 2 - s);
                else
                        return;
        }
}

static size_t string_length(const char *s)
{
        size_t n = 1;

        while (s[n] && s[n] != s[0])
                n += s[n] == '\\' && s[n + 1] ? 2 : 1;
        return n + (s[n] != '\0');
}

/* Takes at least one byte, unless the text is over. Brackets of an IPv6 address belong to the word. */
static size_t word_length(const char *s)
{
        size_t n = 0;
        int depth = 0;

        for (; !strchr(" \t\r\n;,={}#+\"'", s[n]) && strncmp(s + n, "/*", 2) != 0; n++) {
                depth += (s[n] == '[') - (s[n] == ']');
                if (depth < 0)
                        break;
        }
        return n > 0 || !*s ? n : 1;
}

/* The next word or string, without its quotes; to be freed. */
static char *take_token(struct scan *c)
{
        const char *s = c->s + c->at;
        bool is_string = *s == '"' || *s == '\'';
        size_t n = is_string ? string_length(s) : word_length(s);

        c->at += n;
        return is_string && n >= 2 ? must_copy(s + 1, n - 2) : must_copy(s, n);
}

static void extend_value(struct statement *s, const char *separator, const char *more)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };

        buffer_put_text(&b, s->value);
        buffer_put_text(&b, s->value[0] ? separator : "");
        buffer_put_text(&b, more);
        buffer_put_u8(&b, '\0');
        free(s->value);
        s->value = must_copy(b.bytes, b.n - 1);
}

static struct statement *add_statement(struct scan *c, size_t begin)
{
        struct conf_text *t = c->text;

        MUST_GROW(t->list, t->n, t->n_max);
        t->list[t->n] = (struct statement){ .parent = c->block, .begin = begin };
        return &t->list[t->n++];
}

static void scan_value(struct scan *c, struct statement *s)
{
        char first = c->s[c->at];

        if (first != '{' && (first != '[' || s->option->type->list_max == 0)) {
                s->value = take_token(c);
                return;
        }
        s->value = must_copy("", 0);
        c->at++;
        for (skip_blanks(c); !strchr("}]", c->s[c->at]); skip_blanks(c)) {
                _cleanup_(freep) char *element = take_token(c);

                extend_value(s, ",", element);
        }
        c->at += c->s[c->at] != '\0';
}

static void scan_option(struct scan *c, const struct conf_option *option, size_t begin)
{
        struct statement *s = add_statement(c, begin);
        char name[CONF_NAME_SIZE];

        words_print(name, sizeof(name), "%s.%s", c->text->list[c->block].name, option->key);
        memcpy(s->name, name, sizeof(name));
        s->option = option;
        c->at += strspn(c->s + c->at, "+=");
        skip_blanks(c);
        s->inside = c->at;
        scan_value(c, s);
        s->end = c->at;
}

static void scan_block(struct scan *c, const struct conf_section *section, size_t begin)
{
        _cleanup_(freep) char *title = section->is_titled ? take_token(c) : NULL;
        struct statement *s = add_statement(c, begin);

        conf_block_name(c->block == SIZE_MAX ? "" : c->text->list[c->block].name, section, title,
                        s->name);
        s->section = section;
        skip_blanks(c);
        c->at += c->s[c->at] == '{';
        s->inside = s->end = c->at;
        c->block = c->text->n - 1;
}

static void scan_statement(struct scan *c)
{
        struct conf_text *t = c->text;
        size_t begin = c->at;
        _cleanup_(freep) char *word = take_token(c);
        size_t end = c->at;
        const struct conf_section *section = conf_section_find(word);
        const struct conf_option *option =
                c->block == SIZE_MAX ? NULL
                                     : conf_option_find(t->list[c->block].section->name, word);

        skip_blanks(c);
        if (option && (c->s[c->at] == '=' || c->s[c->at] == '+')) {
                scan_option(c, option, begin);
        } else if (section) {
                scan_block(c, section, begin);
        } else if (t->n > 0 && t->list[t->n - 1].option) { /* as in "16 MB" and "ANY 2" */
                extend_value(&t->list[t->n - 1], " ", word);
                t->list[t->n - 1].end = end;
        }
}

static void forget_statements(struct conf_text *t)
{
        while (t->n > 0)
                free(t->list[--t->n].value);
}

void conf_text_scan(struct conf_text *t)
{
        struct scan c = { .text = t, .block = SIZE_MAX };

        forget_statements(t);
        buffer_put_u8(&t->bytes, '\0');
        t->bytes.n--;
        c.s = (const char *)t->bytes.bytes;
        if (strncmp(c.s, CHARSET_BOM, strlen(CHARSET_BOM)) == 0)
                c.at = strlen(CHARSET_BOM);
        for (skip_blanks(&c); c.s[c.at]; skip_blanks(&c)) {
                if (c.s[c.at] != '}' || c.block == SIZE_MAX) {
                        scan_statement(&c);
                        continue;
                }
                t->list[c.block].end = ++c.at;
                c.block = t->list[c.block].parent;
        }
}

void conf_text_done(struct conf_text *t)
{
        forget_statements(t);
        free(t->list);
        buffer_done(&t->bytes);
}

const struct statement *conf_text_find(const struct conf_text *t, const char *name)
{
        for (size_t i = 0; i < t->n; i++)
                if (strcmp(t->list[i].name, name) == 0)
                        return &t->list[i];
        return NULL;
}

/* --- Changing */

static void splice(struct conf_text *t, size_t begin, size_t end, const char *text)
{
        struct buffer b = { 0 };

        buffer_put(&b, t->bytes.bytes, begin);
        buffer_put_text(&b, text);
        buffer_put(&b, t->bytes.bytes + end, t->bytes.n - end);
        buffer_done(&t->bytes);
        t->bytes = b;
        conf_text_scan(t);
}

static size_t line_begin(const char *s, size_t at)
{
        while (at > 0 && s[at - 1] != '\n')
                at--;
        return at;
}

static size_t skip_spaces(const char *s, size_t at)
{
        return at + strspn(s + at, " \t;");
}

static const struct statement *last_inside(const struct conf_text *t, const struct statement *block,
                                           bool is_block)
{
        const struct statement *last = NULL;

        for (const struct statement *s = t->list; s < t->list + t->n; s++)
                if (s->parent == (size_t)(block - t->list) && !s->option == is_block)
                        last = s;
        return last;
}

void conf_text_add(struct conf_text *t, const struct statement *block, const char *line,
                   bool is_block)
{
        const struct statement *last = last_inside(t, block, is_block);
        const struct statement *model = last ? last : last_inside(t, block, !is_block);
        const char *s = (const char *)t->bytes.bytes;
        size_t at = last ? last->end : block->inside, next = skip_spaces(s, at);
        size_t margin = line_begin(s, model ? model->begin : block->begin);
        _cleanup_(buffer_done) struct buffer b = { 0 };

        if (strchr("\r\n#", s[next]) || strncmp(s + next, "//", 2) == 0) {
                at = next + strcspn(s + next, "\r\n");
                buffer_put_text(&b, s[at] == '\r' ? "\r\n" : "\n");
                buffer_put(&b, s + margin, strspn(s + margin, " \t"));
                buffer_put_text(&b, model ? "" : INDENTATION);
        } else {
                buffer_put_text(&b, last ? "  " : " ");
        }
        buffer_put_text(&b, line);
        buffer_put_text(&b, strchr(" \t\r\n;", s[at]) ? "" : " ");
        buffer_put_u8(&b, '\0');
        splice(t, at, at, (const char *)b.bytes);
}

void conf_text_replace_value(struct conf_text *t, const struct statement *s, const char *value)
{
        splice(t, s->inside, s->end, value);
}

void conf_text_remove(struct conf_text *t, const struct statement *statement)
{
        const char *s = (const char *)t->bytes.bytes;
        size_t begin = statement->begin, end = skip_spaces(s, statement->end);
        size_t line = line_begin(s, begin);
        bool ends_line = s[end] == '\r' || s[end] == '\n';

        if (ends_line && skip_spaces(s, line) == begin) {
                begin = line;
                end += s[end] == '\r' ? 2 : 1;
        } else if (ends_line) {
                while (s[begin - 1] == ' ' || s[begin - 1] == '\t')
                        begin--;
        }
        splice(t, begin, end, "");
}
