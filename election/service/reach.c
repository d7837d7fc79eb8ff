/*
 * This member's own tests: which ways it tries and when, and whether its failures count. All ways of
 * a service are tried together, in *rounds*, so that their results can be compared.
 */
#include "election/service/service-internal.h"

#define IDLE_INTERVAL (5 * USEC_PER_SEC)
#define FAILED_INTERVAL USEC_PER_SEC /* whoever opens a port wants to go on at once */
#define KNOCK_LIMIT (500 * USEC_PER_MSEC)
#define HANDS_LIMIT (2 * USEC_PER_SEC) /* beyond that, an answer is taken for lost */
/* Longer than it takes to notice a broken link, which makes a test pointless. */
#define FAILED_AFTER (4 * USEC_PER_SEC)
#define LOOK_INTERVAL (100 * USEC_PER_MSEC) /* for what changes by time alone */

enum { FAILED_ROUNDS_MIN = 4 }; /* a tester that has stood still has not tried all that time */

static struct reach_results *own_results(const struct service_node *n, struct node_service *s)
{
        return &s->reach.members[n->config.self];
}

static void set_result(struct node_reach *r, struct reach_test *test, enum reach_result result)
{
        r->has_news |= test->result != result;
        test->result = result;
}

static void set_counts(struct node_reach *r, struct reach_test *test, bool counts)
{
        r->has_news |= test->counts != counts;
        test->counts = counts;
}

/* Which ways there are. */

/* A failure says something about the database's port only while the rest of that node answers. */
static const struct failover_report *running_report(const struct service_node *n,
                                                    const struct node_service *s, node_id node)
{
        const struct failover_report *r = service_recent_report(n, s, node);

        if (node == n->config.self || !r || r->database != FAILOVER_DATABASE_RUNNING)
                return NULL;
        return backend_is_linked(n->node, node) ? r : NULL;
}

static bool has_holder(const struct node_service *s)
{
        return s->view.lease != FAILOVER_LEASE_FREE && s->view.lease != FAILOVER_LEASE_UNUSED;
}

/* A node reaches its own addresses whatever the network thinks. */
static uint64_t ways_to_master(const struct service_node *n, const struct node_service *s)
{
        const struct failover_report *r = running_report(n, s, s->view.holder);
        uint64_t ways = reach_way_bit(REACH_WAY_MASTER);

        if (!has_holder(s) || !r || r->state != FAILOVER_MASTER || r->epoch != s->view.epoch)
                return 0;
        if (s->addresses || (r->elastic.state != FAILOVER_ELASTIC_NONE &&
                             r->elastic.state != FAILOVER_ELASTIC_HELD))
                return ways;
        for (unsigned i = 0; i < s->config.doors.n_addresses; i++)
                ways |= reach_way_bit(REACH_WAY_ADDRESS + i);
        return ways;
}

/* Until a standby streams, its gate may be closed. It stops streaming again for a failover. */
static uint64_t ways_to_standbys(const struct service_node *n, struct node_service *s)
{
        const struct failover_config *c = &s->config.failover;
        uint64_t ways = 0;

        for (unsigned i = 0; i < c->n_members; i++) {
                node_id node = c->members[i];
                const struct failover_report *r = running_report(n, s, node);

                if (r && !(has_holder(s) && node == s->view.holder) &&
                    (r->streaming || own_results(n, s)->ways[node].result != RESULT_NONE))
                        ways |= reach_way_bit(node);
        }
        return ways;
}

static bool leads_to_master(unsigned way)
{
        return way == REACH_WAY_MASTER || way >= REACH_WAY_ADDRESS;
}

/* A question voids every success. A failure stands, unless it was one of another master. */
static void follow_master(const struct service_node *n, struct node_service *s)
{
        uint64_t question = s->view.reports[s->view.holder].reach.question;
        struct reach_results *own = own_results(n, s);
        bool is_other = own->epoch != s->view.epoch;

        if (!is_other && own->question == question)
                return;
        for (unsigned way = 0; way < REACH_WAYS; way++) {
                if (is_other && leads_to_master(way))
                        own->ways[way].result = RESULT_NONE;
                else if (own->ways[way].result == RESULT_REACHED)
                        own->ways[way].result = RESULT_ASKED;
        }
        own->epoch = s->view.epoch;
        own->question = question;
        s->reach.is_due = s->reach.has_news = true;
}

