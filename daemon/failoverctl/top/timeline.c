/* The history, newest first. */
#include <string.h>
#include <time.h>

#include "daemon/failoverctl/services/services.h"
#include "daemon/failoverctl/top/top.h"
#include "daemon/problems/problems.h"

static const char *time_of(const json_t *entry, char ret[static 32])
{
        struct tm tm = { 0 };

        if (!strptime(text_at(entry, "at"), "%Y-%m-%dT%H:%M:%S", &tm))
                return "";
        return top_print_time((uint64_t)timegm(&tm) * USEC_PER_SEC, ret);
}

static void draw_step(const json_t *step, struct sheet *s)
{
        char took[32];

        s->column = 11;
        sheet_cell(s, CTL_PLAIN, 12, text_at(step, "node"));
        sheet_cell(s, CTL_PLAIN, 20, text_at(step, "name"));
        sheet_put(s, CTL_PLAIN, "%8s", ctl_print_msec(integer_at(step, "took_ms"), took));
        sheet_put(s, CTL_RED, "%s", bool_at(step, "ok") ? "" : "  failed");
        sheet_end_line(s);
}

static void describe_change(const json_t *change, char *ret, size_t size)
{
        char length[40];
        const char *outage = ctl_print_outage(change, length);

        (void)snprintf(ret, size, "%s is master%s%s: %s", text_at(change, "node"),
                       outage[0] ? " after an outage of " : "", outage, problems_summary(change));
}

static void draw_entry(const json_t *entry, struct sheet *s, bool is_detailed)
{
        char text[2 * CTL_CELL_SIZE], at[32];
        bool is_change = !has_value(entry, "kind");
        const json_t *step;
        size_t i;

        if (is_change)
                describe_change(entry, text, sizeof(text));
        else
                (void)snprintf(text, sizeof(text), "%s, %s: %s", problems_label(entry),
                               text_at(entry, "node"), problems_summary(entry));
        sheet_put(s, CTL_DIM, "%s  ", time_of(entry, at));
        sheet_wrap(s, is_change ? CTL_BOLD : CTL_PLAIN, text);
        if (!is_detailed)
                return;
        if (has_text(entry, "loss.text")) {
                s->column = 11;
                sheet_wrap(s, ctl_loss_color(entry), text_at(entry, "loss.text"));
        }
        json_array_foreach(json_object_get(entry, "steps"), i, step)
                draw_step(step, s);
}

void top_draw_history(const struct top *t, struct sheet *s, size_t n_max, bool is_detailed)
{
        const json_t *changes = json_object_get(t->feed.history, "history"),
                     *events = json_object_get(t->feed.history, "events");
        size_t n_changes = json_array_size(changes), n_events = json_array_size(events);

        for (size_t n = 0; n < n_max && n_changes + n_events > 0;) {
                const json_t *change = n_changes > 0 ? json_array_get(changes, n_changes - 1)
                                                     : NULL;
                const json_t *event = n_events > 0 ? json_array_get(events, n_events - 1) : NULL;
                /* Other events must not push the last change of master out of sight. */
                bool is_last_chance = n + 1 == n_max && n_changes == json_array_size(changes);

                if (change &&
                    (is_last_chance || strcmp(text_at(change, "at"), text_at(event, "at")) >= 0)) {
                        draw_entry(change, s, is_detailed);
                        n_changes--;
                        n++;
                } else if (ctl_is_audit(event) && !t->shows_audit) {
                        n_events--;
                } else {
                        draw_entry(event, s, is_detailed);
                        n_events--;
                        n++;
                }
        }
}
