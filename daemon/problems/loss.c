/*
 * Whether a change of master has lost commits. There are three answers, and every display takes
 * them from here: "none", with the reason why that is certain; "lost"; or "unknown", with a bound.
 *
 * Certainty has two sources: what the new master knew when it took over, and the old master's
 * comparison of its data with the new one's. The absence of a report proves nothing, because the
 * old master may have been wiped or replaced.
 */
#include <time.h>

#include "daemon/problems/internal.h"
#include "election/base/units.h"
#include "election/base/words.h"

enum {
        TEXT_SIZE = 320,
        TIME_SIZE = 64,
        CLOCKS_MSEC = 1000, /* by which two members' clocks may differ without a warning */
};

/* One change of master, among the @changes and @events of its service. */
struct inquiry {
        const json_t *changes, *events;
        size_t at;
        json_t *change;
        /* The master before, and the last holder of the lease. They differ after a failed promotion. */
        const char *master, *holder;
};

static bool is_report(const json_t *event)
{
        return is_at(event, "kind", "lost") || is_at(event, "kind", PROBLEMS_COMPARED_KIND);
}

bool loss_is_exact(const json_t *report)
{
        return has_value(report, "details") && !has_value(report, "details.incomplete");
}

const json_t *loss_find_acknowledgement(const json_t *events, const json_t *entry)
{
        json_int_t time = wall_msec_at(entry, "at");
        const json_t *event, *named;
        size_t i, k;

        json_array_foreach(events, i, event)
                if (is_at(event, "kind", PROBLEMS_ACKNOWLEDGED_KIND))
                        json_array_foreach(value_at(event, "details.losses"), k, named)
                                if (json_integer_value(named) == time)
                                        return event;
        return NULL;
}

bool loss_is_acknowledged(const json_t *events, const json_t *entry)
{
        return loss_find_acknowledgement(events, entry) != NULL;
}

/* Later commits were made by a server that somebody had started by hand, and no promise covers them. */
static bool ends_before(const json_t *report, const json_t *change)
{
        return wall_msec_at(report, "details.last") <= wall_msec_at(change, "at") + CLOCKS_MSEC;
}

/* The change that it is about may have left the history, and then no epoch sets it apart from later ones. */
static bool is_left_over(const struct inquiry *q, const json_t *report)
{
        const json_t *before = q->at > 0 ? json_array_get(q->changes, q->at - 1) : NULL;

        if (before && integer_at(report, "details.mastership") >= integer_at(before, "epoch"))
                return false;
        return wall_msec_at(report, "at") + CLOCKS_MSEC < wall_msec_at(q->change, "at");
}

/* A report names the mastership in which its data were written. That of an older agent has only its time. */
static bool is_about(const struct inquiry *q, const json_t *report)
{
        const json_t *next = json_array_get(q->changes, q->at + 1);
        json_int_t mastership = integer_at(report, "details.mastership");

        if (mastership == 0)
                return !is_earlier(report, q->change) && (!next || is_earlier(report, next)) &&
                       ends_before(report, q->change);
        if (is_left_over(q, report))
                return false;
        for (size_t i = q->at; i-- > 0;)
                if (!is_at(json_array_get(q->changes, i), "node", text_at(report, "node")))
                        return mastership > integer_at(json_array_get(q->changes, i), "epoch") &&
                               mastership < integer_at(q->change, "epoch");
        return mastership < integer_at(q->change, "epoch");
}

static json_t *report_of(const struct inquiry *q, const char *node)
{
        json_t *event, *found = NULL;
        size_t i;

        if (is_at(q->change, "node", node))
                return NULL;
        json_array_foreach(q->events, i, event)
                if (is_report(event) && is_at(event, "node", node) && is_about(q, event) &&
                    (!found || is_earlier(event, found)))
                        found = event;
        return found;
}

/* A standby that was ahead of the new master reports some of the old master's commits once more. */
static bool repeats(const json_t *event, const json_t *report)
{
        return is_at(event, "kind", "lost") && !is_at(event, "node", text_at(report, "node")) &&
               !has_value(event, "details.mastership") && has_value(event, "details.first") &&
               is_at(event, "details.first", text_at(report, "details.first")) &&
               wall_msec_at(event, "details.last") <= wall_msec_at(report, "details.last") &&
               integer_at(event, "details.transactions") <=
                       integer_at(report, "details.transactions");
}

/* Why the old master cannot rule out that clients saw the commits of its @report succeed; or empty. */
static const char *doubt_of(const json_t *report)
{
        return text_at(report, has_value(report, "details.bypass") ? "details.bypass"
                                                                   : "details.unwatched");
}

