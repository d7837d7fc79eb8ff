/* The steps by which the tail of the old master's binary log gets to a standby. See actions/agent/tail.h. */
#include "actions/mysql/stages.h"

#define FETCH_LIMIT (10 * USEC_PER_SEC)

static enum progress offer(struct agent *a, struct step *s)
{
        s->notes->details.log_index = a->server->last.version > 0 ? a->server->log_index : NULL;
        s->order.details = &s->notes->details;
        return step_send_tail.run(a, s);
}

const struct step_kind step_offer_tail = { .run = offer, .limit = FETCH_LIMIT };

static enum progress fetch_stages(struct agent *a, struct step *s)
{
        STAGES(s) {
                RUN(s, stage_standby(a, s));
                RUN(s, stage_work(a, s, work_fetch_tail));
                RUN(s, stage_look(a, s));
                a->server->tail = s->found->tail;
        }
        return STEP_NEXT;
}

const struct step_kind step_fetch_tail = { .run = fetch_stages, .limit = FETCH_LIMIT };
