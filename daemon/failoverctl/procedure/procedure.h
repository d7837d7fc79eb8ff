/*
 * A command of several steps: a table, which procedure_run() carries out.
 *
 * The command may die at any moment, and is then repeated. So a step first looks at the world, and acts only if that
 * is needed. A record says how far the procedure has come, and is also its lock: the same command joins or continues
 * it, and one that would disturb it is refused. --dry-run, the progress lines and "status" print the table's texts.
 *
 * A new procedure gets a line in list.c, which is how the tests find it.
 */
#pragma once

#include "daemon/failoverctl/orders/orders.h"

struct run;

enum step_state {
        STEP_DONE,
        STEP_READY, /* the step is recorded, and then its act is called */
        STEP_WAITS,
        STEP_ENDS, /* the whole procedure: see run_end() */
};

enum step_place {
        STEP_HERE,
        STEP_ON_MASTER, /* the one that is noted as "master", or else the present one */
        STEP_ON_STANDBYS, /* one after the other */
};

struct step {
        const char *name; /* in the record, and so a format */
        const char *text; /* {service}, {node} and {master} are filled in; NULL: not worth a line */
        enum step_place place;
        bool (*applies)(const struct run *r); /* NULL: always */
        /* Called again and again, with a fresh status. NULL: the step is done once it has acted. */
        enum step_state (*look)(struct run *r);
        /* Complains if it fails. It is called again if the command dies before the next step is recorded. */
        enum ctl_exit (*act)(struct run *r);
        usec_t limit; /* of its waiting; 0: only that of the procedure */
        const char *binds; /* from this step on, why "cancel" cannot undo the procedure; or NULL */
        usec_t interval; /* between two looks, unless the look sets that of @r->waiting; 0: POLL_INTERVAL */
        const char *
                leaves; /* what Ctrl-C says in this step, in place of the record's advice; or NULL */
};

enum record_place {
        RECORD_IN_STORE,
        /* The others need not name a service, and their looks get no status unless they call run_fetch(). */
        RECORD_IN_FILE, /* it runs while no member does; the machine has one such record */
        /*
         * It takes no lock, and goes on without a record if it cannot write one. A repetition continues only if
         * the record's first step @stands, and otherwise begins anew, with all checks and questions. local.c
         * lists these names.
         */
        RECORD_IN_OWN_FILE,
        /*
         * The cluster itself shows how far it has come, so a repetition begins anew, and no other procedure can
         * refuse it. The command makes its own plan and prints its own progress. --timeout only replaces limits.
         */
        RECORD_NONE,
};

struct procedure {
        const char *name; /* a format */
        const char *
                command; /* what follows "failoverctl" to repeat it; {service}, {member} and {to} are filled in */
        const struct step *steps;
        size_t n_steps;
        usec_t limit; /* of all steps together; 0: --timeout applies to each step */

        bool covers_service; /* it conflicts with procedures on other nodes too */
        bool is_anywhere; /* it can be continued on another node */
        bool ends_alone; /* once it has its order, the member can finish without the command */
        enum record_place record;
        const char *undoes; /* the name of a local procedure whose record it may replace; or NULL */

        /* Before a new run: STEP_READY, or a reason to wait or to end. NULL: it may always begin. */
        enum step_state (*admit)(struct run *r);
        /* Adds hazards, a risk and the order to the plan of a new run; or NULL. */
        void (*assess)(struct run *r, struct plan *p);
        /*
         * The member has just finished the work of @record while no command was waiting. If its result still stands,
         * a repeated command only reports it. NULL: it begins anew. See also RECORD_IN_OWN_FILE.
         */
        bool (*stands)(const struct run *r, const json_t *record);
        /* Before this process takes an unfinished run up, which may be old; or NULL. */
        void (*resume)(struct run *r);
        /* For run_await(): the stage that the command on @node has announced, or "". */
        const char *(*ask_stage)(struct run *r, const char *node);
        /* Prints the result, and returns @exit_status. NULL: waiting_end(). */
        enum ctl_exit (*tell_end)(struct run *r, enum ctl_exit exit_status, const char *text);
};

#define STEPS(table) .steps = (table), .n_steps = sizeof(table) / sizeof((table)[0])

/* A procedure while this process carries it out, or follows it. */
struct run {
        struct ctl *c;
        const struct procedure *procedure;
        void *userdata;
        struct waiting waiting;

        /* Of the last status. See enum record_place. */
        const json_t *status, *service;
        char here[NAME_SIZE];

