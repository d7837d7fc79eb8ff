/* A machine that trusts nobody yet asks for its certificate: one request, to the one fingerprint. */
#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <netdb.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>

#include "daemon/base/sockaddr.h"
#include "daemon/tls/authority.h"
#include "daemon/tls/certificate.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"
#include "system/json.h"

#define CLAIM_FILE "claim" /* in the directory for TLS, while a request is unfinished */
#define SILENCE_MAX (10 * USEC_PER_SEC)
/* The issuer may only just have got its own certificate, which it reads within a second. */
#define TIMEOUT (4 * USEC_PER_SEC)

enum {
        RETRY_USEC = 200000,
        ANSWER_MAX = TLS_PLAN_MAX + 64 * 1024,
};

/* As "hostname --fqdn". */
void tls_host_name(char ret[static HOST_SIZE])
{
        const struct addrinfo hints = { .ai_flags = AI_CANONNAME };
        struct addrinfo *found;

        if (gethostname(ret, HOST_SIZE) < 0)
                ret[0] = '\0';
        if (!strchr(ret, '.') && getaddrinfo(ret, NULL, &hints, &found) == 0) {
                if (found->ai_canonname && strlen(found->ai_canonname) < HOST_SIZE)
                        memcpy(ret, found->ai_canonname, strlen(found->ai_canonname) + 1);
                freeaddrinfo(found);
        }
        if (!strchr(ret, '.') || !host_name_is_valid(ret))
                ret[0] = '\0';
}

static int connect_to(const struct endpoint *to)
{
        const struct timeval limit = timeval_of(SILENCE_MAX);
        int fd = socket(to->address.family, SOCK_STREAM | SOCK_CLOEXEC, 0), r;
        struct sockaddr_storage address;
        socklen_t n = sockaddr_put(to, &address);

        if (fd < 0)
                return -errno;
        if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
            setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == 0 &&
            connect(fd, (const struct sockaddr *)&address, n) == 0)
                return fd;
        r = errno == EINPROGRESS ? -ETIMEDOUT : -errno;
        (void)close(fd); /* never used */
        return r;
}

/* A connection with the issuer, and with nobody else. */
static int reach(const struct tls_invitation *i, SSL **ret, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(SSL_CTX_freep) SSL_CTX *context = SSL_CTX_new(TLS_client_method());
        _cleanup_(SSL_freep) SSL *ssl = SSL_new(context);
        char where[ADDRESS_SIZE], fingerprint[DIGEST_TEXT_SIZE];
        int fd = connect_to(&i->issuer);

        endpoint_print(&i->issuer, where, sizeof(where));
        if (fd < 0)
                return problem_set(
                        problem, fd,
                        "cannot reach %s: %s; failoverd must run there, and the firewall must let TCP port %u through",
                        where, strerror(-fd), i->issuer.port);
        must_succeed(ssl && SSL_set_fd(ssl, fd) && BIO_set_close(SSL_get_rbio(ssl), BIO_CLOSE) &&
                     SSL_set_min_proto_version(ssl, TLS1_3_VERSION));
        if (SSL_connect(ssl) != 1)
                return problem_set(problem, -EPROTO,
                                   "%s does not answer with TLS: %s; run failoverctl reload there",
                                   where, problem_of_openssl());
        certificate_fingerprint(SSL_get0_peer_certificate(ssl), fingerprint);
        if (strcmp(fingerprint, i->fingerprint) != 0)
                return problem_set(problem, -EPERM,
                                   "%s does not have the certificate that the token names; its "
                                   "certificate was replaced, or it is a different machine",
                                   where);
        *ret = TAKE_PTR(ssl);
        return 0;
}

/* Returns the body of the answer, or NULL. In HTTP/1.0 that is all from the head to the end. */
static json_t *post(SSL *ssl, const json_t *question)
{
        _cleanup_(freep) char *body = json_dumps(question, JSON_COMPACT);
        _cleanup_(freep) char *answer = must_alloc(ANSWER_MAX + 1, 1);
        _cleanup_(freep) char *request = NULL;
        const char *behind_head;
        size_t n = 0, n_more;

        must_succeed(body && asprintf(&request,
                                      "POST " TLS_ENROLMENT_PATH " HTTP/1.0\r\n"
                                      "Content-Type: application/json\r\n"
                                      "Content-Length: %zu\r\n\r\n%s",
                                      strlen(body), body) > 0);
        if (!request || SSL_write_ex(ssl, request, strlen(request), &n_more) != 1)
                return NULL;
        while (n < ANSWER_MAX && SSL_read_ex(ssl, answer + n, ANSWER_MAX - n, &n_more) == 1)
                n += n_more;
        behind_head = strstr(answer, "\r\n\r\n");
        return behind_head ? json_loads(behind_head, 0, NULL) : NULL;
}

