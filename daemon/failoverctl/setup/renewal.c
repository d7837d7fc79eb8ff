/* failoverctl tls database: issues or renews the certificates of this node's databases. */
#include <fnmatch.h>
#include <unistd.h>

#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/certificate.h"
#include "system/files.h"

/* One of a CA that the cluster has had counts, too. */
static bool is_clusters(const char *path)
{
        _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;
        char problem[TLS_PROBLEM_SIZE], issuer[COMMON_NAME_SIZE] = "";

        if (certificates_read(path, &chain, problem) == 0)
                (void)X509_NAME_get_text_by_NID(X509_get_issuer_name(sk_X509_value(chain, 0)),
                                                NID_commonName, issuer,
                                                sizeof(issuer)); /* or it stays empty */
        return fnmatch("failoverd CA *", issuer, 0) == 0;
}

static enum ctl_exit renew(struct host *h, const struct conf_service *service, json_t *results)
{
        struct ctl *c = h->c;
        const struct setup_kind *kind = setup_kind_find(service->database->kind);
        const struct conf_path path = setup_tls_path(kind, service->name, SETUP_CERTIFICATE);
        const char *link = host_print(h, "%s/" TLS_DATABASE_LINK "%s",
                                      conf_tls_path(c->conf, CONF_TLS_DIR).s, service->name);
        _cleanup_(freep) char *watched = realpath(link, NULL);
        _cleanup_(setup_issuing_done) struct setup_issuing i = {
                .kind = kind, .service = service, .watched = watched ? watched : path.s
        };
        bool is_new = !file_exists(i.watched), is_read = false;

        CTL_TRY(setup_write_password(c, service));
        i.issues = is_new || is_clusters(i.watched);
        if (is_new || !i.issues || !c->options.if_needed)
                CTL_TRY(setup_provide(h, &i, ""));
        if (i.bundle.certificate && !is_new)
                is_read = kind->reload_tls(h, service);
        (void)json_array_append_new(results, json_pack("{s:s, s:s, s:b}", "service", service->name,
                                                       "certificate", i.watched, "changed",
                                                       i.bundle.certificate != NULL));
        if (c->options.json)
                return CTL_YES;
        if (!i.bundle.certificate)
                printf("%s keeps its certificate, %s\n", service->name, i.watched);
        else if (is_new)
                printf("%s has a certificate: %s, with %s; standbys verify it with %s\n",
                       service->name, path.s, setup_tls_path(kind, service->name, SETUP_KEY).s,
                       setup_tls_path(kind, service->name, SETUP_AUTHORITIES).s);
        else if (is_read)
                printf("%s has a new certificate, and its server has reloaded it\n", service->name);
        else
                printf("%s has a new certificate, which its server reads at the next start: %s\n",
                       service->name, h->error);
        return CTL_YES;
}

enum ctl_exit ctl_tls_database(struct ctl *c)
{
        _cleanup_(host_done) struct host host = { .c = c, .error = "" };
        const char *name = c->options.n_arguments > 1 ? c->options.arguments[1] : NULL;
        json_auto_t *results = json_array(), *answer = json_pack("{s:O}", "databases", results);

        if (!c->conf || geteuid() != 0 || !conf_tls_uses_cluster_ca(c->conf))
                return ctl_fail(c, CTL_REFUSED,
                                "run this as root, on a member that uses the cluster's CA");
        for (size_t i = 0; i < c->conf->n_services; i++) {
                const struct conf_service *s = c->conf->services[i];

                if (s->database && setup_kind_find(s->database->kind) &&
                    conf_service_has_member(s, c->conf->self) &&
                    (!name || strcmp(name, s->name) == 0))
                        CTL_TRY(renew(&host, s, results));
        }
        if (json_array_size(results) == 0)
                return ctl_fail(c, CTL_USAGE, "this node runs no database%s%s", name ? " for " : "",
                                name ? name : "");
        if (c->options.json)
                ctl_print_json(answer);
        return CTL_YES;
}
