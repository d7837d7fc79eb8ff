/* What the table of rules shares with the files that find its events. */
#pragma once

#include "election/base/status/outcome.h"
#include "election/failover/failover-internal.h"

/* Whether this node may act as the master now. */
static inline bool holds_lease(const struct failover_view *v)
{
        return v->lease == FAILOVER_LEASE_OURS && !instant_reached(v->demote_at, v->now) &&
               !v->deposed;
}

/* master.c */
bool happen(struct failover *f, const struct failover_view *v, enum master_event event,
            const char *detail);
bool is_acting(const struct failover *f);
bool is_stopping(const struct failover *f, const struct failover_view *v);
void set_deadline(struct failover *f, const struct failover_view *v, usec_t limit);
__attribute__((format(printf, 2, 3))) void set_stays(struct failover *f, const char *format, ...);
__attribute__((format(printf, 4, 5))) void end_order(struct failover *f,
                                                     const struct failover_view *v,
                                                     enum outcome outcome, const char *format, ...);

/* suspension.c */
/* Whether a master whose lease has ended is suspended, rather than demoted. */
bool suspension_begins(const struct failover *f, const struct failover_view *v);
bool look_at_suspension(struct failover *f, const struct failover_view *v);
void suspension_begin(struct failover *f, const struct failover_view *v);
void suspension_resume(struct failover *f, const struct failover_view *v);
/* The state changes from suspended to another one. */
void suspension_ended(struct failover *f, const struct failover_view *v,
                      const struct failover_effect *moved);

/* handover.c. Each look_at_…() returns whether it has changed what the others see. */
bool look_at_order(struct failover *f, const struct failover_view *v);
bool look_at_drain(struct failover *f, const struct failover_view *v);
bool look_at_upgrade(struct failover *f, const struct failover_view *v);
bool look_at_addresses(struct failover *f, const struct failover_view *v);
bool look_at_health(struct failover *f, const struct failover_view *v);
bool look_at_checks(struct failover *f, const struct failover_view *v);
bool look_at_target(struct failover *f, const struct failover_view *v);
bool look_at_late_handover(struct failover *f, const struct failover_view *v);
void ask_for_addresses_again(struct failover *f, const struct failover_view *v);

/* fencing.c */
/* Starts the plan of a promotion, as soon as the last master is harmless. */
void fencing_promote(struct failover *f, const struct failover_view *v);
/* The release is verified. To be called before the state changes. */
void fencing_released(struct failover *f);
/* @error is NULL if the machine is off. */
void fencing_step_ended(struct failover *f, const struct failover_view *v, const char *error);
bool look_at_fencing(struct failover *f, const struct failover_view *v);

/* failback.c */
bool look_at_failback(struct failover *f, const struct failover_view *v);

/* following.c */
bool look_at_following(struct failover *f, const struct failover_view *v);
