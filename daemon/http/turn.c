/*
 * What clients get of each turn of the loop, so that members, the executor and new clients never wait for them:
 * a share for all that they say, and another for answers that take long or go to many at once, which are made
 * piece by piece.
 */
#include <assert.h>

#include <utlist.h>

#include "daemon/http/internal.h"
#include "system/clock.h"

#define TURNS_MAX (2 * USEC_PER_MSEC) /* for all of them, in one turn of the loop */
/* bytes that wait for clients: none is asked for more */
#define OUTPUT_ENOUGH (HTTP_OUTPUT_MAX / 2)

enum {
        RETRY_USEC = 5000, /* until it is looked again whether clients have taken some */
};

static void arm(struct http *h, bool at_once)
{
        if (!loop_timer_is_pending(&h->turns))
                loop_timer_start(&h->turns, at_once ? 0 : RETRY_USEC);
}

void turn_wait(struct connection *c)
{
        if (c->is_in_turn || !c->request.turn ||
            (c->request.turn_when_taken && connection_is_sending(c)))
                return;
        c->is_in_turn = true;
        DL_APPEND2(c->http->in_turn, c, prev_in_turn, next_in_turn);
        arm(c->http, true);
}

void turn_forget(struct connection *c)
{
        c->request.turn = NULL;
        if (!c->is_in_turn)
                return;
        c->is_in_turn = false;
        DL_DELETE2(c->http->in_turn, c, prev_in_turn, next_in_turn);
}

void turns_give(void *userdata)
{
        struct http *h = userdata;
        struct instant end = instant_after(clock_now(), TURNS_MAX);

        while (h->in_turn && h->n_output < OUTPUT_ENOUGH && !instant_reached(end, clock_now())) {
                struct connection *c = h->in_turn;
                void (*turn)(struct http_request *r) = c->request.turn;

                assert(turn);
                turn_forget(c);
                if (!c->is_dead)
                        turn(&c->request);
        }
        if (h->in_turn)
                arm(h, h->n_output < OUTPUT_ENOUGH);
}

void http_wait_turn(struct http_request *r, void (*turn)(struct http_request *r), bool when_taken)
{
        struct connection *c = (struct connection *)r; /* it is its first member */

        r->turn = turn;
        r->turn_when_taken = when_taken;
        turn_wait(c);
}

void shares_begin(void *userdata)
{
        struct http *h = userdata;

        h->is_sharing = false;
}

bool share_is_over(struct http *h)
{
        struct instant now = clock_now();

        if (h->is_sharing)
                return instant_reached(h->share_until, now);
        h->is_sharing = true;
        h->share_until = instant_after(now, HTTP_SHARE_MSEC * USEC_PER_MSEC);
        loop_timer_trigger(&h->share_over);
        return false;
}
