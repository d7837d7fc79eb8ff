/* The engine's place in its pool: what gossip says becomes hints for the core, and what the core does is told. */
#include <errno.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/engine/internal.h"
#include "daemon/gossip/gossip.h"
#include "daemon/gossip/rpc.h"

#define VOUCH_PAUSE (10 * USEC_PER_MSEC) /* a busy member is heard far more often */

/* A member of the pool that is one of the cluster's, too. */
static node_id node_of(const struct engine *e, const char *name)
{
        node_id id = conf_member_id(e->conf, name);

        return id == e->conf->self ? NODE_NOBODY : id;
}

static void hint(struct engine *e, const struct gossip_effect *effect)
{
        node_id id = node_of(e, effect->name);

        if (id != NODE_NOBODY)
                engine_feed(e, &(struct node_event){ .type = NODE_HINT,
                                                     .from = id,
                                                     .evidence = effect->evidence });
}

static void say_change(const struct gossip_effect *e)
{
        static const char *const words[GOSSIP_CHANGES] = {
                [GOSSIP_MEMBER_JOINED] = "has joined",     [GOSSIP_MEMBER_LEFT] = "has left",
                [GOSSIP_MEMBER_FAILED] = "has failed",   [GOSSIP_MEMBER_UPDATED] = "has changed its tags",
                [GOSSIP_MEMBER_REAPED] = "was removed from the list",
        };

        log_info("gossip: %s %s", e->name, words[e->change]);
}

static void on_gossip(void *userdata, const struct gossip_effect *effect)
{
        struct engine *e = userdata;

        if (effect->type == GOSSIP_EVIDENCE)
                hint(e, effect);
        else if (effect->type == GOSSIP_CHANGED)
                say_change(effect);
        else if (effect->type == GOSSIP_EXPELLED)
                e->has_lost_gossip = true;
        engine_handlers_heard(e, effect);
}

static void start_rpc(struct engine *e)
{
        const struct conf_gossip *c = &e->conf->gossip;
        struct endpoint at;
        int r;

        if (!c->rpc_listen[0])
                return;
        r = endpoint_parse(c->rpc_listen, GOSSIP_RPC_PORT, &at);
        if (r < 0)
                (void)log_warning(r, "the serf RPC interface is off: cannot listen at %s",
                                  c->rpc_listen);
        else
                e->gossip_rpc = gossip_rpc_new(e->base, &at, c->rpc_key, e->gossip, e->calls->judge_rpc, e->api);
}

void engine_gossip_start(struct engine *e, bool is_new)
{
        int r;

        if (!e->conf->gossip.enabled)
                return;
        r = gossiper_new(e->base, e->conf, is_new, on_gossip, e, &e->gossip);
        if (r < 0) {
                (void)log_warning(r, "gossip is off: failures are still detected, but later");
                e->has_lost_gossip = true;
                return;
        }
        engine_handlers_joined(e);
        start_rpc(e);
}

void engine_gossip_done(struct engine *e)
{
        gossip_rpc_free(e->gossip_rpc);
        gossiper_free(e->gossip);
}

void engine_gossip_configure(struct engine *e, const struct conf_gossip *before)
{
        if (e->gossip)
                gossiper_configured(e->gossip, before);
}

void engine_gossip_doubt(struct engine *e, node_id id)
{
        const struct conf_member *m = conf_member_by_id(e->conf, id);

        if (m && e->gossip)
                gossiper_tell(e->gossip,
                              &(struct gossip_event){ .type = GOSSIP_DOUBT, .name = m->name });
}

void engine_gossip_vouch(struct engine *e, node_id id)
{
        const struct conf_member *m;

        if (!e->gossip || id > MEMBERS_MAX ||
            !instant_reached(instant_after(e->vouched_at[id], VOUCH_PAUSE), e->now))
                return;
        e->vouched_at[id] = e->now;
        engine_gossip_gap_heard(e, id);
        m = conf_member_by_id(e->conf, id);
        if (m)
                gossiper_tell(e->gossip,
                              &(struct gossip_event){ .type = GOSSIP_VOUCHED,
                                                      .name = m->name,
                                                      .within = node_rest_interval(e->node) });
}

bool engine_has_lost_gossip(const struct engine *e)
{
        return e->has_lost_gossip;
}

struct gossiper *engine_gossiper(const struct engine *e)
{
        return e->gossip;
}
