/* The crashes of a service's master: what came of each, and whether they repeat. */
#include "daemon/problems/internal.h"

enum {
        REPEATED_MIN = 3,
        REPEATED_WITHIN_MSEC = 3600 * 1000,
        CAUSE_WITHIN_MSEC = 300 * 1000, /* a standby cluster recovers without a change */
};

/* A restart in place keeps the epoch, and its time is by the same clock as that of the crash. */
static const json_t *change_after(const json_t *changes, const json_t *crash)
{
        json_int_t epoch = integer_at(crash, "details.epoch");
        const json_t *change;
        size_t i;

        json_array_foreach(changes, i, change)
                if (integer_at(change, "epoch") > epoch ||
                    (integer_at(change, "epoch") == epoch && is_earlier(crash, change)))
                        return change;
        return NULL;
}

static json_t *crash_json(const json_t *changes, const json_t *crash)
{
        const json_t *change = change_after(changes, crash);
        json_int_t outage = change ? problems_outage_msec(change) : -1;

        return json_pack("{s:I, s:s, s:s*, s:o*}", "time_ms", wall_msec_at(crash, "at"), "node",
                         text_at(crash, "node"), "followed_by",
                         change ? problems_change_kind(change) : NULL, "outage_ms",
                         outage >= 0 ? json_integer(outage) : NULL);
}

json_t *crashes_in(const json_t *history)
{
        json_t *crashes = json_array(), *event;
        size_t i;

        json_array_foreach(json_object_get(history, "events"), i, event)
                if (is_at(event, "kind", PROBLEMS_CRASH_KIND))
                        (void)json_array_append_new(
                                crashes, crash_json(json_object_get(history, "history"), event));
        return crashes;
}

/* A change has no account after a restart of the engine, and that of version 1.1 knows no crash. */
bool crashes_have_caused(const json_t *history, const json_t *change)
{
        const json_t *event;
        size_t i;

        json_array_foreach(json_object_get(history, "events"), i, event)
                if (is_at(event, "kind", PROBLEMS_CRASH_KIND) &&
                    change_after(json_object_get(history, "history"), event) == change &&
                    wall_msec_at(change, "at") - wall_msec_at(event, "at") < CAUSE_WITHIN_MSEC)
                        return true;
        return bool_at(change, "account.crashed");
}

const json_t *problems_last_crash(const json_t *service)
{
        const json_t *crashes = value_at(service, "recent.crashes");

        return json_array_get(crashes, json_array_size(crashes) - 1);
}

/* A notice, because a crash in the past must not change the exit status of "status" or "wait". */
void problems_of_crashes(const struct subject *s, const json_t *status, const json_t *service)
{
        json_int_t since = integer_at(status, "time_ms") - REPEATED_WITHIN_MSEC;
        const json_t *crash;
        size_t n = 0, i;

        json_array_foreach(value_at(service, "recent.crashes"), i, crash)
                n += integer_at(crash, "time_ms") > since;
        if (n >= REPEATED_MIN)
                problem_add(
                        s, PROBLEM_REPEATED_CRASHES,
                        "the master's database has crashed %zu times within an hour, last on %s", n,
                        text_at(problems_last_crash(service), "node"));
}
