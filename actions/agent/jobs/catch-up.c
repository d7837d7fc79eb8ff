/*
 * Waits in rounds for the target of a switchover. Each round notes the master's position and waits until the
 * target has replayed it. Its duration predicts how long clients would wait if writes stopped now.
 */
#include "actions/agent/jobs/catch-up.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "election/base/status/conditions.h"
#include "election/base/units.h"
#include "system/clock.h"

#define LAG_SHORT (100 * USEC_PER_MSEC) /* a round this short ends the wait */
#define LAG_BEARABLE (5 * USEC_PER_SEC) /* so does this, once rounds stop getting shorter */
#define TELL_INTERVAL USEC_PER_SEC
#define TIMEOUT (60 * USEC_PER_SEC) /* one large transaction shows no progress until its end */
#define RECEIVE_TIMEOUT (10 * USEC_PER_SEC)

enum { AMOUNT_SIZE = 48 };

struct chase {
        const struct catch_up *how;
        struct instant began, tell_at;
        uint64_t least; /* the smallest backlog so far */
        struct instant gained; /* when that was reached */
        bool is_told; /* this round has been logged */
};

static const char *print_amount(const struct catch_up *how, uint64_t n,
                                char ret[static AMOUNT_SIZE])
{
        if (how->unit)
                (void)snprintf(ret, AMOUNT_SIZE, "%" PRIu64 " %s", n, how->unit);
        else
                size_print_rounded(n, ret, AMOUNT_SIZE);
        return ret;
}

static void tell(struct chase *c, const struct backlog *b, struct instant now)
{
        char amount[AMOUNT_SIZE];

        if (!instant_reached(c->tell_at, now))
                return;
        if (!c->is_told)
                work_log("info",
                         "the switchover is waiting for %s to apply what it has received; "
                         "the primary keeps running",
                         c->how->target);
        c->is_told = true;
        c->tell_at = instant_after(now, TELL_INTERVAL);
        work_log("progress", "%s has %s left to replay, after %" PRIu64 " s%s%s", c->how->target,
                 print_amount(c->how, b->whole, amount),
                 instant_until(now, c->began) / USEC_PER_SEC, b->obstacle ? ": " : "",
                 b->obstacle ? b->obstacle : "");
}

static int await_mark(struct work *w, struct chase *c)
{
        struct instant received = clock_now();
        uint64_t unreceived = UINT64_MAX;
        char amount[AMOUNT_SIZE];

        TRY(c->how->mark(w, c->how->userdata));
        for (;;) {
                struct instant now = clock_now();
                struct backlog b = { 0 };

                TRY(c->how->measure(w, c->how->userdata, &b));
                if (b.unreceived == 0 && (b.unapplied == 0 || b.is_held || w->order.is_forced))
                        return 0;
                if (b.unreceived == 0 || b.unreceived < unreceived)
                        received = now;
                unreceived = b.unreceived;
                if (b.whole < c->least) {
                        c->least = b.whole;
                        c->gained = now;
                }
                tell(c, &b, now);
                if (instant_until(now, received) >= RECEIVE_TIMEOUT + c->how->grace ||
                    c->least == UINT64_MAX /* it has not been seen at all */) {
                        (void)work_fail(w,
                                        ERROR_REFUSAL_PREFIX
                                        "%s does not receive the master's changes in time",
                                        c->how->target);
                        return -ECANCELED;
                }
                if (instant_until(now, c->gained) >= TIMEOUT + c->how->grace || !work_wait(w)) {
                        (void)work_fail(w,
                                        ERROR_REFUSAL_PREFIX
                                        "%s does not catch up, and has %s left to replay%s%s",
                                        c->how->target, print_amount(c->how, b.whole, amount),
                                        b.obstacle ? ": " : "", b.obstacle ? b.obstacle : "");
                        return -ECANCELED;
                }
        }
}

int catch_up_await(struct work *w, const struct catch_up *how, usec_t *ret_took)
{
        struct chase c = { .how = how, .began = clock_now(), .least = UINT64_MAX };

        for (usec_t before = USEC_INFINITY;;) {
                struct instant begun = clock_now();
                usec_t lag;

                c.tell_at = instant_after(begun, TELL_INTERVAL);
                c.is_told = false;
                TRY(await_mark(w, &c));
                lag = instant_until(clock_now(), begun);
                if (how->is_hurried || lag <= LAG_SHORT || (lag >= before && lag <= LAG_BEARABLE))
                        break;
                before = lag;
        }
        *ret_took = instant_until(clock_now(), c.began);
        return 0;
}
