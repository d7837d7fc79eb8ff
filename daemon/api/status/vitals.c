/* The parts of the status that are there for monitoring: /metrics and check_failoverd read them. */
#include <inttypes.h>
#include <string.h>
#include <sys/statvfs.h>

#include "conf/agreement.h"
#include "daemon/api/procedures/procedures.h"
#include "daemon/api/status/history.h"
#include "daemon/problems/problems.h"
#include "election/base/version.h"
#include "election/service/keys.h"
#include "system/clock.h"

static void set(json_t *o, const char *key, json_t *value)
{
        (void)json_object_set_new(o, key, value); /* without a value there is no key */
}

/* Such a database is an old master, or has missed a promotion. failoverd rejoins it while the master serves. A delayed one is only late. */
static bool is_on_other_timeline(const struct failover_report *r,
                                 const struct failover_report *master)
{
        /* A stopped standby reports the timeline of its last restartpoint, not the one it has reached. */
        if (r->database != FAILOVER_DATABASE_RUNNING &&
            r->position.timeline < master->position.timeline)
                return false;
        return master->state == FAILOVER_MASTER && position_is_known(&r->position) &&
               position_is_known(&master->position) &&
               position_compare(&r->position, &master->position, NULL) == POSITION_DIVERGED &&
               r->n_errant == 0 && r->facts.delay == 0 && !r->streaming &&
               !(r->conditions & (CONDITION_REJOINING | CONDITION_AHEAD));
}

/* What @r has that @master never had, in words; or null. */
static json_t *divergence_json(const struct failover_report *r,
                               const struct failover_report *master, bool is_stale)
{
        enum position_relation relation = position_compare(&r->position, &master->position, NULL);

        if (r->conditions & CONDITION_AHEAD)
                return json_string(is_stale ? REASON_STALE : REASON_AHEAD);
        if (r->n_errant > 0)
                return api_json_string(r->reason);
        if (!position_is_known(&r->position) || !position_is_known(&master->position))
                return json_null();
        if (relation == POSITION_OTHER_SYSTEM)
                return json_string("its database is not a copy of the master's");
        if (is_on_other_timeline(r, master))
                return json_sprintf("it is on timeline %" PRIu64 ", the master on %" PRIu64,
                                    r->position.timeline, master->position.timeline);
        return json_null();
}

static json_t *conditions_json(unsigned conditions)
{
        json_t *list = json_array();

        for (unsigned bit = 1; bit <= CONDITION_LAST; bit <<= 1)
                if (conditions & bit)
                        (void)json_array_append_new(list, json_string(condition_name(bit)));
        return list;
}

static void add_to_standby(json_t *node, const struct counters *counters,
                           const struct node_service_view *v, node_id id)
{
        const struct failover_report *r = &v->reports[id], *master = &v->reports[v->holder];
        uint64_t lag;

        set(node, "divergence", divergence_json(r, master, node_set_has(v->stale, id)));
        set(node, "other_timeline", json_boolean(is_on_other_timeline(r, master)));
        set(node, "still_ms",
            api_json_msec(instant_until(r->heard, counters->standstills[id].since)));
        /* A stopped database reports its last checkpoint, not what it has received. */
        if (r->database == FAILOVER_DATABASE_RUNNING &&
            master->database == FAILOVER_DATABASE_RUNNING && master->state != FAILOVER_SUSPENDED &&
            api_lag(v, id, &lag) && lag <= master->position.lsn)
                set(node, "lag_ms",
                    api_json_msec(
                            trail_lag(&counters->trail, master->position.lsn - lag, r->heard)));
}

static json_t *proofs_json(const struct failover_report *r, struct instant now)
{
        json_t *all = json_object();

        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++) {
                const struct proof *p = &r->proofs[kind];

                if (p->state != PROOF_NOT_OFFERED)
                        set(all, proof_kind_names[kind],
                            json_pack("{s:s, s:o, s:o, s:o, s:o*}", "state",
                                      proof_state_names[p->state], "age_ms",
                                      api_json_msec(p->age + instant_until(now, r->heard)),
                                      "ttl_ms", api_json_msec(p->ttl), "text",
                                      api_json_string(p->text), "server_full",
                                      p->is_server_full ? json_true() : NULL));
        }
        return all;
}

