/* Items are 'LABEL'=NUMBER[UNIT];... They follow a bar in the first line, and the first bar in the other lines. */
#include "daemon/checks/internal.h"

#include <math.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/charset.h"

#define BLANKS " \t\r\n"

/* Returns what follows the label. One that is too long comes back empty. */
static const char *read_label(const char *s, char ret[static PERFDATA_LABEL_SIZE])
{
        bool is_quoted = *s == '\'';
        size_t n = 0;

        for (s += is_quoted; *s && !strchr(is_quoted ? "\n" : "=" BLANKS, *s); s++) {
                if (is_quoted && *s == '\'') {
                        s++;
                        if (*s != '\'') /* two stand for one */
                                break;
                }
                if (n < PERFDATA_LABEL_SIZE)
                        ret[n++] = *s;
        }
        ret[n < PERFDATA_LABEL_SIZE ? n : 0] = '\0';
        charset_make_plain(ret);
        return s;
}

static bool read_number(const char *s, struct perfdata_value *v)
{
        char *unit;
        size_t n;

        if (strspn(s, "+-.0123456789") == 0)
                return false;
        v->number = strtod(s, &unit);
        n = strcspn(unit, ";" BLANKS);
        if (unit == s || !isfinite(v->number) || n >= sizeof(v->unit))
                return false;
        memcpy(v->unit, unit, n);
        v->unit[n] = '\0';
        charset_make_plain(v->unit);
        return strspn(unit, ".,:-") == 0; /* as in 0,5 or 1.2.3 */
}

static void add(struct perfdata *p, const struct perfdata_value *v)
{
        for (size_t i = 0; i < p->n; i++)
                if (strcmp(p->values[i].label, v->label) == 0)
                        return;
        if (p->n < PERFDATA_MAX)
                p->values[p->n++] = *v;
}

static void read_behind_bar(struct perfdata *p, const char *s, const char *end)
{
        s += strcspn(s, "|");
        if (s >= end)
                return;
        for (s += 1 + strspn(s + 1, BLANKS); s < end; s += strspn(s, BLANKS)) {
                struct perfdata_value v = { 0 };

                s = read_label(s, v.label);
                if (v.label[0] && *s == '=' && read_number(s + 1, &v))
                        add(p, &v);
                s += strcspn(s, BLANKS);
        }
}

void perfdata_parse(const char *output, struct perfdata *ret)
{
        const char *rest = output + strcspn(output, "\n");

        ret->n = 0;
        read_behind_bar(ret, output, rest);
        read_behind_bar(ret, rest, rest + strlen(rest));
}