static char *copy(const char *text)
{
        return text ? must_copy(text, strlen(text)) : NULL;
}

struct applicant {
        char host_name[HOST_SIZE];
        char claim[TLS_SECRET_SIZE];
};

static int ask(SSL *ssl, const struct tls_invitation *i, const struct applicant *a,
               struct tls_bundle *ret, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = private_key_new();
        _cleanup_(freep) char *public_key = public_key_print(key);
        json_auto_t *question = json_pack("{s:s, s:s, s:s, s:s, s:s}", "member", i->name, "secret",
                                          i->secret, "public_key", public_key, "host_name",
                                          a->host_name, "claim", a->claim);
        json_auto_t *answer = post(ssl, question);
        const char *error = json_string_value(json_object_get(answer, "error"));
        const char *ca, *certificate, *ca_key = NULL;

        if (json_unpack(answer, "{s:s, s:s, s?s}", "ca", &ca, "certificate", &certificate, "ca_key",
                        &ca_key) < 0)
                return problem_set(problem, -EACCES, "got no certificate: %s",
                                   error ? error : "there was no answer");
        *ret = (struct tls_bundle){ .ca = copy(ca),
                                    .ca_key = copy(ca_key),
                                    .certificate = copy(certificate),
                                    .key = private_key_print(key) };
        return 0;
}

static int reach_patiently(const struct tls_invitation *i, SSL **ret,
                           char problem[static TLS_PROBLEM_SIZE])
{
        const struct instant end = instant_after(clock_now(), TIMEOUT);
        int r;

        (void)signal(SIGPIPE, SIG_IGN); /* cannot fail for this signal */
        while ((r = reach(i, ret, problem)) < 0 && !instant_reached(end, clock_now()))
                (void)usleep(RETRY_USEC); /* a shorter pause does no harm */
        return r;
}

int tls_preview(const struct tls_invitation *i, json_t **ret, char problem[static TLS_PROBLEM_SIZE])
{
        json_auto_t *question = json_pack("{s:s, s:s, s:b}", "member", i->name, "secret", i->secret,
                                          "preview", true);
        _cleanup_(SSL_freep) SSL *ssl = NULL;
        json_auto_t *answer = NULL;
        int r = reach_patiently(i, &ssl, problem);

        if (r < 0)
                return r;
        answer = post(ssl, question);
        if (!has_value(answer, "plan"))
                return problem_set(problem, -EACCES, "%s",
                                   has_text(answer, "error") ? text_at(answer, "error")
                                                             : "there was no answer");
        *ret = TAKE_PTR(answer);
        return 0;
}

/* That of an unfinished request, or else a new one, which is on the disk before anybody hears it. */
static int take_claim(const struct conf *conf, const char *path, char ret[static TLS_SECRET_SIZE],
                      char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(freep) char *earlier = NULL;
        int r;

        if (file_read(path, &earlier) == 0 && strlen(earlier) == TLS_SECRET_SIZE - 1) {
                words_print(ret, TLS_SECRET_SIZE, "%s", earlier);
                return 0;
        }
        TRY(tls_secret_make(ret, problem));
        TRY(tls_bundle_install(&(struct tls_bundle){ 0 }, conf, problem)); /* only the directory */
        r = file_write(path, ret, 0600);
        return r < 0 ? problem_set(problem, r, "cannot write %s: %s", path, strerror(-r)) : 0;
}

int tls_enrol(const struct conf *conf, const struct tls_invitation *i,
              char problem[static TLS_PROBLEM_SIZE])
{
        const struct conf_path ca_key = conf_tls_path(conf, CONF_TLS_CA_KEY);
        _cleanup_(tls_bundle_done) struct tls_bundle bundle = { 0 };
        _cleanup_(SSL_freep) SSL *ssl = NULL;
        char claim_path[PATH_MAX];
        struct applicant a;
        int r;

        words_print(claim_path, sizeof(claim_path), "%s/" CLAIM_FILE,
                    conf_tls_path(conf, CONF_TLS_DIR).s);
        tls_host_name(a.host_name);
        TRY(take_claim(conf, claim_path, a.claim, problem));
        TRY(reach_patiently(i, &ssl, problem));
        TRY(ask(ssl, i, &a, &bundle, problem));
        /* A key from before would sign for a CA that is replaced, or that nobody trusts. */
        r = bundle.ca_key ? 0 : file_remove(ca_key.s);
        if (r < 0)
                return problem_set(problem, r, "cannot remove %s: %s", ca_key.s, strerror(-r));
        TRY(tls_bundle_install(&bundle, conf, problem));
        (void)file_remove(claim_path); /* it is as well guarded as the key, and expires */
        return 0;
}
