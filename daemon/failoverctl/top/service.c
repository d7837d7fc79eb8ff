/* One service: its master, what a failover would do, and its nodes by site. */
#include <string.h>
#include <sys/param.h>

#include "daemon/failoverctl/services/replication.h"
#include "daemon/failoverctl/top/top.h"
#include "daemon/problems/problems.h"

enum { LABEL_WIDTH = 10, SITE_WIDTH_MAX = 22, BARS = 40, HOUR_MSEC = 3600 * 1000 };

static bool is_suspended(const json_t *node)
{
        return strcmp(ctl_string(node, "state"), "suspended") == 0;
}

const char *top_replay_note(const json_t *node)
{
        const json_t *replay = json_object_get(json_object_get(node, "proofs"), "replay");

        if (strcmp(ctl_string(replay, "state"), "failed") == 0)
                return ", replay stalled";
        return problems_node_is_delayed(node) ? ", replay delayed" : "";
}

static void draw_addresses(const json_t *list, struct sheet *s)
{
        const json_t *address;
        size_t i;

        json_array_foreach(list, i, address)
                sheet_put(s, CTL_PLAIN, "%s%s", i == 0 ? ", at " : " ", json_string_value(address));
}

static void draw_master(const json_t *service, struct sheet *s)
{
        sheet_cell(s, CTL_DIM, LABEL_WIDTH, "Service");
        sheet_put(s, CTL_BOLD, "%s: ", ctl_string(service, "name"));
        if (ctl_master_trouble(service))
                sheet_put(s, CTL_RED, "master %s %s", ctl_string(service, "holder"),
                          ctl_master_trouble(service));
        else if (ctl_has(service, "holder"))
                sheet_put(s, CTL_GREEN, "master %s", ctl_string(service, "holder"));
        else
                sheet_put(s, CTL_RED,
                          ctl_bool(service, "master_unknown") ? "master unknown" : "no master");
        if (ctl_bool(service, "paused"))
                sheet_put(s, CTL_YELLOW, ", paused");
        if (ctl_has(service, "order"))
                sheet_put(s, CTL_YELLOW, ", %s under way",
                          ctl_string(json_object_get(service, "order"), "type"));
        draw_addresses(json_object_get(service, "vips"), s);
        draw_addresses(json_object_get(service, "elastic_ips"), s);
        sheet_end_line(s);
}

static void draw_prospect(const json_t *service, struct sheet *s)
{
        const json_t *prospect = json_object_get(service, "can_failover");
        char loss[CTL_CELL_SIZE] = "";
        FILE *file;

        sheet_cell(s, CTL_DIM, LABEL_WIDTH, "Failover");
        if (ctl_bool(prospect, "possible")) {
                sheet_put(s, CTL_GREEN, "would work, to %s", ctl_string(prospect, "successor"));
                sheet_end_line(s);
        } else {
                sheet_put(s, CTL_YELLOW, "%s",
                          ctl_has(prospect, "possible") ? "no: " : "unknown: ");
                sheet_wrap(s, CTL_PLAIN, ctl_string(prospect, "reason"));
        }
        if (!ctl_has(service, "possible_loss") || !(file = fmemopen(loss, sizeof(loss) - 1, "w")))
                return;
        ctl_print_loss(file, json_object_get(service, "possible_loss"), "");
        (void)fclose(file); /* a text that is too long is cut */
        sheet_cell(s, CTL_DIM, LABEL_WIDTH, "Loss");
        sheet_wrap(s, CTL_PLAIN, loss);
}

static void draw_replication(const json_t *node, struct sheet *s)
{
        char lag[32];

        if (!ctl_bool(node, "streaming")) {
                sheet_put(s, CTL_YELLOW, "not streaming, database %s",
                          ctl_string(node, "database"));
                return;
        }
        sheet_put(s, CTL_PLAIN, "%s %s", ctl_bool(node, "synchronous") ? "<==sync==" : "<--async--",
                  ctl_has(node, "upstream") ? ctl_string(node, "upstream") : "somewhere");
        if (ctl_has(node, "lag"))
                sheet_put(s, CTL_PLAIN, ", lag %s%s",
                          top_print_lag(node, ctl_number(node, "lag"), lag), top_replay_note(node));
}

