/* What the engine begins with: the log and the snapshot on disk, and the node that goes on from them. */
#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/base/entropy.h"
#include "daemon/base/journal.h"
#include "daemon/disk/disk.h"
#include "daemon/engine/internal.h"
#include "election/base/memory.h"
#include "system/clock.h"

/* Clients wait two seconds at most: an answer within them, and more than an election takes. */
#define REQUEST_TIMEOUT_MIN (1200 * USEC_PER_MSEC)
#define REQUEST_TIMEOUT_MAX (1900 * USEC_PER_MSEC)
#define REPORT_INTERVAL_MIN (200 * USEC_PER_MSEC)
#define REPORTS_PER_TTL_MIN 5

/* A log says itself whose it is; only a new one is told. */
static int open_wal(struct engine *e, struct wal **ret)
{
        struct wal_options options = { .identity = { .cluster_id = e->conf->cluster_id } };
        struct wal_complaint complaint = { 0 };
        int r;

        r = wal_open(e->dir, &options, ret, &e->recovered, &complaint);
        if (r == -ENOENT) {
                options.identity.node = e->conf->self;
                r = wal_open(e->dir, &options, ret, &e->recovered, &complaint);
        }
        if (r < 0)
                return log_error(r, "cannot use the log in %s: %s", e->dir, complaint.text);
        return 0;
}

/* pthread_create(3) has one error for both. */
static const char *reason_of_thread(int r)
{
        return r == -EAGAIN ? ": out of memory, or too many processes" : "";
}

int engine_log_open(struct engine *e)
{
        struct wal *w;
        int r;

        (void)snprintf(e->dir, sizeof(e->dir), "%s/raft", e->conf->node.data_dir);
        if (mkdir(e->dir, 0700) < 0 && errno != EEXIST)
                return log_error(-errno, "cannot create %s", e->dir);
        /* With a log, and without a stage, the data would count as those of 1.2. */
        r = e->conf->tls.is_stage_new ? conf_save_stage(e->conf) : 0;
        if (r < 0)
                return log_error(r, "cannot write %s/" CONF_STAGE_FILE, e->conf->node.data_dir);
        r = open_wal(e, &w);
        if (r < 0)
                return r;
        e->disk_incarnation = e->recovered.incarnation;
        e->milestones = e->recovered.milestones;
        if (e->recovered.bytes_cut > 0)
                log_info("removed an unfinished last write of %" PRIu64 " bytes from the log",
                         e->recovered.bytes_cut);
        r = engine_snapshots_load(e, w);
        if (r < 0) {
                wal_close(w);
                return r;
        }
        r = disk_start(w, &e->disk);
        if (r < 0)
                return log_error(r, "cannot start the disk thread%s", reason_of_thread(r));
        r = engine_snapshots_start(e);
        return r < 0 ? log_error(r, "cannot start the thread for snapshots%s", reason_of_thread(r)) : 0;
}

static struct sync_policy sync_policy_of(const struct conf_service *s)
{
        static const enum sync_mode modes[] = { [CONF_ASYNC] = SYNC_ASYNC,
                                                [CONF_SYNC] = SYNC_SYNC,
                                                [CONF_STRICT] = SYNC_STRICT };

        return (struct sync_policy){ .mode = modes[s->replication],
                                     .is_default = s->is_sync_by_default,
                                     .number = s->sync_standbys.number,
                                     .any = s->sync_standbys.any,
                                     .spans_sites = s->sync_site == CONF_OTHER_SITE,
                                     .is_nameless = s->database && strcmp(s->database->kind, "postgres") != 0 };
}

/* A dead master's last report must be outdated when its lease expires, or the others wait for it. */
static usec_t report_interval(const struct conf_service *s)
{
        usec_t interval = s->renew > REPORT_INTERVAL_MIN ? s->renew : REPORT_INTERVAL_MIN;
        usec_t longest = s->ttl / REPORTS_PER_TTL_MIN;

        return interval < longest ? interval : longest;
}

