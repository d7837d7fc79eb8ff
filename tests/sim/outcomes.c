/*
 * What operators are told, against what has happened. A switchover that is called done has lost no
 * commit, and no pause replaces a stronger one. After a change of master that has lost commits, the
 * daemon's own code must find that in the history, and put it into the headline.
 */
#include <string.h>

#include "daemon/problems/problems.h"
#include "election/base/status/outcome.h"
#include "election/node-internal.h"
#include "election/service/service-internal.h"
#include "system/json.h"
#include "tests/sim/sim.h"

static const struct node_service *service_of(const struct machine *m, size_t service)
{
        return &m->engine.node->services->services[service];
}

/* Once the log has forked, each side knows only its own masters. A copy sees what a rebooted machine sees. */
static bool can_know(const struct sim *s)
{
        return s->tally.etcd_forks == 0 && s->disaster.survivor == NODE_NOBODY && !s->plan.has_twin;
}

static void check_result(struct sim *s, const struct machine *m, const struct node_note *note)
{
        const struct failover_view *v = &service_of(m, note->service)->view;
        bool has_lost = s->told[note->service].lost_in_epoch > v->order.epoch;

        if (outcome_parse(note->text) != OUTCOME_DONE || v->order.type == FAILOVER_ORDER_NONE)
                return;
        s->tally.orders_done++;
        if (v->order.target != NODE_NOBODY && v->order.target != m->node)
                sim_fail(s, "%s calls an order done that was for another node",
                         sim_node_name(s, m->id));
        if (has_lost && (v->order.type == FAILOVER_ORDER_SWITCHOVER ||
                         !strstr(note->text, OUTCOME_MAY_HAVE_LOST)))
                sim_fail(s, "commits were lost, but %s says: %s", sim_node_name(s, m->id),
                         note->text);
}

/* With those keys of the API that decide about a loss. */
static void add_change(const char *value, void *changes)
{
        const struct failover_account *a;
        struct service_change change;
        json_t *account = NULL;

        if (!service_change_parse(value, &change))
                return;
        a = &change.account;
        if (a->from[0])
                account = json_pack("{s:s, s:s}", "from", a->from, "certainty",
                                    failover_certainty_name(a->certainty));
        (void)json_array_append_new(
                changes, json_pack("{s:I, s:s, s:s, s:o*}", "epoch", (json_int_t)change.epoch,
                                   "node", change.node, "cause", failover_cause_name(change.cause),
                                   "account", account));
}

/* Of a status that has nothing but the history. */
static bool headline_tells_of_loss(json_t *changes)
{
        json_auto_t *history = json_pack("{s:O}", "history", changes);
        json_auto_t *status = NULL;

        problems_explain_history(changes, NULL, true);
        status = json_pack("{s:[{s:s, s:b, s:o}]}", "services", "name", "s", "database", true,
                           "recent", problems_recent(history));
        problems_add_headlines(status, NULL);
        return has_text(status, "headline.loss");
}

/* A doubt about an earlier change would hide a denial, so those count as acknowledged. */
static void check_headline(struct sim *s, const struct machine *m, size_t service)
{
        const struct node_service *own = service_of(m, service);
        json_auto_t *changes = json_array();
        char path[SERVICE_KEY_PATH_SIZE];
        const json_t *change;

        if (s->told[service].to_answer == 0)
                return;
        service_key_path(SERVICE_KEY_HISTORY, own->config.name, path);
        backend_visit(m->engine.node, path, add_change, changes);
        while (json_array_size(changes) > 1)
                (void)json_array_remove(changes, 0);
        if (json_array_size(changes) == 1)
                (void)json_object_update_new(json_array_get(changes, 0),
                                             json_pack("{s:s, s:n}", "cause", "first", "account"));
        add_change(own->changes.pending, changes);
        change = json_array_get(changes, json_array_size(changes) - 1);
        if (is_at(change, "cause", "first") || is_at(change, "account.certainty", "no_commits"))
                return; /* the operator has replaced the data */
        s->tally.headlines_of_loss++;
        if (!headline_tells_of_loss(changes))
                sim_fail(s, "commits were lost, but the headline of %s is silent: %s",
                         sim_node_name(s, m->id), own->changes.pending);
}

void outcomes_noted(struct sim *s, const struct machine *m, const struct node_note *note)
{
        if (note->type != NODE_NOTE_FAILOVER || !s->plan.has_orders || !can_know(s))
                return;
        if (note->is_change)
                check_headline(s, m, note->service);
        else
                check_result(s, m, note);
}

void outcomes_answered(struct sim *s, enum node_order_type order, const struct store_result *result)
{
        const struct store_event *e = result ? result->event : NULL;

        if ((order != NODE_ORDER_PAUSE && order != NODE_ORDER_KEEP_MASTER) || !e ||
            !e->has_previous)
                return;
        if (strcmp(e->previous.value, SERVICE_PAUSE_ALONE) == 0 ||
            (order == NODE_ORDER_PAUSE && strcmp(e->previous.value, SERVICE_PAUSE_KEEPS) == 0))
                sim_fail(s, "the pause \"%s\" replaces the stronger \"%s\"", e->node.value,
                         e->previous.value);
}
