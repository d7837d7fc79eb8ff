/*
 * failoverctl drill: a real fault on the master's machine, caused and measured from that machine.
 * plan.c decides whether it is safe, fault.c causes it, watch.c measures and judges it, and drill.c
 * is the command.
 */
#pragma once

#include <sys/types.h>

#include "daemon/failoverctl/procedure/procedure.h"
#include "netlink/gate.h"

enum drill_fault { DRILL_CRASH, DRILL_ISOLATE, DRILL_BLIP, DRILL_FAULTS };

enum { DRILL_TEXT_SIZE = 1024 };

/* A service whose master the fault hits. */
struct drill_service {
        const struct conf_service *conf;

        /* Before the fault. */
        int64_t epoch;
        usec_t ttl; /* as failoverd runs, which the files may no longer say */
        bool is_synchronous; /* a failover loses no acknowledged commit */
        bool restarts_in_place; /* after a crash */
        int64_t server_pid, server_start; /* of the database on this machine, or 0 */
        int64_t n_splits; /* how often this member has seen two masters */

        /* After it. */
        const char *master; /* who serves it, or NULL */
        usec_t outage; /* 0: it has not ended */
        bool is_counted; /* the next two are known */
        int64_t n_lost;
        usec_t lost_span; /* from the first lost commit to the last */
};

struct drill {
        struct ctl *c;
        enum drill_fault fault;
        const char *name; /* of the service that the operator has named */
        const char *here;
        const char *plan; /* as it was confirmed */
        int signals; /* a descriptor */
        uint64_t lock_index; /* 0: it has no lock */
        bool is_announced; /* in the history */
        struct drill_service services[SERVICES_MAX];
        size_t n_services;
        usec_t length; /* of an isolation, at most */
        struct netlink_filter *filter; /* only during an isolation */
        usec_t began; /* by ctl_now(); 0: there was no fault */
        uint64_t began_wall;
        char text[DRILL_TEXT_SIZE]; /* why it was refused, or has not passed */
};

/* Sets the text, and returns false. So do all of the following functions if they fail. */
bool drill_fail(struct drill *d, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The local member's status, or NULL. */
json_t *drill_status(struct drill *d);
/* Whether @status has no problem and no pending evidence. */
bool drill_is_well(struct drill *d, const json_t *status);
/* The HTTP status of the health check that says whether @member serves @s; 0 without an answer. */
int drill_ask_health(struct drill *d, const struct drill_service *s, const char *member);

/* Checks that the fault is safe now, fills in the services, and tells @plan what will happen. */
bool drill_plan(struct drill *d, FILE *plan);

bool drill_begin_fault(struct drill *d);
/* Ends an isolation, if there is one. */
void drill_end_fault(struct drill *d);

/* The last step, which follows the cluster until it is well again. CTL_YES: the drill has passed. */
enum step_state drill_watch(struct run *r);
