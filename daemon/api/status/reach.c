/* What the other members' tests say about a node's database, as part of the status. */
#include "daemon/api/internal.h"

static json_t *names_of(const struct api *a, node_set members)
{
        json_t *list = json_array();

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (node_set_has(members, (node_id)id))
                        (void)json_array_append_new(
                                list, api_json_string(api_member_name(a, (node_id)id)));
        return list;
}

void api_put_reach(const struct api *a, const struct node_service_view *v, node_id id, json_t *node)
{
        static const char *const names[] = { [REACH_PENDING] = "pending",
                                             [REACH_PASSED] = "passed",
                                             [REACH_DISPUTED] = "disputed",
                                             [REACH_UNKNOWN] = "unknown",
                                             [REACH_FAILED] = "failed" };
        bool is_master = id == v->holder && v->lease != FAILOVER_LEASE_FREE;
        enum reach_verdict verdict = is_master ? v->reach.master : v->reach.standbys[id];
        const char *tester = api_member_name(a, v->reach.testers[id]);
        bool is_unproved = is_master && v->reach.gap == REACH_GAP_NO_CLIENT;
        json_t *text;

        if (verdict == REACH_UNTESTED && !is_unproved)
                return;
        if (is_master || verdict == REACH_PENDING || !tester)
                text = json_string(is_master ? v->reach.text : "");
        else
                text = json_sprintf(verdict == REACH_PASSED ? "%s reaches the database on %s"
                                                            : "%s cannot reach the database on %s",
                                    tester, api_member_name(a, id));
        (void)json_object_set_new(node, "reach",
                                  json_pack("{s:s, s:o, s:o*}", "state",
                                            is_unproved ? "unproved" : names[verdict], "text", text,
                                            "reached_by",
                                            is_master ? names_of(a, v->reach.finders) : NULL));
}

bool api_is_on_trial(const struct api *a, const struct node_service_view *v, usec_t ttl,
                     struct instant now)
{
        const struct failover_report *holder = &v->reports[v->holder];
        bool is_taking_over = v->state == FAILOVER_CANDIDATE || v->state == FAILOVER_CAMPAIGNING ||
                              v->state == FAILOVER_PROMOTING;

        for (unsigned id = 1; is_taking_over && id <= MEMBERS_MAX; id++)
                if (v->reports[id].reach.returns_to == a->conf->self)
                        return true;
        return holder->reach.is_on_trial && instant_until(now, holder->heard) < ttl;
}
