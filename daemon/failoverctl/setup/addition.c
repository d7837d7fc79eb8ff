/*
 * What differs when the set-up adds a service to a running cluster.
 *
 * The plan names programs, users and paths, and travels through the store, which others can write to. So the line that
 * root runs on each node has its digest. A node takes a new service up only at a start of failoverd, which its other
 * services outlast as long as the rest of the cluster has a quorum.
 */
#include <openssl/sha.h>

#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/certificate.h"
#include "election/base/words.h"

#define PLAN_URL "/v2/keys/_failoverd-plan-"
#define REMOVED_URL "/v2/keys/_failoverd/removed/"
#define SERVICE_BLOCK "service."
#define TURN_URL "/v2/keys/_failoverd-restarting"
#define TURN_SECONDS "60" /* for a command that is killed */
#define LAST_VOTE                                                                                  \
        "another member is down, so the cluster would have no quorum while failoverd restarts here"

enum { DIGEST_BYTES = 16 };

/* --- The cluster */

static enum ctl_exit fetch_status(struct setup *s, const json_t **ret)
{
        const json_t *status = ctl_fetch_status_here(s->c);

        if (!ctl_is_good(&s->c->status))
                return ctl_complain(s->c, &s->c->status);
        if (!has_value(status, "raft.leader"))
                return ctl_fail(s->c, CTL_UNKNOWN, "the cluster has no quorum");
        *ret = status;
        return CTL_YES;
}

enum ctl_exit setup_take_cluster(struct setup *s)
{
        const json_t *status = NULL;
        const struct config_member *own;

        CTL_TRY(fetch_status(s, &status));
        s->plan.cluster = host_text(s->host, s->c->conf->cluster.name);
        s->plan.first = s->own.node = host_text(s->host, s->c->conf->node.name);
        s->plan.members = setup_members_of(s->host, status);
        own = config_find_member(s->plan.members, s->own.node);
        if (!own || own->witness)
                return ctl_fail(s->c, CTL_USAGE, "%s runs no services; begin on a node that can",
                                s->own.node);
        if (setup_count_candidates(&s->plan) < 2)
                return ctl_fail(s->c, CTL_REFUSED,
                                "a failover needs another node; see \"failoverctl help member\"");
        return CTL_YES;
}

static bool has_last_vote(const json_t *status)
{
        const json_t *own = find_by(value_at(status, "members"), "name", text_at(status, "node"));

        return !has_value(status, "etcd") && !is_at(own, "role", "observer") &&
               integer_at(status, "raft.quorum_margin") < 1;
}

/* Its last master may still be serving, and only the operator can tell. */
static bool was_removed(const struct setup *s)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        ctl_ask(s->c,
                &(struct ctl_question){ .path = host_print(s->host, REMOVED_URL "%s", s->added) },
                &a);
        return ctl_is_good(&a);
}

enum ctl_exit setup_examine_cluster(struct setup *s)
{
        const json_t *status = NULL, *old;

        CTL_TRY(fetch_status(s, &status));
        old = find_by(value_at(status, "members"), "release", "1.2");
        if (old)
                return ctl_fail(s->c, CTL_REFUSED, "%s runs failoverd 1.2; upgrade it first",
                                text_at(old, "name"));
        if (was_removed(s))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the cluster remembers a removed service %s; take another name, or see \"Remove a service\" in the manual",
                        s->added);
        if (setup_is_first(s) && unit_is_loaded(SETUP_UNIT))
                return ctl_fail(s->c, CTL_REFUSED,
                                "an earlier set-up is unfinished; see \"journalctl -u " SETUP_UNIT
                                "\"");
        /* The others may be restarting for the same reason, so they only wait for that. */
        return setup_is_first(s) && has_last_vote(status) ? setup_object(s, LAST_VOTE) : CTL_YES;
}

/* --- The plan */

static const char *digest_of(struct host *h, const char *text)
{
        uint8_t digest[SHA256_DIGEST_LENGTH];
        char printed[2 * DIGEST_BYTES + 1];

        must_succeed(
                SHA256((const uint8_t *)text, strlen(text), digest) &&
                OPENSSL_buf2hexstr_ex(printed, sizeof(printed), NULL, digest, DIGEST_BYTES, '\0'));
        return host_print(h, "%s", printed);
}

enum ctl_exit setup_publish_addition(struct setup *s, json_t *tokens)
{
        json_auto_t *plan = fields_write(setup_plan_fields, &s->plan);
        _cleanup_(freep) char *text = json_dumps(plan, JSON_COMPACT | JSON_SORT_KEYS);
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        _cleanup_(buffer_done) struct buffer form = { 0 };

        must_succeed(text);
        ctl_form_put_string(&form, "value", text);
        buffer_put_u8(&form, '\0');
        ctl_ask(s->c,
                &(struct ctl_question){ .method = CTL_PUT,
                                        .path = host_print(s->host, PLAN_URL "%s", s->added),
                                        .form = (const char *)form.bytes },
                &a);
        if (!ctl_is_good(&a))
                return ctl_complain(s->c, &a);
        for (const struct config_member *m = s->plan.members; m; m = m->next)
                if (!streq(m->name, s->own.node))
                        (void)json_object_set_new(tokens, m->name, /* it is ASCII */
                                                  json_string(digest_of(s->host, text)));
        return CTL_YES;
}

