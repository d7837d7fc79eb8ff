/* The failover core of node 1 in a world that the test makes up: what it is shown, and what it wants done. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "election/failover/failover.h"

struct world {
        struct failover *f;
        struct failover_view view;
        struct failover_effects effects; /* of the last step */
};

static inline struct failover_report standby(node_id upstream, uint64_t lsn)
{
        return (struct failover_report){ .known = true,
                                         .heard = { USEC_PER_SEC },
                                         .database = FAILOVER_DATABASE_RUNNING,
                                         .role = FAILOVER_ROLE_STANDBY,
                                         .healthy = true,
                                         .streaming = upstream != NODE_NOBODY,
                                         .upstream = upstream,
                                         .position = {
                                                 .system_id = 7, .timeline = 1, .lsn = lsn } };
}

static inline struct failover_report primary(uint64_t epoch, uint64_t lsn)
{
        struct failover_report r = standby(NODE_NOBODY, lsn);

        r.role = FAILOVER_ROLE_PRIMARY;
        r.writable = true;
        r.epoch = epoch;
        r.state = FAILOVER_MASTER;
        return r;
}

/* The agents can transfer the end of a log, as the built-in ones do. Otherwise a crash is worth a recovery. */
static inline void let_logs_follow(struct failover_view *v)
{
        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                v->reports[id].facts.transfers_tail = true;
}

static inline void look(struct world *w)
{
        failover_step(w->f, &(struct failover_event){ .type = FAILOVER_EVENT_VIEW }, &w->view,
                      &w->effects);
}

/* The step of that kind that was begun last, or NULL. */
static inline const struct failover_effect *find_step(const struct world *w,
                                                      enum failover_step step)
{
        for (size_t i = 0; i < w->effects.n; i++) {
                if (w->effects.list[i].type == FAILOVER_RUN && w->effects.list[i].step == step)
                        return &w->effects.list[i];
        }
        return NULL;
}

/* That step ends at @position, which may be unknown. */
static inline void end_step_at(struct world *w, enum failover_step step, bool ok,
                               struct failover_position position)
{
        const struct failover_effect *run = find_step(w, step);

        assert_non_null(run);
        failover_step(w->f,
                      &(struct failover_event){ .type = ok ? FAILOVER_EVENT_STEP_DONE
                                                           : FAILOVER_EVENT_STEP_FAILED,
                                                .id = run->id,
                                                .position = position },
                      &w->view, &w->effects);
}

static inline void end_step(struct world *w, enum failover_step step, bool ok, uint64_t lsn)
{
        end_step_at(w, step, ok,
                    (struct failover_position){ .system_id = 7, .timeline = 1, .lsn = lsn });
}

/* @holds is true of the view @sound, and false after @change has been made to its copy "v". */
#define ASSERT_SPOILS(holds, sound, change)                                                        \
        do {                                                                                       \
                struct failover_view v = (sound);                                                  \
                                                                                                   \
                assert_true(holds(&v));                                                            \
                (change);                                                                          \
                assert_false(holds(&v));                                                           \
        } while (0)
