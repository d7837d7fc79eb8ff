/* The record of synchronous replication, and the lag of the next master, for people and their monitoring. */
#include "daemon/api/status/replication.h"

#include <string.h>

#include "system/clock.h"

static json_t *names_json(const struct api *a, node_set set)
{
        json_t *list = json_array();

        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                if (node_set_has(set, id) && api_member_name(a, id))
                        (void)json_array_append_new(list, json_string(api_member_name(a, id)));
        return list;
}

static bool is_heard(const struct api_target *t, const struct failover_report *r)
{
        return api_is_recent(r, t->conf->ttl, clock_now());
}

/* The master may have changed the record and gone on alone, or may have been replaced. */
static bool is_cut_off(const struct api *a, const struct api_target *t,
                       const struct node_service_view *v)
{
        const struct failover_report *master = &v->reports[v->holder];

        if (v->informant != NODE_NOBODY)
                return true;
        return v->holder != NODE_NOBODY && !node_is_connected(engine_node(a->engine)) &&
               !(is_heard(t, master) && master->state == FAILOVER_MASTER);
}

/* What the last master has said counts after its end, too: a failover is about its commits. */
static bool has_escape(const struct api_target *t, const struct node_service_view *v, node_id id)
{
        return v->reports[id].escape[0] != '\0' &&
               (id == v->holder || is_heard(t, &v->reports[id]));
}

static bool is_promise_kept(const struct api_target *t, const struct node_service_view *v)
{
        for (size_t i = 0; i < t->conf->n_members; i++)
                if (has_escape(t, v, t->conf->members[i]))
                        return false;
        return v->sync.copies > 0;
}

static json_t *escapes_json(const struct api *a, const struct api_target *t,
                            const struct node_service_view *v)
{
        json_t *list = json_array();

        for (size_t i = 0; i < t->conf->n_members; i++) {
                const struct failover_report *r = &v->reports[t->conf->members[i]];

                if (has_escape(t, v, t->conf->members[i]))
                        (void)json_array_append_new(
                                list, json_pack("{s:s, s:o}", "node",
                                                api_member_name(a, t->conf->members[i]), "text",
                                                api_json_string(r->escape)));
        }
        return list;
}

/*
 * In a switchover the standbys lose their master, and the record names the old one until the new
 * one has written its own. Nobody commits in that time, so nobody waits.
 */
static bool lacks_standbys(const struct api_target *t, const struct node_service_view *v)
{
        unsigned n = 0;

        if (v->lease == FAILOVER_LEASE_FREE || v->is_master_unknown ||
            v->holder != v->sync.master || v->reports[v->holder].state != FAILOVER_MASTER ||
            !is_heard(t, &v->reports[v->holder]))
                return false;
        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                n += node_set_has(v->sync.order.standbys, id) && is_heard(t, &v->reports[id]) &&
                     v->reports[id].streaming && v->reports[id].upstream == v->sync.master;
        return n < v->sync.order.number;
}

/* sync goes on with the standbys that are left. */
static bool misses_other_site(const struct api_target *t, const struct node_service_view *v)
{
        const char *site = v->reports[v->sync.master].site;

        if (t->conf->sync_site != CONF_OTHER_SITE || v->sync.copies == 0 || site[0] == '\0')
                return false;
        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                if (node_set_has(v->sync.order.standbys, id) &&
                    strcmp(v->reports[id].site, site) != 0)
                        return false;
        return v->sync.order.standbys != 0;
}

static enum conf_replication mode_in_force(const struct api_target *t,
                                           const struct node_service_view *v)
{
        return v->awaited_upgrades != 0 ? CONF_ASYNC : t->conf->replication;
}

/* A master keeps a record unless its own options say async. */
static bool differs_from_master(const struct api_target *t, const struct node_service_view *v)
{
        const struct failover_report *master = &v->reports[v->holder];

        return v->lease != FAILOVER_LEASE_FREE && is_heard(t, master) && master->writable &&
               sync_exists(&v->sync) == (mode_in_force(t, v) == CONF_ASYNC);
}

