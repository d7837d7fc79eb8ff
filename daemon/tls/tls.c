/* A member's TLS over time: files that change, dates that come, and who was refused. */
#include "daemon/tls/tls.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "conf/conf.h"
#include "daemon/base/journal.h"
#include "daemon/tls/authority.h"
#include "daemon/tls/internal.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"

#define TELLING_INTERVAL (10 * USEC_PER_SEC)

enum {
        TELLING_BURST = 10,
        DATE_SIZE = 32,
        KNOWN_LIMIT = 16384, /* certificates, of 65 bytes each */
};

struct tls *tls_new(const struct conf *conf)
{
        const struct conf_path dir = conf_tls_path(conf, CONF_TLS_DIR);
        struct tls *t = must_alloc(1, sizeof(*t));

        t->conf = conf;
        roll_init(&t->revoked, dir.s, "revoked", SIZE_MAX);
        roll_init(&t->known, dir.s, "known", KNOWN_LIMIT);
        tls_look_begin(t);
        tls_look(t);
        tls_look_end(t);
        tls_refresh(t);
        return t;
}

static void look_clear(struct tls_look *l)
{
        while (l->n_texts > 0)
                free(l->texts[--l->n_texts]);
        SSL_CTX_free(l->context);
        *l = (struct tls_look){ 0 };
}

void tls_free(struct tls *t)
{
        if (!t)
                return;
        SSL_CTX_free(t->context);
        look_clear(&t->look);
        BIO_meth_free(t->transport);
        buffer_done(&t->stamp);
        roll_done(&t->revoked);
        roll_done(&t->known);
        free(t);
}

bool tls_is_ready(const struct tls *t)
{
        return t && t->context;
}

bool tls_is_required_of_peers(const struct tls *t)
{
        return t && conf_tls_is_required_of_peers(t->conf);
}

uint64_t tls_generation(const struct tls *t)
{
        return t ? t->generation : 0;
}

const struct tls_status *tls_status(const struct tls *t)
{
        return &t->status;
}

/* Files. */

/* Asking each second, unlike inotify, also notices links and directories that are exchanged. */
static void stamp_file(struct buffer *stamp, const char *path)
{
        struct stat st = { 0 };

        buffer_put_string(stamp, path);
        buffer_put_u32(stamp, stat(path, &st) < 0 ? (uint32_t)errno : 0);
        buffer_put_u64(stamp, st.st_ino);
        buffer_put_u64(stamp, (uint64_t)st.st_size);
        buffer_put(stamp, &st.st_ctim, sizeof(st.st_ctim));
}

/* Returns whether anything has changed since the last time. */
static bool restamp(struct tls *t)
{
        _cleanup_(buffer_done) struct buffer before = t->stamp;
        const struct conf *conf = &t->look.conf;

        t->stamp = (struct buffer){ 0 };
        buffer_put_u8(&t->stamp, conf_tls_is_required_of_peers(conf));
        if (conf_tls_is_on(conf)) {
                stamp_file(&t->stamp, conf_tls_path(conf, CONF_TLS_CA).s);
                stamp_file(&t->stamp, conf_tls_path(conf, CONF_TLS_CERT).s);
                stamp_file(&t->stamp, conf_tls_path(conf, CONF_TLS_KEY).s);
                stamp_file(&t->stamp, conf->tls.crl_file);
                for (char *const *domain = conf->tls.domains; *domain; domain++)
                        buffer_put_string(&t->stamp, *domain);
        }
        return before.n != t->stamp.n || memcmp(before.bytes, t->stamp.bytes, before.n) != 0;
}

static const char *date_print(int64_t seconds, char ret[static DATE_SIZE])
{
        const time_t then = seconds;
        struct tm tm;

        if (!gmtime_r(&then, &tm) || strftime(ret, DATE_SIZE, "%F %R UTC", &tm) == 0)
                return "an unknown date";
        return ret;
}

/* Takes @context, which is NULL without TLS. Open sessions keep the one that they have. */
static void use(struct tls *t, SSL_CTX *context)
{
        struct tls_status *s = &t->status;
        char date[DATE_SIZE];

        SSL_CTX_free(t->context);
        t->context = context;
        t->generation++;
        s->problem[0] = s->serial[0] = '\0';
        if (!context)
                return;
        certificate_serial(SSL_CTX_get0_certificate(context), s->serial);
        log_info("TLS: using certificate %s, valid until %s", s->serial,
                 date_print(s->dates.expires, date));
}

static char *keep(struct tls_look *l, const char *text)
{
        return l->texts[l->n_texts++] = must_copy(text, strlen(text));
}

