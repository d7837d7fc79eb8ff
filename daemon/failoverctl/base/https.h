/* How failoverctl speaks TLS: whom it trusts, and what it shows. */
#pragma once

#include <curl/curl.h>

#include "daemon/failoverctl/ctl.h"

/* Completes the options by the environment. Returns false after a complaint. */
bool ctl_https_complete(struct ctl_options *o);

/* Turns the prepared question to @e for @path into one by TLS. Returns a list to release after it. */
struct curl_slist *ctl_https_prepare(const struct ctl *c, const struct ctl_endpoint *e,
                                     const char *path, CURL *curl);
