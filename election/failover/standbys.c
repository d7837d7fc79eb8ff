/* Which standbys the commits of a master should wait for. A bad choice costs time, never a commit: see sync.c. */
#include <assert.h>
#include <string.h>

#include "election/base/backoff.h"
#include "election/failover/failover-internal.h"

#define RECONNECT_GRACE (500 * USEC_PER_MSEC) /* for one that says itself that it does not stream */
#define NEAR_TRANSACTIONS 100 /* for one that commits wait for already */
#define LOOKS_MISSED_MAX 3 /* at its database, without progress */
#define STALL_MIN (300 * USEC_PER_MSEC) /* TCP repeats a lost packet after 200 ms */
#define STALLS_PER_TTL 10
#define RELAPSE_TTLS 3 /* a standby flaps if it fails so soon after it was trusted again */
#define BACKOFF_FIRST (3 * USEC_PER_SEC) /* or a TTL, if that is shorter */
#define BACKOFF_GROWTH 8

node_set standbys_all(const struct failover *f)
{
        node_set all = 0;

        for (unsigned i = 0; i < f->config.n_members; i++)
                if (f->config.members[i] != f->config.self)
                        all |= node_set_of(f->config.members[i]);
        return all;
}

static node_set with_condition(const struct failover_view *v, enum condition condition)
{
        node_set set = 0;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                if (v->reports[node].conditions & condition)
                        set |= node_set_of(node);
        return set;
}

node_set standbys_allowed(const struct failover *f, const struct failover_view *v)
{
        return standbys_all(f) & (node_set)~with_condition(v, CONDITION_NEVER_SYNCHRONOUS);
}

static bool is_standby(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];

        return node_set_has(standbys_all(f), node) && rank_is_fresh(&f->config, v, node) &&
               r->database == FAILOVER_DATABASE_RUNNING && r->role == FAILOVER_ROLE_STANDBY;
}

static bool follows(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];

        return is_standby(f, v, node) && r->streaming && r->upstream == f->config.self &&
               r->epoch == v->epoch;
}

unsigned standbys_count_at(const struct failover *f, const struct failover_view *v, node_set among,
                           uint64_t lsn)
{
        unsigned n = 0;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                n += node_set_has(among, node) && follows(f, v, node) &&
                     v->reports[node].position.lsn >= lsn + v->reports[node].n_errant;
        return n;
}

/* --- Who keeps up */

static struct instant wait_ends(const struct failover *f, const struct failover_view *v)
{
        /* The agents that have synchronous replication read positions at least once a second. */
        usec_t interval = f->config.options.health_interval;
        usec_t looks = LOOKS_MISSED_MAX * (interval < USEC_PER_SEC ? interval : USEC_PER_SEC);

        return instant_after(v->now, looks > f->config.ttl ? looks : f->config.ttl);
}

/* Those that run get the time to find their master; so do those of which a new process has not heard yet. */
static void begin_watching(struct failover *f, const struct failover_view *v)
{
        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++) {
                bool is_awaited = is_standby(f, v, node) ||
                                  (f->sync.new_epoch != v->epoch &&
                                   node_set_has(v->sync.order.standbys, node));

                f->sync.standbys[node] = (struct failover_standby){
                        .until = is_awaited ? wait_ends(f, v) : INSTANT_NEVER
                };
        }
        f->sync.is_watching = true;
}

/*
 * Commits would stand still until one that is far behind has caught up: it has to be near, or where we just were.
 * A few transactions can be of any size, so their number brings no standby in.
 */
static bool is_near(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_position *own = &own_report(f, v)->position,
                                       *theirs = &v->reports[node].position;
        uint64_t goal = f->sync.standbys[node].goal;
        uint64_t n_near = node_set_has(v->sync.order.standbys, node) ? NEAR_TRANSACTIONS : 0;

        return (goal != 0 && theirs->lsn >= goal) ||
               position_missing(theirs, own) <=
                       (position_counts_transactions(own) ? n_near : FAILOVER_LAG_MAX);
}

