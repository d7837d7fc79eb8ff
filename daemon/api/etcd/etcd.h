/* etcd's other paths: /version and /v2/stats. */
#pragma once

#include "daemon/api/internal.h"

/* Answers @r and returns true if its path is one of them. */
bool api_etcd(struct api *a, struct http_request *r);