static void draw_node(const json_t *service, const json_t *node, struct sheet *s)
{
        const char *state = ctl_string(node, "state");
        const json_t *condition;
        size_t i;

        sheet_cell(s, ctl_is_holder(service, node) ? CTL_BOLD : CTL_PLAIN, 12,
                   ctl_string(node, "node"));
        if (!ctl_bool(node, "known") || problems_node_is_silent(service, node)) {
                sheet_put(s, CTL_RED, "silent%s%s", state[0] ? ", was " : "",
                          ctl_state_words(state));
                sheet_end_line(s);
                return;
        }
        sheet_cell(s, CTL_PLAIN, 12, ctl_was_master(service, node) ? "was master" : state);
        if (is_suspended(node))
                sheet_put(s, CTL_RED, "clients wait");
        else if (strcmp(state, "fenced") == 0)
                sheet_put(s, CTL_RED, "release unverified");
        else if (!ctl_bool(service, "database"))
                sheet_put(s, CTL_PLAIN, "%s", ctl_string(node, "role"));
        else if (ctl_is_holder(service, node) && strcmp(ctl_string(node, "database"), "hung") == 0)
                sheet_put(s, CTL_RED, "does not answer");
        else if (ctl_is_holder(service, node))
                sheet_put(s, CTL_PLAIN, "%s",
                          ctl_bool(node, "writable") ? "writable" : "not writable");
        else
                draw_replication(node, s);
        if (ctl_has(node, "checks"))
                sheet_put(s, CTL_PLAIN, " [checks %s]",
                          ctl_string(json_object_get(node, "checks"), "state"));
        json_array_foreach(json_object_get(node, "conditions"), i, condition)
                sheet_put(s, CTL_YELLOW, " [%s]", json_string_value(condition));
        sheet_end_line(s);
}

static void draw_sites(const json_t *service, struct sheet *s)
{
        const json_t *nodes = json_object_get(service, "nodes"), *first, *node;
        int width = LABEL_WIDTH;
        size_t i, k;

        json_array_foreach(nodes, i, node)
                width = MAX(width, MIN((int)strlen(ctl_string(node, "site")) + 1, SITE_WIDTH_MAX));
        sheet_end_line(s);
        json_array_foreach(nodes, i, first) {
                const char *site = ctl_string(first, "site");

                if (ctl_find(nodes, "site", site) != first)
                        continue;
                sheet_cell(s, CTL_DIM, width, site[0] ? site : "Nodes");
                json_array_foreach(nodes, k, node) {
                        if (strcmp(ctl_string(node, "site"), site) != 0)
                                continue;
                        s->column = width;
                        draw_node(service, node, s);
                }
        }
}

/* Each bar has the highest of the values that fall into it, and the last bar is now. */
static void draw_lag(const json_t *lag, const json_t *node, struct sheet *s)
{
        const json_t *values = json_object_get(json_object_get(lag, "nodes"),
                                               ctl_string(node, "node"));
        size_t n = json_array_size(values);
        double levels[BARS], peak = -1;
        char text[32];

        for (size_t i = 0; i < BARS; i++)
                levels[i] = -1;
        for (size_t i = 0; i < n; i++) {
                const json_t *value = json_array_get(values, n - 1 - i);
                size_t ago = i * (size_t)ctl_number(lag, "step_ms") * BARS / HOUR_MSEC;

                if (ago < BARS && json_is_integer(value) &&
                    json_number_value(value) > levels[BARS - 1 - ago])
                        levels[BARS - 1 - ago] = json_number_value(value);
        }
        for (size_t i = 0; i < BARS; i++)
                peak = levels[i] > peak ? levels[i] : peak;
        if (peak < 0)
                return;
        for (size_t i = 0; peak > 0 && i < BARS; i++)
                levels[i] /= peak;
        sheet_cell(s, CTL_DIM, LABEL_WIDTH, "Lag, 1 h");
        sheet_cell(s, CTL_PLAIN, 12, ctl_string(node, "node"));
        sheet_bars(s, levels, BARS);
        sheet_put(s, CTL_PLAIN, " peak %s", top_print_lag(node, (int64_t)peak, text));
        sheet_end_line(s);
}

static void draw_check(const json_t *check, struct sheet *s)
{
        const char *state = ctl_string(check, "state");

        sheet_cell(s, CTL_DIM, LABEL_WIDTH, "Check");
        sheet_cell(s, CTL_PLAIN, 12, ctl_string(check, "name"));
        sheet_cell(s, strcmp(state, "red") == 0 ? CTL_RED : CTL_PLAIN, 12, state);
        sheet_put(s, CTL_PLAIN, "%s", ctl_string(check, "text"));
        sheet_end_line(s);
}

void top_draw_service(const struct top *t, struct sheet *s)
{
        const json_t *service = top_service(t), *entry;
        size_t i;

        draw_master(service, s);
        draw_prospect(service, s);
        top_draw_quorum(t, s);
        draw_sites(service, s);
        json_array_foreach(json_object_get(service, "nodes"), i, entry)
                draw_lag(t->feed.lag, entry, s);
        json_array_foreach(json_object_get(service, "checks_here"), i, entry)
                draw_check(entry, s);
}
