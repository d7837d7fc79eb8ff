/* POST /v1/secede: the other members are lost for good, and this one goes on as a cluster of its own. */
#include "daemon/api/handlers.h"

/* Then it has no leader only for the moment of an election. */
static bool reaches_quorum(const struct api *a)
{
        const struct raft_members *m = raft_members(node_raft(engine_node(a->engine)));
        char reason[FAILOVER_REASON_SIZE];
        unsigned n = 0;

        for (unsigned i = 0; i < m->n_voters; i++)
                n += m->voters[i] == a->conf->self ||
                     engine_is_connected(a->engine, m->voters[i], reason, sizeof(reason));
        return n > 1 && n > m->n_voters / 2;
}

static void on_answer(struct call *c, const struct node_effect *answer)
{
        if (answer->outcome == NODE_OK)
                api_reply_json(c->request, 202,
                               json_pack("{s:b, s:O}", "ok", 1, "hazards", c->data));
        else
                api_reply_outcome(c->request, answer);
        call_end(c);
}

void api_secede(struct api *a, struct http_request *r, const struct form *form)
{
        const struct node_order order = { .type = NODE_ORDER_SECEDE,
                                          .is_dry_run = r->method != HTTP_POST };
        struct call *c;

        (void)form;
        if (!conf_uses_etcd(a->conf) && node_deposed_by(engine_node(a->engine)) == NODE_NOBODY &&
            reaches_quorum(a)) {
                api_reply_outcome(
                        r,
                        &(struct node_effect){
                                .outcome = NODE_REFUSED,
                                .text = "this member is connected to a quorum; use failoverctl failover" });
                return;
        }
        c = call_new(a, r, on_answer,
                     api_find_hazards(a, &(struct hazard_order){ .verb = "secede" }),
                     call_free_json);
        if (c && !call_started(c, engine_order(a->engine, &order, call_answered, c)))
                on_answer(c, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}
