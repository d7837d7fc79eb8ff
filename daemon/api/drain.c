/* /v1/drain: this member gives away what it holds, and how far that has come. */
#include <string.h>

#include "daemon/api/handlers.h"
#include "election/base/units.h"
#include "election/base/words.h"
#include "system/clock.h"

#define WITHIN_DEFAULT (60 * USEC_PER_SEC)
#define WITHIN_MAX (3600 * USEC_PER_SEC)

static const char *drain_name(enum failover_drain drain)
{
        switch (drain) {
        case FAILOVER_DRAIN_NONE:
                return "none";
        case FAILOVER_DRAIN_MOVE:
                return "move";
        case FAILOVER_DRAIN_STOP:
                return "stop";
        }
        return "unknown";
}

/* A master's report does not say to whom it hands over. */
static bool may_arrive(const struct api *a, const struct conf_service *conf,
                       const struct node_service_view *v, struct instant now)
{
        const struct failover_report *master = &v->reports[v->holder];
        bool is_ordered = v->order.type != FAILOVER_ORDER_NONE && v->order.epoch == v->epoch;
        node_id self = a->conf->self;

        if (v->state == FAILOVER_CAMPAIGNING || v->state == FAILOVER_PROMOTING)
                return true;
        if (v->lease == FAILOVER_LEASE_FREE)
                return v->reserved_for == self || (is_ordered && v->order.target == self);
        if (v->lease != FAILOVER_LEASE_THEIRS || !conf_service_has_member(conf, self))
                return false;
        if (is_ordered && v->order.target != NODE_NOBODY)
                return v->order.target == self;
        if (!master->known || instant_until(now, master->heard) >= conf->ttl)
                return false;
        return is_ordered || master->reach.is_on_trial || master->state == FAILOVER_SWITCHING ||
               master->state == FAILOVER_RELEASING ||
               (master->drained && !(master->conditions & CONDITION_ADDRESS));
}

static json_t *service_json(const struct api *a, size_t service, struct instant now)
{
        const struct conf_service *conf = a->conf->services[service];
        const struct failover_report *own, *master;
        struct node_service_view v;
        const char *holder;

        node_service_view(engine_node(a->engine), service, now, &v);
        own = &v.reports[a->conf->self];
        master = &v.reports[v.holder];
        holder = v.lease == FAILOVER_LEASE_FREE || v.lease == FAILOVER_LEASE_UNUSED
                         ? NULL
                         : api_member_name(a, v.holder);
        return json_pack("{s:s, s:o, s:s, s:o, s:o, s:o, s:o, s:b, s:o*, s:b, s:b, s:o*}",
                         "service", conf->name, "epoch", api_json_u64(v.epoch), "state",
                         failover_state_name(v.state), "holder", api_json_string(holder),
                         "holder_state",
                         holder && master->known ? json_string(failover_state_name(master->state))
                                                 : json_null(),
                         "stays", v.stays[0] ? api_json_string(v.stays) : json_null(), "database",
                         conf->database ? json_string(failover_database_state_name(own->database))
                                        : json_null(),
                         "streaming", own->streaming, "progress",
                         own->facts.progress[0] ? api_json_string(own->facts.progress) : NULL,
                         "may_arrive", may_arrive(a, conf, &v, now), "on_trial",
                         api_is_on_trial(a, &v, conf->ttl, now), "unreachable",
                         v.reach.master == REACH_FAILED ? api_json_string(v.reach.text) : NULL);
}

static void reply_progress(const struct api *a, struct http_request *r, int status, json_t *hazards)
{
        struct node_drain_view drain = node_drain_view(engine_node(a->engine));
        json_t *services = json_array();
        struct instant now = clock_now();

        for (size_t i = 0; i < a->conf->n_services; i++)
                if (!(drain.spared & UINT64_C(1) << i))
                        (void)json_array_append_new(services, service_json(a, i, now));
        api_reply_json(r, status,
                       json_pack("{s:o, s:s, s:b, s:b, s:o, s:o, s:O*}", "number",
                                 api_json_u64(drain.id), "drain", drain_name(drain.drain),
                                 "settled", drain.is_settled, "flushing", drain.is_flushing, "node",
                                 api_json_string(api_member_name(a, a->conf->self)), "services",
                                 services, "hazards", hazards));
}

static void on_begun(struct call *c, const struct node_effect *answer)
{
        if (answer->outcome == NODE_OK)
                reply_progress(c->api, c->request, 202, c->data);
        else
                api_reply_outcome(c->request, answer);
        call_end(c);
}

static bool take_within(struct http_request *r, const char *text, usec_t *ret)
{
        uint64_t msec;

        if (!text)
                return true;
        if (number_parse(text, &msec) < 0 || msec == 0 || msec > WITHIN_MAX / USEC_PER_MSEC) {
                api_reply_error(
                        r, HTTP_BADREQUEST,
                        "within_ms takes a number of milliseconds up to an hour, not \"%s\"", text);
                return false;
        }
        *ret = msec * USEC_PER_MSEC;
        return true;
}

/* @list names the only services to drain, with commas between them. */
static bool take_services(const struct api *a, struct http_request *r, const char *list,
                          uint64_t *ret_spared)
{
        if (!list)
                return true;
        *ret_spared = UINT64_MAX;
        do {
                size_t length = strcspn(list, ",");
                char name[NAME_SIZE + 1]; /* a name that is cut matches none */
                struct api_target target;

                words_print(name, sizeof(name), "%.*s", (int)length, list);
                if (!api_find_service(a, name, &target)) {
                        api_reply_error(r, HTTP_NOTFOUND, API_UNKNOWN_SERVICE, name);
                        return false;
                }
                *ret_spared &= ~(UINT64_C(1) << target.service);
                list += length;
        } while (*list++ == ',');
        return true;
}

static void begin(struct api *a, struct http_request *r, const struct form *form)
{
        const char *stop = form_value(form, "stop"), *patient = form_value(form, "patient");
        struct node_order order = { .type = NODE_ORDER_DRAIN,
                                    .drain = FAILOVER_DRAIN_MOVE,
                                    .length = WITHIN_DEFAULT };
        struct call *c;

        if (!take_within(r, form_value(form, "within_ms"), &order.length) ||
            !take_services(a, r, form_value(form, "services"), &order.spared))
                return;
        if (stop && strcmp(stop, "true") == 0)
                order.drain = FAILOVER_DRAIN_STOP;
        order.is_patient = patient && strcmp(patient, "true") == 0;
        order.is_forced = api_is_forced(form);
        order.accepts_loss = api_accepts_loss(form);
        c = call_new(a, r, on_begun,
                     api_find_hazards(
                             a, &(struct hazard_order){ .verb = order.drain == FAILOVER_DRAIN_STOP
                                                                        ? "stop"
                                                                        : "drain" }),
                     call_free_json);
        if (c && !call_started(c, engine_order(a->engine, &order, call_answered, c)))
                on_begun(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

void api_drain(struct api *a, struct http_request *r, const struct form *form)
{
        if (r->method == HTTP_POST)
                begin(a, r, form);
        else
                reply_progress(a, r, HTTP_OK, NULL);
}