static void follow_ways(struct node_reach *r, struct reach_results *own, uint64_t ways)
{
        r->awaited &= ways;
        for (unsigned way = 0; way < REACH_WAYS; way++) {
                struct reach_test *test = &own->ways[way];

                if (!(ways & reach_way_bit(way))) {
                        set_result(r, test, RESULT_NONE);
                } else if (test->result == RESULT_NONE) {
                        set_result(r, test, RESULT_ASKED);
                        r->is_due = true;
                }
        }
}

/* Whose failures count. */

/*
 * A member that has reached a master on one way is expected to reach the next one there too. It is
 * excused if others get through, and it reaches no standby either: then it is the one behind a firewall.
 * The master cannot test itself, so it counts on the way on which others reach it.
 */
static bool counts_for_master(const struct service_node *n, struct node_service *s, unsigned way)
{
        const struct reach_results *own = own_results(n, s);
        const struct reach_test *test = &own->ways[way];

        if (test->result == RESULT_REACHED)
                return true;
        if (way == REACH_WAY_MASTER && s->view.holder == n->config.self && !test->counts)
                return service_reach_finder(n, s, way) != NODE_NOBODY;
        if (test->result == RESULT_FAILED && test->counts && !service_reach_any_standby(own))
                return service_reach_finder(n, s, way) == NODE_NOBODY;
        return test->counts;
}

/* The last comparison with the master outlives it, because a failover wants to know. */
static bool counts_for_standby(const struct service_node *n, struct node_service *s, node_id node)
{
        const struct reach_results *own = own_results(n, s);
        const struct reach_test *master = &own->ways[REACH_WAY_MASTER];

        if (own->ways[node].result != RESULT_FAILED || master->result == RESULT_FAILED)
                return false;
        if (s->view.holder == n->config.self)
                return master->counts;
        return master->result == RESULT_REACHED || own->ways[node].counts;
}

static void weigh(const struct service_node *n, struct node_service *s)
{
        for (unsigned way = 0; way < REACH_WAYS; way++)
                set_counts(&s->reach, &own_results(n, s)->ways[way],
                           leads_to_master(way) ? counts_for_master(n, s, way)
                                                : counts_for_standby(n, s, (node_id)way));
}

/* Rounds. */

static usec_t interval_of(const struct reach_results *own)
{
        usec_t interval = IDLE_INTERVAL;

        for (unsigned way = 0; way < REACH_WAYS; way++) {
                if (own->ways[way].result == RESULT_FAILING)
                        return KNOCK_LIMIT;
                if (own->ways[way].result == RESULT_FAILED && own->ways[way].counts)
                        interval = FAILED_INTERVAL;
        }
        return interval;
}

static usec_t knock_limit(const struct service_node *n)
{
        return KNOCK_LIMIT + backend_slack(n->node, n->members.full);
}

static bool is_round_due(const struct service_node *n, struct node_service *s)
{
        const struct node_reach *r = &s->reach;
        usec_t wait = r->awaited ? knock_limit(n) + HANDS_LIMIT : interval_of(own_results(n, s));

        return r->is_due || instant_reached(instant_after(r->round_began, wait), n->now);
}

static void begin_round(struct service_node *n, size_t service, uint64_t ways)
{
        struct node_service *s = &n->services[service];
        struct node_reach *r = &s->reach;

        /* Nobody should wait for a member whose hands hang. */
        for (unsigned way = 0; !r->is_due && way < REACH_WAYS; way++)
                if (r->awaited & reach_way_bit(way))
                        set_result(r, &own_results(n, s)->ways[way], RESULT_UNTRIED);
        /* The hands may still answer to the engine before this one. */
        r->round = (r->round ? r->round : s->config.failover.steps_before) + 1;
        r->round_began = n->now;
        r->awaited = ways;
        r->is_due = false;
        if (ways != 0)
                backend_effect(n->node,
                               &(struct node_effect){ .type = NODE_KNOCK,
                                                      .service = service,
                                                      .knock = { .id = r->round,
                                                                 .ways = ways,
                                                                 .master = s->view.holder,
                                                                 .limit = knock_limit(n) } });
}

