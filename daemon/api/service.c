/* /v1: who is master, what happened to a service and why, and the operator's orders. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "daemon/api/handlers.h"
#include "daemon/api/procedures/procedures.h"
#include "election/base/memory.h"
#include "election/base/status/outcome.h"
#include "election/base/units.h"
#include "election/service/keys.h"
#include "system/clock.h"

enum {
        SAYINGS_MAX = 32, /* lines of an agent that are kept */
        SCHEDULE_SECONDS_MAX = 366 * 24 * 3600,
        MAJOR_VERSION_MAX = 999,
};

/* Who is master. */

static json_t *master_json(struct api *a, const struct api_target *t, const struct store_lease *l)
{
        const struct conf_member *m = conf_member_by_id(a->conf, l->holder);
        struct node_service_view v;
        json_t *vips = json_array();

        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        for (size_t i = 0; i < t->conf->n_vips; i++)
                (void)json_array_append_new(vips, api_json_address(&t->conf->vips[i]->address));
        return json_pack(
                "{s:s, s:s, s:o, s:o, s:s, s:o, s:o*}", "service", t->conf->name, "master", m->name,
                "address", api_json_address(&m->address), "epoch", api_json_u64(l->epoch), "state",
                v.reports[l->holder].known ? failover_state_name(v.reports[l->holder].state)
                                           : "unknown",
                "vips", vips, "standby_cluster", v.follows ? json_true() : NULL);
}

/*
 * The lease that is held when a majority confirms the read. A lease that is closing is given up:
 * its holder stops, or has died, and nobody should be sent there.
 */
static void on_master_confirmed(struct call *c, const struct node_effect *answer)
{
        struct api *a = c->api;
        const struct store_lease *l;
        struct node_service_view v;

        if (answer->outcome != NODE_OK) {
                api_reply_outcome(c->request, answer);
                call_end(c);
                return;
        }
        l = store_lease(node_store(engine_node(a->engine)), c->target.conf->name);
        node_service_view(engine_node(a->engine), c->target.service, clock_now(), &v);
        if (v.is_master_unknown)
                api_reply_error(c->request, HTTP_SERVUNAVAIL,
                                "unknown: the last master does not answer, but may still be serving");
        else if (api_is_lease_stuck(a, &v, clock_now()))
                api_reply_error(c->request, HTTP_SERVUNAVAIL,
                                "unknown: the last master has not renewed its lease, and etcd refuses writes");
        else if (l && !v.is_removed && l->state == STORE_LEASE_HELD && conf_member_by_id(a->conf, l->holder))
                api_reply_json(c->request, HTTP_OK, master_json(a, &c->target, l));
        else
                api_reply_json(c->request, HTTP_OK,
                               json_pack("{s:s, s:n, s:n, s:o}", "service", c->target.conf->name,
                                         "master", "address", "epoch",
                                         api_json_u64(l ? l->epoch : 0)));
        call_end(c);
}

