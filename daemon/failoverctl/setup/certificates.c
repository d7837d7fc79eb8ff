/*
 * The certificates of the databases. One that somebody has chosen stays, and its CA is trusted beside the cluster's. Any
 * other server gets one from the cluster's CA, which is good only for a server, and so admits no member.
 */
#include <errno.h>
#include <unistd.h>

#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/authority.h"
#include "daemon/tls/certificate.h"
#include "election/base/words.h"
#include "system/files.h"

struct conf_path setup_tls_path(const struct setup_kind *kind, const char *service,
                                enum setup_tls_file file)
{
        static const char *const endings[] = {
                [SETUP_CERTIFICATE] = ".crt",
                [SETUP_KEY] = ".key",
                [SETUP_AUTHORITIES] = "-ca.crt",
        };
        struct conf_path path;

        words_print(path.s, sizeof(path.s), "%s/%s%s", kind->tls_dir, service, endings[file]);
        return path;
}

/* A clone replaces the data directory, so files in there are copied out. */
static bool is_in_the_way(const struct setup *s)
{
        const char *dir = host_print(s->host, "%s/", s->own.database->data_dir);

        return setup_clones(s) && strncmp(s->own.database->certificate, dir, strlen(dir)) == 0;
}

struct conf_path setup_tls_in_use(const struct setup *s, enum setup_tls_file file)
{
        struct conf_path path = setup_tls_path(s->kind, s->plan.service, file);

        if (s->own.database->certificate[0] && !is_in_the_way(s))
                words_print(path.s, sizeof(path.s), "%s",
                            file == SETUP_KEY ? s->own.database->key
                                              : s->own.database->certificate);
        return path;
}

/* --- Whom the standbys trust */

static const char *with_authority(struct host *h, const char *all, const X509 *ca)
{
        _cleanup_(freep) char *pem = certificate_print(ca);

        return strstr(all, pem) ? all : host_print(h, "%s%s", all, pem);
}

enum ctl_exit setup_add_authorities(struct setup *s, const char *path)
{
        _cleanup_(certificates_freep) STACK_OF(X509) *cas = NULL;
        char problem[TLS_PROBLEM_SIZE];

        if (certificates_read(path, &cas, problem) < 0)
                return ctl_fail(s->c, CTL_USAGE, "--database-ca: %s", problem);
        for (int i = 0; i < sk_X509_num(cas); i++)
                s->plan.authorities = with_authority(s->host, s->plan.authorities,
                                                     sk_X509_value(cas, i));
        return CTL_YES;
}

static X509_STORE *store_of(const char *pem)
{
        _cleanup_(BIO_freep) BIO *bio = BIO_new_mem_buf(pem, -1);
        X509_STORE *store = X509_STORE_new();

        must_succeed(bio && store);
        for (X509 *ca; (ca = PEM_read_bio_X509(bio, NULL, NULL, NULL)); X509_free(ca))
                must_succeed(X509_STORE_add_cert(store, ca));
        return store;
}

/* Why a client would refuse @chain, or NULL. In that case the plan of @s, if there is one, gets the CAs that it took. */
static const char *verify(X509_STORE *store, STACK_OF(X509) * chain, struct setup *s)
{
        _cleanup_(X509_STORE_CTX_freep) X509_STORE_CTX *ctx = X509_STORE_CTX_new();
        const STACK_OF(X509) * built;

        must_succeed(ctx && X509_STORE_CTX_init(ctx, store, sk_X509_value(chain, 0), chain) &&
                     X509_STORE_CTX_set_purpose(ctx, X509_PURPOSE_SSL_SERVER));
        if (X509_verify_cert(ctx) != 1)
                return X509_verify_cert_error_string(X509_STORE_CTX_get_error(ctx));
        built = X509_STORE_CTX_get0_chain(ctx);
        for (int i = sk_X509_num(built) > 1; s && i < sk_X509_num(built); i++)
                s->plan.authorities = with_authority(s->host, s->plan.authorities,
                                                     sk_X509_value(built, i));
        return NULL;
}

/* PostgreSQL's standbys go by the host name if the member has one; all others by the address. */
static bool names_this_node(const struct setup *s, X509 *c, char ret[static HOST_SIZE])
{
        const struct conf_member *self = conf_member_by_id(s->c->conf, s->c->conf->self);

        if (setup_is_postgres(s) && self->host_name[0]) {
                words_print(ret, HOST_SIZE, "%s", self->host_name);
                return X509_check_host(c, ret, 0, 0, NULL) == 1;
        }
        address_print(&self->address, ret, HOST_SIZE);
        return certificate_has_address(c, &self->address);
}

