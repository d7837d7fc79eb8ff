/* The end of a failover in the history: the old master is a standby of the new one. */
#include "daemon/api/handlers.h"
#include "daemon/api/status/history.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/json.h"

#define KIND "rejoined"

static bool is_recorded(struct api *a, const char *service, json_int_t failover_msec)
{
        json_auto_t *events = api_events(a, (struct events_choice){ service, .kind = KIND });
        const json_t *event;
        size_t i;

        json_array_foreach(events, i, event)
                if (integer_at(event, "details.failover_ms") == failover_msec)
                        return true;
        return false;
}

void api_record_rejoin(struct api *a, const struct node_note *note)
{
        const char *service = a->conf->services[note->service]->name, *self = a->conf->node.name;
        struct recent_history *history = &a->histories[note->service];
        char text[HISTORY_TEXT_SIZE], details[HISTORY_TEXT_SIZE];
        struct node_service_view view;
        json_int_t failover_msec;

        if (note->type != NODE_NOTE_STEP_ENDED || !note->ok ||
            (note->step != FAILOVER_STEP_REJOIN && note->step != FAILOVER_STEP_CLONE))
                return;
        api_update_recent_history(a, service, history);
        failover_msec = json_integer_value(
                json_object_get(value_at(history->summary, "deposed"), self));
        node_service_view(engine_node(a->engine), note->service, clock_now(), &view);
        if (failover_msec == 0 || !api_member_name(a, view.holder) ||
            is_recorded(a, service, failover_msec))
                return;
        words_print(text, sizeof(text), "the old master %s is now a standby of %s", self,
                    api_member_name(a, view.holder));
        words_print(details, sizeof(details), "{\"failover_ms\":%lld}", failover_msec);
        engine_history_add(a->engine, &(struct history_event){ .service = service,
                                                               .kind = KIND,
                                                               .text = text,
                                                               .details = details });
}
