/*
 * Events that wait for a quorum outlive this process: they travel with the marks, which the executor
 * keeps for the next engine. An event that is added twice is in the history once.
 */
#include <string.h>

#include "daemon/engine/internal.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/link.h"

/* What does not fit is left out. The marks need the rest of the message. */
enum { EVENTS_SIZE_MAX = LINK_LINE_MAX / 2 };

struct packing {
        json_t *list;
        size_t size;
};

static void pack(const struct history_event *event, void *userdata)
{
        struct packing *p = userdata;
        _cleanup_(freep) char *value = history_event_print(event);
        json_t *item = json_pack("{s:s*, s:s, s:s}", "service", event->service, "kind", event->kind,
                                 "value", value);
        size_t size = json_dumpb(item, NULL, 0, 0);

        if (p->size + size <= EVENTS_SIZE_MAX && json_array_append(p->list, item) == 0)
                p->size += size;
        json_decref(item);
}

json_t *engine_unwritten_pack(const struct engine *e)
{
        struct packing p = { .list = json_array() };

        node_history_visit_unwritten(e->node, pack, &p);
        return p.list;
}

static void restore(struct engine *e, const json_t *item)
{
        const char *kind = message_get_string(item, "kind");
        const char *value = message_get_string(item, "value");
        _cleanup_(freep) char *copy = value ? must_copy(value, strlen(value) + 1) : NULL;
        struct history_event event;

        if (!copy || !kind || !name_is_valid(kind) || !history_event_parse(copy, &event))
                return;
        event.service = message_get_string(item, "service");
        event.kind = kind;
        engine_history_add(e, &event);
}

void engine_unwritten_restore(struct engine *e, const json_t *list)
{
        const json_t *item;
        size_t i;

        json_array_foreach(list, i, item)
                restore(e, item);
}
