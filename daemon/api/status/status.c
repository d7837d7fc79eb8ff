/* What this node knows about the cluster and its services, as JSON: status, cluster, why-not. */
#include <inttypes.h>
#include <string.h>

#include "daemon/api/handlers.h"
#include "daemon/api/monitoring/health.h"
#include "daemon/api/status/replication.h"
#include "daemon/api/tls.h"
#include "daemon/problems/problems.h"
#include "daemon/tls/tls.h"
#include "election/service/keys.h"
#include "system/clock.h"
#include "system/json.h"

static json_t *order_of(const struct api *a, const struct failover_order *order)
{
        if (order->type == FAILOVER_ORDER_NONE)
                return json_null();
        return json_pack("{s:s, s:o, s:o}", "type",
                         order->type == FAILOVER_ORDER_SWITCHOVER ? "switchover" : "failover", "to",
                         api_json_string(api_member_name(a, order->target)), "epoch",
                         api_json_u64(order->epoch));
}

static const char *lease_name(const struct store_lease *l)
{
        if (!l || l->epoch == 0)
                return "unused";
        switch (l->state) {
        case STORE_LEASE_FREE:
                return "free";
        case STORE_LEASE_HELD:
                return "held";
        case STORE_LEASE_CLOSING:
                return "closing";
        }
        return "unknown";
}

/* The holder counts from the moment it asked, everybody else from the moment they heard of it. */
static usec_t lease_left(const struct node_service_view *v, const struct store_lease *l,
                         struct instant now)
{
        if (v->holds)
                return instant_until(v->valid_until, now);
        if (!l || l->state == STORE_LEASE_FREE)
                return 0;
        return instant_until(instant_after(l->noted, l->ttl), now);
}

static json_t *lag_of(const struct node_service_view *v, node_id node)
{
        const struct failover_report *master = &v->reports[v->holder];
        uint64_t lag;

        /* A killed master knows only its last checkpoint. */
        if (master->state == FAILOVER_RELEASING && master->database == FAILOVER_DATABASE_CRASHED)
                return json_null();
        return api_lag(v, node, &lag) ? api_json_u64(lag) : json_null();
}

/* Those that all members know of each other, while they are set. */
static void put_facts(json_t *node, const struct database_facts *facts)
{
        for (const struct fact *f = fact_table; f->key; f++) {
                json_t *value;

                if (f->tag == 0 || f->is_private || !fact_is_set(f, facts))
                        continue;
                if (f->type == FACT_TEXT)
                        value = api_json_string(fact_text(f, facts));
                else if (f->type == FACT_DURATION)
                        value = api_json_msec(fact_number(f, facts));
                else
                        value = f->type == FACT_FLAG ? json_true()
                                                     : api_json_u64(fact_number(f, facts));
                (void)json_object_set_new(node, fact_api_key(f).s, value);
        }
}

static json_t *findings_json(const struct database_findings *findings)
{
        json_t *list = json_array();

        for (const struct database_finding *f = findings->list; f < findings->list + findings->n;
             f++)
                (void)json_array_append_new(
                        list, json_pack("{s:o, s:o, s:b}", "code", api_json_string(f->code), "text",
                                        api_json_string(f->text), "note", f->is_note));
        return list;
}

