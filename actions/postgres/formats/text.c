/* Quoting, names and edits of text files for PostgreSQL. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/crc32c.h"
#include "election/base/memory.h"

/* Each character in @special gets @escape in front. */
static void put_escaped(struct buffer *b, const char *s, const char *special, char escape)
{
        for (; *s; s++) {
                if (strchr(special, *s))
                        buffer_put_u8(b, (uint8_t)(escape ? escape : *s));
                buffer_put_u8(b, (uint8_t)*s);
        }
}

static char *take(struct buffer *b)
{
        buffer_put_u8(b, '\0');
        return (char *)b->bytes;
}

const char *text_next_line(const char *line)
{
        line += strcspn(line, "\n");
        return line + (*line == '\n');
}

void text_conninfo_put(struct buffer *b, const char *keyword, const char *value)
{
        if (b->n > 0)
                buffer_put_text(b, " ");
        buffer_put_text(b, keyword);
        buffer_put_text(b, "='");
        put_escaped(b, value, "'\\", '\\');
        buffer_put_text(b, "'");
}

void text_setting_put(struct buffer *b, const char *name, const char *value)
{
        buffer_put_text(b, name);
        buffer_put_text(b, " = '");
        /* Each is doubled: the file reads backslash sequences and doubled quotes. */
        put_escaped(b, value, "'\\", '\0');
        buffer_put_text(b, "'\n");
}

char *text_sql_quote(const char *value)
{
        struct buffer b = { 0 };

        buffer_put_text(&b, strchr(value, '\\') ? "E'" : "'");
        put_escaped(&b, value, "'\\", '\0');
        buffer_put_text(&b, "'");
        return take(&b);
}

char *text_sql_identifier(const char *name)
{
        struct buffer b = { 0 };

        buffer_put_text(&b, "\"");
        put_escaped(&b, name, "\"", '\0');
        buffer_put_text(&b, "\"");
        return take(&b);
}

void text_slot_name(const char *member, char ret[static SLOT_NAME_SIZE])
{
        static const char prefix[] = "failoverd_";
        enum { SUFFIX_SIZE = 10 }; /* an underscore, eight digits, NUL */
        size_t n = sizeof(prefix) - 1;
        bool changed = false;

        memcpy(ret, prefix, n);
        for (const char *s = member; *s; s++) {
                bool plain = (*s >= 'a' && *s <= 'z') || (*s >= '0' && *s <= '9') || *s == '_';

                if (n >= SLOT_NAME_SIZE - SUFFIX_SIZE) {
                        changed = true;
                        break;
                }
                changed |= !plain;
                ret[n++] = (char)(plain ? *s : '_');
        }
        if (changed)
                snprintf(ret + n, SLOT_NAME_SIZE - n, "_%08" PRIx32,
                         crc32c(0, member, strlen(member)));
        else
                ret[n] = '\0';
}

/* Whether @line (of @n bytes) sets @name. */
static bool sets(const char *line, size_t n, const char *name)
{
        size_t n_name = strlen(name);

        while (n > 0 && isblank((unsigned char)*line)) {
                line++;
                n--;
        }
        if (n <= n_name || strncasecmp(line, name, n_name) != 0)
                return false;
        return !isalnum((unsigned char)line[n_name]) && line[n_name] != '_' && line[n_name] != '.';
}

static bool contains(const char *line, size_t n, const char *word)
{
        return memmem(line, n, word, strlen(word)) != NULL;
}

/* The lines of @text that match one of @names, or all others. */
static char *pick_lines(const char *text, bool (*matches)(const char *line, size_t n, const char *name),
                        const char *const *names, bool that_match)
{
        struct buffer b = { 0 };

        while (*text) {
                size_t n = strcspn(text, "\n");
                bool found = false;

                for (const char *const *name = names; *name; name++)
                        found |= matches(text, n, *name);
                n += text[n] == '\n';
                if (found == that_match)
                        buffer_put(&b, text, n);
                text += n;
        }
        return take(&b);
}

char *text_without_settings(const char *text, const char *const *names)
{
        return pick_lines(text, sets, names, false);
}

char *text_without_lines(const char *text, const char *const *words)
{
        return pick_lines(text, contains, words, false);
}

char *text_settings(const char *text, const char *const *names)
{
        return pick_lines(text, sets, names, true);
}

/* What stands in quotes behind @s, in which a doubled quote and what follows a backslash stand for themselves. */
static char *quoted_value(const char *s)
{
        struct buffer b = { 0 };

        for (; *s && *s != '\n'; s++) {
                if (*s == '\'' && s[1] != '\'')
                        break;
                if ((*s == '\'' || *s == '\\') && s[1])
                        s++;
                buffer_put_u8(&b, (uint8_t)*s);
        }
        return take(&b);
}

/* The value behind @s, the end of a name: 'quoted' or up to a blank or comment. */
static char *value_behind(const char *s)
{
        s += strspn(s, " \t");
        s += *s == '=';
        s += strspn(s, " \t");
        return *s == '\'' ? quoted_value(s + 1) : must_copy(s, strcspn(s, " \t\r\n#"));
}

char *text_setting_value(const char *text, const char *name)
{
        char *value = NULL;

        while (*text) {
                size_t n = strcspn(text, "\n");

                if (sets(text, n, name)) {
                        free(value);
                        value = value_behind(text + strspn(text, " \t") + strlen(name));
                }
                text += n + (text[n] == '\n');
        }
        return value;
}

/* The beginning of the line @line in @text, or NULL. */
static const char *find_line(const char *text, const char *line)
{
        size_t n = strlen(line);

        while (*text) {
                size_t n_text = strcspn(text, "\n");

                if (n_text == n && memcmp(text, line, n) == 0)
                        return text;
                text += n_text;
                text += *text == '\n';
        }
        return NULL;
}

char *text_block(const char *text, const char *begin, const char *end)
{
        const char *from = find_line(text, begin);
        const char *to = from ? find_line(from, end) : NULL;

        if (!to)
                return must_copy("", 0);
        from += strlen(begin) + 1;
        return must_copy(from, (size_t)(to - from));
}

char *text_with_block(const char *text, const char *begin, const char *end, const char *block)
{
        const char *from = find_line(text, begin);
        const char *to = from ? find_line(from, end) : NULL;
        struct buffer b = { 0 };

        if (from && to) {
                buffer_put(&b, text, (size_t)(from - text));
                to += strlen(end);
                text = *to == '\n' ? to + 1 : to;
        }
        buffer_put_text(&b, begin);
        buffer_put_text(&b, "\n");
        buffer_put_text(&b, block);
        buffer_put_text(&b, end);
        buffer_put_text(&b, "\n");
        buffer_put_text(&b, text);
        return take(&b);
}
