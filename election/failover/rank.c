/* Who should be the next master, and why the others should not: one comparison, reasons kept. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"
#include "election/failover/observed.h"

/* A report older than this many intervals says nothing about now. */
enum { REPORTS_MISSED_MAX = 4 };

__attribute__((format(printf, 2, 3))) static bool reject(struct failover_verdict *v,
                                                         const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(v->reason, sizeof(v->reason), format, ap);
        va_end(ap);
        return false;
}

bool rank_is_fresh(const struct failover_config *c, const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];
        usec_t age_max = c->report_interval * REPORTS_MISSED_MAX + v->slack;

        if (node == c->self)
                return true;
        return r->known && !instant_reached(instant_after(r->heard, age_max), v->now);
}

/* Whether it may be lost that @loss is missing of what the last master had. */
static bool loss_fits(const struct failover_config *c, const struct failover_view *v, uint64_t loss,
                      struct failover_verdict *ret)
{
        bool counts = position_counts_transactions(&v->recorded);
        uint64_t max = counts ? c->max_lost_transactions : c->max_loss;
        char distance[POSITION_TEXT_SIZE];

        position_print_distance(&v->recorded, loss, distance);
        return loss <= max || reject(ret, "%s behind the last master, %s is %" PRIu64, distance,
                                     counts ? "max_lost_transactions" : "max_loss", max);
}

/* The data of @node against the last master's: one system, a timeline not behind, a bounded loss. */
static bool data_fit(const struct failover_config *c, const struct failover_view *v,
                     const struct failover_report *r, struct failover_verdict *ret)
{
        bool forced = order_forces(v, ret->node);
        uint64_t loss;

        if (!v->has_recorded)
                return true;
        switch (position_compare(&r->position, &v->recorded, &loss)) {
        case POSITION_SAME:
        case POSITION_AHEAD:
                return true;
        case POSITION_BEHIND:
                /* With a record, what is missing may never have been acknowledged: the quorum decides. */
                return forced || v->sync.copies > 0 || loss_fits(c, v, loss, ret);
        case POSITION_DIVERGED:
                if (forced || position_order(&r->position, &v->recorded) > 0)
                        return true;
                break;
        case POSITION_OTHER_SYSTEM:
                break;
        }
        position_explain(&r->position, &v->recorded, ret->reason, sizeof(ret->reason));
        return false;
}

static bool database_fit(const struct failover_view *v, const struct failover_report *r, struct failover_verdict *ret)
{
        if (r->database != FAILOVER_DATABASE_RUNNING)
                return reject(ret, "its database is %s%s%s",
                              failover_database_state_name(r->database), r->reason[0] ? ": " : "",
                              r->reason);
        if ((r->role == FAILOVER_ROLE_PRIMARY || v->follows) && ret->node == v->holder && v->lease != FAILOVER_LEASE_FREE)
                return reject(ret, "it is the master");
        if (r->role != FAILOVER_ROLE_STANDBY)
                return reject(ret, "its database is a %s, not a standby",
                              failover_database_role_name(r->role));
        if (!r->healthy && !(order_forces(v, ret->node) && (r->conditions & CONDITION_AHEAD)))
                return reject(ret, "its database is not healthy%s%s", r->reason[0] ? ": " : "",
                              r->reason);
        return true;
}

static bool is_red(const struct failover_report *r)
{
        return r->checks.color == FAILOVER_RED;
}

/* Neither red checks nor an exclusion keep out the last master, the target of its hand-over, or the operator's choice. */
static bool is_exempt(const struct failover_view *v, node_id node)
{
        return node == v->holder || (v->lease == FAILOVER_LEASE_FREE && node == v->reserved_for) || order_forces(v, node);
}

/* The cloud refuses the master the elastic IPs, and @node, which left only for its check, can have them. */
static bool may_take_back(const struct failover_view *v, node_id node)
{
        return v->lease != FAILOVER_LEASE_FREE && v->reports[v->holder].elastic.is_stuck &&
               v->reports[node].yielded == FAILOVER_CAUSE_CHECK && failover_elastic_works(&v->reports[node].elastic);
}

