/* What only the engine can tell those who monitor it. No decision uses any of it. */
#include <stdio.h>
#include <sys/statvfs.h>

#include "daemon/base/worker.h"
#include "daemon/engine/internal.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/link.h"

enum { MEASURE_EVERY_SECONDS = 5 };

/*
 * A process that stands still keeps its connections. The leader misses its answers, and a
 * follower its announcements. Gossip notices sooner, if it runs and knows the member.
 */
bool engine_is_up(const struct engine *e, node_id id)
{
        const struct conf_member *m = conf_member_by_id(e->conf, id);
        const struct raft *raft = node_raft(e->node);
        char reason[FAILOVER_REASON_SIZE];

        if (!m || !engine_is_connected(e, id, reason, sizeof(reason)))
                return false;
        if (id == e->conf->self || id == raft_leader(raft))
                return true;
        if (e->etcd)
                return node_hears(e->node, id);
        if (raft_role(raft) == RAFT_LEADER)
                return !raft_peer_view(raft, id).is_silent;
        return !node_link_is_silent(e->node, id) && !engine_gossip_says_failed(e, id);
}

const char *engine_why_uninformed(const struct engine *e)
{
        const struct raft *raft = node_raft(e->node);

        if (!node_is_connected(e->node))
                return e->etcd ? "cannot use etcd" : "has no quorum";
        if (!node_is_current(e->node))
                return "has not caught up with the cluster";
        if (!raft_is_voter(raft_members(raft), e->conf->self))
                return "is a non-voting member and gets no reports on services";
        return NULL;
}

bool engine_foresee(const struct engine *e, size_t service, struct failover_prospect *ret)
{
        const struct raft_members *members = raft_members(node_raft(e->node));
        struct failover_voters voters = { .quorum = e->etcd ? 0 : raft_quorum(members) };
        const char *why = engine_why_uninformed(e);

        if (why) {
                *ret = (struct failover_prospect){ .successor = NODE_NOBODY };
                (void)snprintf(ret->reason, sizeof(ret->reason), "%s %s", e->conf->node.name, why);
                return false;
        }
        if (node_etcd_view(e->node).is_refused) {
                *ret = (struct failover_prospect){ .reason = "etcd refuses writes" };
                return true;
        }
        for (unsigned i = 0; i < members->n_voters; i++)
                voters.is_up[members->voters[i]] = engine_is_up(e, members->voters[i]);
        node_foresee(e->node, service, clock_now(), &voters, ret);
        return true;
}

void engine_vitals_greeted(struct engine *e, const json_t *hello)
{
        for (size_t i = 0; i < e->conf->n_services; i++)
                (void)message_get_u64(json_object_get(hello, "found_serving"),
                                      e->conf->services[i]->name,
                                      &e->vitals.found_serving[i].usec); /* or it was not */
        e->vitals.lacks_address_tags = json_is_true(json_object_get(hello, "lacks_address_tags"));
}

struct instant engine_found_serving(const struct engine *e, size_t service)
{
        return e->vitals.found_serving[service];
}

void engine_vitals_heard(struct engine *e, const struct node_event *event, json_t *message)
{
        if (event->type != NODE_HANDS_STATUS)
                return;
        json_decref(e->vitals.statuses[event->service]);
        e->vitals.statuses[event->service] = json_incref(message);
}

const json_t *engine_agent_status(const struct engine *e, size_t service)
{
        return e->vitals.statuses[service];
}

void engine_vitals_keep(json_t **kept, const json_t *message, const char *key)
{
        json_decref(*kept);
        *kept = json_incref(json_object_get(message, key));
}

const json_t *engine_files(const struct engine *e)
{
        return e->vitals.files;
}

bool engine_has_stray_vip(const struct engine *e, size_t service)
{
        return message_is_true(e->vitals.strays, e->conf->services[service]->name);
}

bool engine_is_disk_full(const struct engine *e)
{
        return e->space_error < 0;
}

