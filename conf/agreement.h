/* The checksums of conf_service_digests() for a member that only votes, and so sends no report on a service. */
#pragma once

#include <jansson.h>

#include "conf/conf.h"

/* A new object with an array for each service that this node does not hold. This is a format. */
json_t *conf_voter_digests(const struct conf *conf);

/* What @services lacks is 0. */
struct option_digests conf_voter_digests_read(const json_t *services, const char *service);
