/* Where orders and procedures meet. Nothing here stands in the way of a failover, a pause or a stop. */
#include <string.h>

#include "daemon/api/procedures/procedures.h"
#include "daemon/problems/problems.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/json.h"

/* The orders that this member works on by itself, as failoverctl would record them. */
/* clang-format off */
static const struct work {
        enum node_order_type order;
        enum failover_bootstrap how;
        const char *name, *verb, *options;
} works[] = {
        { NODE_ORDER_CLONE,     0,                                  "clone",     "clone",     "" },
        { NODE_ORDER_RESTART,   0,                                  "restart",   "restart",   "" },
        { NODE_ORDER_BOOTSTRAP, FAILOVER_BOOTSTRAP_INITDB,          "bootstrap", "bootstrap", " --initdb" },
        { NODE_ORDER_BOOTSTRAP, FAILOVER_BOOTSTRAP_ADOPT,           "bootstrap", "bootstrap", " --adopt" },
        { NODE_ORDER_BOOTSTRAP, FAILOVER_BOOTSTRAP_ADOPT_STANDBY,   "bootstrap", "bootstrap", " --adopt" },
        { NODE_ORDER_BOOTSTRAP, FAILOVER_BOOTSTRAP_ADOPT_RESTART,   "bootstrap", "bootstrap", " --adopt --restart" },
        { NODE_ORDER_BOOTSTRAP, FAILOVER_BOOTSTRAP_FOLLOW_CLONE,    "bootstrap", "bootstrap", " --standby" },
        { NODE_ORDER_BOOTSTRAP, FAILOVER_BOOTSTRAP_FOLLOW_ADOPT,    "bootstrap", "bootstrap", " --standby --adopt" },
        { NODE_ORDER_BOOTSTRAP, FAILOVER_BOOTSTRAP_RECOVER,         "restore",   "restore",   "" },
        { NODE_ORDER_BOOTSTRAP, FAILOVER_BOOTSTRAP_ADOPT_RECOVERED, "open",      "restore",   " --open" },
};
/* clang-format on */

/* NULL if @order is no such work. Otherwise @ret_command is what an operator would type. */
static const struct work *work_of(const struct api *a, const struct node_order *order,
                                  char ret_command[static PROBLEM_TEXT_SIZE])
{
        for (const struct work *w = works; w < works + sizeof(works) / sizeof(works[0]); w++) {
                if (w->order != order->type || w->how != order->bootstrap ||
                    order->target != NODE_NOBODY)
                        continue;
                words_print(ret_command, PROBLEM_TEXT_SIZE, "%s %s%s", w->verb,
                            a->conf->services[order->service]->name, w->options);
                return w;
        }
        return NULL;
}

static struct records records_of(struct api *a, size_t service)
{
        return records_read(a, &(struct api_target){ service, a->conf->services[service] });
}

static json_t *own_record(const struct records *all)
{
        json_t *record = json_object_get(all->by_node, all->api->conf->node.name);

        return has_value(record, "end") ? NULL : record;
}

static void refuse(struct http_request *r, const char *why)
{
        api_reply_outcome(r, &(struct node_effect){ .outcome = NODE_REFUSED, .text = why });
}

/* --- Cancelling */

/* This node's or the whole service's; or else the only one, if there is nothing else to cancel. */
static const json_t *choose_for_cancel(const struct api *a, const json_t *service, size_t *ret_n)
{
        const json_t *record, *chosen = NULL;
        size_t i;

        *ret_n = 0;
        json_array_foreach(value_at(service, "procedures"), i, record) {
                if (is_at(record, "state", "ended"))
                        continue;
                if (is_at(record, "node", a->conf->node.name) ||
                    (bool_at(record, "covers_service") && is_at(record, "state", "running"))) {
                        *ret_n = 1;
                        return record;
                }
                chosen = record;
                ++*ret_n;
        }
        return has_value(service, "scheduled_switchover") ? NULL : chosen;
}

static void cancel_record(struct api *a, struct http_request *r, const struct node_order *order,
                          const json_t *shown)
{
        _cleanup_(records_done) struct records all = records_of(a, order->service);
        json_t *record = json_object_get(all.by_node, text_at(shown, "node"));
        json_auto_t *author = records_author(a, r);
        char text[PROBLEM_TEXT_SIZE];

        (void)json_object_set(record, "cancelled_by", author);
        (void)json_object_del(record, "cancel_refused"); /* if it is there */
        words_print(text, sizeof(text), "cancelled by %s", json_string_value(author));
        /* Work of a member ends only when that member has stopped it: see api_procedure_look(). */
        if (!has_value(record, "work") || !is_at(shown, "state", "running"))
                record_end(record, false, text);
        records_write(&all, record, r);
}

