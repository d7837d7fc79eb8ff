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
        RESULT_UNTRIED, /* the tester has not run the test, or may not yet */
        RESULT_LAPSED, /* failed at an address, but the firewall may just have been tightened */
        RESULT_USED, /* only from the master: a client has connected at that address */
        REACH_RESULTS,
};

struct reach_test {
        enum reach_result result;
        bool counts; /* a failure says something about the database, and not about the tester */
};

/* In the results of others: an address of the service that this member's files do not have. */
enum { REACH_WAY_FOREIGN = REACH_WAYS };

/* ufw's "limit" locks a host out at its sixth connection in 30 s. */
enum { REACH_RATE_MAX = 5 };

/* What one member has found. */
struct reach_results {
        struct instant heard; /* NEVER: it has said nothing */
        uint64_t epoch, question; /* of the master that it knew */
        struct reach_test ways[REACH_WAYS + 1];
        struct address foreign;
};

struct node_reach {
        struct reach_results members[MEMBERS_MAX + 1]; /* by id; our own are among them */
        uint64_t passed[MEMBERS_MAX + 1]; /* by id: the ways that have worked under this master */
        uint64_t stopped; /* those of our own that have stopped working under it */
        uint64_t lapsed; /* the ways on which our failure is RESULT_LAPSED */
        struct instant doubted_at; /* a way to the master last stopped working for somebody */
        struct reach_failure {
                struct instant since, tried_at;
                unsigned n_tries;
        } failures[REACH_WAYS];
        struct instant answers[MEMBERS_MAX + 1]
                              [REACH_RATE_MAX]; /* each node's last, newest first */
        unsigned failed_logins; /* two bits for each node, from its report */
        uint64_t round; /* the id of the last one, */
        struct instant round_began;
        uint64_t awaited; /* and its ways that have no result yet */
        uint64_t due; /* the ways of the next one */
        struct instant idle_at; /* all ways are due then */
        struct instant retry_at; /* the next try after a failure; NEVER: no hurry */
        struct instant look_at; /* nothing has changed, so a look before then is a waste */
        bool has_news; /* for the other members */
        struct instant repeat_at; /* they are told again then */
};

struct node_service;

static inline uint64_t reach_way_bit(unsigned way)
{
        return UINT64_C(1) << way;
}

static inline bool reach_leads_to_master(unsigned way)
{
        return way == REACH_WAY_MASTER || way >= REACH_WAY_ADDRESS;
}

static inline bool reach_is_failure(enum reach_result result)
{
        return result == RESULT_FAILING || result == RESULT_FAILED || result == RESULT_LAPSED;
}

/* reach.c */
void service_reach_look(struct service_node *n, size_t service);
void service_reach_knocked(struct service_node *n, size_t service,
                           const struct node_syn_probe *probe);
void service_reach_used(struct service_node *n, size_t service, const struct node_arrivals *a);
/* The results of @member have changed. */
void service_reach_noted(const struct service_node *n, struct node_service *s, node_id member);
void service_reach_configure(struct node_service *s, const struct node_doors *doors);
struct instant service_reach_deadline(const struct node_service *s);

/* reach-message.c */
void service_reach_tell(struct service_node *n, struct node_service *s);

/* reach-judge.c */
/* The members that have @result on @way, since the master's last question. */
node_set service_reach_members_with(const struct service_node *n, const struct node_service *s,
                                    unsigned way, enum reach_result result);
bool service_reach_any_standby(const struct reach_results *results);
/* Brings the verdicts in the view up to date. */
void service_reach_judge(const struct service_node *n, struct node_service *s);
