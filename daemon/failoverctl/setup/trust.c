/* Founding and joining with the cluster's CA. Its files belong to the engine's user, and are touched as that user. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/executor/ownership.h"
#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/authority.h"
#include "daemon/tls/certificate.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

enum {
        PASSWORD_BYTES = 24, /* 32 characters in base64: the most that MySQL's replicas take */
        PASSWORD_SIZE = PASSWORD_BYTES / 3 * 4 + 1,
};

static int prepare_data_dir(const struct conf *conf, const struct user *user)
{
        _cleanup_(closep) int fd = -1;

        if (mkdir(conf->node.data_dir, 0711) < 0 && errno != EEXIST)
                return -errno;
        fd = open(conf->node.data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        return fd < 0 ? -errno : ownership_of_engine(fd, conf, user);
}

enum ctl_exit setup_as_engine(struct ctl *c, setup_work *work, void *userdata)
{
        char problem[TLS_PROBLEM_SIZE];
        struct user user;
        int r = user_lookup(c->conf->node.user, &user);

        if (r < 0)
                return ctl_fail(c, CTL_NO, "there is no user %s; run: systemd-sysusers",
                                c->conf->node.user);
        r = prepare_data_dir(c->conf, &user);
        if (r < 0)
                return ctl_fail(c, CTL_NO, "cannot prepare %s: %s", c->conf->node.data_dir,
                                strerror(-r));
        host_act_as(&user);
        r = work(c->conf, userdata, problem);
        host_act_as(NULL);
        return r < 0 ? ctl_fail(c, CTL_NO, "%s", problem) : CTL_YES;
}

bool setup_has_certificate(const struct conf *conf)
{
        return file_exists(conf_tls_path(conf, CONF_TLS_CERT).s);
}

static int found(const struct conf *conf, void *userdata, char problem[static TLS_PROBLEM_SIZE])
{
        int r = tls_authority_is_here(conf) ? 0 : tls_authority_create(conf, problem);

        (void)userdata;
        return r < 0 ? r : tls_authority_certify_self(conf, problem);
}

enum ctl_exit setup_found(struct ctl *c)
{
        return setup_has_certificate(c->conf) ? CTL_YES : setup_as_engine(c, found, NULL);
}

static int invite(const struct conf *conf, void *userdata, char problem[static TLS_PROBLEM_SIZE])
{
        struct tls_invitation *i = userdata;

        return tls_invite(conf, i->name, i, problem);
}

enum ctl_exit setup_invite(struct ctl *c, const char *member, char ret[static SETUP_TOKEN_SIZE])
{
        struct tls_invitation i = { .name = "" };
        char issuer[ADDRESS_SIZE];

        words_print(i.name, sizeof(i.name), "%s", member);
        CTL_TRY(setup_as_engine(c, invite, &i));
        address_print(&i.issuer.address, issuer, sizeof(issuer));
        words_print(ret, SETUP_TOKEN_SIZE, "%s@%s/%u/%s/%s", i.name, issuer, i.issuer.port,
                    i.fingerprint, i.secret);
        return CTL_YES;
}

/* The port is a field of its own, because a shell would expand the brackets around an IPv6 address. */
bool setup_token_parse(const char *token, struct tls_invitation *ret)
{
        struct tls_invitation i = { .name = "" };
        char issuer[ADDRESS_SIZE], port[6];
        int n = 0;

        if (sscanf(token, "%63[^@]@%63[^/]/%5[0-9]/%64[0-9A-F]/%32[0-9A-F]%n", i.name, issuer, port,
                   i.fingerprint, i.secret, &n) != 5 ||
            token[n] != '\0' || !name_is_valid(i.name) ||
            strlen(i.fingerprint) != TLS_FINGERPRINT_SIZE - 1 ||
            strlen(i.secret) != TLS_SECRET_SIZE - 1 || strtoul(port, NULL, 10) > UINT16_MAX ||
            address_parse(issuer, &i.issuer.address) < 0)
                return false;
        i.issuer.port = (uint16_t)strtoul(port, NULL, 10);
        *ret = i;
        return true;
}

static int enrol(const struct conf *conf, void *userdata, char problem[static TLS_PROBLEM_SIZE])
{
        return tls_enrol(conf, userdata, problem);
}

enum ctl_exit setup_enrol(struct ctl *c, const struct tls_invitation *invitation)
{
        struct tls_invitation i = *invitation;

        return setup_as_engine(c, enrol, &i);
}

struct derivation {
        const char *service;
        char password[PASSWORD_SIZE];
};

static int derive(const struct conf *conf, void *userdata, char problem[static TLS_PROBLEM_SIZE])
{
        struct derivation *d = userdata;
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = NULL;
        _cleanup_(freep) char *secret = NULL;
        uint8_t digest[SHA256_DIGEST_LENGTH];
        char label[sizeof("replication password of ") + NAME_SIZE];
        int r = private_key_read(conf_tls_path(conf, CONF_TLS_CA_KEY).s, &key, problem);

        if (r < 0)
                return r;
        secret = private_key_print(key);
        words_print(label, sizeof(label), "replication password of %s", d->service);
        must_succeed(HMAC(EVP_sha256(), secret, (int)strlen(secret), (const uint8_t *)label,
                          strlen(label), digest, NULL));
        (void)EVP_EncodeBlock((uint8_t *)d->password, digest, PASSWORD_BYTES); /* its length */
        return 0;
}

enum ctl_exit setup_write_password(struct ctl *c, const struct conf_service *service)
{
        const struct conf_postgres *pg = conf_service_postgres(service);
        const char *path = pg ? pg->passfile
                              : ((const struct conf_mysql *)service->database)->passfile;
        struct derivation d = { .service = service->name };
        char line[NAME_SIZE + PASSWORD_SIZE + sizeof("*:*:*::\n")];

        if (!path[0] || file_exists(path))
                return CTL_YES;
        CTL_TRY(setup_as_engine(c, derive, &d));
        if (pg)
                words_print(line, sizeof(line), "*:*:*:%s:%s\n", pg->replication_user, d.password);
        else
                words_print(line, sizeof(line), "%s\n", d.password);
        return host_write_file(c, &(struct host_file){ path, line, service->database->user, 0600 });
}
