/* Who may still come in the clear, and /v1/tls: tokens, the certificates that they buy, and revocation. */
#include "daemon/api/tls.h"

#include <limits.h>
#include <string.h>

#include "daemon/api/auth/gate.h"
#include "daemon/api/etcd/members.h"
#include "daemon/api/handlers.h"
#include "daemon/base/journal.h"
#include "daemon/engine/joining.h"
#include "daemon/tls/authority.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/json.h"

#define NEEDS_TLS "this member requires TLS; use https"
#define BAD_TOKEN "the token has been used, has expired, or is unknown; get a new one"

enum { ENROLMENT_MAX = 4096 }; /* bytes of a request for a certificate, which anybody may send */

static void refuse(struct api *a, struct http_request *r, enum tls_refusal refusal, const char *why)
{
        const struct address from = http_client_address(r);

        tls_refuse(engine_tls(a->engine), refusal, &from, why);
        /* etcd's clients show the one, ours the other. */
        api_reply_json(r, 403, json_pack("{s:s, s:s}", "message", why, "error", why));
}

bool api_tls_admits(struct api *a, struct http_request *r)
{
        struct audit_entry e;

        if (!conf_tls_is_required_of_clients(a->conf) || http_is_encrypted(r) || r->is_local)
                return true;
        e = (struct audit_entry){ .from = r->from };
        audit_describe(a, r, false, &e);
        audit_tls_request(&a->gate->audit, &e, NEEDS_TLS);
        refuse(a, r, TLS_REFUSED_CLEAR, NEEDS_TLS);
        return false;
}

/* The member @name, if it can get a certificate here; otherwise @r has been answered. */
static const struct member *find_applicant(struct api *a, struct http_request *r, const char *name)
{
        const struct member *m = members_by_name(node_members(engine_node(a->engine)), name);

        if (!m)
                api_reply_error(r, HTTP_NOTFOUND, "there is no member \"%.64s\"", name);
        else if (!conf_tls_uses_cluster_ca(a->conf))
                api_reply_error(r, 409, "TLS is off on this member, or uses your own CA");
        else if (!tls_authority_is_here(a->conf))
                api_reply_error(
                        r, 409,
                        "%s does not have the key of the cluster's CA; ask a member that has it",
                        a->conf->node.name);
        else
                return m;
        return NULL;
}

/* With "join" it also makes the data directory of a member that was added. */
void api_tls_token(struct api *a, struct http_request *r, const struct form *form)
{
        const char *name = form_value(form, "member"), *join = form_value(form, "join");
        const struct member *m = find_applicant(a, r, name ? name : "");
        char problem[TLS_PROBLEM_SIZE], token[JOINING_TOKEN_SIZE];
        struct joining j = { .node = NODE_NOBODY };

        if (!m || (join && strcmp(join, "true") == 0 && !api_joining(a, r, m, &j)))
                return;
        if (tls_invite(a->conf, m->name, &j.invitation, problem) < 0) {
                api_reply_error(r, 409, "%s", problem);
                return;
        }
        joining_print(&j, token);
        api_reply_json(r, HTTP_OK, json_pack("{s:s, s:s}", "member", m->name, "token", token));
}

/* Full members get the CA's key, too: the loss of any one machine must not keep its replacement out. */
static void certify(struct api *a, struct http_request *r, const struct member *m,
                    const json_t *request)
{
        const char *public_key = json_string_value(json_object_get(request, "public_key"));
        const char *host_name = json_string_value(json_object_get(request, "host_name"));
        const struct tls_subject subject = { .name = m->name,
                                             .host_name = host_name,
                                             .address = &m->api.address,
                                             .public_key = public_key,
                                             .gets_ca_key = m->kind == MEMBER_FULL,
                                             .days = TLS_LIFETIME_DAYS };
        const struct address from = http_client_address(r);
        _cleanup_(tls_bundle_done) struct tls_bundle b = { 0 };
        char problem[TLS_PROBLEM_SIZE], address[ADDRESS_SIZE];

        if (tls_authority_issue(a->conf, &subject, &b, problem) < 0) {
                api_reply_error(r, 409, "%s", problem);
                return;
        }
        address_print(&from, address, sizeof(address));
        log_info("TLS: issued a certificate for member %s to %s", m->name, address);
        api_reply_json(r, HTTP_OK,
                       json_pack("{s:s, s:s, s:s*}", "ca", b.ca, "certificate", b.certificate,
                                 "ca_key", b.ca_key));
}

/* A new object, whose keys are the members that have a machine. */
static json_t *joined_members(const struct api *a)
{
        struct api_member members[MEMBERS_MAX];
        size_t n = api_members(a, members);
        json_t *names = json_object();

        for (size_t i = 0; i < n; i++)
                if (members[i].has_started)
                        (void)json_object_set_new(names, members[i].member.name, json_true());
        return names;
}

