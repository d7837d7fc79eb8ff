/* Reads the options, compares them with an agent's metadata, and keeps secrets out of messages. */
#include "actions/fence/fence.h"

#include <expat.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/words.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789_-"

static bool add(struct options *o, char *line, bool is_secret)
{
        size_t n = strspn(line, NAME_CHARACTERS);

        if (n == 0 || line[n] != '=')
                return false;
        line[n] = '\0';
        MUST_GROW(o->list, o->n, o->n_max);
        o->list[o->n++] = (struct option){ line, line + n + 1, .is_secret = is_secret };
        return true;
}

bool options_parse(char *text, struct options *ret, char ret_why[static WHY_SIZE])
{
        unsigned secrets_line = 0;

        for (char *line; (line = strsep(&text, "\n"));) {
                line[strcspn(line, "\r")] = '\0';
                line += strspn(line, " \t");
                if (line[0] != '\0' && line[0] != '#' && !add(ret, line, secrets_line > 0)) {
                        words_print(ret_why, WHY_SIZE, "line %u of secrets_file is not NAME=VALUE",
                                    secrets_line);
                        return false;
                }
                if (secrets_line > 0 || line[0] == '\0')
                        secrets_line++;
        }
        return true;
}

void options_done(struct options *o)
{
        free(o->list);
}

void options_print(const struct options *o, struct buffer *ret)
{
        for (size_t i = 0; i < o->n; i++) {
                buffer_put_text(ret, o->list[i].name);
                buffer_put_u8(ret, '=');
                buffer_put_text(ret, o->list[i].value);
                buffer_put_u8(ret, '\n');
        }
}

/* The metadata */

struct reading {
        struct options *options;
        const struct option *current; /* that the open <parameter> describes, or NULL */
        char choices[WHY_SIZE]; /* of its values, so far */
        bool is_chosen;
        bool has_off, has_status;
        char *why; /* empty while all fits */
};

static const char *attribute(const char **attributes, const char *name)
{
        for (; *attributes; attributes += 2)
                if (strcmp(attributes[0], name) == 0)
                        return attributes[1];
        return "";
}

static void begin_parameter(struct reading *r, const char *name)
{
        r->choices[0] = '\0';
        r->is_chosen = false;
        for (size_t i = 0; i < r->options->n; i++) {
                struct option *o = &r->options->list[i];

                if (strcmp(o->name, name) != 0)
                        continue;
                if (r->current)
                        words_print(r->why, WHY_SIZE, "option %s is set twice", name);
                o->is_known = true;
                r->current = o;
        }
}

static void on_start(void *userdata, const char *element, const char **attributes)
{
        struct reading *r = userdata;
        const char *name = attribute(attributes, "name"), *value = attribute(attributes, "value");
        size_t n = strlen(r->choices);

        if (strcmp(element, "parameter") == 0) {
                begin_parameter(r, name);
        } else if (strcmp(element, "option") == 0 && r->current) {
                r->is_chosen |= strcasecmp(value, r->current->value) == 0;
                words_print(r->choices + n, sizeof(r->choices) - n, "%s%s", n > 0 ? ", " : "",
                            value);
        } else if (strcmp(element, "action") == 0) {
                r->has_off |= strcmp(name, "off") == 0;
                r->has_status |= strcmp(name, "status") == 0;
        }
}

static void on_end(void *userdata, const char *element)
{
        struct reading *r = userdata;

        if (strcmp(element, "parameter") != 0)
                return;
        if (r->current && r->choices[0] != '\0' && !r->is_chosen)
                words_print(r->why, WHY_SIZE, "option %s must be one of %s", r->current->name,
                            r->choices);
        r->current = NULL;
}

static bool read_metadata(struct reading *r, const char *metadata)
{
        XML_Parser parser = XML_ParserCreate(NULL);
        bool ok;

        if (!parser)
                memory_end(0);
        XML_SetUserData(parser, r);
        XML_SetElementHandler(parser, on_start, on_end);
        ok = XML_Parse(parser, metadata, (int)strlen(metadata), true) == XML_STATUS_OK;
        XML_ParserFree(parser);
        return ok;
}

bool options_fit(struct options *o, const char *metadata, char ret_why[static WHY_SIZE])
{
        struct reading r = { .options = o, .why = ret_why };

        ret_why[0] = '\0';
        if (!read_metadata(&r, metadata))
                words_print(ret_why, WHY_SIZE, "the agent's metadata are not valid XML");
        else if (!r.has_off || !r.has_status)
                words_print(ret_why, WHY_SIZE, "the agent lacks the action off or status");
        for (const struct option *p = o->list; !ret_why[0] && p < o->list + o->n; p++) {
                if (strcmp(p->name, "action") == 0)
                        words_print(ret_why, WHY_SIZE, "failoverd sets the action; remove it");
                else if (!p->is_known && p->is_secret) /* it may be a password with a "=" in it */
                        words_print(ret_why, WHY_SIZE,
                                    "secrets_file has an option that the agent does not know");
                else if (!p->is_known)
                        words_print(ret_why, WHY_SIZE, "the agent has no option %s", p->name);
        }
        return ret_why[0] == '\0';
}

/* Messages */

/* The length of the longest secret with which @text begins, or 0. */
static size_t secret_at(const struct options *o, const char *text)
{
        size_t longest = 0;

        for (const struct option *p = o->list; p < o->list + o->n; p++) {
                size_t n = strlen(p->value);

                if (p->is_secret && n > longest && strncmp(text, p->value, n) == 0)
                        longest = n;
        }
        return longest;
}

/* Agents log "TIME ERROR: TEXT" among warnings and hints. A crash ends with its reason. */
static const char *best_line(const char *errors)
{
        static const char mark[] = " ERROR: ";
        const char *line = strstr(errors, mark), *last = errors;

        if (line)
                return line + strlen(mark);
        for (line = errors; (line = strchr(line, '\n')); line++)
                if (line[1] != '\n' && line[1] != '\0')
                        last = line + 1;
        return last;
}

void options_explain(const struct options *o, const char *errors, char ret[static WHY_SIZE])
{
        struct buffer clean = { 0 };
        const char *line;

        while (*errors) {
                size_t n = secret_at(o, errors);
                bool is_plain = *errors == '\n' || (*errors >= ' ' && *errors <= '~');

                if (n > 0)
                        buffer_put_text(&clean, "***");
                else
                        buffer_put_u8(&clean, is_plain ? (uint8_t)*errors : ' ');
                errors += n > 0 ? n : 1;
        }
        buffer_put_u8(&clean, '\0');
        line = best_line((const char *)clean.bytes);
        words_print(ret, WHY_SIZE, "%.*s", (int)strcspn(line, "\n"), line);
        buffer_done(&clean);
}
