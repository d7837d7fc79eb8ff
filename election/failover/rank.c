/* Who should be the next master, and why the others should not: one comparison, reasons kept. */
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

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

bool rank_is_behind_record(const struct failover_view *v, node_id node)
{
        const struct failover_position *p = &v->reports[node].position;
        enum position_relation relation = position_compare(p, &v->recorded, NULL);

        return v->has_recorded &&
               (relation == POSITION_BEHIND || (relation != POSITION_AHEAD && position_order(p, &v->recorded) < 0));
}

/* Whether it may be lost that @loss is missing of what the last master had. */
static bool loss_fits(const struct failover_config *c, const struct failover_view *v, uint64_t loss,
                      struct failover_verdict *ret)
{
        bool counts = position_counts_transactions(&v->recorded);
        uint64_t max = counts ? c->options.max_lost_transactions : c->options.max_loss;
        char distance[POSITION_TEXT_SIZE];

        assert(v->has_recorded && v->sync.copies == 0); /* with a promise, the quorum decides */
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
        if (r->database == FAILOVER_DATABASE_HUNG && strcmp(r->facts.findings.list[0].code, "port") == 0)
                return reject(ret, "%s", r->facts.findings.list[0].text);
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

/* Neither red checks nor an exclusion keep out the last master, the target of its hand-over or of its way back, or the operator's choice. */
static bool is_exempt(const struct failover_view *v, node_id node)
{
        return node == v->holder || (v->lease == FAILOVER_LEASE_FREE && node == v->reserved_for) || order_forces(v, node) ||
               trial_returns_to(v, node);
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

        if (v->deposed)
                return reject(ret, REASON_DEPOSED);
        if ((r->conditions & CONDITION_MAINTENANCE) && !is_exempt(v, ret->node))
                return reject(ret, "it is in maintenance, until \"failoverctl maintenance end\"");
        if (!r->known && ret->node != c->self)
                return reject(ret, "has never reported");
        if (!rank_is_fresh(c, v, ret->node))
                return reject(ret, "no report for %" PRIu64 " ms",
                              (v->now.usec - r->heard.usec) / USEC_PER_MSEC);
        if (r->state == FAILOVER_FENCED)
                return reject(ret, "it could not verify that it has released the service");
        if ((r->conditions & CONDITION_NEVER_PROMOTED) && !is_exempt(v, ret->node))
                return reject(ret, "%s",
                              r->facts.delay > 0 ? "it is a delayed standby"
                                                 : "it has may_be_promoted = false");
        if ((r->conditions & CONDITION_DIFFERS) && !is_exempt(v, ret->node))
                return reject(ret, "verify found that its data differ from the master's");
        if (r->conditions & CONDITION_BARRED)
                return reject(ret, "%s", r->reason);
        if (r->drained)
                return reject(ret, "%s", r->conditions & CONDITION_ADDRESS ? r->reason : "it is being drained");
        if (is_red(r) && !is_exempt(v, ret->node) && !may_take_back(v, ret->node) &&
            !(c->options.last_resort && v->lease == FAILOVER_LEASE_FREE))
                return reject(ret, "%s", r->checks.problem);
        if (!c->has_database)
                return !c->observes || observed_is_primary(r, ret->reason);
        if (upgrade_bars(v, r, ret->reason))
                return false;
        return (cost_lets_resume(c, v, ret->node) || database_fit(v, r, ret)) && data_fit(c, v, r, ret);
}

static bool has_all_commits(const struct failover_config *c, const struct failover_view *v,
                            struct failover_verdict *ret)
{
        if (v->follows) /* a record is then about the data that the operator has given up */
                return true;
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

        return v->is_forecast && position_is_known(&v->moments_ago) && r->streaming && r->n_errant == 0 &&
               position_order(&r->position, &v->moments_ago) >= 0;
}

/* While the master writes, the positions of such standbys differ only by the age of their reports. */
static bool are_in_step(const struct failover_view *v, node_id a, node_id b)
{
        return keeps_up(v, a) && keeps_up(v, b);
}

const char *rank_flaw(const struct failover_report *r)
{
        if (r->conditions & CONDITION_PROMOTION_WOULD_FAIL)
                return "a hook of its promotion cannot be started";
        if (r->proofs[PROOF_PROMOTION].state == PROOF_FAILED)
                return "it is not ready for a promotion";
        if (r->proofs[PROOF_REPLAY].state == PROOF_FAILED)
                return "it does not apply what it receives";
        if (r->proofs[PROOF_REPLAY].state == PROOF_DELAYED)
                return "it has much left to apply";
        if (r->proofs[PROOF_SETTINGS].state == PROOF_FAILED)
                return "its settings are unusable";
        return NULL;
}

/* What decides between two eligible nodes, in this order: health and data first, then what people prefer. */
enum criterion {
        BY_ORDER,
        BY_HEALTH,
        BY_ERRANT, /* whoever follows one that has transactions of its own gets them, or cannot follow */
        BY_DATA,
        BY_CHECKS,
        BY_FLAW,
        BY_REACH,
        BY_CLOUD,
        BY_SLOTS,
        BY_PRIORITY,
        BY_LAST_MASTER,
        BY_SITE,
        BY_NUMBER,
};

/* Candidates that disagree about their order wait for each other, and an earlier version knows no such test. */
static bool is_known_as_closed(const struct failover_config *c, const struct failover_view *v, node_id node)
{
        for (unsigned i = 0; i < c->n_members; i++)
                if (c->members[i] != v->holder && rank_is_fresh(c, v, c->members[i]) &&
                    !v->reports[c->members[i]].reach.is_tested)
                        return false;
        return v->reports[node].reach.is_closed;
}

/* The higher, the better. */
static uint64_t score(const struct failover_config *c, const struct failover_view *v, node_id node, enum criterion by)
{
        const struct failover_report *r = &v->reports[node];

        switch (by) {
        case BY_ORDER:
                return order_forces(v, node);
        case BY_HEALTH:
                return !rank_is_unhealthy(c, v, node);
        case BY_ERRANT:
                return r->n_errant == 0;
        case BY_CHECKS:
                return !is_red(r);
        case BY_FLAW:
                return !rank_flaw(r);
        case BY_REACH:
                return !is_known_as_closed(c, v, node);
        case BY_CLOUD:
                return !failover_elastic_fails(&r->elastic);
        case BY_SLOTS:
                return r->facts.failover_slots;
        case BY_PRIORITY:
                return r->priority;
        case BY_LAST_MASTER:
                return was_sound_master(c, v, node);
        case BY_SITE:
                return is_at_masters_site(v, node);
        case BY_NUMBER:
                return MEMBERS_MAX - node;
        case BY_DATA: /* positions are compared, not counted */
                break;
        }
        return 0;
}

/* Whether @a goes before @b, and by which criterion that is so or not. */
static bool is_better(const struct failover_config *c, const struct failover_view *v, node_id a, node_id b,
                      enum criterion *ret_by)
{
        int order = are_in_step(v, a, b) ? 0 : position_order(&v->reports[a].position, &v->reports[b].position);
        enum criterion by = BY_ORDER;

