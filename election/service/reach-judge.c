/* From the results of all members to one verdict about the master, and one about each standby. */
#include <string.h>

#include "election/base/words.h"
#include "election/service/service-internal.h"

#define RESULTS_TTL (12 * USEC_PER_SEC) /* two repetitions have been missed */

struct finding {
        enum reach_verdict verdict;
        node_id tester;
};

/* NULL if that member has nothing to say now. */
static const struct reach_results *results_of(const struct service_node *n,
                                              const struct node_service *s, node_id id)
{
        const struct reach_results *r = &s->reach.members[id];

        if (r->heard.usec == INSTANT_NEVER.usec ||
            instant_reached(instant_after(r->heard, RESULTS_TTL), n->now))
                return NULL;
        return id == n->config.self || backend_is_linked(n->node, id) ? r : NULL;
}

static bool is_current(const struct service_node *n, const struct node_service *s,
                       const struct reach_results *r)
{
        const struct reach_results *own = &s->reach.members[n->config.self];

        return r->epoch == own->epoch && r->question == own->question;
}

/* A member that has yet to hear of this master or of its question is about to test again. */
static enum reach_result result_at_master(const struct service_node *n,
                                          const struct node_service *s,
                                          const struct reach_results *r, unsigned way)
{
        if (is_current(n, s, r))
                return r->ways[way].result;
        return r->ways[way].counts ? RESULT_ASKED : RESULT_NONE;
}

node_set service_reach_members_with(const struct service_node *n, const struct node_service *s,
                                    unsigned way, enum reach_result result)
{
        node_set members = 0;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                const struct reach_results *r = &s->reach.members[id];

                if (r->ways[way].result == result && is_current(n, s, r) &&
                    results_of(n, s, (node_id)id))
                        members |= node_set_of((node_id)id);
        }
        return members;
}

static node_id first_with(const struct service_node *n, const struct node_service *s, unsigned way,
                          enum reach_result result)
{
        node_set members = service_reach_members_with(n, s, way, result);

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (node_set_has(members, (node_id)id))
                        return (node_id)id;
        return NODE_NOBODY;
}

bool service_reach_any_standby(const struct reach_results *results)
{
        for (unsigned node = 1; node <= MEMBERS_MAX; node++)
                if (results->ways[node].result == RESULT_REACHED)
                        return true;
        return false;
}

/* One success is enough to keep the master. A failure holds only when no success can still come. */
static struct finding judge_way(const struct service_node *n, const struct node_service *s,
                                unsigned way)
{
        node_id finder = first_with(n, s, way, RESULT_REACHED), failed = NODE_NOBODY;
        node_id disputing = NODE_NOBODY, lapsed = first_with(n, s, way, RESULT_LAPSED);
        bool is_awaited = false, may_succeed = false;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                const struct reach_results *r = results_of(n, s, (node_id)id);
                enum reach_result result;

                if (!r || id == s->view.holder)
                        continue;
                result = result_at_master(n, s, r, way);
                may_succeed |= result == RESULT_ASKED;
                if (!r->ways[way].counts)
                        continue;
                is_awaited |= result == RESULT_ASKED || result == RESULT_FAILING;
                if (result == RESULT_FAILED)
                        failed = (node_id)id;
                if ((result == RESULT_FAILED || result == RESULT_LAPSED) &&
                    service_reach_any_standby(r))
                        disputing = (node_id)id;
        }
        if (first_with(n, s, way, RESULT_USED) != NODE_NOBODY)
                return (struct finding){ REACH_PASSED, finder ? finder : s->view.holder };
        if (finder != NODE_NOBODY)
                return disputing != NODE_NOBODY ? (struct finding){ REACH_DISPUTED, disputing }
                                                : (struct finding){ REACH_PASSED, finder };
        if (lapsed != NODE_NOBODY && !is_awaited)
                return (struct finding){ REACH_UNKNOWN, lapsed };
        if (failed != NODE_NOBODY && !is_awaited && !may_succeed)
                return (struct finding){ REACH_FAILED, failed };
        return (struct finding){ .verdict = is_awaited || failed != NODE_NOBODY ? REACH_PENDING
                                                                                : REACH_UNTESTED };
}