/* The machine tests itself against this before it uses its token up. */
static void preview(struct api *a, struct http_request *r, const char *name)
{
        const struct conf_path dir = conf_tls_path(a->conf, CONF_TLS_DIR);
        char path[PATH_MAX];
        json_t *plan;

        words_print(path, sizeof(path), "%s/" TLS_PLAN_FILE "-%s", dir.s, name);
        if (!file_exists(path))
                words_print(path, sizeof(path), "%s/" TLS_PLAN_FILE, dir.s);
        plan = json_load_file(path, 0, NULL);
        if (plan)
                api_reply_json(r, HTTP_OK,
                               json_pack("{s:o, s:o, s:I}", "plan", plan, "joined",
                                         joined_members(a), "time_ms",
                                         (json_int_t)(clock_wall() / USEC_PER_MSEC)));
        else
                api_reply_error(r, 409, "no guided set-up is under way on %s", a->conf->node.name);
}

void api_tls_certificate(struct api *a, struct http_request *r, const struct form *form)
{
        json_auto_t *body = r->n_body > ENROLMENT_MAX ? NULL
                                                      : json_loadb(r->body, r->n_body, 0, NULL);
        const bool is_preview = bool_at(body, "preview");
        const char *name, *secret;
        struct tls_invitation i = { .name = "" };
        const struct member *m;

        (void)form;
        if (!http_is_encrypted(r)) {
                refuse(a, r, TLS_REFUSED_CLEAR, NEEDS_TLS);
                return;
        }
        if (json_unpack(body, "{s:s, s:s}", "member", &name, "secret", &secret) < 0 ||
            (!is_preview && !json_is_string(value_at(body, "public_key")))) {
                api_reply_error(r, HTTP_BADREQUEST, "send JSON with member, secret and public_key");
                return;
        }
        (void)snprintf(i.name, sizeof(i.name), "%s", name); /* good ones fit */
        (void)snprintf(i.secret, sizeof(i.secret), "%s", secret);
        if (is_preview ? !tls_invitation_is_open(a->conf, &i)
                       : !tls_invitation_redeem(a->conf, &i, text_at(body, "claim"))) {
                refuse(a, r, TLS_REFUSED_TOKEN, BAD_TOKEN);
                return;
        }
        m = find_applicant(a, r, i.name);
        if (m && is_preview)
                preview(a, r, m->name);
        else if (m)
                certify(a, r, m, body);
}

static void on_revoked(struct call *call, const struct node_effect *answer)
{
        const char *serial = call->data;

        if (answer->outcome != NODE_OK)
                api_reply_outcome(call->request, answer);
        else if (answer->result->error != STORE_OK)
                api_reply_error(call->request, HTTP_SERVUNAVAIL,
                                "the store did not confirm the revocation");
        else
                api_reply_json(call->request, HTTP_OK, json_pack("{s:s}", "revoked", serial));
        call_end(call);
}

/* Each member finds it in the store. */
void api_tls_revoke(struct api *a, struct http_request *r, const struct form *form)
{
        char serial[TLS_SERIAL_SIZE], path[sizeof(ENGINE_REVOKED_DIRECTORY) + TLS_SERIAL_SIZE];
        const struct store_key_command key = { .action = STORE_SET, .path = path, .system = true };
        const char *text = form_value(form, "serial");
        struct call *call;

        if (!text || !tls_serial_parse(text, serial)) {
                api_reply_error(r, HTTP_BADREQUEST,
                                "the serial number must be hexadecimal, as printed by \"openssl "
                                "x509 -noout -serial -in FILE\"");
                return;
        }
        (void)snprintf(path, sizeof(path), ENGINE_REVOKED_DIRECTORY "/%s", serial); /* fits */
        call = call_new(a, r, on_revoked, must_copy(serial, strlen(serial)), free);
        if (call && !call_started(call, engine_write(a->engine, &key, call_answered, call)))
                on_revoked(call, &(struct node_effect){ .outcome = NODE_OVERLOADED });
}

void api_tls(struct api *a, struct http_request *r, const struct form *form)
{
        json_t *status = api_tls_status(a), *m;
        char serial[TLS_SERIAL_SIZE];
        size_t i;

        (void)form;
        json_array_foreach(json_object_get(status, "members"), i, m)
                if (json_is_null(json_object_get(m, "serial")) &&
                    tls_last_serial(a->conf, a->conf->cluster.members[i]->name, serial))
                        (void)json_object_set_new(m, "last_serial", json_string(serial));
        api_reply_json(r, HTTP_OK, status);
}
