/* The rules of the health checks: who is primary, replica, up and ready. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "daemon/api/monitoring/health.h"
#include "election/base/units.h"
#include "election/base/words.h"

static bool no(char reason[static HEALTH_REASON_SIZE], const char *text)
{
        (void)snprintf(reason, HEALTH_REASON_SIZE, "%s", text);
        return false;
}

static const struct failover_report *own_report(const struct health_question *q)
{
        return &q->view->reports[q->conf->self];
}

static bool is_member(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        return conf_service_has_member(q->service, q->conf->self) ||
               no(reason, "this node is not a member of the service");
}

static bool say_who_leads(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        const struct conf_member *m = conf_member_by_id(q->conf, q->view->holder);

        if (q->view->lease == FAILOVER_LEASE_THEIRS && m)
                (void)snprintf(reason, HEALTH_REASON_SIZE, "%s holds the lease", m->name);
        else if (!q->is_current)
                (void)no(reason, "this node has not caught up with the cluster yet");
        else if (q->view->is_removed)
                (void)no(reason, "the service is removed");
        else if (q->view->lease == FAILOVER_LEASE_UNUSED)
                (void)no(reason, "the service has never had a master: bootstrap it first");
        else if (q->view->lease == FAILOVER_LEASE_FREE)
                (void)no(reason, "the lease is free: there is no master");
        else
                (void)no(reason, "the lease of this node has expired");
        return false;
}

static bool is_reached_as_holder(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        if (!is_member(q, reason))
                return false;
        if (!q->view->holds)
                return say_who_leads(q, reason);
        if (q->view->state != FAILOVER_MASTER) {
                (void)snprintf(reason, HEALTH_REASON_SIZE, "this node %s",
                               failover_state_phrase(q->view->state));
                return false;
        }
        if (q->service->n_vips > 0 && !q->view->addresses) {
                (void)snprintf(reason, HEALTH_REASON_SIZE, "clients cannot reach this node%s%s",
                               own_report(q)->reason[0] ? ": " : "", own_report(q)->reason);
                return false;
        }
        return true;
}

bool health_is_primary(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        if (!is_reached_as_holder(q, reason))
                return false;
        if (q->view->follows)
                return no(reason, "the service is a standby cluster");
        if (q->service->observer && own_report(q)->database != FAILOVER_DATABASE_UNKNOWN &&
            own_report(q)->role != FAILOVER_ROLE_PRIMARY)
                return no(reason, "the database is not a primary of its cluster");
        if (q->service->database && !own_report(q)->writable)
                return no(reason, "the database is not writable");
        if (q->service->database && own_report(q)->disk != FAILOVER_DISK_WELL) {
                (void)snprintf(reason, HEALTH_REASON_SIZE, "the database accepts no writes: %s",
                               own_report(q)->reason);
                return false;
        }
        return true;
}

bool health_is_up(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        const struct failover_report *own = own_report(q);

        if (!q->service->database || !conf_service_has_member(q->service, q->conf->self))
                return q->has_leader || no(reason, "the cluster has no leader");
        if (own->database == FAILOVER_DATABASE_RUNNING)
                return true;
        (void)snprintf(reason, HEALTH_REASON_SIZE, "the database is %s",
                       failover_database_state_name(own->database));
        return false;
}

bool health_is_standby_leader(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        if (!q->view->follows)
                return no(reason, "the service is not a standby cluster");
        return is_reached_as_holder(q, reason) && health_is_up(q, reason);
}

bool health_is_leader(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        return q->view->follows ? health_is_standby_leader(q, reason) : health_is_primary(q, reason);
}

static bool is_within_lag(const struct health_question *q, uint64_t max,
                          char reason[static HEALTH_REASON_SIZE])
{
        uint64_t behind = q->lag + (q->counts_received ? 0 : q->unapplied);
        char lag[POSITION_TEXT_SIZE];

        if (!q->has_lag)
                return no(reason, "the lag of this node behind the master is not known");
        if (behind <= max)
                return true;
        position_print_distance(&own_report(q)->position, behind, lag);
        (void)snprintf(reason, HEALTH_REASON_SIZE, "%s behind the master, the limit is %" PRIu64,
                       lag, max);
        return false;
}

/*
 * Whether a master may be writing what never arrives here. A broken stream is noticed late, so it
 * counts only if the network is known to work, or if the master is meant to do without a quorum.
 */
static bool is_cut_off(const struct health_question *q)
{
        const struct node_service_view *v = q->view;

        if (!v->is_position_stale || (q->has_leader && v->lease == FAILOVER_LEASE_FREE))
                return false;
        return !(own_report(q)->streaming && (q->has_leader || v->is_kept));
}

