/*
 * What an order would put at stake, judged from one member's status. These are the only such rules:
 * the member applies them to orders and dry runs, and failoverctl and the page show its answer.
 *
 * Pure: JSON in, JSON out. failoverctl applies them itself if the member does not answer in time. Any
 * key of the status may be missing.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "conf/conf.h"

/* The names are an interface. */
enum hazard_kind {
        /* It provably stops the service, or gives two masters. The member refuses it unless forced. */
        HAZARD_REFUSED,
        HAZARD_OUTAGE, /* it can cause one; failoverctl needs --force */
        HAZARD_LOSS, /* it can lose data, or ends failover for good; failoverctl needs a confirmation */
        HAZARD_WEAKER, /* it takes a healthy standby or a needed vote away; a terminal is asked */
        HAZARD_NOTE,
        HAZARD_KINDS,
};

/* Strings that do not apply are NULL. */
struct hazard_order {
        /* As in the order's path; or restart-all, maintenance, drain, stop or member-remove. */
        const char *verb;
        const char *service;
        const char *
                node; /* the target of a move, or the node concerned; NULL: the successor, or this one */
        const char *master; /* keep, alone or off */
        const char *method; /* of a bootstrap */
        bool is_scheduled;
};

/* Whether there are rules for @verb, and whether they are about one service. */
bool hazards_know(const char *verb);
bool hazards_need_service(const char *verb);

/*
 * Returns a new array of { kind, code, text }, the gravest first. One with "rechecked" rests on a probe
 * that the order repeats before it changes anything, so it only predicts a failure. @conf is that of the
 * member, or NULL.
 */
json_t *hazards_find(const json_t *status, const struct conf *conf,
                     const struct hazard_order *order);

/* A kind of a later version counts as a note. */
enum hazard_kind hazard_kind(const json_t *hazard);
/* The text of the first in @list that is @kind or graver, or NULL. */
const char *hazards_first(const json_t *list, enum hazard_kind kind);

/* The text of those in @list with "needs_consent", as a new JSON string; or NULL. */
json_t *hazards_to_accept(const json_t *list);

/* Why a drain would leave this @service of the status where it is, or NULL. */
const char *hazards_drain_obstacle(const json_t *service);