void engine_vitals_timer_ended(struct engine *e)
{
        struct engine_vitals *v = &e->vitals;
        usec_t late = instant_until(clock_now(), v->timer_due);

        if (late > v->stalls[v->second])
                v->stalls[v->second] = late;
}

usec_t engine_longest_stall(const struct engine *e)
{
        usec_t longest = 0;

        for (size_t i = 0; i < ENGINE_STALL_SECONDS; i++)
                if (e->vitals.stalls[i] > longest)
                        longest = e->vitals.stalls[i];
        return longest;
}

/* In its other states, a node is taking the addresses or giving them up, or is known to be fenced. */
static bool is_standby_with_vips(struct engine *e, size_t service)
{
        struct node_service_view v;

        node_service_view(e->node, service, clock_now(), &v);
        return e->conf->services[service]->n_vips > 0 && node_is_current(e->node) && v.addresses &&
               v.state == FAILOVER_STANDBY && v.holder != e->conf->self;
}

struct measuring {
        struct job job;
        char dir[CONF_PATH_SIZE];
        struct statvfs fs;
};

static void measure(struct job *job)
{
        struct measuring *m = (struct measuring *)job;

        (void)statvfs(m->dir, &m->fs); /* or the size stays 0 */
}

static void on_measured(struct job *job, void *userdata)
{
        const struct statvfs *fs = &((struct measuring *)job)->fs;
        struct engine *e = userdata;

        e->vitals.is_measuring = false;
        e->vitals.disk_size = (uint64_t)fs->f_blocks * fs->f_frsize;
        e->vitals.disk_free = (uint64_t)fs->f_bavail * fs->f_frsize;
}

/* On the thread for that disk's small files, because renewals must go on while it hangs. */
static void measure_disk(struct engine *e)
{
        struct measuring *m = must_alloc(1, sizeof(*m));

        m->job = (struct job){ measure, on_measured };
        words_print(m->dir, sizeof(m->dir), "%s", e->conf->node.data_dir);
        if (!e->memo.worker)
                e->memo.worker = worker_new(e->base, e);
        e->vitals.is_measuring = worker_add(e->memo.worker, &m->job);
}

static void tell_faults(struct engine *e)
{
        const json_t *files = e->vitals.files;
        struct node_faults faults = {
                .is_config_invalid = json_string_length(json_object_get(files, "error")) > 0,
                .do_members_differ = json_array_size(json_object_get(files, "differences")) > 0,
                .lacks_address_tags = e->vitals.lacks_address_tags,
                .has_refused_reload = message_is_true(files, "refused"),
                .disk_size = e->vitals.disk_size,
                .disk_free = e->vitals.disk_free,
        };

        for (size_t i = 0; i < e->conf->n_services; i++)
                faults.has_stray_vips[i] = engine_has_stray_vip(e, i) || is_standby_with_vips(e, i);
        if (json_is_string(e->vitals.conflict))
                words_print(faults.address_conflict, sizeof(faults.address_conflict), "%s",
                            json_string_value(e->vitals.conflict));
        engine_fence_tests(e, &faults);
        node_set_faults(e->node, &faults);
}

void engine_vitals_second(struct engine *e)
{
        engine_fence_look(e);
        if (e->vitals.second % MEASURE_EVERY_SECONDS == 0 && !e->vitals.is_measuring)
                measure_disk(e);
        tell_faults(e);
        e->vitals.second = (e->vitals.second + 1) % ENGINE_STALL_SECONDS;
        e->vitals.stalls[e->vitals.second] = 0;
}

void engine_vitals_done(struct engine *e)
{
        for (size_t i = 0; i < SERVICES_MAX; i++)
                json_decref(e->vitals.statuses[i]);
        json_decref(e->vitals.files);
        json_decref(e->vitals.strays);
        json_decref(e->vitals.conflict);
        json_decref(e->vitals.fences);
}
