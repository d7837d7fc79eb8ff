/* lost: the sums that the history has, and each transaction where its list is on this machine. */
#include <stdlib.h>
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/orders/orders.h"
#include "daemon/failoverctl/services/services.h"
#include "daemon/problems/problems.h"
#include "election/base/charset.h"
#include "election/base/memory.h"
#include "system/clock.h"

#define RECORD_TIMEOUT (10 * USEC_PER_SEC)

/* NULL if it is not here. */
static FILE *open_list(const struct ctl *c, const json_t *event)
{
        if (!c->conf || strcmp(c->conf->node.name, text_at(event, "node")) != 0)
                return NULL;
        return lost_open_file(text_at(event, "details.list"));
}

/* NULL at the end. */
static json_t *next_transaction(FILE *list)
{
        json_t *line = json_loadf(list, JSON_DISABLE_EOF_CHECK, NULL), *tables, *transaction = NULL;
        char at[WALL_TEXT_SIZE];
        json_int_t wall;
        const char *id;

        if (json_unpack(line, "{s:s, s:I, s:o}", "id", &id, "time", &wall, "tables", &tables) == 0)
                transaction = json_pack("{s:s, s:s, s:O}", "id", id, "at",
                                        clock_print_wall((uint64_t)wall, at), "tables", tables);
        json_decref(line);
        return transaction;
}

/* Any user of the database can name a table. */
static void print_harmless(const char *text)
{
        _cleanup_(freep) char *copy = must_copy(text, strlen(text));

        charset_make_printable(copy);
        fputs(copy, stdout);
}

static void print_tables(const json_t *object, const char *separator)
{
        const char *table, *before = "";
        json_t *rows;

        json_object_foreach(json_object_get(object, "tables"), table, rows) {
                json_int_t n = json_integer_value(rows);

                printf("%s", before);
                print_harmless(table);
                if (n > 0)
                        printf(" (%lld row%s)", n, n == 1 ? "" : "s");
                before = separator;
        }
        putchar('\n');
}

static void print_field(const char *label, const char *text)
{
        if (text[0] == '\0')
                return;
        printf("  %-10s ", label);
        print_harmless(text);
        putchar('\n');
}

static void print_loss(const struct ctl *c, const json_t *event, FILE *list)
{
        const json_t *details = json_object_get(event, "details");

        ctl_print_colored(c, stdout, CTL_BOLD, "%s", text_at(event, "node"));
        printf(": %s%s\n", problems_summary(event),
               bool_at(event, "repeated") ? "; the old master has reported these too" : "");
        if (is_at(event, "label", "discarded"))
                puts("  No client saw these succeed, unless it skipped or cancelled the wait for the standby.");
        print_field("found", text_at(event, "at"));
        print_field("noted by", text_at(event, "acknowledged_by"));
        if (json_object_size(json_object_get(details, "tables")) > 0) {
                printf("  tables     ");
                print_tables(details, "\n             ");
        }
        print_field("evidence", text_at(details, "evidence"));
        print_field("read with", text_at(details, "read_with"));
        if (json_object_get(details, "list"))
                printf("  %-10s failoverctl lost %s --sql, as root on %s\n", "rows",
                       c->options.arguments[0], text_at(event, "node"));
        print_field("list", text_at(details, "list"));
        if (!list && json_object_get(details, "list"))
                printf("  The list cannot be read here; run this command as root on %s.\n",
                       text_at(event, "node"));
        for (json_t *t; list && (t = next_transaction(list)); json_decref(t)) {
                printf("    %s  ", text_at(t, "at"));
                print_harmless(text_at(t, "id"));
                printf("  ");
                print_tables(t, ", ");
        }
}

static json_t *read_list(FILE *list)
{
        json_t *transactions = json_array(), *t;

        while ((t = next_transaction(list)))
                (void)json_array_append_new(transactions, t);
        return transactions;
}

/* Whether @list has a loss or doubt of the time @msec, or of any time if that is 0, that is not acknowledged. */
static bool has_open(const json_t *list, int64_t msec)
{
        const json_t *entry;
        size_t i;

        json_array_foreach(list, i, entry)
                if (!bool_at(entry, "acknowledged") &&
                    (msec == 0 || integer_at(entry, "time_ms") == msec))
                        return true;
        return false;
}

static bool has_open_loss(const json_t *recent, int64_t msec)
{
        return has_open(value_at(recent, "losses"), msec) ||
               has_open(value_at(recent, "doubts"), msec);
}