static bool fit(const struct failover_config *c, const struct failover_view *v,
                struct failover_verdict *ret)
{
        const struct failover_report *r = &v->reports[ret->node];

        if (!r->known && ret->node != c->self)
                return reject(ret, "has never reported");
        if (!rank_is_fresh(c, v, ret->node))
                return reject(ret, "no report for %" PRIu64 " ms",
                              (v->now.usec - r->heard.usec) / USEC_PER_MSEC);
        if (r->state == FAILOVER_FENCED)
                return reject(ret, "fenced: it could not verify that it has released the service");
        if ((r->conditions & CONDITION_NEVER_PROMOTED) && !is_exempt(v, ret->node))
                return reject(ret, "%s", r->delay > 0 ? "it is a delayed standby" : "it has may_be_promoted = false");
        if (r->conditions & CONDITION_BARRED)
                return reject(ret, "%s", r->reason);
        if (r->drained)
                return reject(ret, "%s", r->conditions & CONDITION_ADDRESS ? r->reason : "it is being drained");
        if (is_red(r) && !is_exempt(v, ret->node) && !may_take_back(v, ret->node) &&
            !(c->last_resort && v->lease == FAILOVER_LEASE_FREE))
                return reject(ret, "%s", r->checks.problem);
        if (!c->has_database)
                return !c->observes || observed_is_primary(r, ret->reason);
        return database_fit(v, r, ret) && data_fit(c, v, r, ret);
}

static bool has_all_commits(const struct failover_config *c, const struct failover_view *v,
                            struct failover_verdict *ret)
{
        return !c->has_database || !sync_exists(&v->sync) || order_forces(v, ret->node) || v->reserved_for == ret->node ||
               quorum_admits(c, v, ret->node, ret->reason);
}

static bool is_at_masters_site(const struct failover_view *v, node_id node)
{
        return v->reports[node].site[0] != '\0' && strcmp(v->reports[node].site, v->reports[v->holder].site) == 0;
}

/* Such as the master before an outage of the network, or before a restart of all nodes. */
static bool was_sound_master(const struct failover_config *c, const struct failover_view *v, node_id node)
{
        return c->has_database && v->lease == FAILOVER_LEASE_FREE && node == v->holder &&
               !failover_cause_is_fault(v->reports[node].yielded);
}

bool rank_is_unhealthy(const struct failover_config *c, const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];

        return !c->has_database && !r->healthy && r->database != FAILOVER_DATABASE_UNKNOWN;
}

static bool keeps_up(const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];

        return position_is_known(&v->in_step_from) && r->streaming && r->n_errant == 0 &&
               position_order(&r->position, &v->in_step_from) >= 0;
}

/* While the master writes, the positions of such standbys differ only by the age of their reports. */
static bool are_in_step(const struct failover_view *v, node_id a, node_id b)
{
        return keeps_up(v, a) && keeps_up(v, b);
}

/* Whether @a goes before @b among the eligible: health and data first, then what people prefer. */
static bool goes_before(const struct failover_config *c, const struct failover_view *v,
                        const struct failover_verdict *a, const struct failover_verdict *b)
{
        const struct failover_report *ra = &v->reports[a->node], *rb = &v->reports[b->node];
        bool a_fails = rank_is_unhealthy(c, v, a->node), b_fails = rank_is_unhealthy(c, v, b->node);
        int order = position_order(&ra->position, &rb->position);

        if (a->eligible != b->eligible)
                return a->eligible;
        if (order_is_current(v, FAILOVER_ORDER_FAILOVER) &&
            (a->node == v->order.target) != (b->node == v->order.target))
                return a->node == v->order.target;
        if (a_fails != b_fails)
                return b_fails;
        /* Whoever follows one that has transactions of its own gets them, or cannot follow. */
        if ((ra->n_errant > 0) != (rb->n_errant > 0))
                return rb->n_errant > 0;
        if (order != 0 && !are_in_step(v, a->node, b->node))
                return order > 0;
        if (is_red(ra) != is_red(rb))
                return is_red(rb);
        if (failover_elastic_fails(&ra->elastic) != failover_elastic_fails(&rb->elastic))
                return failover_elastic_fails(&rb->elastic);
        if (ra->failover_slots != rb->failover_slots)
                return ra->failover_slots > rb->failover_slots;
        if (ra->priority != rb->priority)
                return ra->priority > rb->priority;
        if (was_sound_master(c, v, a->node) != was_sound_master(c, v, b->node))
                return was_sound_master(c, v, a->node);
        if (is_at_masters_site(v, a->node) != is_at_masters_site(v, b->node))
                return is_at_masters_site(v, a->node);
        return a->node < b->node;
}

