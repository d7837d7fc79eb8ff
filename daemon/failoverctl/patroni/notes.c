/* The report before a handover: the configuration, and what changes, is dropped or is refused. */
#include <stdarg.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/words.h"

/* clang-format off */
static const struct {
        const char *name, *heading;
} kinds[] = {
        [NOTE_REFUSED] = { "refused", "Refused" },
        [NOTE_RISK]    = { "risk",    "Refused without --force" },
        [NOTE_CHANGED] = { "changed", "Changes its meaning" },
        [NOTE_DROPPED] = { "dropped", "Dropped" },
};
/* clang-format on */

struct report_line {
        struct report_line *next;
        enum note_kind kind;
        const char *subject, *place, *text;
};

void note_add(struct handover *h, struct note note, const char *format, ...)
{
        struct report_line *line = host_alloc(h->host, sizeof(*line));
        char text[FORMAT_ERROR_SIZE];
        va_list args;

        va_start(args, format);
        words_vprint(text, sizeof(text), format, args);
        va_end(args);
        *line = (struct report_line){ NULL, note.kind, host_print(h->host, "%s", note.subject),
                                      host_print(h->host, "%s", note.place ? note.place : ""),
                                      host_print(h->host, "%s", text) };
        LL_APPEND(h->notes, line);
}

static bool has_kind(const struct handover *h, enum note_kind kind)
{
        const struct report_line *line;

        LL_SEARCH_SCALAR(h->notes, line, kind, kind);
        return line;
}

bool notes_refuse(const struct handover *h)
{
        return has_kind(h, NOTE_REFUSED) || (has_kind(h, NOTE_RISK) && !h->c->options.force);
}

static json_t *notes_as_json(const struct handover *h)
{
        json_t *list = json_array();

        for (const struct report_line *l = h->notes; l; l = l->next)
                json_array_append_new(list,
                                      json_pack("{s:s, s:o, s:o, s:o}", "kind", kinds[l->kind].name,
                                                "subject", json_string_nocheck(l->subject), "place",
                                                json_string_nocheck(l->place), "text",
                                                json_string_nocheck(l->text)));
        return list;
}

static void print_kind(const struct handover *h, enum note_kind kind)
{
        if (!has_kind(h, kind))
                return;
        ctl_print_colored(h->c, stdout, kind <= NOTE_RISK ? CTL_RED : CTL_BOLD, "%s:\n",
                          kind == NOTE_RISK && h->c->options.force ? "Accepted by --force"
                                                                   : kinds[kind].heading);
        for (const struct report_line *l = h->notes; l; l = l->next)
                if (l->kind == kind)
                        printf("  %s%s%s%s: %s\n", l->subject, l->place[0] ? " (" : "", l->place,
                               l->place[0] ? ")" : "", l->text);
        puts("");
}

static void print_for_people(const struct handover *h, const char *configuration)
{
        if (configuration)
                printf("%s\n", configuration);
        print_kind(h, NOTE_DROPPED);
        print_kind(h, NOTE_CHANGED);
        print_kind(h, NOTE_RISK);
        print_kind(h, NOTE_REFUSED);
        (void)fflush(stdout); /* before a complaint */
}

enum ctl_exit notes_tell(struct handover *h, const char *configuration)
{
        bool is_refused = notes_refuse(h);

        if (!h->c->options.json) {
                print_for_people(h, configuration);
                return is_refused ? ctl_fail(h->c, CTL_REFUSED, "refused; nothing has changed")
                                  : CTL_YES;
        }
        if (is_refused || h->c->options.dry_run) {
                json_auto_t *o = json_pack("{s:b, s:b, s:b, s:s?, s:o}", "ok", !is_refused,
                                           "dry_run", h->c->options.dry_run, "changed", false,
                                           "configuration", configuration, "notes",
                                           notes_as_json(h));

                ctl_print_json(o);
        }
        return is_refused ? CTL_REFUSED : CTL_YES;
}
