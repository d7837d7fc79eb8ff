/* What steps, and the keepers of records, do with a run. */
#include <string.h>

#include "daemon/failoverctl/procedure/internal.h"
#include "election/base/words.h"

enum step_state run_wait(struct run *r, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(r->text, sizeof(r->text), format, ap);
        va_end(ap);
        return STEP_WAITS;
}

enum step_state run_end(struct run *r, enum ctl_exit exit_status, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(r->text, sizeof(r->text), format, ap);
        va_end(ap);
        r->exit_status = exit_status;
        return STEP_ENDS;
}

enum step_state run_give_up(struct run *r, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(r->text, sizeof(r->text), format, ap);
        va_end(ap);
        (void)json_object_del(r->record, "is_bound"); /* if it is there */
        r->exit_status = CTL_NO;
        return STEP_ENDS;
}

enum step_state run_end_told(struct run *r, enum ctl_exit exit_status)
{
        r->has_complained = true;
        return run_end(r, exit_status, "it has failed at this step: %s",
                       text_at(r->record, "text"));
}

enum step_state run_await(struct run *r, const char *node, const char *stage, const char *format,
                          ...)
{
        const char *announced = r->procedure->ask_stage(r, node);
        va_list ap;

        if (strncmp(announced, STAGE_FAILED, strlen(STAGE_FAILED)) == 0)
                return run_end_told(
                        r,
                        ctl_fail(
                                r->c, CTL_NO,
                                "the set-up has failed on %s: %s\nRepeat \"failoverctl %s\" there, and then here",
                                node, announced + strlen(STAGE_FAILED), r->command));
        if (stage ? strcmp(announced, stage) == 0 : announced[0] != '\0')
                return STEP_DONE;
        va_start(ap, format);
        words_vprint(r->text, sizeof(r->text), format, ap);
        va_end(ap);
        return STEP_WAITS;
}

usec_t run_waited(const struct run *r)
{
        return r->waits_since ? ctl_now() - r->waits_since : 0;
}

enum ctl_exit run_tell_failure(struct run *r, enum ctl_exit exit_status, const char *text)
{
        return exit_status == CTL_YES ? CTL_YES : ctl_fail(r->c, exit_status, "%s", text);
}

void run_take_status(struct run *r)
{
        r->status = r->c->status.body;
        r->service = r->waiting.service ? ctl_service_in(r->status, r->waiting.service) : NULL;
        if (has_text(r->status, "node"))
                words_print(r->here, sizeof(r->here), "%s", text_at(r->status, "node"));
}

bool run_fetch(struct run *r)
{
        (void)ctl_fetch_status_here(r->c);
        run_take_status(r);
        return r->service != NULL;
}

enum ctl_exit run_post(struct run *r, const char *url)
{
        char own[CTL_URL_SIZE];

        words_print(own, sizeof(own), "%s", url);
        ctl_url_add(own, "runner", r->runner);
        return order_post(r->c, own);
}

void run_undo_mark(struct run *r, const char *step, const char *node)
{
        json_t *done = value_at(r->record, "done");
        char key[STEP_KEY_SIZE];

        words_print(key, sizeof(key), "%s/%s", step, node);
        for (size_t i = json_array_size(done); i-- > 0;)
                if (is_at(json_array_get(done, i), "", key))
                        (void)json_array_remove(done, i); /* it is there */
}

void run_adopt(struct run *r, json_t *record)
{
        json_decref(r->record);
        r->record = record;
        r->notes = value_at(record, "notes");
        if (record && !r->notes) /* a member has made it */
                (void)json_object_set_new(record, "notes", r->notes = json_object());
}

bool run_is_follower(const struct run *r)
{
        return bool_at(r->record, "attended") && !is_at(r->record, "runner", r->runner);
}
