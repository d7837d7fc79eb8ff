/*
 * The tests from outside. Each voting member tries to open a connection to a service's databases, on
 * several *ways*, and tells the others its results. docs/design/reach.md has the rules.
 */
#pragma once

#include "election/service/service.h"

/* The numbers are a format. */
enum reach_result {
        RESULT_NONE, /* there is nothing to test on that way now */
        RESULT_ASKED, /* no result since the master's last question */
        RESULT_REACHED,
        RESULT_FAILING, /* but not yet for long enough to be sure */
        RESULT_FAILED,
        RESULT_UNTRIED, /* the tester's own machine has not run the test */
        REACH_RESULTS,
};

struct reach_test {
        enum reach_result result;
        bool counts; /* a failure says something about the database, and not about the tester */
};

/* What one member has found. */
struct reach_results {
        struct instant heard; /* NEVER: it has said nothing */
        uint64_t epoch, question; /* of the master that it knew */
        struct reach_test ways[REACH_WAYS];
};

struct node_reach {
        struct reach_results members[MEMBERS_MAX + 1]; /* by id; our own are among them */
        struct reach_failure {
                struct instant since;
                unsigned n_rounds;
        } failures[REACH_WAYS];
        uint64_t round; /* the id of the last one, */
        struct instant round_began;
        uint64_t awaited; /* and its ways that have no result yet */
        bool is_due; /* the next one, at once */
        struct instant retry_at; /* the next one after a failure; NEVER: no hurry */
        struct instant look_at; /* nothing has changed, so a look before then is a waste */
        bool has_news; /* for the other members */
        struct instant repeat_at; /* they are told again then */
};

struct node_service;

static inline uint64_t reach_way_bit(unsigned way)
{
        return UINT64_C(1) << way;
}

/* reach.c */
void service_reach_look(struct service_node *n, size_t service);
void service_reach_knocked(struct service_node *n, size_t service, const struct node_knock *knock);
void service_reach_configure(struct node_service *s, const struct node_doors *doors);
struct instant service_reach_deadline(const struct node_service *s);

/* reach-message.c */
void service_reach_tell(struct service_node *n, struct node_service *s);

/* reach-judge.c */
/* A member that reaches the database on @way, or nobody. */
node_id service_reach_finder(const struct service_node *n, const struct node_service *s,
                             unsigned way);
bool service_reach_any_standby(const struct reach_results *results);
/* Brings the verdicts in the view up to date. */
void service_reach_judge(const struct service_node *n, struct node_service *s);
