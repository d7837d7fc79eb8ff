/* The etcd block: endpoints in it make an external etcd the cluster's store. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conf/checks/check.h"
#include "conf/internal.h"
#include "conf/values.h"

/* The form is http://HOST:PORT or the same with https. A final slash is dropped. */
static int parse_endpoint(const struct conf_option *o, const char *value, void *field)
{
        char url[CONF_VALUE_MAX];
        const char *host, *port;
        size_t n = strlen(value);

        (void)o;
        if (n == 0)
                return add_text(value, field);
        (void)snprintf(url, sizeof(url), "%.*s", (int)(n - (value[n - 1] == '/')), value);
        if (strncmp(url, "http://", strlen("http://")) != 0 &&
            strncmp(url, "https://", strlen("https://")) != 0)
                return -EINVAL;
        host = strstr(url, "//") + 2;
        port = strrchr(host, ':');
        if (strpbrk(host, " \t/?#@,") || !port || port == host || !port[1] ||
            port[1 + strspn(port + 1, "0123456789")] != '\0' ||
            strtoul(port + 1, NULL, 10) > UINT16_MAX)
                return -EINVAL;
        return add_text(url, field);
}

const struct conf_type type_etcd_endpoints = {
        .noun = "a URL of etcd",
        .accepted = "for example \"https://10.0.0.21:2379\", or several as { \"...\", \"...\" }",
        .size = sizeof(char **),
        .parse = parse_endpoint,
        .print = text_print,
        .release = release_texts,
        .list_max = CONF_ETCD_ENDPOINTS_MAX,
};

size_t conf_etcd_count_endpoints(const struct conf_etcd *etcd)
{
        size_t n = 0;

        while (etcd->endpoints && etcd->endpoints[n])
                n++;
        return n;
}

uint16_t conf_etcd_split(const char *endpoint, char ret_host[static CONF_VALUE_MAX])
{
        const char *host = strstr(endpoint, "//") + 2, *colon = strrchr(host, ':');
        int n_brackets = host[0] == '[' && colon[-1] == ']';

        (void)snprintf(ret_host, CONF_VALUE_MAX, "%.*s", (int)(colon - host) - 2 * n_brackets,
                       host + n_brackets);
        return (uint16_t)strtoul(colon + 1, NULL, 10);
}

bool conf_etcd_host_name(const char *endpoint, char ret[static CONF_VALUE_MAX])
{
        struct address address;

        (void)conf_etcd_split(endpoint, ret);
        return address_parse(ret, &address) < 0 && !strchr(ret, ':') && strlen(ret) < HOST_SIZE;
}

/* With its final slash, one prefix is never the beginning of its neighbour's. */
int complete_etcd(const struct loading *l, void *block)
{
        struct conf_etcd *etcd = block;
        size_t n = strlen(etcd->prefix);
        char prefix[CONF_VALUE_MAX];

        if (n == 0)
                (void)snprintf(prefix, sizeof(prefix), "/failoverd/%s/", l->conf->cluster.name);
        else
                (void)snprintf(prefix, sizeof(prefix), "%s%s", etcd->prefix,
                               etcd->prefix[n - 1] == '/' ? "" : "/");
        return text_set(prefix, &etcd->prefix);
}

static int check_both(const struct loading *l, const struct conf_etcd *etcd, const char *key_a,
                      const char *a, const char *key_b, const char *b)
{
        if (!a[0] == !b[0])
                return 0;
        return REFUSE(l, etcd, a[0] ? key_a : key_b,
                      "%s is missing in this etcd block; write both %s and %s, or neither",
                      a[0] ? key_b : key_a, key_a, key_b);
}

int check_etcd(const struct loading *l, const void *block)
{
        const struct conf_etcd *etcd = block;
        int r = check_both(l, etcd, "cert_file", etcd->cert_file, "key_file", etcd->key_file);

        if (r == 0)
                r = check_both(l, etcd, "user", etcd->user, "passfile", etcd->passfile);
        for (size_t i = 0; r == 0 && i < conf_etcd_count_endpoints(etcd); i++)
                if (strncmp(etcd->endpoints[i], "http:", strlen("http:")) == 0 &&
                    (etcd->ca_file[0] || etcd->cert_file[0]))
                        r = REFUSE(l, etcd, "endpoints",
                                   "endpoints: %s would not use the certificates in this block; "
                                   "write https://",
                                   etcd->endpoints[i]);
        return r;
}
