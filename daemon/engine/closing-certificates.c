/*
 * The members of a cluster that closes itself get their first certificates over their own connections, which
 * the cluster has trusted so far. Only public keys and certificates travel in plaintext. A member asks a
 * second time, over TLS, for the CA's key.
 */
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/engine/closing.h"
#include "daemon/engine/internal.h"
#include "daemon/tls/certificate.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/json.h"

enum { REQUEST_SECONDS = 3 }; /* enough to install a certificate, and to connect with it */

static bool keeps_ca_key(const struct engine *e, node_id id)
{
        const struct member *m = members_by_id(node_members(e->node), id);

        return m && m->kind == MEMBER_FULL && e->conf->tls.enabled == CONF_TLS_AUTO;
}

static bool lacks_files(const struct engine *e)
{
        return !tls_is_ready(e->tls) ||
               (keeps_ca_key(e, e->conf->self) && !tls_authority_is_here(e->conf));
}

static bool speaks_plaintext(const struct engine *e, node_id id)
{
        struct peers_status status;

        return peers_status(e->peers, id, &status) && status.is_up && status.is_heard &&
               !peers_session(e->peers, id);
}

bool closing_is_certified(const struct engine *e)
{
        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++)
                if (speaks_plaintext(e, id))
                        return false;
        /* In a later stage, the operator may have taken the CA's key offline. */
        return e->conf->tls.stage > CONF_CERTIFYING || !lacks_files(e);
}

/* The first member that has the key of a CA. Without one, the first that is to keep such a key. */
static node_id find_issuer(const struct engine *e, bool *ret_has_ca)
{
        node_id first = NODE_NOBODY;

        *ret_has_ca = true;
        for (node_id id = 1; id <= (node_id)MEMBERS_MAX; id++) {
                if (bool_at(e->closing.members[id].word, "issues"))
                        return id;
                if (first == NODE_NOBODY && keeps_ca_key(e, id))
                        first = id;
        }
        *ret_has_ca = false;
        return first;
}

static void on_done(struct job *job, void *engine)
{
        struct closing_job *j = (struct closing_job *)job;

        if (closing_job_end(engine, j))
                engine_tls_refresh(engine);
}

static void run_creation(struct job *job)
{
        struct closing_job *j = (struct closing_job *)job;

        j->result = tls_authority_create(&j->conf, j->problem);
}

static void run_naming(struct job *job)
{
        tls_host_name(((struct closing_job *)job)->host_name);
}

static void on_named(struct job *job, void *engine)
{
        const struct closing_job *j = (struct closing_job *)job;
        struct engine_closing *c = &((struct engine *)engine)->closing;
        _cleanup_(EVP_PKEY_freep) EVP_PKEY *key = private_key_new();

        (void)closing_job_end(engine, j); /* a machine need not have a name */
        memcpy(c->host_name, j->host_name, sizeof(c->host_name));
        c->key = private_key_print(key);
        c->public_key = public_key_print(key);
}

/* A key from before would sign for a CA that nobody trusts. */
static void run_installation(struct job *job)
{
        struct closing_job *j = (struct closing_job *)job;

        if (!j->bundle.ca_key)
                (void)file_remove(conf_tls_path(&j->conf, CONF_TLS_CA_KEY).s); /* or next time */
        j->result = tls_bundle_install(&j->bundle, &j->conf, j->problem);
        tls_bundle_done(&j->bundle);
}

static char *copy_at(const json_t *o, const char *key)
{
        return has_text(o, key) ? must_copy(text_at(o, key), strlen(text_at(o, key))) : NULL;
}

static bool takes_part(const struct engine *e)
{
        return e->conf->tls.stage == CONF_CERTIFYING && conf_tls_uses_cluster_ca(e->conf);
}

void closing_install(struct engine *e, const json_t *answer)
{
        const struct engine_closing *c = &e->closing;
        struct closing_job *j;

        if (!takes_part(e) || c->is_working || !c->key ||
            !is_at(answer, "public_key", c->public_key) || !has_text(answer, "certificate"))
                return;
        j = closing_job_new(e, run_installation, on_done);
        j->bundle = (struct tls_bundle){ .ca = copy_at(answer, "ca"),
                                         .ca_key = copy_at(answer, "ca_key"),
                                         .certificate = copy_at(answer, "certificate"),
                                         .key = must_copy(c->key, strlen(c->key)) };
        closing_job_begin(e, j);
}

void closing_issue(struct engine *e, node_id to, const json_t *request)
{
        const struct member *m = members_by_id(node_members(e->node), to);
        _cleanup_(tls_bundle_done) struct tls_bundle b = { 0 };
        const bool is_self = to == e->conf->self;
        char problem[TLS_PROBLEM_SIZE];
        json_auto_t *answer = NULL;
        struct tls_subject subject;

        if (!m || !takes_part(e) || !has_text(request, "public_key"))
                return;
        subject = (struct tls_subject){
                .name = m->name,
                .host_name = text_at(request, "host_name"),
                .address = &m->api.address,
                .public_key = text_at(request, "public_key"),
                .gets_ca_key = is_self || (keeps_ca_key(e, to) && peers_session(e->peers, to)),
                .days = TLS_LIFETIME_DAYS,
        };
        if (tls_authority_issue(e->conf, &subject, &b, problem) < 0) {
                (void)log_warning(0, "TLS: cannot issue a certificate for %s: %s", m->name,
                                  problem);
                return;
        }
        log_info("TLS: issued a certificate for member %s", m->name);
        answer = json_pack("{s:s, s:s, s:s, s:s*}", "public_key", subject.public_key, "ca", b.ca,
                           "certificate", b.certificate, "ca_key", b.ca_key);
        if (is_self)
                closing_install(e, answer);
        else
                closing_send(e, to, json_pack("{s:O}", "answer", answer));
}

static void ask(struct engine *e, node_id issuer)
{
        json_auto_t *request = json_pack("{s:s, s:s}", "public_key", e->closing.public_key,
                                         "host_name", e->closing.host_name);

        if (issuer == e->conf->self)
                closing_issue(e, issuer, request);
        else
                closing_send(e, issuer, json_pack("{s:O}", "request", request));
}

void closing_certify(struct engine *e)
{
        bool has_ca;
        node_id issuer = find_issuer(e, &has_ca);

        /* A certificate that the issuer does not accept is left over from an earlier CA. */
        if (!takes_part(e) || !(lacks_files(e) || (has_ca && speaks_plaintext(e, issuer))))
                return;
        if (!e->closing.key)
                closing_job_begin(e, closing_job_new(e, run_naming, on_named));
        else if (!has_ca && issuer == e->conf->self)
                closing_job_begin(e, closing_job_new(e, run_creation, on_done));
        else if (has_ca && e->closing.n_seconds % REQUEST_SECONDS == 0)
                ask(e, issuer);
}
