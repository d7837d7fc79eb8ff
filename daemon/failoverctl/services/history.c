/* history and why-not: what happened, and what would happen next. */
#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/services/services.h"
#include "daemon/problems/problems.h"
#include "system/clock.h"

/* The only service of the cluster, when none is named; "" if it has none. Anything but CTL_YES comes after a complaint. */
static enum ctl_exit only_service(struct ctl *c, char ret[static NAME_SIZE])
{
        enum ctl_exit exit_status = CTL_YES;
        const json_t *services = value_at(ctl_fetch_status(c), "services");

        if (c->status.status != 200) {
                exit_status = ctl_complain(c, &c->status);
        } else if (json_array_size(services) == 0) {
                ret[0] = '\0';
        } else if (json_array_size(services) != 1) {
                fprintf(stderr, "failoverctl: there are %zu services; name one\n",
                        json_array_size(services));
                exit_status = CTL_USAGE;
        } else {
                (void)snprintf(ret, NAME_SIZE, "%s",
                               text_at(json_array_get(services, 0), "name"));
        }
        return exit_status;
}

static void ask_service(struct ctl *c, const char *service, const char *verb,
                        struct ctl_answer *ret)
{
        char url[CTL_URL_SIZE] = "/v1/services/";

        ctl_url_append(url, service, false);
        ctl_url_append(url, verb, true);
        ctl_ask(c, &(struct ctl_question){ .path = url, .timeout = c->options.timeout }, ret);
}

bool ctl_is_audit(const json_t *event)
{
        return bool_at(event, "folded") || (is_at(event, "kind", "order") && !has_text(event, "label")) ||
               is_at(event, "kind", "gossip") || is_at(event, "kind", "refused") || is_at(event, "kind", "refused-tls");
}

enum ctl_color ctl_loss_color(const json_t *change)
{
        return is_at(change, "loss.answer", "none") ? CTL_DIM : CTL_RED;
}

const char *ctl_print_outage(const json_t *change, char ret[static 40])
{
        int64_t outage = problems_outage_msec(change);
        char length[32];

        if (is_at(change, "cause", "first"))
                return "";
        (void)snprintf(ret, 40, "%s%s", outage < 0 ? "over " : "",
                       ctl_print_msec(outage < 0 ? integer_at(change, "took_ms") : outage, length));
        return ret;
}

/* A change of master, or an event of another kind. */
static void print_entry(const struct ctl *c, struct ctl_table *t, const json_t *entry)
{
        bool is_change = !json_object_get(entry, "kind");
        bool is_raw = c->options.audit && is_at(entry, "kind", "order");
        int64_t took = integer_at(entry, "took_ms");
        struct ctl_cell *row;
        char length[40];

        if (ctl_is_audit(entry) && !c->options.audit)
                return;
        row = ctl_table_row(t);
        ctl_cell(&row[0], CTL_DIM, "%s", text_at(entry, "at"));
        ctl_cell(&row[1], CTL_PLAIN, "%s", is_raw ? text_at(entry, "kind") : problems_label(entry));
        ctl_cell(&row[2], CTL_BOLD, "%s", text_at(entry, !is_raw && has_text(entry, "label") && has_text(entry, "details.node")
                                                                 ? "details.node" : "node"));
        ctl_cell(&row[5], CTL_PLAIN, "%s", is_raw ? text_at(entry, "text") : problems_summary(entry));
        if (is_change) {
                ctl_cell(&row[3], CTL_PLAIN, "%" PRId64, integer_at(entry, "epoch"));
                ctl_cell(&row[4], CTL_PLAIN, "%s", ctl_print_outage(entry, length));
        } else if (took > 0 && is_at(entry, "kind", "suspended")) {
                ctl_cell(&row[4], CTL_PLAIN, "%s", ctl_print_msec(took, length));
        } else if (took > 0) {
                ctl_cell(&row[5], CTL_PLAIN, "%s (%s)", text_at(entry, "text"), ctl_print_msec(took, length));
        }
        if (has_text(entry, "loss.text"))
                ctl_cell(&ctl_table_row(t)[5], ctl_loss_color(entry), "%s", text_at(entry, "loss.text"));
}

static bool is_earlier(const json_t *entry, const json_t *other)
{
        return entry && strcmp(text_at(entry, "at"), text_at(other, "at")) < 0;
}

/* The member explains the whole history first, so a line keeps a cause that is older. Its times sort as text. */
static void drop_earlier(json_t *entries, uint64_t since)
{
        char limit[WALL_TEXT_SIZE];

        (void)clock_print_wall(since, limit); /* it returns its argument */
        for (size_t i = json_array_size(entries); i-- > 0;)
                if (strcmp(text_at(json_array_get(entries, i), "at"), limit) < 0)
                        (void)json_array_remove(entries, i); /* it is there */
}