static bool cancel(struct api *a, struct http_request *r, const struct node_order *order,
                   const json_t *status)
{
        const json_t *service = problems_service_named(status,
                                                       a->conf->services[order->service]->name);
        char name[PROBLEM_TEXT_SIZE], why[2 * PROBLEM_TEXT_SIZE];
        struct node_service_view v;
        size_t n;
        const json_t *record = choose_for_cancel(a, service, &n);
        bool is_running = is_at(record, "state", "running");

        node_service_view(engine_node(a->engine), order->service, clock_now(), &v);
        /* What can be cancelled on this node is cancelled at once, and without a quorum. */
        if (!record || has_value(service, "order") || upgrade_is_open(&v.upgrade) ||
            (v.may_cancel && !(is_running && bool_at(record, "anywhere"))))
                return false;
        (void)problems_name_procedure(status, record, name);
        if (n > 1)
                words_print(why, sizeof(why),
                            "%zu nodes have something to cancel; run this on the one that you mean",
                            n);
        else if (has_text(record, "binds") && is_running)
                words_print(why, sizeof(why), "%s, cannot be cancelled: %s", name,
                            text_at(record, "binds"));
        else if (has_text(record, "binds") && !order->is_forced)
                words_print(
                        why, sizeof(why),
                        "%s, cannot be undone: %s; repeat that command to finish it, or add --force to leave it as it is",
                        name, text_at(record, "binds"));
        else if (order->is_dry_run)
                return false;
        else {
                cancel_record(a, r, order, record);
                return true;
        }
        refuse(r, why);
        return true;
}

/* --- Conflicts */

/* The node that a switchover needs; without a target, it can need the only standby. */
static const char *node_needed_by_switchover(const struct api *a, const struct node_order *order,
                                             const json_t *service)
{
        const json_t *nodes = value_at(service, "nodes");

        if (order->target != NODE_NOBODY)
                return api_member_name(a, order->target);
        if (json_array_size(nodes) != 2)
                return "";
        return text_at(nodes,
                       is_at(service, "holder", text_at(nodes, "0.node")) ? "1.node" : "0.node");
}

/* The store lags behind the work that this member has begun, and it may have no quorum. */
static bool meets_own_work(struct api *a, struct http_request *r, const struct node_order *order,
                           const json_t *service)
{
        _cleanup_(records_done) struct records all = records_of(a, order->service);
        char command[PROBLEM_TEXT_SIZE];

        if (!work_of(a, order, command) || !has_text(service, "work_here") ||
            order->type == NODE_ORDER_RESTART)
                return false;
        if (order->type == NODE_ORDER_CLONE ? !is_at(service, "work_here", "clone")
                                            : !is_at(own_record(&all), "command", command))
                return false;
        api_reply_json(r, 202,
                       json_pack("{s:b, s:b, s:O, s:s}", "ok", 1, "changed", 0, "epoch",
                                 value_at(service, "epoch"), "text", "it is already running"));
        return true;
}

bool api_procedure_intercepts(struct api *a, struct http_request *r, const struct node_order *order,
                              const struct form *form)
{
        bool is_switchover = order->type == NODE_ORDER_SWITCHOVER && order->due == 0 &&
                             !order->is_forced;
        const char *name = order->type == NODE_ORDER_CLONE ? "clone"
                                                           : ""; /* no other name matters */
        struct problem_claim claim = { .node = a->conf->node.name,
                                       .covers_service = order->type == NODE_ORDER_BOOTSTRAP ||
                                                         order->type == NODE_ORDER_REMOVE,
                                       .procedure = is_switchover ? NULL : name,
                                       .runner = form_value(form, "runner") };
        json_auto_t *status = NULL;
        char why[PROBLEM_TEXT_SIZE];
        bool is_work = work_of(a, order, why) != NULL;
        const json_t *service;

        if (!is_work && !is_switchover && order->type != NODE_ORDER_RESTART &&
            order->type != NODE_ORDER_REMOVE && order->type != NODE_ORDER_CANCEL)
                return false;
        status = api_status_json(a);
        service = problems_service_named(status, a->conf->services[order->service]->name);
        if (order->type == NODE_ORDER_CANCEL)
                return cancel(a, r, order, status);
        if (meets_own_work(a, r, order, service))
                return true;
        if (is_switchover)
                claim.node = node_needed_by_switchover(a, order, service);
        else if (order->target != NODE_NOBODY)
                claim.node = api_member_name(a, order->target);
        if (!problems_find_conflict(status, service, &claim, why)) {
                if (!is_work || order->type == NODE_ORDER_RESTART ||
                    !has_text(service, "work_here"))
                        return false;
                words_print(why, sizeof(why), "a %s is running on this node",
                            text_at(service, "work_here"));
        }
        refuse(r, why);
        return true;
}

/* --- Work that no command waits for */