static struct failover_options options_of(const struct conf_service *s)
{
        return (struct failover_options){
                .vips_digest = conf_service_vips_digest(s),
                .automatic = s->mode == CONF_AUTOMATIC,
                .crash_restart = s->on_crash == CONF_CRASH_RESTART,
                .health_interval = s->database ? s->database->health_interval : 0,
                .health_failover = s->on_unhealthy == CONF_AUTOMATIC,
                .upgrade_restart = s->on_upgrade == CONF_AUTOMATIC,
                .max_loss = s->max_loss,
                .max_lost_transactions = s->max_lost_transactions,
                .max_switchover_lag = s->max_switchover_lag,
                .max_switchover_transactions = s->max_switchover_transactions,
                .sync = sync_policy_of(s),
                .priority = s->priority,
                .failback = s->failback || s->reads_from[0] != '\0',
                .failback_delay = s->failback_delay,
                .last_resort = s->last_resort,
                .tests_reach = s->database && s->database->port != 0,
                .exclusions = (s->may_be_promoted ? 0 : CONDITION_NEVER_PROMOTED) |
                              (s->may_be_synchronous ? 0 : CONDITION_NEVER_SYNCHRONOUS),
                .suspend_timeout = s->suspend_timeout,
                .recovery_timeout = s->recovery_timeout,
        };
}

static void configure_service(const struct conf *conf, const struct conf_service *s,
                              struct node_service_config *ret)
{
        const struct conf_member *self = conf_member_by_name(conf, conf->node.name);
        struct failover_config *f = &ret->failover;

        *ret = (struct node_service_config){
                .ttl = s->ttl,
                .renew = s->renew,
                .chain = lease_chain_of(s->ttl, s->demote_soft, s->demote_hard),
                .is_for_all = !s->has_member_list,
                .needs_watchdog = conf_watchdog_guards(conf, s) &&
                                  conf->watchdog.mode == CONF_WATCHDOG_REQUIRED,
        };
        for (size_t i = 0; s->has_member_list && i < s->n_members; i++)
                (void)strncpy(ret->holders[ret->n_holders++],
                              conf_member_by_id(conf, s->members[i])->name, NAME_SIZE - 1);
        (void)strncpy(ret->name, s->name, sizeof(ret->name) - 1);
        *f = (struct failover_config){
                .self = conf->self,
                .n_members = (unsigned)s->n_members,
                .has_database = s->database != NULL,
                .watches_progress = s->database && conf_database_is_ours(s->database),
                .is_replaceable = conf_service_postgres(s) != NULL,
                .observes = s->observer != NULL,
                .has_address = true, /* the executor knows which, and one may come while we run */
                .ttl = s->ttl,
                .report_interval = report_interval(s),
                .demote_soft = s->demote_soft,
                .demote_hard = s->demote_hard,
                .options = options_of(s),
        };
        memcpy(f->members, s->members, sizeof(f->members));
        for (size_t i = 0; i < conf->n_services; i++)
                if (strcmp(conf->services[i]->name, s->reads_from) == 0)
                        ret->reads = (struct node_reads){ i, s->max_lag, s->priority };
        f->options.digests = conf_service_digests(conf, s);
        engine_hooks_configure(s, f);
        engine_knocks_configure(s, &ret->doors);
        engine_fence_configure(conf, s, ret);
        for (size_t i = 0; i < s->n_elastic_ips; i++)
                if (s->elastic_ips[i]->budget > f->elastic_budget)
                        f->elastic_budget = s->elastic_ips[i]->budget;
        if (self)
                memcpy(f->options.site, self->site, sizeof(f->options.site));
}

static int durable_of(struct engine *e, struct raft_entry **ret_entries, struct raft_durable *ret)
{
        size_t n;
        const struct wal_entry *from = wal_recovered_behind(&e->recovered, e->loaded_id.index, &n);
        struct raft_entry *entries = calloc(n ? n : 1, sizeof(*entries));

        if (!entries)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++)
                entries[i] = (struct raft_entry){ .index = from[i].index,
                                                  .term = from[i].term,
                                                  .type = from[i].type,
                                                  .bytes = from[i].bytes,
                                                  .n = from[i].n };
        *ret_entries = entries;
        *ret = (struct raft_durable){ .term = e->recovered.term,
                                      .vote = e->recovered.vote,
                                      .entries = entries,
                                      .n_entries = n,
                                      .snapshot_index = e->loaded_id.index,
                                      .snapshot_term = e->loaded_id.term };
        if (e->loaded) /* it was verified when it was read */
                (void)snapshot_membership(snapshot_reader_head(e->loaded), &ret->membership);
        return 0;
}

