/* member: who belongs to the cluster, by etcd's /v2/members and, for a promotion, our own path. */
#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/cluster/member.h"
#include "daemon/failoverctl/orders/plan.h"
#include "election/base/status/conditions.h"
#include "system/lookup.h"

static enum ctl_exit complain_about(const char *what)
{
        fprintf(stderr, "failoverctl: usage: failoverctl member %s\n", what);
        return CTL_USAGE;
}

static void ask_members(struct ctl *c, const char *path, struct ctl_answer *ret)
{
        ctl_ask(c, &(struct ctl_question){ .path = path, .timeout = c->options.timeout }, ret);
}

static void print_urls(const char *label, const json_t *urls)
{
        const json_t *url;
        size_t i;

        fputs(label, stdout);
        json_array_foreach(urls, i, url)
                printf("%s%s", i > 0 ? "," : "", json_string_value(url));
}

/* @listed is from /v1/members. A client that may not read that gets etcd's fields only. */
static void print_standing(const json_t *listed, const json_t *status)
{
        const json_t *seen = find_by(value_at(status, "members"), "name", text_at(listed, "name"));
        const char *state = bool_at(seen, "connected") && !is_false_at(seen, "up") ? "up" : "unreachable";

        if (!seen)
                return;
        if (!bool_at(listed, "joined") || bool_at(seen, "learning"))
                state = "joining";
        printf(" role=%s votes=%s state=%s", text_at(listed, "role"), bool_at(listed, "votes") ? "true" : "false", state);
        if (has_text(seen, "release"))
                printf(" release=%s", text_at(seen, "release"));
}

/* One line for each member. It begins as that of etcdctl, for the scripts that read it. */
static void print_members(struct ctl *c, const json_t *body, const char *leader)
{
        _cleanup_(ctl_answer_done) struct ctl_answer own = { 0 };
        const json_t *m, *status = NULL;
        size_t i;

        ask_members(c, "/v1/members", &own);
        if (ctl_is_good(&own))
                status = ctl_fetch_status(c);
        json_array_foreach(json_object_get(body, "members"), i, m) {
                const char *id = text_at(m, "id");
                bool started = text_at(m, "name")[0];

                printf("%s%s:", id, started ? "" : "[unstarted]");
                if (started)
                        printf(" name=%s", text_at(m, "name"));
                print_urls(" peerURLs=", json_object_get(m, "peerURLs"));
                if (started) {
                        print_urls(" clientURLs=", json_object_get(m, "clientURLs"));
                        printf(" isLeader=%s", strcmp(id, leader) == 0 ? "true" : "false");
                }
                print_standing(find_by(value_at(own.body, "members"), "id", id), status);
                putchar('\n');
        }
}

static enum ctl_exit list(struct ctl *c)
{
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer all, leader;

        if (c->options.n_arguments != 1)
                return complain_about("list");
        ask_members(c, "/v2/members", &all);
        if (all.status != 200 || !all.body) {
                exit_status = ctl_complain(c, &all);
                ctl_answer_done(&all);
                return exit_status;
        }
        ask_members(c, "/v2/members/leader", &leader);
        if (c->options.json) {
                (void)json_object_set_new(all.body, "leader",
                                          leader.status == 200
                                                  ? json_string(text_at(leader.body, "id"))
                                                  : json_null());
                ctl_print_json(all.body);
        } else {
                print_members(c, all.body, leader.status == 200 ? text_at(leader.body, "id") : "");
        }
        ctl_answer_done(&leader);
        ctl_answer_done(&all);
        return exit_status;
}

/* The id of the member that is called @what, or has that id; "" after a complaint. */
static enum ctl_exit find(struct ctl *c, const char *what, char ret[static NAME_SIZE])
{
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer a;
        const json_t *m;
        size_t i;

        ret[0] = '\0';
        ask_members(c, "/v1/members", &a);
        if (a.status != 200 || !a.body)
                exit_status = ctl_complain(c, &a);
        json_array_foreach(json_object_get(a.body, "members"), i, m) {
                if (strcmp(text_at(m, "name"), what) == 0 ||
                    (!ret[0] && strcmp(text_at(m, "id"), what) == 0))
                        (void)snprintf(ret, NAME_SIZE, "%s", text_at(m, "id"));
        }
        if (exit_status == CTL_YES && !ret[0]) {
                fprintf(stderr, "failoverctl: unknown member %s\n", what);
                exit_status = CTL_NO;
        }
        ctl_answer_done(&a);
        return exit_status;
}

/*
 * Sends a change of the members: once, because a second one could find the first one done. @done
 * is said when it is.
 */
