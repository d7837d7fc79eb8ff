/*
 * Open invitations are files of the member that has made them, because a new cluster has no quorum
 * before they are used. Each holds its end and a digest of its secret. They count only until the
 * machine starts again: so the loop need not wait for a sync, and no power failure brings one back.
 *
 * The answer to a machine can get lost. So the first one to use an invitation adds a secret of its
 * own, the claim, and from then on the digest is that of both.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/rand.h>
#include <string.h>

#include "daemon/tls/authority.h"
#include "daemon/tls/certificate.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/io.h"

#define LIFETIME (USEC_PER_SEC * 3600 * TLS_INVITATION_HOURS)

struct record {
        uint64_t made; /* by the wall clock */
        struct instant end;
        uint8_t digest[SHA256_DIGEST_LENGTH];
};

static const char *path_of(const struct conf *conf, const char *name, char ret[static PATH_MAX])
{
        (void)snprintf(ret, PATH_MAX, "%s/invited-%s", conf_tls_path(conf, CONF_TLS_DIR).s,
                       name); /* fits */
        return ret;
}

static void digest_of(const char *secret, const char *claim,
                      uint8_t ret[static SHA256_DIGEST_LENGTH])
{
        char both[2 * TLS_SECRET_SIZE];

        words_print(both, sizeof(both), "%s%s%s", secret, claim[0] ? " " : "", claim);
        must_succeed(SHA256((const uint8_t *)both, strlen(both), ret));
}

/*
 * The boot id cannot tell: in a container, the shell that invites and the sandboxed unit that
 * redeems read different ones.
 */
static bool is_of_this_boot(const struct record *record)
{
        return record->made >= clock_wall_at_boot();
}

static int record_write(const char *path, const struct tls_invitation *i)
{
        struct record record = { .made = clock_wall(),
                                 .end = instant_after(clock_now(), LIFETIME) };
        _cleanup_(closep) int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

        if (fd < 0)
                return -errno;
        digest_of(i->secret, "", record.digest);
        return write_all(fd, &record, sizeof(record));
}

int tls_secret_make(char ret[static TLS_SECRET_SIZE], char problem[static TLS_PROBLEM_SIZE])
{
        uint8_t secret[TLS_SECRET_SIZE / 2];

        if (RAND_priv_bytes(secret, sizeof(secret)) != 1 ||
            !OPENSSL_buf2hexstr_ex(ret, TLS_SECRET_SIZE, NULL, secret, sizeof(secret), '\0'))
                return problem_set(problem, -EIO, "cannot generate a secret: %s",
                                   problem_of_openssl());
        return 0;
}

int tls_invite(const struct conf *conf, const char *name, struct tls_invitation *ret,
               char problem[static TLS_PROBLEM_SIZE])
{
        const struct conf_member *self = conf_member_by_id(conf, conf->self);
        struct tls_invitation i = { .issuer = { self->address, self->api_port } };
        _cleanup_(certificates_freep) STACK_OF(X509) *own = NULL;
        char path[PATH_MAX];
        int r;

        r = certificates_read(conf_tls_path(conf, CONF_TLS_CERT).s, &own, problem);
        if (r == 0)
                r = tls_secret_make(i.secret, problem);
        if (r < 0)
                return r;
        certificate_fingerprint(sk_X509_value(own, 0), i.fingerprint);
        (void)snprintf(i.name, sizeof(i.name), "%s", name); /* fits */
        r = record_write(path_of(conf, name, path), &i);
        if (r < 0)
                return problem_set(problem, r, "cannot write %s: %s", path, strerror(-r));
        *ret = i;
        return 0;
}

/* Returns whether there is one that has not ended. */
static bool record_read(const struct conf *conf, const char *name, struct record *ret)
{
        _cleanup_(closep) int fd = -1;
        char path[PATH_MAX];

        if (!name_is_valid(name))
                return false;
        fd = open(path_of(conf, name, path), O_RDONLY | O_CLOEXEC);
        return fd >= 0 && read(fd, ret, sizeof(*ret)) == (ssize_t)sizeof(*ret) &&
               is_of_this_boot(ret) && !instant_reached(ret->end, clock_now());
}

static bool record_fits(const struct record *record, const char *secret, const char *claim)
{
        uint8_t digest[SHA256_DIGEST_LENGTH];

        digest_of(secret, claim, digest);
        return CRYPTO_memcmp(digest, record->digest, sizeof(digest)) == 0;
}

bool tls_is_invited(const struct conf *conf, const char *name)
{
        struct record record;

        return record_read(conf, name, &record);
}

bool tls_invitation_is_open(const struct conf *conf, const struct tls_invitation *i)
{
        struct record record;

        return record_read(conf, i->name, &record) && record_fits(&record, i->secret, "");
}

bool tls_invitation_redeem(const struct conf *conf, const struct tls_invitation *i,
                           const char *claim)
{
        _cleanup_(closep) int fd = -1;
        struct record record;
        char path[PATH_MAX];

        if (!record_read(conf, i->name, &record))
                return false;
        if (!record_fits(&record, i->secret, ""))
                return record_fits(&record, i->secret, claim);
        digest_of(i->secret, claim, record.digest);
        fd = open(path_of(conf, i->name, path), O_WRONLY | O_CLOEXEC);
        if (claim[0] && fd >= 0 && write_all(fd, &record, sizeof(record)) == 0)
                return true;
        return unlink(path) == 0;
}

void tls_invitation_withdraw(const struct conf *conf, const char *name)
{
        char path[PATH_MAX];

        if (tls_is_invited(conf, name))
                (void)unlink(path_of(conf, name, path)); /* or it expires */
}
