/* member remove. The member's certificate can only be found beforehand, so the record notes it for the revocation. */
#include <string.h>

#include "daemon/failoverctl/cluster/member.h"
#include "daemon/failoverctl/config/config.h"
#include "election/base/words.h"

#define RETRYING_MAX (4 * USEC_PER_SEC)
#define SETTLING_MAX (15 * USEC_PER_SEC)

static const char *serial_of(const json_t *member)
{
        return text_at(member, has_value(member, "serial") ? "serial" : "last_serial");
}

/* Returns NULL and the serial number, or why it must not be revoked. */
static const char *find_serial(const json_t *tls, const char *name, const char **ret)
{
        const char *serial = "";
        const json_t *m;
        size_t i;

        json_array_foreach(json_object_get(tls, "members"), i, m)
                if (is_at(m, "name", name))
                        serial = serial_of(m);
        if (!serial[0])
                return "this member has not seen one; if there is one, use \"failoverctl tls revoke\"";
        json_array_foreach(json_object_get(tls, "members"), i, m)
                if (!is_at(m, "name", name) && strcmp(serial_of(m), serial) == 0)
                        return "another member uses it too";
        *ret = serial;
        return NULL;
}

static void ask(struct ctl *c, enum ctl_method method, const char *path, struct ctl_answer *ret)
{
        ctl_ask(c,
                &(struct ctl_question){
                        .method = method, .path = path, .timeout = c->options.timeout },
                ret);
}

enum step_state removal_find(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 }, tls = { 0 };
        const char *what = r->c->options.arguments[1], *serial = "", *why;
        const json_t *m;

        ask(r->c, CTL_GET, "/v1/members", &a);
        if (!ctl_is_good(&a))
                return run_end_told(r, ctl_complain(r->c, &a));
        m = find_by(value_at(a.body, "members"), "name", what);
        m = m ? m : find_by(value_at(a.body, "members"), "id", what);
        if (!m)
                return run_end(r, CTL_NO, "unknown member %s", what);
        ask(r->c, CTL_GET, "/v1/tls", &tls);
        why = find_serial(tls.body, text_at(m, "name"), &serial);
        (void)json_object_update_new(
                r->notes, json_pack("{s:s, s:s, s:b, s:s, s:s*}", "id", text_at(m, "id"), "name",
                                    text_at(m, "name"), "revokes",
                                    !r->c->options.keep_certificate && tls.status != 404 &&
                                            !is_at(tls.body, "peers", "off"),
                                    "serial", serial, "obstacle", why));
        (void)ctl_fetch_status(r->c); /* without it, the plan has a hazard */
        return STEP_READY;
}

/* Whether a standby other than @name streams. */
static bool has_other_standby(const json_t *service, const char *name)
{
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(service, "nodes"), i, node)
                if (bool_at(node, "streaming") && !is_at(node, "node", name) &&
                    !is_at(service, "holder", text_at(node, "node")))
                        return true;
        return false;
}

/* Notes whether the member has a database, and which services should still be able to fail over without it. */
static enum step_state admit(struct run *r)
{
        enum step_state state = removal_find(r);
        const char *name = text_at(r->notes, "name");
        json_t *ready = json_array();
        const json_t *service;
        size_t i;

        json_array_foreach(value_at(r->c->status.body, "services"), i, service) {
                if (!bool_at(service, "database") ||
                    !find_by(value_at(service, "nodes"), "node", name))
                        continue;
                (void)json_object_set(r->notes, "has_database", json_true());
                if (bool_at(service, "can_failover.possible") && has_other_standby(service, name))
                        (void)json_array_append(ready, value_at(service, "name"));
        }
        (void)json_object_set_new(r->notes, "ready", ready);
        return state;
}

static void assess(struct run *r, struct plan *p)
{
        p->is_of_node = true;
        plan_consult(p, (struct hazard_order){ .verb = "member-remove",
                                               .node = text_at(r->notes, "name") });
}

static bool is_removed(const struct run *r, const json_t *record)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        ask(r->c, CTL_GET, "/v1/members", &a);
        return ctl_is_good(&a) &&
               !find_by(value_at(a.body, "members"), "id", text_at(record, "notes.id")) &&
               !find_by(value_at(a.body, "members"), "name", text_at(record, "notes.name"));
}

enum ctl_exit removal_send(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char path[CTL_URL_SIZE] = "/v2/members/";

        ctl_url_append(path, text_at(r->notes, "id"), false);
        if (r->c->options.force)
                ctl_url_add(path, "force", "true");
        ask(r->c, CTL_DELETE, path, &a);
        return a.status / 100 == 2 ? CTL_YES : ctl_complain(r->c, &a);
}

static enum ctl_exit tell_removal(struct run *r)
{
        json_auto_t *o = json_pack("{s:s, s:b}", "id", r->c->options.arguments[1], "changed", true);

        if (r->c->options.json)
                ctl_print_json(o);
        else
                printf("removed member %s\n", r->c->options.arguments[1]);
        return CTL_YES;
}