static json_t *node_json(const struct api *a, const struct api_target *t,
                         const struct node_service_view *v, node_id id, struct instant now)
{
        const struct failover_report *r = &v->reports[id];
        json_t *o = json_pack("{s:s, s:b}", "node", api_member_name(a, id), "known", r->known);

        if (!r->known)
                return o;
        api_put_elastic(o, r, t->conf);
        api_put_settings(a, t, id, o);
        api_put_reach(a, v, id, o);
        if (api_has_other_database(v, id))
                (void)json_object_set_new(o, "other_database", json_true());
        (void)json_object_update_new(
                o, json_pack("{s:o, s:s, s:b, s:o, s:o, s:o}", "age_ms",
                             api_json_msec(instant_until(now, r->heard)), "state",
                             failover_state_name(r->state), "closed", r->closed, "epoch",
                             api_json_u64(r->epoch), "priority", api_json_u64(r->priority),
                             "reason", r->reason[0] ? api_json_string(r->reason) : json_null()));
        if (r->checks.color != FAILOVER_UNCHECKED || r->checks.problem[0])
                (void)json_object_set_new(
                        o, "checks", json_pack("{s:s, s:o}", "state", failover_color_name(r->checks.color), "problem",
                                               api_json_string(r->checks.problem[0] ? r->checks.problem : NULL)));
        if (t->conf->database)
                (void)json_object_update_new(
                        o, json_pack("{s:s, s:s, s:b, s:b, s:b, s:b, s:b, s:o, s:o, s:o, s:o}",
                                     "database", failover_database_state_name(r->database), "role",
                                     failover_database_role_name(r->role), "healthy", r->healthy,
                                     "writable", r->writable, "streaming", r->streaming, "frozen",
                                     r->frozen, "outdated", r->facts.outdated, "timeline",
                                     api_json_timeline(&r->position), "lsn",
                                     api_json_lsn(&r->position), "lag", lag_of(v, id), "upstream",
                                     api_json_string(api_member_name(a, r->upstream))));
        if (t->conf->database)
                (void)json_object_set_new(o, "system_id", json_sprintf("%" PRIu64, r->position.system_id));
        put_facts(o, &r->facts);
        if (r->facts.findings.n > 0)
                (void)json_object_set_new(o, "findings", findings_json(&r->facts.findings));
        if (t->conf->database)
                (void)json_object_set_new(o, "synchronous", json_boolean(sync_relies_on(&v->sync, id)));
        if (r->gate != GATE_UNKNOWN)
                (void)json_object_set_new(o, "gate", json_string(gate_state_name(r->gate)));
        if (r->site[0] != '\0')
                (void)json_object_set_new(o, "site", api_json_string(r->site));
        if (t->conf->observer)
                (void)json_object_update_new(
                        o, json_pack("{s:s, s:s, s:b}", "database", failover_database_state_name(r->database), "role",
                                     failover_database_role_name(r->role), "healthy", r->healthy));
        if (t->conf->database && position_counts_transactions(&r->position))
                (void)json_object_set_new(o, "gtid", api_json_gtids(&r->position.gtids));
        return o;
}

static json_t *nodes_json(const struct api *a, const struct api_target *t,
                          const struct node_service_view *v, struct instant now)
{
        json_t *list = json_array();

        for (size_t i = 0; i < t->conf->n_members; i++)
                (void)json_array_append_new(list, node_json(a, t, v, t->conf->members[i], now));
        return list;
}

static json_t *vips_json(const struct conf_service *s)
{
        json_t *list = json_array();

        for (size_t i = 0; i < s->n_vips; i++)
                (void)json_array_append_new(list, api_json_address(&s->vips[i]->address));
        return list;
}

/* The end of a bootstrap, clone or restart that was ordered here. */
static json_t *step_json(const struct api_step *s)
{
        if (s->n_ended == 0)
                return json_null();
        return json_pack("{s:o, s:s, s:b, s:o, s:o, s:o*}", "number", api_json_u64(s->n_ended), "name",
                         failover_step_name(s->step), "ok", s->ok, "took_ms",
                         api_json_msec(s->took), "text", api_json_string(s->text), "cancelled",
                         text_after(s->text, ERROR_CANCELLED_PREFIX) ? json_true() : NULL);
}

/* Whose databases accept writes beside the master's, or without any. */
static json_t *intruders_json(const struct api *a, const struct api_target *t,
                              const struct node_service_view *v)
{
        json_t *list = json_array();

        for (size_t i = 0; i < t->conf->n_members; i++)
                if (v->intruders[t->conf->members[i]])
                        (void)json_array_append_new(
                                list, api_json_string(api_member_name(a, t->conf->members[i])));
        return list;
}