/* PostgreSQL connects to its primary only when it has replayed all the WAL that it has. */
static bool cannot_connect_by(const struct failover_view *v, node_id node, struct instant limit)
{
        const struct failover_report *r = &v->reports[node];

        return !position_counts_transactions(&r->position) &&
               r->facts.replay_left > instant_until(limit, v->now);
}

static struct instant report_is_late_at(const struct failover *f, const struct failover_view *v,
                                        node_id node)
{
        return instant_after(v->reports[node].heard, f->config.report_interval * 7 / 6 + v->slack);
}

/*
 * A master whose renewals fail is probably cut off itself. Afterwards its connections come back one by
 * one, because TCP backs off for about as long as the outage has lasted.
 */
static void look_at_renewals(struct failover *f, const struct failover_view *v)
{
        if (v->renewal_age > f->config.report_interval * 5 / 3 + 2 * v->slack)
                f->sync.cut_off_until = instant_after(v->now,
                                                      usec_shorter(v->renewal_age, f->config.ttl));
}

/* This proves nothing: its database goes on acknowledging while its failoverd restarts. */
static bool is_suspected(const struct failover *f, const struct failover_view *v, node_id node)
{
        if (f->sync.standbys[node].has_exited)
                return true;
        if (!instant_reached(instant_later(f->sync.cut_off_until, f->suspension.settles_at),
                             v->now))
                return false;
        return v->reports[node].database != FAILOVER_DATABASE_RUNNING ||
               instant_reached(report_is_late_at(f, v, node), v->now);
}

/* Whether commits have stood still for longer than a hiccup. A server that has exited has none. */
static bool stalls_commits(const struct failover *f, const struct failover_view *v, node_id node)
{
        usec_t stall = own_report(f, v)->facts.stall, share = f->config.ttl / STALLS_PER_TTL;

        if (f->sync.standbys[node].has_exited)
                return stall > 0;
        return stall >= (share > STALL_MIN ? share : STALL_MIN) + 2 * v->slack;
}

/*
 * A master that commits alone is not replaced, so it gives a standby up early only on two signs: the
 * standby is suspected, and clients are waiting. If it is heard before the record has changed, as
 * when it was the master that was cut off, it keeps its place.
 */
static void look_for_failure(struct failover *f, const struct failover_view *v, node_id node)
{
        struct failover_standby *s = &f->sync.standbys[node];
        bool is_chosen = node_set_has(v->sync.order.standbys, node);

        /* Its node starts a crashed server again within milliseconds. */
        s->has_exited = failover_database_has_exited(v->reports[node].database) ||
                        (s->has_exited && !v->reports[node].streaming);
        if (s->is_given_up && !is_chosen)
                s->until = v->now;
        s->is_given_up = s->is_given_up && is_suspected(f, v, node);
        if (!s->keeps_up || !is_chosen || s->is_given_up)
                return;
        if (!is_suspected(f, v, node)) {
                if (!instant_reached(report_is_late_at(f, v, node), v->now))
                        f->wake = instant_earlier(f->wake, report_is_late_at(f, v, node));
        } else if (stalls_commits(f, v, node)) {
                s->is_given_up = true;
                failover_note(f, "commits are stalled, and the standby %s %s",
                              failover_member(&f->config, node),
                              s->has_exited ? "is down" : "does not answer");
        } else {
                f->sync.suspects = true;
        }
}

static bool is_in_service(const struct failover_standby *s)
{
        return s->keeps_up && !s->is_given_up;
}

/* After one failure, protection returns at once. Each relapse stalls commits again, so it doubles the wait. */
static void note_failure(struct failover *f, const struct failover_view *v,
                         struct failover_standby *s)
{
        usec_t ttl = f->config.ttl, first = usec_shorter(ttl, BACKOFF_FIRST);

