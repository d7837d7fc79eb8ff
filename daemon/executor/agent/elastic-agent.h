/* The process of failoverd-cloud for one elastic address. */
#pragma once

#include "daemon/executor/service.h"
#include "daemon/executor/supervisor.h"

struct elastic_events {
        void (*changed)(struct service *s); /* the status */
        void (*idle)(struct service *s); /* may_act is false now */
};

/* What the agent has said last; see docs/design/clouds.md. */
struct elastic_status {
        uint64_t epoch;
        char state[16]; /* "held", "not held" or "unknown" */
        char reason[REASON_SIZE];
        char obstacle[REASON_SIZE];
        bool is_stuck;
        bool is_in_place;
        bool is_proved;
};

struct elastic_agent {
        struct service *service;
        const struct conf_elastic_ip *conf;
        const struct elastic_events *events;
        struct user user;
        struct supervisor supervisor;
        struct timer *timer; /* for its timeout, while it runs */
        struct instant heard;
        unsigned n_failures; /* ends since it last knew where the address is */

        bool may_act; /* it was given a hold, and has neither confirmed the release nor ended */
        uint64_t n_instructions;

        struct elastic_status status;
};

int elastic_agent_new(struct service *s, const struct conf_elastic_ip *conf,
                      const struct elastic_events *events, struct elastic_agent **ret);
void elastic_agent_free(struct elastic_agent *a);

/* Sends the hold, or the release, as the service is now. */
void elastic_agent_instruct(struct elastic_agent *a);
