/*
 * The history as a story. The members record facts separately: a command, a change of master, a
 * span without a synchronous standby. This file connects them, so that one line tells each event
 * with its cause, its author and its effect.
 */
#include "daemon/problems/internal.h"
#include "election/base/words.h"

enum {
        TEXT_SIZE = 512,
        COMMANDS_MAX = 3,
        /* A master that goes on without a standby within this time does so because of the event. */
        FOLD_MSEC = 15 * 1000,
        CLOCKS_MSEC = 1000, /* by which the effect may seem to come first */
        SEQUEL_MSEC = 60 * 1000, /* between two requests that belong to one action */
};

/* By the trigger in a change's account, or else by its cause. */
/* clang-format off */
static const struct explanation {
        const char *trigger;
        const char *before, *after; /* the old master's name; NULL: the change's own text will do */
        const char *commands[COMMANDS_MAX]; /* that can have ordered it */
} explanations[] = {
        { "switchover",      "an operator moved it from ", "",               { "switchover" } },
        { "failover",        "an operator forced it away from ", "",         { "failover" } },
        { "restart",         "an operator restarted the database on ", "",   { "restart" } },
        { "drain",           "", " was drained",                             { "drain" } },
        { "maintenance",     "", " went into maintenance",                   { "drain" } },
        { "stop",            "failoverd was stopped on ", "",                { "stop", "shutdown" } },
        { "upgrade",         "the database's programs were upgraded on ", "", { 0 } },
        { "failback",        "it failed back from ", " to a node with a higher priority", { 0 } },
        { "address",         "clients could not reach ", "",                 { 0 } },
        { "health",          "the service was unhealthy on ", "",            { 0 } },
        { "database",        "the database failed on ", "",                  { 0 } },
        { "outside_restart", "the database on ", " was restarted outside failoverd", { 0 } },
        { "lease",           "", " could not renew its lease in time",       { 0 } },
        { "silence",         "", " stopped answering, and its lease expired", { 0 } },
        { "step",            "a change of role failed on ", "",              { 0 } },
        { "planned_work",    "it left ", " because of planned work",         { 0 } },
        /* When all members were down, only the log remembers why. */
        { "unknown",         NULL, NULL,                                     { "stop", "shutdown" } },
        { "first",           NULL, NULL,                                     { "bootstrap", "promote", "restore" } },
};
/* clang-format on */

static const struct explanation *explanation_of(const json_t *change)
{
        const char *trigger = is_at(change, "cause", "first") ? "first"
                                                              : text_at(change, "account.trigger");

        for (size_t i = 0; i < sizeof(explanations) / sizeof(explanations[0]); i++)
                if (strcmp(trigger, explanations[i].trigger) == 0)
                        return &explanations[i];
        return NULL;
}

static void fold(json_t *event)
{
        (void)json_object_set(event, "folded", json_true());
}

/* --- Commands */

/* A local user has no address that would tell the machine. */
static void set_author(json_t *entry, const json_t *command)
{
        set_text(entry, "ordered_by", "%s via %s", text_at(command, "details.who"),
                 text_at(command, "node"));
}

static void explain_command(json_t *event)
{
        set_text(event, "label", "%s", text_at(event, "details.command"));
        set_text(event, "summary", "%s", text_at(event, "details.words"));
        /* systemd sends these two, and does not say for whom. */
        if (!is_at(event, "label", "stop") && !is_at(event, "label", "shutdown"))
                set_author(event, event);
}

static json_t *next_command_for_node(const json_t *events, size_t at)
{
        const char *node = text_at(json_array_get(events, at), "details.node");

        while (++at < json_array_size(events))
                if (has_text(json_array_get(events, at), "label") &&
                    is_at(json_array_get(events, at), "details.node", node))
                        return json_array_get(events, at);
        return NULL;
}

/* An action that sends the command @first and then @second gets only one line. */
static void fold_sequels(const json_t *events, const char *first, const char *second)
{
        json_t *event, *next;
        size_t i;

        json_array_foreach(events, i, event) {
                if (!is_at(event, "label", first) || bool_at(event, "folded"))
                        continue;
                next = next_command_for_node(events, i);
                if (is_at(next, "label", second) &&
                    wall_msec_at(next, "at") - wall_msec_at(event, "at") <= SEQUEL_MSEC)
                        fold(next);
        }
}

