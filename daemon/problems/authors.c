/*
 * Who has ordered a move, or other work that is under way. The keys of orders do not say it, so it is
 * looked up among the commands in the history.
 */
#include <stdlib.h>

#include "daemon/problems/internal.h"

enum {
        CLOCKS_MSEC = 1000, /* by which two members' clocks may differ without a warning */
        DRAIN_MAX_MSEC = 3600 * 1000,
};

/* When a scheduled command is to be carried out, or 0. */
static json_int_t command_due_msec(const json_t *command)
{
        const char *at = strstr(text_at(command, "details.what"), " at=");

        return at ? strtol(at + strlen(" at="), NULL, 10) % INT64_C(1000000000000) * 1000 : 0;
}

/* Whether an order was refused, undone or has failed after @since_msec, and before @until_msec. */
static bool has_setback(const json_t *events, json_int_t since_msec, json_int_t until_msec)
{
        const json_t *event;
        size_t i;

        json_array_foreach(events, i, event)
                if (is_at(event, "kind", "result") && wall_msec_at(event, "at") > since_msec &&
                    wall_msec_at(event, "at") < until_msec)
                        return true;
        return false;
}

/*
 * The store takes one order and one schedule at a time, so only the last of each can count. A schedule
 * becomes the order when it is due, but not while another order stands.
 */
json_t *command_in_force(const json_t *events, struct last_commands last, json_int_t time_msec)
{
        json_int_t due = command_due_msec(last.scheduled),
                   given = wall_msec_at(last.immediate, "at");

        if (!last.scheduled || due > time_msec + CLOCKS_MSEC)
                return last.immediate;
        /* A refusal can be on record a moment before its command. */
        if (last.immediate && (given > due || !has_setback(events, given - CLOCKS_MSEC, time_msec)))
                return last.immediate;
        return last.scheduled;
}

void last_commands_note(struct last_commands *last, json_t *command)
{
        json_t **place = command_due_msec(command) > 0 ? &last->scheduled : &last->immediate;

        if (integer_at(command, "details.index") >= integer_at(*place, "details.index"))
                *place = command;
}

/* Those of the name @label since @epoch began. Unless @node is NULL, they must be about it. */
static struct last_commands find_last(const json_t *events, const char *label, json_int_t epoch,
                                      const char *node)
{
        struct last_commands last = { 0 };
        json_t *event;
        size_t i;

        json_array_foreach(events, i, event)
                if (is_at(event, "kind", "order") && is_at(event, "label", label) &&
                    integer_at(event, "details.index") >= epoch &&
                    (!node || is_at(event, "details.node", node)))
                        last_commands_note(&last, event);
        return last;
}

static void sign(json_t *work, const json_t *command)
{
        if (json_is_object(work) && has_text(command, "ordered_by"))
                (void)json_object_update_new(
                        work, json_pack("{s:O, s:I}", "ordered_by", value_at(command, "ordered_by"),
                                        "ordered_ms", wall_msec_at(command, "at")));
}

static void sign_order(json_t *order, const json_t *events, json_int_t now_msec)
{
        const struct last_commands last = find_last(events, text_at(order, "type"),
                                                    integer_at(order, "epoch"), NULL);
        const json_t *command = command_in_force(events, last, now_msec);

        /* The command that has followed a setback reaches the history a moment after its order. */
        if (command == last.scheduled ||
            !has_setback(events, wall_msec_at(command, "at"), now_msec + CLOCKS_MSEC))
                sign(order, command);
}

static void sign_drain(json_t *master, const json_t *service, const struct problem_commands *c)
{
        const json_t *command = find_last(c->of_cluster, "drain", integer_at(service, "epoch"),
                                          text_at(master, "node"))
                                        .immediate;
        json_auto_t *drain = json_object();

        if (!command || c->now_msec - wall_msec_at(command, "at") > DRAIN_MAX_MSEC)
                return;
        sign(drain, command);
        (void)json_object_set(master, "drain", drain);
}

static void sign_pause(json_t *service, const json_t *events)
{
        const json_t *pause = find_last(events, "pause", 0, NULL).immediate;
        const json_t *resume = find_last(events, "resume", 0, NULL).immediate;

        if (integer_at(pause, "details.index") > integer_at(resume, "details.index"))
                (void)json_object_set(service, "paused_by", value_at(pause, "ordered_by"));
}

void problems_name_authors(json_t *service, const struct problem_commands *c)
{
        const json_t *events = c->of_service;
        json_int_t epoch = integer_at(service, "epoch");
        json_t *master = find_by(value_at(service, "nodes"), "node", text_at(service, "holder"));

        if (has_value(service, "order"))
                sign_order(value_at(service, "order"), events, c->now_msec);
        else if (c->master_gives_way)
                sign_drain(master, service, c);
        if (bool_at(service, "paused"))
                sign_pause(service, events);
        if (has_value(service, "scheduled_switchover"))
                sign(value_at(service, "scheduled_switchover"),
                     find_last(events, "switchover", epoch, NULL).scheduled);
        if (is_at(service, "restart.stage", "asked") || is_at(service, "restart.stage", "running"))
                sign(value_at(service, "restart"),
                     find_last(events, "restart", 0, text_at(service, "restart.node")).immediate);
        if (is_false_at(service, "upgrade.ended"))
                sign(value_at(service, "upgrade"), find_last(events, "upgrade", 0, NULL).immediate);
}
