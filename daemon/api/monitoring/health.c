/*
 * Checks of health with the names and meanings of Patroni, for load balancers. Each answer is made
 * from what the node knows at that moment, with a fresh look at the clock: a master whose lease has
 * run out stops being one in the next answer, whatever the rest of the node has noticed.
 */
#include "daemon/api/monitoring/health.h"

#include <inttypes.h>
#include <string.h>

#include "daemon/api/handlers.h"
#include "daemon/gossip/gossip.h"
#include "system/clock.h"

static const char *role_of(const struct health_question *q)
{
        char reason[HEALTH_REASON_SIZE];

        if (!conf_service_has_member(q->service, q->conf->self))
                return "none";
        if (health_is_primary(q, reason))
                return "primary";
        if (health_is_standby_leader(q, reason))
                return "standby_leader";
        if (!q->service->database)
                return "standby";
        return q->view->reports[q->conf->self].role == FAILOVER_ROLE_STANDBY ? "replica" : "none";
}

static json_t *describe(const struct health_question *q, struct instant now, bool ok,
                        const char *reason)
{
        const struct node_service_view *v = q->view;
        const struct failover_report *own = &v->reports[q->conf->self];
        json_t *body;

        body = json_pack(
                "{s:s, s:s, s:s, s:s, s:s, s:o, s:o}", "health", ok ? "true" : "false", "service",
                v->name, "node", conf_member_by_id(q->conf, q->conf->self)->name, "role",
                role_of(q), "state", failover_state_name(v->state), "epoch", api_json_u64(v->epoch),
                "valid_ms", api_json_msec(v->holds ? instant_until(v->valid_until, now) : 0));
        if (body && q->service->database)
                (void)json_object_update_new(
                        body, json_pack("{s:s, s:o, s:o, s:o}", "database",
                                        failover_database_state_name(own->database), "timeline",
                                        api_json_timeline(&own->position), "lsn",
                                        api_json_lsn(&own->position), "lag",
                                        q->has_lag ? api_json_u64(q->lag) : json_null()));
        if (body && !ok)
                (void)json_object_set_new(body, "reason", api_json_string(reason));
        return body;
}

/* Only "alive" and, with a leader, "healthy" can be said of a node without any service. */
void api_health_without_service(struct api *a, struct http_request *r, health_answer *answer)
{
        bool has_leader = node_is_connected(engine_node(a->engine));
        bool ok = answer == health_is_alive ||
                  (answer == health_is_up && has_leader) ||
                  (answer == health_is_ready && node_is_current(engine_node(a->engine)));

        if (ok)
                api_reply_json(r, HTTP_OK, json_pack("{s:s}", "health", "true"));
        else
                api_reply_json(r, HTTP_SERVUNAVAIL,
                               json_pack("{s:s, s:s}", "health", "false", "reason",
                                         has_leader ? "no service is configured"
                                                    : "the cluster has no leader"));
}

/* "failoverctl gossip tags" changes those in the pool. Without gossip, the configuration has them. */
static void find_tags(const struct api *a, char texts[static GOSSIP_TAGS_BYTES_MAX],
                      struct gossip_tag tags[static GOSSIP_TAGS_BYTES_MAX / 4],
                      struct health_question *q)
{
        const struct gossiper *g = engine_gossiper(a->engine);
        struct gossip_member self;

        if (g && gossip_member_by_name(gossiper_core(g), gossiper_name(g), &self)) {
                q->tags = self.tags;
                q->n_tags = self.n_tags;
        } else {
                q->tags = tags;
                q->n_tags = gossiper_split_tags(a->conf->gossip.tags, texts, tags);
        }
}

void api_health_find(struct api *a, struct http_request *r, const struct api_target *t,
                     struct health_facts *ret)
{
        struct node *n = engine_node(a->engine);
        struct health_question *q = &ret->question;
        const struct node_service_view *view = &ret->view;

        *q = (struct health_question){ .view = view,
                                       .conf = a->conf,
                                       .service = t->conf,
                                       .has_leader = node_is_connected(n),
                                       .is_current = node_is_current(n) };
        ret->now = clock_now();
        node_service_view(n, t->service, ret->now, &ret->view);
        q->is_level_with_master = view->reports[view->holder].state == FAILOVER_MASTER &&
                                  api_is_recent(&view->reports[view->holder], t->conf->ttl, ret->now) &&
                                  node_is_level_with(n, view->holder);
        q->has_lag = api_lag(view, a->conf->self, &q->lag);
        q->unapplied = view->unapplied;
        find_tags(a, ret->texts, ret->tags, q);
        http_header_u64(r, "X-Failoverd-Epoch", view->epoch);
}

void api_health(struct api *a, struct http_request *r, health_answer *answer,
                         const struct api_target *t, const struct form *form)
{
        char reason[HEALTH_REASON_SIZE] = "";
        struct health_facts f;
        bool ok;

        api_health_find(a, r, t, &f);
        if (!health_parse(form, &f.question, reason)) {
                api_reply_error(r, HTTP_BADREQUEST, "%s", reason);
                return;
        }
        ok = health_check(answer, &f.question, reason);
        api_reply_json(r, ok ? HTTP_OK : HTTP_SERVUNAVAIL, describe(&f.question, f.now, ok, reason));
}
