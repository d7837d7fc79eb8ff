/* switchover, failover and cancel. The result of a move is a key with an index of its own. */
#include <string.h>

#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/problems/problems.h"
#include "election/base/status/outcome.h"
#include "election/base/words.h"
#include "system/clock.h"

#define MOVE_TIMEOUT (90 * USEC_PER_SEC) /* longer than the order itself lives */
#define QUICK USEC_PER_SEC /* a preparation that ends by then is not worth a line */
#define RESULT_GRACE (2 * USEC_PER_SEC)
#define CANCEL_TIMEOUT (10 * USEC_PER_SEC) /* for a master that is in its before_demote hook */

static void get_result(struct waiting *w, struct ctl_answer *ret)
{
        char url[CTL_URL_SIZE];

        order_url(url, w->service, "result");
        order_ask(w->c, CTL_GET, url, ret);
}

int64_t move_result_number(struct waiting *w)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        get_result(w, &a);
        return integer_at(a.body, "result.index");
}

/* The result of the order that @w follows, or NULL. It lives as long as @a. */
static const json_t *find_result(struct waiting *w, struct ctl_answer *a)
{
        const json_t *result;

        get_result(w, a);
        result = json_object_get(a->body, "result");
        return integer_at(result, "index") > w->before && integer_at(result, "epoch") == w->epoch
                       ? result
                       : NULL;
}

/* @from is the master that was to go, or empty. A member of an earlier version can say "done" although it is back. */
static enum ctl_exit print_arrival(struct waiting *w, const char *from, const char *detail)
{
        const char *holder = text_at(waiting_fetch(w), "holder");
        char text[2 * NAME_SIZE + 256];

        if (from[0] && strcmp(holder, from) == 0) {
                words_print(text, sizeof(text), "undone: %s is the master of %s again", from,
                            w->service);
                return waiting_end(w, CTL_NO, text);
        }
        words_print(text, sizeof(text), "done: %s is the master of %s%s%s", holder, w->service,
                    detail[0] ? "; " : "", detail);
        return waiting_end(w, CTL_YES, text);
}

/* What was begun and had to be undone is a failure; what was not begun was refused. */
static bool has_ended(struct waiting *w, const char *from, enum ctl_exit *ret)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        const json_t *result = find_result(w, &a);
        const char *text = text_at(result, "text"), *outage = strstr(text, ": ");
        enum outcome outcome = outcome_parse(text);
        bool was_begun = outcome == OUTCOME_UNDONE || outcome == OUTCOME_FAILED;

        if (!result)
                return false;
        *ret = bool_at(result, "ok") ? print_arrival(w, from, outage ? outage + 2 : "")
                                     : waiting_end(w, was_begun ? CTL_NO : CTL_REFUSED, text);
        return true;
}

bool move_has_ended(struct waiting *w, enum ctl_exit *ret)
{
        return has_ended(w, "", ret);
}

static const json_t *master_of(const json_t *service)
{
        return ctl_node_in(service, text_at(service, "holder"));
}

static bool master_is(const json_t *service, const char *state)
{
        return is_at(master_of(service), "state", state) &&
               !problems_node_is_silent(service, master_of(service));
}

static bool master_prepares(const json_t *service)
{
        return master_is(service, "master") && has_text(master_of(service), "progress");
}

/* What the master does before it shuts down, if that takes a while. Returns whether it is at work. */
static bool show_preparation(struct waiting *w, const json_t *service)
{
        const json_t *master = master_of(service);
        bool prepares = master_prepares(service);
        char text[256];

        if (prepares && !w->c->options.json && waiting_elapsed(w) >= QUICK) {
                words_print(text, sizeof(text),
                            "%s is still serving; \"failoverctl cancel %s\" keeps it the master",
                            text_at(master, "node"), w->service);
                if (!w->has_told_of_cancel)
                        waiting_tell(w, text);
                w->has_told_of_cancel = true;
                waiting_show_figure(w, text_at(master, "progress"));
                (void)fflush(stdout); /* for people who watch */
        }
        return prepares || master_is(service, "switching");
}

/* The order has expired, or was cancelled too late. Then the next master does not know of it, and reports nothing. */
static enum ctl_exit end_without_result(struct waiting *w, const json_t *service, const char *from)
{
        const char *to = w->c->options.to;

