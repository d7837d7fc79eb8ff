/* The procedures of a service, by their records in the status: what is unfinished, and what conflicts. */
#include <string.h>

#include "daemon/problems/internal.h"
#include "election/base/words.h"

const char *problems_name_procedure(const json_t *status, const json_t *record,
                                    char ret[static PROBLEM_TEXT_SIZE])
{
        json_int_t age = integer_at(status, "time_ms") - integer_at(record, "began_ms");
        char length[LENGTH_SIZE];

        words_print(ret, PROBLEM_TEXT_SIZE, "\"%s\"%s%s, ordered by %s%s%s%s",
                    text_at(record, "command"), bool_at(record, "anywhere") ? "" : " on ",
                    bool_at(record, "anywhere") ? "" : text_at(record, "node"),
                    text_at(record, "ordered_by"), age >= 1000 ? " " : "",
                    age >= 1000 ? print_length(age / 1000 * 1000, length) : "",
                    age >= 1000 ? " ago" : "");
        return ret;
}

void problems_of_procedures(json_t *list, const json_t *status, const json_t *service)
{
        struct subject s = { .list = list,
                             .service = json_string_value(value_at(service, "name")) };
        char name[PROBLEM_TEXT_SIZE];
        const json_t *record;
        size_t i;

        json_array_foreach(value_at(service, "procedures"), i, record) {
                bool is_anywhere = bool_at(record, "anywhere");

                s.node = is_anywhere ? NULL : text_at(record, "node");
                (void)problems_name_procedure(status, record, name);
                if (is_at(record, "state", "running"))
                        problem_add(&s, PROBLEM_PROCEDURE_RUNNING, "%s, is running: %s", name,
                                    text_at(record, "text"));
                else if (is_at(record, "state", "unfinished"))
                        problem_advise(problem_add(&s, PROBLEM_PROCEDURE_UNFINISHED,
                                                   "%s, is unfinished: %s", name,
                                                   text_at(record, "text")),
                                       "to finish it, run \"failoverctl %s\"%s%s",
                                       text_at(record, "command"), is_anywhere ? "" : " on ",
                                       is_anywhere ? "" : s.node);
        }
}

/* A removed service is no longer one thing, and a first master that serves may be cloned at once. */
static bool covers_service(const json_t *service, const json_t *record)
{
        return bool_at(record, "covers_service") && !bool_at(service, "removed") &&
               !(is_at(record, "name", "bootstrap") &&
                 is_at(service, "holder", text_at(record, "node")) && !bool_at(service, "paused"));
}

static bool is_clone(const struct problem_claim *claim)
{
        return claim->procedure && strcmp(claim->procedure, "clone") == 0;
}

/* A copy breaks off when its source shuts down, and a master cannot restart and hand over at once. */
static bool meets_at_master(const json_t *service, const json_t *record,
                            const struct problem_claim *claim)
{
        if (is_at(record, "name", "clone"))
                return !claim->procedure || is_at(service, "holder", claim->node);
        return is_at(record, "name", "restart") &&
               is_at(service, "holder", text_at(record, "node")) &&
               (!claim->procedure || is_clone(claim));
}

/* A switchover needs its master and its target to itself. */
static bool meets_switchover(const json_t *service, const struct problem_claim *claim)
{
        const json_t *order = value_at(service, "order");

        return is_at(order, "type", "switchover") && has_text(service, "holder") &&
               integer_at(order, "epoch") == integer_at(service, "epoch") &&
               (!claim->procedure || claim->covers_service || is_clone(claim) ||
                is_at(service, "holder", claim->node) || !has_text(order, "to") ||
                is_at(order, "to", claim->node));
}

bool problems_find_conflict(const json_t *status, const json_t *service,
                            const struct problem_claim *claim, char ret[static PROBLEM_TEXT_SIZE])
{
        bool is_wide = claim->covers_service && !bool_at(service, "removed");
        char name[PROBLEM_TEXT_SIZE];
        const json_t *record;
        size_t i;

        json_array_foreach(value_at(service, "procedures"), i, record) {
                if (!is_at(record, "state", "running") ||
                    (claim->runner && is_at(record, "runner", claim->runner)))
                        continue;
                if (!is_wide && !covers_service(service, record) &&
                    !is_at(record, "node", claim->node) && !meets_at_master(service, record, claim))
                        continue;
                words_print(ret, PROBLEM_TEXT_SIZE, "%s, is running; wait until it has ended%s",
                            problems_name_procedure(status, record, name),
                            has_text(record, "binds") ? "" : ", or run \"failoverctl cancel\"");
                return true;
        }
        if (!meets_switchover(service, claim))
                return false;
        words_print(
                ret, PROBLEM_TEXT_SIZE,
                "a switchover%s%s%s is running; wait until it has ended, or run \"failoverctl cancel\"",
                has_text(service, "order.ordered_by") ? ", ordered by " : "",
                text_at(service, "order.ordered_by"),
                has_text(service, "order.ordered_by") ? "," : "");
        return true;
}
