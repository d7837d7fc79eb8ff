/* The elastic addresses of a service: each has an agent, failoverd-cloud, which hears the holds while they are wanted. */
#pragma once

#include "conf/conf.h"
#include "daemon/executor/agent/steps.h"
#include "daemon/executor/holding.h"

struct elastic_agent;

struct elastic {
        struct holding holding;
        struct elastic_agent *agents[CONF_ELASTIC_IPS_MAX];
        size_t n;
        bool is_wanted;
        struct instant unwanted_since;
        bool has_step; /* the engine waits for the end of */
        struct step step;
};

/* The agents start with the event loop. */
int elastic_new(struct service *s);
void elastic_done(struct service *s);

/* They come and go with the other addresses. */
void elastic_want(struct service *s, bool is_wanted);

/*
 * Behind the step that removes the addresses the engine gives the lease back, so no call may be under way. Returns true
 * if one may be: then @step is answered from here, within the limit of such steps.
 */
bool elastic_delays(struct service *s, const struct step *step);

/* Tells a new engine where they are. */
void elastic_greet(struct service *s);