static bool is_standby(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        const struct failover_report *own = own_report(q);

        if (!is_member(q, reason))
                return false;
        if (!q->service->database)
                return no(reason, "the service has no database");
        if (own->conditions & CONDITION_MAINTENANCE)
                return no(reason, "this node is in maintenance");
        if (!health_is_up(q, reason))
                return false;
        if (own->role != FAILOVER_ROLE_STANDBY)
                return no(reason, "the database is not a standby");
        if (q->view->follows && q->view->holds)
                return no(reason, "this node leads the standby cluster");
        if (q->view->has_diverged)
                return no(reason, "the database has diverged from the master");
        if (!own->healthy) {
                (void)snprintf(reason, HEALTH_REASON_SIZE, "the database is not healthy%s%s",
                               own->reason[0] ? ": " : "", own->reason);
                return false;
        }
        if (is_cut_off(q))
                return no(reason, "this node is cut off from the master, so its data may be stale");
        if (q->wants_streaming && !own->streaming)
                return no(reason, "the standby is not streaming");
        if (q->limits_size && position_counts_transactions(&own->position))
                return no(reason,
                          "lag is counted in transactions for this database; give a number without a unit");
        return !q->limits_lag || is_within_lag(q, q->lag_max, reason);
}

static bool has_tag(const struct health_question *q, const char *key, const char *value)
{
        const char *own = gossip_tag_value(q->tags, q->n_tags, key);

        return own && strcmp(own, value) == 0;
}

bool health_is_replica(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        return is_standby(q, reason) && (!has_tag(q, "noloadbalance", "true") ||
                                         no(reason, "this node has the tag noloadbalance=true"));
}

bool health_is_read_only(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        return health_is_leader(q, reason) || health_is_replica(q, reason);
}

bool health_is_by_quorum(const struct conf_service *s, const struct sync_record *r)
{
        return s->sync_standbys.any || node_set_count(r->order.standbys) > r->order.number;
}

/* One that is cut off does not hear that it was dropped. */
static bool is_relied_on(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        if (!health_is_replica(q, reason))
                return false;
        if (!(q->has_leader || q->is_level_with_master) || !q->is_current)
                return no(reason, "this node has no contact with a quorum");
        return sync_relies_on(&q->view->sync, q->conf->self) ||
               no(reason, "commits do not wait for this standby");
}

bool health_is_sync(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        return is_relied_on(q, reason) &&
               (!health_is_by_quorum(q->service, &q->view->sync) ||
                no(reason, "commits wait for a quorum of standbys: see /quorum"));
}

bool health_is_quorum(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        return is_relied_on(q, reason) &&
               (health_is_by_quorum(q->service, &q->view->sync) ||
                no(reason, "commits wait for chosen standbys: see /sync"));
}

bool health_is_async(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        return health_is_replica(q, reason) &&
               (!is_relied_on(q, reason) || no(reason, "commits wait for this standby"));
}

bool health_is_read_only_sync(const struct health_question *q,
                              char reason[static HEALTH_REASON_SIZE])
{
        return health_is_leader(q, reason) || health_is_sync(q, reason);
}

bool health_is_read_only_quorum(const struct health_question *q,
                                char reason[static HEALTH_REASON_SIZE])
{
        return health_is_leader(q, reason) || health_is_quorum(q, reason);
}

bool health_is_alive(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        (void)q;
        (void)reason;
        return true; /* that this is answered shows that the loop turns */
}

bool health_is_ready(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        struct health_question strict = *q;

        if (!q->service->database || !conf_service_has_member(q->service, q->conf->self))
                return q->is_current || no(reason, "has not caught up with the cluster yet");
        if (health_is_leader(q, reason))
                return true;
        strict.wants_streaming = true;
        if (!q->limits_lag) {
                strict.limits_lag = true;
                strict.lag_max = position_counts_transactions(&own_report(q)->position)
                                         ? q->service->max_lost_transactions
                                         : q->service->max_loss;
        }
        return is_standby(&strict, reason);
}

/* Patroni ignores a filter without a value, too. */
static bool meets_filters(const struct health_question *q, char reason[static HEALTH_REASON_SIZE])
{
        for (size_t i = 0; q->form && i < q->form->n; i++) {
                const struct form_field *f = &q->form->fields[i];
                const char *key = text_after(f->name, "tag_");

                if (key && f->n_value > 0 && !has_tag(q, key, f->value)) {
                        words_print(reason, HEALTH_REASON_SIZE, "this node lacks the tag %s=%s",
                                    key, f->value);
                        return false;
                }
        }
        return true;
}

bool health_check(health_answer *answer, const struct health_question *q,
                  char reason[static HEALTH_REASON_SIZE])
{
        bool ignores_tags = answer == health_is_primary || answer == health_is_leader ||
                            answer == health_is_standby_leader || answer == health_is_alive ||
                            answer == health_is_ready;

        return answer(q, reason) && (ignores_tags || meets_filters(q, reason));
}

bool health_parse(const struct form *f, struct health_question *q,
                  char reason[static HEALTH_REASON_SIZE])
{
        const char *lag = form_value(f, "lag"), *state = form_value(f, "replication_state");
        const char *mode = form_value(f, "mode");

        q->form = f;
        q->counts_received = mode && strcmp(mode, "write") == 0;
        if (lag && size_parse(lag, &q->lag_max) < 0)
                return no(reason, "lag must be a number of bytes, optionally with kB, MB, GB, KiB, MiB or GiB");
        q->limits_lag = lag != NULL;
        q->limits_size = lag && lag[strspn(lag, "0123456789")] != '\0';
        if (state && strcmp(state, "streaming") != 0)
                return no(reason, "replication_state can only be \"streaming\"");
        q->wants_streaming = state != NULL;
        return true;
}
