/*
 * The age of what is in the log outlives this process: the executor keeps it for the next one. It is told
 * whose log that is, since another one at the same place is younger. The number of this boot (boot.h) is
 * kept with it, and so is lost when the machine goes down.
 */
#include "daemon/base/entropy.h"
#include "daemon/engine/internal.h"
#include "system/clock.h"
#include "system/link.h"

enum { TELL_SECONDS = 5 };

/*
 * Earlier versions read the key "marks". After a downgrade they must find none: they would agree to
 * an expiry at once, although this process may have confirmed a renewal just before (rule D4).
 */
#define KEY "receipts"
#define KEY_EARLIER "marks"

static bool is_of_our_log(const struct engine *e, const json_t *received)
{
        uint64_t cluster_id, incarnation;

        return message_get_u64(received, "cluster_id", &cluster_id) &&
               message_get_u64(received, "incarnation", &incarnation) &&
               cluster_id == (e->recovered.identity.cluster_id & INT64_MAX) &&
               incarnation == (e->disk_incarnation & INT64_MAX);
}

uint32_t engine_marks_boot(const json_t *hello)
{
        uint64_t boot;

        if (!message_get_u64(json_object_get(hello, "received"), "boot", &boot) ||
            boot == BOOT_UNKNOWN || boot > BOOT_MAX)
                boot = 1 + entropy_number() % BOOT_MAX;
        return (uint32_t)boot;
}

void engine_marks_read(struct engine *e, const json_t *hello)
{
        const json_t *received = json_object_get(hello, "received");
        const json_t *list = json_object_get(received, KEY);

        if (!list)
                list = json_object_get(received, KEY_EARLIER);
        e->keeps_marks = json_is_object(received);
        if (!e->keeps_marks || !is_of_our_log(e, received))
                return;
        for (size_t i = 0; i + 1 < json_array_size(list); i += 2) {
                json_int_t index = json_integer_value(json_array_get(list, i));
                json_int_t at = json_integer_value(json_array_get(list, i + 1));

                if (index > 0 && at > 0)
                        marks_add(&e->marks, (uint64_t)index, (struct instant){ (uint64_t)at });
        }
}

void engine_marks_resume(struct engine *e, const json_t *hello)
{
        const json_t *received = json_object_get(hello, "received");

        if (is_of_our_log(e, received))
                engine_unwritten_restore(e, json_object_get(received, "events"));
        engine_marks_tell(e);
}

void engine_marks_tell(struct engine *e)
{
        json_t *list, *events;

        if (!e->keeps_marks)
                return;
        e->n_seconds = 0;
        events = engine_unwritten_pack(e);
        e->has_told_events = json_array_size(events) > 0;
        list = json_array();
        for (size_t i = 0; i < e->marks.n; i++) {
                (void)json_array_append_new(list, json_integer((json_int_t)e->marks.list[i].index));
                (void)json_array_append_new(list,
                                            json_integer((json_int_t)e->marks.list[i].at.usec));
        }
        /* Without it ages begin anew. */
        (void)link_send(e->link,
                        json_pack("{s:s, s:I, s:I, s:I, s:o, s:o}", "type", "received", "boot",
                                  (json_int_t)boot_of(e->incarnation), "cluster_id",
                                  (json_int_t)(e->cluster_id & INT64_MAX), "incarnation",
                                  (json_int_t)(e->disk_incarnation & INT64_MAX), KEY, list,
                                  "events", events));
}

void engine_marks_noted(struct engine *e, const struct node_note *note)
{
        if (note->type == NODE_NOTE_MOVED &&
            (note->state_from == FAILOVER_SUSPENDED || note->state_to == FAILOVER_SUSPENDED))
                engine_marks_tell(e);
}

void engine_marks_second(struct engine *e)
{
        marks_add(&e->marks, raft_index_committed(node_raft(e->node)), clock_now());
        if (++e->n_seconds >= TELL_SECONDS || e->has_told_events ||
            node_history_is_pending(e->node))
                engine_marks_tell(e);
}
