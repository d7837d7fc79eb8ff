/* The command line comes first, then the environment, then this member's own files. */
#include "daemon/failoverctl/base/https.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "election/base/compat.h"
#include "election/base/memory.h"

static bool complete(const char **path, const char *variable)
{
        const char *value = getenv(variable);

        if (!*path && value && value[0])
                *path = value;
        if (!*path || access(*path, R_OK) == 0)
                return true;
        fprintf(stderr, "failoverctl: cannot read %s: %s\n", *path, strerror(errno));
        return false;
}

bool ctl_https_complete(struct ctl_options *o)
{
        if (!complete(&o->cacert, "FAILOVERCTL_CACERT") ||
            !complete(&o->cert, "FAILOVERCTL_CERT") || !complete(&o->key, "FAILOVERCTL_KEY"))
                return false;
        if (o->cert || !o->key)
                return true;
        fputs("failoverctl: --key needs --cert\n", stderr);
        return false;
}

/* libcurl copies what it is told, and fails only for want of memory, which the transfer reports. */
static void name_files(const struct ctl *c, CURL *curl)
{
        const char *cacert = c->options.cacert, *cert = c->options.cert, *key = c->options.key;
        struct conf_path own_ca, own_cert, own_key;

        if (c->conf && conf_tls_is_on(c->conf)) {
                own_ca = conf_tls_path(c->conf, CONF_TLS_CA);
                own_cert = conf_tls_path(c->conf, CONF_TLS_CERT);
                own_key = conf_tls_path(c->conf, CONF_TLS_KEY);
                cacert = cacert ? cacert : own_ca.s;
                if (!cert && access(own_key.s, R_OK) == 0) {
                        cert = own_cert.s;
                        key = own_key.s;
                }
        }
        if (cacert) {
                (void)curl_easy_setopt(curl, CURLOPT_CAINFO, cacert);
                (void)curl_easy_setopt(curl, CURLOPT_CAPATH, NULL); /* and none of the system's */
        }
        (void)curl_easy_setopt(curl, CURLOPT_SSLCERT, cert);
        (void)curl_easy_setopt(curl, CURLOPT_SSLKEY, key);
}

/* A member whose name is known must show its own certificate, at whatever address it lives. */
void ctl_https_hosts(const struct ctl *c, const struct ctl_endpoint *e, struct tls_hosts *ret)
{
        if (e->name[0] && c->conf && conf_tls_is_on(c->conf)) {
                tls_member_hosts(c->conf, e->name, ret);
                return;
        }
        (void)snprintf(ret->list[0], HOST_SIZE, "%s", e->name); /* fits */
        ret->n = 1;
        /* Without a configuration, its domain is unknown. The address counts, as for --endpoint. */
        if (e->name[0] && !c->conf)
                ret->list[ret->n++][0] = '\0';
}

struct curl_slist *ctl_https_prepare(const struct ctl *c, const struct ctl_endpoint *e,
                                     const struct ctl_https_target *target, CURL *curl)
{
        const char *host = target->host[0] ? target->host : e->host_port;
        bool is_ipv6 = strchr(target->host, ':');
        char url[CTL_URL_SIZE + sizeof(e->host_port) + sizeof("https://[]")];
        char place[sizeof(e->host_port) + sizeof("::")];
        struct curl_slist *places;

        (void)snprintf(url, sizeof(url), is_ipv6 ? "https://[%s]%s" : "https://%s%s", host,
                       target->path);
        (void)snprintf(place, sizeof(place), "::%s", e->host_port); /* both fit */
        places = curl_slist_append(NULL, place);
        if (!places)
                memory_end(0);
        (void)curl_easy_setopt(curl, CURLOPT_URL, url);
        (void)curl_easy_setopt(curl, CURLOPT_COMPAT_PROTOCOLS, (long)CURLPROTO_HTTPS);
        (void)curl_easy_setopt(curl, CURLOPT_CONNECT_TO, places);
        name_files(c, curl);
        return places;
}