        if (s->trusted_at.usec == INSTANT_NEVER.usec ||
            instant_reached(instant_after(s->trusted_at, RELAPSE_TTLS * ttl), v->now))
                s->backoff = 0;
        else
                s->backoff = s->backoff == 0 ? first
                                             : backoff_next(s->backoff, BACKOFF_GROWTH * first);
        s->has_failed = true;
}

/* The wait begins anew with each return. A position that is merely late is no failure. */
static void back_off(struct failover *f, const struct failover_view *v, node_id node,
                     bool was_in_service)
{
        struct failover_standby *s = &f->sync.standbys[node];
        bool is_back = is_in_service(s) && follows(f, v, node);

        if (!instant_reached(s->trusted_at, v->now))
                s->has_failed |= !follows(f, v, node);
        else if (was_in_service && !is_in_service(s) && (s->is_given_up || !follows(f, v, node)) &&
                 node_set_has(v->sync.order.standbys, node) &&
                 !(v->reports[node].conditions & CONDITION_LEAVING))
                note_failure(f, v, s);
        if (s->has_failed && is_back) {
                s->has_failed = false;
                s->trusted_at = instant_after(v->now, s->backoff);
        }
        if (!instant_reached(s->trusted_at, v->now))
                f->wake = instant_earlier(f->wake, s->trusted_at);
}

static void watch(struct failover *f, const struct failover_view *v, node_id node)
{
        struct failover_standby *s = &f->sync.standbys[node];
        uint64_t own = own_report(f, v)->position.lsn, lsn = v->reports[node].position.lsn;

        assert(node != f->config.self);
        if (!follows(f, v, node))
                s->goal = 0; /* it is out of date when the standby returns */
        if (follows(f, v, node) && !s->is_given_up && (lsn != s->lsn || lsn >= own)) {
                s->keeps_up = s->keeps_up || is_near(f, v, node);
                s->until = s->keeps_up ? wait_ends(f, v) : s->until;
                s->lsn = lsn;
                s->goal = own;
                f->sync.new_epoch = 0;
        } else if ((s->keeps_up || cannot_connect_by(v, node, s->until)) &&
                   rank_is_fresh(&f->config, v, node) && !v->reports[node].streaming &&
                   v->reports[node].database != FAILOVER_DATABASE_UNKNOWN) {
                s->until = instant_earlier(s->until,
                                           instant_after(v->now, RECONNECT_GRACE + 2 * v->slack));
        }
        /* After a suspension, a connection that stands still is most likely waiting to retransmit. */
        if (follows(f, v, node) && node_set_has(v->sync.order.standbys, node) &&
            !instant_reached(f->suspension.settles_at, v->now))
                s->until = wait_ends(f, v);
        /* One that an upgrade has stopped needs time to start, and commits are to wait for it. */
        if ((v->reports[node].conditions & CONDITION_UPGRADE) && !s->keeps_up &&
            rank_is_fresh(&f->config, v, node) && !instant_reached(f->upgrade.settles_by, v->now))
                s->until = wait_ends(f, v);
        if (!instant_reached(s->until, v->now)) {
                f->wake = instant_earlier(f->wake, s->until);
        } else if (s->keeps_up) {
                s->keeps_up = false;
                s->goal = 0; /* likewise if it has stalled with its connection open */
        }
}

void standbys_watch(struct failover *f, const struct failover_view *v)
{
        if (!f->sync.is_watching)
                begin_watching(f, v);
        f->sync.suspects = false;
        look_at_renewals(f, v);
        for (unsigned i = 0; i < f->config.n_members; i++) {
                node_id node = f->config.members[i];
                bool was_in_service = is_in_service(&f->sync.standbys[node]);

                if (node == f->config.self)
                        continue;
                look_for_failure(f, v, node);
                watch(f, v, node);
                back_off(f, v, node, was_in_service);
        }
}

