/* What the providers for Google Cloud share. The fact "instance" is "projects/P/zones/Z/instances/NAME". */
#pragma once

#include "actions/cloud/provider.h"

#define GCP_ENDPOINT "https://compute.googleapis.com/compute/v1"

int gcp_prepare(struct cloud *c);

/* Of a link to a resource, what begins with "projects/"; or "". */
const char *gcp_name(const char *link);

/* The path of @rest in this machine's project. */
const char *gcp_in_project(struct cloud *c, const char *rest);

int gcp_get_instance(struct cloud *c, json_t **ret);

/* Makes the call, and waits for its operation. */
int gcp_change(struct cloud *c, struct call *call);