static void print_history(const struct ctl *c, const json_t *body)
{
        const json_t *events = json_object_get(body, "events"), *change;
        static const char *const headings[] = { "TIME", "EVENT", "NODE", "EPOCH", "OUTAGE", "DETAILS" };
        struct ctl_table t = { 0 };
        size_t i, next = 0;

        drop_earlier(json_object_get(body, "history"), c->options.since);
        drop_earlier(json_object_get(body, "events"), c->options.since);
        if (c->options.json) {
                ctl_print_json(body);
                return;
        }
        ctl_table_headings(&t, headings, 6);
        json_array_foreach(json_object_get(body, "history"), i, change) {
                while (is_earlier(json_array_get(events, next), change))
                        print_entry(c, &t, json_array_get(events, next++));
                print_entry(c, &t, change);
        }
        while (next < json_array_size(events))
                print_entry(c, &t, json_array_get(events, next++));
        if (t.n_rows == 1)
                puts(c->options.since ? "nothing on record since then" : "no changes of master on record");
        else
                ctl_table_print(c, &t, 0, stdout);
        ctl_table_done(&t);
}

enum ctl_exit ctl_show_history(struct ctl *c, void (*show)(const struct ctl *c, const json_t *body))
{
        char name[NAME_SIZE];
        const char *service = name;
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer a;

        if (c->options.n_arguments > 0)
                service = c->options.arguments[0];
        else
                exit_status = only_service(c, name);
        if (exit_status != CTL_YES)
                return exit_status;
        if (c->options.n_arguments == 0 && name[0] == '\0')
                ctl_ask(c, &(struct ctl_question){ .path = "/v1/history", .timeout = c->options.timeout }, &a);
        else
                ask_service(c, service, "/history", &a);
        if (a.status != 200 || !a.body)
                exit_status = ctl_complain(c, &a);
        else
                show(c, a.body);
        ctl_answer_done(&a);
        return exit_status;
}

enum ctl_exit ctl_history(struct ctl *c)
{
        return ctl_show_history(c, print_history);
}

static void print_verdict(struct ctl_table *t, const json_t *v)
{
        struct ctl_cell *row = ctl_table_row(t);
        bool eligible = bool_at(v, "eligible");

        ctl_cell(&row[0], CTL_BOLD, "%s", text_at(v, "node"));
        if (eligible)
                ctl_cell(&row[1], CTL_GREEN, "eligible, %s",
                         integer_at(v, "rank") == 0 ? "first choice" : "lower rank");
        else
                ctl_cell(&row[1], CTL_RED, "not eligible");
        ctl_cell(&row[2], CTL_PLAIN, "%s", text_at(v, "reason"));
}

/* The verdicts are sorted, so nobody is eligible if the first node is not. */
static void explain(const json_t *body)
{
        const json_t *best = json_array_get(json_object_get(body, "verdicts"), 0);

        if (has_value(body, "replication") && bool_at(body, "lease_is_free") && !bool_at(best, "eligible"))
                printf("No node is eligible. Repair one, bring the last master back, or accept a loss of data with "
                       "\"failoverctl failover %s --to NODE\".\n",
                       text_at(body, "service"));
        else
                ctl_explain_replication(body);
}

/* Prints those of @node, or all; returns the exit status. */
static enum ctl_exit print_verdicts(struct ctl *c, const json_t *body, const char *node)
{
        struct ctl_table t = { .n_columns = 3 };
        enum ctl_exit exit_status = CTL_YES;
        const json_t *v;
        size_t i;

        json_array_foreach(json_object_get(body, "verdicts"), i, v) {
                if (node && strcmp(node, text_at(v, "node")) != 0)
                        continue;
                print_verdict(&t, v);
                if (node && !bool_at(v, "eligible"))
                        exit_status = CTL_NO;
        }
        if (node && t.n_rows == 0) {
                fprintf(stderr, "failoverctl: %s is not a member of this service\n", node);
                exit_status = CTL_USAGE;
        }
        if (c->options.json)
                ctl_print_json(body);
        else
                ctl_table_print(c, &t, 0, stdout);
        if (!c->options.json)
                ctl_print_elastic(json_object_get(body, "verdicts"), node);
        if (!c->options.json && !node)
                explain(body);
        if (!c->options.json && has_value(body, "uninformed"))
                printf("! %s, so these verdicts may be outdated; ask another member\n", text_at(body, "uninformed"));
        ctl_table_done(&t);
        return exit_status;
}

enum ctl_exit ctl_why_not(struct ctl *c)
{
        const char *node = c->options.n_arguments > 1 ? c->options.arguments[1] : NULL;
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer a;

        ask_service(c, c->options.arguments[0], "/why-not", &a);
        if (a.status == 200 && a.body)
                exit_status = print_verdicts(c, a.body, node);
        else
                exit_status = ctl_complain(c, &a);
        ctl_answer_done(&a);
        return exit_status;
}
