/*
 * What a command does before it changes roles or data: it describes the change in a plan, and goes
 * on only if plan_approve() agrees. Such a command has CTL_OPTION_DRY_RUN, and CTL_OPTION_FORCE and
 * CTL_OPTION_YES if its hazards call for them. What is hazardous, the member says: see plan_consult().
 */
#pragma once

#include "daemon/failoverctl/ctl.h"
#include "daemon/hazards/hazards.h"
#include "daemon/problems/problems.h"

enum { PLAN_TEXT_SIZE = 512, PLAN_STEPS_SIZE = 16 * 1024 };

struct plan {
        struct ctl *c;
        void *userdata;
        bool is_of_node; /* no service is named, so plan_make() passes the whole status */
        const char *order; /* its URL, so that the member can object beforehand; or NULL */
        bool must_try; /* that order first, even if nothing else is asked */
        char hazard[PLAN_TEXT_SIZE]; /* why clients could suffer an outage, or "" */
        char risk[PLAN_TEXT_SIZE]; /* what the operator must confirm, or "" */
        const char *question; /* on a terminal; NULL: the risk, and whether to go on */
        bool is_forecast; /* the hazard is why the order itself would fail, even with --force */
        char weakening
                [PLAN_TEXT_SIZE]; /* what only an operator at a terminal is asked about, or "" */
        char notes[4 * PLAN_TEXT_SIZE]; /* one warning on each line */
        char steps[PLAN_STEPS_SIZE]; /* one on each line */
        json_t *details; /* borrowed: more keys for the JSON of a dry run; or NULL */
};

#define PLAN_PRINTF __attribute__((format(printf, 2, 3)))
void plan_step(struct plan *p, const char *format, ...) PLAN_PRINTF;
/* Only the first hazard is kept. */
void plan_hazard(struct plan *p, const char *format, ...) PLAN_PRINTF;

/* A new array: the hazards of @order, according to the member that has sent the last status. */
json_t *plan_fetch_hazards(struct ctl *c, const struct hazard_order *order);
/* Adds them to the plan. Unless the plan is of the node, @order is about the command's service. */
void plan_consult(struct plan *p, struct hazard_order order);

/*
 * Fetches the status here, and lets @describe fill the plan for the service that the command line
 * names. A hazard may rest on an old probe, so this is repeated for some seconds while there is one.
 * Complains if the member does not answer, or does not know the service.
 */
enum ctl_exit plan_make(struct plan *p, void (*describe)(struct plan *p, const json_t *service));

/*
 * Returns whether to go on. If not, all is said, and @ret is the exit status. In this order: the
 * member objects to the order or its arguments; there is a hazard and no --force; --dry-run prints
 * the steps; the risk is not confirmed; an operator objects to the weakening.
 */
bool plan_approve(const struct plan *p, enum ctl_exit *ret);
/* The same for a command that makes a plan only for --dry-run. Returns the exit status. */
enum ctl_exit plan_judge(const struct plan *p);

/* Whether somebody at a terminal can answer a question. */
bool ctl_has_operator(const struct ctl *c);
