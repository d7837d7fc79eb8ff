/* The table of all services, with its filter and its selection. */
#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/top/top.h"
#include "daemon/problems/problems.h"

const char *top_print_lag(const json_t *node, int64_t lag, char ret[static 32])
{
        if (!has_value(node, "gtid"))
                return ctl_print_bytes((uint64_t)lag, ret);
        (void)snprintf(ret, 32, "%" PRId64 " trx", lag);
        return ret;
}

/* The most severe one, or NULL. */
static const json_t *problem_of(const struct top *t, const json_t *service)
{
        const json_t *problem, *worst = NULL;
        size_t i;

        json_array_foreach(json_object_get(t->feed.status, "problems"), i, problem)
                if (is_at(problem, "service", text_at(service, "name")) &&
                    (!worst || problem_severity(problem) > problem_severity(worst)))
                        worst = problem;
        return worst;
}

static bool is_listed(const struct top *t, const json_t *service)
{
        return strcasestr(text_at(service, "name"), t->filter) ||
               strcasestr(text_at(service, "holder"), t->filter) ||
               strcasestr(text_at(problem_of(t, service), "severity"), t->filter) ||
               strcasestr(text_at(problem_of(t, service), "code"), t->filter);
}

/* A notice passes too quickly to move a row for it. */
static enum problem_severity urgency_of(const struct top *t, const json_t *service)
{
        const json_t *problem = problem_of(t, service);

        return problem ? problem_severity(problem) : PROBLEM_NOTICE;
}

/* The rows of the table, the most urgent first. Returns their number. */
static int list_rows(const struct top *t, const json_t *ret[static SERVICES_MAX])
{
        const json_t *service;
        int n = 0;
        size_t i;

        for (size_t urgency = PROBLEM_SEVERITIES; urgency-- > 0;)
                json_array_foreach(json_object_get(t->feed.status, "services"), i, service)
                        if (n < SERVICES_MAX && urgency_of(t, service) == urgency &&
                            is_listed(t, service))
                                ret[n++] = service;
        return n;
}

void top_select(struct top *t, int by)
{
        const json_t *rows[SERVICES_MAX];
        int n = list_rows(t, rows), at = 0;

        for (int i = 0; i < n; i++)
                if (is_at(rows[i], "name", t->service))
                        at = i + by;
        if (at >= n)
                at = n - 1;
        (void)snprintf(t->service, sizeof(t->service), "%s",
                       n == 0 ? "" : text_at(rows[at < 0 ? 0 : at], "name"));
}

static void draw_state(const struct top *t, const json_t *service, struct sheet *s)
{
        const json_t *problem = problem_of(t, service);

        if (top_feed_is_old(&t->feed) || top_feed_blinding(&t->feed))
                sheet_cell(s, CTL_PLAIN, 9, "unknown");
        else if (is_at(service, "headline.state", "not_served"))
                sheet_cell(s, CTL_RED, 9, "DOWN");
        else if (!problem && has_text(service, "headline.loss"))
                sheet_cell(s, CTL_RED, 9, "loss");
        else if (!problem && is_at(service, "headline.state", "unknown"))
                sheet_cell(s, CTL_YELLOW, 9, "unknown");
        else if (!problem)
                sheet_cell(s, CTL_GREEN, 9, "ok");
        else
                sheet_cell(s, problem_severity(problem) == PROBLEM_CRITICAL ? CTL_RED : CTL_YELLOW,
                           9, text_at(problem, "severity"));
}

static void draw_readiness(const json_t *service, struct sheet *s)
{
        const json_t *readiness = json_object_get(service, "can_failover");
        const json_t *loss = json_object_get(service, "possible_loss");
        const json_t *node = ctl_node_in(service, text_at(loss, "node"));
        const char *lost = "";
        char amount[32];

        if (!bool_at(readiness, "possible")) {
                sheet_cell(s, CTL_YELLOW, 23, has_value(readiness, "possible") ? "no" : "unknown");
                return;
        }
        if (node)
                lost = bool_at(loss, "promised") ? "nothing"
                       : integer_at(loss, "amount") == 0
                               ? "commits"
                               : top_print_lag(node, integer_at(loss, "amount"), amount);
        sheet_put(s, CTL_PLAIN, "to ");
        sheet_cell(s, CTL_PLAIN, 10, text_at(readiness, "successor"));
        sheet_cell(s, CTL_PLAIN, 10, lost);
}

/* Names come first: the columns on the right give way to them. */
static int name_width(const struct top *t)
{
        size_t width = strlen("SERVICE"), i;
        const json_t *service;

        json_array_foreach(json_object_get(t->feed.status, "services"), i, service)
                if (strlen(text_at(service, "name")) > width)
                        width = strlen(text_at(service, "name"));
        return (int)width + 2;
}

void top_draw_services_head(const struct top *t, struct sheet *s)
{
        top_draw_quorum(t, s);
        sheet_put(s, CTL_DIM, "%-*s%-9s%-11s%-13s%-10s%s", name_width(t), "SERVICE", "STATE",
                  "MASTER", "FAILOVER", "CAN LOSE", "PROBLEM");
        sheet_end_line(s);
}

int top_draw_services(const struct top *t, struct sheet *s)
{
        const json_t *rows[SERVICES_MAX];
        int n = list_rows(t, rows), width = name_width(t), selected = 0;

        for (int i = 0; i < n; i++) {
                const json_t *service = rows[i];

                s->is_selected = is_at(service, "name", t->service);
                if (s->is_selected)
                        selected = s->line;
                sheet_cell(s, CTL_BOLD, width, text_at(service, "name"));
                draw_state(t, service, s);
                sheet_cell(s, CTL_PLAIN, 11,
                           has_value(service, "holder") ? text_at(service, "holder") : "none");
                draw_readiness(service, s);
                sheet_put(s, CTL_PLAIN, "%-20s", text_at(problem_of(t, service), "code"));
                sheet_end_line(s);
        }
        s->is_selected = false;
        return selected;
}