static void describe_place(const struct failover_config *c, const struct failover_view *v,
                           const struct failover_verdict *best, struct failover_verdict *ret)
{
        const struct failover_position *there = &v->reports[best->node].position;
        bool lacks_cloud = failover_elastic_fails(&v->reports[ret->node].elastic);
        char text[POSITION_TEXT_SIZE];
        uint64_t distance;
        enum position_relation relation =
                position_compare(&v->reports[ret->node].position, there, &distance);

        position_print_distance(there, distance, text);
        if (ret == best && !lacks_cloud)
                (void)reject(ret, "the best candidate");
        else if (lacks_cloud || rank_is_unhealthy(c, v, ret->node) || v->reports[ret->node].n_errant > 0 ||
                 is_red(&v->reports[ret->node]))
                (void)reject(ret, "fit");
        else if (relation == POSITION_DIVERGED)
                (void)reject(ret, "fit, but on an older timeline than the best");
        else if (relation == POSITION_BEHIND && !are_in_step(v, ret->node, best->node))
                (void)reject(ret, "fit, but %s behind the best", text);
        else if (v->reports[ret->node].failover_slots < v->reports[best->node].failover_slots)
                (void)reject(ret, "fit, with fewer failover slots than the best");
        else if (v->reports[ret->node].priority < v->reports[best->node].priority)
                (void)reject(ret, "fit, but with a lower priority than the best");
        else if (was_sound_master(c, v, best->node))
                (void)reject(ret, "fit, but the last master is preferred");
        else if (is_at_masters_site(v, best->node) && !is_at_masters_site(v, ret->node))
                (void)reject(ret, "fit, but not at the master's site");
        else
                (void)reject(ret, "fit, but the best is preferred by priority or name");
}

/* What speaks against a database that is well all the same, as a library that sorts in another way. */
static void add_doubt(const struct failover_config *c, const struct failover_view *v, struct failover_verdict *ret)
{
        const struct failover_report *r = &v->reports[ret->node];
        size_t n = strlen(ret->reason);

        if (r->checks.problem[0] != '\0')
                (void)snprintf(ret->reason + n, sizeof(ret->reason) - n, ", but %s", r->checks.problem);
        if (rank_is_unhealthy(c, v, ret->node))
                (void)snprintf(ret->reason + n, sizeof(ret->reason) - n, ", but unhealthy%s%s",
                               r->reason[0] ? ": " : "", r->reason);
        if (r->database == FAILOVER_DATABASE_RUNNING && r->healthy && r->reason[0] != '\0' &&
            !(r->conditions & CONDITION_REJOINING))
                (void)snprintf(ret->reason + n, sizeof(ret->reason) - n, ", but %s", r->reason);
        else if (r->failover_slots > 0)
                (void)snprintf(ret->reason + n, sizeof(ret->reason) - n, "; %" PRIu64 " failover slot%s ready",
                               r->failover_slots, r->failover_slots == 1 ? " is" : "s are");
        if (ret->eligible && failover_elastic_fails(&r->elastic)) {
                const char *why = failover_elastic_trouble(&r->elastic);

                (void)snprintf(ret->reason + n, sizeof(ret->reason) - n,
                               ", but it would not get the elastic IPs%s%s", why[0] ? ": " : "", why);
        }
}

