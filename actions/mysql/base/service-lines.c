/* The service's lines, in the syntax of an option file. No server reads them: it gets arguments that are made of them. */
#include <ctype.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"

#define BLANKS " \t\r"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* Options whose variable has another name, on some servers at least. failoverctl's settings-text.c has them, too. */
static const struct {
        const char *option, *variable;
} aliases[] = {
        { "default_time_zone", "time_zone" },
        { "transaction_isolation", "tx_isolation" },
        { "tmp_table_size", "tmp_memory_table_size" },
};

const char *service_lines_alias(const char *option)
{
        for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++)
                if (strcmp(option, aliases[i].option) == 0)
                        return aliases[i].variable;
        return option;
}

static const char *option_of(char *name)
{
        for (char *c = name; *c; c++)
                *c = (char)(*c == '-' ? '_' : tolower((unsigned char)*c));
        for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++)
                if (strcmp(name, aliases[i].variable) == 0)
                        return aliases[i].option;
        return name;
}

/* Makes @text the value that it begins with. Returns false if more than a comment follows, or a quote stays open. */
static bool unquote(char *text)
{
        const char quote = *text, *from = text + 1;

        if (quote != '\'' && quote != '"') {
                size_t n = strcspn(text, "#");

                while (n > 0 && strchr(BLANKS, text[n - 1]))
                        n--;
                text[n] = '\0';
                return true;
        }
        for (; *from && *from != quote; from++) {
                bool is_escaped = from[0] == '\\' && from[1] && strchr("\\'\"n", from[1]);

                from += is_escaped;
                *text++ = (char)(is_escaped && *from == 'n' ? '\n' : *from);
        }
        *text = '\0';
        return *from == quote && strchr("#", from[1 + strspn(from + 1, BLANKS)]);
}

/* Returns what is wrong with it, or NULL. */
static const char *take_line(char *line, json_t *settings)
{
        char *name = line + strspn(line, BLANKS), *end = name + strspn(name, NAME_CHARACTERS);
        char *value = end + strspn(end, BLANKS);
        bool has_value = *value == '=';

        if (strchr("#;", *name))
                return NULL;
        if (end == name || end - name >= NAME_SIZE || (!has_value && !strchr("#", *value)))
                return "expected NAME = VALUE";
        if (has_value)
                value += 1 + strspn(value + 1, BLANKS);
        if (has_value && !unquote(value))
                return "the value does not end with its quote";
        if (has_value && strlen(value) > SERVICE_VALUE_MAX)
                return "the value is too long";
        *end = '\0';
        if (json_object_set_new(settings, option_of(name), json_string(has_value ? value : "ON")) <
            0)
                return "the value is not UTF-8";
        return json_object_size(settings) > SERVICE_LINES_MAX ? "there are too many settings"
                                                              : NULL;
}

json_t *service_lines_parse(const char *text, char why[static TEXT_SIZE])
{
        _cleanup_(freep) char *copy = must_copy(text, strlen(text));
        json_auto_t *settings = json_object();
        unsigned number = 1;

        for (char *rest = copy, *line; (line = strsep(&rest, "\n")); number++) {
                const char *flaw = take_line(line, settings);

                if (flaw) {
                        words_print(why, TEXT_SIZE, "line %u of [mysqld]: %s", number, flaw);
                        return NULL;
                }
        }
        return json_incref(settings);
}
