/* The first line that an agent hears, and hears again when something in it has changed. */
#pragma once

#include <jansson.h>

#include "conf/conf.h"

enum { AGENT_PROTOCOL = 1 };

struct agent;

/* Of what it tells. */
struct hello {
        const struct conf *conf;
        const struct conf_service *service;
        const struct conf_database *database;
        const struct conf_place *places; /* of the members, by the cluster's own list */
        size_t n_places; /* 0: that is not known */
};

/* Both are NULL without memory. */
json_t *agent_hello_make(const struct hello *h);
json_t *agent_hello(const struct agent *a);

/* Valid until the configuration or the member list changes. */
struct hello_member {
        const char *name;
        const struct address *address;
};

/* The members that the hello names, this node included. Returns how many. */
size_t agent_hello_members(const struct agent *a, struct hello_member ret[static MEMBERS_MAX]);

/* For failoverd-cloud. It has the credentials of our own environment in it. */
json_t *agent_hello_elastic(const struct conf *conf, const struct conf_service *s,
                            const struct conf_elastic_ip *e);
