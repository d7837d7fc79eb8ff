/* The patrol comes by often while something is under way or late, and rarely while all is calm. */
#include "daemon/executor/address/address.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/internal.h"
#include "system/clock.h"
#include "system/session.h"

#define PAUSE_MIN (100 * USEC_PER_MSEC)
#define PAUSE_MAX (400 * USEC_PER_MSEC)
#define STALL_MIN (300 * USEC_PER_MSEC)

/* For so long we have not run, a suspend perhaps: what the others said meanwhile may not be read yet. */
static void forgive_silence(struct executor *x, usec_t length)
{
        engine_child_forgive_silence(x, length);
        for (size_t i = 0; i < x->n_services; i++) {
                for (size_t j = 0; j < x->services[i].n_agents; j++)
                        agent_forgive_silence(x->services[i].agents[j], length);
        }
}

/* How long @s may be left alone: a master until its next hold is late. */
static usec_t pause_for(const struct service *s, struct instant now)
{
        for (size_t i = 0; i < s->n_agents; i++)
                if (!s->agents[i]->is_ready || s->agents[i]->steps.n > 0)
                        return 0;
        if (s->grip == GRIP_HELD)
                return instant_until(instant_after(s->held_at, s->conf->renew + PAUSE_MIN), now);
        return s->grip == GRIP_NONE ? PAUSE_MAX : 0;
}

static void schedule(struct executor *x, struct instant now)
{
        usec_t pause = PAUSE_MAX;

        for (size_t i = 0; i < x->n_services; i++)
                if (pause_for(&x->services[i], now) < pause)
                        pause = pause_for(&x->services[i], now);
        if (pause < PAUSE_MIN)
                pause = PAUSE_MIN;
        x->checked = now;
        x->check_due = instant_after(now, pause);
        loop_timer_start(&x->check, pause);
}

static void on_patrol(void *userdata)
{
        struct executor *x = userdata;
        struct instant now = clock_now();

        if (instant_reached(instant_after(x->checked, STALL_MIN), now) &&
            instant_reached(instant_after(x->check_due, PAUSE_MIN), now))
                forgive_silence(x, now.usec - x->checked.usec);
        engine_child_check(x, now);
        gates_check(x);
        x->is_preferred = x->is_preferred || session_prefer();
        for (size_t i = 0; i < x->n_services; i++) {
                for (size_t j = 0; j < x->services[i].n_agents; j++)
                        agent_check(x->services[i].agents[j], now);
                grip_check(&x->services[i]);
                addresses_check(&x->services[i]);
        }
        schedule(x, now);
}

void patrol_held(struct service *s)
{
        struct executor *x = s->executor;

        s->held_at = clock_now();
        /* Behind what else is ready: an agent's answer may be waiting. */
        if (instant_reached(instant_after(x->checked, PAUSE_MIN), s->held_at))
                loop_timer_trigger(&x->check);
}

void patrol_new(struct executor *x)
{
        loop_timer_init(&x->check, x->base, on_patrol, x);
        schedule(x, clock_now());
}
