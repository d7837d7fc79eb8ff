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

void note_add(struct handover *h, struct note note, const char *format, ...)
{
        char text[FORMAT_ERROR_SIZE];
        va_list args;

        va_start(args, format);
        words_vprint(text, sizeof(text), format, args);
        va_end(args);
        json_array_append_new(h->notes,
                              json_pack("{s:s, s:o, s:o, s:o}", "kind", kinds[note.kind].name,
                                        "subject", json_string_nocheck(note.subject), "place",
                                        json_string_nocheck(note.place ? note.place : ""), "text",
                                        json_string_nocheck(text)));
}

bool notes_refuse(const struct handover *h)
{
        return find_by(h->notes, "kind", kinds[NOTE_REFUSED].name) ||
               (find_by(h->notes, "kind", kinds[NOTE_RISK].name) && !h->c->options.force);
}

static void print_kind(const struct handover *h, enum note_kind kind)
{
        const json_t *note;
        size_t i;

        if (!find_by(h->notes, "kind", kinds[kind].name))
                return;
        ctl_print_colored(h->c, stdout, kind <= NOTE_RISK ? CTL_RED : CTL_BOLD, "%s:\n",
                          kind == NOTE_RISK && h->c->options.force ? "Accepted by --force"
                                                                   : kinds[kind].heading);
        json_array_foreach(h->notes, i, note) {
                bool has_place = has_text(note, "place");

                if (is_at(note, "kind", kinds[kind].name))
                        printf("  %s%s%s%s: %s\n", text_at(note, "subject"), has_place ? " (" : "",
                               text_at(note, "place"), has_place ? ")" : "", text_at(note, "text"));
        }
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
                json_auto_t *o = json_pack("{s:b, s:b, s:b, s:s?, s:O}", "ok", !is_refused,
                                           "dry_run", h->c->options.dry_run, "changed", false,
                                           "configuration", configuration, "notes", h->notes);

                ctl_print_json(o);
        }
        return is_refused ? CTL_REFUSED : CTL_YES;
}
