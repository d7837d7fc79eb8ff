/* Findings and performance data, in the form that Nagios and its relatives read. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/failoverctl/check/plugin.h"
#include "election/base/charset.h"
#include "election/base/cleanup.h"
#include "system/json.h"

enum {
        FINDING_SIZE = 1024,
        SUMMARY_MAX = 160, /* bytes of findings and headline in the first line */
};

static const enum plugin_state worst_first[PLUGIN_STATES] = { PLUGIN_CRITICAL, PLUGIN_WARNING,
                                                              PLUGIN_UNKNOWN, PLUGIN_OK };

const char *plugin_state_name(enum plugin_state state)
{
        static const char *const names[PLUGIN_STATES] = { "OK", "WARNING", "CRITICAL", "UNKNOWN" };

        return names[state];
}

void plugin_find(struct plugin *p, enum plugin_state state, const char *format, ...)
{
        struct buffer *b = &p->findings[state];
        char text[FINDING_SIZE];
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(text, sizeof(text), format, ap);
        va_end(ap);
        if (b->n > 0)
                buffer_put_text(b, "\n");
        if (p->service) {
                buffer_put_text(b, p->service);
                buffer_put_text(b, ": ");
        }
        /* Reasons quote other programs, and a bar would begin the performance data. */
        for (const char *s = text; *s; s++)
                buffer_put(b, *s == '|' || (unsigned char)*s < ' ' ? " " : s, 1);
}

void plugin_add_code(struct plugin *p, enum plugin_state state, const json_t *problem)
{
        const char *code = json_string_value(json_object_get(problem, "code"));

        if (!code)
                return;
        buffer_put_text(&p->findings[state], " [");
        buffer_put_text(&p->findings[state], code);
        buffer_put_text(&p->findings[state], "]");
}

void plugin_record(struct plugin *p, const char *label, double value, const char *unit)
{
        char text[FINDING_SIZE];

        (void)snprintf(text, sizeof(text), "%s%s%s%s=%.15g%s", p->perfdata.n > 0 ? " " : "",
                       p->service ? p->service : "", p->service ? "_" : "", label, value, unit);
        buffer_put_text(&p->perfdata, text);
}

static void put_range(struct buffer *b, const struct range *r)
{
        char text[RANGE_TEXT_SIZE];

        range_print(r, text);
        buffer_put_text(b, ";");
        buffer_put_text(b, text);
}

enum plugin_state plugin_measure(struct plugin *p, const char *label, double value)
{
        static const char *const units[] = {
                [RANGE_COUNT] = "", [RANGE_SECONDS] = "s", [RANGE_PERCENT] = "%"
        };

        plugin_record(p, label, value, units[p->mode->unit]);
        put_range(&p->perfdata, &p->warning);
        put_range(&p->perfdata, &p->critical);
        if (range_alerts(&p->critical, value))
                return PLUGIN_CRITICAL;
        return range_alerts(&p->warning, value) ? PLUGIN_WARNING : PLUGIN_OK;
}

static const char *chars_of(const struct buffer *b)
{
        return b->n > 0 ? (const char *)b->bytes : "";
}

/* Appends the first @n bytes of @findings as a list. */
static void put_list(struct buffer *b, const char *findings, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (findings[i] == '\n')
                        buffer_put_text(b, ", ");
                else
                        buffer_put(b, findings + i, 1);
}

static void put_sentences(struct buffer *b, const char *text)
{
        if (b->n > 0 && text[0])
                buffer_put_text(b, " ");
        buffer_put_text(b, text);
}

static void print_json(const struct plugin *p, enum plugin_state state, FILE *file)
{
        _cleanup_(buffer_done) struct buffer text = { 0 };
        _cleanup_(buffer_done) struct buffer headline = { 0 };
        json_auto_t *o = NULL;

        put_list(&text, chars_of(&p->findings[state]), p->findings[state].n);
        put_sentences(&headline, text_at(p->headline, "title"));
        put_sentences(&headline, text_at(p->headline, "loss"));
        put_sentences(&headline, text_at(p->headline, "text"));
        o = json_pack("{s:s, s:o?, s:s%, s:o*}", "state", plugin_state_name(state), "text",
                      json_stringn(chars_of(&text), text.n), "perfdata", chars_of(&p->perfdata),
                      p->perfdata.n, "headline",
                      headline.n > 0 ? json_stringn(chars_of(&headline), headline.n) : NULL);
        (void)json_dumpf(o, file, JSON_INDENT(2));
        fputc('\n', file);
}