/* An epoch is the log index of its grant, so this needs the clocks only if the epoch has stayed. */
static bool leads_to(const json_t *command, const json_t *before, const json_t *change)
{
        json_int_t index = integer_at(command, "details.index"),
                   epoch = integer_at(change, "epoch");
        bool is_of_machine = !has_text(command, "service") || is_at(command, "label", "restart");

        if (is_of_machine && !is_at(command, "details.node", text_at(change, "account.from")))
                return false;
        if (is_at(command, "label", "restart") || is_at(command, "label", "promote"))
                return index >= epoch && is_earlier(command, change);
        return index >= integer_at(before, "epoch") && index < epoch;
}

static json_t *command_behind(const json_t *changes, size_t at, const struct explanation *x,
                              const json_t *events)
{
        const json_t *change = json_array_get(changes, at);
        struct last_commands last = { 0 };
        json_t *event;
        size_t i;

        for (size_t k = 0; k < COMMANDS_MAX && x->commands[k]; k++)
                json_array_foreach(events, i, event)
                        if (is_at(event, "label", x->commands[k]) && !bool_at(event, "folded") &&
                            leads_to(event, at > 0 ? json_array_get(changes, at - 1) : NULL,
                                     change))
                                last_commands_note(&last, event);
        return command_in_force(events, last, wall_msec_at(change, "at"));
}

/*
 * Nothing has failed over if the same node is the master again. A master that is stopped last has no
 * quorum to release its lease, so its trigger may not tell of the stop. Returns that command, or NULL.
 */
static json_t *explain_return(const json_t *changes, size_t at, const json_t *events)
{
        static const struct explanation stop = { .commands = { "stop", "shutdown" } };
        json_t *change = json_array_get(changes, at), *command = NULL;

        if (at == 0 || strcmp(problems_change_kind(change), "failover") != 0 ||
            !is_at(change, "node", text_at(json_array_get(changes, at - 1), "node")))
                return NULL;
        if (is_at(change, "account.trigger", "lease") ||
            is_at(change, "account.trigger", "silence") ||
            is_at(change, "account.trigger", "unknown"))
                command = command_behind(changes, at, &stop, events);
        set_text(change, "label", "%s",
                 command || is_at(change, "account.trigger", "stop") ? "start" : "comeback");
        return command;
}

static void explain_change(const json_t *changes, size_t at, const json_t *events)
{
        json_t *change = json_array_get(changes, at), *command;
        const struct explanation *x = explanation_of(change);
        const char *detail = text_at(change, "account.detail");

        if (!x)
                return;
        if (is_at(change, "account.trigger", "outside_restart") &&
            bool_at(change, "account.crashed"))
                set_text(change, "summary", "the database on %s recovered from a crash",
                         text_at(change, "account.from"));
        else if (x->before)
                set_text(change, "summary", "%s%s%s%s%s", x->before,
                         text_at(change, "account.from"), x->after, colon_before(detail), detail);
        command = explain_return(changes, at, events);
        if (!command)
                command = command_behind(changes, at, x, events);
        if (!command)
                return;
        fold(command);
        if (is_at(command, "label", "restore")) {
                set_text(change, "label", "restore");
                set_text(change, "summary", "%s", text_at(command, "summary"));
        }
        if (has_text(command, "ordered_by"))
                set_author(change, command);
        else
                set_text(change, "summary", "%s", text_at(command, "summary"));
}

/* --- Major upgrades */

/* The last entry of @list before @end that has @value at @path. */
static json_t *last_before(const json_t *list, const json_t *end, const char *path,
                           const char *value)
{
        json_t *entry, *found = NULL;
        size_t i;

        json_array_foreach(list, i, entry)
                if (is_at(entry, path, value) && is_earlier(entry, end))
                        found = entry;
        return found;
}

/* Its pause is recorded as a restart, which every version can read. That line has the outage. */
static void explain_upgrade(const json_t *changes, const json_t *events, json_t *outcome)
{
        json_t *command = last_before(events, outcome, "details.command", "upgrade");
        json_t *pause = last_before(changes, outcome, "cause", "restart");
        bool has_paused = command && pause && is_earlier(command, pause) &&
                          integer_at(outcome, "took_ms") > 0;

        if (!command)
                return;
        fold(command);
        set_author(has_paused ? pause : outcome, command);
        if (!has_paused)
                return;
        fold(outcome);
        set_text(pause, "label", "upgrade");
        set_text(pause, "summary", "%s", text_at(outcome, "text"));
}

/* --- Spans without a synchronous standby */

static bool takes_standby_away(const json_t *entry)
{
        static const char *const labels[] = { "stop",  "shutdown",    "restart",
                                              "clone", "maintenance", "member" };

        for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++)
                if (is_at(entry, "label", labels[i]))
                        return !bool_at(entry, "folded");
        return !has_value(entry, "kind") ||
               (is_at(entry, "kind", "upgrade") && !bool_at(entry, "folded"));
}

