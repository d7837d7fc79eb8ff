/*
 * What each member tells all others about itself once a second: that it confirms direct renewals,
 * and whether its disk hangs. Earlier versions send no such message, and ignore it.
 */
#include "election/node-internal.h"

#define PRESENCE_INTERVAL USEC_PER_SEC
#define DISK_HANGS_AFTER (5 * USEC_PER_SEC)

/* The bits are a format. */
enum { PRESENCE_DISK_HANGS = 1 << 0 };

void node_presence_write_begun(struct node *n, uint64_t generation)
{
        struct node_writes *w = &n->writes;

        if (w->generation_durable == w->generation)
                w->waiting_since = n->now;
        w->generation = generation;
        w->begun_at = n->now;
}

void node_presence_write_ended(struct node *n, uint64_t generation)
{
        n->writes.generation_durable = generation;
        n->writes.waiting_since = n->now;
}

bool node_disk_hangs(const struct node *n, node_id id)
{
        const struct node_writes *w = &n->writes;

        if (id == n->config.self)
                return w->generation_durable != w->generation &&
                       instant_reached(instant_after(w->waiting_since, DISK_HANGS_AFTER), n->now);
        return id <= MEMBERS_MAX && n->presences[id].disk_hangs;
}

static bool confirms_renewals(const struct node *n, node_id id)
{
        return id == n->config.self || n->presences[id].is_told;
}

bool node_renews_directly(const struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);

        for (unsigned i = 0; i < m->n_voters; i++)
                if (!confirms_renewals(n, m->voters[i]))
                        return false;
        return m->n_voters > 0;
}

bool node_presence_of_all(const struct node *n)
{
        for (unsigned i = 0; i < n->members.n; i++)
                if (!confirms_renewals(n, n->members.list[i].id))
                        return false;
        return true;
}

void node_presence_restarted(struct node *n, node_id id)
{
        n->presences[id] = (struct node_presence){ .started = n->now };
}

void node_presence_tell(struct node *n, node_id to)
{
        buffer_put_u8(node_send_extension(n, to, NODE_EXTENSION_PRESENCE),
                      node_disk_hangs(n, n->config.self) ? PRESENCE_DISK_HANGS : 0);
        node_send_end(n);
}

void node_presence_told(struct node *n, node_id from, struct reader *r)
{
        uint8_t flags = reader_get_u8(r);

        if (r->failed)
                return;
        n->presences[from].is_told = true;
        n->presences[from].disk_hangs = flags & PRESENCE_DISK_HANGS;
}

void node_presence_look(struct node *n)
{
        if (!instant_reached(n->presence_at, n->now))
                return;
        n->presence_at = instant_after(n->now, PRESENCE_INTERVAL);
        for (unsigned i = 0; i < n->members.n; i++)
                if (n->members.list[i].id != n->config.self)
                        node_presence_tell(n, n->members.list[i].id);
        /* A leader's writes would pile up in memory. A follower is sent only a few. */
        if (node_disk_hangs(n, n->config.self))
                node_space_hand_over(n);
}