/* With --keep-certificate, the node will return. */
static bool is_for_good(const struct run *r)
{
        return !r->c->options.keep_certificate;
}

/* Removing the leader causes an election, and a second revocation does no harm. */
enum step_state removal_look_revoked(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        const char *name = text_at(r->notes, "name"), *serial = text_at(r->notes, "serial");
        char path[CTL_URL_SIZE] = "/v1/tls/revoke";
        struct ctl *c = r->c;

        if (!bool_at(r->notes, "revokes"))
                return STEP_DONE;
        if (!serial[0]) {
                fprintf(stderr, "failoverctl: the certificate of %s is not revoked: %s\n", name,
                        text_at(r->notes, "obstacle"));
                return STEP_DONE;
        }
        ctl_url_add(path, "serial", serial);
        if (strcmp(c->endpoints[c->preferred].name, name) == 0)
                c->preferred = (c->preferred + 1) % c->n_endpoints;
        ask(c, CTL_POST, path, &a);
        if (a.status != 200 && a.status / 100 != 4 && run_waited(r) < RETRYING_MAX)
                return STEP_WAITS;
        if (a.status != 200)
                fprintf(stderr,
                        "failoverctl: the certificate of %s is not revoked; on a remaining member, run: "
                        "failoverctl tls revoke %s\n",
                        name, serial);
        else if (!c->options.json)
                printf("revoked its certificate %s\n", serial);
        return STEP_DONE;
}

/*
 * The member is gone, whatever becomes of this. Two voters are no valid configuration for an automatic failover, so
 * the block of the third stays, and is taken up by its successor.
 */
static enum ctl_exit remove_block(struct run *r)
{
        const char *name = text_at(r->notes, "name");
        const bool is_json = r->c->options.json;
        char option[sizeof("member..address") + NAME_SIZE];
        json_auto_t *edits = json_object();

        words_print(option, sizeof(option), "member.%s.address", name);
        (void)json_object_set_new(edits, option, json_null()); /* fails only without memory */
        r->c->options.json = false; /* the command's object is printed already */
        if (cluster_config_apply(r->c, edits) != CTL_YES)
                fprintf(stderr,
                        "failoverctl: warning: the files keep the block of %s; leave it for a successor, or delete it on each node\n",
                        name);
        r->c->options.json = is_json;
        return CTL_YES;
}

static bool lacks_spare_vote(const json_t *status)
{
        return !has_value(status, "etcd") && has_text(status, "raft.leader") &&
               has_value(status, "raft.quorum_margin") &&
               integer_at(status, "raft.quorum_margin") == 0;
}

/* Until the master has chosen other synchronous standbys, the removed one may have commits that they lack. */
static enum step_state look_settled(struct run *r)
{
        const json_t *ready = value_at(r->notes, "ready"), *status, *entry;
        const char *name = text_at(r->notes, "name");
        size_t i;

        if (json_array_size(ready) == 0)
                return STEP_DONE;
        status = ctl_fetch_status(r->c);
        if (is_at(status, "node", name)) /* it hears nothing any more */
                return STEP_DONE;
        json_array_foreach(ready, i, entry) {
                const char *service_name = text_at(entry, "");
                const json_t *service = ctl_service_in(status, service_name);

                if (bool_at(service, "can_failover.possible") &&
                    !find_by(value_at(service, "nodes"), "node", name))
                        continue;
                if (run_waited(r) < SETTLING_MAX && !lacks_spare_vote(status))
                        return run_wait(r, "service %s cannot fail over yet", service_name);
                fprintf(stderr,
                        "failoverctl: warning: service %s may be unable to fail over; run: failoverctl can-failover\n",
                        service_name);
        }
        return STEP_DONE;
}

static enum ctl_exit tell_end(struct run *r, enum ctl_exit exit_status, const char *text)
{
        if (exit_status == CTL_YES && !r->c->options.json && is_for_good(r))
                printf("now stop failoverd%s on %s\n",
                       bool_at(r->notes, "has_database") ? " and the database" : "",
                       text_at(r->notes, "name"));
        return run_tell_failure(r, exit_status, text);
}

/* clang-format off */
static const struct step steps[] = {
        { "remove", "ask the leader, which may still refuse, to remove member {member}", .act = removal_send },
        { "tell",   NULL, .act = tell_removal },
        { "revoke", "revoke its certificate, if it has one", .applies = is_for_good, .look = removal_look_revoked, .interval = USEC_PER_SEC,
          .leaves = "its certificate may still be valid.\nRepeat this command. If that fails, use \"failoverctl tls revoke\"" },
        { "files",  "remove its block from each node's configuration", .applies = is_for_good, .act = remove_block },
        { "settle", NULL, .look = look_settled },
};
/* clang-format on */

const struct procedure remove_member = { "member-remove",      "member remove {member}",
                                         STEPS(steps),         .record = RECORD_IN_OWN_FILE,
                                         .admit = admit,       .assess = assess,
                                         .stands = is_removed, .tell_end = tell_end };

enum ctl_exit ctl_remove_member(struct ctl *c)
{
        return procedure_run(c, &remove_member, NULL);
}
