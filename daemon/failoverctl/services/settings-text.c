/* What "failoverctl settings" shows and reads. Only the server judges the lines themselves. */
#include "daemon/failoverctl/services/services.h"

#include <ctype.h>
#include <string.h>

#include "daemon/failoverctl/ctl.h"

#define BLANKS " \t\r"

enum { SECTIONS = SETTINGS_SECTIONS_MAX };

/* A member of version 1.2 names no sections, and serves only PostgreSQL. */
const struct settings_form *settings_text_form(const json_t *settings)
{
        static const struct settings_form postgres = { { "postgresql.conf", "pg_hba.conf" },
                                                       "[postgresql.conf] or [pg_hba.conf]",
                                                       false };
        static const struct settings_form mysql = { { "mysqld" }, "[mysqld]", true };
        const char *first = json_string_value(
                json_array_get(json_object_get(settings, "sections"), 0));

        return first && strcmp(first, mysql.sections[0]) == 0 ? &mysql : &postgres;
}

static const char *next_line(const char *line)
{
        line += strcspn(line, "\n");
        return line + (*line == '\n');
}

static char *take_text(struct buffer *b)
{
        buffer_put_u8(b, '\0');
        return (char *)b->bytes;
}

/* Without blanks at its end, and always with a newline. */
static void put_line(struct buffer *b, const char *line)
{
        size_t n = strcspn(line, "\n");

        while (n > 0 && strchr(BLANKS, line[n - 1]))
                n--;
        buffer_put(b, line, n);
        buffer_put_u8(b, '\n');
}

char *settings_text_print(const struct settings_form *f, const json_t *version)
{
        struct buffer b = { 0 };

        for (size_t i = 0; f->sections[i]; i++) {
                buffer_put_text(&b, i == 0 ? "[" : "\n[");
                buffer_put_text(&b, f->sections[i]);
                buffer_put_text(&b, "]\n");
                for (const char *line = text_at(version, f->sections[i]); *line;
                     line = next_line(line))
                        put_line(&b, line);
        }
        return take_text(&b);
}

/* SECTIONS if @line begins none. */
static size_t section_of(const struct settings_form *f, const char *line)
{
        for (size_t i = 0; f->sections[i]; i++) {
                size_t n = strlen(f->sections[i]);

                if (strncmp(line + 1, f->sections[i], n) == 0 && line[n + 1] == ']' &&
                    strchr("\n", line[n + 2 + strspn(line + n + 2, BLANKS)]))
                        return i;
        }
        return SECTIONS;
}

/* Without empty lines at its end. */
static json_t *take_section(struct buffer *b)
{
        _cleanup_(freep) char *text = take_text(b);
        size_t n = strlen(text);

        while (n > 0 && (n == 1 || text[n - 2] == '\n'))
                n--;
        return json_stringn(text, n);
}

json_t *settings_text_parse(const struct settings_form *f, const char *text, unsigned *ret_line)
{
        struct buffer lines[SECTIONS] = { 0 };
        size_t section = SECTIONS;
        unsigned number = 0;
        bool is_wrong = false, is_text = true;
        json_t *version = json_object();

        for (const char *line = text; *line && !is_wrong; line = next_line(line)) {
                const char *word = line + strspn(line, BLANKS);

                number++;
                if (*word == '[') {
                        section = section_of(f, word);
                        is_wrong = section == SECTIONS;
                } else if (section < SECTIONS) {
                        put_line(&lines[section], line);
                } else {
                        is_wrong = !strchr("#\n", *word);
                }
        }
        for (size_t i = 0; f->sections[i]; i++)
                is_text &= json_object_set_new(version, f->sections[i], take_section(&lines[i])) ==
                           0;
        /* An empty text is more likely an accident than the wish to remove everything. */
        if (is_text && section < SECTIONS && !is_wrong)
                return version;
        *ret_line = !is_text ? 0 : number > 0 ? number : 1;
        json_decref(version);
        return NULL;
}

static bool has_name(const struct settings_form *f, const char *line, const char *name)
{
        for (line += strspn(line, BLANKS); *name; line++, name++)
                if (tolower((unsigned char)*line) != tolower((unsigned char)*name) &&
                    !(f->is_option_file && *line == '-' && *name == '_'))
                        return false;
        return strchr(BLANKS "='#\n", *line);
}

static bool sets(const struct settings_form *f, const char *line, const char *name)
{
        /* As in actions/mysql/base/service-lines.c. */
        static const char *const synonyms[][2] = {
                { "default_time_zone", "time_zone" },
                { "transaction_isolation", "tx_isolation" },
                { "tmp_table_size", "tmp_memory_table_size" },
        };

        for (size_t i = 0; f->is_option_file && i < sizeof(synonyms) / sizeof(synonyms[0]); i++)
                if (has_name(f, name, synonyms[i][0]) || has_name(f, name, synonyms[i][1]))
                        return has_name(f, line, synonyms[i][0]) ||
                               has_name(f, line, synonyms[i][1]);
        return has_name(f, line, name);
}

/* Whether @value is one string in the database's quotes. */
static bool is_quoted(const struct settings_form *f, const char *value)
{
        if (*value != '\'' || strchr(value, '\n'))
                return false;
        for (value++; *value && value[1]; value++) {
                if (*value == '\'' && (value[1] != '\'' || f->is_option_file))
                        return false;
                if (*value == '\'' || *value == '\\')
                        value++;
        }
        return *value == '\'';
}

static void put_quoted(const struct settings_form *f, struct buffer *b, const char *value)
{
        buffer_put_u8(b, '\'');
        for (; *value; value++) {
                if (*value == '\'' || *value == '\\')
                        buffer_put_u8(b, f->is_option_file ? '\\' : (uint8_t)*value);
                if (*value == '\n')
                        buffer_put_text(b, "\\n");
                else
                        buffer_put_u8(b, (uint8_t)*value);
        }
        buffer_put_u8(b, '\'');
}

static void put_setting(const struct settings_form *f, struct buffer *b, const char *name,
                        const char *value)
{
        buffer_put_text(b, name);
        buffer_put_text(b, " = ");
        if (is_quoted(f, value))
                buffer_put_text(b, value);
        else
                put_quoted(f, b, value);
        buffer_put_u8(b, '\n');
}

char *settings_text_set(const struct settings_form *f, const char *conf, const char *name,
                        const char *value)
{
        struct buffer b = { 0 };

        for (const char *line = conf; *line; line = next_line(line)) {
                if (!sets(f, line, name)) {
                        put_line(&b, line);
                } else if (value) {
                        put_setting(f, &b, name, value);
                        value = NULL;
                }
        }
        if (value)
                put_setting(f, &b, name, value);
        return take_text(&b);
}