        assert(a != b);
        while (by == BY_DATA ? order == 0 : score(c, v, a, by) == score(c, v, b, by))
                by++;
        assert(by <= BY_NUMBER);
        *ret_by = by;
        return by == BY_DATA ? order > 0 : score(c, v, a, by) > score(c, v, b, by);
}

static bool goes_before(const struct failover_config *c, const struct failover_view *v,
                        const struct failover_verdict *a, const struct failover_verdict *b)
{
        enum criterion by;

        return a->eligible != b->eligible ? a->eligible : is_better(c, v, a->node, b->node, &by);
}

/* Names the criterion by which @ret has lost to @best, unless add_doubt() does. */
static void describe_place(const struct failover_config *c, const struct failover_view *v,
                           const struct failover_verdict *best, struct failover_verdict *ret)
{
        static const char *const phrases[BY_NUMBER + 1] = {
                [BY_ORDER] = ", but the operator has chosen another node",
                [BY_DATA] = ", but on an older timeline than the best",
                [BY_SLOTS] = ", with fewer failover slots than the best",
                [BY_PRIORITY] = ", but with a lower priority than the best",
                [BY_LAST_MASTER] = ", but the last master is preferred",
                [BY_SITE] = ", but not at the master's site",
                [BY_NUMBER] = ", but the best is preferred by priority or name",
        };
        const struct failover_report *r = &v->reports[ret->node];
        const struct failover_position *there = &v->reports[best->node].position;
        char text[POSITION_TEXT_SIZE];
        enum criterion by;
        uint64_t distance;

        assert(best->eligible && ret->eligible);
        if (ret == best) {
                bool is_last_resort = failover_elastic_fails(&r->elastic) || rank_is_unhealthy(c, v, ret->node) ||
                                      v->reach.standbys[ret->node] == REACH_FAILED;

                (void)reject(ret, "%s%s%s", is_last_resort ? "fit" : "the best candidate", rank_flaw(r) ? ", but " : "",
                             rank_flaw(r) ? rank_flaw(r) : "");
                return;
        }
        (void)is_better(c, v, best->node, ret->node, &by);
        if (by == BY_DATA && position_compare(&r->position, there, &distance) == POSITION_BEHIND) {
                position_print_distance(there, distance, text);
                (void)reject(ret, "fit, but %s behind the best", text);
        } else if (by == BY_FLAW && rank_flaw(r)) {
                (void)reject(ret, "fit, but %s", rank_flaw(r));
        } else {
                (void)reject(ret, "fit%s", phrases[by] ? phrases[by] : "");
        }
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
        else if (r->facts.failover_slots > 0 && r->role == FAILOVER_ROLE_STANDBY)
                (void)snprintf(ret->reason + n, sizeof(ret->reason) - n,
                               "; %" PRIu64 " failover slot%s ready", r->facts.failover_slots,
                               r->facts.failover_slots == 1 ? " is" : "s are");
        if (v->reach.standbys[ret->node] == REACH_FAILED)
                words_print(ret->reason + n, sizeof(ret->reason) - n, ", but %s cannot reach its database",
                            failover_member(c, v->reach.testers[ret->node]));
        else if (r->reach.returns_to != NODE_NOBODY && ret->node != v->holder)
                words_print(ret->reason + n, sizeof(ret->reason) - n,
                            ", but it could not be reached when it was last the master");
        if (ret->eligible && failover_elastic_fails(&r->elastic)) {
                const char *why = failover_elastic_trouble(&r->elastic);

                (void)snprintf(ret->reason + n, sizeof(ret->reason) - n,
                               ", but it would not get the elastic IPs%s%s", why[0] ? ": " : "", why);
        }
}

enum purpose { FOR_FAILOVER, FOR_SWITCHOVER, FOR_PEOPLE };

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

        assert(c->n_members <= MEMBERS_MAX);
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
