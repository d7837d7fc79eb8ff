/* One service: its master, what a failover would do, and its nodes by site. */
#include <string.h>
#include <sys/param.h>

#include "daemon/failoverctl/services/services.h"
#include "daemon/failoverctl/top/top.h"
#include "daemon/problems/problems.h"

enum { LABEL_WIDTH = 10, SITE_WIDTH_MAX = 22, BARS = 40, HOUR_MSEC = 3600 * 1000 };

static bool is_suspended(const json_t *node)
{
        return is_at(node, "state", "suspended");
}

const char *top_replay_note(const json_t *node)
{
        const json_t *replay = value_at(node, "proofs.replay");

        if (is_at(replay, "state", "failed"))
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
        sheet_put(s, CTL_BOLD, "%s: ", text_at(service, "name"));
        if (ctl_master_trouble(service))
                sheet_put(s, CTL_RED, "master %s %s", text_at(service, "holder"),
                          ctl_master_trouble(service));
        else if (has_value(service, "holder"))
                sheet_put(s, CTL_GREEN, "master %s", text_at(service, "holder"));
        else
                sheet_put(s, CTL_RED,
                          bool_at(service, "master_unknown") ? "master unknown" : "no master");
        if (bool_at(service, "paused"))
                sheet_put(s, CTL_YELLOW, ", paused");
        draw_addresses(json_object_get(service, "vips"), s);
        draw_addresses(json_object_get(service, "elastic_ips"), s);
        sheet_end_line(s);
}

static void draw_readiness(const json_t *service, struct sheet *s)
{
        const json_t *readiness = json_object_get(service, "can_failover");
        char loss[CTL_CELL_SIZE] = "";
        FILE *file;

        sheet_cell(s, CTL_DIM, LABEL_WIDTH, "Failover");
        if (bool_at(readiness, "possible")) {
                sheet_put(s, CTL_GREEN, "would work, to %s", text_at(readiness, "successor"));
                sheet_end_line(s);
        } else {
                sheet_put(s, CTL_YELLOW, "%s",
                          has_value(readiness, "possible") ? "would not work: " : "unknown: ");
                sheet_wrap(s, CTL_PLAIN, text_at(readiness, "reason"));
        }
        if (!has_value(service, "possible_loss") || !(file = fmemopen(loss, sizeof(loss) - 1, "w")))
                return;
        ctl_print_loss(file, json_object_get(service, "possible_loss"), "");
        (void)fclose(file); /* a text that is too long is cut */
        sheet_cell(s, CTL_DIM, LABEL_WIDTH, "Loss");
        sheet_wrap(s, CTL_PLAIN, loss);
}

static void draw_replication(const json_t *service, const json_t *node, struct sheet *s)
{
        char lag[32];

        if (ctl_has_silent_upstream(service, node)) {
                sheet_put(s, CTL_YELLOW, "streamed from %s, which is silent",
                          text_at(node, "upstream"));
                return;
        }
        if (!bool_at(node, "streaming")) {
                sheet_put(s, CTL_YELLOW, "not streaming, database %s",
                          problems_database_words(node));
                return;
        }
        sheet_put(s, CTL_PLAIN, "%s %s", bool_at(node, "synchronous") ? "<==sync==" : "<--async--",
                  has_value(node, "upstream") ? text_at(node, "upstream") : "somewhere");
        if (has_value(node, "lag"))
                sheet_put(s, CTL_PLAIN, ", lag %s%s",
                          top_print_lag(node, integer_at(node, "lag"), lag), top_replay_note(node));
}

static void draw_node(const json_t *service, const json_t *node, struct sheet *s)
{
        const char *state = text_at(node, "state");
        const json_t *condition;
        size_t i;

        sheet_cell(s, ctl_is_holder(service, node) ? CTL_BOLD : CTL_PLAIN, 12,
                   text_at(node, "node"));
        if (ctl_is_unheard(service, node)) {
                sheet_put(s, CTL_RED, "silent%s%s", state[0] ? ", was " : "",
                          problems_state_words(state));
                sheet_end_line(s);
                return;
        }
        sheet_cell(s, CTL_PLAIN, 12,
                   ctl_was_master(service, node) ? "was master" : problems_state_words(state));
        if (is_suspended(node))
                sheet_put(s, CTL_RED, "clients wait");
        else if (strcmp(state, "fenced") == 0)
                sheet_put(s, CTL_RED, "may not have stopped serving");
        else if (!bool_at(service, "database"))
                sheet_put(s, CTL_PLAIN, "%s", text_at(node, "role"));
        else if (ctl_is_holder(service, node) && is_at(node, "database", "hung"))
                sheet_put(s, CTL_RED, "does not answer");
        else if (ctl_is_holder(service, node))
                sheet_put(s, CTL_PLAIN, "%s",
                          bool_at(node, "writable") ? "writable" : "not writable");
        else
                draw_replication(service, node, s);
        if (has_value(node, "checks"))
                sheet_put(s, CTL_PLAIN, " [checks %s]", text_at(node, "checks.state"));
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
                width = MAX(width, MIN((int)strlen(text_at(node, "site")) + 1, SITE_WIDTH_MAX));
        sheet_end_line(s);
        json_array_foreach(nodes, i, first) {
                const char *site = text_at(first, "site");

                if (find_by(nodes, "site", site) != first)
                        continue;
                sheet_cell(s, CTL_DIM, width, site[0] ? site : "Nodes");
                json_array_foreach(nodes, k, node) {
                        if (!is_at(node, "site", site))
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
                                               text_at(node, "node"));
        size_t n = json_array_size(values);
        double levels[BARS], peak = -1;
        char text[32];

        for (size_t i = 0; i < BARS; i++)
                levels[i] = -1;
        for (size_t i = 0; i < n; i++) {
                const json_t *value = json_array_get(values, n - 1 - i);
                size_t ago = i * (size_t)integer_at(lag, "step_ms") * BARS / HOUR_MSEC;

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
        sheet_cell(s, CTL_PLAIN, 12, text_at(node, "node"));
        sheet_bars(s, levels, BARS);
        sheet_put(s, CTL_PLAIN, " peak %s", top_print_lag(node, (int64_t)peak, text));
        sheet_end_line(s);
}

static void draw_check(const json_t *check, struct sheet *s)
{
        const char *state = text_at(check, "state");

        sheet_cell(s, CTL_DIM, LABEL_WIDTH, "Check");
        sheet_cell(s, CTL_PLAIN, 12, text_at(check, "name"));
        sheet_cell(s, strcmp(state, "red") == 0 ? CTL_RED : CTL_PLAIN, 12, state);
        sheet_put(s, CTL_PLAIN, "%s", text_at(check, "text"));
        sheet_end_line(s);
}

void top_draw_service(const struct top *t, struct sheet *s)
{
        const json_t *service = top_service(t), *entry;
        size_t i;

        draw_master(service, s);
        draw_readiness(service, s);
        top_draw_quorum(t, s);
        draw_sites(service, s);
        json_array_foreach(json_object_get(service, "nodes"), i, entry)
                draw_lag(t->feed.lag, entry, s);
        json_array_foreach(json_object_get(service, "checks_here"), i, entry)
                draw_check(entry, s);
}