static enum ctl_exit change(struct ctl *c, const struct ctl_question *q, const char *done,
                            const char *who)
{
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer a;

        if (c->options.dry_run) {
                struct plan plan = { .c = c };

                plan_step(&plan, "ask the leader, which may still refuse, to %s member %s", c->options.arguments[0], who);
                return plan_judge(&plan);
        }
        ctl_ask(c, q, &a);
        if (a.status / 100 != 2) {
                exit_status = ctl_complain(c, &a);
                if (!c->options.json && strcmp(text_at(a.body, "message"), ERROR_PEER_URL_EXISTS) == 0)
                        fputs("failoverctl: another member has that address and port; \"failoverctl member list\" shows which\n",
                              stderr);
        } else if (c->options.json) {
                json_t *o = a.body ? json_incref(a.body) : json_pack("{s:s}", "id", who);

                (void)json_object_set_new(o, "changed", json_true());
                ctl_print_json(o);
                json_decref(o);
        } else if (has_value(a.body, "id")) {
                printf("%s %s with ID %s\n", done, who, text_at(a.body, "id"));
        } else {
                printf("%s %s\n", done, who);
        }
        ctl_answer_done(&a);
        return exit_status;
}

#define RAFT_PORT_DEFAULT 7001
#define API_PORT_DEFAULT 4001

/* "10.0.0.4" or a host name, with or without a port, is as good as a URL. NULL after a complaint. */
static const char *url_of(const struct ctl *c, const char *where, uint16_t port_default, char ret[static CTL_URL_SIZE])
{
        const char *scheme_end = strstr(where, "://");
        char address[ADDRESS_SIZE];
        struct contact at;

        if (contact_parse(scheme_end && strstr(where, "http") == where ? scheme_end + strlen("://") : where,
                          port_default, &at) < 0 || (scheme_end && !at.host[0]))
                return where;
        if (at.host[0]) {
                _cleanup_(lookup_freep) struct lookup *l = lookup_new(at.host);
                struct lookup_answer a;

                if (!lookup_wait(l, LOOKUP_PATIENCE, &a) || lookup_drop_loopback(&a) || a.n == 0) {
                        (void)ctl_fail(c, CTL_NO, "cannot use the name %s: %s. Give the IP address instead", at.host, a.error);
                        return NULL;
                }
                at.endpoint.address = a.list[0];
        }
        endpoint_print(&at.endpoint, address, sizeof(address));
        if (at.host[0] && !c->options.json)
                printf("%s is %s\n", where, address);
        (void)snprintf(ret, CTL_URL_SIZE, "http://%s", address);
        return ret;
}

/* What is said of a member, with URLs; NULL: nothing. */
struct place {
        const char *name;
        const char *role;
        const char *peer;
        const char *api;
};

static enum ctl_exit send_place(struct ctl *c, enum ctl_method method, const char *path,
                                const struct place *p, const char *done)
{
        json_t *body = json_pack("{s:[s]}", "peerURLs", p->peer);
        _cleanup_(freep)
        char *text = NULL;
        enum ctl_exit exit_status;

        if (p->name)
                (void)json_object_set_new(body, "name", json_string(p->name));
        if (p->role)
                (void)json_object_set_new(body, "role", json_string(p->role));
        if (p->api)
                (void)json_object_set_new(body, "clientURLs", json_pack("[s]", p->api));
        text = json_dumps(body, JSON_COMPACT);
        json_decref(body);
        if (!text) {
                fprintf(stderr, "failoverctl: \"%s\" is not a URL\n", p->peer);
                return CTL_USAGE;
        }
        exit_status = change(c,
                             &(struct ctl_question){ .method = method,
                                                     .path = path,
                                                     .json = text,
                                                     .timeout = c->options.timeout },
                             done, p->name ? p->name : c->options.arguments[1]);
        return exit_status;
}

/* In place of the token in @a, one that also brings a certificate. */
static void ask_for_invitation(struct ctl *c, struct ctl_answer *a)
{
        char path[CTL_URL_SIZE] = "/v1/tls/token?join=true";

        ctl_url_add(path, "member", text_at(a->body, "member"));
        ctl_answer_done(a);
        ctl_ask(c, &(struct ctl_question){ .method = CTL_POST, .path = path, .timeout = c->options.timeout }, a);
}

/* What the new machine is told, so that it finds the others. */
static enum ctl_exit show_token(struct ctl *c, const char *name)
{
        char path[CTL_URL_SIZE] = "/v1/members/", id[NAME_SIZE];
        enum ctl_exit exit_status;
        struct ctl_answer a;

        exit_status = find(c, name, id);
        if (exit_status != CTL_YES)
                return exit_status;
        ctl_url_append(path, id, false);
        ctl_url_append(path, "/token", true);
        ask_members(c, path, &a);
        if (bool_at(a.body, "needs_certificate"))
                ask_for_invitation(c, &a);
        if (a.status != 200)
                exit_status = ctl_complain(c, &a);
        else if (c->options.json)
                ctl_print_json(a.body);
        else
                printf("on the new machine, after installing its configuration, run:\n    failoverd --join %s\nthen "
                       "start the service\n",
                       text_at(a.body, "token"));
        ctl_answer_done(&a);
        return exit_status;
}