        if (integer_at(service, "epoch") <= w->epoch)
                return waiting_end(w, CTL_TIMED_OUT,
                                   "no node carried out the command; see \"failoverctl status\"");
        if (!master_is(service, "master") ||
            (to && !is_at(service, "holder", to) && !is_at(service, "holder", from)))
                return waiting_end_late(w);
        return print_arrival(w, from, "\"failoverctl history\" says how");
}

static enum ctl_exit follow_move(struct waiting *w, const char *from)
{
        enum ctl_exit exit_status;
        usec_t gone_since = 0, timeout = w->timeout;

        while (!waiting_is_late(w)) {
                const json_t *service = waiting_fetch(w);
                bool gone = service && !has_value(service, "order") &&
                            !master_is(service, "switching") && !master_is(service, "promoting");

                waiting_show_progress(w, service);
                if (show_preparation(w, service) && !w->c->options.timeout)
                        w->timeout = waiting_elapsed(w) + timeout;
                if (has_ended(w, from, &exit_status))
                        return exit_status;
                /* The result is written behind the end of the order: it may still be on its way. */
                if (!gone)
                        gone_since = 0;
                else if (gone_since == 0)
                        gone_since = ctl_now();
                else if (ctl_now() - gone_since > RESULT_GRACE)
                        return end_without_result(w, service, from);
                ctl_pause(POLL_INTERVAL);
        }
        return waiting_end_late(w);
}

static enum ctl_exit schedule(struct ctl *c)
{
        char at[WALL_TEXT_SIZE], done[WALL_TEXT_SIZE + 64];

        (void)snprintf(done, sizeof(done),
                       "will switch over at %s; \"failoverctl cancel\" withdraws this",
                       clock_print_wall((uint64_t)c->options.at * USEC_PER_SEC, at)); /* fits */
        return order_send(c, "switchover", done);
}

static enum ctl_exit move(struct ctl *c, const char *verb,
                          void (*describe)(struct plan *p, const json_t *service))
{
        struct waiting w = waiting_begin(c, MOVE_TIMEOUT);
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE], from[NAME_SIZE] = "";
        struct plan plan = { .c = c, .order = url };
        enum ctl_exit exit_status;

        order_url_by_options(url, c, verb);
        waiting_for_cluster(&w, false);
        exit_status = plan_make(&plan, describe);
        if (exit_status != CTL_YES)
                return exit_status;
        if (!plan_approve(&plan, &exit_status))
                return exit_status;
        if (c->options.at != 0)
                return schedule(c);
        if (plan.risk[0] && !c->options.yes)
                w.began = ctl_now(); /* the operator has taken time to answer */
        if (strcmp(verb, "switchover") == 0)
                words_print(from, sizeof(from), "%s", text_at(waiting_fetch(&w), "holder"));
        w.before = move_result_number(&w);
        order_ask(c, CTL_POST, url, &a);
        if (!order_was_accepted(&a))
                return ctl_complain(c, &a);
        w.epoch = integer_at(a.body, "epoch");
        if (w.epoch != integer_at(ctl_service_in(c->status.body, w.service), "epoch"))
                from[0] = '\0'; /* the master has changed just now */
        if (!c->options.timeout && has_value(a.body, "hooks_ms"))
                w.timeout += (usec_t)integer_at(a.body, "hooks_ms") * USEC_PER_MSEC;
        return follow_move(&w, from);
}

static void describe_takeover(struct plan *p, const json_t *service, const char *to)
{
        plan_step(p, "give the lease and the addresses to %s", to);
        if (!bool_at(service, "database"))
                return;
        plan_step(p, "promote the database on %s", to);
        plan_step(p, "let the other databases follow %s%s", to,
                  bool_at(service, "paused") ? " when the service is resumed" : "");
}

/* Copies the name of the best candidate other than the master to @ret, if there is one. */
static void find_best(struct ctl *c, const json_t *service, char ret[static NAME_SIZE])
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];
        const json_t *verdict;
        size_t i;

        order_url(url, text_at(service, "name"), "why-not");
        order_ask(c, CTL_GET, url, &a);
        json_array_foreach(value_at(a.body, "verdicts"), i, verdict) {
                if (bool_at(verdict, "eligible") && !ctl_is_holder(service, verdict)) {
                        words_print(ret, NAME_SIZE, "%s", text_at(verdict, "node"));
                        return;
                }
        }
}