enum purpose { FOR_FAILOVER, FOR_SWITCHOVER, FOR_PROSPECT, FOR_PEOPLE };

static bool is_eligible_for(const struct failover_config *c, const struct failover_view *v, enum purpose purpose,
                            struct failover_verdict *ret)
{
        /* This node asks for a free lease even without a usable etcd, but promises nobody that it will get it. */
        bool tries_anyway = ret->node == c->self && (purpose == FOR_FAILOVER || purpose == FOR_SWITCHOVER);

        if (!fit(c, v, ret))
                return false;
        if (v->may_acquire_at[ret->node].usec == INSTANT_FOREVER.usec && !tries_anyway)
                return reject(ret, "it cannot write to etcd, or only too slowly");
        if (node_set_has(v->bystanders, ret->node))
                return reject(
                        ret,
                        "the master does without it: it was absent, or \"members\" there does not list it");
        /* A master that is shutting down waits if it can, and a late successor is better than none. */
        if (purpose == FOR_SWITCHOVER && v->drain == FAILOVER_DRAIN_NONE &&
            !instant_reached(v->may_acquire_at[ret->node], v->now))
                return reject(ret, "it has only just reconnected to etcd; try again after one TTL");
        if (purpose == FOR_PEOPLE && !c->has_database && !c->observes && ret->node == v->holder &&
            v->lease != FAILOVER_LEASE_FREE) {
                (void)reject(ret, "it is the master");
                add_doubt(c, v, ret);
                return false;
        }
        return purpose == FOR_SWITCHOVER || has_all_commits(c, v, ret);
}

static unsigned rank(const struct failover_config *c, const struct failover_view *view, enum purpose purpose,
                     struct failover_verdict *ret)
{
        unsigned n = 0;

        for (unsigned i = 0; i < c->n_members; i++) {
                struct failover_verdict verdict = { .node = c->members[i] };
                unsigned at = n;

                verdict.eligible = is_eligible_for(c, view, purpose, &verdict);
                for (; at > 0 && goes_before(c, view, &verdict, &ret[at - 1]); at--)
                        ret[at] = ret[at - 1];
                ret[at] = verdict;
                n++;
        }
        for (unsigned i = 0; i < n && ret[i].eligible; i++) {
                ret[i].rank = i;
                describe_place(c, view, &ret[0], &ret[i]);
                add_doubt(c, view, &ret[i]);
        }
        return n;
}

unsigned failover_rank(const struct failover_config *c, const struct failover_view *view,
                       struct failover_verdict *ret)
{
        return rank(c, view, FOR_FAILOVER, ret);
}

unsigned failover_why_not(const struct failover_config *c, const struct failover_view *view,
                          struct failover_verdict *ret)
{
        return rank(c, view, FOR_PEOPLE, ret);
}

unsigned rank_targets(const struct failover_config *c, const struct failover_view *v, struct failover_verdict *ret)
{
        return rank(c, v, FOR_SWITCHOVER, ret);
}

unsigned rank_prospects(const struct failover_config *c, const struct failover_view *v, struct failover_verdict *ret)
{
        return rank(c, v, FOR_PROSPECT, ret);
}

bool rank_finds_other(const struct failover *f, const struct failover_view *v, node_id *ret)
{
        struct failover_verdict verdicts[MEMBERS_MAX];
        unsigned n = failover_rank(&f->config, v, verdicts);

        for (unsigned i = 0; i < n && verdicts[i].eligible; i++) {
                if (verdicts[i].node == f->config.self)
                        continue;
                *ret = verdicts[i].node;
                return true;
        }
        return false;
}

bool rank_is_eligible(const struct failover_config *c, const struct failover_view *v, node_id node)
{
        struct failover_verdict verdict = { .node = node };

        return fit(c, v, &verdict);
}
