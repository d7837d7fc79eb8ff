/*
 * Whose a certificate is. The cluster's CA writes the member's name into it. A company's CA writes
 * the full host name or the address, and also serves other clusters whose members have our names.
 */
#include <string.h>

#include "conf/conf.h"
#include "daemon/tls/internal.h"

_Static_assert(1 + CONF_DOMAINS_MAX + 2 <= TLS_HOSTS_MAX, "name, domains, host name, address");

/* @own may be NULL. */
static void find_domains(const struct conf *conf, X509 *own, struct tls_hosts *ret)
{
        ret->n = 0;
        for (char *const *domain = conf->tls.domains; *domain; domain++)
                (void)snprintf(ret->list[ret->n++], HOST_SIZE, "%s", *domain); /* fits */
        if (ret->n == 0 && own)
                certificate_domains(own, conf->node.name, ret);
        if (ret->n > CONF_DOMAINS_MAX)
                ret->n = CONF_DOMAINS_MAX;
}

/* The member's name, and that name in each domain. */
static void find_hosts(const struct conf *conf, X509 *own, const char *name, struct tls_hosts *ret)
{
        struct tls_hosts domains = { .n = 0 };

        if (!conf_tls_uses_cluster_ca(conf))
                find_domains(conf, own, &domains);
        (void)snprintf(ret->list[0], HOST_SIZE, "%s", name); /* fits */
        ret->n = 1;
        for (size_t i = 0; i < domains.n; i++)
                if (snprintf(ret->list[ret->n], HOST_SIZE, "%s.%s", name, domains.list[i]) <
                    HOST_SIZE)
                        ret->n++;
}

/* The cluster's CA names every member, so there a host would only admit its former owner. */
static const struct conf_member *find_host(const struct conf *conf, const char *name)
{
        return conf_tls_uses_cluster_ca(conf) ? NULL : conf_member_by_name(conf, name);
}

static bool names_another_member(const struct conf *conf, X509 *c, const char *name)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                const char *other = conf->cluster.members[i]->name;
                struct tls_hosts domains;

                certificate_domains(c, other, &domains);
                if (strcmp(other, name) != 0 && (domains.n > 0 || certificate_has_name(c, other)))
                        return true;
        }
        return false;
}

bool identity_is_of_member(const struct conf *conf, X509 *own, X509 *c, const char *name)
{
        const struct conf_member *m = find_host(conf, name);
        struct tls_hosts hosts;

        find_hosts(conf, own, name, &hosts);
        for (size_t i = 0; i < hosts.n; i++)
                if (certificate_has_name(c, hosts.list[i]))
                        return true;
        return m &&
               ((m->host_name[0] && certificate_has_name(c, m->host_name)) ||
                certificate_has_address(c, &m->address)) &&
               !names_another_member(conf, c, name);
}

bool identity_find_domain(const struct conf *conf, X509 *c, const char *name,
                          char ret[static HOST_SIZE])
{
        struct tls_hosts domains;

        certificate_domains(c, name, &domains);
        if (domains.n == 0 || conf_tls_uses_cluster_ca(conf))
                return false;
        memcpy(ret, domains.list[0], HOST_SIZE);
        return true;
}

void tls_member_hosts(const struct conf *conf, const char *name, struct tls_hosts *ret)
{
        _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;
        const struct conf_member *m = find_host(conf, name);
        char problem[TLS_PROBLEM_SIZE];

        /* Without our certificate, only the configuration names domains. */
        (void)certificates_read(conf_tls_path(conf, CONF_TLS_CERT).s, &chain, problem);
        find_hosts(conf, chain ? sk_X509_value(chain, 0) : NULL, name, ret);
        if (m && m->host_name[0])
                memcpy(ret->list[ret->n++], m->host_name, HOST_SIZE);
        if (m)
                address_print(&m->address, ret->list[ret->n++], HOST_SIZE);
}
