/* switchover and failover. The result of a move is a key with an index of its own. */
#include <string.h>

#include "daemon/failoverctl/orders/orders.h"
#include "daemon/problems/problems.h"
#include "election/base/status/outcome.h"
#include "election/base/words.h"
#include "system/clock.h"

#define MOVE_TIMEOUT (90 * USEC_PER_SEC) /* longer than the order itself lives */
#define ENTRY_TIMEOUT (10 * USEC_PER_SEC) /* until the history has a change that is complete */
#define QUICK USEC_PER_SEC /* a preparation that ends by then is not worth a line */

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

const json_t *move_find_result(struct waiting *w, struct ctl_answer *a)
{
        const json_t *result;

        get_result(w, a);
        result = json_object_get(a->body, "result");
        return integer_at(result, "index") > w->before && integer_at(result, "epoch") == w->epoch
                       ? result
                       : NULL;
}

struct inquiry {
        int64_t epoch;
        bool is_harmless;
};

/* The new master writes its entry after its promotion. A change that cannot lose commits has no answer about loss. */
static bool is_recorded(struct waiting *w, const json_t *service, void *inquiry)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        struct inquiry *q = inquiry;
        bool has_entry = false, has_doubt = false;
        char url[CTL_URL_SIZE];
        const json_t *change;
        size_t i;

        order_url(url, w->service, "history");
        order_ask(w->c, CTL_GET, url, &a);
        json_array_foreach(value_at(a.body, "history"), i, change) {
                if (integer_at(change, "epoch") <= q->epoch)
                        continue;
                has_entry |= is_at(change, "node", text_at(service, "holder"));
                has_doubt |= has_value(change, "loss") && !is_at(change, "loss.answer", "none");
        }
        q->is_harmless = has_entry && !has_doubt;
        return has_entry;
}

bool move_has_lost_nothing(struct ctl *c, const char *service, int64_t epoch)
{
        struct waiting w = {
                .c = c, .service = service, .began = ctl_now(), .timeout = ENTRY_TIMEOUT
        };
        struct inquiry q = { .epoch = epoch };

        (void)waiting_until(&w, is_recorded, &q); /* the last look stands */
        return q.is_harmless;
}

/* For a switchover that no result vouches for: there is none, or a master of 1.2 has called a failover done. */
static bool may_have_lost(struct waiting *w, const char *verb)
{
        return strcmp(verb, "switchover") == 0 && bool_at(waiting_fetch(w), "database") &&
               !move_has_lost_nothing(w->c, w->service, w->epoch);
}

static enum ctl_exit end_in_doubt(struct waiting *w)
{
        char text[2 * NAME_SIZE + 128];

        words_print(text, sizeof(text), "failed: %s has become the master by a failover, and %s",
                    text_at(waiting_fetch(w), "holder"), OUTCOME_MAY_HAVE_LOST);
        return waiting_end(w, CTL_NO, text);
}

/* @from is the master that was to go, or empty. It may be back by now. */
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

/* Only what was never begun counts as refused. */
static bool has_ended(struct waiting *w, const char *verb, const char *from, enum ctl_exit *ret)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        const json_t *result = move_find_result(w, &a);
        const char *text = text_at(result, "text"), *outage = strstr(text, ": ");

        if (!result)
                return false;
        if (!bool_at(result, "ok"))
                *ret = waiting_end(w, outcome_parse(text) == OUTCOME_REFUSED ? CTL_REFUSED : CTL_NO,
                                   text);
        else if (strstr(text, WORDS_OF(failoverd_1_2, "by a failover, so see")) &&
                 may_have_lost(w, verb))
                *ret = end_in_doubt(w);
        else
                *ret = print_arrival(w, from, outage ? outage + 2 : "");
        return true;
}

bool move_has_ended(struct waiting *w, enum ctl_exit *ret)
{
        return has_ended(w, "failover", "", ret);
}

static const json_t *master_of(const json_t *service)
{
        return ctl_node_in(service, text_at(service, "holder"));
}

bool master_is(const json_t *service, const char *state)
{
        return is_at(master_of(service), "state", state) &&
               !problems_node_is_silent(service, master_of(service));
}