static enum reach_result result_of_failure(const struct service_node *n, struct node_service *s,
                                           unsigned way)
{
        enum reach_result before = own_results(n, s)->ways[way].result;
        struct reach_failure *failure = &s->reach.failures[way];

        if (before == RESULT_FAILED)
                return before;
        if (before != RESULT_FAILING)
                *failure = (struct reach_failure){ .since = s->reach.round_began };
        failure->n_rounds++;
        return failure->n_rounds >= FAILED_ROUNDS_MIN &&
                               instant_reached(instant_after(failure->since, FAILED_AFTER), n->now)
                       ? RESULT_FAILED
                       : RESULT_FAILING;
}

void service_reach_knocked(struct service_node *n, size_t service, const struct node_knock *knock)
{
        struct node_service *s = &n->services[service];
        struct node_reach *r = &s->reach;

        for (unsigned way = 0; knock->id == r->round && way < REACH_WAYS; way++) {
                struct reach_test *test = &own_results(n, s)->ways[way];
                uint64_t bit = reach_way_bit(way) & knock->ways & r->awaited;

                if (knock->open & bit)
                        set_result(r, test, RESULT_REACHED);
                else if (knock->closed & bit)
                        set_result(r, test, result_of_failure(n, s, way));
                else if (bit)
                        set_result(r, test, RESULT_UNTRIED);
                r->awaited &= ~bit;
        }
        r->look_at = n->now;
}

/* A drain that still waits for another service must not keep this one from coming back. */
static void let_return(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];

        if (service_drain_of(n, service) != FAILOVER_DRAIN_MOVE ||
            s->view.reports[s->view.holder].reach.returns_to != n->config.self)
                return;
        n->drain.returned |= UINT64_C(1) << service;
        s->looked_at = false;
        s->report_at = n->now;
}

/* An idle round needs no wake-up of its own: a member takes a step at least once a second. */
static void plan_next_look(const struct service_node *n, struct node_service *s)
{
        usec_t interval = interval_of(own_results(n, s));
        struct node_reach *r = &s->reach;

        r->retry_at = r->awaited == 0 && interval < IDLE_INTERVAL
                              ? instant_after(r->round_began, interval)
                              : INSTANT_NEVER;
        r->look_at = instant_earlier(instant_after(n->now, LOOK_INTERVAL),
                                     service_reach_deadline(s));
}

void service_reach_look(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        uint64_t ways;

        if (!s->config.failover.options.tests_reach || !instant_reached(s->reach.look_at, n->now))
                return;
        ways = n->current ? ways_to_master(n, s) | ways_to_standbys(n, s) : 0;
        follow_master(n, s);
        follow_ways(&s->reach, own_results(n, s), ways);
        own_results(n, s)->heard = n->now;
        weigh(n, s);
        if (is_round_due(n, s))
                begin_round(n, service, ways);
        if (s->reach.has_news)
                service_reach_tell(n, s);
        service_reach_judge(n, s);
        let_return(n, service);
        plan_next_look(n, s);
}

struct instant service_reach_deadline(const struct node_service *s)
{
        return s->reach.retry_at.usec == INSTANT_NEVER.usec ? INSTANT_FOREVER : s->reach.retry_at;
}

/* Results are kept by the number of their address, which a reload can change. */
void service_reach_configure(struct node_service *s, const struct node_doors *doors)
{
        const struct node_doors *old = &s->config.doors;

        for (unsigned i = 0; i < old->n_addresses; i++) {
                if (i < doors->n_addresses &&
                    address_equal(&old->addresses[i], &doors->addresses[i]))
                        continue;
                for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                        s->reach.members[id].ways[REACH_WAY_ADDRESS + i] = (struct reach_test){ 0 };
        }
        s->config.doors = *doors;
        s->reach.retry_at = s->reach.look_at = INSTANT_NEVER;
}
