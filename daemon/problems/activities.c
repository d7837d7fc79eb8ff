/*
 * What is under way or scheduled in a service: who has ordered it, how far it has come, and what it
 * waits for. Every display shows this list, and offers no order that would disturb one of its entries.
 */
#include "daemon/problems/internal.h"

enum { DRILL_MAX_MSEC = 600 * 1000 }; /* after which a drill gives up, by default */

struct survey {
        const json_t *status, *service;
        const json_t *master; /* its entry of "nodes", or NULL */
        json_t *list;
};

/* An entry, before it is put into words. */
struct activity {
        const char *kind;
        const char *node; /* that does the work, or "" */
        const char *name, *link, *object; /* such as "switchover", " to " and "db2" */
        const json_t *order; /* has its author, if that is known */
        const char *due; /* NULL: it is running */
};

static void say_author(const struct survey *s, json_t *entry)
{
        json_int_t age = integer_at(s->status, "time_ms") - integer_at(entry, "ordered_ms");
        bool has_age = has_value(entry, "ordered_ms") && age >= 1000;
        char length[LENGTH_SIZE];

        if (has_text(entry, "ordered_by"))
                set_text(entry, "text", "%s, ordered by %s%s%s%s", text_at(entry, "text"),
                         text_at(entry, "ordered_by"), has_age ? " " : "",
                         has_age ? print_length(age / 1000 * 1000, length) : "",
                         has_age ? " ago" : "");
}

/* Returns the new entry, which the list owns. */
static json_t *add(const struct survey *s, struct activity a)
{
        json_t *entry = json_pack(
                "{s:s, s:s, s:s?, s:O?, s:O?, s:s?, s:s, s:s, s:[ss]}", "kind", a.kind, "state",
                a.due ? "scheduled" : "running", "node", a.node[0] ? a.node : NULL, "ordered_by",
                value_at(a.order, "ordered_by"), "ordered_ms",
                value_at(a.order, has_value(a.order, "began_ms") ? "began_ms" : "ordered_ms"),
                "due", a.due, "progress", "", "waits_for", "", "disturbed_by", "switchover",
                "pause");

        set_text(entry, "text", "%s: %s%s%s %s%s", text_at(s->service, "name"), a.name,
                 a.object[0] ? a.link : "", a.object, a.due ? "scheduled for " : "under way",
                 a.due ? a.due : "");
        say_author(s, entry);
        return json_array_append_new(s->list, entry) == 0 ? entry : NULL;
}

static bool is_heard(const struct survey *s, const json_t *node)
{
        return !problems_node_is_silent(s->service, node) && !bool_at(node, "unreachable");
}

/* --- Changes of master */

static void follow_old_master(const struct survey *s, json_t *entry)
{
        const char *name = text_at(s->master, "node");
        const char *awaited = text_at(s->master,
                                      has_text(s->master, "progress") ? "progress" : "reason");

        if (is_at(s->master, "state", "master") || bool_at(s->master, "may_write")) {
                set_text(entry, "progress", "%s still serves", name);
                set_text(entry, "waits_for", "%s",
                         awaited[0] ? awaited : "the master prepares to hand over");
                return;
        }
        set_text(entry, "progress", "%s has stopped serving", name);
        set_text(entry, "waits_for", "%s",
                 awaited[0] ? awaited : "the master shuts down, and its successor catches up");
}

static void follow_move(const struct survey *s, json_t *entry, bool has_new_master)
{
        const char *name = text_at(s->master, "node");

        if (!s->master) {
                set_text(entry, "progress", "there is no master");
                set_text(entry, "waits_for", "no node has taken the lease yet");
        } else if (!is_heard(s, s->master)) {
                set_text(entry, "progress", "%s does not answer", name);
                set_text(entry, "waits_for", "its lease has not expired yet");
        } else if (has_new_master) {
                set_text(entry, "progress", "%s is taking over", name);
                set_text(entry, "waits_for", "%s",
                         text_at(s->master,
                                 has_text(s->master, "progress") ? "progress" : "reason"));
        } else {
                follow_old_master(s, entry);
        }
}