void tls_look_begin(struct tls *t)
{
        struct tls_look *l = &t->look;
        struct conf *conf = &l->conf;

        look_clear(l);
        *conf = (struct conf){ .node = t->conf->node,
                               .cluster = t->conf->cluster,
                               .tls = t->conf->tls };
        conf->tls.ca_file = keep(l, conf->tls.ca_file);
        conf->tls.cert_file = keep(l, conf->tls.cert_file);
        conf->tls.key_file = keep(l, conf->tls.key_file);
        conf->tls.crl_file = keep(l, conf->tls.crl_file);
        for (size_t i = 0; conf->tls.domains[i]; i++)
                l->domains[i] = keep(l, conf->tls.domains[i]);
        conf->tls.domains = l->domains;
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                l->members[i] = *conf->cluster.members[i];
                l->members[i].name = keep(l, l->members[i].name);
                conf->cluster.members[i] = &l->members[i];
        }
}

static struct tls_dates look_at_databases(const struct conf *conf)
{
        struct tls_dates first = { INT64_MAX, INT64_MAX, INT64_MAX };
        char pattern[PATH_MAX], problem[TLS_PROBLEM_SIZE];
        glob_t found = { 0 };

        words_print(pattern, sizeof(pattern), "%s/" TLS_DATABASE_LINK "*",
                    conf_tls_path(conf, CONF_TLS_DIR).s);
        if (conf_tls_is_on(conf))
                (void)glob(pattern, 0, NULL, &found); /* or the list is empty */
        for (size_t i = 0; i < found.gl_pathc; i++) {
                _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;

                if (certificates_read(found.gl_pathv[i], &chain, problem) == 0 &&
                    certificates_dates(chain).warning_from < first.warning_from)
                        first = certificates_dates(chain);
        }
        globfree(&found);
        return first;
}

static void look_at_ca(struct tls_look *l)
{
        _cleanup_(certificates_freep) STACK_OF(X509) *cas = NULL;
        char problem[TLS_PROBLEM_SIZE];

        if (certificates_read(conf_tls_path(&l->conf, CONF_TLS_CA).s, &cas, problem) == 0)
                certificate_fingerprint(sk_X509_value(cas, 0), l->ca_fingerprint);
}

void tls_look(struct tls *t)
{
        struct tls_look *l = &t->look;

        l->database_dates = look_at_databases(&l->conf);
        l->has_changed = restamp(t);
        if (!l->has_changed || !conf_tls_is_on(&l->conf))
                return;
        /* For the rolls, which tell if they cannot be written. */
        (void)mkdir(conf_tls_path(&l->conf, CONF_TLS_DIR).s, 0755);
        l->result = context_load(&(struct tls){ .conf = &l->conf, .context = t->context },
                                 &l->context, &l->dates, l->problem);
        if (l->result == 0)
                look_at_ca(l);
}

void tls_look_end(struct tls *t)
{
        const char *problem = t->look.problem;
        bool is_first_failure = !t->has_failed;
        int r = t->look.result;

        t->database_dates = t->look.database_dates;
        if (!t->look.has_changed)
                return;
        t->has_failed = r < 0;
        if (r == 0) {
                t->status.dates = t->look.dates;
                words_print(t->status.ca_fingerprint, sizeof(t->status.ca_fingerprint), "%s",
                            t->look.ca_fingerprint);
                use(t, TAKE_PTR(t->look.context));
                return;
        }
        if (r == -ENOENT && t->conf->tls.stage == CONF_CERTIFYING)
                return; /* the certificate is on its way */
        /* A renewal writes key and certificate one after the other: look again before an alarm. */
        if (t->context && is_first_failure) {
                buffer_clear(&t->stamp);
                return;
        }
        if (r == -EAGAIN || r == -EMFILE || r == -ENFILE)
                buffer_clear(&t->stamp); /* that passes without a change of the files */
        if (strcmp(problem, t->status.problem) != 0)
                (void)log_warning(0, "TLS: %s%s", problem,
                                  t->context ? "; the previously loaded files stay in use" : "");
        memcpy(t->status.problem, problem, TLS_PROBLEM_SIZE);
}

static int64_t seconds_now(void)
{
        return (int64_t)(clock_wall() / USEC_PER_SEC);
}

bool tls_expiry_is_near(const char *member, const struct tls_dates *dates,
                        char ret[static TLS_PROBLEM_SIZE])
{
        const int64_t now = seconds_now();
        const bool has_expired = dates->expires < now;
        char date[DATE_SIZE];

        if (now < dates->warning_from)
                return false;
        date_print(has_expired ? dates->expires : dates->warning_about, date);
        (void)snprintf(ret, TLS_PROBLEM_SIZE, "the certificate of %s, or its CA, %s on %s", member,
                       has_expired ? "expired" : "expires", date); /* fits */
        return true;
}

