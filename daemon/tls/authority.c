/* Making the cluster's CA, signing with it, and a member's files. */
#include "daemon/tls/authority.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/tls/certificate.h"
#include "system/files.h"

enum {
        CA_LIFETIME_DAYS = 3 * TLS_LIFETIME_DAYS,
        SERIAL_BITS = 127,
};

/* Files. */

void tls_bundle_done(struct tls_bundle *b)
{
        free(b->ca);
        free(b->ca_key);
        free(b->certificate);
        free(b->key);
        *b = (struct tls_bundle){ 0 };
}

int tls_bundle_install(const struct tls_bundle *b, const struct conf *conf,
                       char problem[static TLS_PROBLEM_SIZE])
{
        const struct {
                const char *text;
                enum conf_tls_file file;
                unsigned mode;
        } files[] = {
                { b->ca, CONF_TLS_CA, 0644 },
                { b->ca_key, CONF_TLS_CA_KEY, 0600 },
                { b->key, CONF_TLS_KEY, 0600 },
                { b->certificate, CONF_TLS_CERT, 0644 },
        };
        const struct conf_path dir = conf_tls_path(conf, CONF_TLS_DIR);

        if ((mkdir(dir.s, 0755) < 0 && errno != EEXIST) || file_sync_parent(dir.s) < 0)
                return problem_set(problem, -EIO, "cannot create %s: %s", dir.s, strerror(errno));
        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
                const struct conf_path path = conf_tls_path(conf, files[i].file);
                int r = files[i].text ? file_write(path.s, files[i].text, files[i].mode) : 0;

                if (r < 0)
                        return problem_set(problem, r, "cannot write %s: %s", path.s, strerror(-r));
        }
        return 0;
}

bool tls_authority_is_here(const struct conf *conf)
{
        return conf_tls_uses_cluster_ca(conf) &&
               file_exists(conf_tls_path(conf, CONF_TLS_CA_KEY).s);
}

/* Certificates. */

static bool add_name(X509 *c, int nid, const char *text)
{
        return X509_NAME_add_entry_by_NID(X509_get_subject_name(c), nid, MBSTRING_UTF8,
                                          (const uint8_t *)text, -1, -1, 0);
}

static bool add_extension(X509V3_CTX *ctx, int nid, const char *value)
{
        X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, ctx, nid, value);
        bool ok = extension && X509_add_ext(ctx->subject_cert, extension, -1);

        X509_EXTENSION_free(extension);
        return ok;
}

/* It is valid from yesterday on, for clocks that are behind. */
static bool begin(X509 *c, const struct conf *conf, EVP_PKEY *key, unsigned days)
{
        BIGNUM *serial = BN_new();
        bool ok = c && serial &&
                  BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
                  BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(c));

        BN_free(serial);
        return ok && X509_set_version(c, X509_VERSION_3) && X509_set_pubkey(c, key) &&
               X509_time_adj_ex(X509_getm_notBefore(c), -1, 0, NULL) &&
               X509_time_adj_ex(X509_getm_notAfter(c), (int)days, 0, NULL) &&
               add_name(c, NID_organizationName, conf->cluster.name);
}

static bool sign(X509V3_CTX *ctx, EVP_PKEY *key)
{
        return X509_set_issuer_name(ctx->subject_cert, X509_get_subject_name(ctx->issuer_cert)) &&
               add_extension(ctx, NID_subject_key_identifier, "hash") &&
               add_extension(ctx, NID_authority_key_identifier, "keyid:always") &&
               X509_sign(ctx->subject_cert, key, EVP_sha256()) > 0;
}

