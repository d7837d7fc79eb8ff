/* Findings and performance data, in the form that Nagios and its relatives read. */
#include <stdarg.h>
#include <stdlib.h>

#include "daemon/failoverctl/check/plugin.h"

enum { FINDING_SIZE = 1024 };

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
                buffer_put_text(b, ", ");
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

static void print_json(const struct plugin *p, enum plugin_state state, FILE *file)
{
        const struct buffer *text = &p->findings[state];
        json_t *o = json_pack("{s:s, s:o?, s:s%}", "state", plugin_state_name(state), "text",
                              json_stringn(chars_of(text), text->n), "perfdata",
                              chars_of(&p->perfdata), p->perfdata.n);

        if (p->headline.n > 0)
                (void)json_object_set_new(o, "headline",
                                          json_stringn(chars_of(&p->headline), p->headline.n));
        (void)json_dumpf(o, file, JSON_INDENT(2));
        fputc('\n', file);
        json_decref(o);
}

static void print_lines(const struct plugin *p, enum plugin_state worst, FILE *file)
{
        fputs("FAILOVERD ", file);
        for (size_t i = 0; i < PLUGIN_STATES; i++) {
                const struct buffer *text = &p->findings[worst_first[i]];

                if (text->n == 0)
                        continue;
                fprintf(file, "%s: ", plugin_state_name(worst_first[i]));
                if (worst_first[i] == worst && p->headline.n > 0)
                        fprintf(file, "%.*s ", (int)p->headline.n, chars_of(&p->headline));
                fprintf(file, "%.*s", (int)text->n, chars_of(text));
                if (worst_first[i] == worst && p->perfdata.n > 0)
                        fprintf(file, " | %.*s", (int)p->perfdata.n, chars_of(&p->perfdata));
                fputc('\n', file);
        }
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
        buffer_done(&p->headline);
        buffer_done(&p->perfdata);
}
