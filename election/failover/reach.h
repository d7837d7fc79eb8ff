/*
 * What the other members' tests say about a service's databases: whether a new connection gets
 * through to them. election/service/reach-judge.c arrives at it; docs/design/reach.md has the rules.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/names.h"

enum { REACH_TEXT_SIZE = 160 };

enum reach_verdict {
        REACH_UNTESTED, /* nobody reaches it, and nobody's failure counts */
        REACH_PENDING, /* a result that would count is still to come */
        REACH_PASSED,
        REACH_DISPUTED, /* of a master: one member reaches it, and another one no longer does */
        REACH_UNKNOWN, /* of a master: its address has closed to the members, but perhaps not to clients */
        REACH_FAILED,
};

/* Why a verdict about the master that names no fault is no proof either. */
enum reach_gap {
        REACH_GAP_NONE,
        REACH_GAP_PUT_OFF, /* a test that would count has not been run, mostly to keep the rate low */
        REACH_GAP_NO_CLIENT, /* the members are kept out of the virtual IPs, and no client has come */
};

struct reach_verdicts {
        uint64_t epoch, question; /* of the master's report for which they hold */
        enum reach_verdict master;
        enum reach_gap gap;
        char text[REACH_TEXT_SIZE]; /* who reaches the master, or does not, and where */
        node_set finders; /* all who reach it there */
        enum reach_verdict standbys[MEMBERS_MAX + 1]; /* by node */
        node_id testers[MEMBERS_MAX + 1]; /* by node: who has passed or failed */
};

/* The part of a node's report that is about these tests. All zero from earlier versions. */
struct reach_report {
        bool is_tested; /* its service has such tests */
        bool is_closed; /* as a standby, it has failed them */
        bool is_on_trial; /* it is a new master that awaits its test, and may still hand the service on */
        bool is_final; /* its last hand-over must not be taken back */
        node_id returns_to; /* it has failed as the master, and gives or has given the service to that node */
        char failure[REACH_TEXT_SIZE]; /* why; a format: members reject a longer text */
        uint64_t question; /* a master changes this to have all tests repeated at once */
};
