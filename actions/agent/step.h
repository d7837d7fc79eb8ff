/*
 * Steps: what the executor asks to be done to the server. A step is a function that runs stages from top to
 * bottom, with C's own conditions and loops between them:
 *
 *     STAGES(s) {
 *             RUN(s, stage_start(a, s));
 *             if (is_behind(a))
 *                     RUN(s, step_work(a, s, work_catch_up));
 *     }
 *     return STEP_NEXT;
 *
 * The event loop enforces the hold, so no stage may block: files, programs and other servers are for jobs
 * (work.h). A stage returns STEP_WAIT instead, and is called again whenever something may have changed. The
 * function is thus a stackless coroutine, which resumes at the RUN() where it left off. Three rules follow:
 * keep state in s->notes and not in local variables, write one RUN() on a line, and none inside a switch.
 * Such a function can be a stage of another one. A stage cannot jump; only its caller says what comes next.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/settings.h"
#include "actions/agent/watch.h"
#include "actions/agent/work.h"
#include "election/base/steps.h"
#include "election/base/time.h"
#include "system/loop.h"

struct agent;
struct step;

/* The type of a step that the agent begins by itself. It gets no "done" message. */
#define TYPE_OWN FAILOVER_STEP_NONE

enum progress {
        STEP_WAIT, /* call again */
        STEP_AGAIN, /* call again, as if for the first time */
        STEP_ENTERED, /* only from RUN(): a stage is to begin, so call again at once */
        STEP_NEXT, /* on to the next stage */
        STEP_DONE, /* success, whatever stages are left */
        STEP_FAILED, /* why is in step.error */
};

typedef enum progress step_stage(struct agent *a, struct step *s);

enum { STEP_DEPTH_MAX = 8 }; /* of stages within stages */

/* clang-format off */
#define STAGES(s) switch ((s)->lines[(s)->depth]) default:

/* Runs a stage to its end. s->outcome is then STEP_NEXT or STEP_FAILED. */
#define ATTEMPT(s, stage)                                       \
        do {                                                    \
                return step_enter(s, __LINE__);                 \
        case __LINE__:                                          \
                (s)->depth++;                                   \
                if (!step_leave(s, stage))                      \
                        return (s)->outcome;                    \
        } while (0)

/* The same, but if the stage fails, so does its caller. */
#define RUN(s, stage)                                           \
        do {                                                    \
                ATTEMPT(s, stage);                              \
                if ((s)->outcome == STEP_FAILED)                \
                        return STEP_FAILED;                     \
        } while (0)
/* clang-format on */

/* How a database does a step. */
struct step_kind {
        const char *name; /* only for a step of TYPE_OWN */
        step_stage *run;
        /* Runs instead once the operator has cancelled the step, and takes its work back; or NULL. */
        step_stage *undo;
        usec_t limit; /* for a step without a deadline */
        /* the limit is for the time without progress instead (progress.h) */
        bool is_patient;
};

struct step {
        enum failover_step type;
        const struct step_kind *kind;
        const char *name;
        json_int_t id;
        uint64_t epoch;
        struct instant begun;
        struct instant deadline;
        unsigned lines[STEP_DEPTH_MAX]; /* where each nested STAGES() resumes; 0: at its top */
        unsigned depth;
        enum progress outcome; /* of the last call of a stage */
        bool fresh; /* the stage is called for the first time */
        bool has_looked; /* the server has answered since the step began, or is not waited for */
        bool polling; /* keeps a stage from re-entering step_poll() */
        struct loop_timer timer;
        struct work_order order;
        enum close_mode mode;
        char target[NAME_SIZE]; /* of the hand-over for which the database is closed */
        char method[NAME_SIZE]; /* of a bootstrap */
        char system_id[24]; /* for "done", in a major upgrade; or empty */
        /* A job of this step, and what became of it. */
        struct process *worker;
        int fd_listening; /* that the job accepts on; or 0 */
        usec_t work_limit; /* of the next job alone; 0: it has as long as the step */
        bool work_over;
        struct work_result result;
        struct findings *found;
        struct notes *notes; /* what the database's stages remember; all zero at first */
        bool is_final; /* a stage has begun what kind->undo could not take back */
        bool is_undoing;
        bool admits_sync; /* see sync_admit() */
        bool is_taken_over; /* cancelled in favor of a step that starts the server too */
        char error[TEXT_SIZE];
};

/* --- For the conversation */

void step_run(struct agent *a, const json_t *message);
/* Something has happened: lets the running step look again. */
void step_poll(struct agent *a);
/* Ends the running step, if any; without success unless @why is NULL. */
void step_cancel(struct agent *a, const char *why);
/* For the operator: unless it is too late, the running step takes its work back, and then fails. */
void step_undo(struct agent *a);
/* The same as step_cancel(), if the step may only run under a hold: there is none any more. */
void step_hold_lost(struct agent *a);
/* The same, unless the step is what closes the database. */
void step_interrupt(struct agent *a, const char *why);

/* Tells the executor that @s has ended or was refused. @error is NULL for a success. */
void step_send_done(struct agent *a, const struct step *s, const char *error);
void step_free(struct step *s);

/* --- For stages */

/* Begins a step of TYPE_OWN, which any other step cancels. @primary is whom to follow, or NULL. */
void step_begin_own(struct agent *a, const struct step_kind *kind, const struct member *primary);

/* When the step fails unless something happens before. */
struct instant step_deadline(const struct agent *a, const struct step *s);

/* Notes why the step fails. Always STEP_FAILED. */
enum progress step_fail(struct step *s, const char *format, ...)
        __attribute__((format(printf, 2, 3)));

/* For ATTEMPT() only. step_leave() returns whether the caller of the stage goes on. */
enum progress step_enter(struct step *s, unsigned line);
bool step_leave(struct step *s, enum progress progress);

/* From here on, the step can no longer be undone. */
void step_make_final(struct agent *a, struct step *s);

/* Runs @job with the step's order; STEP_NEXT when it has succeeded. */
enum progress step_work(struct agent *a, struct step *s, work_job *job);

/* Closes the database within the step's time, as @mode; STEP_NEXT when nothing of it is left. */
enum progress step_close(struct agent *a, struct step *s, enum close_mode mode);