static void describe(const struct service_node *n, const struct node_service *s,
                     struct finding found, unsigned way, char ret[static REACH_TEXT_SIZE])
{
        const struct node_doors *doors = &s->config.doors;
        const char *master = service_member_name(n, s->view.holder);
        struct endpoint at = { s->reach.members[found.tester].foreign, doors->port };
        char where[ADDRESS_SIZE];

        if (way >= REACH_WAY_ADDRESS && way != REACH_WAY_FOREIGN)
                at.address = doors->addresses[way - REACH_WAY_ADDRESS];
        if (way == REACH_WAY_MASTER)
                words_print(where, sizeof(where), "port %u", doors->port);
        else
                endpoint_print(&at, where, sizeof(where));
        if (found.tester == s->view.holder)
                words_print(ret, REACH_TEXT_SIZE, "a client has reached %s at %s", master, where);
        else
                words_print(ret, REACH_TEXT_SIZE, "%s %s %s at %s",
                            service_member_name(n, found.tester),
                            found.verdict == REACH_PASSED ? "reaches" : "cannot reach", master,
                            where);
}

/* For a way without a verdict. A member that can test at all has got through somewhere, or failed here. */
static enum reach_gap gap_on(const struct service_node *n, const struct node_service *s,
                             unsigned way)
{
        enum reach_gap gap = REACH_GAP_NONE;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                const struct reach_results *r = results_of(n, s, (node_id)id);

                if (!r || id == s->view.holder || r->ways[way].result == RESULT_NONE)
                        continue;
                if (r->ways[way].counts)
                        return REACH_GAP_PUT_OFF;
                if (r->ways[way].result == RESULT_FAILED || r->ways[REACH_WAY_MASTER].counts)
                        gap = REACH_GAP_NO_CLIENT;
        }
        return gap;
}

/* The master's own address says nothing about the service's. One of those that is reached does. */
static void find_gap(const struct service_node *n, const struct node_service *s,
                     struct reach_verdicts *ret)
{
        const struct node_doors *doors = &s->config.doors;
        struct endpoint closed = { .port = doors->port };
        bool is_any_judged = false;
        char where[ADDRESS_SIZE];

        for (unsigned i = doors->n_addresses; i-- > 0;) {
                bool is_judged = judge_way(n, s, REACH_WAY_ADDRESS + i).verdict != REACH_UNTESTED;
                enum reach_gap gap = is_judged ? REACH_GAP_NONE
                                               : gap_on(n, s, REACH_WAY_ADDRESS + i);

                is_any_judged |= is_judged;
                if (gap == REACH_GAP_PUT_OFF)
                        ret->gap = gap;
                else if (gap == REACH_GAP_NO_CLIENT && i < doors->n_addresses - doors->n_elastic)
                        closed.address = doors->addresses[i];
        }
        if (is_any_judged || ret->gap != REACH_GAP_NONE || closed.address.family == AF_UNSPEC)
                return;
        ret->gap = REACH_GAP_NO_CLIENT;
        ret->finders = 0;
        endpoint_print(&closed, where, sizeof(where));
        words_print(ret->text, sizeof(ret->text), "no member and no client has reached %s at %s",
                    service_member_name(n, s->view.holder), where);
}

/* The worst of the service's addresses decides. The master's own does if they say too little. */
static void judge_master(const struct service_node *n, const struct node_service *s,
                         struct reach_verdicts *ret)
{
        static const unsigned weights[] = {
                [REACH_UNTESTED] = 0, [REACH_PASSED] = 1,  [REACH_DISPUTED] = 2,
                [REACH_UNKNOWN] = 3,  [REACH_PENDING] = 4, [REACH_FAILED] = 5
        };
        struct finding worst = { .verdict = REACH_UNTESTED };
        struct finding own = judge_way(n, s, REACH_WAY_MASTER);
        unsigned worst_way = REACH_WAY_MASTER, n_addresses = s->config.doors.n_addresses;