static void ask_majority(struct api *a, struct http_request *r, const struct api_target *t)
{
        struct node_service_view v;
        struct call *c;

        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        if (v.lasts) { /* no majority can have another answer */
                api_reply_json(r, HTTP_OK, master_json(a, t, &(struct store_lease){ .holder = v.holder, .epoch = v.epoch }));
                return;
        }
        c = call_new(a, r, on_master_confirmed, NULL, NULL);
        if (!c)
                return;
        c->target = *t;
        if (!call_started(c, engine_read(a->engine, call_answered, c)))
                on_master_confirmed(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

void api_who_is_master(struct api *a, struct http_request *r, const struct form *form)
{
        const char *name = form_value(form, "service");
        struct api_target t;

        if (!name && a->conf->n_services != 1)
                api_reply_error(r, HTTP_BADREQUEST, "there are %zu services; name one",
                                a->conf->n_services);
        else if (!api_find_service(a, name, &t))
                api_reply_error(r, HTTP_NOTFOUND, API_UNKNOWN_SERVICE, name ? name : "");
        else
                ask_majority(a, r, &t);
}

/* What happened. */

void api_reply_why_not(struct api *a, struct http_request *r, const struct api_target *t)
{
        api_reply_json(r, HTTP_OK, api_why_not(a, t));
}

void api_keep_saying(struct api_sayings *s, const json_t *message)
{
        const char *text = json_string_value(json_object_get(message, "text"));
        bool is_passing = json_is_true(json_object_get(message, "passing"));
        size_t n;

        if (!s->lines)
                s->lines = json_array();
        n = json_array_size(s->lines);
        if (is_passing && n > 0 && json_is_true(json_object_get(json_array_get(s->lines, n - 1), "passing")))
                (void)json_array_remove(s->lines, n - 1);
        else if (n == SAYINGS_MAX)
                (void)json_array_remove(s->lines, 0);
        (void)json_array_append_new(s->lines, json_pack("{s:o, s:o, s:b}", "number", api_json_u64(++s->n), "text",
                                                        api_json_string(text), "passing", (int)is_passing));
}

/* What the agent here does, as it says it. */
void api_progress(struct api *a, struct http_request *r, const struct api_target *t)
{
        json_t *lines = a->sayings[t->service].lines;

        api_reply_json(r, HTTP_OK,
                       json_pack("{s:s, s:o}", "service", t->conf->name, "lines",
                                 lines ? json_incref(lines) : json_array()));
}

/* How the last order ended. */
void api_result(struct api *a, struct http_request *r, const struct api_target *t)
{
        const struct store_node *node;
        struct service_result ended;
        const char *value = NULL;
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(SERVICE_KEY_RESULT, t->conf->name, path);
        if (store_get(node_store(engine_node(a->engine)), path, &node) == STORE_OK)
                value = store_node_view(node).value;
        if (!service_result_parse(value, &ended)) {
                api_reply_json(r, HTTP_OK,
                               json_pack("{s:s, s:n}", "service", t->conf->name, "result"));
                return;
        }
        api_reply_json(r, HTTP_OK,
                       json_pack("{s:s, s:{s:o, s:o, s:b, s:s, s:o}}", "service", t->conf->name,
                                 "result", "index", api_json_u64(store_node_view(node).modified),
                                 "epoch", api_json_u64(ended.epoch), "ok", ended.ok, "outcome",
                                 outcome_name(outcome_parse(ended.text)), "text",
                                 api_json_string(ended.text)));
}

/* Orders. */

/* An order that waits for the core's answer. */
struct judged_order {
        struct node_order order; /* first, so that a call's data are also just that */
        json_t *hazards;
        bool is_refused; /* because of them; the core only looks for an objection of its own */
};

static void judged_order_free(void *data)
{
        struct judged_order *j = data;

        json_decref(j->hazards);
        free(j);
}

static struct hazard_order describe_order(const struct api *a, const struct api_target *t, const struct node_order *order)
{
        static const struct hazard_order words[] = {
                [NODE_ORDER_SWITCHOVER] = { .verb = "switchover" },
                [NODE_ORDER_FAILOVER] = { .verb = "failover" },
                [NODE_ORDER_PAUSE] = { .verb = "pause" },
                [NODE_ORDER_KEEP_MASTER] = { .verb = "pause", .master = "keep" },
                [NODE_ORDER_KEEP_ALONE] = { .verb = "pause", .master = "alone" },
                [NODE_ORDER_RESUME] = { .verb = "resume" },
                [NODE_ORDER_MASTER_IS_OFF] = { .verb = "resume", .master = "off" },
                [NODE_ORDER_BOOTSTRAP] = { .verb = "bootstrap" },
                [NODE_ORDER_CLONE] = { .verb = "clone" },
                [NODE_ORDER_RESTART] = { .verb = "restart" },
                [NODE_ORDER_PROMOTE] = { .verb = "promote" },
                [NODE_ORDER_REMOVE] = { .verb = "remove" },
        };
        struct hazard_order o = order->type < sizeof(words) / sizeof(words[0]) ? words[order->type] : (struct hazard_order){ 0 };

        o.service = t->conf->name;
        o.node = api_member_name(a, order->target);
        o.method = order->type == NODE_ORDER_BOOTSTRAP ? failover_bootstrap_name(order->bootstrap) : NULL;
        o.is_scheduled = order->due != 0;
        return o;
}

/* NULL unless the order is the dry run of a switchover to a named node. */
static json_t *hazard_json(const struct judged_order *j)
{
        const struct node_order *order = &j->order;

        if (!order->is_dry_run || order->type != NODE_ORDER_SWITCHOVER || order->due != 0 || order->target == NODE_NOBODY)
                return NULL;
        return api_json_string(hazards_first(j->hazards, HAZARD_OUTAGE));
}

static void reply_ordered(struct call *c)
{
        const struct judged_order *j = c->data;
        struct node_service_view v;

        node_service_view(engine_node(c->api->engine), c->target.service, clock_now(), &v);
        api_procedure_note_order(c->api, c->request, c->data);
        api_reply_json(c->request, 202,
                       json_pack("{s:b, s:o, s:o*, s:o*, s:O}", "ok", 1, "epoch", api_json_u64(v.epoch), "hooks_ms",
                                 v.hooks_limit > 0 ? api_json_msec(v.hooks_limit) : NULL, "hazard", hazard_json(j),
                                 "hazards", j->hazards));
}

/* What the store says of an order that is a key: another one stands there, or there is none. */
static void reply_store_error(struct call *c, enum store_error error)
{
        if (error == STORE_NODE_EXIST || error == STORE_TEST_FAILED)
                api_reply_json(c->request, 409,
                               json_pack("{s:s, s:b}", "error",
                                         "another operation is in progress; see \"failoverctl "
                                         "status\" and \"failoverctl cancel\"",
                                         "refused", 1));
        else if (error == STORE_KEY_NOT_FOUND)
                api_reply_json(
                        c->request, HTTP_OK,
                        json_pack("{s:b, s:b, s:s}", "ok", 1, "changed", 0, "text", "there was nothing to change"));
        else
                api_reply_error(c->request, HTTP_INTERNAL, "%s", store_error_message(error));
}

static bool is_pause(enum node_order_type type)
{
        return type == NODE_ORDER_PAUSE || type == NODE_ORDER_KEEP_MASTER || type == NODE_ORDER_KEEP_ALONE;
}

/* The store has not taken a pause, because it has another one than this member knew, or one that is as strong. */
static void reply_pause_not_stored(struct call *c, const struct judged_order *j)
{
        const char *wanted = service_pause_value(j->order.type), *stored = NULL;
        char path[SERVICE_KEY_PATH_SIZE];
        const struct store_node *node;
        struct node_service_view v;

        node_service_view(engine_node(c->api->engine), c->target.service, clock_now(), &v);
        service_key_path(SERVICE_KEY_PAUSED, c->target.conf->name, path);
        if (store_get(api_store(c->api), path, &node) == STORE_OK)
                stored = store_node_view(node).value;
        if (!service_pause_includes(stored, wanted))
                api_reply_outcome(c->request, &(struct node_effect){ .outcome = NODE_REFUSED, .text = "somebody has just paused or resumed the service; try again" });
        else
                api_reply_json(c->request, 202,
                               json_pack("{s:b, s:b, s:o, s:s, s:O}", "ok", 1, "changed", 0, "epoch", api_json_u64(v.epoch), "text",
                                         service_pause_includes(stored, SERVICE_PAUSE_KEEPS)
                                                 ? "it was paused already, and its master stays kept"
                                                 : "it was paused already", "hazards", j->hazards));
}

static void on_ordered(struct call *c, const struct node_effect *answer)
{
        const struct judged_order *j = c->data;

        if (answer->outcome != NODE_OK)
                api_reply_outcome(c->request, answer);
        else if (j->is_refused)
                api_reply_hazardous(c->request, j->hazards);
        else if (answer->result && answer->result->error != STORE_OK && is_pause(j->order.type))
                reply_pause_not_stored(c, j);
        else if (answer->result && answer->result->error != STORE_OK)
                reply_store_error(c, answer->result->error);
        else
                reply_ordered(c);
        call_end(c);
}

/* A dry run only lists the loss, so that its caller can ask for consent. */
static bool lacks_consent(const struct judged_order *j)
{
        json_auto_t *loss = hazards_to_accept(j->hazards);

        return loss && j->order.type == NODE_ORDER_SWITCHOVER && !j->order.accepts_loss && !j->order.is_dry_run;
}

static void begin_order(struct api *a, struct http_request *r, const struct api_target *t,
                        const struct node_order *order)
{
        const struct hazard_order described = describe_order(a, t, order);
        struct judged_order *j = must_alloc(1, sizeof(*j));
        struct call *c;

        *j = (struct judged_order){ .order = *order, .hazards = api_find_hazards(a, &described) };
        j->is_refused = (!order->is_forced && hazards_first(j->hazards, HAZARD_REFUSED)) || lacks_consent(j);
        j->order.is_dry_run |= j->is_refused;
        c = call_new(a, r, on_ordered, j, judged_order_free);
        if (!c)
                return;
        c->target = *t;
        if (!call_started(c, engine_order(a->engine, &j->order, call_answered, c)))
                on_ordered(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

/* The nodes' answers count only for the order itself: its dry run comes before they are asked. */
static bool take_version(struct api *a, struct http_request *r, const struct api_target *t, const char *to,
                         struct node_order *order)
{
        char why[PROBLEM_TEXT_SIZE];
        uint64_t version;

        if (!to || number_parse(to, &version) < 0 || version == 0 || version > MAJOR_VERSION_MAX) {
                api_reply_error(r, HTTP_BADREQUEST, "name the new major version, such as ?to=18");
                return false;
        }
        order->version = (unsigned)version;
        if (order->is_dry_run || !conf_service_postgres(t->conf) ||
            !api_survey_objects(a, t, order->version, order->is_forced, why))
                return true;
        api_reply_outcome(r, &(struct node_effect){ .outcome = NODE_REFUSED, .text = why });
        return false;
}

static bool take_target(struct api *a, struct http_request *r, const struct api_target *t,
                        const char *to, struct node_order *order)
{
        if (order->type == NODE_ORDER_UPGRADE)
                return take_version(a, r, t, to, order);
        if (!to && order->type != NODE_ORDER_FAILOVER)
                return true;
        if (!to) {
                api_reply_error(r, HTTP_BADREQUEST, "name the new master: ?to=NODE");
                return false;
        }
        order->target = conf_member_id(a->conf, to);
        if (order->target != NODE_NOBODY && conf_member_by_id(a->conf, order->target)->role == CONF_WITNESS) {
                api_reply_error(r, HTTP_BADREQUEST, "\"%s\" is a witness, so it is not a member of service %s", to,
                                t->conf->name);
                return false;
        }
        if (order->target == NODE_NOBODY || !conf_service_has_member(t->conf, order->target)) {
                api_reply_error(r, HTTP_BADREQUEST, "\"%s\" is not a member of service %s", to,
                                t->conf->name);
                return false;
        }
        return true;
}

static bool take_method(struct http_request *r, const struct api_target *t, const struct form *form,
                        struct node_order *order)
{
        const char *method = form_value(form, "method");
        bool is_postgres = conf_service_postgres(t->conf) != NULL;
        enum failover_bootstrap last = is_postgres ? FAILOVER_BOOTSTRAP_FOLLOW_ADOPT : FAILOVER_BOOTSTRAP_ADOPT_RESTART;

        if (order->type != NODE_ORDER_BOOTSTRAP)
                return true;
        for (enum failover_bootstrap how = 0; method && how <= last; how++) {
                if (strcmp(method, failover_bootstrap_name(how)) != 0)
                        continue;
                order->bootstrap = how == FAILOVER_BOOTSTRAP_ADOPT && is_postgres && form_value(form, "confirmed")
                                           ? FAILOVER_BOOTSTRAP_ADOPT_STANDBY
                                           : how;
                return true;
        }
        api_reply_error(r, HTTP_BADREQUEST, "add ?method=initdb, adopt or adopt-restart; only PostgreSQL can be restored, or be a standby cluster");
        return false;
}

static bool take_time(struct http_request *r, const char *at, struct node_order *order)
{
        uint64_t seconds;

        if (!at)
                return true;
        if (order->type != NODE_ORDER_SWITCHOVER || number_parse(at, &seconds) < 0 ||
            seconds == 0 || seconds > clock_wall() / USEC_PER_SEC + SCHEDULE_SECONDS_MAX) {
                api_reply_error(r, HTTP_BADREQUEST, "at: only a switchover can be scheduled, in seconds since 1970, and at most a year ahead");
                return false;
        }
        order->due = seconds * USEC_PER_SEC;
        return true;
}

/* A parameter of pause and of resume makes another order of each. */
static enum node_order_type variant_of(enum node_order_type verb, const struct form *form)
{
        const char *master = form_value(form, "master");

        if (verb == NODE_ORDER_PAUSE && master && strcmp(master, "keep") == 0)
                return NODE_ORDER_KEEP_MASTER;
        if (verb == NODE_ORDER_PAUSE && master && strcmp(master, "alone") == 0)
                return NODE_ORDER_KEEP_ALONE;
        if (verb == NODE_ORDER_RESUME && master && strcmp(master, "off") == 0)
                return NODE_ORDER_MASTER_IS_OFF;
        return verb;
}

void api_order(struct api *a, struct http_request *r, enum node_order_type verb,
               const struct api_target *t, const struct form *form)
{
        struct node_order order = { .type = variant_of(verb, form), .service = t->service,
                                    .is_dry_run = r->method != HTTP_POST };
        const char *master = form_value(form, "master");

        order.is_forced = api_is_forced(form);
        order.accepts_loss = api_accepts_loss(form);
        order.master_is_off = verb == NODE_ORDER_BOOTSTRAP && master && strcmp(master, "off") == 0;
        if (master && order.type == verb && !order.master_is_off) {
                api_reply_error(r, HTTP_BADREQUEST, "use pause?master=keep, pause?master=alone, resume?master=off or bootstrap?master=off");
                return;
        }
        if (take_target(a, r, t, form_value(form, "to"), &order) &&
            take_method(r, t, form, &order) && take_time(r, form_value(form, "at"), &order) &&
            !api_procedure_intercepts(a, r, &order, form))
                begin_order(a, r, t, &order);
}
