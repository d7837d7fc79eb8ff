/* The access policy as the store has it, and whether the log has a newer one. */
#include <string.h>

#include "daemon/api/auth/gate.h"

const json_t *gate_policy(struct gate *g)
{
        const struct store_node *node;
        struct store_view key = { 0 };

        if (store_get(api_store(g->api), GATE_POLICY_KEY, &node) == STORE_OK)
                key = store_node_view(node);
        if (!g->policy || key.modified != g->policy_index) {
                json_decref(g->policy);
                g->policy = policy_parse(key.value);
                g->policy_index = key.modified;
        }
        return g->policy;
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
