/* What the files of rules share. */
#pragma once

#include "daemon/hazards/hazards.h"
#include "daemon/problems/problems.h"
#include "system/json.h"

/* An order that is being judged. */
struct hazard_case {
        const json_t *status;
        const struct conf *conf; /* or NULL */
        const struct hazard_order *order;
        const json_t *service; /* of an order that is about one */
        const char *node; /* that the order names, or else the member itself */
        json_t *list;
};

typedef void hazard_rule(const struct hazard_case *c);

/* hazards.c */

/* Returns the new entry, which the list owns. */
json_t *hazard_add(const struct hazard_case *c, enum hazard_kind kind, const char *code,
                   const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Adds the text of a problem that @node has in the order's service. Returns the entry, or NULL. */
json_t *hazard_add_problem(const struct hazard_case *c, const char *node, enum problem_code code);
/* These return NULL if there is none of that @name. */
const json_t *hazard_node(const json_t *service, const char *name);
const json_t *hazard_member(const json_t *status, const char *name);

/* standbys.c */

bool hazard_is_healthy_standby(const json_t *service, const char *name);
/* Whether commits complete now, and would wait without the standby @name. */
bool hazard_commits_need(const json_t *service, const char *name);
hazard_rule hazards_of_clone, hazards_of_restart, hazards_of_restart_all;

/* masters.c */

/* Adds what @service would lose in a change of master to the node @to. */
void hazard_add_costs(const struct hazard_case *c, const json_t *service, const char *to);
/* Says what becomes of a scheduled switchover of @service, if it has one. */
void hazard_add_schedule(const struct hazard_case *c, const json_t *service, const char *fate);
#define HAZARD_VOIDS_SCHEDULE "is dropped if the master changes now"
hazard_rule hazards_of_switchover, hazards_of_failover, hazards_of_bootstrap, hazards_of_pause;
hazard_rule hazards_of_resume, hazards_of_promote, hazards_of_secede, hazards_of_remove;

/* members.c */

hazard_rule hazards_of_maintenance, hazards_of_drain, hazards_of_stop, hazards_of_member_remove;