static json_t *replication_json(const struct api *a, const struct api_target *t,
                                const struct node_service_view *v)
{
        static const char *const modes[] = {
                [CONF_ASYNC] = "async", [CONF_SYNC] = "sync", [CONF_STRICT] = "strict"
        };
        const struct sync_record *r = &v->sync;
        enum conf_replication mode = mode_in_force(t, v);
        bool is_outdated = is_cut_off(a, t, v);
        bool has_foreign_acks = v->reports[r->master].conditions & CONDITION_FOREIGN_ACKS;
        unsigned copies = has_foreign_acks ? 0 : r->copies;

        return json_pack(
                "{s:s, s:o*, s:o*, s:o*, s:b, s:o, s:b, s:b, s:i, s:i, s:i, s:o, s:o, s:o, s:o}",
                "mode", modes[mode], "awaited_upgrades",
                v->awaited_upgrades ? names_json(a, v->awaited_upgrades) : NULL, "foreign_acks",
                has_foreign_acks ? json_true() : NULL, "outdated", is_outdated ? json_true() : NULL,
                "differs", differs_from_master(t, v), "protected",
                is_outdated && copies > 0 ? json_null() : json_boolean(copies > 0), "waits",
                !is_outdated && lacks_standbys(t, v), "one_site", misses_other_site(t, v), "copies",
                (int)copies, "awaited", (int)r->order.number, "wanted",
                mode == CONF_ASYNC || v->follows ? 0 : (int)t->conf->sync_standbys.number,
                "standbys", names_json(a, r->order.standbys), "members", names_json(a, r->members),
                "since", r->since ? api_json_time(r->since) : json_null(), "escapes",
                escapes_json(a, t, v));
}

static json_t *loss_time_json(const struct trail *trail, const struct node_service_view *v,
                              uint64_t lag)
{
        uint64_t end = v->reports[v->holder].position.lsn;
        usec_t time = 0;

        return lag == 0 || (lag <= end && trail_loss(trail, end - lag, &time)) ? api_json_msec(time)
                                                                               : json_null();
}

/* With the best standby: the one that would be chosen, or else the one that an operator would name. */
static json_t *loss_json(const struct api *a, const struct api_target *t,
                         const struct node_service_view *v)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = node_why_not(engine_node(a->engine), t->service, clock_now(), verdicts);

        if (is_cut_off(a, t, v))
                return json_null();
        /* It needs no lease to go on, so its last position bounds nothing. */
        if ((v->is_kept || v->is_master_unknown) && !is_heard(t, &v->reports[v->holder]))
                return json_null();
        for (unsigned i = 0; i < n; i++) {
                node_id id = verdicts[i].node;
                bool is_fit = verdicts[i].eligible &&
                              !(v->reports[id].conditions & CONDITION_PROMOTION_WOULD_FAIL);
                bool has_all = verdicts[i].eligible && is_promise_kept(t, v) &&
                               node_is_connected(engine_node(a->engine));
                bool is_up = is_heard(t, &v->reports[id]) &&
                             v->reports[id].database == FAILOVER_DATABASE_RUNNING;
                uint64_t lag = 0;

                if (id == v->holder || !is_up || api_has_other_database(v, id) ||
                    (!has_all && !api_last_lag(v, id, &lag)))
                        continue;
                return json_pack("{s:o, s:b, s:b, s:o, s:s, s:o}", "node",
                                 api_json_string(api_member_name(a, id)), "eligible", is_fit,
                                 "promised", has_all, "amount", api_json_u64(lag), "unit",
                                 position_counts_transactions(&v->reports[id].position)
                                         ? "transactions"
                                         : "bytes",
                                 "ms", loss_time_json(&a->tallies[t->service].trail, v, lag));
        }
        return json_null();
}

void api_put_replication(struct api *a, const struct api_target *t, json_t *object)
{
        struct node_service_view v;

        if (!t->conf->database)
                return;
        tally_look(&a->tallies[t->service], engine_node(a->engine), t->service, clock_now());
        node_service_view(engine_node(a->engine), t->service, clock_now(), &v);
        (void)json_object_set_new(object, "replication", replication_json(a, t, &v));
        (void)json_object_set_new(object, "possible_loss", loss_json(a, t, &v));
}
