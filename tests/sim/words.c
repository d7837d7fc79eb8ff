/* Sentences for events and effects. */
#include "tests/sim/words.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

__attribute__((format(printf, 3, 4))) static void append(char *text, size_t size,
                                                         const char *format, ...)
{
        size_t n = strlen(text);
        va_list ap;

        va_start(ap, format);
        (void)vsnprintf(text + n, size - n, format, ap); /* may be cut */
        va_end(ap);
}

static void append_member(char *text, size_t size, const struct describe_names *names, node_id id)
{
        if (id == NODE_NOBODY)
                append(text, size, "nobody");
        else if (id <= MEMBERS_MAX && names->members[id])
                append(text, size, "%s", names->members[id]);
        else
                append(text, size, "node %u", id);
}

static const char *service_name(const struct describe_names *names, size_t service)
{
        return service < names->n_services ? names->services[service] : "?";
}

static const char *evidence_phrase(enum gossip_evidence e)
{
        static const char *const phrases[GOSSIP_EVIDENCES] = {
                [GOSSIP_IS_WELL] = "is alive",
                [GOSSIP_IS_LATE] = "is late",
                [GOSSIP_IS_SUSPECTED] = "is suspected",
                [GOSSIP_IS_CONFIRMED] = "does not answer any member",
                [GOSSIP_IS_REFUSED] = "is no longer running",
                [GOSSIP_IS_DEAD] = "is considered dead",
                [GOSSIP_SAID_GOODBYE] = "is leaving",
        };

        return phrases[e];
}

static const char *event_name(enum node_event_type type)
{
        static const char *const names[] = {
                [NODE_TIMEOUT] = "timeout",
                [NODE_RECEIVED] = "message",
                [NODE_PERSISTED] = "persisted",
                [NODE_WRITE] = "client write",
                [NODE_READ] = "client read",
                [NODE_HINT] = "hint",
                [NODE_FORGET] = "client gone",
                [NODE_ORDER] = "operator's order",
                [NODE_SPACE] = "disk space",
                [NODE_CHANGE] = "change of the member list",
                [NODE_SEEN] = "disk seen",
                [NODE_GREETED] = "greeting",
                [NODE_CALLED] = "call",
                [NODE_HUNG_UP] = "hung up",
                [NODE_JUDGED] = "verdict",
                [NODE_DISMISSED] = "refused as no member",
                [NODE_RESIGN] = "this process exits",
                [NODE_SNAPSHOT_ORDERED] = "snapshot ordered",
                [NODE_SNAPSHOT_TAKEN] = "snapshot taken",
                [NODE_SNAPSHOT_PART_READ] = "part of a snapshot read",
                [NODE_SNAPSHOT_PART_WRITTEN] = "part of a snapshot written",
                [NODE_CONFIGURED] = "options changed",
                [NODE_HANDS_STATUS] = "status of the database",
                [NODE_HANDS_ACK] = "the executor has acknowledged the hold",
                [NODE_CHECKED] = "results of the checks",
                [NODE_HANDS_DONE] = "step ended",
                [NODE_HANDS_CLOSED] = "the executor has released the service",
                [NODE_HANDS_ADDRESSES] = "addresses changed",
                [NODE_HANDS_GATE] = "state of the gate",
                [NODE_KNOCKED] = "answer to a knock",
                [NODE_CLIENTS_ARRIVED] = "new clients",
                [NODE_ETCD_ANSWERED] = "answer of etcd",
                [NODE_MEMO_STORED] = "memo stored",
        };

        return names[type];
}