/*
 * A server whose commits wait, or that has made none yet, is not writable for its clients. But those commits may complete at
 * any moment, so "may_write" stays true, like the report that guards against two masters.
 */
static void add_proofs(json_t *node, const struct failover_report *r, struct instant now)
{
        const struct proof *commit = &r->proofs[PROOF_COMMIT];

        set(node, "proofs", proofs_json(r, now));
        set(node, "may_write", json_boolean(r->writable));
        if (r->facts.awaits_commit)
                set(node, "writable", json_false());
        if (!r->writable || commit->state != PROOF_FAILED || commit->wait == COMMIT_WAIT_NONE)
                return;
        set(node, "writable", json_false());
        set(node, "commits_wait_for", json_string(commit_wait_names[commit->wait]));
}

static json_t *readiness_json(const struct api *a, size_t service)
{
        struct failover_prospect p;
        bool is_known = engine_foresee(a->engine, service, &p);

        return json_pack("{s:o, s:o, s:o, s:o}", "possible",
                         is_known ? json_boolean(p.successor != NODE_NOBODY) : json_null(),
                         "candidates", is_known ? api_json_u64(p.n_ready) : json_null(),
                         "successor", api_json_string(api_member_name(a, p.successor)), "reason",
                         api_json_string(p.reason));
}

static json_t *last_failover_json(const struct counters *t)
{
        if (t->failover_wall == 0)
                return json_null();
        return json_pack("{s:o, s:o}", "time_ms", api_json_msec(t->failover_wall), "text",
                         api_json_string(t->failover_text));
}

/* The executor closes a database that it finds at its start before the engine can see it. */
static json_t *splits_json(const struct counters *t, struct instant found_serving,
                           struct instant now)
{
        uint64_t n = t->n_splits + (found_serving.usec != INSTANT_NEVER.usec);
        struct instant last = instant_later(t->split_at, found_serving);

        return json_pack("{s:o, s:o}", "count", api_json_u64(n), "age_ms",
                         n > 0 ? api_json_msec(instant_until(now, last)) : json_null());
}

static json_t *database_disk_json(const json_t *agent)
{
        return json_pack("{s:O*, s:O*, s:O*}", "state", json_object_get(agent, "disk"), "size",
                         json_object_get(agent, "disk_size"), "free",
                         json_object_get(agent, "disk_free"));
}

/* Without a server, there is no key. */
static json_t *server_json(const json_t *agent)
{
        json_t *pid = json_object_get(agent, "postmaster");

        if (json_integer_value(pid) <= 0)
                return NULL;
        return json_pack("{s:O, s:O*}", "pid", pid, "start",
                         json_object_get(agent, "postmaster_start"));
}

static void add_clock_offset(json_t *members, node_id id, json_int_t msec)
{
        json_t *member;
        size_t i;

        json_array_foreach(members, i, member)
                if (json_integer_value(json_object_get(member, "id")) == id)
                        set(member, "clock_offset_ms", json_integer(msec));
}

/* A member that runs no part of the service need not list its addresses, and goes by the master. */
static void compare_vips(const struct api *a, const struct conf_service *conf,
                         const struct node_service_view *v, json_t *nodes)
{
        bool has_own = conf->n_vips > 0 || conf_service_has_member(conf, a->conf->self);
        uint64_t wanted = has_own ? conf_service_vips_digest(conf)
                                  : v->reports[v->holder].vips_digest;
        const char *whose = api_member_name(a, has_own ? a->conf->self : v->holder);

        for (size_t i = 0; wanted != 0 && i < conf->n_members; i++) {
                uint64_t digest = v->reports[conf->members[i]].vips_digest;

                if (digest != 0 && digest != wanted)
                        set(json_array_get(nodes, i), "vips_differ_from", api_json_string(whose));
        }
}

