/* Fencing in the status: each member's device as the others have tested it, and each policy. */
#include <string.h>

#include "daemon/api/internal.h"

/* clang-format off */
static const struct {
        const char *name;
        const char *verdict;
} states[NODE_DEVICE_STATES] = {
        [NODE_DEVICE_NONE]    = { NULL,      "unproved" },
        [NODE_DEVICE_ON]      = { "on",      "passed" },
        [NODE_DEVICE_OFF]     = { "off",     "passed" },
        [NODE_DEVICE_PENDING] = { "pending", "pending" },
        [NODE_DEVICE_MISSING] = { "missing", "missing" },
        [NODE_DEVICE_FAILED]  = { "failed",  "failed" },
        [NODE_DEVICE_WRONG]   = { "wrong",   "failed" },
};
/* clang-format on */

static const char *agent_for(const struct conf *conf, const char *member)
{
        for (size_t i = 0; i < conf->n_fences; i++)
                if (strcmp(conf->fences[i]->name, member) == 0)
                        return conf->fences[i]->agent;
        return NULL;
}

void api_put_fence_device(const struct api *a, const struct conf_member *m, json_t *member)
{
        const char *agent = agent_for(a->conf, m->name);
        enum node_device_state worst = NODE_DEVICE_NONE;
        json_t *tests = json_array();

        for (size_t i = 0; i < a->conf->cluster.n_members; i++) {
                const struct conf_member *by = a->conf->cluster.members[i];
                const struct node_device *d =
                        &node_faults_of(engine_node(a->engine), by->id)->devices[m->id];
                enum node_device_state state = d->state;

                if (engine_fence_has_misled(a->engine, m, by))
                        state = NODE_DEVICE_WRONG;
                else if (state == NODE_DEVICE_NONE || !engine_is_up(a->engine, by->id))
                        continue;
                /* It has been started since, or the device is about to be found wrong. */
                if (state == NODE_DEVICE_OFF && engine_is_up(a->engine, m->id))
                        state = NODE_DEVICE_PENDING;
                worst = state > worst ? state : worst;
                (void)json_array_append_new(tests, json_pack("{s:s, s:s, s:o, s:o}", "by", by->name,
                                                             "result", states[state].name, "age_ms",
                                                             api_json_msec(d->age), "text",
                                                             api_json_string(d->text)));
        }
        if (agent || worst != NODE_DEVICE_NONE)
                (void)json_object_set_new(member, "fence",
                                          json_pack("{s:o, s:s, s:O}", "agent",
                                                    api_json_string(agent), "state",
                                                    states[worst].verdict, "tests", tests));
        json_decref(tests);
}

void api_put_fencing(const struct api *a, const struct conf_service *conf,
                     const struct node_service_view *v, json_t *service)
{
        static const char *const policies[] = { [CONF_FENCING_UNVERIFIED] = "unverified",
                                                [CONF_FENCING_ALWAYS] = "always",
                                                [CONF_FENCING_OFF] = "off" };
        bool is_announced = v->epoch != 0 && v->fencing.successor_epoch == v->epoch &&
                            v->lease != FAILOVER_LEASE_FREE;
        const char *victim = is_announced ? api_member_name(a, v->fencing.node) : NULL;

        if (a->conf->n_fences == 0 && !is_announced)
                return;
        (void)json_object_set_new(
                service, "fencing",
                json_pack("{s:s, s:s, s:o, s:o}", "policy", policies[conf->fencing], "on_failure",
                          conf->on_fence_failure == CONF_FENCE_WAIT ? "wait" : "promote",
                          "powering_off", api_json_string(victim), "failures",
                          api_json_u64(is_announced ? v->fencing.n_failures : 0)));
}
