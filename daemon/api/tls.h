/* TLS as the API shows and manages it. */
#pragma once

#include "daemon/api/internal.h"

/* Whether @r may be served on the connection that it came by; if not, it has been answered. */
bool api_tls_admits(struct api *a, struct http_request *r);

/* tls-status.c: certificates, connections, refusals, and what an operator should do something about. */
json_t *api_tls_status(const struct api *a);