static void mark_report(const struct inquiry *q, json_t *report, bool is_harmless)
{
        json_int_t n = integer_at(report, "details.transactions");
        const char *kind = doubt_of(report)[0] ? "" : "unacknowledged ";

        (void)json_object_set(report, "change", value_at(q->change, "epoch"));
        if (!is_harmless || !is_at(report, "kind", "lost"))
                return;
        set_text(report, "label", "discarded");
        if (n == 0)
                set_text(report, "summary", "%stransactions may have been discarded", kind);
        else
                set_text(report, "summary", "%s%lld %stransaction%s discarded",
                         loss_is_exact(report) ? "" : "about ", n, kind, n == 1 ? "" : "s");
}

static void mark_reports(const struct inquiry *q, json_t *report, bool is_harmless)
{
        json_t *event;
        size_t i;

        mark_report(q, report, is_harmless);
        json_array_foreach(q->events, i, event) {
                if (!repeats(event, report))
                        continue;
                mark_report(q, event, is_harmless);
                (void)json_object_set(event, "repeated", json_true());
        }
}

/* What the new master knew counts only if it took over from the master before. */
static const char *certainty_of(const struct inquiry *q)
{
        if (strcmp(q->master, q->holder) != 0 || is_at(q->change, "account.certainty", "none"))
                return "";
        if (!has_value(q->change, "account") && is_at(q->change, "node", q->master))
                return "same_node";
        return text_at(q->change, "account.certainty");
}

static void answer_none(json_t *loss, const char *basis, const char *node, const json_t *report)
{
        /* clang-format off */
        static const struct {
                const char *basis, *before, *after; /* the old master's name */
        } reasons[] = {
                { "sync",       "the commits of ", " had waited for a synchronous standby" },
                { "handover",   "",                " had stopped and handed over all its data" },
                { "same_node",  "",                " went on with its own data" },
                { "comparison", "the data of ",    " were compared with its successor's" },
        };
        /* clang-format on */
        json_int_t n = integer_at(loss, "discarded");
        char caveat[TEXT_SIZE] = "";

        /* No log shows whether a session has opted out, and only the reader knows the clients. */
        if (n > 0)
                words_print(
                        caveat, sizeof(caveat),
                        " %lld that no standby had confirmed %s discarded, which is a loss only if a client skipped or cancelled that wait.",
                        n, n == 1 ? "was" : "were");
        /* A master that is cut off cannot report a cancel, and looks like one that has died. */
        if (!report && strcmp(basis, "sync") == 0) {
                words_print(
                        caveat, sizeof(caveat),
                        " If a client cancelled that wait at the last moment, it will show when %s rejoins.",
                        node);
                (void)json_object_set(loss, "provisional", json_true());
        }
        set_text(loss, "answer", "none");
        set_text(loss, "basis", "%s", basis);
        for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++)
                if (strcmp(basis, reasons[i].basis) == 0)
                        set_text(loss, "text", "No acknowledged commit was lost: %s%s%s.%s",
                                 reasons[i].before, node, reasons[i].after, caveat);
}

/* The last moment of which the new master knew. */
static void print_last_seen(const json_t *change, char ret[static TIME_SIZE])
{
        json_int_t unseen = integer_at(change, "account.unseen_ms");
        time_t seconds = (wall_msec_at(change, "at") - integer_at(change, "took_ms") - unseen) /
                         1000;
        struct tm tm = { 0 };

        (void)gmtime_r(&seconds, &tm); /* fails only for a year that no clock shows */
        words_print(ret, TIME_SIZE, "for about %lld s from %02d:%02d:%02d UTC",
                    (unseen + 999) / 1000, tm.tm_hour, tm.tm_min, tm.tm_sec);
}

static void print_bound(const struct inquiry *q, char ret[static TEXT_SIZE])
{
        json_int_t behind = integer_at(q->change, "account.behind");
        char amount[48], time[TIME_SIZE] = "after that";

        if (is_at(q->change, "account.unit", "transactions"))
                words_print(amount, sizeof(amount), "%lld transaction%s", behind,
                            behind == 1 ? "" : "s");
        else if (behind < 1024) /* a commit fits into what would be rounded to nothing */
                words_print(amount, sizeof(amount), "%lld bytes", behind);
        else
                size_print_rounded((uint64_t)behind, amount, sizeof(amount));
        if (integer_at(q->change, "account.unseen_ms") > 0)
                print_last_seen(q->change, time);
        words_print(
                ret, TEXT_SIZE,
                " %s lacked %s of what %s had last reported, and may lack what was committed %s.",
                text_at(q->change, "node"), behind > 0 ? amount : "nothing", q->holder, time);
}

