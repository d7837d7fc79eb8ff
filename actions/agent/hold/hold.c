/* The hold: the database may be writable until it ends, and is closed before that. */
#include <assert.h>
#include <stdio.h>

#include "actions/agent/agent.h"

/* The part of the time that the last resort gets, and its limits. */
#define KILL_PART 4
#define KILL_MIN (50 * USEC_PER_MSEC)
#define KILL_MAX (500 * USEC_PER_MSEC)

static struct instant take_instant(const json_t *message, const char *name)
{
        json_int_t value = json_integer_value(json_object_get(message, name));

        return (struct instant){ value > 0 ? (uint64_t)value : 0 };
}

static uint64_t take_epoch(const json_t *message)
{
        json_int_t value = json_integer_value(json_object_get(message, "epoch"));

        return value > 0 ? (uint64_t)value : 0;
}

/* From demote_at on: a fast shutdown, then an immediate one, then the end of all processes. */
static void close_now(struct agent *a)
{
        struct instant now = clock_now();
        usec_t left = instant_until(a->hold.close_by, now);
        usec_t hard = left / KILL_PART;
        struct instant kill_at, immediate_at;

        hard = hard < KILL_MIN ? KILL_MIN : hard > KILL_MAX ? KILL_MAX : hard;
        kill_at = instant_before(a->hold.close_by, hard);
        immediate_at = instant_after(now, instant_until(kill_at, now) / 2);
        step_interrupt(a, "the hold was not renewed in time");
        closing_begin(a, CLOSE_FAST, immediate_at, kill_at, "the hold was not renewed in time");
}

static void on_demote_at(void *userdata)
{
        struct agent *a = userdata;

        /* Were we stopped for a while, newer holds may be waiting; they count by their instants. */
        link_read(a->link);
        if (!a->hold.armed || !instant_reached(a->hold.demote_at, clock_now()))
                return;
        if (!a->may_write && !a->promoting) {
                a->hold.armed = false;
                step_hold_lost(a);
                agent_maybe_exit(a);
                return;
        }
        if (!suspension_begin(a))
                close_now(a);
}

void hold_check_suspension(struct agent *a)
{
        if (!suspension_advance(a))
                close_now(a);
}

static void on_suspension_timer(void *userdata)
{
        struct agent *a = userdata;

        link_read(a->link); /* a newer hold may be waiting */
        hold_check_suspension(a);
}

int hold_init(struct agent *a)
{
        TRY(timer_new(a->base, on_demote_at, a, &a->hold.timer));
        return timer_new(a->base, on_suspension_timer, a, &a->suspension.timer);
}

static void acknowledge(struct agent *a, uint64_t epoch, bool ok)
{
        (void)link_send(a->link,
                        json_pack("{s:s, s:I, s:I, s:b}", "type", "ack", "epoch", (json_int_t)epoch,
                                  "close_by", (json_int_t)a->hold.close_by.usec, "ok", ok));
}

void hold_take(struct agent *a, const json_t *message)
{
        struct hold *h = &a->hold;
        uint64_t epoch = take_epoch(message);

        if (epoch < h->epoch || !epoch_accept(a, epoch)) {
                acknowledge(a, a->epoch.highest, false);
                return;
        }
        assert(epoch == a->epoch.highest); /* epochs only grow */
        h->armed = true;
        h->epoch = epoch;
        h->demote_at = take_instant(message, "demote_at");
        h->close_by = take_instant(message, "close_by");
        h->demote_at = instant_earlier(h->demote_at, h->close_by);
        h->suspend_until = take_instant(message, "suspend_until");
        timer_arm(h->timer, h->demote_at);
        acknowledge(a, epoch, true);
        hold_check_suspension(a);
        cadence_join(&a->health.tick, clock_now());
}

void hold_release(struct agent *a, const json_t *message)
{
        if (take_epoch(message) < a->hold.epoch)
                return;
        a->hold.armed = false;
        timer_arm(a->hold.timer, INSTANT_FOREVER);
}
