/* Who asks: by a token or a password, by the owner of a local socket, or by a certificate. */
#include <stdio.h>
#include <string.h>

#include "daemon/access/peer.h"
#include "daemon/api/auth/gate.h"

/* A user that does not exist takes as long as one that does. A password that is not needed is believed. */
static enum login by_secret(struct gate_request *v, struct caller *who)
{
        struct credentials shown;

        if (!credentials_parse(v->request->authorization, &shown)) {
                *who = (struct caller){ .kind = CALLER_TOKEN, .name = "(malformed)" };
                return LOGIN_DONE;
        }
        *who = (struct caller){ .kind = shown.is_token ? CALLER_TOKEN : CALLER_USER };
        memcpy(who->name, shown.name, sizeof(who->name));
        if (shown.is_token) {
                secret_digest(shown.secret, who->hash);
                return LOGIN_DONE;
        }
        if (who == &v->shown) {
                (void)snprintf(who->hash, sizeof(who->hash), "%s",
                               policy_hash(gate_policy(v->gate), who));
                return LOGIN_DONE;
        }
        return logins_hash(v->gate->logins,
                           &(struct password){ .from = v->entry.from,
                                               .user = shown.name,
                                               .text = shown.secret,
                                               .like = policy_hash(gate_policy(v->gate), who) },
                           who->hash);
}

/* A member can do everything through the log anyway. A client may have had its name before it was added. */
static void by_certificate(struct gate_request *v, struct caller *who)
{
        const struct members *members = node_members(engine_node(v->gate->api->engine));
        const char *member = http_client_member(v->request);
        bool is_member = member && members_by_name(members, member);
        const char *name = is_member ? member : http_client_name(v->request);

        if (!name || strlen(name) >= sizeof(who->name))
                return;
        who->is_trusted = is_member;
        who->kind = who->is_trusted ? CALLER_MEMBER : CALLER_CERTIFICATE;
        (void)snprintf(who->name, sizeof(who->name), "%s", name);
}

enum login gate_local_caller(struct gate *g, int fd, struct caller *ret)
{
        uid_t uid;

        *ret = (struct caller){ .kind = CALLER_ANONYMOUS };
        return peer_uid(fd, &uid) < 0 ? LOGIN_DONE : logins_local(g->logins, uid, ret);
}

/* Its administrators work as that user, and so do their scripts for backups. */
static bool runs_database(const struct conf *conf, const struct caller *who)
{
        for (size_t i = 0; who->kind == CALLER_LOCAL && i < conf->n_services; i++) {
                const struct conf_service *s = conf->services[i];
                const struct conf_database *d = s->database ? s->database : s->observer;

                if (d && conf_service_has_member(s, conf->self) && strcmp(d->user, who->name) == 0)
                        return true;
        }
        return false;
}

/* As in etcd, credentials that are not needed are ignored while authentication is off. */
static bool is_for_anybody(const struct gate_request *v)
{
        const json_t *policy = gate_policy(v->gate);

        if (gate_is_open(v))
                return true;
        if (gate_is_behind(v->gate) && v->demand.right != RIGHT_HEALTH)
                return false;
        if (v->demand.kind == DEMAND_KEYS)
                return !policy_is_enabled(policy);
        return v->demand.right != RIGHT_NONE &&
               !(policy_is_enabled(policy) && v->request->authorization) &&
               policy_right(policy, &(struct caller){ 0 }) >= v->demand.right;
}

static enum login identify(struct gate_request *v, const json_t *policy, struct caller *who)
{
        const struct http_request *r = v->request;

        if (r->authorization && policy_is_enabled(policy))
                return by_secret(v, who);
        /* Any site can point its name at this host, so no page gets the rights of a local user. */
        if (r->is_local && !r->is_from_page) {
                enum login login = gate_local_caller(v->gate, r->fd, who);

                if (login != LOGIN_DONE || who->is_trusted)
                        return login;
                who->runs_database = runs_database(v->gate->api->conf, who);
        }
        if (r->authorization)
                return by_secret(v, who);
        if (!r->is_from_page || r->is_from_own_page)
                by_certificate(v, who);
        return LOGIN_DONE;
}

enum login gate_identify(struct gate_request *v)
{
        v->entry.who = v->shown = (struct caller){ 0 };
        if (gate_watches(v) && identify(v, gate_closed_policy(v->gate), &v->shown) == LOGIN_WAIT)
                return LOGIN_WAIT;
        return is_for_anybody(v) ? LOGIN_DONE : identify(v, gate_policy(v->gate), &v->entry.who);
}
