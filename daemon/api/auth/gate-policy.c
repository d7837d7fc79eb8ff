/* The access policy as the store has it, what it says of a request, and whether the log has a newer one. */
#include <string.h>

#include "daemon/api/auth/gate.h"
#include "system/clock.h"

const json_t *gate_policy(struct gate *g)
{
        const struct store_node *node;
        struct store_view key = { 0 };
        const bool is_closed = g->api->conf->tls.stage >= CONF_AUTHENTICATING;

        if (store_get(api_store(g->api), GATE_POLICY_KEY, &node) == STORE_OK)
                key = store_node_view(node);
        if (!g->policy || key.modified != g->policy_index || is_closed != g->is_closed) {
                json_decref(g->policy);
                json_decref(TAKE_PTR(g->closed_policy));
                g->policy = policy_parse(key.value);
                g->policy_index = key.modified;
                g->is_closed = is_closed;
                if (is_closed)
                        policy_close(g->policy);
        }
        return g->policy;
}

const json_t *gate_closed_policy(struct gate *g)
{
        const json_t *policy = gate_policy(g);

        if (!g->closed_policy) {
                g->closed_policy = json_deep_copy(policy);
                policy_close(g->closed_policy);
        }
        return g->closed_policy;
}

bool gate_is_open(const struct gate_request *v)
{
        return v->demand.kind == DEMAND_OPEN ||
               (v->demand.kind == DEMAND_MEMBERS &&
                policy_allows_members(gate_policy(v->gate), &(struct caller){ 0 }));
}

const char *gate_objection(const struct gate_request *v, const json_t *policy,
                           const struct caller *who)
{
        static const char *const needs[] = {
                [RIGHT_HEALTH] = "health checks need credentials here",
                [RIGHT_READ] = "this needs the role read",
                [RIGHT_OPERATE] = "this needs the role operate",
                [RIGHT_ADMIN] = "this needs the role admin",
        };
        const char *doubt = policy_doubt(policy, who, clock_wall());

        if (doubt)
                return doubt;
        if (v->request->is_from_page && !v->request->is_from_own_page &&
            v->demand.right > RIGHT_READ)
                return "web pages of other sites may not send commands";
        if (policy_right(policy, who) < v->demand.right)
                return needs[v->demand.right];
        if (v->demand.kind == DEMAND_MEMBERS && !policy_allows_members(policy, who))
                return "this needs credentials";
        if (v->key.path && !policy_allows_key(policy, who, &v->key))
                return v->key.is_write ? "no role allows writing this key"
                                       : "no role allows reading this key";
        return NULL;
}

static bool changes_policy(const struct raft_entry *e)
{
        struct store_command c;
        bool does;

        if (!e || store_command_peek(e->bytes, e->n) != STORE_KEY ||
            store_command_is_clients(e->bytes, e->n) ||
            store_command_decode(e->bytes, e->n, &c) < 0)
                return false;
        does = strcmp(c.key.path, GATE_POLICY_KEY) == 0;
        store_command_done(&c);
        return does;
}

uint64_t gate_find_policy_entry(const struct node *n)
{
        for (uint64_t i = raft_index_last(node_raft(n)); i > raft_index_snapshot(node_raft(n));
             i--) {
                if (changes_policy(node_entry_at(n, i)))
                        return i;
        }
        return 0;
}

bool gate_is_behind(const struct gate *g)
{
        return !node_is_current(engine_node(g->api->engine)) &&
               store_applied(api_store(g->api)) < g->policy_entry;
}

json_t *api_access(struct api *a)
{
        return json_pack("{s:b, s:o, s:o}", "enabled", policy_is_enabled(gate_policy(a->gate)),
                         "orders", api_json_u64(a->gate->audit.n_orders), "refused",
                         api_json_u64(a->gate->audit.n_refused));
}
