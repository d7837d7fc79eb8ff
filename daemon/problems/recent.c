/* What the history of a service says about its outages, its crashes and its lost transactions. */
#include <sys/param.h>

#include "daemon/problems/internal.h"

const char *problems_change_kind(const json_t *change)
{
        static const char *const kinds[][2] = {
                { "first", "start" },        { "handover", "switchover" },
                { "restart", "restart" },    { "undone", "undone" },
                { "expired", "failover" },   { "released", "failover" },
                { "unknown", "failover" },   { "check", "failover" },
                { "unhealthy", "failover" }, { "address", "failover" },
        };

        for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
                if (is_at(change, "cause", kinds[i][0]))
                        return kinds[i][1];
        return "change";
}

/* Clients are still served during the checkpoint and the hooks that come before it. */
static const json_t *first_closing_step(const json_t *steps, const char *node)
{
        const json_t *step;
        size_t i;

        json_array_foreach(steps, i, step)
                if (is_at(step, "node", node) &&
                    (is_at(step, "name", "address_remove") || is_at(step, "name", "demote") ||
                     is_at(step, "name", "restart")))
                        return step;
        return NULL;
}

json_int_t problems_outage_msec(const json_t *change)
{
        const json_t *steps = json_object_get(change, "steps");
        const json_t *expiry = find_by(steps, "name", "lease_expiry");
        const json_t *release = find_by(steps, "name", "release_lease");
        const json_t *commit = find_by(steps, "name", "first_commit");
        const json_t *closing = first_closing_step(steps, text_at(release, "node"));
        json_int_t takeover = integer_at(change, "took_ms"), began = integer_at(closing, "at_ms");

        if (is_at(change, "cause", "first"))
                return -1;
        if (has_value(change, "outage_ms"))
                return integer_at(change, "outage_ms");
        /* The new master writes its steps after its first commit. */
        if (!find_by(steps, "node", text_at(change, "node")) || (commit && !bool_at(commit, "ok")))
                return -1;
        /* It never saw the last master serve, so both may have been down for any length of time. */
        if (expiry && has_value(change, "account"))
                return -1;
        /* A master of version 1.0 leaves only the steps. */
        takeover += integer_at(commit, "took_ms");
        if (is_at(change, "cause", "restart"))
                return takeover;
        if (expiry)
                return integer_at(expiry, "took_ms") + takeover;
        if (!closing)
                return -1;
        /* The first spans two clocks. The second misses any time in which no successor was running. */
        return MAX(wall_msec_at(change, "at") - began,
                   integer_at(release, "at_ms") - began + takeover);
}

static json_t *last_move(const json_t *history)
{
        const json_t *changes = json_object_get(history, "history");

        for (size_t i = json_array_size(changes); i-- > 0;) {
                const json_t *change = json_array_get(changes, i);
                json_int_t outage = problems_outage_msec(change);

                if (is_at(change, "cause", "restart") || is_at(change, "cause", "undone"))
                        continue;
                return json_pack(
                        "{s:s, s:s, s:O*, s:I, s:o*, s:O*, s:b}", "kind",
                        problems_change_kind(change), "node", text_at(change, "node"), "from",
                        i > 0 ? value_at(json_array_get(changes, i - 1), "node")
                              : value_at(change, "account.from"),
                        "time_ms", wall_msec_at(change, "at"), "outage_ms",
                        outage >= 0 ? json_integer(outage) : NULL, "loss", value_at(change, "loss"),
                        "crashed", crashes_have_caused(history, change));
        }
        return NULL;
}

/* The nodes that a failover has deposed and that have not been master since, each with that time. */
static json_t *deposed_nodes(const json_t *changes)
{
        json_t *nodes = json_object(), *change;
        size_t i;

        json_array_foreach(changes, i, change) {
                if (i > 0 && strcmp(problems_change_kind(change), "failover") == 0)
                        (void)json_object_set_new(nodes,
                                                  text_at(json_array_get(changes, i - 1), "node"),
                                                  json_integer(wall_msec_at(change, "at")));
                (void)json_object_del(nodes, text_at(change, "node"));
        }
        return nodes;
}

static json_t *losses_in(const json_t *events)
{
        json_t *losses = json_array(), *event;
        size_t i;

        json_array_foreach(events, i, event) {
                json_int_t n = integer_at(event, "details.transactions");

                /* A change for which nothing could be counted is among the doubts. */
                if (!is_at(event, "kind", "lost") || is_at(event, "label", "discarded") ||
                    bool_at(event, "repeated") ||
                    (n == 0 && (loss_is_exact(event) || has_value(event, "change"))))
                        continue;
                (void)json_array_append_new(
                        losses,
                        json_pack("{s:I, s:I, s:b, s:b, s:b}", "time_ms", wall_msec_at(event, "at"),
                                  "transactions", n, "exact", loss_is_exact(event), "acknowledged",
                                  loss_is_acknowledged(events, event), "lasting",
                                  has_value(event, "change") &&
                                          has_value(event, "details.mastership")));
        }
        return losses;
}

static json_t *doubts_in(const json_t *changes)
{
        json_t *doubts = json_array(), *change;
        size_t i;

        json_array_foreach(changes, i, change)
                if (is_at(change, "loss.answer", "unknown"))
                        (void)json_array_append_new(
                                doubts, json_pack("{s:s, s:I, s:s, s:b, s:b}", "kind",
                                                  problems_change_kind(change), "time_ms",
                                                  wall_msec_at(change, "at"), "text",
                                                  text_at(change, "loss.text"), "acknowledged",
                                                  bool_at(change, "loss.acknowledged"), "lasting",
                                                  has_value(change, "account")));
        return doubts;
}

/* The last drill, if it has recorded no end; or NULL. */
static json_t *open_drill(const json_t *events)
{
        const json_t *event, *last = NULL;
        size_t i;

        json_array_foreach(events, i, event)
                if (is_at(event, "kind", "drill"))
                        last = event;
        if (!is_at(last, "details.outcome", "began"))
                return NULL;
        return json_pack("{s:s, s:s, s:O*, s:I}", "node", text_at(last, "node"), "fault",
                         text_at(last, "details.fault"), "ordered_by", value_at(last, "details.by"),
                         "ordered_ms", wall_msec_at(last, "at"));
}

json_t *problems_recent(const json_t *history)
{
        const json_t *changes = json_object_get(history, "history");

        return json_pack("{s:o*, s:o, s:o, s:o, s:o, s:o*}", "change", last_move(history),
                         "deposed", deposed_nodes(changes), "losses",
                         losses_in(json_object_get(history, "events")), "doubts",
                         doubts_in(changes), "crashes", crashes_in(history), "drill",
                         open_drill(json_object_get(history, "events")));
}