static struct store_view system_key(const struct api *a, enum service_key key, const struct api_target *t)
{
        const struct store_node *node;
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(key, t->conf->name, path);
        return store_get(node_store(engine_node(a->engine)), path, &node) == STORE_OK ? store_node_view(node)
                                                                                      : (struct store_view){ 0 };
}

static void put_deferred_orders(const struct api *a, const struct api_target *t, json_t *service)
{
        struct store_view key = system_key(a, SERVICE_KEY_RESTART, t);
        struct service_schedule schedule;
        struct service_restart restart;

        if (service_schedule_parse(system_key(a, SERVICE_KEY_SCHEDULE, t).value, &schedule))
                (void)json_object_set_new(service, "scheduled_switchover",
                                          json_pack("{s:o, s:o}", "at", api_json_time(schedule.wall), "to",
                                                    api_json_string(api_member_name(a, schedule.target))));
        if (service_restart_parse(key.value, &restart))
                (void)json_object_set_new(service, "restart",
                                          json_pack("{s:o, s:o, s:s, s:o}", "node", api_json_string(api_member_name(a, restart.node)),
                                                    "index", api_json_u64(key.modified),
                                                    "stage", service_restart_stage_names[restart.stage], "text",
                                                    api_json_string(restart.text)));
}

static json_t *names_json(const struct api *a, node_set set)
{
        json_t *list = json_array();

        for (node_id id = 1; id <= MEMBERS_MAX; id++)
                if (node_set_has(set, id) && api_member_name(a, id))
                        (void)json_array_append_new(list, api_json_string(api_member_name(a, id)));
        return list;
}

static json_t *upgrade_json(const struct api *a, const struct upgrade_record *r)
{
        return json_pack("{s:o, s:s, s:i, s:i, s:i, s:o, s:o, s:o, s:o, s:b, s:o*}", "id", api_json_u64(r->id), "stage",
                         upgrade_stage_name(r->stage), "from", (int)r->from, "to", (int)r->to, "version",
                         (int)upgrade_in_force(r), "master", api_json_string(api_member_name(a, r->master)), "linked",
                         names_json(a, upgrade_is_open(r) ? 0 : r->standbys), "unlinked",
                         names_json(a, r->lineage.stragglers & (node_set)~r->lineage.linked), "text",
                         api_json_string(r->text[0] ? r->text : NULL), "ended", r->has_ended, "pause_ms",
                         r->pause > 0 ? api_json_msec(r->pause) : NULL);
}