static enum ctl_exit read_own(struct setup *s, STACK_OF(X509) * *ret)
{
        char problem[TLS_PROBLEM_SIZE];

        if (certificates_read(s->own.database->certificate, ret, problem) < 0)
                return ctl_fail(s->c, CTL_NO, "%s", problem);
        setup_note(s, true, "the database keeps its certificate, %s", s->own.database->certificate);
        return CTL_YES;
}

enum ctl_exit setup_choose_sslmode(struct setup *s)
{
        _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;
        _cleanup_(X509_STORE_freep) X509_STORE *store = store_of(s->plan.authorities);
        const char *path = s->own.database->certificate, *flaw;
        char name[HOST_SIZE];

        s->plan.sslmode = SETUP_SSLMODE_AUTO;
        if (s->added &&
            !(conf_tls_uses_cluster_ca(s->c->conf) && tls_authority_is_here(s->c->conf)))
                return CTL_YES;
        s->plan.sslmode = "verify-full";
        if (!path[0])
                return CTL_YES;
        CTL_TRY(read_own(s, &chain));
        /* Any of these may be missing. */
        (void)X509_STORE_load_file(store, path);
        (void)X509_STORE_load_file(store, s->own.database->ca);
        (void)X509_STORE_set_default_paths(store);
        flaw = verify(store, chain, s);
        if (flaw) {
                s->plan.sslmode = "require";
                return setup_object(
                        s,
                        "standbys could not verify %s: %s; renew it, or name its CA with --database-ca FILE",
                        path, flaw);
        }
        if (names_this_node(s, sk_X509_value(chain, 0), name))
                return CTL_YES;
        s->plan.sslmode = setup_is_postgres(s) ? "verify-ca" : "require";
        setup_note(
                s, false, "%s does not name %s, so replication gets sslmode = %s%s", path, name,
                s->plan.sslmode,
                setup_is_postgres(s)
                        ? "; for verify-full, give all members, and this one too, by their host names"
                        : "");
        return CTL_YES;
}

enum ctl_exit setup_check_certificate(struct setup *s)
{
        _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;
        _cleanup_(X509_STORE_freep) X509_STORE *store = store_of(s->plan.authorities);
        const char *path = s->own.database->certificate, *flaw;
        char name[HOST_SIZE];

        if (s->added && setup_certifies(s) && !tls_authority_is_here(s->c->conf))
                return ctl_fail(s->c, CTL_REFUSED,
                                "the service's password and certificate need %s; copy it from %s",
                                conf_tls_path(s->c->conf, CONF_TLS_CA_KEY).s, s->plan.first);
        if (!path[0] || streq(s->plan.sslmode, "require") || !setup_certifies(s))
                return CTL_YES;
        CTL_TRY(read_own(s, &chain));
        flaw = verify(store, chain, NULL);
        if (flaw && s->is_newcomer)
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the other nodes could not verify %s: %s. Append its CA to %s on each of them, and repeat the invitation",
                        path, flaw, setup_tls_path(s->kind, s->plan.service, SETUP_AUTHORITIES).s);
        if (flaw)
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the other nodes could not verify %s: %s. Run \"failoverctl %s --database-ca FILE\" with its CA on %s, "
                        "and on each database node that has joined; then repeat this line",
                        path, flaw, setup_command(s), s->plan.first);
        if (streq(s->plan.sslmode, "verify-full") &&
            !names_this_node(s, sk_X509_value(chain, 0), name))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the other nodes would refuse %s, because it does not name %s; get one that does, or take it "
                        "out of the server's settings to get one from the cluster's CA",
                        path, name);
        return CTL_YES;
}

/* --- The files */

static int issue(const struct conf *conf, void *userdata, char problem[static TLS_PROBLEM_SIZE])
{
        struct setup_issuing *i = userdata;
        char link[PATH_MAX];
        char host_name[HOST_SIZE];
        const struct tls_subject subject = {
                .name = conf->node.name,
                .host_name = host_name,
                .address = &conf_member_by_id(conf, conf->self)->address,
                .database = i->service,
                .days = TLS_LIFETIME_DAYS
        };

        words_print(link, sizeof(link), "%s/" TLS_DATABASE_LINK "%s",
                    conf_tls_path(conf, CONF_TLS_DIR).s, i->service->name);
        (void)unlink(link); /* or there is none yet */
        if (symlink(i->watched, link) < 0)
                return problem_set(problem, -EIO, "cannot create %s: %s", link, strerror(errno));
        if (!i->issues && file_read(conf_tls_path(conf, CONF_TLS_CA).s, &i->bundle.ca) < 0)
                return problem_set(problem, -EIO, "cannot read %s",
                                   conf_tls_path(conf, CONF_TLS_CA).s);
        tls_host_name(host_name);
        return i->issues ? tls_authority_issue(conf, &subject, &i->bundle, problem) : 0;
}