/* Its name is not that of the one that it replaces. */
static bool describe_ca(X509V3_CTX *ctx)
{
        char serial[TLS_SERIAL_SIZE], name[NAME_SIZE];

        certificate_serial(ctx->subject_cert, serial);
        (void)snprintf(name, sizeof(name), "failoverd CA %.8s", serial); /* fits */
        return add_name(ctx->subject_cert, NID_commonName, name) &&
               add_extension(ctx, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               add_extension(ctx, NID_key_usage, "critical,keyCertSign,cRLSign");
}

/* A host name that is a member's name is there already, or is not this subject's to have. */
static bool is_extra_name(const struct conf *conf, const char *name)
{
        if (!name || !host_name_is_valid(name))
                return false;
        for (size_t i = 0; i < conf->cluster.n_members; i++)
                if (strcasecmp(name, conf->cluster.members[i]->name) == 0)
                        return false;
        return true;
}

static void put_names_of(struct buffer *b, const struct conf *conf, const struct conf_service *s)
{
        char address[ADDRESS_SIZE];

        for (size_t i = 0; i < s->n_vips; i++) {
                address_print(&s->vips[i]->address, address, sizeof(address));
                buffer_put_text(b, ",IP:");
                buffer_put_text(b, address);
        }
        for (char *const *name = s->dns_names; *name; name++) {
                if (!is_extra_name(conf, *name))
                        continue;
                buffer_put_text(b, ",DNS:");
                buffer_put_text(b, *name);
        }
}

/* Clients of a database also come by the addresses and names of its service, and by those for its readers. */
static bool add_names(X509V3_CTX *ctx, const struct conf *conf, const char *names,
                      const struct conf_service *database)
{
        _cleanup_(buffer_done) struct buffer all = { 0 };

        buffer_put_text(&all, names);
        if (database)
                put_names_of(&all, conf, database);
        for (size_t i = 0; database && i < conf->n_services; i++)
                if (strcmp(conf->services[i]->reads_from, database->name) == 0)
                        put_names_of(&all, conf, conf->services[i]);
        buffer_put_u8(&all, '\0');
        return add_extension(ctx, NID_subject_alt_name, (const char *)all.bytes);
}

static bool describe_subject(X509V3_CTX *ctx, const struct conf *conf, const struct tls_subject *s)
{
        const struct conf_member *m = conf_member_by_name(conf, s->name);
        const char *host = is_extra_name(conf, s->host_name) ? s->host_name : "";
        bool has_alias = m && is_extra_name(conf, m->host_name) &&
                         strcasecmp(m->host_name, host) != 0;
        const char *alias = has_alias ? m->host_name : "";
        char address[ADDRESS_SIZE], names[NAME_SIZE + 2 * HOST_SIZE + 2 * ADDRESS_SIZE];

        if (!add_name(ctx->subject_cert, NID_commonName, s->name) ||
            !add_extension(ctx, NID_basic_constraints, "critical,CA:FALSE") ||
            !add_extension(ctx, NID_key_usage, "critical,digitalSignature"))
                return false;
        if (!s->address)
                return add_extension(ctx, NID_ext_key_usage, "clientAuth");
        address_print(s->address, address, sizeof(address));
        (void)snprintf(names, sizeof(names), "DNS:%s%s%s%s%s,IP:%s,IP:127.0.0.1", s->name,
                       host[0] ? ",DNS:" : "", host, alias[0] ? ",DNS:" : "", alias,
                       address); /* fits */
        return add_extension(ctx, NID_ext_key_usage,
                             s->database ? "serverAuth" : "serverAuth,clientAuth") &&
               add_names(ctx, conf, names, s->database);
}

int tls_authority_create(const struct conf *conf, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(certificates_freep) STACK_OF(X509) *cas = NULL;
        _cleanup_(tls_bundle_done) struct tls_bundle bundle = { 0 };
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = private_key_new();
        _cleanup_(X509_freep) X509 *ca = X509_new();
        X509V3_CTX ctx = { 0 };
        int r;

        r = certificates_read(conf_tls_path(conf, CONF_TLS_CA).s, &cas, problem);
        if (r == -ENOENT)
                cas = sk_X509_new_null();
        else if (r < 0)
                return r;
        X509V3_set_ctx(&ctx, ca, ca, NULL, NULL, 0);
        if (!begin(ca, conf, key, CA_LIFETIME_DAYS) || !describe_ca(&ctx) || !sign(&ctx, key))
                return problem_set(problem, -EIO, "cannot create a CA: %s", problem_of_openssl());
        must_succeed(X509_add_cert(cas, ca, X509_ADD_FLAG_PREPEND | X509_ADD_FLAG_UP_REF));
        bundle.ca = certificates_print(cas);
        bundle.ca_key = private_key_print(key);
        return tls_bundle_install(&bundle, conf, problem);
}

/* The CA, as this member's files have it. */
struct authority {
        STACK_OF(X509) * trusted;
        X509 *signer; /* one of them */
        EVP_PKEY *key;
};

static void authority_done(struct authority *a)
{
        certificates_free(a->trusted);
        EVP_PKEY_free(a->key);
}

static int authority_read(struct authority *a, const struct conf *conf,
                          char problem[static TLS_PROBLEM_SIZE])
{
        const struct conf_path path = conf_tls_path(conf, CONF_TLS_CA);
        const struct conf_path key_path = conf_tls_path(conf, CONF_TLS_CA_KEY);
        int r;

        r = private_key_read(key_path.s, &a->key, problem);
        if (r == 0)
                r = certificates_read(path.s, &a->trusted, problem);
        if (r < 0)
                return r;
        for (int i = 0; i < sk_X509_num(a->trusted); i++) {
                a->signer = sk_X509_value(a->trusted, i);
                if (X509_check_private_key(a->signer, a->key) == 1)
                        return 0;
        }
        return problem_set(problem, -EINVAL, "%s is not the key of a CA in %s", key_path.s, path.s);
}

/*
 * A database presents its CA too. Since MariaDB 11.4, clients verify the server by default, even at
 * the Unix socket. One that was given no CA accepts a self-signed root there, but not a missing one.
 */
static char *chain_print(X509 *c, X509 *signer)
{
        STACK_OF(X509) *chain = sk_X509_new_null();
        char *pem;

        must_succeed(chain && sk_X509_push(chain, c) && sk_X509_push(chain, signer));
        pem = certificates_print(chain);
        sk_X509_free(chain);
        return pem;
}

int tls_authority_issue(const struct conf *conf, const struct tls_subject *subject,
                        struct tls_bundle *ret, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(authority_done) struct authority a = { 0 };
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = NULL;
        _cleanup_(X509_freep) X509 *c = X509_new();
        X509V3_CTX ctx = { 0 };
        int r;

        r = authority_read(&a, conf, problem);
        if (r < 0)
                return r;
        key = subject->public_key ? public_key_parse(subject->public_key) : private_key_new();
        if (!key)
                return problem_set(problem, -EBADMSG, "the public key must be in PEM format");
        X509V3_set_ctx(&ctx, a.signer, c, NULL, NULL, 0);
        if (!begin(c, conf, key, subject->days) || !describe_subject(&ctx, conf, subject) ||
            !sign(&ctx, a.key))
                return problem_set(problem, -EIO, "cannot create a certificate: %s",
                                   problem_of_openssl());
        *ret = (struct tls_bundle){
                .ca = certificates_print(a.trusted),
                .ca_key = subject->gets_ca_key ? private_key_print(a.key) : NULL,
                .certificate = subject->database ? chain_print(c, a.signer) : certificate_print(c),
                .key = subject->public_key ? NULL : private_key_print(key),
        };
        return 0;
}

int tls_authority_certify_self(const struct conf *conf, char problem[static TLS_PROBLEM_SIZE])
{
        char host_name[HOST_SIZE];
        const struct tls_subject self = { .name = conf->node.name,
                                          .host_name = host_name,
                                          .address = &conf_member_by_id(conf, conf->self)->address,
                                          .days = TLS_LIFETIME_DAYS };
        _cleanup_(tls_bundle_done) struct tls_bundle bundle = { 0 };
        int r;

        tls_host_name(host_name);
        r = tls_authority_issue(conf, &self, &bundle, problem);
        return r < 0 ? r : tls_bundle_install(&bundle, conf, problem);
}
