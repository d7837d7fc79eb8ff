/* The rule for each order, and the list that the rules fill. */
#include "daemon/hazards/hazards.h"

#include <stdarg.h>
#include <string.h>

#include "daemon/hazards/internal.h"

/* clang-format off */
static const struct verb {
        const char *name;
        hazard_rule *judge;
        bool needs_service;
} verbs[] = {
        { "switchover",    hazards_of_switchover,    true },
        { "failover",      hazards_of_failover,      true },
        { "bootstrap",     hazards_of_bootstrap,     true },
        { "pause",         hazards_of_pause,         true },
        { "resume",        hazards_of_resume,        true },
        { "promote",       hazards_of_promote,       true },
        { "remove",        hazards_of_remove,        true },
        { "clone",         hazards_of_clone,         true },
        { "restart",       hazards_of_restart,       true },
        { "restart-all",   hazards_of_restart_all,   true },
        { "secede",        hazards_of_secede,        false },
        { "maintenance",   hazards_of_maintenance,   false },
        { "drain",         hazards_of_drain,         false },
        { "stop",          hazards_of_stop,          false },
        { "member-remove", hazards_of_member_remove, false },
};
/* clang-format on */

static const char *const kind_names[HAZARD_KINDS] = {
        [HAZARD_REFUSED] = "refused", [HAZARD_OUTAGE] = "outage", [HAZARD_LOSS] = "loss",
        [HAZARD_WEAKER] = "weaker",   [HAZARD_NOTE] = "note",
};

static const struct verb *find_verb(const char *name)
{
        for (size_t i = 0; name && i < sizeof(verbs) / sizeof(verbs[0]); i++)
                if (strcmp(verbs[i].name, name) == 0)
                        return &verbs[i];
        return NULL;
}

bool hazards_know(const char *verb)
{
        return find_verb(verb) != NULL;
}

bool hazards_need_service(const char *verb)
{
        const struct verb *v = find_verb(verb);

        return v && v->needs_service;
}

enum hazard_kind hazard_kind(const json_t *hazard)
{
        enum hazard_kind kind = 0;

        while (kind < HAZARD_NOTE && !is_at(hazard, "kind", kind_names[kind]))
                kind++;
        return kind;
}

const char *hazards_first(const json_t *list, enum hazard_kind kind)
{
        const json_t *hazard;
        size_t i;

        json_array_foreach(list, i, hazard)
                if (hazard_kind(hazard) <= kind)
                        return text_at(hazard, "text");
        return NULL;
}

json_t *hazards_to_accept(const json_t *list)
{
        const json_t *hazard;
        json_t *all = NULL;
        size_t i;

        json_array_foreach(list, i, hazard) {
                json_auto_t *before = NULL;

                if (!bool_at(hazard, "needs_consent"))
                        continue;
                before = all;
                all = json_sprintf("%s%s%s", before ? json_string_value(before) : "",
                                   before ? "; " : "", text_at(hazard, "text"));
        }
        return all;
}

json_t *hazard_add(const struct hazard_case *c, enum hazard_kind kind, const char *code,
                   const char *format, ...)
{
        size_t at = json_array_size(c->list);
        json_t *hazard;
        va_list ap;

        va_start(ap, format);
        hazard = json_pack("{s:s, s:s, s:o}", "kind", kind_names[kind], "code", code, "text",
                           json_vsprintf(format, ap));
        va_end(ap);
        while (at > 0 && hazard_kind(json_array_get(c->list, at - 1)) > kind)
                at--;
        return json_array_insert_new(c->list, at, hazard) == 0 ? hazard : NULL;
}

json_t *hazard_add_problem(const struct hazard_case *c, const char *node, enum problem_code code)
{
        const json_t *problem;
        size_t i;

        json_array_foreach(value_at(c->status, "problems"), i, problem)
                if (problem_is(problem, code) && is_at(problem, "node", node) &&
                    is_at(problem, "service", c->order->service))
                        return hazard_add(c, HAZARD_OUTAGE, problem_code_name(code), "%s",
                                          text_at(problem, "text"));
        return NULL;
}

const json_t *hazard_node(const json_t *service, const char *name)
{
        return find_by(value_at(service, "nodes"), "node", name);
}

const json_t *hazard_member(const json_t *status, const char *name)
{
        return find_by(value_at(status, "members"), "name", name);
}

json_t *hazards_find(const json_t *status, const struct conf *conf,
                     const struct hazard_order *order)
{
        const struct verb *verb = find_verb(order->verb);
        const struct hazard_case c = {
                .status = status,
                .conf = conf,
                .order = order,
                .service = order->service ? problems_service_named(status, order->service) : NULL,
                .node = order->node ? order->node : text_at(status, "node"),
                .list = json_array(),
        };

        if (verb && (c.service || !verb->needs_service))
                verb->judge(&c);
        return c.list;
}