/* Adds what the file lacks, and removes nothing: another node may still have a certificate of an earlier CA. */
static enum ctl_exit write_authorities(struct host *h, const char *path, const char *pem)
{
        _cleanup_(BIO_freep) BIO *bio = BIO_new_mem_buf(pem, -1);
        _cleanup_(freep) char *before = NULL;
        const char *all = file_read(path, &before) == 0 ? host_text(h, before) : "";

        for (X509 *ca; bio && (ca = PEM_read_bio_X509(bio, NULL, NULL, NULL)); X509_free(ca))
                all = with_authority(h, all, ca);
        return host_write_file(h->c, &(struct host_file){ path, all, NULL, 0644 });
}

static enum ctl_exit write_pair(struct ctl *c, const struct setup_issuing *i,
                                const char *certificate, const char *key)
{
        const char *name = i->service->name;

        CTL_TRY(host_write_file(c, &(struct host_file){ setup_tls_path(i->kind, name, SETUP_KEY).s,
                                                        key, i->service->database->user, 0600 }));
        return host_write_file(
                c, &(struct host_file){ setup_tls_path(i->kind, name, SETUP_CERTIFICATE).s,
                                        certificate, NULL, 0644 });
}

enum ctl_exit setup_provide(struct host *h, struct setup_issuing *i, const char *authorities)
{
        const struct conf_path path = setup_tls_path(i->kind, i->service->name, SETUP_AUTHORITIES);

        CTL_TRY(setup_as_engine(h->c, issue, i));
        CTL_TRY(write_authorities(h, path.s, i->bundle.ca));
        CTL_TRY(write_authorities(h, path.s, authorities));
        return i->issues ? write_pair(h->c, i, i->bundle.certificate, i->bundle.key) : CTL_YES;
}

/* The database's user has named these files, so they are read with its rights. */
static enum ctl_exit copy_out(struct setup *s, const struct setup_issuing *i)
{
        const struct database *db = s->own.database;
        const char *certificate = HOST_RUN(s->host, db->user, "cat", db->certificate);
        const char *key = certificate ? HOST_RUN(s->host, db->user, "cat", db->key) : NULL;

        return key ? write_pair(s->c, i, certificate, key) : host_check(s->host, false);
}

/* A clone of PostgreSQL starts with the first machine's settings, and fails if they name a file that is missing. */
static enum ctl_exit stand_in(struct setup *s, enum setup_tls_file file)
{
        const char *path = file == SETUP_KEY ? s->plan.database->key
                                             : s->plan.database->certificate;
        const struct conf_path usual = setup_tls_path(s->kind, s->plan.service, file);
        const char *dir = s->plan.database->data_dir;

        if (!path[0])
                path = usual.s;
        if (!setup_is_postgres(s) || !setup_clones(s) || file_exists(path) ||
            strncmp(path, dir, strlen(dir)) == 0)
                return CTL_YES;
        if (host_make_parent(path) < 0 || symlink(setup_tls_in_use(s, file).s, path) < 0)
                return ctl_fail(s->c, CTL_NO, "cannot create %s: %s", path, strerror(errno));
        return CTL_YES;
}

enum ctl_exit setup_write_certificate(struct setup *s)
{
        const struct conf_path path = setup_tls_in_use(s, SETUP_CERTIFICATE);
        _cleanup_(setup_issuing_done) struct setup_issuing i = { .kind = s->kind,
                                                                 .service = setup_service(s),
                                                                 .watched = path.s };

        if (is_in_the_way(s) && !file_exists(path.s))
                CTL_TRY(copy_out(s, &i));
        i.issues = !s->own.database->certificate[0] && !file_exists(path.s);
        CTL_TRY(setup_provide(s->host, &i, s->plan.authorities));
        CTL_TRY(stand_in(s, SETUP_KEY));
        return stand_in(s, SETUP_CERTIFICATE);
}
