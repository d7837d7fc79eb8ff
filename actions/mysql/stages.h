/* What the steps of this agent have in common. */
#pragma once

#include "actions/agent/tail.h"
#include "actions/mysql/server.h"

/* What a round of a rejoin does to the server. */
enum remedy {
        REMEDY_START, /* start it if it is down, then follow */
        REMEDY_FOLLOW, /* point it to the primary */
        REMEDY_REPAIR, /* flash its data back, or replace them with a clone */
};

/* What stages remember. */
struct notes {
        struct details details; /* for the jobs of this step */
        unsigned crossed; /* how often our start has collided with somebody else's */
        bool explaining; /* the server has ended, and its log is being read */
        struct instant looked; /* a view that was asked for before this is stale */
        uint64_t lsn; /* how far the data were when the server was last seen */
        bool is_second_start, is_second_try; /* of a server that ended, or could not apply */
        struct instant followed; /* when it was pointed to the primary */
        struct instant connected; /* when its receiver was first seen connected; FOREVER: not yet */
        char why[TEXT_SIZE]; /* why a clone is needed */
        enum remedy remedy;
        bool retries; /* the round has failed, and has chosen the remedy for another one */
        bool was_receiving; /* before an operator's clone */
        bool has_diverged;
        bool has_tried_flashback;
        unsigned n_recoveries; /* of a server that was killed as its flashback began */
        bool has_asked_others; /* the other standbys, for transactions that this one lacks */
};

/* As step_work(), with what this step was told. */
enum progress stage_work(struct agent *a, struct step *s, work_job *job);

/* The same for a job that the step can do without: its failure is a warning. */
enum progress stage_try(struct agent *a, struct step *s, work_job *job);

/* Turns the step's error into a warning. Always STEP_NEXT. */
enum progress stage_shrug(struct agent *a, struct step *s);

/* STEP_NEXT when the server has answered a question that was asked after this stage, or its last look, began. */
enum progress stage_look(struct agent *a, struct step *s);

/* Counts an applier that is at work as progress: to give up on it would only make it begin again. */
void stage_watch_applier(struct agent *a);

/* Whether a start has failed for a cause that its job has removed. If so, prepares for another start. */
bool stage_start_is_mended(struct step *s, enum progress progress);

/* Stages that several steps share. */
step_stage stage_start; /* starts a stopped server, closed and following nobody */
step_stage stage_known; /* waits until a running server has said what it is */
step_stage stage_start_and_wait; /* both of these */
step_stage stage_close; /* closes a running standby; refuses a primary */
step_stage stage_standby; /* fails unless a standby is running */
step_stage stage_follow; /* tells a running standby whom to follow */
step_stage stage_streaming; /* waits until it receives from the primary */

/* The steps, by file. */
/* step-server.c */
extern const struct step_kind step_start, step_demote, step_checkpoint, step_bootstrap;
extern const struct step_kind step_promote, step_restart; /* step-promote.c */
/* step-standby.c */
extern const struct step_kind step_follow, step_freeze, step_unfreeze, step_position, step_slots;
extern const struct step_kind step_offer_tail, step_fetch_tail; /* step-tail.c */
extern const struct step_kind step_rejoin, step_clone; /* step-rejoin.c */

/* For the table in mysql.c. */
const char *stages_take_args(const struct agent *a, struct step *s, const json_t *args);