static json_t *service_json(struct api *a, const struct api_target *t, struct instant now)
{
        struct node *n = engine_node(a->engine);
        const struct store_lease *l = store_lease(node_store(n), t->conf->name);
        const char *holder = NULL;
        struct node_service_view v;
        struct store_lease kept = { .state = STORE_LEASE_HELD, .ttl = t->conf->ttl };
        json_t *o;

        node_service_view(n, t->service, now, &v);
        if (v.is_removed)
                l = NULL;
        if (v.lasts && !node_is_current(n)) {
                kept.holder = v.holder;
                kept.epoch = v.epoch;
                l = &kept;
        }
        if (l && l->state != STORE_LEASE_FREE && !v.is_master_unknown)
                holder = api_member_name(a, l->holder);
        o = json_pack("{s:s, s:s, s:s, s:o, s:o, s:o, s:o, s:b, s:b, s:b}", "name", t->conf->name,
                      "mode", t->conf->mode == CONF_AUTOMATIC ? "automatic" : "manual", "lease",
                      lease_name(l), "holder", api_json_string(holder), "epoch",
                      api_json_u64(l ? l->epoch : 0), "ttl_ms", api_json_msec(t->conf->ttl),
                      "lease_left_ms", api_json_msec(lease_left(&v, l, now)), "paused", v.paused,
                      "database", t->conf->database != NULL, "addresses_here", v.addresses);
        if (!o)
                return NULL;
        api_put_elastic_ips(o, t->conf);
        if (holder)
                (void)json_object_set_new(o, "lease_ttl_ms", api_json_msec(l->ttl));
        if (t->conf->database)
                (void)json_object_set_new(o, "on_crash", json_string(t->conf->on_crash == CONF_CRASH_RESTART ? "restart" : "failover"));
        if (t->conf->database && !conf_database_is_ours(t->conf->database))
                (void)json_object_set_new(o, "custom_agent", json_true());
        if (v.follows)
                (void)json_object_set_new(o, "standby_cluster", json_true());
        if (v.is_removed)
                (void)json_object_update_new(o, json_pack("{s:b, s:s?}", "removed", true, "last_master", api_member_name(a, v.last_master)));
        if (v.deposed)
                (void)json_object_set_new(o, "deposed", json_true());
        if (v.is_master_unknown)
                (void)json_object_set_new(o, "master_unknown", json_true());
        if (api_is_lease_stuck(a, &v, now))
                (void)json_object_set_new(o, "lease_stuck", json_true());
        if (v.informant != NODE_NOBODY)
                (void)json_object_set_new(o, "better_informed", api_json_string(api_member_name(a, v.informant)));
        if (v.successor != NODE_NOBODY)
                (void)json_object_set_new(o, "reported_master", api_json_string(api_member_name(a, v.successor)));
        if (v.is_kept)
                (void)json_object_set_new(o, "master_kept", json_true());
        if (v.is_kept && v.is_keep_pending)
                (void)json_object_set_new(o, "master_kept_pending", json_true());
        if (v.is_kept && v.reports[v.holder].is_kept && v.reports[v.holder].can_leave)
                (void)json_object_set_new(o, "master_independent", json_true());
        if (v.has_respite)
                (void)json_object_set_new(o, "respite", json_true());
        if (v.holds && !v.lasts)
                (void)json_object_set_new(o, "restart_within_ms", api_json_msec(v.restart_margin));
        if (v.is_restart_secured)
                (void)json_object_set_new(o, "restart_secured", json_true());
        if (t->conf->observer)
                (void)json_object_set_new(o, "observed", json_true());
        (void)json_object_set_new(o, "vips", vips_json(t->conf));
        (void)json_object_set_new(o, "writable_without_lease", intruders_json(a, t, &v));
        (void)json_object_set_new(o, "order", order_of(a, &v.order));
        put_deferred_orders(a, t, o);
        if (v.upgrade.stage != UPGRADE_UNHEARD_OF)
                (void)json_object_set_new(o, "upgrade", upgrade_json(a, &v.upgrade));
        (void)json_object_set_new(o, "step_here", step_json(&a->steps[t->service]));
        if (t->conf->n_checks > 0)
                (void)json_object_set_new(o, "checks_here", engine_checks_json(a->engine, t->service));
        (void)json_object_set_new(o, "nodes", nodes_json(a, t, &v, now));
        api_put_replication(a, t, o);
        return o;
}

static json_t *services_json(struct api *a, struct instant now)
{
        json_t *list = json_array();

        for (size_t i = 0; i < a->conf->n_services; i++) {
                const struct api_target t = { .service = i, .conf = a->conf->services[i] };

                (void)json_array_append_new(list, service_json(a, &t, now));
        }
        return list;
}

/* As the cluster's list has it: for the services here a member that has yet to catch up is an observer, too. */
static const char *role_of(const struct api *a, const struct conf_member *m)
{
        const struct member *listed = members_by_id(node_members(engine_node(a->engine)), m->id);

        if (listed)
                return member_kind_name(listed->kind);
        return m->role == CONF_WITNESS ? "witness" : m->role == CONF_OBSERVER ? "observer" : "member";
}