/* A new array of names, or NULL. With the master's, so that every member gives the same answer. */
static json_t *options_that_differ(const struct option_digests *digests,
                                   const struct node_service_view *v)
{
        json_auto_t *keys = json_array();

        for (size_t k = 0; k < OPTION_DIGESTS_MAX; k++) {
                const char *key = conf_digests_differ_in(digests,
                                                         &v->reports[v->holder].option_digests, k);

                if (key)
                        (void)json_array_append_new(keys, json_string(key));
        }
        return json_array_size(keys) > 0 ? json_incref(keys) : NULL;
}

static void compare_options(const struct conf_service *conf, const struct node_service_view *v,
                            json_t *nodes)
{
        for (size_t i = 0; i < conf->n_members; i++)
                set(json_array_get(nodes, i), "options_differ",
                    options_that_differ(&v->reports[conf->members[i]].option_digests, v));
}

/* Those that do not hold the service send no report on it. */
static void compare_voters_options(const struct api *a, const struct conf_service *conf,
                                   const struct node_service_view *v, json_t *service)
{
        json_auto_t *voters = json_array();

        for (size_t i = 0; i < a->conf->cluster.n_members; i++) {
                const struct conf_member *m = a->conf->cluster.members[i];
                const struct option_digests digests = conf_voter_digests_read(
                        engine_option_digests(a->engine, m->id), conf->name);
                json_t *keys = m->role == CONF_OBSERVER || !engine_is_up(a->engine, m->id)
                                       ? NULL
                                       : options_that_differ(&digests, v);

                if (keys)
                        (void)json_array_append_new(voters, json_pack("{s:s, s:o}", "name", m->name,
                                                                      "options_differ", keys));
        }
        if (json_array_size(voters) > 0)
                set(service, "other_voters", json_incref(voters));
}

static void add_to_service(struct api *a, size_t index, json_t *status, struct instant now)
{
        json_t *service = json_array_get(json_object_get(status, "services"), index);
        const struct conf_service *conf = a->conf->services[index];
        const json_t *agent = engine_agent_status(a->engine, index);
        struct counters *counters = &a->tallies[index];
        struct node_service_view v;

        tally_look(counters, engine_node(a->engine), index, now);
        node_service_view(engine_node(a->engine), index, now, &v);
        set(service, "held_here", json_boolean(v.holds));
        api_put_fencing(a, conf, &v, service);
        set(service, "can_failover", readiness_json(a, index));
        set(service, "last_failover", last_failover_json(counters));
        api_update_recent_history(a, conf->name, &a->histories[index]);
        set(service, "recent", json_incref(a->histories[index].summary));
        counters_count_crashes(counters, json_object_get(a->histories[index].summary, "crashes"),
                               json_integer_value(json_object_get(status, "started_ms")));
        set(service, "two_masters",
            splits_json(counters, engine_found_serving(a->engine, index), now));
        if (conf->database && agent)
                set(service, "disk_here", database_disk_json(agent));
        set(service, "server_here", server_json(agent));
        set(service, "drills", api_drills_json(a, conf->name));
        api_put_procedures(a, &(struct api_target){ index, conf }, service);
        problems_name_authors(
                service,
                &(struct problem_commands){ .of_service = a->histories[index].events,
                                            .of_cluster = a->cluster_history.events,
                                            .now_msec = (json_int_t)(clock_wall() / USEC_PER_MSEC),
                                            .master_gives_way = v.reports[v.holder].drained });
        if (engine_has_stray_vip(a->engine, index))
                set(service, "addresses_here", json_true());
        compare_vips(a, conf, &v, json_object_get(service, "nodes"));
        compare_options(conf, &v, json_object_get(service, "nodes"));
        compare_voters_options(a, conf, &v, service);
        for (size_t i = 0; i < conf->n_members; i++) {
                json_t *node = json_array_get(json_object_get(service, "nodes"), i);
                node_id id = conf->members[i];
                bool is_heard = api_is_recent(&v.reports[id], conf->ttl, now);

                set(node, "reporting", json_boolean(is_heard));
                set(node, "conditions", conditions_json(v.reports[id].conditions));
                if (is_heard && counters->clocks[id].n > 0)
                        add_clock_offset(json_object_get(status, "members"), id,
                                         counters_clock_offset_msec(counters, id));
                if (conf->database && v.reports[id].known)
                        add_proofs(node, &v.reports[id], now);
                if (conf->database && is_heard && id != v.holder)
                        add_to_standby(node, counters, &v, id);
        }
}

