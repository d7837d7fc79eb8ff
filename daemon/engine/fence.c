/* The engine's part in fencing: the policy for the core, and the executor's tests of the devices. */
#include <string.h>

#include "daemon/engine/internal.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/link.h"

/* A message may still be on its way when its sender loses the power. */
#define STRAGGLERS USEC_PER_SEC

void engine_fence_configure(const struct conf *conf, const struct conf_service *s,
                            struct node_service_config *ret)
{
        static const enum fencing_when whens[] = { [CONF_FENCING_UNVERIFIED] = FENCING_UNVERIFIED,
                                                   [CONF_FENCING_ALWAYS] = FENCING_ALWAYS,
                                                   [CONF_FENCING_OFF] = FENCING_OFF };
        struct fencing_policy *p = &ret->failover.fencing;

        p->when = whens[s->fencing];
        p->waits = s->on_fence_failure == CONF_FENCE_WAIT;
        for (size_t i = 0; p->when != FENCING_OFF && i < conf->n_fences; i++) {
                words_print(ret->fenceable[ret->n_fenceable++], NAME_SIZE, "%s",
                            conf->fences[i]->name);
                if (conf->fences[i]->timeout > p->timeout)
                        p->timeout = conf->fences[i]->timeout;
        }
}

static struct instant instant_at(const json_t *test, const char *key)
{
        struct instant at = INSTANT_NEVER;

        (void)message_get_u64(test, key, &at.usec); /* or it is long ago */
        return at;
}

/* A device that has called a running machine off is not believed when that machine falls silent. */
static bool is_wrong(const struct engine *e, node_id id, const json_t *test)
{
        return node_faults_of(e->node, e->conf->self)->devices[id].state == NODE_DEVICE_WRONG ||
               node_ran_through(e->node, id, instant_at(test, "began"),
                                instant_after(instant_at(test, "at"), STRAGGLERS));
}

static enum node_device_state state_of(const struct engine *e, node_id id, const json_t *test)
{
        const char *state = message_get_string(test, "state");

        if (!state)
                return NODE_DEVICE_NONE;
        if (instant_reached(instant_at(test, "until"), clock_now()))
                return NODE_DEVICE_MISSING;
        if (strcmp(state, "off") == 0)
                return is_wrong(e, id, test) ? NODE_DEVICE_WRONG : NODE_DEVICE_OFF;
        if (strcmp(state, "on") == 0)
                return NODE_DEVICE_ON;
        return strcmp(state, "failed") == 0 ? NODE_DEVICE_FAILED : NODE_DEVICE_PENDING;
}

void engine_fence_tests(const struct engine *e, struct node_faults *ret)
{
        for (size_t i = 0; i < e->conf->cluster.n_members; i++) {
                const struct conf_member *m = e->conf->cluster.members[i];
                const json_t *test = json_object_get(e->vitals.fences, m->name);
                const char *text = message_get_string(test, "text");
                struct node_device *d = &ret->devices[m->id];

                if (!test || m->id == e->conf->self)
                        continue;
                d->state = state_of(e, m->id, test);
                d->age = instant_until(clock_now(), instant_at(test, "at"));
                words_print(d->text, sizeof(d->text), "%s", text ? text : "");
        }
}