static json_t *members_json(const struct api *a)
{
        json_t *list = json_array();

        for (size_t i = 0; i < a->conf->cluster.n_members; i++) {
                const struct conf_member *m = a->conf->cluster.members[i];
                const struct member *listed = members_by_id(node_members(engine_node(a->engine)), m->id);
                char reason[TLS_PROBLEM_SIZE];
                bool is_connected = engine_is_connected(a->engine, m->id, reason, sizeof(reason));

                (void)json_array_append_new(
                        list, json_pack("{s:s, s:i, s:o, s:i, s:i, s:s, s:b, s:o}", "name", m->name,
                                        "id", m->id, "address", api_json_address(&m->address),
                                        "api_port", m->api_port, "raft_port", m->raft_port, "role",
                                        role_of(a, m), "connected",
                                        (int)is_connected, "reason", api_json_string(reason)));
                (void)json_object_set_new(json_array_get(list, i), "release", api_json_string(engine_release(a->engine, m->id)));
                if (listed && listed->is_learning)
                        (void)json_object_set_new(json_array_get(list, i), "learning", json_true());
        }
        return list;
}

static json_t *raft_json(const struct api *a)
{
        struct node *n = engine_node(a->engine);
        const struct raft *raft = node_raft(n);
        bool etcd_leads = conf_uses_etcd(a->conf) && node_is_connected(n);

        return json_pack("{s:s, s:o, s:o, s:o, s:b}", "role", raft_role_name(raft_role(raft)),
                         "term", api_json_u64(raft_term(raft)), "leader",
                         api_json_string(etcd_leads ? "etcd" : api_member_name(a, raft_leader(raft))), "commit",
                         api_json_u64(raft_index_committed(raft)), "current", node_is_current(n));
}

/* The rules and metrics of a managed service do not apply to them. */
static void set_removed_apart(json_t *status)
{
        json_t *services = json_object_get(status, "services");
        json_auto_t *removed = json_array();

        for (size_t i = json_array_size(services); i-- > 0;)
                if (json_object_get(json_array_get(services, i), "removed") &&
                    json_array_insert(removed, 0, json_array_get(services, i)) == 0)
                        (void)json_array_remove(services, i); /* it is there */
        if (json_array_size(removed) > 0)
                (void)json_object_set(status, "removed_services", removed);
}

static void add_problems(json_t *status)
{
        json_t *problems = problems_find(status), *service;
        size_t i;

        json_array_foreach(json_object_get(status, "services"), i, service)
                (void)json_object_set_new(service, "can_failover",
                                          problems_can_failover(problems, service));
        problems_add_headlines(status, problems);
        (void)json_object_set_new(status, "problems", problems);
}

static void foresee_resumes(struct api *a, json_t *status)
{
        for (size_t i = 0; i < a->conf->n_services; i++) {
                const struct api_target t = { .service = i, .conf = a->conf->services[i] };
                json_t *service = find_by(json_object_get(status, "services"), "name", t.conf->name);
                json_auto_t *answer = bool_at(service, "paused") ? api_why_not(a, &t) : NULL;

                if (answer && !has_text(answer, "uninformed"))
                        (void)json_object_set_new(service, "on_resume",
                                                  problems_foresee_resume(service, json_object_get(answer, "verdicts")));
        }
}

json_t *api_status_json(struct api *a)
{
        struct instant now = clock_now();
        json_t *o = json_pack("{s:s, s:s, s:o, s:o, s:o, s:o}", "cluster", a->conf->cluster.name, "node",
                              api_member_name(a, a->conf->self), "raft", raft_json(a),
                              "tls", api_tls_status(a), "members",
                              members_json(a), "services", services_json(a, now));

        (void)json_object_set_new(o, "access", api_access(a));
        (void)json_object_set_new(o, "closing", engine_closing_json(a->engine));
        api_add_vitals(a, o, now);
        set_removed_apart(o);
        add_problems(o);
        foresee_resumes(a, o);
        (void)json_object_set_new(o, "evidence", problems_evidence(o, json_object_get(o, "problems")));
        return o;
}