static void add_former_members(const struct api *a, json_t *o)
{
        const struct node *node = engine_node(a->engine);
        const struct member *by = members_by_id(node_members(node), node_deposed_by(node));
        json_t *list = json_array();

        if (by)
                set(o, "deposed_by", json_string(by->name));
        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++) {
                const struct address *at = engine_former_member(a->engine, id);
                char text[ADDRESS_SIZE];

                if (!at)
                        continue;
                address_print(at, text, sizeof(text));
                (void)json_array_append_new(list, json_string(text));
        }
        set(o, "former_members", list);
}

static void add_to_raft(const struct api *a, json_t *o)
{
        const struct raft *raft = node_raft(engine_node(a->engine));
        const struct raft_members *members = raft_members(raft);
        json_int_t margin = conf_uses_etcd(a->conf) ? -1 : -(json_int_t)raft_quorum(members);

        for (unsigned i = 0; i < members->n_voters; i++)
                margin += engine_is_up(a->engine, members->voters[i]);
        if (conf_uses_etcd(a->conf) && !node_is_connected(engine_node(a->engine)))
                margin = -1;
        set(o, "removed", json_boolean(engine_is_removed(a->engine)));
        add_former_members(a, o);
        if (!node_is_connected(engine_node(a->engine)))
                set(o, "leaderless_since_ms",
                    api_json_msec(a->stats.leader_since ? a->stats.leader_since
                                                        : a->stats.started));
        set(o, "renewals",
            json_string(node_renews_directly(engine_node(a->engine)) ? "direct" : "logged"));
        set(o, "quorum_margin", json_integer(margin));
        set(o, "uncommitted", api_json_u64(raft_index_last(raft) - raft_index_committed(raft)));
}

static json_t *disk_json(const struct api *a)
{
        bool hangs = node_disk_hangs(engine_node(a->engine), a->conf->self);
        const char *state = engine_is_disk_full(a->engine) ? "refuses" : hangs ? "hangs" : "well";
        json_t *o = json_pack("{s:s}", "state", state);
        struct statvfs fs;

        if (statvfs(a->conf->node.data_dir, &fs) == 0) {
                set(o, "size", api_json_u64((uint64_t)fs.f_blocks * fs.f_frsize));
                set(o, "free", api_json_u64((uint64_t)fs.f_bavail * fs.f_frsize));
        }
        return o;
}

static void add_faults(const struct api *a, json_t *member, node_id id)
{
        const struct node_faults *faults = node_faults_of(engine_node(a->engine), id);
        json_t *strays = json_array();

        if (faults->is_config_invalid)
                set(member, "config_invalid", json_true());
        if (faults->has_refused_reload)
                set(member, "reload_refused", json_true());
        if (faults->disk_size > 0)
                set(member, "disk_space",
                    json_pack("{s:o, s:o}", "size", api_json_u64(faults->disk_size), "free",
                              api_json_u64(faults->disk_free)));
        if (engine_gossip_gap(a->engine, id))
                set(member, "gossip_gap",
                    json_pack("{s:s, s:i}", "state", engine_gossip_gap(a->engine, id), "port",
                              conf_member_by_id(a->conf, id)->gossip_port));
        if (faults->do_members_differ)
                set(member, "members_differ", json_true());
        for (size_t i = 0; i < a->conf->n_services; i++)
                if (faults->has_stray_vips[i])
                        (void)json_array_append_new(strays,
                                                    json_string(a->conf->services[i]->name));
        if (json_array_size(strays) > 0)
                (void)json_object_set(member, "stray_vips", strays); /* as in set() */
        json_decref(strays);
}

static json_t *text_or_null(const char *text)
{
        return text[0] ? api_json_string(text) : json_null();
}