bool master_prepares(const json_t *service)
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
static enum ctl_exit end_without_result(struct waiting *w, const json_t *service, const char *verb,
                                        const char *from)
{
        const char *to = w->c->options.to;

        if (integer_at(service, "epoch") <= w->epoch)
                return waiting_end(w, CTL_TIMED_OUT,
                                   "no node carried out the command; see \"failoverctl status\"");
        if (!master_is(service, "master") ||
            (to && !is_at(service, "holder", to) && !is_at(service, "holder", from)))
                return waiting_end_late(w);
        if (may_have_lost(w, verb))
                return end_in_doubt(w);
        return print_arrival(w, from, "\"failoverctl history\" says how");
}

struct moving {
        const char *verb;
        char from[NAME_SIZE]; /* the master that is to go, or empty */
        usec_t timeout; /* of the change itself, after its preparation */
        usec_t gone_since; /* the order; or 0 */
        enum ctl_exit exit_status;
};

static bool has_moved(struct waiting *w, const json_t *service, void *moving)
{
        struct moving *m = moving;
        bool gone = service && !has_value(service, "order") && !master_is(service, "switching") &&
                    !master_is(service, "promoting");

        waiting_show_progress(w, service);
        if (show_preparation(w, service) && !w->c->options.timeout)
                w->timeout = waiting_elapsed(w) + m->timeout;
        if (has_ended(w, m->verb, m->from, &m->exit_status))
                return true;
        /* The result is written behind the end of the order: it may still be on its way. */
        if (!gone || m->gone_since == 0)
                m->gone_since = gone ? ctl_now() : 0;
        if (!gone || ctl_now() - m->gone_since <= RESULT_GRACE)
                return false;
        m->exit_status = end_without_result(w, service, m->verb, m->from);
        return true;
}

static enum ctl_exit follow_move(struct waiting *w, const char *verb, const char *from)
{
        struct moving m = { .verb = verb, .timeout = w->timeout };

        words_print(m.from, sizeof(m.from), "%s", from);
        ctl_on_interrupt(
                "the %s goes on in the background.\n"
                "To follow it, run \"failoverctl status\". Repeating the command joins it only as long as it runs.\n"
                "To cancel it before the master shuts down, run: failoverctl cancel %s",
                verb, w->service);
        return waiting_until(w, has_moved, &m) ? m.exit_status : waiting_end_late(w);
}

/*
 * Whether the order in the status is the one that this command would give. A forced one asks for more. Once a new
 * master serves, the order may be one whose end this member has yet to hear of.
 */
static bool is_repeated(const struct ctl *c, const json_t *service, const char *verb)
{
        const struct ctl_options *o = &c->options;

        return is_at(service, "order.type", verb) && o->at == 0 && !o->force && !o->dry_run &&
               (!o->to || is_at(service, "order.to", o->to)) &&
               (integer_at(service, "order.epoch") == integer_at(service, "epoch")
                        ? has_text(service, "holder")
                        : master_is(service, "promoting"));
}

static enum ctl_exit join_move(struct waiting *w, const json_t *service, const char *verb)
{
        const char *author = text_at(service, "order.ordered_by");
        bool is_from_holder = strcmp(verb, "switchover") == 0 &&
                              integer_at(service, "order.epoch") == integer_at(service, "epoch");

        if (!w->c->options.json)
                fprintf(stderr, "failoverctl: joining the %s that is running%s%s\n", verb,
                        author[0] ? ", ordered by " : "", author);
        w->epoch = integer_at(service, "order.epoch");
        return follow_move(w, verb, is_from_holder ? text_at(service, "holder") : "");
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
        const json_t *service;

        order_url_by_options(url, c, verb);
        waiting_for_cluster(&w, false);
        w.before = move_result_number(&w);
        service = waiting_fetch(&w);
        if (is_repeated(c, service, verb))
                return join_move(&w, service, verb);
        exit_status = plan_make(&plan, describe);
        if (exit_status != CTL_YES)
                return exit_status;
        if (!plan_approve(&plan, &exit_status))
                return exit_status;
        if (plan.risk[0] && c->options.yes && !c->options.json && strcmp(verb, "switchover") == 0)
                fprintf(stderr, "failoverctl: warning: %s\n", plan.risk);
        if (plan.risk[0] && !c->options.yes) {
                w.began = ctl_now(); /* the operator has taken time to answer */
                c->options.yes = true;
                order_url_by_options(url, c, verb);
        }
        if (c->options.at != 0)
                return schedule(c);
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
        return follow_move(&w, verb, from);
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
