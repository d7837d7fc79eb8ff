/* cancel, after a member has noted it in the record of a procedure. */
#include "daemon/failoverctl/procedure/procedure.h"

#define UNDO_TIMEOUT (600 * USEC_PER_SEC) /* a large copy takes a while to remove */

struct cancelling {
        const json_t *record; /* as the member has answered */
        enum ctl_exit exit_status;
};

static bool is_settled(struct waiting *w, const json_t *service, void *cancelling)
{
        struct cancelling *x = cancelling;
        const json_t *now = has_value(x->record, "end")
                                    ? x->record
                                    : find_by(value_at(service, "procedures"), "node",
                                              text_at(x->record, "node"));
        char name[PROBLEM_TEXT_SIZE], text[2 * PROBLEM_TEXT_SIZE];
        const char *verdict = "is cancelled";

        if (integer_at(now, "revision") < integer_at(x->record, "revision"))
                return false;
        x->exit_status = CTL_NO;
        if (integer_at(now, "began_ms") != integer_at(x->record, "began_ms"))
                verdict = "has ended, and another command has begun";
        else if (has_value(now, "end") && integer_at(now, "end.exit") != CTL_YES)
                x->exit_status = CTL_YES;
        else if (has_value(now, "end"))
                verdict = "has finished: it was too late to cancel it";
        else if (bool_at(now, "cancel_refused"))
                verdict = "goes on: it is too late to cancel it";
        else if (is_at(now, "state", "silent"))
                verdict = "may go on: failoverd does not answer there";
        else
                return false;
        (void)snprintf(text, sizeof(text), "%s, %s%s",
                       problems_name_procedure(w->c->status.body, x->record, name), verdict,
                       x->exit_status == CTL_YES && !has_value(x->record, "work")
                               ? "; what it has done or begun stays"
                               : ""); /* fits */
        (void)waiting_end(w, x->exit_status, text);
        return true;
}

enum ctl_exit procedure_follow_cancel(struct ctl *c, const json_t *record)
{
        struct waiting w = waiting_begin(c, UNDO_TIMEOUT);
        struct cancelling x = { .record = record };

        return waiting_until(&w, is_settled, &x) ? x.exit_status : waiting_end_late(&w);
}
