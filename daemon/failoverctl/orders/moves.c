/* switchover and failover. The result of such an order is a key with an index of its own. */
#include "daemon/failoverctl/orders/orders.h"
#include "election/base/status/outcome.h"
#include "system/clock.h"

#define MOVE_TIMEOUT (90 * USEC_PER_SEC) /* longer than the order itself lives */
#define RESULT_GRACE (2 * USEC_PER_SEC)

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

/* What was begun and had to be undone is a failure; what was not begun was refused. */
static enum ctl_exit print_result(struct waiting *w, const json_t *result)
{
        const char *text = text_at(result, "text");
        enum outcome outcome = outcome_parse(text);
        bool was_begun = outcome == OUTCOME_UNDONE || outcome == OUTCOME_FAILED;
        char done[NAME_SIZE + 64];

        if (!bool_at(result, "ok"))
                return waiting_end(w, was_begun ? CTL_NO : CTL_REFUSED, text);
        (void)snprintf(done, sizeof(done), "done: %s is the master of %s",
                       text_at(waiting_fetch(w), "holder"), w->service);
        return waiting_end(w, CTL_YES, done);
}

bool move_has_ended(struct waiting *w, enum ctl_exit *ret)
{
        struct ctl_answer a;
        const json_t *result;
        bool ended;

        get_result(w, &a);
        result = json_object_get(a.body, "result");
        ended = json_is_object(result) && integer_at(result, "index") > w->before &&
                integer_at(result, "epoch") == w->epoch;
        if (ended)
                *ret = print_result(w, result);
        ctl_answer_done(&a);
        return ended;
}

static enum ctl_exit follow_move(struct waiting *w)
{
        enum ctl_exit exit_status;
        usec_t gone_since = 0;

        while (!waiting_is_late(w)) {
                const json_t *service = waiting_fetch(w);
                bool gone = service && !has_value(service, "order");
                bool has_moved = integer_at(service, "epoch") > w->epoch;

                waiting_show_progress(w, service);
                if (move_has_ended(w, &exit_status))
                        return exit_status;
                /* The result is written behind the end of the order: it may still be on its way. */
                if (!gone)
                        gone_since = 0;
                else if (gone_since == 0)
                        gone_since = ctl_now();
                else if (ctl_now() - gone_since > RESULT_GRACE && has_moved)
                        break; /* a slow promotion has outlasted the order */
                else if (ctl_now() - gone_since > RESULT_GRACE)
                        return waiting_end(
                                w, CTL_TIMED_OUT,
                                "no node carried out the command; see \"failoverctl status\"");
                ctl_pause(POLL_INTERVAL);
        }
        return waiting_end_late(w);
}

static enum ctl_exit move(struct ctl *c, const char *verb)
{
        struct waiting w = waiting_begin(c, MOVE_TIMEOUT);
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        waiting_for_cluster(&w);
        w.before = move_result_number(&w);
        order_url(url, w.service, verb);
        if (c->options.to)
                ctl_url_add(url, "to", c->options.to);
        order_ask(c, CTL_POST, url, &a);
        if (!order_was_accepted(&a))
                return ctl_complain(c, &a);
        w.epoch = integer_at(a.body, "epoch");
        if (!c->options.timeout && has_value(a.body, "hooks_ms"))
                w.timeout += (usec_t)integer_at(a.body, "hooks_ms") * USEC_PER_MSEC;
        return follow_move(&w);
}

enum ctl_exit ctl_switchover(struct ctl *c)
{
        char at[WALL_TEXT_SIZE], done[WALL_TEXT_SIZE + 64];

        if (c->options.at == 0)
                return move(c, "switchover");
        (void)snprintf(done, sizeof(done),
                       "will switch over at %s; \"failoverctl cancel\" withdraws this",
                       clock_print_wall((uint64_t)c->options.at * USEC_PER_SEC, at)); /* fits */
        return order_send(c, "switchover", done);
}

/* A failover to a node that waits for a fence device states that the old master is off (F6). */
static bool confirms_failover(struct ctl *c)
{
        const char *name = c->options.arguments[0], *to = c->options.to, *victim;
        char question[512], risk[256] = LOSS;
        const json_t *service = ctl_service_in(ctl_fetch_status_here(c), name);

        (void)snprintf(question, sizeof(question),
                       "Make %s the master of %s, and lose all data that it does not have?", to,
                       name);
        victim = text_at(service, "fencing.powering_off");
        if (victim[0] && is_at(service, "holder", to)) {
                (void)snprintf(risk, sizeof(risk),
                               "unless %s is off, this can make two masters; also, " LOSS, victim);
                (void)snprintf(question, sizeof(question),
                               "Unless %s is off, %s can have two masters. Is it off, and "
                               "do you accept the loss of all data that %s does not have?",
                               victim, name, to);
        }
        return ctl_is_confirmed(c, question, risk);
}

enum ctl_exit ctl_failover(struct ctl *c)
{
        if (!c->options.to) {
                fputs("failoverctl: name the new master with --to NODE\n", stderr);
                return CTL_USAGE;
        }
        return c->options.yes || confirms_failover(c) ? move(c, "failover") : CTL_REFUSED;
}
