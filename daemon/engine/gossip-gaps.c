/*
 * Members that gossip misses although their messages arrive on raft_port. A firewall that closes
 * gossip_port has that effect. No decision uses this; it keeps the status from blaming the member.
 */
#include "daemon/engine/internal.h"
#include "daemon/gossip/gossip.h"

/* After an outage, gossip can take 10 s to look for a member again. */
#define GAP_PROVED (12 * USEC_PER_SEC)
/* Behind a port that is closed in one direction, a member comes back for some seconds at a time. */
#define GAP_OVER (10 * USEC_PER_SEC)
/* Members announce themselves every second, so after a longer silence gossip was right. */
#define SILENCE (3 * USEC_PER_SEC)
/* A message that was under way when gossip gave its verdict proves nothing. */
#define UNDER_WAY (100 * USEC_PER_MSEC)

static bool find(const struct engine *e, node_id id, struct gossip_member *ret)
{
        const struct conf_member *m = conf_member_by_id(e->conf, id);

        return m && e->gossip && gossip_member_by_name(gossiper_core(e->gossip), m->name, ret);
}

/* One member that has never joined may have gossip turned off. That all of several have is unlikely. */
static bool is_alone(const struct engine *e)
{
        return e->gossip && !e->has_lost_gossip && e->conf->cluster.n_members > 2 &&
               gossip_n_members(gossiper_core(e->gossip)) == 1;
}

void engine_gossip_gap_heard(struct engine *e, node_id id)
{
        struct gossip_gap *gap = &e->gossip_gaps[id];
        usec_t passed = instant_until(e->now, gap->heard_at);
        struct gossip_member m;
        bool is_missed = find(e, id, &m) ? m.status == GOSSIP_FAILED : is_alone(e);

        gap->heard_at = e->now;
        if (is_missed && passed <= SILENCE) {
                gap->length += passed;
                gap->missed_at = e->now;
        } else if (passed > SILENCE ||
                   instant_reached(instant_after(gap->missed_at, GAP_OVER), e->now)) {
                gap->length = 0;
        }
}

static bool has_gap(const struct engine *e, node_id id)
{
        return e->gossip_gaps[id].length >= GAP_PROVED;
}

bool engine_gossip_says_failed(const struct engine *e, node_id id)
{
        struct gossip_member m;

        return find(e, id, &m) && m.status == GOSSIP_FAILED && !has_gap(e, id) &&
               !instant_reached(instant_after(m.since, UNDER_WAY), e->gossip_gaps[id].heard_at);
}

const char *engine_gossip_gap(const struct engine *e, node_id id)
{
        struct gossip_member m;

        if (!has_gap(e, id))
                return NULL;
        return find(e, id, &m) ? "failed" : "unknown";
}