bool standbys_exit_stalls_commits(const struct failover *f, const struct failover_view *v)
{
        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                if (f->sync.standbys[node].is_given_up && f->sync.standbys[node].has_exited &&
                    rank_is_fresh(&f->config, v, node) && stalls_commits(f, v, node))
                        return true;
        return false;
}

bool failover_suspects_standby(const struct failover *f)
{
        return f->sync.is_watching && f->sync.suspects;
}

/* --- The choice */

static node_set at_other_sites(const struct failover *f, const struct failover_view *v,
                               node_set among)
{
        node_set set = 0;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                if (v->reports[node].site[0] != '\0' &&
                    strcmp(v->reports[node].site, f->config.options.site) != 0)
                        set |= node_set_of(node);
        return set & among;
}

static bool is_counted_on(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_standby *s = &f->sync.standbys[node];

        return !s->is_given_up && !instant_reached(s->until, v->now);
}

/* One that keeps up, that could take over without delay, that people prefer, that is near, that is chosen already. */
static uint64_t merit_of(const struct failover *f, const struct failover_view *v, node_id node)
{
        const struct failover_report *r = &v->reports[node];
        uint64_t merit = is_counted_on(f, v, node) && !(r->conditions & CONDITION_LEAVING);

        merit = merit << 1 |
                (r->healthy && !r->drained &&
                 !(r->conditions & (CONDITION_NEVER_PROMOTED | CONDITION_NO_WATCHDOG)));
        merit = merit << 1 | !rank_flaw(r);
        merit = merit << 1 | (v->reach.standbys[node] != REACH_FAILED);
        merit = merit << 32 | r->priority;
        merit = merit << 1 | (strcmp(r->site, f->config.options.site) == 0);
        return merit << 1 | node_set_has(v->sync.order.standbys, node);
}

static node_set best_of(const struct failover *f, const struct failover_view *v, node_set among,
                        unsigned n)
{
        while (node_set_count(among) > n) {
                node_id worst = NODE_NOBODY;

                for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                        if (node_set_has(among, node) &&
                            (worst == NODE_NOBODY || merit_of(f, v, node) <= merit_of(f, v, worst)))
                                worst = node;
                among ^= node_set_of(worst);
        }
        return among;
}

node_set standbys_by_site(const struct failover *f, const struct failover_view *v, node_set among,
                          unsigned number)
{
        node_set far = at_other_sites(f, v, among);

        assert(number > 0);
        if (!f->config.options.sync.spans_sites ||
            (far == 0 && f->config.options.sync.mode != SYNC_STRICT))
                return among;
        return far | best_of(f, v, among ^ far, number - 1);
}

/* Those that keep up, and those that are chosen and still awaited, unless they are leaving. @ret_awaits: somebody may yet come. */
static node_set find_usable(const struct failover *f, const struct failover_view *v,
                            bool *ret_awaits)
{
        node_set allowed = standbys_allowed(f, v) & (node_set)~with_condition(v, CONDITION_LEAVING),
                 usable = 0;

        *ret_awaits = false;
        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++) {
                const struct failover_standby *s = &f->sync.standbys[node];

                if (!node_set_has(allowed, node) || !is_counted_on(f, v, node))
                        continue;
                *ret_awaits = true;
                if (node_set_has(v->sync.order.standbys, node) ||
                    (s->keeps_up && follows(f, v, node)))
                        usable |= node_set_of(node);
        }
        return usable;
}

/* One that has flapped is left out, unless commits would then block, or wait for fewer standbys than now. */
static node_set prefer_steady(const struct failover *f, const struct failover_view *v,
                              node_set among)
{
        const struct sync_policy *p = &f->config.options.sync;
        unsigned needed = p->mode == SYNC_STRICT ? p->number : v->sync.order.number;
        node_set steady = 0;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                if (node_set_has(among, node) &&
                    instant_reached(f->sync.standbys[node].trusted_at, v->now))
                        steady |= node_set_of(node);
        return needed > 0 && node_set_count(standbys_by_site(f, v, steady, needed)) < needed
                       ? among
                       : steady;
}