static void answer_unknown(const struct inquiry *q, json_t *loss, const char *node,
                           const json_t *report)
{
        const char *cause = text_at(q->change, "account.doubt");
        bool has_stayed = is_at(q->change, "node", node);
        char bound[TEXT_SIZE] = "";

        if (report)
                cause = is_at(report, "label", "discarded") ? doubt_of(report)
                                                            : text_at(report, "details.incomplete");
        /* A database that has lost the end of its log cannot tell how much that was. */
        if (is_at(q->change, "account.certainty", "none") && !(has_stayed && cause[0]))
                print_bound(q, bound);
        if (!cause[0])
                cause = has_stayed ? "it came back with less than it had"
                                   : "no comparison with its data is on record";
        set_text(loss, "answer", "unknown");
        set_text(loss, "text", "It is NOT KNOWN whether commits of %s were lost: %s.%s",
                 node[0] ? node : "the old master", cause, bound);
        (void)json_object_set(loss, "acknowledged",
                              json_boolean(loss_is_acknowledged(q->events, q->change)));
}

/* The answer for the commits of @node. */
static json_t *answer_for(const struct inquiry *q, const char *node)
{
        json_t *report = report_of(q, node), *loss = json_object();
        json_int_t n = integer_at(report, "details.transactions");
        const char *certainty = certainty_of(q);
        bool is_harmless = strcmp(certainty, "sync") == 0 && ends_before(report, q->change) &&
                           !(n > 0 && has_value(report, "details.bypass"));
        bool is_in_doubt = is_harmless && doubt_of(report)[0];

        if (report)
                mark_reports(q, report, is_harmless);
        if (n > 0)
                (void)json_object_set_new(loss, is_harmless ? "discarded" : "transactions",
                                          json_integer(n));
        if (n > 0 && !is_harmless) {
                set_text(loss, "answer", "lost");
                set_text(loss, "text", "%s%lld transaction%s LOST%s%s.",
                         loss_is_exact(report) ? "" : "About ", n, n == 1 ? " was" : "s were",
                         has_value(report, "details.bypass") ? ": " : "",
                         text_at(report, "details.bypass"));
        } else if (certainty[0] && !is_in_doubt) {
                answer_none(loss, certainty, node, report);
        } else if (loss_is_exact(report) && !is_in_doubt) {
                answer_none(loss, "comparison", node, report);
        } else {
                answer_unknown(q, loss, node, report);
        }
        return loss;
}

/* What replication does not carry is lost even if no commit is. */
static void add_costs(const json_t *change)
{
        json_t *loss = json_object_get(change, "loss");

        if (bool_at(change, "account.emptied"))
                set_text(loss, "text", "%s Unlogged tables were EMPTIED.", text_at(loss, "text"));
        if (bool_at(change, "account.stranded"))
                set_text(loss, "text",
                         "%s Logical slots were LEFT BEHIND, or their copies were not ready.",
                         text_at(loss, "text"));
}

static void judge(const struct inquiry *q)
{
        json_auto_t *of_holder = answer_for(q, q->holder);
        json_auto_t *of_master = NULL;

        /* If the master before is back in office, only the failed successor can have had more. */
        if (strcmp(q->master, q->holder) != 0 && !is_at(q->change, "node", q->master))
                of_master = answer_for(q, q->master);
        (void)json_object_set(q->change, "loss",
                              of_master && (!is_at(of_master, "answer", "none") ||
                                            is_at(q->change, "node", q->holder))
                                      ? of_master
                                      : of_holder);
        add_costs(q->change);
}

/* After a restore, no old master reports what was given up, but each standby does. */
static void mark_repeats_among_standbys(const json_t *events)
{
        for (size_t i = json_array_size(events); i-- > 0;) {
                json_t *event = json_array_get(events, i), *other;
                size_t k;

                if (!is_at(event, "kind", "lost") || has_value(event, "change"))
                        continue;
                json_array_foreach(events, k, other)
                        if (is_at(other, "kind", "lost") && !has_value(other, "change") &&
                            !bool_at(other, "repeated") && repeats(event, other))
                                (void)json_object_set(event, "repeated", json_true());
        }
}

void loss_explain(const json_t *changes, const json_t *events)
{
        struct inquiry q = { .changes = changes, .events = events };

        json_array_foreach(changes, q.at, q.change) {
                bool has_account = has_value(q.change, "account");

                q.holder = text_at(q.change, "account.from");
                q.master = q.at > 0 ? text_at(json_array_get(changes, q.at - 1), "node") : q.holder;
                if (!has_account)
                        q.holder = q.master;
                /* Version 1.0 gave no account, and its switchovers need no question mark now. */
                if (has_account ? !is_at(q.change, "account.certainty", "no_commits")
                                : strcmp(problems_change_kind(q.change), "failover") == 0)
                        judge(&q);
        }
        mark_repeats_among_standbys(events);
}
