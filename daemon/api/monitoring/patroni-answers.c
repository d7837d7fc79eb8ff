/* Bodies as Patroni writes them. Scripts search them for words, so the spelling and the spaces count too. */
#include "daemon/api/monitoring/patroni-answers.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "system/clock.h"
#include "system/json.h"

/* clang-format off */
enum {
        SINCE_STREAMING = 30004, /* the version that began to call a standby's state so */
        SINCE_PRIMARY   = 40000, /* and the one that stopped saying "master" */
};
/* clang-format on */

/* Two digits for each part. Without the option, it is the newest. */
static bool is_at_least(const struct api *a, unsigned long since)
{
        const char *part = a->conf->patroni_api.version;
        unsigned long number = 0;

        if (!part[0])
                return true;
        for (unsigned i = 0; i < 3; i++) {
                char *end;

                number = number * 100 + strtoul(part, &end, 10);
                part = *end == '.' ? end + 1 : "";
        }
        return number >= since;
}

/* Without memory, an answer lacks a field. */
static void put(json_t *object, const char *key, json_t *value)
{
        (void)json_object_set_new(object, key, value);
}

static void put_flag(json_t *object, const char *key, bool is_set)
{
        if (is_set)
                put(object, key, json_true());
}

static json_t *time_of(uint64_t wall)
{
        time_t seconds = (time_t)(wall / USEC_PER_SEC);
        char text[sizeof("2000-01-01 00:00:00")];
        struct tm parts;

        if (wall == 0 || !gmtime_r(&seconds, &parts) ||
            strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S", &parts) == 0)
                return json_null();
        return json_sprintf("%s.%06u+00:00", text, (unsigned)(wall % USEC_PER_SEC));
}

/* The agent says it in clock ticks since the boot. The fraction would differ from one answer to the next. */
static json_t *start_time_of(const json_t *agent)
{
        uint64_t ticks = (uint64_t)integer_at(agent, "postmaster_start");
        uint64_t wall = clock_wall_at_boot() +
                        ticks * USEC_PER_SEC / (uint64_t)sysconf(_SC_CLK_TCK);

        return time_of(wall - wall % USEC_PER_SEC);
}

static const char *state_of(const struct failover_report *r)
{
        const char *name = failover_database_state_name(r->database);

        return r->database == FAILOVER_DATABASE_DOWN || r->database == FAILOVER_DATABASE_ABSENT
                       ? "stopped"
                       : name;
}

/* Only the holder of the lease is called so, whatever its database is. */
static const char *role_of(const struct api *a, const struct health_question *q)
{
        char reason[HEALTH_REASON_SIZE];

        if (!health_is_leader(q, reason))
                return "replica";
        if (q->view->follows)
                return "standby_leader";
        return is_at_least(a, SINCE_PRIMARY) ? "primary" : "master";
}

/* Two of Patroni's tags are options here. */
static void put_tags(json_t *object, const struct gossip_tag *list, size_t n,
                     const struct failover_report *r)
{
        json_auto_t *tags = json_object();

        put_flag(tags, "nofailover", r->conditions & CONDITION_NEVER_PROMOTED);
        put_flag(tags, "nosync", r->conditions & CONDITION_NEVER_SYNCHRONOUS);
        for (const struct gossip_tag *tag = list; tag < list + n; tag++)
                put(tags, tag->key,
                    strcmp(tag->value, "true") == 0    ? json_true()
                    : strcmp(tag->value, "false") == 0 ? json_false()
                                                       : json_string(tag->value));
        if (json_object_size(tags) > 0)
                put(object, "tags", json_incref(tags));
}

static json_t *xlog_of(const json_t *agent, const struct failover_report *own)
{
        if (own->role != FAILOVER_ROLE_STANDBY)
                return json_pack("{s:I}", "location", (json_int_t)integer_at(agent, "lsn"));
        return json_pack("{s:I, s:I, s:o, s:b}", "received_location",
                         (json_int_t)integer_at(agent, "lsn"), "replayed_location",
                         (json_int_t)integer_at(agent, "replayed"), "replayed_timestamp",
                         time_of((uint64_t)integer_at(agent, "replayed_time_usec")), "paused",
                         bool_at(agent, "replay_paused"));
}

/* The members that stream from this node, as rows of pg_stat_replication. */
static void put_replication(json_t *body, const struct health_question *q)
{
        const struct node_service_view *v = q->view;
        const struct conf_postgres *postgres = conf_service_postgres(q->service);
        const char *awaited = health_is_by_quorum(q->service, &v->sync) ? "quorum" : "sync";
        json_auto_t *rows = json_array();

        for (size_t i = 0; postgres && i < q->service->n_members; i++) {
                const struct conf_member *m = conf_member_by_id(q->conf, q->service->members[i]);
                const struct failover_report *r = &v->reports[m->id];
                bool is_awaited = sync_relies_on(&v->sync, m->id);

                if (r->streaming && r->upstream == q->conf->self &&
                    api_is_recent(r, q->service->ttl, clock_now()))
                        (void)json_array_append_new(
                                rows,
                                json_pack("{s:s, s:s, s:o, s:s, s:s, s:i}", "usename",
                                          postgres->replication_user, "application_name", m->name,
                                          "client_addr", api_json_address(&m->address), "state",
                                          "streaming", "sync_state", is_awaited ? awaited : "async",
                                          "sync_priority", is_awaited));
        }
        if (json_array_size(rows) > 0)
                put(body, "replication", json_incref(rows));
}

static void put_server(const struct api *a, json_t *body, const json_t *agent,
                       const struct health_question *q)
{
        const struct failover_report *own = &q->view->reports[q->conf->self];

        put(body, "server_version", json_integer(integer_at(agent, "version")));
        put(body, "xlog", xlog_of(agent, own));
        put_flag(body,
                 health_is_by_quorum(q->service, &q->view->sync) ? "quorum_standby"
                                                                 : "sync_standby",
                 sync_relies_on(&q->view->sync, q->conf->self));
        put(body, "timeline", api_json_timeline(&own->position));
        if (is_at_least(a, SINCE_STREAMING) && (own->streaming || bool_at(agent, "reads_archive")))
                put(body, "replication_state",
                    json_string(own->streaming ? "streaming" : "in archive recovery"));
        put_replication(body, q);
}

json_t *patroni_answer_state(struct api *a, const struct api_target *t,
                             const struct health_question *q)
{
        const struct failover_report *own = &q->view->reports[a->conf->self];
        const json_t *agent = engine_agent_status(a->engine, t->service);
        const char *version = a->conf->patroni_api.version;
        bool is_running = t->conf->database && own->database == FAILOVER_DATABASE_RUNNING;
        json_t *body = json_pack("{s:s}", "state", state_of(own));

        if (is_running)
                put(body, "postmaster_start_time", start_time_of(agent));
        put(body, "role", json_string(role_of(a, q)));
        if (is_running)
                put_server(a, body, agent, q);
        else
                put(body, "timeline", api_json_timeline(&own->position));
        put_flag(body, "cluster_unlocked", q->view->holder == NODE_NOBODY);
        put(body, "dcs_last_seen", api_json_u64(a->stats.leader_seen / USEC_PER_SEC));
        put_tags(body, q->tags, q->n_tags, own);
        if (has_text(agent, "system_id"))
                put(body, "database_system_identifier", json_string(text_at(agent, "system_id")));
        put_flag(body, "pending_restart", own->facts.pending_restart[0] != '\0');
        put(body, "patroni",
            json_pack("{s:s*, s:s, s:s}", "version", version[0] ? version : NULL, "scope",
                      t->conf->name, "name", a->conf->node.name));
        put_flag(body, "pause", q->view->paused);
        return body;
}

/* The others are taken to have the same port. */
static json_t *api_url_of(const struct api *a, const struct conf_member *m)
{
        const struct conf_patroni_api *c = &a->conf->patroni_api;
        struct endpoint at = { 0 };
        char text[ADDRESS_SIZE];

        (void)endpoint_parse(c->listen, 0, &at); /* it listens there */
        at.address = m->address;
        endpoint_print(&at, text, sizeof(text));
        return json_sprintf("%s://%s/patroni", c->cert_file[0] ? "https" : "http", text);
}

static void complete_member(struct api *a, json_t *member, const struct conf_member *m,
                            const struct failover_report *r)
{
        const struct gossiper *g = engine_gossiper(a->engine);
        struct gossip_member seen;

        if (!g || !gossip_member_by_name(gossiper_core(g), m->name, &seen))
                seen = (struct gossip_member){ 0 };
        if (r->known && !(r->streaming && is_at_least(a, SINCE_STREAMING)))
                put(member, "state", json_string(state_of(r)));
        if (json_is_null(json_object_get(member, "lag")))
                put(member, "lag", json_string("unknown"));
        put(member, "api_url", api_url_of(a, m));
        put_flag(member, "pending_restart", r->facts.pending_restart[0] != '\0');
        put_tags(member, seen.tags, seen.n_tags, r);
}

json_t *patroni_answer_cluster(struct api *a, const struct api_target *t,
                               const struct node_service_view *v)
{
        json_t *body = api_cluster_json(a, t, v);

        for (size_t i = 0; i < t->conf->n_members; i++)
                complete_member(a, json_array_get(value_at(body, "members"), i),
                                conf_member_by_id(a->conf, t->conf->members[i]),
                                &v->reports[t->conf->members[i]]);
        if (!v->paused)
                (void)json_object_del(body, "pause"); /* it is there */
        return body;
}

void patroni_answer_send(struct http_request *r, int status, json_t *body)
{
        char *text = body ? json_dumps(body, JSON_ENSURE_ASCII) : NULL;

        http_reply(r, status, "application/json", text ? text : "", text ? strlen(text) : 0);
        json_decref(body);
        free(text);
}
