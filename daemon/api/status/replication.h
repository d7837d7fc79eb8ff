/* What is promised of a service's commits, and what a failover could lose, as JSON. Private to the API. */
#pragma once

#include "daemon/api/internal.h"

/* Adds "replication" and "possible_loss" to @object, if the service has a database. */
void api_put_replication(struct api *a, const struct api_target *t, json_t *object);
