/*
 * The master records each crash of its database in the history. A change of master could not stand
 * in for that: none follows during a pause, and one can follow several crashes.
 */
#include <inttypes.h>

#include "daemon/engine/internal.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/json.h"

static void record(struct engine *e, size_t service, const struct database_facts *crash)
{
        char details[48];

        words_print(details, sizeof(details), "{\"epoch\":%" PRIu64 "}", crash->crashed_epoch);
        engine_history_add(e, &(struct history_event){ .service = e->conf->services[service]->name,
                                                       .kind = "crash",
                                                       .wall = crash->crashed_at,
                                                       .text = "the master's database crashed",
                                                       .details = details });
}

/* An agent need not report the time of a crash, and ours cannot if it was not running then. */
static void look_at_state(struct engine *e, const struct node_event *event, const json_t *before)
{
        struct node_service_view view;

        if (event->status->state != FAILOVER_DATABASE_CRASHED || !before ||
            is_at(before, "state", "crashed") || has_value(before, "crashed_at_usec"))
                return;
        node_service_view(e->node, event->service, clock_now(), &view);
        if (view.holds && view.reports[e->conf->self].state == FAILOVER_MASTER)
                record(e, event->service, &(struct database_facts){ .crashed_epoch = view.epoch });
}

/* The next engine records the same crash again, which makes the same event. */
void engine_crashes_heard(struct engine *e, const struct node_event *event)
{
        const json_t *before;

        if (event->type != NODE_HANDS_STATUS)
                return;
        before = engine_agent_status(e, event->service);
        if (event->status->facts.crashed_at == 0)
                look_at_state(e, event, before);
        else if (event->status->facts.crashed_at != (usec_t)integer_at(before, "crashed_at_usec"))
                record(e, event->service, &event->status->facts);
}
