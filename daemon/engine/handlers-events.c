/* What happens to services and to the cluster, as events for the handlers of this node. */
#include <errno.h>
#include <event2/event.h>
#include <stdio.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/engine/handlers.h"
#include "daemon/engine/internal.h"
#include "daemon/gossip/gossip.h"
#include "system/clock.h"

/* Elections take a few time-outs; who finds no leader for that long has lost the majority. */
#define QUORUM_LOST_TIMEOUTS 10
/* A standby is unfit for a moment after each change of master, which should wake nobody. */
#define PROSPECT_STEADY_SECONDS 5

static json_t *object_about(const struct engine *e, node_id id)
{
        const struct conf_member *m = conf_member_by_id(e->conf, id);
        char address[ADDRESS_SIZE] = "";

        if (m)
                address_print(&m->address, address, sizeof(address));
        return json_pack("{s:s, s:s, s:s, s:s}", "cluster", e->conf->cluster.name, "self",
                         e->conf->node.name, "node", m ? m->name : "", "address", address);
}

/* @note: what happened to a service, or NULL; @id: the node that it is about. */
static void tell(struct engine *e, const char *event, const struct node_note *note, node_id id)
{
        json_t *object = object_about(e, id);

        if (note && json_object_update_new(object, json_pack("{s:s, s:I, s:s}", "service",
                                                             e->conf->services[note->service]->name,
                                                             "epoch", (json_int_t)note->epoch,
                                                             "reason", note->text)) < 0)
                (void)log_warning(-ENOMEM, "the handlers of %s get incomplete event data", event);
        handlers_failover(e->handlers, event, object);
}

static void on_leaderless(void *userdata)
{
        struct engine *e = userdata;

        e->is_quorum_lost = true;
        tell(e, "quorum-lost", NULL, e->conf->self);
}

/* Before there was a leader at all, nothing was lost. */
static void leader_changed(struct engine *e, bool has_leader)
{
        usec_t wait = QUORUM_LOST_TIMEOUTS * e->conf->cluster.election_timeout;

        if (!has_leader) {
                if (e->had_leader && !e->is_quorum_lost && !loop_timer_is_pending(&e->leaderless))
                        loop_timer_start(&e->leaderless, wait);
                return;
        }
        loop_timer_stop(&e->leaderless);
        e->had_leader = true;
        if (e->is_quorum_lost)
                tell(e, "quorum-back", NULL, e->conf->self);
        e->is_quorum_lost = false;
}

/* The leader of a standby cluster is no master, as far as handlers are concerned. */
static bool follows(const struct engine *e, size_t service)
{
        struct node_service_view v;

        node_service_view(e->node, service, clock_now(), &v);
        return v.follows;
}

static void master_changed(struct engine *e, const struct node_note *note)
{
        if (note->epoch <= e->epochs_told[note->service] || follows(e, note->service))
                return;
        e->epochs_told[note->service] = note->epoch;
        tell(e, "master-changed", note, note->member);
}

/* What changed while this node was away is told by its result. */
static void caught_up(struct engine *e)
{
        for (size_t i = 0; i < e->conf->n_services; i++) {
                const struct store_lease *l = store_lease(node_store(e->node),
                                                          e->conf->services[i]->name);

                if (l && l->state == STORE_LEASE_HELD)
                        master_changed(e, &(struct node_note){ .service = i,
                                                               .epoch = l->epoch,
                                                               .member = l->holder });
        }
}

static void tell_standby(struct engine *e, const struct node_note *note)
{
        if (!e->is_standby_told[note->service])
                tell(e, "standby", note, e->conf->self);
        e->is_standby_told[note->service] = true;
}

static void moved(struct engine *e, const struct node_note *note)
{
        if (follows(e, note->service))
                return;
        if (note->state_from == FAILOVER_PROMOTING && note->state_to == FAILOVER_MASTER)
                tell(e, "promoted", note, e->conf->self);
        else if (note->state_to == FAILOVER_RELEASING && note->state_from != FAILOVER_RELEASING)
                tell(e, "demoted", note, e->conf->self);
        else if (note->state_to == FAILOVER_FENCED)
                tell(e, "fenced", note, e->conf->self);
        if (note->state_to == FAILOVER_PROMOTING)
                e->is_standby_told[note->service] = false;
        else if (note->state_to == FAILOVER_RELEASING)
                tell_standby(e, note);
}

/* It needs no quorum to know that. A master whose failoverd was restarted still has its hold, and is no standby. */
static void look_at_start(struct engine *e, size_t service)
{
        struct instant now = clock_now();
        struct node_service_view v;

        if (e->is_standby_told[service] || !conf_service_has_member(e->conf->services[service], e->conf->self))
                return;
        node_service_view(e->node, service, now, &v);
        if (failover_stands_by(v.state) && instant_reached(v.valid_until, now))
                tell_standby(e, &(struct node_note){ .service = service, .epoch = v.epoch,
                                                     .text = "failoverd has started" });
}