static void add_watchdog(const struct api *a, json_t *member, node_id id)
{
        const struct node_watchdog *w = node_watchdog_of(engine_node(a->engine), id);

        if (w->is_on)
                set(member, "watchdog",
                    json_pack("{s:s, s:o, s:b, s:o, s:o, s:o, s:b, s:o, s:b}", "mode",
                              w->is_required ? "required" : "automatic", "device",
                              text_or_null(w->device), "usable", (int)w->is_usable, "reason",
                              text_or_null(w->why_unusable), "timeout_ms",
                              api_json_msec(w->timeout), "lateness_ms", api_json_msec(w->lateness),
                              "armed", (int)w->is_armed, "unguarded", text_or_null(w->unguarded),
                              "softdog", (int)w->is_softdog));
}

/* NULL if the member has no such key. */
static const char *key_of(struct api *a, enum service_key key, node_id id)
{
        char path[SERVICE_KEY_PATH_SIZE];
        const struct store_node *found;

        service_key_path(key, api_member_name(a, id), path);
        return store_get(api_store(a), path, &found) == STORE_OK ? store_node_view(found).value
                                                                 : NULL;
}

void api_add_vitals(struct api *a, json_t *status, struct instant now)
{
        json_t *o;
        size_t i;

        set(status, "version", json_string(failoverd_version));
        set(status, "time_ms", api_json_msec(clock_wall()));
        set(status, "started_ms", api_json_msec(a->stats.started));
        set(status, "longest_stall_ms", api_json_msec(engine_longest_stall(a->engine)));
        set(status, "history_pending",
            json_boolean(node_history_is_pending(engine_node(a->engine))));
        if (api_drill_is_locked(a))
                set(status, "drill_locked", json_true());
        set(status, "disk", disk_json(a));
        set(status, "files", json_deep_copy(engine_files(a->engine)));
        if (engine_has_lost_gossip(a->engine))
                set(status, "gossip_lost", json_true());
        if (node_is_kept_out(engine_node(a->engine)))
                set(status, "kept_out", json_true());
        set(status, "links", api_links_json(a));
        set(status, "wrong_names", engine_hosts_json(a->engine));
        set(status, "etcd", engine_etcd_json(a->engine));
        add_to_raft(a, json_object_get(status, "raft"));
        api_put_config(a, json_object_get(status, "members"));
        json_array_foreach(json_object_get(status, "members"), i, o) {
                node_id id = a->conf->cluster.members[i]->id;
                const char *conflict = node_faults_of(engine_node(a->engine), id)->address_conflict;
                const char *restart = key_of(a, SERVICE_KEY_RESTARTING, id);
                bool is_up = engine_is_up(a->engine, id);

                set(o, "up", json_boolean(is_up));
                if (key_of(a, SERVICE_KEY_MAINTENANCE, id))
                        set(o, "maintenance", json_true());
                if (restart)
                        set(o, "restarting", json_true());
                if (restart && strcmp(restart, SERVICE_RESTARTING_RETURN) == 0)
                        set(o, "returning", json_true());
                if (is_up && conflict[0])
                        set(o, "address_conflict", api_json_string(conflict));
                if (node_faults_of(engine_node(a->engine), id)->lacks_address_tags)
                        set(o, "lacks_address_tags", json_true());
                if (node_uses_other_store(engine_node(a->engine), id))
                        set(o, "other_store", json_true());
                else if (is_up && conf_uses_etcd(a->conf))
                        set(o, "etcd_writable",
                            json_boolean(node_writes_to_etcd(engine_node(a->engine), id)));
                if (node_has_duplicate(engine_node(a->engine), id))
                        set(o, "duplicated", json_true());
                api_put_fence_device(a, a->conf->cluster.members[i], o);
                if (is_up && node_disk_hangs(engine_node(a->engine), id))
                        set(o, "disk", json_string("hangs"));
                if (is_up)
                        add_watchdog(a, o, id);
                if (is_up && id != a->conf->self)
                        add_faults(a, o, id);
        }
        api_update_recent_history(a, NULL, &a->cluster_history);
        for (i = 0; i < a->conf->n_services; i++)
                add_to_service(a, i, status, now);
}
