/* What a member knows of its own certificate, and of those of the members that it talks to. */
#include "daemon/api/tls.h"
#include "daemon/tls/authority.h"

static json_t *member_json(const struct api *a, const struct conf_member *m)
{
        const struct tls_session *session = engine_tls_session(a->engine, m->id);
        const struct tls_status *own = tls_status(engine_tls(a->engine));
        const char *connection = "none", *serial = NULL;
        char reason[TLS_PROBLEM_SIZE] = "";
        json_int_t expires = 0;

        if (m->id == a->conf->self) {
                connection = "self";
                serial = own->serial[0] ? own->serial : NULL;
                expires = own->dates.expires;
        } else if (session) {
                connection = "tls";
                serial = tls_session_serial(session);
                expires = tls_session_dates(session)->expires;
        } else if (engine_is_connected(a->engine, m->id, reason, sizeof(reason))) {
                connection = "clear";
        }
        return json_pack("{s:s, s:s, s:s?, s:o?, s:o*}", "name", m->name, "connection", connection,
                         "serial", serial, "expires", serial ? json_integer(expires) : NULL,
                         "reason", reason[0] ? api_json_string(reason) : NULL);
}

static json_t *members_json(const struct api *a)
{
        json_t *list = json_array();

        for (size_t i = 0; i < a->conf->cluster.n_members; i++)
                (void)json_array_append_new(list, member_json(a, a->conf->cluster.members[i]));
        return list;
}

static json_t *refused_json(const struct tls_status *s)
{
        json_t *o = json_object();

        for (enum tls_refusal i = 0; i < TLS_REFUSALS; i++)
                (void)json_object_set_new(o, tls_refusal_name(i), api_json_u64(s->n_refused[i]));
        return o;
}

static json_t *problems_json(const struct api *a, const struct tls_status *s)
{
        const char *self = a->conf->node.name;
        json_t *list = json_array();

        if (s->problem[0])
                (void)json_array_append_new(list, json_sprintf("TLS of %s: %s", self, s->problem));
        if (engine_do_tls_files_hang(a->engine))
                (void)json_array_append_new(
                        list,
                        json_sprintf("the TLS files of %s are on a file system that hangs", self));
        if (s->is_revoked)
                (void)json_array_append_new(list,
                                            json_sprintf("the certificate of %s is revoked", self));
        if (s->expiry[0])
                (void)json_array_append_new(list, json_string(s->expiry));
        for (size_t i = 0; i < a->conf->cluster.n_members; i++) {
                const struct conf_member *m = a->conf->cluster.members[i];
                const struct tls_session *session = engine_tls_session(a->engine, m->id);
                const char *refusal = engine_tls_refusal(a->engine, m->id);
                char expiry[TLS_PROBLEM_SIZE];

                if (session && tls_expiry_is_near(m->name, tls_session_dates(session), expiry))
                        (void)json_array_append_new(list, json_string(expiry));
                if (session && refusal[0])
                        (void)json_array_append_new(
                                list,
                                json_sprintf(
                                        "%s keeps an old connection to %s, because a new one failed: %s",
                                        self, m->name, refusal));
        }
        return list;
}

static const char *need_name(const struct conf *conf, bool is_required)
{
        if (!conf_tls_is_on(conf))
                return "off";
        return is_required ? "required" : "optional";
}

json_t *api_tls_status(const struct api *a)
{
        const struct tls_status *s = tls_status(engine_tls(a->engine));
        const struct conf *conf = a->conf;

        return json_pack("{s:s, s:s, s:s?, s:b, s:o?, s:o, s:o, s:o, s:o}", "peers",
                         need_name(conf, conf_tls_is_required_of_peers(conf)), "clients",
                         need_name(conf, conf_tls_is_required_of_clients(conf)), "ca_fingerprint",
                         s->ca_fingerprint[0] ? s->ca_fingerprint : NULL, "ca_key",
                         tls_authority_is_here(a->conf), "expires",
                         s->serial[0] ? json_integer(s->dates.expires) : NULL, "members",
                         members_json(a), "handshakes", api_json_u64(s->n_handshakes), "refused",
                         refused_json(s), "problems", problems_json(a, s));
}