/* How many bytes of @text fit into @room, in whole characters and, if possible, whole words. */
static size_t fit_words(const struct buffer *text, size_t room)
{
        const char *chars = chars_of(text), *space = memrchr(chars, ' ', room);
        size_t n = 0;

        if (space && (size_t)(space - chars) > room / 2)
                return (size_t)(space - chars);
        while (n + character_read(chars + n, text->n - n).n <= room)
                n += character_read(chars + n, text->n - n).n;
        return n;
}

/* Appends as much of the first of @findings as fits into @room, and its code, which scripts look for. */
static void put_shortened(struct buffer *line, const struct buffer *findings, size_t room)
{
        const char *text = chars_of(findings), *end = memchr(text, '\n', findings->n), *code;
        size_t n_code = 0;

        if (!end)
                end = text + findings->n;
        code = memrchr(text, ' ', (size_t)(end - text));
        if (code && end[-1] == ']' && code[1] == '[' && (size_t)(end - code) < room / 2)
                n_code = (size_t)(end - code);
        buffer_put(line, text, fit_words(findings, room - n_code));
        buffer_put_text(line, " ...");
        buffer_put(line, end - n_code, n_code);
}

/* Appends the @findings that fit. Returns where the rest begins, which includes one that was cut. */
static size_t put_summary(struct buffer *line, const struct buffer *findings)
{
        const char *text = chars_of(findings);
        size_t room = SUMMARY_MAX - line->n;
        const char *end = findings->n <= room ? text + findings->n : memrchr(text, '\n', room);

        if (!end) {
                put_shortened(line, findings, room);
                return 0;
        }
        put_list(line, text, (size_t)(end - text));
        if (findings->n <= room)
                return findings->n;
        buffer_put_text(line, ", and more");
        return (size_t)(end - text) + 1;
}

static void print_findings(const struct buffer *findings, size_t from, const char *state,
                           FILE *file)
{
        _cleanup_(buffer_done) struct buffer list = { 0 };

        put_list(&list, chars_of(findings) + from, findings->n - from);
        if (list.n > 0)
                fprintf(file, "%s: %.*s\n", state, (int)list.n, chars_of(&list));
}

/* The line begins with the reason for its state. That clients are served is one only for OK. */
static void print_lines(const struct plugin *p, enum plugin_state worst, FILE *file)
{
        _cleanup_(buffer_done) struct buffer line = { 0 };
        _cleanup_(buffer_done) struct buffer story = { 0 };
        const char *title = text_at(p->headline, "title");
        bool title_leads = worst == PLUGIN_OK && is_at(p->headline, "state", "served") &&
                           strlen(title) < SUMMARY_MAX / 2;
        size_t rest;

        if (title_leads) {
                buffer_put_text(&line, title);
                buffer_put_text(&line, " ");
        }
        rest = put_summary(&line, &p->findings[worst]);
        if (!title_leads && title[0] && rest > 0 && line.n + strlen(title) < SUMMARY_MAX) {
                buffer_put_text(&line, ". ");
                buffer_put_text(&line, title);
        } else if (!title_leads) {
                put_sentences(&story, title);
        }
        put_sentences(&story, text_at(p->headline, "text"));

        fprintf(file, "FAILOVERD %s: %.*s%s%.*s\n", plugin_state_name(worst), (int)line.n,
                chars_of(&line), p->perfdata.n > 0 ? " | " : "", (int)p->perfdata.n,
                chars_of(&p->perfdata));
        for (size_t i = 0; i < PLUGIN_STATES; i++)
                print_findings(&p->findings[worst_first[i]], worst_first[i] == worst ? rest : 0,
                               plugin_state_name(worst_first[i]), file);
        if (story.n > 0)
                fprintf(file, "%.*s\n", (int)story.n, chars_of(&story));
}

enum plugin_state plugin_report(const struct plugin *p, bool as_json, FILE *file)
{
        const enum plugin_state *worst = worst_first;

        while (*worst != PLUGIN_OK && p->findings[*worst].n == 0)
                worst++;
        if (as_json)
                print_json(p, *worst, file);
        else
                print_lines(p, *worst, file);
        return *worst;
}

void plugin_done(struct plugin *p)
{
        for (size_t i = 0; i < PLUGIN_STATES; i++)
                buffer_done(&p->findings[i]);
        json_decref(p->headline);
        buffer_done(&p->perfdata);
}