/*
 * A commit that only a never-promoted standby has keeps all others from taking over. So does one that
 * only a standby has which nobody can connect to.
 */
static node_set prefer_successors(const struct failover_view *v, node_set among, unsigned number)
{
        node_set successors = among & (node_set)~with_condition(v, CONDITION_NEVER_PROMOTED);
        node_set open = successors;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                if (v->reach.standbys[node] == REACH_FAILED)
                        open &= (node_set)~node_set_of(node);
        if (node_set_count(open) >= number)
                return open;
        return node_set_count(successors) >= number ? successors : among;
}

struct sync_order standbys_choose(const struct failover *f, const struct failover_view *v)
{
        const struct sync_policy *p = &f->config.options.sync;
        bool awaits;
        node_set set = prefer_steady(f, v, find_usable(f, v, &awaits));
        unsigned number = p->number;

        assert(f->sync.is_watching);
        if (p->mode == SYNC_ASYNC || v->waives_sync || (p->mode == SYNC_SYNC && !awaits))
                return (struct sync_order){ 0 };
        if (p->mode == SYNC_SYNC && set == 0)
                return v->sync.order;
        if (p->mode == SYNC_SYNC && node_set_count(set) < number)
                number = node_set_count(set);
        if (p->is_nameless && (p->mode == SYNC_STRICT || !p->spans_sites))
                set = standbys_allowed(f, v);
        /* Those that were lost stay while there are no others: commits go on as soon as they are back. */
        if (p->mode == SYNC_STRICT && node_set_count(standbys_by_site(f, v, set, number)) < number)
                set |= v->sync.order.standbys & standbys_allowed(f, v);
        set = standbys_by_site(f, v, set, number);
        if (p->any && !p->is_nameless)
                set = prefer_successors(v, set, number);
        return (struct sync_order){ .standbys = p->any || p->is_nameless
                                                        ? set
                                                        : best_of(f, v, set, number),
                                    .number = number };
}

struct sync_order standbys_confine(const struct failover *f, const struct failover_view *v,
                                   node_set among)
{
        struct sync_order order = v->sync.order;
        node_set set = among & standbys_allowed(f, v);

        if (order.number == 0 ||
            ((order.standbys & ~set) == 0 && node_set_count(order.standbys) >= order.number))
                return order;
        set = prefer_successors(v, standbys_by_site(f, v, set, order.number), order.number);
        order.standbys = f->config.options.sync.any ? set : best_of(f, v, set, order.number);
        return order;
}

bool standbys_suffice(const struct failover *f, const struct failover_view *v, node_set among)
{
        return node_set_count(standbys_confine(f, v, among).standbys) >= v->sync.order.number;
}

/* --- A standby that leaves */

/* The other standbys that stream from the master, and are not leaving. */
static node_set find_staying(const struct failover *f, const struct failover_view *v)
{
        node_set staying = 0;

        for (node_id node = 1; node <= (node_id)MEMBERS_MAX; node++)
                if (is_standby(f, v, node) && v->reports[node].streaming)
                        staying |= node_set_of(node);
        return staying & standbys_allowed(f, v) & (node_set)~with_condition(v, CONDITION_LEAVING);
}

bool failover_is_still_awaited(const struct failover *f, const struct failover_view *v)
{
        const struct sync_order *order = &v->sync.order;
        node_set staying = find_staying(f, v);

        if (!sync_exists(&v->sync) || v->lease != FAILOVER_LEASE_THEIRS ||
            !care_master_serves(f, v) || !own_report(f, v)->streaming)
                return false;
        if (f->config.options.sync.mode == SYNC_STRICT && node_set_count(staying) < order->number)
                return false; /* nobody can take its place */
        return v->reports[v->holder].sync_id != order->id ||
               (node_set_has(order->standbys, f->config.self) &&
                node_set_count(staying & order->standbys) < order->number);
}
