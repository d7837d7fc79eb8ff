/* cancel: it succeeds only once it has seen that the work has stopped. */
#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/status/outcome.h"

#define UNDO_TIMEOUT (600 * USEC_PER_SEC) /* a large copy takes a while to remove */
#define HOOK_TIMEOUT (10 * USEC_PER_SEC) /* for a master that is in its before_demote hook */

/* --- A clone on this node, whose agent decides whether it is too late */

static const json_t *own_node(const struct ctl *c, const json_t *service)
{
        return ctl_node_in(service, text_at(c->status.body, "node"));
}

/* The member knows it first, and the agent still does after a restart of the member. */
static bool is_cloning(const struct ctl *c, const json_t *service)
{
        return is_at(service, "work_here", "clone") || bool_at(own_node(c, service), "cloning");
}

static bool is_clone_over(struct waiting *w, const json_t *service, void *exit_status)
{
        const json_t *own = own_node(w->c, service), *step = value_at(service, "step_here");
        bool has_ended = integer_at(step, "number") > w->before && is_at(step, "name", "clone");
        enum ctl_exit *ret = exit_status;

        if (bool_at(own, "replacing") || (has_ended && bool_at(step, "ok")))
                *ret = waiting_end(w, CTL_NO, "too late to cancel the clone: the copy is complete");
        else if (own && !is_cloning(w->c, service))
                *ret = waiting_end(w, CTL_YES, "the clone is cancelled");
        else
                return false;
        return true;
}

static enum ctl_exit cancel_clone(struct waiting *w, const json_t *service)
{
        enum ctl_exit exit_status;

        w->before = integer_at(service, "step_here.number");
        exit_status = order_send(w->c, "cancel", NULL);
        if (exit_status != CTL_YES)
                return exit_status;
        return waiting_until(w, is_clone_over, &exit_status) ? exit_status : waiting_end_late(w);
}

/* --- A major upgrade */

static bool is_upgrading(const json_t *service)
{
        return is_false_at(service, "upgrade.ended") && !is_at(service, "upgrade.stage", "undone");
}

static bool is_upgrade_over(struct waiting *w, const json_t *service, void *exit_status)
{
        enum ctl_exit *ret = exit_status;

        if (is_at(service, "upgrade.stage", "committed") || is_at(service, "upgrade.stage", "done"))
                *ret = waiting_end(
                        w, CTL_NO,
                        "too late to cancel the upgrade: it has passed its point of no return");
        else if (bool_at(service, "upgrade.ended"))
                *ret = waiting_end(w, CTL_YES,
                                   "the upgrade is cancelled, and the old version serves");
        else
                return false;
        return true;
}

/* The master's next write to the record may come before ours, which is then refused. */
static bool is_upgrade_called_off(struct waiting *w, const json_t *service, void *exit_status)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        if (is_upgrade_over(w, service, exit_status))
                return true;
        if (!is_upgrading(service))
                return false;
        order_url(url, w->service, "cancel");
        order_ask(w->c, CTL_POST, url, &a);
        if (order_was_accepted(&a) || a.status == 409)
                return false;
        *(enum ctl_exit *)exit_status = ctl_complain(w->c, &a);
        return true;
}

/* --- A change of master */

/* Until before_demote has ended, a master that is switching still serves. */
static bool master_is_closing(const json_t *service)
{
        const json_t *master = ctl_node_in(service, text_at(service, "holder"));

        return master_is(service, "releasing") ||
               (master_is(service, "switching") && bool_at(service, "database") &&
                !is_at(master, "database", "running"));
}

/* The master learns of a cancellation only through the store, and may have begun to shut down by then. */
static bool is_move_decided(struct waiting *w, const json_t *unused, void *ret_goes_on)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        /* In this order, so that the status is not older than the result. */
        const json_t *result = move_find_result(w, &a), *service = waiting_fetch(w);
        enum outcome outcome = outcome_parse(text_at(result, "text"));
        bool *goes_on = ret_goes_on;

        (void)unused;
        *goes_on = true;
        if (integer_at(service, "epoch") > w->epoch || (!result && master_is_closing(service)))
                return true;
        if (result) {
                *goes_on = outcome != OUTCOME_UNDONE && outcome != OUTCOME_REFUSED;
                return true;
        }
        *goes_on = master_is(service, "switching");
        return !*goes_on && waiting_elapsed(w) >= RESULT_GRACE;
}

static bool move_goes_on(struct waiting *w)
{
        bool goes_on = true;

        w->began = ctl_now();
        w->timeout = HOOK_TIMEOUT;
        w->skips_status = true;
        (void)waiting_until(w, is_move_decided, &goes_on); /* the last look stands */
        return goes_on;
}

static enum ctl_exit fail_too_late(const struct waiting *w)
{
        return ctl_fail(
                w->c, CTL_NO,
                "too late: the master of %s is already changing; see \"failoverctl status\"",
                w->service);
}

/* A drain has no order in the store, so only the member that runs it can cancel it. */
static enum ctl_exit check_nothing_goes_on(struct waiting *w)
{
        const json_t *service = waiting_fetch(w);
        const char *holder = text_at(service, "holder");

        if (has_value(service, "order") ||
            !(master_prepares(service) || master_is(service, "switching")))
                return CTL_YES;
        if (master_is_closing(service) || is_at(w->c->status.body, "node", holder))
                return fail_too_late(w);
        return ctl_fail(
                w->c, CTL_NO,
                "nothing was cancelled: to cancel a drain or a restart of %s, run this command there",
                holder);
}

enum ctl_exit ctl_cancel(struct ctl *c)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        struct waiting w = waiting_begin(c, UNDO_TIMEOUT);
        enum ctl_exit exit_status;
        char url[CTL_URL_SIZE];
        const json_t *service;
        bool is_moving, is_idle;

        w.before = move_result_number(&w);
        service = waiting_fetch(&w);
        is_moving = has_value(service, "order");
        w.epoch = integer_at(service, "order.epoch");
        if (is_upgrading(service))
                return waiting_until(&w, is_upgrade_called_off, &exit_status)
                               ? exit_status
                               : waiting_end_late(&w);
        if (!is_moving && is_cloning(c, service))
                return cancel_clone(&w, service);
        if (!is_moving && procedure_cancel_local(c, RECORD_IN_FILE, &exit_status))
                return exit_status;
        order_url(url, w.service, "cancel");
        if (c->options.force)
                ctl_url_add(url, "force", "true");
        order_ask(c, CTL_POST, url, &a);
        if (!order_was_accepted(&a))
                return ctl_complain(c, &a);
        if (has_value(a.body, "procedure"))
                return procedure_follow_cancel(c, value_at(a.body, "procedure"));
        if (is_moving && move_goes_on(&w))
                return fail_too_late(&w);
        is_idle = !is_moving && is_false_at(a.body, "changed");
        exit_status = is_idle ? check_nothing_goes_on(&w) : CTL_YES;
        /* Such a record holds nothing up, so it comes last. */
        if (is_idle && exit_status == CTL_YES &&
            procedure_cancel_local(c, RECORD_IN_OWN_FILE, &exit_status))
                return exit_status;
        if (exit_status == CTL_YES)
                order_print_done(c, &a, "no longer has a pending operation");
        return exit_status;
}