static void add_order(const struct survey *s)
{
        const json_t *order = value_at(s->service, "order");
        const char *type = text_at(order, "type");

        if (type[0])
                follow_move(s,
                            add(s, (struct activity){ type, text_at(s->service, "holder"), type,
                                                      " to ", text_at(order, "to"), order, NULL }),
                            integer_at(order, "epoch") != integer_at(s->service, "epoch"));
}

/* A drain, a stop or a failback has no order in the store. */
static void add_handover(const struct survey *s)
{
        const char *name = text_at(s->master, "node");
        const json_t *drain = value_at(s->master, "drain");
        bool prepares = is_at(s->master, "state", "master") && has_text(s->master, "progress");

        if (is_heard(s, s->master) && !find_by(s->list, "node", name) &&
            !find_by(s->list, "kind", "upgrade") &&
            (prepares || problems_node_has(s->master, CONDITION_SWITCHOVER)))
                follow_old_master(s, add(s, (struct activity){ "switchover", name, "switchover",
                                                               drain ? " to drain " : " from ",
                                                               name, drain, NULL }));
}

static void add_schedule(const struct survey *s)
{
        const json_t *order = value_at(s->service, "scheduled_switchover");
        json_int_t left = wall_msec_at(order, "at") - integer_at(s->status, "time_ms");
        char length[LENGTH_SIZE];
        json_t *entry;

        if (!order)
                return;
        entry = add(s, (struct activity){ "switchover", "", "switchover", " to ",
                                          text_at(order, "to"), order, text_at(order, "at") });
        if (left >= 1000)
                set_text(entry, "waits_for", "it is due in %s%s",
                         print_length(left / 1000 * 1000, length),
                         bool_at(s->service, "paused")
                                 ? ", and will be refused if the service is still paused"
                                 : "");
        else
                set_text(entry, "waits_for", "it is due, but the master has not taken it up yet");
}

/* --- Work on the databases */

/* @step is what the work has come to, or "". */
static void follow_node(const struct survey *s, json_t *entry, const char *step, const json_t *node)
{
        const char *name = text_at(node, "node");
        const char *figure = is_heard(s, node) ? text_at(node, "progress") : "";

        set_text(entry, "progress", "%s%s%s", step, step[0] ? colon_before(figure) : "", figure);
        if (node && !is_heard(s, node))
                set_text(entry, "waits_for", "%s does not answer", name);
        else if (!figure[0] && has_text(node, "reason"))
                set_text(entry, "waits_for", "%s: %s", name, text_at(node, "reason"));
}

/* The one that reports progress, or else the one that is called @name. */
static const json_t *busiest_node(const struct survey *s, const char *name)
{
        const json_t *named = problems_node_named(s->service, name), *node;
        size_t i;

        json_array_foreach(value_at(s->service, "nodes"), i, node)
                if (!has_text(named, "progress") && is_heard(s, node) && has_text(node, "progress"))
                        return node;
        return named;
}

static void add_procedure(const struct survey *s, const json_t *record)
{
        const char *place = strchr(text_at(record, "step"), '/');
        const char *node = place ? place + 1 : text_at(record, "node");
        bool is_wide = bool_at(record, "covers_service");
        json_auto_t *command = json_sprintf("\"%s\"", text_at(record, "command"));
        json_t *entry = add(
                s, (struct activity){ text_at(record, "name"), node, text_at(command, ""), " on ",
                                      bool_at(record, "anywhere") ? "" : text_at(record, "node"),
                                      record, NULL });

        follow_node(s, entry, text_at(record, "text"),
                    is_wide ? busiest_node(s, node) : problems_node_named(s->service, node));
        /* These work in a pause, or on a service that has no master yet. */
        if (is_wide && !bool_at(record, "anywhere"))
                (void)json_array_append_new(value_at(entry, "disturbed_by"), json_string("resume"));
}