        /* Of the step at hand. */
        char node[NAME_SIZE]; /* that it is about */
        bool is_begun; /* it has been recorded, perhaps by an earlier command */
        bool has_acted; /* in this process */
        usec_t deadline;

        /*
         * What steps note for later ones; it is recorded with the next step. A member's record can be
         * written by anybody with the role "operate", so root must take no path or unit from it.
         */
        json_t *notes;
        char result[PROBLEM_TEXT_SIZE]; /* the last line, if all goes well */

        /* The rest is private. */
        const struct keeper *keeper;
        json_t *record;
        char command[PROBLEM_TEXT_SIZE], runner[NAME_SIZE];
        char text[PROBLEM_TEXT_SIZE]; /* of run_wait() or run_end() */
        char shown[PROBLEM_TEXT_SIZE];
        enum ctl_exit exit_status;
        bool has_complained;
        usec_t waits_since, heard;
        int64_t said; /* number of the agent's last line that was shown */
        int lock_fd, attendant_pid;
};

/* The first argument is the service. Returns the exit status; all is said by then. */
enum ctl_exit procedure_run(struct ctl *c, const struct procedure *p, void *userdata);

#define RUN_PRINTF(at) __attribute__((format(printf, at, (at) + 1)))
/* For a look. The operator is told what is awaited if that lasts. */
enum step_state run_wait(struct run *r, const char *format, ...) RUN_PRINTF(2);
enum step_state run_end(struct run *r, enum ctl_exit exit_status, const char *format, ...)
        RUN_PRINTF(3);
/* The same with CTL_NO, if a repetition could not finish it either. */
enum step_state run_give_up(struct run *r, const char *format, ...) RUN_PRINTF(2);
/* The same after ctl_fail() or ctl_complain() has said why. */
enum step_state run_end_told(struct run *r, enum ctl_exit exit_status);
/*
 * Waits for the command on another machine: STEP_DONE once @node has announced @stage, or any stage for NULL. If it
 * has announced STAGE_FAILED and a reason, this procedure ends too.
 */
enum step_state run_await(struct run *r, const char *node, const char *stage, const char *format,
                          ...) RUN_PRINTF(4);
#define STAGE_FAILED "failed: "
/* How long the step at hand has waited. */
usec_t run_waited(const struct run *r);
/* A @tell_end for a procedure whose steps print its result. */
enum ctl_exit run_tell_failure(struct run *r, enum ctl_exit exit_status, const char *text);
/* Renews the status. Returns whether the member here has answered, and knows the service. */
bool run_fetch(struct run *r);
/* Sends the order @url, which this procedure's own lock does not hinder. Complains if it is refused. */
enum ctl_exit run_post(struct run *r, const char *url);

/* Makes a step that is done on @node run there again. */
void run_undo_mark(struct run *r, const char *step, const char *node);

/* work.c: a step that the member here works on, from its order to its end. @name is that of the member's step. */

enum step_state work_look(struct run *r, const char *name);
/* For a step with a look of its own. Takes @work, by which the member can end the record. */
void work_note(struct run *r, json_t *work);
/* Makes the next look order it again. */
void work_forget(struct run *r);

/* orders/need.c */

/* Waits for a member that is starting, and has yet to catch up. */
enum step_state need_informed_member(struct run *r);
/* Like run_wait(), but refuses the command after some minutes, or after @timeout; --timeout overrides both. */
enum step_state need_wait_for_cluster(struct run *r, const char *why);
enum step_state need_wait(struct run *r, usec_t timeout, const char *why);
/* The reason of a failure is one thing; there may be more. Returns @exit_status. */
enum ctl_exit need_point_to_preflight(const struct ctl *c, enum ctl_exit exit_status);

/* list.c */

/* All of them, one after the other from @i = 0; NULL after the last. */
const struct procedure *procedure_at(size_t i);

/* cancel.c: waits until the cancellation that a member has noted in @record has worked, or cannot. */
enum ctl_exit procedure_follow_cancel(struct ctl *c, const json_t *record);

/* local.c: for "status" and "cancel" */

/* Whether a command with RECORD_IN_FILE lives. */
bool procedure_runs_here(const struct ctl *c);
/* Appends a problem for each record in a file. */
void procedure_add_local_problem(const struct ctl *c, json_t *problems);
/* Returns whether there was one to cancel. If so, all is said, and @ret is the exit status. */
bool procedure_cancel_local(struct ctl *c, enum record_place place, enum ctl_exit *ret);
