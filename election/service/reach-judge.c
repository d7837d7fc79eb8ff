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

static node_set finders_of(const struct service_node *n, const struct node_service *s, unsigned way)
{
        node_set finders = 0;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                const struct reach_results *r = results_of(n, s, (node_id)id);

                if (r && is_current(n, s, r) && r->ways[way].result == RESULT_REACHED)
                        finders |= node_set_of((node_id)id);
        }
        return finders;
}

node_id service_reach_finder(const struct service_node *n, const struct node_service *s,
                             unsigned way)
{
        node_set finders = finders_of(n, s, way);

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (node_set_has(finders, (node_id)id))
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
        node_id finder = service_reach_finder(n, s, way), failed = NODE_NOBODY;
        node_id disputing = NODE_NOBODY;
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
                if (result == RESULT_FAILED && service_reach_any_standby(r))
                        disputing = (node_id)id;
        }
        if (finder != NODE_NOBODY)
                return disputing != NODE_NOBODY ? (struct finding){ REACH_DISPUTED, disputing }
                                                : (struct finding){ REACH_PASSED, finder };
        if (failed != NODE_NOBODY && !is_awaited && !may_succeed)
                return (struct finding){ REACH_FAILED, failed };
        return (struct finding){ .verdict = is_awaited || failed != NODE_NOBODY ? REACH_PENDING
                                                                                : REACH_UNTESTED };
}

static void describe(const struct service_node *n, const struct node_service *s,
                     struct finding found, unsigned way, char ret[static REACH_TEXT_SIZE])
{
        const struct node_doors *doors = &s->config.doors;
        char where[ADDRESS_SIZE];

        if (way == REACH_WAY_MASTER)
                words_print(where, sizeof(where), "port %u", doors->port);
        else
                endpoint_print(&(struct endpoint){ doors->addresses[way - REACH_WAY_ADDRESS],
                                                   doors->port },
                               where, sizeof(where));
        words_print(ret, REACH_TEXT_SIZE, "%s %s %s at %s", service_member_name(n, found.tester),
                    found.verdict == REACH_PASSED ? "reaches" : "cannot reach",
                    service_member_name(n, s->view.holder), where);
}

/* The worst of the service's addresses decides. The master's own does if none of them is tested. */
static void judge_master(const struct service_node *n, const struct node_service *s,
                         struct reach_verdicts *ret)
{
        static const unsigned weights[] = { [REACH_UNTESTED] = 0,
                                            [REACH_PASSED] = 1,
                                            [REACH_DISPUTED] = 2,
                                            [REACH_PENDING] = 3,
                                            [REACH_FAILED] = 4 };
        struct finding worst = { .verdict = REACH_UNTESTED };
        unsigned worst_way = REACH_WAY_MASTER;

        for (unsigned i = 0; i < s->config.doors.n_addresses; i++) {
                struct finding found = judge_way(n, s, REACH_WAY_ADDRESS + i);

                if (weights[found.verdict] > weights[worst.verdict]) {
                        worst = found;
                        worst_way = REACH_WAY_ADDRESS + i;
                }
        }
        if (worst.verdict == REACH_UNTESTED)
                worst = judge_way(n, s, REACH_WAY_MASTER);
        ret->master = worst.verdict;
        ret->finders = finders_of(n, s, worst_way);
        if (worst.tester != NODE_NOBODY)
                describe(n, s, worst, worst_way, ret->text);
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
        node_id finder = service_reach_finder(n, s, standby);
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
            memcmp(now.standbys, old->standbys, sizeof(now.standbys)) != 0)
                s->looked_at = false;
        if ((now.standbys[n->config.self] == REACH_FAILED) !=
            (old->standbys[n->config.self] == REACH_FAILED))
                s->report_at = n->now;
        *old = now;
}