static const char *upgrade_step(const json_t *upgrade)
{
        static const char *const steps[][2] = {
                { "ordered", "the databases get ready, and stop" },
                { "stopped", "the master converts its data" },
                { "converted", "the standbys take over the converted data" },
                { "committed", "the new version starts" },
        };

        for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
                if (is_at(upgrade, "stage", steps[i][0]))
                        return steps[i][1];
        return NULL;
}

static void add_upgrade(const struct survey *s)
{
        const json_t *upgrade = value_at(s->service, "upgrade");
        const char *master = text_at(upgrade, "master");
        json_auto_t *to = json_sprintf("%lld", (json_int_t)integer_at(upgrade, "to"));

        if (upgrade_step(upgrade) && !find_by(s->list, "kind", "upgrade"))
                follow_node(s,
                            add(s, (struct activity){ "upgrade", master, "upgrade", " to version ",
                                                      text_at(to, ""), upgrade, NULL }),
                            upgrade_step(upgrade), busiest_node(s, master));
}

/* What was begun without a record: by HTTP on another node, without a quorum, or by failoverd itself. */
static void add_work_of_node(const struct survey *s, const json_t *node)
{
        const char *name = text_at(node, "node");
        const json_t *restart = value_at(s->service, "restart");
        bool is_asked = is_at(restart, "node", name) &&
                        (is_at(restart, "stage", "asked") || is_at(restart, "stage", "running"));
        bool restarts = is_asked || (is_at(node, "state", "restarting") &&
                                     problems_node_has(node, CONDITION_RESTART));
        bool is_repair = !restarts && !bool_at(node, "cloning");
        const char *kind = restarts ? "restart" : is_repair ? "rejoin" : "clone";
        json_t *entry;

        if (!is_heard(s, node) || find_by(s->list, "node", name) ||
            find_by(s->list, "kind", "upgrade") ||
            (is_repair &&
             !(problems_node_has(node, CONDITION_REJOINING) && has_text(node, "progress"))))
                return;
        entry = add(s, (struct activity){ kind, name, kind, " on ", name, is_asked ? restart : NULL,
                                          NULL });
        follow_node(s, entry, "", node);
        if (is_repair) /* a pause is the way to stop repairs */
                (void)json_array_clear(value_at(entry, "disturbed_by"));
}

/* A drill that was killed records no end. Its lock outlasts the fault, and its recovery shows. */
static void add_drill(const struct survey *s)
{
        const json_t *drill = value_at(s->service, "recent.drill");
        const char *node = text_at(drill, "node");
        bool is_served = is_heard(s, s->master) && is_at(s->master, "state", "master") &&
                         !is_false_at(s->master, "writable");
        json_t *entry;

        if (!drill ||
            integer_at(s->status, "time_ms") - integer_at(drill, "ordered_ms") > DRILL_MAX_MSEC ||
            (!bool_at(s->status, "drill_locked") && is_served &&
             bool_at(s->service, "can_failover.possible")))
                return;
        entry = add(s, (struct activity){ "drill", "", "drill", " on ", node, drill, NULL });
        set_text(entry, "progress", "the fault \"%s\" is deliberate", text_at(drill, "fault"));
        set_text(entry, "waits_for", "%s",
                 is_served ? "the cluster must be well again" : "a master must serve again");
}

json_t *problems_activities(const json_t *status, const json_t *service)
{
        const struct survey s = { status, service,
                                  problems_node_named(service, text_at(service, "holder")),
                                  json_array() };
        const json_t *entry;
        size_t i;

        add_order(&s);
        json_array_foreach(value_at(service, "procedures"), i, entry)
                if (is_at(entry, "state", "running"))
                        add_procedure(&s, entry);
        add_upgrade(&s);
        json_array_foreach(value_at(service, "nodes"), i, entry)
                add_work_of_node(&s, entry);
        add_handover(&s);
        add_drill(&s);
        add_schedule(&s);
        return s.list;
}

const json_t *problems_disturbed_activity(const json_t *service, const char *verb)
{
        const json_t *entry;
        size_t i;

        json_array_foreach(value_at(service, "activities"), i, entry)
                if (find_by(value_at(entry, "disturbed_by"), "", verb))
                        return entry;
        return NULL;
}