void api_procedure_note_order(struct api *a, const struct http_request *r,
                              const struct node_order *order)
{
        _cleanup_(records_done) struct records all = records_of(a, order->service);
        char command[PROBLEM_TEXT_SIZE];
        const struct work *w = work_of(a, order, command);
        bool is_first = order->type == NODE_ORDER_BOOTSTRAP;
        json_auto_t *record = NULL;

        if (!w || order->is_dry_run || has_value(own_record(&all), "work") ||
            record_is_attended(a, own_record(&all)))
                return;
        record = json_pack("{s:s, s:s, s:s, s:b, s:b, s:s, s:s*, s:{s:o, s:o}}", "name", w->name,
                           "command", command, "node", a->conf->node.name, "covers_service",
                           is_first, "ends_alone", true, "text", "the member works on it", "binds",
                           is_first ? PROBLEM_BOOTSTRAP_BINDS : NULL, "work", "before",
                           api_json_u64(a->steps[order->service].n_ended), "started_ms",
                           api_json_msec(a->stats.started));
        records_begin(&all, record, r);
        records_write(&all, record, NULL);
}

static void ignore_answer(void *userdata, const struct node_effect *answer)
{
        (void)userdata;
        (void)answer;
}

static void carry_out_cancel(struct records *all, json_t *record, const struct node_service_view *v)
{
        const struct node_order order = { .type = NODE_ORDER_CANCEL,
                                          .service = all->target.service };

        /* A pending move would be cancelled instead. Either call is repeated in a second. */
        if (v->may_cancel && v->order.type == FAILOVER_ORDER_NONE)
                (void)engine_order(all->api->engine, &order, ignore_answer, NULL);
        else if (!v->may_cancel && json_object_set(record, "cancel_refused", json_true()) == 0)
                records_write(all, record, NULL);
}

static void mark_work_done(json_t *record)
{
        json_t *step = value_at(record, "work.step");

        if (!step || find_by(value_at(record, "done"), "", text_at(step, "")))
                return;
        if (!has_value(record, "done"))
                (void)json_object_set_new(record, "done", json_array());
        (void)json_array_append(value_at(record, "done"), step);
        if (has_text(record, "binds"))
                (void)json_object_set(record, "is_bound", json_true());
}

/*
 * The record stays unfinished if its command has died before it sent the order. So does that of a bootstrap that has
 * failed: a first master that is missing is no fault in itself, so only the record can tell of it.
 */
static void settle(const struct api *a, size_t service, json_t *record)
{
        const struct api_step *step = &a->steps[service];
        bool is_same = integer_at(record, "work.started_ms") ==
                       (int64_t)(a->stats.started / USEC_PER_MSEC);
        bool has_ended = is_same && (int64_t)step->n_ended > integer_at(record, "work.before");
        bool is_unsent = is_same && !has_ended && has_text(record, "runner") &&
                         !has_text(record, "cancelled_by");
        bool ok = has_ended && step->ok;
        const char *text = has_ended ? step->text : "it was interrupted";

        if (ok)
                mark_work_done(record);
        (void)json_object_del(record, "work"); /* it is there */
        if (is_unsent)
                return;
        if (bool_at(record, "ends_alone") && (ok || !bool_at(record, "covers_service"))) {
                record_end(record, ok, text[0] ? text : "done");
                (void)json_object_set_new(record, "unseen_ms", api_json_msec(clock_wall()));
        } else if (!ok) {
                (void)json_object_set_new(record, "text", api_json_string(text));
        }
}

/* The members end a major upgrade together, so its own record tells how. */
static void settle_upgrade(const struct upgrade_record *upgrade, json_t *record)
{
        bool is_ordered = (int64_t)upgrade->id > integer_at(record, "work.upgrade_before");
        bool ok = is_ordered && upgrade->stage == UPGRADE_DONE;

        if (ok)
                mark_work_done(record);
        (void)json_object_del(record, "work"); /* it is there */
        if (!is_ordered)
                return;
        record_end(record, ok, ok ? "done" : upgrade->text);
        (void)json_object_set_new(record, "unseen_ms", api_json_msec(clock_wall()));
}

void api_procedure_look(struct api *a, size_t service)
{
        _cleanup_(records_done) struct records all = records_of(a, service);
        json_t *record = own_record(&all);
        struct node_service_view v;

        if (!has_value(record, "work") || !node_is_connected(engine_node(a->engine)))
                return;
        node_service_view(engine_node(a->engine), service, clock_now(), &v);
        if (has_value(record, "work.upgrade_before")) {
                if (upgrade_is_under_way(&v.upgrade) || record_is_attended(a, record))
                        return;
                settle_upgrade(&v.upgrade, record);
                records_write(&all, record, NULL);
        } else if (v.work != FAILOVER_STEP_NONE) {
                if (has_text(record, "cancelled_by") && !bool_at(record, "cancel_refused"))
                        carry_out_cancel(&all, record, &v);
        } else if (!record_is_attended(a, record)) {
                settle(a, service, record);
                records_write(&all, record, NULL);
        }
}