        for (unsigned i = 0; i <= n_addresses; i++) {
                unsigned way = i < n_addresses ? REACH_WAY_ADDRESS + i : REACH_WAY_FOREIGN;
                struct finding found = judge_way(n, s, way);

                if (weights[found.verdict] > weights[worst.verdict]) {
                        worst = found;
                        worst_way = way;
                }
        }
        if (worst.verdict == REACH_UNTESTED ||
            (worst.verdict == REACH_UNKNOWN && own.verdict == REACH_FAILED)) {
                worst = own;
                worst_way = REACH_WAY_MASTER;
        }
        ret->master = worst.verdict;
        ret->finders = service_reach_members_with(n, s, worst_way, RESULT_REACHED);
        if (worst.tester != NODE_NOBODY)
                describe(n, s, worst, worst_way, ret->text);
        if (worst.verdict == REACH_PASSED || worst.verdict == REACH_UNTESTED)
                find_gap(n, s, ret);
}

/* Whether a failure of that member at the standby counts, or is about to. */
static enum reach_verdict doubt_of(const struct service_node *n, const struct node_service *s,
                                   const struct reach_results *r, node_id standby)
{
        const struct reach_test *test = &r->ways[standby], *master = &r->ways[REACH_WAY_MASTER];
        bool is_open = test->result == RESULT_ASKED || test->result == RESULT_FAILING ||
                       (test->result == RESULT_REACHED && !is_current(n, s, r));

        if (test->result == RESULT_FAILED && test->counts)
                return REACH_FAILED;
        return is_open && master->counts && master->result != RESULT_FAILED ? REACH_PENDING
                                                                            : REACH_UNTESTED;
}

/* Whether a test of the standby is being repeated. */
static bool may_be_reached(const struct service_node *n, const struct node_service *s,
                           node_id standby)
{
        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                const struct reach_results *r = results_of(n, s, (node_id)id);

                if (r && (r->ways[standby].result == RESULT_ASKED ||
                          r->ways[standby].result == RESULT_REACHED))
                        return true;
        }
        return false;
}

/*
 * One failure that counts is enough to keep a planned change away. The master has not really reached
 * itself, so its failure yields to another member's success.
 */
static struct finding judge_standby(const struct service_node *n, const struct node_service *s,
                                    node_id standby)
{
        node_id finder = first_with(n, s, standby, RESULT_REACHED);
        struct finding found = { finder != NODE_NOBODY ? REACH_PASSED : REACH_UNTESTED, finder };

        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                const struct reach_results *r = results_of(n, s, (node_id)id);
                enum reach_verdict doubt = r ? doubt_of(n, s, r, standby) : REACH_UNTESTED;

                if (doubt == REACH_UNTESTED || (id == s->view.holder && finder != NODE_NOBODY))
                        continue;
                if (id == s->view.holder && may_be_reached(n, s, standby))
                        doubt = REACH_PENDING;
                found = (struct finding){ doubt, (node_id)id };
                if (doubt == REACH_FAILED)
                        break;
        }
        return found;
}

void service_reach_judge(const struct service_node *n, struct node_service *s)
{
        const struct reach_results *own = &s->reach.members[n->config.self];
        const struct failover_config *c = &s->config.failover;
        struct reach_verdicts now = { .epoch = own->epoch, .question = own->question };
        struct reach_verdicts *old = &s->view.reach;
        bool is_served = s->view.lease != FAILOVER_LEASE_FREE &&
                         s->view.reports[s->view.holder].state == FAILOVER_MASTER;

        if (is_served)
                judge_master(n, s, &now);
        for (unsigned i = 0; i < c->n_members; i++) {
                struct finding found = judge_standby(n, s, c->members[i]);

                if (c->members[i] == s->view.holder && s->view.lease != FAILOVER_LEASE_FREE)
                        continue;
                now.standbys[c->members[i]] = found.verdict;
                now.testers[c->members[i]] = found.tester;
        }
        if (now.epoch != old->epoch || now.question != old->question || now.master != old->master ||
            now.gap != old->gap || memcmp(now.standbys, old->standbys, sizeof(now.standbys)) != 0)
                s->looked_at = false;
        if ((now.standbys[n->config.self] == REACH_FAILED) !=
            (old->standbys[n->config.self] == REACH_FAILED))
                s->report_at = n->now;
        *old = now;
}
