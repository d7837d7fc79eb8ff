/*
 * What members remember of one another's logs, to know an older copy that was put back: the last milestone
 * that each has told, here in memory; and in the member list, which outlives a restart of all, one for
 * each start and for each GiB of log.
 */
#include "election/node-internal.h"

enum {
        NEWS_EVERY = 64, /* milestones, without a start: a GiB of log, on an idle system a week */
};

void node_disk_start(struct node *n)
{
        n->disks[n->config.self] = (struct node_disk){ .incarnation = n->config.disk_incarnation,
                                                       .met = n->config.milestone,
                                                       .last = n->config.milestone };
}

void node_disk_greeted(struct node *n, const struct node_event *event)
{
        struct node_disk *disk;

        if (event->from < 1 || event->from > MEMBERS_MAX || event->from == n->config.self)
                return;
        disk = &n->disks[event->from];
        node_twin_admitted(n, event->from, event->boot);
        /* Each start passes a milestone. */
        if (disk->incarnation != event->incarnation || disk->last.number != event->milestone.number)
                node_presence_restarted(n, event->from);
        *disk = (struct node_disk){ .incarnation = event->incarnation,
                                    .met = event->milestone,
                                    .last = event->milestone };
}

void node_disk_passed(struct node *n, const struct milestone *m)
{
        const struct members *list = node_contacts(n);
        struct node_disk *own = &n->disks[n->config.self];

        if (m->number <= own->last.number)
                return;
        own->last = *m;
        n->memo.has_news = true; /* its tally counts only together with the last milestone */
        for (unsigned i = 0; i < list->n; i++) {
                struct buffer *b;

                if (list->list[i].id == n->config.self)
                        continue;
                b = node_send(n, list->list[i].id, NODE_MESSAGE_MILESTONE);
                buffer_put_u64(b, m->number);
                buffer_put_u64(b, m->salt);
                node_send_end(n);
        }
}

void node_disk_told(struct node *n, node_id from, struct reader *r)
{
        struct milestone m = { .number = reader_get_u64(r) };

        m.salt = reader_get_u64(r);
        if (!r->failed && m.number > n->disks[from].last.number)
                n->disks[from].last = m;
}

static bool is_of(const struct node_disk *disk, uint64_t incarnation)
{
        return disk->incarnation != 0 && disk->incarnation == incarnation;
}

const struct milestone *node_disk_news(const struct node *n, const struct member *m)
{
        const struct node_disk *disk = &n->disks[m->id];

        /* Rule T4: with etcd a copy of this machine can write too, and would make the first look outdated. */
        if (m->id == n->config.self && n->config.has_etcd)
                return NULL;
        if (!is_of(disk, m->incarnation) || (disk->met.number <= m->milestone.number &&
                                             disk->last.number < m->milestone.number + NEWS_EVERY))
                return NULL;
        return &disk->last;
}

bool node_recognises(const struct node *n, node_id id, uint64_t incarnation,
                     const struct milestones *milestones)
{
        const struct member *m = members_by_id(&n->members, id);

        if (m && m->incarnation == incarnation && !milestones_hold(milestones, &m->milestone))
                return false;
        return id < 1 || id > MEMBERS_MAX || !is_of(&n->disks[id], incarnation) ||
               milestones_hold(milestones, &n->disks[id].last);
}