/* Returns a new array of the changes of master that could have lost something, and prints the answer for each. */
static json_t *show_answers(const struct ctl *c, const json_t *changes)
{
        json_t *answers = json_array(), *change;
        size_t i;

        json_array_foreach(changes, i, change) {
                if (strcmp(problems_label(change), "failover") != 0 &&
                    (!has_value(change, "loss") || is_at(change, "loss.basis", "handover") ||
                     is_at(change, "loss.basis", "same_node")))
                        continue;
                (void)json_array_append(answers, change);
                if (c->options.json)
                        continue;
                printf("%s  %s to %s\n  ", text_at(change, "at"), problems_label(change),
                       text_at(change, "node"));
                ctl_print_colored(c, stdout, ctl_loss_color(change), "%s",
                                  has_value(change, "loss") ? text_at(change, "loss.text")
                                                            : "No answer is on record.");
                if (has_text(change, "acknowledged_by"))
                        printf("\n  Acknowledged by %s.", text_at(change, "acknowledged_by"));
                putchar('\n');
        }
        return answers;
}

static void show_losses(const struct ctl *c, const json_t *body)
{
        json_auto_t *recent = problems_recent(body);
        json_t *losses = json_array(), *event;
        json_t *answer = json_pack("{s:s, s:o, s:o}", "service", text_at(body, "service"), "lost",
                                   losses, "changes", show_answers(c, value_at(body, "history")));
        size_t i;

        json_array_foreach(json_object_get(body, "events"), i, event) {
                FILE *list;

                if (!is_at(event, "kind", "lost"))
                        continue;
                (void)json_array_append(losses, event);
                list = open_list(c, event);
                if (!c->options.json)
                        print_loss(c, event, list);
                else if (list)
                        (void)json_object_set_new(event, "transactions", read_list(list));
                if (list)
                        (void)fclose(list); /* read only */
        }
        if (c->options.json)
                ctl_print_json(answer);
        else if (json_array_size(losses) == 0 && !has_value(answer, "changes.0"))
                puts("no failovers and no lost transactions in the last 30 days");
        else if (has_open_loss(recent, 0))
                printf("\n%sWhen you have dealt with this, run \"failoverctl lost %s --acknowledge\".\n",
                       has_open(value_at(recent, "doubts"), 0)
                               ? "What is not known stays so, unless the old master comes back with all its data.\n"
                               : "",
                       text_at(body, "service"));
        json_decref(answer);
}

static bool is_recorded(struct waiting *w, const json_t *unused, void *last)
{
        const json_t *service = ctl_service_in(ctl_fetch_status(w->c), w->service);

        (void)unused;
        return has_value(service, "recent") &&
               !has_open_loss(value_at(service, "recent"), *(int64_t *)last);
}

/* The member writes to the history in the background. @times are those of the losses. */
static bool wait_until_recorded(struct ctl *c, const json_t *times)
{
        int64_t last = json_integer_value(json_array_get(times, json_array_size(times) - 1));
        struct waiting w = waiting_begin(c, RECORD_TIMEOUT);

        w.skips_status = true;
        return waiting_until(&w, is_recorded, &last);
}

static enum ctl_exit acknowledge(struct ctl *c)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE] = "/v1/services/";

        ctl_url_append(url, c->options.arguments[0], false);
        ctl_url_append(url, "/lost/acknowledge", true);
        ctl_ask(c,
                &(struct ctl_question){
                        .method = CTL_POST, .path = url, .timeout = c->options.timeout },
                &a);
        if (a.status != 200 && a.status != 202)
                return ctl_complain(c, &a);
        if (a.status == 202 && !wait_until_recorded(c, value_at(a.body, "losses")))
                return ctl_fail(c, CTL_TIMED_OUT,
                                "the acknowledgement is not recorded yet; it needs a quorum");
        lost_release_files(c);
        if (c->options.json)
                ctl_print_json(a.body);
        else
                puts(a.status == 202
                             ? "acknowledged; the history keeps what was or may have been lost"
                             : "there is nothing to acknowledge");
        return CTL_YES;
}

enum ctl_exit ctl_lost(struct ctl *c)
{
        if (c->options.sql && (c->options.acknowledge || c->options.json))
                return ctl_fail(c, CTL_USAGE, "--sql goes with neither --acknowledge nor --json");
        if (c->options.sql)
                return lost_print_sql(c);
        return c->options.acknowledge ? acknowledge(c) : ctl_show_history(c, show_losses);
}