/* The latest of @found and the entries of @list that can have caused the span that @begin opens. */
static json_t *find_cause(const json_t *list, const json_t *begin, json_t *found)
{
        json_int_t time = wall_msec_at(begin, "at");
        json_t *entry;
        size_t i;

        json_array_foreach(list, i, entry) {
                json_int_t after;

                if (!takes_standby_away(entry) || json_object_get(entry, "unprotected_ms"))
                        continue;
                after = time - wall_msec_at(entry, "at");
                if (after <= FOLD_MSEC && after >= -integer_at(entry, "took_ms") - CLOCKS_MSEC &&
                    (!found || (is_earlier(found, entry) && after >= 0)))
                        found = entry;
        }
        return found;
}

static json_t *find_end(const json_t *events, size_t begin)
{
        for (size_t i = begin + 1; i < json_array_size(events); i++)
                if (is_at(json_array_get(events, i), "kind", "protected"))
                        return json_array_get(events, i);
        return NULL;
}

/* A span that nothing explains keeps a line of its own: the standby has failed. */
static void fold_span(const json_t *changes, const json_t *events, size_t at)
{
        json_t *begin = json_array_get(events, at), *end = find_end(events, at);
        json_t *cause = find_cause(events, begin, find_cause(changes, begin, NULL));

        if (cause && !bool_at(begin, "details.foreign_acks"))
                fold(begin);
        else
                cause = begin;
        if (end)
                fold(end);
        (void)json_object_set(cause, "unprotected_ms",
                              end ? value_at(end, "took_ms") : json_null());
}

/* --- The lines */

static void name_acknowledger(const json_t *events, json_t *entry)
{
        const json_t *acknowledgement = loss_find_acknowledgement(events, entry);

        if (has_text(acknowledgement, "details.by"))
                (void)json_object_set(entry, "acknowledged_by",
                                      value_at(acknowledgement, "details.by"));
}

static void finish_summary(json_t *entry)
{
        char span[TEXT_SIZE] = "", length[LENGTH_SIZE];

        if (has_value(entry, "unprotected_ms"))
                words_print(span, sizeof(span), "; unprotected for %s",
                            print_length(integer_at(entry, "unprotected_ms"), length));
        else if (json_object_get(entry, "unprotected_ms") && !is_at(entry, "kind", "unprotected"))
                words_print(span, sizeof(span), "; unprotected since then");
        if (span[0] || has_text(entry, "ordered_by"))
                set_text(entry, "summary", "%s%s%s%s", problems_summary(entry),
                         has_text(entry, "ordered_by") ? "; ordered by " : "",
                         text_at(entry, "ordered_by"), span);
}

void problems_explain_history(const json_t *changes, const json_t *events, bool has_database)
{
        json_t *entry;
        size_t i;

        if (has_database)
                loss_explain(changes, events);
        json_array_foreach(events, i, entry) {
                if (is_at(entry, "kind", "order") && has_text(entry, "details.command"))
                        explain_command(entry);
                if (is_at(entry, "kind", "drill") && has_text(entry, "details.by"))
                        set_text(entry, "ordered_by", "%s", text_at(entry, "details.by"));
                if (is_at(entry, "kind", PROBLEMS_COMPARED_KIND))
                        fold(entry); /* the change tells the result */
        }
        fold_sequels(events, "shutdown", "shutdown"); /* each of the two units reports it */
        for (i = 0; i < json_array_size(changes); i++)
                explain_change(changes, i, events);
        json_array_foreach(events, i, entry)
                if (is_at(entry, "kind", "upgrade") && has_text(entry, "details.outcome"))
                        explain_upgrade(changes, events, entry);
        fold_sequels(events, "maintenance", "drain");
        json_array_foreach(events, i, entry)
                if (is_at(entry, "kind", "unprotected"))
                        fold_span(changes, events, i);
        json_array_foreach(changes, i, entry)
                if (bool_at(entry, "loss.acknowledged"))
                        name_acknowledger(events, entry);
        json_array_foreach(events, i, entry)
                if (is_at(entry, "kind", "lost"))
                        name_acknowledger(events, entry);
        json_array_foreach(changes, i, entry)
                finish_summary(entry);
        json_array_foreach(events, i, entry)
                finish_summary(entry);
}

const char *problems_summary(const json_t *entry)
{
        return text_at(entry, has_text(entry, "summary") ? "summary" : "text");
}

const char *problems_label(const json_t *entry)
{
        if (has_text(entry, "label"))
                return text_at(entry, "label");
        return has_value(entry, "kind") ? text_at(entry, "kind") : problems_change_kind(entry);
}