static enum ctl_exit token(struct ctl *c)
{
        if (c->options.n_arguments != 2 || c->options.dry_run)
                return complain_about("token NAME");
        return show_token(c, c->options.arguments[1]);
}

/* Returns whether the member has to be added. If not, all is said, and @ret is the exit status. */
static bool is_missing(struct ctl *c, const char *url, enum ctl_exit *ret)
{
        const struct ctl_options *o = &c->options;
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        const char *peer = strstr(url, "://");
        json_t *m;

        ask_members(c, "/v1/members", &a);
        m = find_by(value_at(a.body, "members"), "name", o->arguments[1]);
        if (!m)
                return true;
        *ret = CTL_YES;
        (void)json_object_set_new(m, "changed", json_false());
        if (!peer || !is_at(m, "peer", peer + strlen("://")) ||
            !is_at(m, "role", o->n_arguments > 3 ? o->arguments[3] : "member"))
                *ret = ctl_fail(c, CTL_REFUSED, "%s already exists, with the role %s at %s", o->arguments[1],
                                text_at(m, "role"), text_at(m, "peer"));
        else if (o->json)
                ctl_print_json(m);
        else
                printf("%s is already a member\n", o->arguments[1]);
        return false;
}

static enum ctl_exit add(struct ctl *c)
{
        const struct ctl_options *o = &c->options;
        char printed[CTL_URL_SIZE];
        const char *peer;
        enum ctl_exit exit_status;

        if (o->n_arguments < 3)
                return complain_about("add NAME ADDRESS [witness|observer]");
        peer = url_of(c, o->arguments[2], RAFT_PORT_DEFAULT, printed);
        if (!peer)
                return CTL_NO;
        if (o->if_needed && !is_missing(c, peer, &exit_status))
                return exit_status;
        exit_status = send_place(
                c, CTL_POST, "/v2/members",
                &(struct place){ .name = o->arguments[1],
                                 .role = o->n_arguments > 3 ? o->arguments[3] : NULL,
                                 .peer = peer },
                "added member");
        return exit_status == CTL_YES && !o->json && !o->dry_run ? show_token(c, o->arguments[1]) : exit_status;
}

static enum ctl_exit update(struct ctl *c)
{
        const struct ctl_options *o = &c->options;
        char path[CTL_URL_SIZE] = "/v2/members/", id[NAME_SIZE];
        _cleanup_(ctl_answer_done) struct ctl_answer members = { 0 };
        char peer[CTL_URL_SIZE], api[CTL_URL_SIZE];
        struct place p = { 0 };
        enum ctl_exit exit_status;

        if (o->n_arguments < 3)
                return complain_about("update ID ADDRESS [ADDRESS-FOR-CLIENTS]");
        exit_status = find(c, c->options.arguments[1], id);
        if (exit_status != CTL_YES)
                return exit_status;
        ctl_url_append(path, id, false);
        p.peer = url_of(c, o->arguments[2], RAFT_PORT_DEFAULT, peer);
        if (p.peer && o->n_arguments > 3)
                p.api = url_of(c, o->arguments[3], API_PORT_DEFAULT, api);
        if (!p.peer || (o->n_arguments > 3 && !p.api))
                return CTL_NO;
        ask_members(c, "/v1/members", &members);
        ctl_warn_of_address(c, find_by(value_at(members.body, "members"), "id", id), p.peer);
        return send_place(c, CTL_PUT, path, &p, "updated member");
}

static enum ctl_exit remove_member(struct ctl *c)
{
        return c->options.n_arguments == 2 ? ctl_remove_member(c) : complain_about("remove ID");
}

static enum ctl_exit promote(struct ctl *c)
{
        char path[CTL_URL_SIZE] = "/v1/members/", id[NAME_SIZE];
        enum ctl_exit exit_status;

        if (c->options.n_arguments != 2)
                return complain_about("promote ID");
        exit_status = find(c, c->options.arguments[1], id);
        if (exit_status != CTL_YES)
                return exit_status;
        ctl_url_append(path, id, false);
        ctl_url_append(path, "/promote", true);
        return change(c,
                      &(struct ctl_question){
                              .method = CTL_POST, .path = path, .timeout = c->options.timeout },
                      "promoted member", c->options.arguments[1]);
}

enum ctl_exit ctl_member(struct ctl *c)
{
        static const struct {
                const char *verb;
                enum ctl_exit (*run)(struct ctl *c);
        } verbs[] = {
                { "list", list },       { "add", add },
                { "promote", promote }, { "remove", remove_member },
                { "update", update },   { "token", token },
                { "invite", ctl_invite_member }, { "replace", ctl_replace_member },
        };

        if (c->options.if_needed && strcmp(c->options.arguments[0], "add") != 0)
                return ctl_fail(c, CTL_USAGE, "--if-needed is for \"member add\"");
        for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
                if (strcmp(verbs[i].verb, c->options.arguments[0]) == 0)
                        return verbs[i].run(c);
        }
        return complain_about("list|invite|replace|remove|add|token|promote|update ...");
}