/* Another node's data under our name would be two members with one vote. */
static int check_name(const struct engine *e)
{
        const struct member *m = members_by_id(node_members(e->node), e->recovered.identity.node);

        if (!m || strcmp(m->name, e->conf->node.name) == 0)
                return 0;
        return log_error(-EINVAL,
                         "%s is the data directory of member \"%s\", but this node is \"%s\"",
                         e->dir, m->name, e->conf->node.name);
}

static usec_t request_timeout(const struct conf_cluster *cluster)
{
        usec_t timeout = REQUEST_TIMEOUT_MIN + 2 * cluster->election_timeout;

        return timeout < REQUEST_TIMEOUT_MAX ? timeout : REQUEST_TIMEOUT_MAX;
}

int engine_node_start(struct engine *e, const struct node_adopted *adopted, size_t n_adopted)
{
        const struct conf *conf = e->conf;
        _cleanup_(freep)
        struct node_service_config *services = calloc(conf->n_services ? conf->n_services : 1,
                                                      sizeof(*services));
        _cleanup_(freep)
        struct raft_entry *entries = NULL;
        _cleanup_(freep) char *memo = NULL;
        struct raft_durable durable;
        struct node_config config = { .self = e->recovered.identity.node,
                                      .cluster_id = e->recovered.identity.cluster_id,
                                      .disk_incarnation = e->disk_incarnation,
                                      .milestone = milestones_last(&e->milestones),
                                      .marks = &e->marks,
                                      .incarnation = e->incarnation,
                                      .seed = entropy_number(),
                                      .heartbeat = conf->cluster.heartbeat,
                                      .election_timeout = conf->cluster.election_timeout,
                                      .request_timeout = request_timeout(&conf->cluster),
                                      .snapshot_bytes = conf->node.snapshot_size,
                                      .snapshot_age = conf->node.snapshot_age,
                                      .pre_vote = true,
                                      .rests = true,
                                      .has_etcd = conf_uses_etcd(conf),
                                      .services = services,
                                      .n_services = conf->n_services };
        struct store *store;
        int r;

        if (!services)
                return -ENOMEM;
        r = engine_members_found(e, &config.members);
        if (r == 0)
                r = durable_of(e, &entries, &durable);
        if (r == 0)
                r = engine_memo_read(e, &memo);
        if (r < 0)
                return r;
        config.memo = memo;
        engine_default_service_read(e);
        marks_cut(&e->marks, durable.snapshot_index + durable.n_entries);
        for (size_t i = 0; i < conf->n_services; i++)
                configure_service(conf, conf->services[i], &services[i]);
        e->cluster_id = config.cluster_id;
        e->now = clock_now();
        store = e->loaded ? snapshot_reader_take(e->loaded, e->now) : NULL;
        e->node = node_new(&config, &durable, store, adopted, n_adopted, e->now);
        r = check_name(e);
        if (r == 0)
                engine_members_follow(e);
        return r;
}

void engine_node_configure(struct engine *e)
{
        const struct conf *conf = e->conf;
        _cleanup_(freep)
        struct node_service_config *services = must_alloc(conf->n_services, sizeof(*services));
        const struct node_config config = { .snapshot_bytes = conf->node.snapshot_size,
                                            .snapshot_age = conf->node.snapshot_age,
                                            .services = services,
                                            .n_services = conf->n_services };

        for (size_t i = 0; i < conf->n_services; i++)
                configure_service(conf, conf->services[i], &services[i]);
        engine_feed(e, &(struct node_event){ .type = NODE_CONFIGURED, .config = &config });
}

/* What was read at the start has been taken over. */
void engine_start_forget(struct engine *e)
{
        snapshot_reader_free(TAKE_PTR(e->loaded));
        wal_recovered_done(&e->recovered);
        e->recovered = (struct wal_recovered){ 0 };
        (void)malloc_trim(0); /* it was as much as the log and the store */
}