void describe_event(const struct node_event *event, const struct describe_names *names, char *ret,
                    size_t size)
{
        ret[0] = '\0';
        append(ret, size, "%s", event_name(event->type));
        switch (event->type) {
        case NODE_RECEIVED:
                append(ret, size, " of %zu bytes from ", event->n);
                append_member(ret, size, names, event->from);
                break;
        case NODE_HINT:
                append(ret, size, " that ");
                append_member(ret, size, names, event->from);
                append(ret, size, " %s", evidence_phrase(event->evidence));
                break;
        case NODE_PERSISTED:
                append(ret, size, " up to generation %" PRIu64, event->generation);
                break;
        case NODE_HANDS_STATUS:
                append(ret, size, " of %s: %s %s", service_name(names, event->service),
                       failover_database_state_name(event->status->state),
                       failover_database_role_name(event->status->role));
                break;
        case NODE_HANDS_ACK:
        case NODE_KNOCKED:
        case NODE_CLIENTS_ARRIVED:
        case NODE_CHECKED:
                append(ret, size, " of %s", service_name(names, event->service));
                break;
        case NODE_HANDS_DONE:
        case NODE_HANDS_CLOSED:
        case NODE_HANDS_ADDRESSES:
                append(ret, size, " for %s: %s", service_name(names, event->service),
                       event->ok ? "yes" : "no");
                break;
        case NODE_HANDS_GATE:
                append(ret, size, " for %s: %s", service_name(names, event->service),
                       gate_state_name(event->gate));
                break;
        case NODE_CHANGE:
                append(ret, size, " about %s", event->change->name);
                break;
        case NODE_SEEN:
        case NODE_GREETED:
        case NODE_CALLED:
        case NODE_HUNG_UP:
        case NODE_JUDGED:
        case NODE_DISMISSED:
                append(ret, size, " at ");
                append_member(ret, size, names, event->from);
                break;
        case NODE_SNAPSHOT_TAKEN:
        case NODE_SNAPSHOT_PART_READ:
        case NODE_SNAPSHOT_PART_WRITTEN:
                append(ret, size, " of entry %" PRIu64 ": %s", event->snapshot.index,
                       event->ok ? "yes" : "no");
                break;
        case NODE_SPACE:
                append(ret, size, ": %s", event->ok ? "some" : "none");
                break;
        case NODE_SNAPSHOT_ORDERED:
        case NODE_TIMEOUT:
        case NODE_WRITE:
        case NODE_READ:
        case NODE_FORGET:
        case NODE_ORDER:
        case NODE_RESIGN:
        case NODE_CONFIGURED:
        case NODE_ETCD_ANSWERED:
        case NODE_MEMO_STORED:
                break;
        }
}

static void append_persist(char *ret, size_t size, const struct raft_persist *p)
{
        append(ret, size, "persist %" PRIu64 ":", p->generation);
        if (p->has_hard_state)
                append(ret, size, " term %" PRIu64 " vote %u", p->term, p->vote);
        if (p->truncate_from)
                append(ret, size, " truncate from %" PRIu64, p->truncate_from);
        if (p->first)
                append(ret, size, " entries %" PRIu64 " to %" PRIu64, p->first, p->last);
        if (p->snapshot_index)
                append(ret, size, " snapshot %" PRIu64, p->snapshot_index);
}

void describe_effect(const struct node_effect *effect, const struct describe_names *names,
                     char *ret, size_t size)
{
        ret[0] = '\0';
        switch (effect->type) {
        case NODE_PERSIST:
                append_persist(ret, size, &effect->persist);
                break;
        case NODE_SEND:
                append(ret, size, "send %zu bytes to ", effect->n);
                append_member(ret, size, names, effect->to);
                break;
        case NODE_ANSWERED:
                append(ret, size, "answer request %" PRIu64 ": %s", effect->request,
                       node_outcome_name(effect->outcome));
                break;
        case NODE_HOLD:
                append(ret, size, "hold %s under lease %" PRIu64,
                       service_name(names, effect->service), effect->epoch);
                break;
        case NODE_SYNC:
                append(ret, size, "commits of %s are to wait for %u of the set %#x",
                       service_name(names, effect->service), effect->sync.number,
                       effect->sync.standbys);
                break;
        case NODE_LET_GO:
                append(ret, size, "release %s, lease %" PRIu64,
                       service_name(names, effect->service), effect->epoch);
                break;
        case NODE_RUN:
                append(ret, size, "run %s for %s", failover_step_name(effect->run.step),
                       service_name(names, effect->service));
                break;
        case NODE_CANCEL:
                append(ret, size, "cancel step %" PRIu64 " for %s", effect->id,
                       service_name(names, effect->service));
                break;
        case NODE_WOKEN:
                append(ret, size, "%zu watchers woken", effect->n_watchers);
                break;
        case NODE_MEMBERS:
                append(ret, size, "announce the member list");
                break;
        case NODE_SNAPSHOT_TAKE:
                append(ret, size, "take a snapshot of entry %" PRIu64, effect->snapshot.index);
                break;
        case NODE_SNAPSHOT_READ:
                append(ret, size, "read snapshot %" PRIu64 " from %" PRIu64 " for ",
                       effect->snapshot.index, effect->snapshot.offset);
                append_member(ret, size, names, effect->to);
                break;
        case NODE_SNAPSHOT_WRITE:
                append(ret, size, "write %zu bytes of snapshot %" PRIu64 " at %" PRIu64, effect->n,
                       effect->snapshot.index, effect->snapshot.offset);
                break;
        case NODE_ETCD:
                append(ret, size, "ask etcd");
                break;
        case NODE_KNOCK:
                append(ret, size, "knock");
                break;
        case NODE_MEMO:
                append(ret, size, "write the memo");
                break;
        case NODE_NOTE:
                describe_note(&effect->note, names, ret, size);
                break;
        }
}
