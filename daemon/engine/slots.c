/* A new master records the logical slots and unlogged tables that have stayed behind on the previous one. */
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/engine/internal.h"
#include "election/base/words.h"
#include "system/clock.h"

static void add_event(struct engine *e, const struct history_event *event)
{
        log_event(&(struct log_fields){ .priority = LOG_WARNING, .service = event->service }, "%s",
                  event->text);
        engine_history_add(e, event);
}

static void record(struct engine *e, size_t service, node_id last,
                   const struct database_facts *facts)
{
        const struct conf_member *m = conf_member_by_id(e->conf, last);
        const char *name = e->conf->services[service]->name;
        char text[HISTORY_TEXT_SIZE];

        if (!m)
                return;
        if (facts->unlogged[0]) {
                words_print(text, sizeof(text),
                            "the change of master from %s to %s has emptied unlogged tables: %s",
                            m->name, e->conf->node.name, facts->unlogged);
                add_event(e, &(struct history_event){ .service = name,
                                                      .kind = "unlogged",
                                                      .node = m->name,
                                                      .text = text });
        }
        if (!facts->local_slots[0])
                return;
        words_print(
                text, sizeof(text),
                "logical slots have stayed behind on %s: %s; create them again on %s, resynchronize their consumers, and drop them on %s",
                m->name, facts->local_slots, e->conf->node.name, m->name);
        add_event(e, &(struct history_event){
                             .service = name, .kind = "slots", .node = m->name, .text = text });
}

/* The last master is known only while the lease is free. Its report outlasts its database. */
void engine_slots_noted(struct engine *e, const struct node_note *note)
{
        struct node_service_view view;
        node_id *last;

        if (note->type != NODE_NOTE_MOVED)
                return;
        last = &e->last_masters[note->service];
        node_service_view(e->node, note->service, clock_now(), &view);
        if (note->state_to == FAILOVER_CAMPAIGNING && view.holder != e->conf->self)
                *last = view.holder;
        if (note->state_to == FAILOVER_MASTER && *last != NODE_NOBODY)
                record(e, note->service, *last, &view.reports[*last].facts);
        if (note->state_to != FAILOVER_CAMPAIGNING && note->state_to != FAILOVER_PROMOTING)
                *last = NODE_NOBODY;
}
