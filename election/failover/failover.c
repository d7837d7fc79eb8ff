/* The state of one service as an object: its life, its effects, and what others may ask of it. */
#include "election/failover/failover.h"

#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>

#include "election/base/memory.h"
#include "election/base/words.h"
#include "election/failover/failover-internal.h"

struct failover_effect *failover_add(struct failover *f, enum failover_effect_type type)
{
        struct failover_effect *e;

        assert(f->n_effects < FAILOVER_EFFECTS_MAX);
        e = &f->effects[f->n_effects++];
        *e = (struct failover_effect){ .type = type };
        return e;
}

void failover_text(struct failover_effect *e, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(e->text, sizeof(e->text), format, ap);
        va_end(ap);
}

const char *failover_member(const struct failover_config *c, node_id node)
{
        return node <= MEMBERS_MAX && c->names[node] ? c->names[node] : "nobody";
}

void failover_note(struct failover *f, const char *format, ...)
{
        struct failover_effect *e = failover_add(f, FAILOVER_NOTE);
        va_list ap;

        va_start(ap, format);
        words_vprint(e->text, sizeof(e->text), format, ap);
        va_end(ap);
}

uint64_t failover_run(struct failover *f, enum failover_step step, struct instant deadline,
                      node_id peer)
{
        struct failover_effect *e = failover_add(f, FAILOVER_RUN);

        e->step = step;
        e->id = ++f->next_id;
        e->deadline = deadline;
        e->peer = peer;
        return e->id;
}

struct failover *failover_new(const struct failover_config *config, struct instant now)
{
        struct failover *f = must_alloc(1, sizeof(*f));

        f->config = *config;
        f->since = now;
        f->deadline = INSTANT_FOREVER;
        f->wake = now;
        f->addresses.patience = FAILOVER_ADDRESS_PATIENCE;
        f->next_id = config->steps_before;
        f->orders.answered = UINT64_MAX; /* none */
        f->candidacy.round = UINT64_MAX; /* a lease that was never granted is free in round 0 */
        return f;
}

void failover_free(struct failover *f)
{
        free(f);
}

void failover_configure(struct failover *f, const struct failover_config *config)
{
        assert(config->self == f->config.self && config->steps_before == f->config.steps_before);
        f->config = *config;
        f->wake = INSTANT_NEVER; /* what was compared may be gone: look again */
        f->hooks.barred_until = INSTANT_NEVER; /* the hook may have been mended */
}

struct instant failover_deadline(const struct failover *f)
{
        return instant_earlier(f->deadline, f->wake);
}

enum failover_state failover_state(const struct failover *f)
{
        return f->state;
}

struct instant failover_since(const struct failover *f)
{
        return f->since;
}

bool failover_hands_over(const struct failover *f)
{
        return (f->state == FAILOVER_SWITCHING && f->handover.target != NODE_NOBODY) ||
               (f->state == FAILOVER_RELEASING && f->handover.is_reserved);
}

const char *failover_stays(const struct failover *f)
{
        return f->drain.stays;
}

/* A mastership ends once: who froze for its end did so for the lease that is free behind it. */
uint64_t failover_frozen_round(const struct failover *f, const struct failover_view *view)
{
        bool frozen = f->stream.frozen_epoch != 0 && f->stream.frozen_epoch == view->epoch;
        bool is_final = frozen && instant_reached(tail_awaited_until(f, view), view->now);

        return is_final && view->lease == FAILOVER_LEASE_FREE ? view->freed : 0;
}

bool failover_wants_lease(const struct failover *f)
{
        return is_acting(f) || f->state == FAILOVER_CAMPAIGNING || f->state == FAILOVER_SUSPENDED ||
               f->upgrade.keeps_lease;
}

enum failover_cause failover_yielded(const struct failover *f)
{
        return f->change.yielded;
}

bool failover_is_closed(const struct failover *f)
{
        if (f->state == FAILOVER_SWITCHING)
                return f->plan.is_done;
        return f->state == FAILOVER_STANDBY || f->state == FAILOVER_CANDIDATE ||
               f->state == FAILOVER_CAMPAIGNING || f->state == FAILOVER_RELEASING;
}
