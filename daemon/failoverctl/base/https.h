/* How failoverctl speaks TLS: whom it trusts, and what it shows. */
#pragma once

#include <curl/curl.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/tls/tls.h"

/* Completes the options by the environment. Returns false after a complaint. */
bool ctl_https_complete(struct ctl_options *o);

/* The hosts for which the certificate of @e may be issued: at least one. */
void ctl_https_hosts(const struct ctl *c, const struct ctl_endpoint *e, struct tls_hosts *ret);

struct ctl_https_target {
        const char *host; /* one of ctl_https_hosts(); "": that of the endpoint */
        const char *path;
};

/* Turns the prepared question to @e into one by TLS. Returns a list to release after it. */
struct curl_slist *ctl_https_prepare(const struct ctl *c, const struct ctl_endpoint *e,
                                     const struct ctl_https_target *target, CURL *curl);
