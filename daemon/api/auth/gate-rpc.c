/* The same rules for the port of serf's client, whose only credential is the rpc_key. */
#include <stdio.h>

#include "daemon/api/auth/gate.h"

static bool is_remote(const struct gate *g, const struct gossip_rpc_attempt *attempt,
                      const struct caller *who)
{
        return who->kind != CALLER_LOCAL && !address_is_loopback(&attempt->from) &&
               !address_equal(&attempt->from, &g->api->conf->node.address) &&
               !attempt->is_on_loopback;
}

/* Without a key, other hosts get in only while the cluster is open to them anyway. */
static bool is_allowed(struct gate *g, const struct gossip_rpc_attempt *attempt,
                       const struct caller *who)
{
        const json_t *policy = gate_policy(g);

        if (attempt->needs_key)
                return attempt->has_key;
        if (gate_is_behind(g))
                return who->is_trusted;
        if (is_remote(g, attempt, who))
                return !policy_is_enabled(policy) && !policy_is_closed(policy) &&
                       (conf_trusts_network(g->api->conf) || !conf_is_on_loopback(g->api->conf));
        return policy_right(policy, who) >= (attempt->is_order ? RIGHT_ADMIN : RIGHT_READ);
}

enum gossip_rpc_verdict gate_judge_rpc(void *userdata, const struct gossip_rpc_attempt *attempt)
{
        struct gate *g = ((struct api *)userdata)->gate;
        struct audit_entry e = { .from = attempt->from, .is_gossip = true };

        if (gate_local_caller(g, attempt->fd, &e.who) == LOGIN_WAIT)
                return GOSSIP_RPC_LATER;
        (void)snprintf(e.what, sizeof(e.what), "serf %s", attempt->command);
        if (!is_allowed(g, attempt, &e.who)) {
                audit_refusal(&g->audit, &e,
                              attempt->needs_key ? "this needs the rpc_key"
                                                 : "this needs root or the group " LOGINS_GROUP);
                return GOSSIP_RPC_REFUSED;
        }
        if (attempt->is_order)
                audit_order(&g->audit, &e, "accepted");
        return GOSSIP_RPC_ALLOWED;
}