void api_status(struct api *a, struct http_request *r, const struct form *form)
{
        (void)form;
        api_reply_json(r, HTTP_OK, api_status_json(a));
}

static const char *standby_role(const struct api_target *t, const struct node_service_view *v, node_id id)
{
        if (v->informant != NODE_NOBODY || !sync_relies_on(&v->sync, id))
                return "replica";
        return health_is_by_quorum(t->conf, &v->sync) ? "quorum_standby" : "sync_standby";
}

/* As Patroni's /cluster lists members. */
static json_t *cluster_member_json(const struct api *a, const struct api_target *t,
                                   const struct node_service_view *v, node_id id)
{
        const struct conf_member *m = conf_member_by_id(a->conf, id);
        const struct failover_report *r = &v->reports[id];
        bool leads = (v->holder == id || v->successor == id) && r->state == FAILOVER_MASTER;
        const char *state = "running";
        json_t *o;

        if (t->conf->database)
                state = r->streaming ? "streaming" : failover_database_state_name(r->database);
        if (!r->known)
                state = "unknown";
        o = json_pack("{s:s, s:s, s:s, s:o, s:i, s:o}", "name", m->name, "role",
                      !leads ? standby_role(t, v, id) : v->follows ? "standby_leader" : "leader", "state", state, "host",
                      api_json_address(&m->address), "port",
                      t->conf->database ? t->conf->database->port : 0, "timeline",
                      api_json_timeline(&r->position));
        if (o && !leads && t->conf->database)
                (void)json_object_set_new(o, "lag", lag_of(v, id));
        return o;
}

json_t *api_cluster_json(struct api *a, const struct api_target *t, const struct node_service_view *v)
{
        json_t *list = json_array();

        for (size_t i = 0; i < t->conf->n_members; i++)
                (void)json_array_append_new(list,
                                            cluster_member_json(a, t, v, t->conf->members[i]));
        return json_pack("{s:o, s:s, s:b}", "members", list, "scope", t->conf->name, "pause", v->paused);
}

void api_cluster(struct api *a, struct http_request *r, const struct api_target *t)
{
        struct node_service_view v;

        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        api_reply_json(r, HTTP_OK, api_cluster_json(a, t, &v));
}

json_t *api_why_not(struct api *a, const struct api_target *t)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = node_why_not(engine_node(a->engine), t->service, clock_now(), verdicts);
        const char *uninformed = engine_why_uninformed(a->engine);
        struct node_service_view view;
        json_t *list = json_array(), *answer;

        node_service_view(engine_node(a->engine), t->service, clock_now(), &view);
        for (unsigned i = 0, rank = 0; i < n; i++) {
                const struct failover_verdict *v = &verdicts[i];
                /* It may get the lease all the same, but no client would reach it. */
                bool could = v->eligible && !failover_elastic_fails(&view.reports[v->node].elastic) &&
                             view.reach.standbys[v->node] != REACH_FAILED;

                (void)json_array_append_new(
                        list, json_pack("{s:o, s:b, s:o, s:o}", "node",
                                        api_json_string(api_member_name(a, v->node)), "eligible",
                                        could, "rank",
                                        could ? api_json_u64(rank++) : json_null(), "reason",
                                        api_json_string(v->reason)));
                api_put_elastic(json_array_get(list, i), &view.reports[v->node], t->conf);
        }
        answer = json_pack("{s:s, s:o, s:b}", "service", t->conf->name, "verdicts", list, "lease_is_free",
                           view.lease == FAILOVER_LEASE_FREE);
        if (uninformed)
                (void)json_object_set_new(answer, "uninformed", json_sprintf("%s %s", a->conf->node.name, uninformed));
        api_put_replication(a, t, answer);
        return answer;
}