void engine_handlers_noted(struct engine *e, const struct node_note *note)
{
        switch (note->type) {
        case NODE_NOTE_ROLE:
                leader_changed(e, note->member != NODE_NOBODY);
                break;
        case NODE_NOTE_ETCD:
                leader_changed(e, note->ok);
                break;
        case NODE_NOTE_LEASE_GRANTED:
                master_changed(e, note);
                break;
        case NODE_NOTE_CURRENT:
                caught_up(e);
                engine_come_later(e); /* the default service is chosen before any new lease */
                break;
        case NODE_NOTE_FAILOVER:
                if (note->ok) /* a standby cluster is promoted, and its leader is now a master */
                        caught_up(e);
                break;
        case NODE_NOTE_MOVED:
                moved(e, note);
                break;
        case NODE_NOTE_EXPIRY_EARLY:
                tell(e, "split-suspected", note, e->conf->self);
                break;
        default:
                break;
        }
}

/* The standbys of a major upgrade are down on purpose, and start again if their master dies. */
static bool pauses_for_upgrade(const struct engine *e, size_t service)
{
        struct node_service_view v;

        node_service_view(e->node, service, clock_now(), &v);
        return upgrade_is_under_way(&v.upgrade) && (v.reports[v.holder].conditions & CONDITION_UPGRADE);
}

static void look_at_prospect(struct engine *e, size_t service)
{
        static const char *const events[] = { "failover-impossible", "failover-possible" };
        const struct store_lease *l = store_lease(node_store(e->node), e->conf->services[service]->name);
        struct engine_prospect *p = &e->prospects[service];
        struct node_note note = { .service = service, .epoch = l ? l->epoch : 0 };
        struct failover_prospect prospect;
        const char *event = NULL;

        if (note.epoch > 0 && !node_service_is_removed(e->node, service) && !pauses_for_upgrade(e, service) &&
            engine_foresee(e, service, &prospect))
                event = events[prospect.successor != NODE_NOBODY];
        p->n_seconds = event == p->seen ? p->n_seconds + 1 : 0;
        p->seen = event;
        if (!event || event == p->told || p->n_seconds < PROSPECT_STEADY_SECONDS)
                return;
        p->told = event;
        log_event(&(struct log_fields){ .priority = prospect.successor ? LOG_INFO : LOG_WARNING,
                                        .service = e->conf->services[service]->name },
                  "a failover is %s: %s", prospect.successor ? "possible" : "not possible", prospect.reason);
        (void)snprintf(note.text, sizeof(note.text), "%.*s", (int)sizeof(note.text) - 1, prospect.reason);
        tell(e, event, &note, prospect.successor);
}

void engine_handlers_second(struct engine *e)
{
        for (size_t i = 0; i < e->conf->n_services; i++) {
                look_at_start(e, i);
                look_at_prospect(e, i);
        }
}

/* The pool. */

static void respond(void *userdata, uint64_t time, uint32_t id, struct raw answer)
{
        struct engine *e = userdata;

        gossiper_tell(e->gossip, &(struct gossip_event){ .type = GOSSIP_RESPOND,
                                                         .query_time = time,
                                                         .query_id = id,
                                                         .payload = answer });
}

static void member_changed(struct engine *e, const char *name, enum gossip_change change)
{
        struct gossip_member m = { .name = name };

        /* Who is forgotten is no longer in the list. */
        if (!gossip_member_by_name(gossiper_core(e->gossip), name, &m) &&
            change != GOSSIP_MEMBER_REAPED)
                return;
        if (strcmp(name, e->conf->node.name) == 0)
                handlers_set_tags(e->handlers, m.tags, m.n_tags);
        handlers_member(e->handlers, change, &m);
}

void engine_handlers_heard(struct engine *e, const struct gossip_effect *effect)
{
        if (effect->type == GOSSIP_CHANGED)
                member_changed(e, effect->name, effect->change);
        else if (effect->type == GOSSIP_HEARD_EVENT)
                handlers_event(e->handlers, effect->name, effect->payload, effect->time,
                               effect->coalesce);
        else if (effect->type == GOSSIP_HEARD_QUERY)
                handlers_query(e->handlers, effect->name, effect->payload, effect->time,
                               effect->deadline, respond, e, effect->id);
}

/* As serf's agent, we are the first member that we hear of. */
void engine_handlers_joined(struct engine *e)
{
        member_changed(e, e->conf->node.name, GOSSIP_MEMBER_JOINED);
}

void engine_handlers_start(struct engine *e)
{
        loop_timer_init(&e->leaderless, e->base, on_leaderless, e);
        e->handlers = handlers_new(e->base, e->conf, e->link);
}

void engine_handlers_done(struct engine *e)
{
        handlers_free(e->handlers);
        loop_timer_done(&e->leaderless);
}
