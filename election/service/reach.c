/*
 * This member's own tests: which ways it tries and when, and whether its failures count. A firewall
 * may limit the rate of new connections, which replication needs too, so tries are rare.
 */
#include <string.h>

#include "election/service/service-internal.h"

#define IDLE_INTERVAL (60 * USEC_PER_SEC)
#define RETRY_INTERVAL (2 * USEC_PER_SEC)
#define RATE_WINDOW (31 * USEC_PER_SEC) /* see REACH_RATE_MAX */
#define SYN_PROBE_LIMIT (500 * USEC_PER_MSEC)
#define HANDS_LIMIT (2 * USEC_PER_SEC) /* beyond that, an answer is taken for lost */
/* Longer than it takes to notice a broken link, which makes a test pointless. */
#define FAILED_AFTER (4 * USEC_PER_SEC)
#define LOOK_INTERVAL (100 * USEC_PER_MSEC) /* for what changes by time alone */

enum { FAILED_TRIES_MIN = 3 }; /* a tester that has stood still has not tried all that time */
enum { DATABASE_NODE_RATE_MAX = 2 };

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

static node_set database_nodes(const struct node_service *s)
{
        node_set set = 0;

        for (unsigned i = 0; i < s->config.failover.n_members; i++)
                set |= node_set_of(s->config.failover.members[i]);
        return set;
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
        if (s->addresses || (r->conditions & CONDITION_ADDRESS) ||
            (r->elastic.state != FAILOVER_ELASTIC_NONE &&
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

/*
 * The master's own address is for comparison. It is tried the first time, and when the service's
 * addresses say nothing or another way fails.
 */
static bool needs_own_address(const struct reach_results *own, uint64_t ways)
{
        for (unsigned way = 1; way < REACH_WAYS; way++)
                if ((ways & reach_way_bit(way)) &&
                    (reach_is_failure(own->ways[way].result) ||
                     (way >= REACH_WAY_ADDRESS && !own->ways[way].counts)))
                        return true;
        return ways >> REACH_WAY_ADDRESS == 0 || !own->ways[REACH_WAY_MASTER].counts;
}

static uint64_t find_ways(const struct service_node *n, struct node_service *s)
{
        uint64_t ways = n->current ? ways_to_master(n, s) | ways_to_standbys(n, s) : 0;

        return needs_own_address(own_results(n, s), ways) ? ways
                                                          : ways & ~reach_way_bit(REACH_WAY_MASTER);
}

/* A question voids every success of a try. A failure stands, unless it was one of another master. */
static void follow_master(const struct service_node *n, struct node_service *s)
{
        uint64_t question = s->view.reports[s->view.holder].reach.question;
        struct reach_results *own = own_results(n, s);
        bool is_other = own->epoch != s->view.epoch;
        struct node_reach *r = &s->reach;

        if (!is_other && own->question == question)
                return;
        for (unsigned way = 0; way < REACH_WAYS; way++) {
                if (is_other && reach_leads_to_master(way))
                        own->ways[way].result = RESULT_NONE;
                else if (!is_other && own->ways[way].result == RESULT_REACHED)
                        own->ways[way].result = RESULT_ASKED;
        }
        if (is_other) {
                memset(r->passed, 0, sizeof(r->passed));
                r->stopped = 0;
                r->doubted_at = INSTANT_NEVER;
        }
        r->due |= is_other ? r->awaited : UINT64_MAX;
        r->awaited = 0;
        own->epoch = s->view.epoch;
        own->question = question;
        r->has_news = true;
}

static void follow_ways(const struct service_node *n, struct node_service *s, uint64_t ways)
{
        struct node_reach *r = &s->reach;

        r->awaited &= ways;
        r->due &= ways;
        for (unsigned way = 0; way < REACH_WAYS; way++) {
                struct reach_test *test = &own_results(n, s)->ways[way];

                if (test->result == RESULT_USED && s->addresses)
                        continue;
                if (!(ways & reach_way_bit(way))) {
                        set_result(r, test, RESULT_NONE);
                } else if (test->result == RESULT_NONE) {
                        set_result(r, test, RESULT_ASKED);
                        r->due |= reach_way_bit(way);
                }
        }
}

/* The nodes log in to each other anyway, so they are the first to notice a port that closes or opens. */
static void follow_logins(const struct service_node *n, struct node_service *s)
{
        unsigned failed = 0;

        for (unsigned i = 0; i < s->config.failover.n_members; i++) {
                const struct proof *p = s->view.reports[s->config.failover.members[i]].proofs;

                failed = failed << 1 | (p[PROOF_STANDBYS].state == PROOF_FAILED);
                failed = failed << 1 | (p[PROOF_CREDENTIALS].state == PROOF_FAILED);
        }
        if (failed != s->reach.failed_logins)
                s->reach.idle_at = n->now;
        s->reach.failed_logins = failed;
}

/* Better evidence: clients. */

/* A client proves nothing about a firewall that has changed since it connected. */
void service_reach_used(struct service_node *n, size_t service, const struct node_arrivals *a)
{
        struct node_service *s = &n->services[service];
        bool is_dated = a->since.usec != INSTANT_NEVER.usec;

        if (!s->addresses || !instant_reached(s->reach.doubted_at, a->since) ||
            !(is_dated || s->view.reports[n->config.self].reach.is_on_trial))
                return;
        for (unsigned i = 0; i < s->config.doors.n_addresses; i++)
                if (a->ways & reach_way_bit(REACH_WAY_ADDRESS + i))
                        set_result(&s->reach, &own_results(n, s)->ways[REACH_WAY_ADDRESS + i],
                                   RESULT_USED);
        s->reach.look_at = n->now;
}

static void forget_clients(const struct service_node *n, struct node_service *s)
{
        struct reach_results *own = own_results(n, s);

        for (unsigned way = REACH_WAY_ADDRESS; way < REACH_WAYS; way++)
                if (own->ways[way].result == RESULT_USED)
                        set_result(&s->reach, &own->ways[way], RESULT_NONE);
        s->reach.doubted_at = n->now;
}

/* A way that has stopped working for another member is judged by our result too, so that is renewed. */
void service_reach_noted(const struct service_node *n, struct node_service *s, node_id member)
{
        struct reach_results *own = own_results(n, s), *theirs = &s->reach.members[member];
        struct node_reach *r = &s->reach;

        for (unsigned way = 0; theirs->epoch == own->epoch && way < REACH_WAYS; way++) {
                uint64_t bit = reach_way_bit(way);

                if (theirs->ways[way].result == RESULT_REACHED)
                        r->passed[member] |= bit;
                if (!reach_is_failure(theirs->ways[way].result) || !(r->passed[member] & bit))
                        continue;
                r->passed[member] &= ~bit;
                if (own->ways[way].result == RESULT_REACHED)
                        r->due |= bit & ~r->awaited;
                if (member == n->config.self)
                        r->stopped |= bit;
                if (reach_leads_to_master(way))
                        forget_clients(n, s);
        }
}

/* Whose failures count. */

static bool is_found(const struct service_node *n, const struct node_service *s, unsigned way)
{
        return service_reach_members_with(n, s, way, RESULT_REACHED) != 0;
}

/* The master cannot test itself. A firewall is taken to treat it like its standbys. */
static bool counts_on_master(const struct service_node *n, struct node_service *s, unsigned way)
{
        node_set finders = service_reach_members_with(n, s, way, RESULT_REACHED);
        bool counts = own_results(n, s)->ways[way].counts;

        if (way == REACH_WAY_MASTER) {
                for (unsigned i = 0; !counts && i < s->config.doors.n_addresses; i++)
                        counts = is_found(n, s, REACH_WAY_ADDRESS + i);
                return counts || finders != 0;
        }
        if (service_reach_members_with(n, s, way, RESULT_LAPSED) != 0)
                return false;
        if (finders & database_nodes(s)) {
                s->reach.lapsed &= ~reach_way_bit(way);
                return true;
        }
        return counts &&
               (own_results(n, s)->ways[way].result != RESULT_USED ||
                !(service_reach_members_with(n, s, way, RESULT_FAILED) & database_nodes(s)));
}

/*
 * A member that has reached a master on one way is expected to reach the next one there too. It is the
 * one behind a firewall if clients get through, or if other members do and it reaches no standby either.
 */
static bool counts_for_master(const struct service_node *n, struct node_service *s, unsigned way)
{
        const struct reach_results *own = own_results(n, s);
        const struct reach_test *test = &own->ways[way];

        if (has_holder(s) && s->view.holder == n->config.self)
                return counts_on_master(n, s, way);
        if (test->result == RESULT_REACHED)
                return true;
        if (!test->counts || (test->result != RESULT_FAILED && test->result != RESULT_LAPSED))
                return test->counts;
        return service_reach_members_with(n, s, way, RESULT_USED) == 0 &&
               (service_reach_any_standby(own) || !is_found(n, s, way));
}

/* The last comparison with the master outlives it, because a failover wants to know. */
static bool counts_for_standby(const struct service_node *n, struct node_service *s, node_id node)
{
        const struct reach_results *own = own_results(n, s);
        const struct reach_test *master = &own->ways[REACH_WAY_MASTER];

        if (own->ways[node].result != RESULT_FAILED || master->result == RESULT_FAILED)
                return false;
        if (s->view.holder == n->config.self || master->result == RESULT_UNTRIED)
                return master->counts;
        return master->result == RESULT_REACHED || own->ways[node].counts;
}

static enum reach_result sure_failure(const struct service_node *n, struct node_service *s,
                                      unsigned way)
{
        const struct reach_results *own = own_results(n, s);

        return (s->reach.lapsed & reach_way_bit(way)) && own->ways[way].counts ? RESULT_LAPSED
                                                                               : RESULT_FAILED;
}

static void weigh(const struct service_node *n, struct node_service *s)
{
        struct reach_results *own = own_results(n, s);

        for (unsigned way = 0; way < REACH_WAY_ADDRESS + s->config.doors.n_addresses; way++) {
                struct reach_test *test = &own->ways[way];

                set_counts(&s->reach, test,
                           reach_leads_to_master(way) ? counts_for_master(n, s, way)
                                                      : counts_for_standby(n, s, (node_id)way));
                if (test->result == RESULT_LAPSED)
                        set_result(&s->reach, test, sure_failure(n, s, way));
        }
}

/* Rounds. */

static node_id node_at(const struct node_service *s, unsigned way)
{
        return reach_leads_to_master(way) ? s->view.holder : (node_id)way;
}

static usec_t syn_probe_limit(const struct service_node *n)
{
        return SYN_PROBE_LIMIT + backend_slack(n->node, n->members.full);
}

/* A new master's addresses may only be late. */
static struct instant retry_of(const struct service_node *n, struct node_service *s, unsigned way)
{
        const struct reach_test *test = &own_results(n, s)->ways[way];
        bool is_wanted = test->result == RESULT_FAILED && test->counts &&
                         way >= REACH_WAY_ADDRESS &&
                         s->view.reports[s->view.holder].reach.is_on_trial;

        return test->result == RESULT_FAILING || is_wanted
                       ? instant_after(s->reach.failures[way].tried_at, RETRY_INTERVAL)
                       : INSTANT_FOREVER;
}

/* A database node leaves room for its database and its agent, unless a new master depends on its test. */
static unsigned rate_max(const struct service_node *n, const struct node_service *s, unsigned way)
{
        bool is_needed = way >= REACH_WAY_ADDRESS &&
                         s->view.reports[s->view.holder].reach.is_on_trial;

        if (!node_set_has(database_nodes(s), n->config.self))
                return REACH_RATE_MAX;
        for (unsigned id = 1; is_needed && id <= MEMBERS_MAX; id++)
                is_needed = node_set_has(database_nodes(s), (node_id)id) ||
                            !s->reach.members[id].ways[way].counts;
        return is_needed ? REACH_RATE_MAX : DATABASE_NODE_RATE_MAX;
}

/* How many more SYNs the node at @way may get from this member now. Those that fail are not counted. */
static unsigned allowance_at(const struct service_node *n, const struct node_service *s,
                             unsigned way)
{
        const struct instant *answer = s->reach.answers[node_at(s, way)];
        unsigned left = rate_max(n, s, way);

        for (; left > 0 && answer->usec != INSTANT_NEVER.usec; answer++, left--)
                if (instant_reached(instant_after(*answer, RATE_WINDOW), n->now))
                        break;
        return left;
}

/*
 * Without this member's try, another one's failure would stand alone. One at the master's own address
 * decides while nobody has tried the service's.
 */
static bool is_doubted(const struct service_node *n, const struct node_service *s, unsigned way)
{
        node_set failed = service_reach_members_with(n, s, REACH_WAY_MASTER, RESULT_FAILING) |
                          service_reach_members_with(n, s, REACH_WAY_MASTER, RESULT_FAILED);

        for (unsigned id = 1; way >= REACH_WAY_ADDRESS && id <= MEMBERS_MAX; id++)
                if (id != n->config.self && node_set_has(failed, (node_id)id) &&
                    s->reach.members[id].ways[REACH_WAY_MASTER].counts)
                        return true;
        return service_reach_members_with(n, s, way, RESULT_FAILING) != 0;
}

/* The service's addresses go first. Nobody waits for a way that has to stay due. */
static uint64_t choose_ways(const struct service_node *n, struct node_service *s)
{
        unsigned n_chosen[MEMBERS_MAX + 1] = { 0 };
        uint64_t chosen = 0;

        for (unsigned way = REACH_WAYS; way-- > 0;) {
                struct reach_test *test = &own_results(n, s)->ways[way];
                node_id node = node_at(s, way);

                if (!(s->reach.due & reach_way_bit(way)) &&
                    !instant_reached(retry_of(n, s, way), n->now))
                        continue;
                if (reach_is_failure(test->result) || is_doubted(n, s, way) ||
                    n_chosen[node]++ < allowance_at(n, s, way))
                        chosen |= reach_way_bit(way);
                else if (test->result == RESULT_ASKED)
                        set_result(&s->reach, test, RESULT_UNTRIED);
        }
        return chosen;
}

/* Nobody should wait for a member whose hands hang. */
static bool awaits_round(const struct service_node *n, struct node_service *s)
{
        struct node_reach *r = &s->reach;

        if (!instant_reached(instant_after(r->round_began, syn_probe_limit(n) + HANDS_LIMIT),
                             n->now))
                return r->awaited != 0;
        for (unsigned way = 0; way < REACH_WAYS; way++)
                if (r->awaited & reach_way_bit(way))
                        set_result(r, &own_results(n, s)->ways[way], RESULT_UNTRIED);
        r->awaited = 0;
        return false;
}

static void begin_round(struct service_node *n, size_t service, uint64_t all_ways)
{
        struct node_service *s = &n->services[service];
        struct node_reach *r = &s->reach;
        uint64_t ways;

        if (instant_reached(r->idle_at, n->now))
                r->due = all_ways;
        if (r->due == all_ways)
                r->idle_at = instant_after(n->now, IDLE_INTERVAL);
        ways = choose_ways(n, s);
        if (ways == 0)
                return;
        /* The hands may still answer to the engine before this one. */
        r->round = (r->round ? r->round : s->config.failover.steps_before) + 1;
        r->round_began = n->now;
        r->awaited = ways;
        r->due &= ~ways;
        backend_effect(n->node, &(struct node_effect){ .type = NODE_KNOCK,
                                                       .service = service,
                                                       .knock = { .id = r->round,
                                                                  .ways = ways,
                                                                  .master = s->view.holder,
                                                                  .limit = syn_probe_limit(n) } });
}

static enum reach_result result_of_success(struct node_service *s, unsigned way)
{
        struct instant *answers = s->reach.answers[node_at(s, way)];

        memmove(answers + 1, answers, (REACH_RATE_MAX - 1) * sizeof(*answers));
        answers[0] = s->reach.round_began;
        s->reach.lapsed &= ~reach_way_bit(way);
        return RESULT_REACHED;
}

/* A failure that cannot count is not worth a second try. */
static enum reach_result result_of_failure(const struct service_node *n, struct node_service *s,
                                           unsigned way)
{
        const struct reach_results *own = own_results(n, s);
        struct reach_failure *failure = &s->reach.failures[way];
        enum reach_result before = own->ways[way].result;

        if (!reach_is_failure(before))
                *failure = (struct reach_failure){ .since = s->reach.round_began };
        failure->tried_at = s->reach.round_began;
        failure->n_tries++;
        if (before == RESULT_FAILED || before == RESULT_LAPSED)
                return before;
        if (reach_leads_to_master(way) && !own->ways[way].counts)
                return RESULT_FAILED;
        if (failure->n_tries < FAILED_TRIES_MIN ||
            !instant_reached(instant_after(failure->since, FAILED_AFTER), n->now))
                return RESULT_FAILING;
        /* An address that closes together with the master's own is not just reserved for clients. */
        if (reach_is_failure(own->ways[REACH_WAY_MASTER].result) &&
            own->ways[REACH_WAY_MASTER].counts)
                s->reach.lapsed &= ~reach_way_bit(way);
        else if (way >= REACH_WAY_ADDRESS)
                s->reach.lapsed |= s->reach.stopped & reach_way_bit(way);
        return sure_failure(n, s, way);
}

void service_reach_knocked(struct service_node *n, size_t service,
                           const struct node_syn_probe *probe)
{
        struct node_service *s = &n->services[service];
        struct node_reach *r = &s->reach;

        for (unsigned way = 0; probe->id == r->round && way < REACH_WAYS; way++) {
                struct reach_test *test = &own_results(n, s)->ways[way];
                uint64_t bit = reach_way_bit(way) & probe->ways & r->awaited;

                if (probe->open & bit)
                        set_result(r, test, result_of_success(s, way));
                else if (probe->closed & bit)
                        set_result(r, test, result_of_failure(n, s, way));
                else if (bit)
                        set_result(r, test, RESULT_UNTRIED);
                r->awaited &= ~bit;
        }
        service_reach_noted(n, s, n->config.self);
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
        struct instant retry_at = INSTANT_FOREVER;
        struct node_reach *r = &s->reach;

        for (unsigned way = 0; r->awaited == 0 && way < REACH_WAYS; way++)
                retry_at = instant_earlier(retry_at, retry_of(n, s, way));
        r->retry_at = retry_at;
        r->look_at = instant_earlier(instant_after(n->now, LOOK_INTERVAL),
                                     service_reach_deadline(s));
}

void service_reach_look(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        uint64_t ways;

        if (!s->config.failover.options.tests_reach || !instant_reached(s->reach.look_at, n->now))
                return;
        follow_master(n, s);
        own_results(n, s)->heard = n->now;
        weigh(n, s);
        ways = find_ways(n, s);
        follow_ways(n, s, ways);
        follow_logins(n, s);
        if (!awaits_round(n, s))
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
                for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                        s->reach.members[id].ways[REACH_WAY_ADDRESS + i] = (struct reach_test){ 0 };
                        s->reach.passed[id] &= ~reach_way_bit(REACH_WAY_ADDRESS + i);
                }
        }
        s->config.doors = *doors;
        s->reach.retry_at = s->reach.look_at = INSTANT_NEVER;
}
