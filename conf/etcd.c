/* The etcd block: it is in use if it has endpoints. */
#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#include "conf/checks/check.h"
#include "conf/values.h"

enum { ENDPOINTS_MAX = 9 };

static int parse_etcd_url(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        if (value[0] && (fnmatch("http?(s)://+([!/?#@ \t])?(/)", value, FNM_EXTMATCH) != 0))
                return -EINVAL;
        return add_text(value, field);
}

const struct conf_type type_etcd_urls = {
        .noun = "a URL",
        .accepted = "one without user or path, for example \"https://etcd1.example.com:2379\"",
        .size = sizeof(char **),
        .parse = parse_etcd_url,
        .print = text_print,
        .release = release_texts,
        .list_max = ENDPOINTS_MAX,
};

bool conf_has_etcd(const struct conf *conf)
{
        return conf->etcd.endpoints && conf->etcd.endpoints[0];
}

static int check_together(const struct loading *l, const char *key, const char *value,
                          const char *other_key, const char *other_value)
{
        if (!value[0] == !other_value[0])
                return 0;
        return REFUSE(l, &l->conf->etcd, value[0] ? key : other_key,
                      "%s is missing in this etcd block; write both %s and %s, or neither",
                      value[0] ? other_key : key, key, other_key);
}

int check_etcd(const struct loading *l, const void *block)
{
        const struct conf_etcd *etcd = block;
        bool has_tls_files = etcd->ca_file[0] || etcd->cert_file[0];
        int r;

        if (!conf_has_etcd(l->conf) && (has_tls_files || etcd->user[0]))
                return REFUSE(l, etcd, NULL,
                              "endpoints is missing in this etcd block; write for example "
                              "endpoints = { \"https://etcd1.example.com:2379\" }");
        for (size_t i = 0; has_tls_files && etcd->endpoints[i]; i++)
                if (strncmp(etcd->endpoints[i], "https:", strlen("https:")) != 0)
                        return REFUSE(l, etcd, "endpoints",
                                      "endpoints: %s would not use the certificates of this etcd "
                                      "block; write https://",
                                      etcd->endpoints[i]);
        r = check_together(l, "cert_file", etcd->cert_file, "key_file", etcd->key_file);
        return r < 0 ? r
                     : check_together(l, "user", etcd->user, "password_file", etcd->password_file);
}