enum ctl_exit setup_fetch_addition(struct setup *s, const char *token)
{
        const char *url = host_print(s->host, PLAN_URL "%s?quorum=true", s->added), *text;
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        ctl_ask(s->c, &(struct ctl_question){ .path = url }, &a);
        if (!ctl_is_good(&a) && a.status != 404)
                return ctl_complain(s->c, &a);
        text = text_at(a.body, "node.value");
        if (!text[0] || !streq(digest_of(s->host, text), token))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "the cluster has no plan that this line vouches for. \"failoverctl add %s\" on the node where it began prints the line that is good now",
                        s->added);
        fields_read(s->host, setup_plan_fields, host_keep(s->host, json_loads(text, 0, NULL)),
                    &s->plan);
        s->own.node = host_text(s->host, s->c->conf->node.name);
        if (!setup_plan_is_valid(&s->plan, s->own.node) || !setup_take_kind(s) ||
            !streq(s->plan.service, s->added) || setup_is_first(s))
                return ctl_fail(s->c, CTL_REFUSED, "the plan of %s has no line for %s",
                                s->plan.first, s->own.node);
        return CTL_YES;
}

/* --- Who lacks a service. Each member reports its files; members need not have one that was configured by hand. */

/* A new object, or NULL if @service was not added by the command. Only good for messages: no line vouches for it. */
static json_t *peek_at_plan(struct ctl *c, const char *service)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE] = PLAN_URL;

        ctl_url_append(url, service, false);
        ctl_ask(c, &(struct ctl_question){ .path = url }, &a);
        return json_loads(text_at(a.body, "node.value"), 0, NULL);
}

static bool lacks(const json_t *report, const json_t *plan)
{
        char block[sizeof(SERVICE_BLOCK) + NAME_SIZE];

        words_print(block, sizeof(block), SERVICE_BLOCK "%s", text_at(plan, "service"));
        if (has_value(report, "blocks"))
                return !json_object_get(value_at(report, "blocks"), block);
        /* It was invited before, and has not come yet. */
        return !has_value(report, "version") &&
               find_by(value_at(plan, "members"), "name", text_at(report, "node"));
}

bool setup_name_lacking(struct ctl *c, const char *service, char ret[static SETUP_NAMES_SIZE])
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        json_auto_t *plan = peek_at_plan(c, service);
        const json_t *report;
        size_t i;

        ret[0] = '\0';
        if (!plan)
                return false;
        ctl_ask(c, &(struct ctl_question){ .path = "/v1/config" }, &a);
        json_array_foreach(value_at(a.body, "nodes"), i, report) {
                size_t at = strlen(ret);

                if (lacks(report, plan))
                        words_print(ret + at, SETUP_NAMES_SIZE - at, "%s%s", at ? ", " : "",
                                    text_at(report, "node"));
        }
        return ret[0];
}

void setup_tell_lacked(struct host *h)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        json_auto_t *blocks = json_object();
        const json_t *report, *kind;
        const char *block;
        size_t i;

        ctl_ask(h->c, &(struct ctl_question){ .path = "/v1/config" }, &a);
        json_array_foreach(value_at(a.body, "nodes"), i, report)
                (void)json_object_update(blocks, value_at(report, "blocks")); /* it may have none */
        json_object_foreach(blocks, block, kind) {
                char name[NAME_SIZE];
                const json_t *plan;

                if (sscanf(block, SERVICE_BLOCK "%63s", name) != 1 ||
                    conf_service_by_name(h->c->conf, name))
                        continue;
                plan = host_keep(h, peek_at_plan(h->c, name));
                if (plan)
                        printf("This node lacks the service %s. Run its line here too; \"failoverctl add %s\" on %s prints it.\n",
                               name, name, text_at(plan, "first"));
        }
}

/* --- The restart. The lines may be run on all nodes at once, so they take turns. */

static bool takes_turn(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 }, holder = { 0 };
        char url[CTL_URL_SIZE] = TURN_URL "?prevExist=false&ttl=" TURN_SECONDS;

        ctl_url_add(url, "value", r->here);
        ctl_ask(r->c, &(struct ctl_question){ .method = CTL_PUT, .path = url }, &a);
        if (ctl_is_good(&a))
                return true;
        ctl_ask(r->c, &(struct ctl_question){ .path = TURN_URL "?quorum=true" }, &holder);
        return is_at(holder.body, "node.value", r->here);
}

static void end_turn(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE] = TURN_URL;

        ctl_url_add(url, "prevValue", r->here);
        ctl_ask(r->c, &(struct ctl_question){ .method = CTL_DELETE, .path = url },
                &a); /* or it expires */
}

enum step_state setup_look_at_restart(struct run *r)
{
        bool has_quorum = setup_has_quorum(r);

        if (has_quorum && r->service) {
                end_turn(r);
                return STEP_DONE;
        }
        if (r->has_acted)
                return run_wait(r, "failoverd is not back in the cluster yet");
        if (!r->status && !unit_is_active(DAEMON_UNIT))
                return STEP_READY;
        if (!has_quorum)
                return run_wait(r, "there is no quorum");
        if (!takes_turn(r))
                return run_wait(r, "failoverd restarts on another node");
        /* The status from before the turn may not show the node that has just had it. */
        if (!setup_has_quorum(r) || (has_last_vote(r->status) && !r->c->options.force))
                return run_wait(r, LAST_VOTE " (--force goes on anyway)");
        return STEP_READY;
}

enum ctl_exit setup_restart(struct run *r)
{
        const struct setup *s = r->userdata;

        return unit_control(s->host, "restart", DAEMON_UNIT);
}
