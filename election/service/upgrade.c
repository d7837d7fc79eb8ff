/* The record of a major upgrade on its way: into the store, into the view, and into the history. */
#include <inttypes.h>

#include "election/base/words.h"
#include "election/service/service-internal.h"

void service_upgrade_write(struct service_node *n, const struct node_service *s,
                           struct upgrade_record record, uint64_t request)
{
        char value[SERVICE_KEY_VALUE_SIZE];

        if (record.has_ended && !s->view.upgrade.has_ended)
                record.ended_at = n->wall;
        service_upgrade_print(&record, value);
        service_key_write(n, s, SERVICE_KEY_UPGRADE,
                          (struct service_write){ .action = SERVICE_PUT, /* rule U1 */
                                                  .value = value,
                                                  .if_absent = record.version == 0,
                                                  .if_version = record.version,
                                                  .request = request });
}

/* All of the event follows from the record, so every member may write it, and it is there once. */
static void tell_history(struct service_node *n, const struct node_service *s)
{
        const struct upgrade_record *r = &s->view.upgrade;
        char text[HISTORY_TEXT_SIZE], details[HISTORY_TEXT_SIZE];

        if (r->stage == UPGRADE_DONE)
                words_print(text, sizeof(text), "the database was upgraded from version %u to %u",
                            r->from, r->to);
        else
                words_print(text, sizeof(text), "the upgrade from version %u to %u was undone: %s",
                            r->from, r->to, r->text);
        words_print(details, sizeof(details),
                    "{\"upgrade\":%" PRIu64
                    ",\"outcome\":\"%s\",\"from\":%u,\"to\":%u,\"pause_ms\":%" PRIu64 "}",
                    r->id, upgrade_stage_name(r->stage), r->from, r->to, r->pause / USEC_PER_MSEC);
        service_history_add(n, &(struct history_event){ .service = s->config.name,
                                                        .kind = "upgrade",
                                                        .node = service_member_name(n, r->master),
                                                        .wall = r->ended_at,
                                                        .took = r->pause,
                                                        .text = text,
                                                        .details = details });
}

static void tell_journal(struct service_node *n, size_t service)
{
        const struct upgrade_record *r = &n->services[service].view.upgrade;
        char text[FAILOVER_REASON_SIZE];

        words_print(text, sizeof(text), "upgrade from version %u to %u: %s%s%s", r->from, r->to,
                    upgrade_stage_name(r->stage), r->text[0] ? ": " : "", r->text);
        backend_note(n->node,
                     &(struct node_note){
                             .type = NODE_NOTE_FAILOVER, .service = service, .epoch = r->epoch },
                     text);
}

void service_upgrade_read(struct service_node *n, size_t service)
{
        struct node_service *s = &n->services[service];
        struct service_value key = service_key_get(n, SERVICE_KEY_UPGRADE, s->config.name);
        struct upgrade_record before = s->view.upgrade, *now = &s->view.upgrade;

        if (key.version == before.version)
                return;
        *now = (struct upgrade_record){ 0 };
        /* One that cannot be read has no outcome: markers stay, and no order replaces it. */
        (void)service_upgrade_parse(key.text, now);
        now->version = key.version;
        if (!n->current || now->stage == UPGRADE_UNHEARD_OF)
                return;
        if (now->id != before.id || now->stage != before.stage)
                tell_journal(n, service);
        if (now->has_ended && (now->id != before.id || !before.has_ended))
                tell_history(n, s);
        if (now->lineage.id != before.lineage.id) { /* the old positions say nothing any more */
                s->holder.renew_at = n->now;
                s->pace.epoch = 0;
        }
}

const char *service_upgrade_objection(struct service_node *n, const struct node_order *order)
{
        struct node_service *s = &n->services[order->service];
        struct failover_config judge = service_judge(n, order->service);
        enum upgrade_stage stage = s->view.upgrade.stage;

        switch (order->type) {
        case NODE_ORDER_UPGRADE:
                if (!n->current)
                        return "this node has not caught up with the cluster yet";
                return failover_objects_to_upgrade(&judge, &s->view, order->version, s->objection)
                               ? s->objection
                               : NULL;
        case NODE_ORDER_CANCEL:
                return stage == UPGRADE_COMMITTED && s->view.order.type == FAILOVER_ORDER_NONE &&
                                       !s->view.paused && s->view.upgrade.epoch == s->view.epoch
                               ? "too late to cancel the upgrade: it has passed its point of no return"
                               : NULL;
        case NODE_ORDER_RESUME:
        case NODE_ORDER_MASTER_IS_OFF:
                return NULL;
        default:
                return upgrade_is_open(&s->view.upgrade)
                               ? "an upgrade is in progress; wait for it, or run failoverctl cancel"
                               : NULL;
        }
}