static void describe_switchover(struct plan *p, const json_t *service)
{
        const struct ctl_options *o = &p->c->options;
        char best[NAME_SIZE] = "the best candidate", at[WALL_TEXT_SIZE];
        const char *to = o->to ? o->to : best, *master = text_at(service, "holder");

        if (o->at != 0)
                plan_step(p, "wait until %s", clock_print_wall(o->at * USEC_PER_SEC, at));
        else if (!o->to)
                find_best(p->c, service, best);
        plan_consult(p, (struct hazard_order){ .verb = "switchover",
                                               .node = ctl_node_in(service, to) ? to : NULL,
                                               .is_scheduled = o->at != 0 });
        if (bool_at(service, "database"))
                plan_step(p, "wait until %s has caught up with %s", to, master);
        plan_step(p, "stop serving on %s; clients pause", master);
        describe_takeover(p, service, to);
}

enum ctl_exit ctl_switchover(struct ctl *c)
{
        return move(c, "switchover", describe_switchover);
}

static void describe_failover(struct plan *p, const json_t *service)
{
        const char *to = p->c->options.to, *victim = text_at(service, "fencing.powering_off");

        plan_consult(p, (struct hazard_order){ .verb = "failover", .node = to });
        if (victim[0] && is_at(service, "holder", to)) {
                plan_step(p, "stop waiting for the fence device of %s", victim);
        } else if (has_text(service, "holder")) {
                plan_step(p, "wait until %s has stopped serving, or its lease has expired",
                          text_at(service, "holder"));
        }
        describe_takeover(p, service, to);
}

enum ctl_exit ctl_failover(struct ctl *c)
{
        if (!c->options.to) {
                fputs("failoverctl: name the new master with --to NODE\n", stderr);
                return CTL_USAGE;
        }
        return move(c, "failover", describe_failover);
}

/* Until before_demote has ended, a master that is switching still serves. */
static bool master_is_closing(const json_t *service)
{
        return master_is(service, "releasing") ||
               (master_is(service, "switching") && bool_at(service, "database") &&
                !is_at(master_of(service), "database", "running"));
}

/* The master learns of a cancellation only through the store, and may have begun to shut down by then. */
static bool goes_on_after_cancel(struct waiting *w)
{
        for (w->began = ctl_now();; ctl_pause(POLL_INTERVAL)) {
                _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
                const json_t *result = find_result(w, &a), *service = waiting_fetch(w);
                enum outcome outcome = outcome_parse(text_at(result, "text"));
                bool is_switching = master_is(service, "switching");

                if (integer_at(service, "epoch") > w->epoch)
                        return true;
                if (result)
                        return outcome != OUTCOME_UNDONE && outcome != OUTCOME_REFUSED;
                if (master_is_closing(service))
                        return true;
                if (waiting_elapsed(w) >= (is_switching ? CANCEL_TIMEOUT : RESULT_GRACE))
                        return is_switching;
        }
}

static enum ctl_exit fail_too_late(const struct waiting *w)
{
        return ctl_fail(
                w->c, CTL_NO,
                "too late: the master of %s is already changing; see \"failoverctl status\"",
                w->service);
}

/* A drain or a restart has no order in the store, so only the member that runs it can cancel it. */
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
        struct waiting w = waiting_begin(c, MOVE_TIMEOUT);
        enum ctl_exit exit_status;
        char url[CTL_URL_SIZE];
        const json_t *order;
        bool is_moving;

        w.before = move_result_number(&w);
        order = value_at(waiting_fetch(&w), "order");
        is_moving = json_is_object(order);
        if (clone_is_here(c, ctl_service_in(c->status.body, w.service)))
                return clone_cancel(c);
        w.epoch = integer_at(order, "epoch");
        if (!is_moving && procedure_cancel_local(c, &exit_status))
                return exit_status;
        order_url(url, w.service, "cancel");
        if (c->options.force)
                ctl_url_add(url, "force", "true");
        order_ask(c, CTL_POST, url, &a);
        if (!order_was_accepted(&a))
                return ctl_complain(c, &a);
        if (has_value(a.body, "procedure"))
                return procedure_follow_cancel(c, value_at(a.body, "procedure"));
        if (is_moving && goes_on_after_cancel(&w))
                return fail_too_late(&w);
        exit_status = !is_moving && json_is_false(value_at(a.body, "changed"))
                              ? check_nothing_goes_on(&w)
                              : CTL_YES;
        if (exit_status == CTL_YES)
                order_print_done(c, &a, "no longer has a pending operation");
        return exit_status;
}
