/*
 * A step that the member here works on. Its status counts the steps that have ended, so the record notes that count
 * before the order: whoever finds the record later can tell whether the order was sent, and how it has ended.
 */
#include <string.h>

#include "daemon/failoverctl/procedure/internal.h"

void work_hear_agent(struct run *r, bool show)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        struct waiting *w = &r->waiting;
        char url[CTL_URL_SIZE];
        const json_t *line;
        size_t i;

        order_url(url, w->service, "progress");
        order_ask(r->c, CTL_GET, url, &a);
        /* Whoever joins needs only the last line. */
        if (r->said == 0 && !r->has_acted && json_array_size(value_at(a.body, "lines")) > 0)
                r->said = integer_at(json_array_get(value_at(a.body, "lines"),
                                                    json_array_size(value_at(a.body, "lines")) - 1),
                                     "number") -
                          1;
        json_array_foreach(value_at(a.body, "lines"), i, line) {
                if (integer_at(line, "number") <= r->said)
                        continue;
                r->said = integer_at(line, "number");
                if (show && bool_at(line, "passing")) {
                        waiting_show_figure(w, text_at(line, "text"));
                } else if (show) {
                        waiting_begin_line(w);
                        puts(text_at(line, "text"));
                }
        }
        (void)fflush(stdout); /* for people who watch */
}

void work_note(struct run *r, json_t *work)
{
        (void)json_object_set_new(r->record, "work", work);
        work_hear_agent(r, false);
}

static enum step_state note_work(struct run *r, enum step_state state)
{
        work_note(r, json_pack("{s:I, s:I}", "before",
                               (json_int_t)integer_at(r->service, "step_here.number"), "started_ms",
                               (json_int_t)integer_at(r->status, "started_ms")));
        return state;
}

enum step_state work_look(struct run *r, const char *name)
{
        const json_t *work = value_at(r->record, "work"), *step = value_at(r->service, "step_here");
        bool is_working = is_at(r->service, "work_here", name);
        bool is_same = integer_at(work, "started_ms") == integer_at(r->status, "started_ms");

        if (r->has_acted && work && !is_same)
                return run_end(
                        r, CTL_UNKNOWN,
                        "failoverd has restarted here; see \"failoverctl status\", and repeat the command if necessary");
        if (!work || !is_same)
                return note_work(r, is_working ? STEP_WAITS : STEP_READY);
        if (integer_at(step, "number") <= integer_at(work, "before") || !is_at(step, "name", name))
                return is_working || r->has_acted ? STEP_WAITS : STEP_READY;
        if (bool_at(step, "ok"))
                return STEP_DONE;
        /* What cannot be undone must be finished, and the operator has just asked for that. */
        if (!r->has_acted && has_text(r->record, "binds"))
                return note_work(r, STEP_READY);
        return run_end(r, CTL_NO, "%.*s failed: %s", (int)strcspn(r->command, " "), r->command,
                       text_at(step, "text"));
}

void work_forget(struct run *r)
{
        (void)json_object_del(r->record, "work"); /* if it is there */
        r->has_acted = false;
}