bool tls_file_expiry_is_near(const char *member, const char *path,
                             char ret[static TLS_PROBLEM_SIZE])
{
        _cleanup_(certificates_freep) STACK_OF(X509) *chain = NULL;
        struct tls_dates dates;

        if (certificates_read(path, &chain, ret) < 0)
                return false;
        dates = certificates_dates(chain);
        return tls_expiry_is_near(member, &dates, ret);
}

int tls_examine(const struct conf *conf, char ret[static TLS_PROBLEM_SIZE])
{
        _cleanup_(roll_done) struct roll revoked;
        _cleanup_(SSL_CTX_freep) SSL_CTX *context = NULL;
        struct trust_question q = { .revoked = &revoked };
        struct tls_dates dates;
        char domain[HOST_SIZE];
        int r;

        roll_init(&revoked, conf_tls_path(conf, CONF_TLS_DIR).s, "revoked", SIZE_MAX);
        r = context_load(&(struct tls){ .conf = conf }, &context, &dates, ret);
        if (r < 0)
                return r;
        /* We would start with a certificate that is out of date or revoked, but others refuse it. */
        q.context = context;
        q.certificate = SSL_CTX_get0_certificate(context);
        must_succeed(SSL_CTX_get0_chain_certs(context, &q.intermediates));
        r = trust_verify(&q, &dates);
        if (r != X509_V_OK)
                return problem_set(ret, -EINVAL, "%s: %s", conf_tls_path(conf, CONF_TLS_CERT).s,
                                   X509_verify_cert_error_string(r));
        r = shown_compare(conf, q.certificate, ret);
        if (r < 0)
                return r;
        if (tls_expiry_is_near(conf->node.name, &dates, ret))
                return 0;
        /* Without "domains", each member goes by the domain of its own certificate. */
        if (r == 0 && !identity_is_of_member(conf, NULL, q.certificate, conf->node.name) &&
            identity_find_domain(conf, q.certificate, conf->node.name, domain))
                return problem_set(
                        ret, 1,
                        "the files load, but only members with a certificate in %s will accept "
                        "this one; list all domains in \"domains\" on every member",
                        domain);
        ret[0] = '\0';
        return 0;
}

void tls_refresh(struct tls *t)
{
        struct tls_status *s = &t->status;
        char database[NAME_SIZE + sizeof("the database on ")];

        t->now = seconds_now();
        words_print(database, sizeof(database), "the database on %s", t->conf->node.name);
        if (t->context && tls_expiry_is_near(t->conf->node.name, &s->dates, s->expiry))
                s->expiry_at = s->dates.warning_about;
        else if (tls_expiry_is_near(database, &t->database_dates, s->expiry))
                s->expiry_at = t->database_dates.warning_about;
        else
                s->expiry[0] = '\0';
        s->is_revoked = roll_has(&t->revoked, s->serial);
}

/* Refusals. */

void tls_revoke(struct tls *t, const char *serial)
{
        if (!roll_add(&t->revoked, serial))
                return;
        t->generation++;
        log_info("TLS: certificate %s is revoked", serial);
}

const char *tls_refusal_name(enum tls_refusal refusal)
{
        static const char *const names[TLS_REFUSALS] = {
                [TLS_REFUSED_MISSING] = "missing",   [TLS_REFUSED_FOREIGN] = "foreign",
                [TLS_REFUSED_EXPIRED] = "expired",   [TLS_REFUSED_REVOKED] = "revoked",
                [TLS_REFUSED_WRONG] = "wrong",       [TLS_REFUSED_CLEAR] = "clear",
                [TLS_REFUSED_PROTOCOL] = "protocol", [TLS_REFUSED_LIMIT] = "limit",
                [TLS_REFUSED_TOKEN] = "token",
        };

        return names[refusal];
}

void tls_refuse(struct tls *t, enum tls_refusal refusal, const struct address *who, const char *why)
{
        uint64_t n = ++t->status.n_refused[refusal];
        char address[ADDRESS_SIZE];

        if (!pace_allows(&t->telling[refusal], clock_now(), TELLING_INTERVAL, TELLING_BURST))
                return;
        address_print(who, address, sizeof(address));
        (void)log_warning(0, "TLS: %s was refused: %s (%s: %" PRIu64 " so far)", address, why,
                          tls_refusal_name(refusal), n);
}

void tls_refuse_connection(struct tls *t, enum tls_refusal refusal, const struct tls_party *who,
                           const char *why)
{
        tls_refuse(t, refusal, &who->address, why);
        if (t->listener)
                t->listener(t->userdata, who, why);
}

void tls_on_refusal(struct tls *t, tls_listener *listener, void *userdata)
{
        t->listener = listener;
        t->userdata = userdata;
}
