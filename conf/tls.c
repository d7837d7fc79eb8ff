/* The tls block: writing it turns TLS on, and its files have usual places. */
#include <errno.h>
#include <stdio.h>

#include "conf/checks/check.h"
#include "conf/internal.h"
#include "conf/values.h"

static int parse_domain(const struct conf_option *o, const char *value, void *field)
{
        (void)o;
        return value[0] && !host_name_is_valid(value) ? -EINVAL : add_text(value, field);
}

const struct conf_type type_domains = {
        .noun = "a domain",
        .accepted = "for example \"example.com\"",
        .size = sizeof(char **),
        .parse = parse_domain,
        .print = text_print,
        .release = release_texts,
        .list_max = CONF_DOMAINS_MAX,
};

int complete_tls(const struct loading *l, void *block)
{
        struct conf_tls *tls = block;

        if (!places_find(l->places, tls, "enabled"))
                tls->enabled = places_find(l->places, tls, NULL) ? CONF_TLS_ON : CONF_TLS_AUTO;
        return 0;
}

int check_tls(const struct loading *l, const void *block)
{
        const struct conf_tls *tls = block;
        const char *missing = !tls->ca_file[0]     ? "ca_file"
                              : !tls->cert_file[0] ? "cert_file"
                              : !tls->key_file[0]  ? "key_file"
                                                   : NULL;

        if (missing && (tls->ca_file[0] || tls->cert_file[0] || tls->key_file[0]))
                return REFUSE(l, tls, missing,
                              "%s is missing in this tls block; write ca_file, cert_file and "
                              "key_file for a CA of your own, or none of them",
                              missing);
        return 0;
}

static bool is_on_from(const struct conf *conf, enum conf_stage stage)
{
        return conf->tls.enabled == CONF_TLS_ON ||
               (conf->tls.enabled == CONF_TLS_AUTO && conf->tls.stage >= stage);
}

bool conf_tls_is_on(const struct conf *conf)
{
        return is_on_from(conf, CONF_CERTIFYING);
}

bool conf_tls_uses_cluster_ca(const struct conf *conf)
{
        return conf_tls_is_on(conf) && !conf->tls.ca_file[0];
}

bool conf_tls_is_required_of_peers(const struct conf *conf)
{
        return is_on_from(conf, CONF_AUTHENTICATING) && conf->tls.peers == CONF_REQUIRED;
}

bool conf_tls_is_required_of_clients(const struct conf *conf)
{
        return is_on_from(conf, CONF_CLOSED) && conf->tls.clients == CONF_REQUIRED;
}

struct conf_path conf_tls_path(const struct conf *conf, enum conf_tls_file file)
{
        const struct {
                const char *written, *usual;
        } files[] = {
                [CONF_TLS_DIR] = { "", "" },
                [CONF_TLS_CA] = { conf->tls.ca_file, "/ca.crt" },
                [CONF_TLS_CA_KEY] = { "", "/ca.key" },
                [CONF_TLS_CERT] = { conf->tls.cert_file, "/member.crt" },
                [CONF_TLS_KEY] = { conf->tls.key_file, "/member.key" },
        };
        struct conf_path path;

        if (files[file].written[0])
                (void)snprintf(path.s, sizeof(path.s), "%s", files[file].written); /* both fit */
        else
                (void)snprintf(path.s, sizeof(path.s), "%s/tls%s", conf->node.data_dir,
                               files[file].usual);
        return path;
}
