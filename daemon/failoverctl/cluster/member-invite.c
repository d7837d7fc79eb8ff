/*
 * member invite, and member replace: the cluster's part of getting a new machine, which ends with a line for that one.
 *
 * A new member has no vote until it has caught up, so one that never comes costs nothing. A dead one is removed before
 * its successor is added: the other way round, a quorum would need one more machine meanwhile.
 */
#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/cluster/member.h"
#include "daemon/failoverctl/config/config.h"
#include "daemon/failoverctl/setup/setup.h"
#include "election/base/words.h"
#include "system/lookup.h"

#define LISTING_MAX (60 * USEC_PER_SEC)

enum { RAFT_PORT_DEFAULT = 7001, API_PORT_DEFAULT = 4001 };

/* The run's notes have "role", "peer" and "client" as the cluster lists them, and "written" if the files change. */

static struct host *host_of(const struct run *r)
{
        return r->userdata;
}

static const char *name_of(const struct run *r)
{
        return r->c->options.arguments[1];
}

/* The member as /v1/members has it, or NULL. @ret_is_known: there was an answer. */
static const json_t *find_listed(const struct run *r, bool *ret_is_known)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        ctl_ask(r->c, &(struct ctl_question){ .path = "/v1/members" }, &a);
        *ret_is_known = ctl_is_good(&a);
        return host_keep(host_of(r),
                         json_incref(find_by(value_at(a.body, "members"), "name", name_of(r))));
}

static void note(struct run *r, const char *key, const char *text)
{
        (void)json_object_set_new(r->notes, key, json_string(text)); /* it has been checked */
}

static void note_endpoint(struct run *r, const char *key, struct endpoint at)
{
        char text[ADDRESS_SIZE];

        endpoint_print(&at, text, sizeof(text));
        note(r, key, text);
}

/* --- Whether to begin */

/* The ports are those of its block, if the files have one already. */
static enum ctl_exit note_address(struct run *r, const char *given)
{
        const struct conf_member *block = conf_member_by_name(r->c->conf, name_of(r));
        char address[ADDRESS_SIZE];
        struct contact at;

        if (contact_parse(given, block ? block->raft_port : RAFT_PORT_DEFAULT, &at) < 0)
                return ctl_fail(r->c, CTL_USAGE, "\"%.80s\" is neither an address nor a host name",
                                given);
        if (at.host[0]) {
                _cleanup_(lookup_freep) struct lookup *l = lookup_new(at.host);
                struct lookup_answer a;

                if (!lookup_wait(l, LOOKUP_PATIENCE, &a) || lookup_drop_loopback(&a) || a.n == 0)
                        return ctl_fail(r->c, CTL_NO,
                                        "cannot use the name %s: %s. Give the IP address instead",
                                        at.host, a.error);
                at.endpoint.address = a.list[0];
        }
        address_print(&at.endpoint.address, address, sizeof(address));
        if (address_flaw(&at.endpoint.address))
                return ctl_fail(r->c, CTL_USAGE, "no machine can have the address %s", address);
        note(r, "written", at.host[0] ? at.host : address);
        note(r, "address", address);
        note_endpoint(r, "peer", at.endpoint);
        note_endpoint(r, "client",
                      (struct endpoint){ at.endpoint.address,
                                         block ? block->api_port : API_PORT_DEFAULT });
        return CTL_YES;
}

static struct setup_guest guest_of(const struct run *r)
{
        return (struct setup_guest){ .name = name_of(r), .role = text_at(r->notes, "role") };
}

static bool needs_accounts(const struct run *r)
{
        return is_at(r->notes, "role", "member") && !bool_at(r->notes, "has_accounts");
}

static enum ctl_exit examine(struct run *r)
{
        const struct setup_guest guest = guest_of(r);
        const json_t *status = ctl_fetch_status_here(r->c), *other;
        const char *address = text_at(r->notes, "address");
        size_t i;

        if (!ctl_is_good(&r->c->status))
                return ctl_complain(r->c, &r->c->status);
        if (!has_value(status, "raft.leader"))
                return ctl_fail(r->c, CTL_UNKNOWN, "the cluster has no quorum");
        other = find_by(value_at(status, "members"), "release", "1.2");
        if (other && !is_at(other, "name", guest.name))
                return ctl_fail(
                        r->c, CTL_REFUSED,
                        "%s runs failoverd 1.2; upgrade it first, or use \"failoverctl member add\"",
                        text_at(other, "name"));
        json_array_foreach(value_at(status, "members"), i, other)
                if (is_at(other, "address", address) && !is_at(other, "name", guest.name))
                        return ctl_fail(r->c, CTL_REFUSED, "%s is the address of %s", address,
                                        text_at(other, "name"));
        json_array_foreach(value_at(status, "services"), i, other)
                if (find_by(value_at(other, "vips"), "", address))
                        return ctl_fail(r->c, CTL_REFUSED, "%s is a virtual IP of %s", address,
                                        text_at(other, "name"));
        CTL_TRY(setup_may_welcome(host_of(r), &guest));
        return needs_accounts(r) ? setup_may_admit(host_of(r)) : CTL_YES;
}

static enum ctl_exit examine_invitation(struct run *r)
{
        const struct ctl_options *o = &r->c->options;
        bool is_known;
        const json_t *listed = find_listed(r, &is_known);

        note(r, "role", o->n_arguments > 3 ? o->arguments[3] : "member");
        CTL_TRY(note_address(r, o->arguments[2]));
        if (bool_at(listed, "joined"))
                return ctl_fail(
                        r->c, CTL_REFUSED,
                        "%s has joined already; if it is lost, see \"failoverctl member replace\"",
                        name_of(r));
        if (listed && (!is_at(listed, "peer", text_at(r->notes, "peer")) ||
                       !is_at(listed, "role", text_at(r->notes, "role"))))
                return ctl_fail(r->c, CTL_REFUSED,
                                "%s is invited already, with the role %s at %s; remove it first",
                                name_of(r), text_at(listed, "role"), text_at(listed, "peer"));
        return examine(r);
}

/* The leader checks the last two again, and also that the others have a quorum without it. */
static enum ctl_exit need_death(struct run *r)
{
        const json_t *status = r->c->status.body, *service;
        const char *name = name_of(r);
        size_t i;

        if (bool_at(find_by(value_at(status, "members"), "name", name), "up"))
                return ctl_fail(
                        r->c, CTL_REFUSED,
                        "%s is alive. Invite its successor first, and then remove it; or switch it off",
                        name);
        json_array_foreach(value_at(status, "services"), i, service) {
                const json_t *node = ctl_node_in(service, name);

                if (is_at(service, "holder", name))
                        return ctl_fail(r->c, CTL_REFUSED,
                                        "%s is still the master of %s; see \"failoverctl status\"",
                                        name, text_at(service, "name"));
                /* It may have commits that nobody else has, and the service may be waiting for them. */
                if (node && bool_at(service, "database") && !has_text(service, "holder") &&
                    !r->c->options.force)
                        return ctl_fail(
                                r->c, CTL_REFUSED,
                                "%s has no master to clone from, and may need the data on %s; see \"failoverctl status\" (--force goes on anyway)",
                                text_at(service, "name"), name);
        }
        return CTL_YES;
}

static enum ctl_exit examine_replacement(struct run *r)
{
        const struct ctl_options *o = &r->c->options;
        const struct conf_member *block = conf_member_by_name(r->c->conf, name_of(r));
        bool is_known;
        const json_t *listed = find_listed(r, &is_known);
        char address[ADDRESS_SIZE];
        struct endpoint old;

        if (!listed || endpoint_parse(text_at(listed, "peer"), 0, &old) < 0)
                return ctl_fail(r->c, CTL_USAGE, "name the member by its name");
        note(r, "role", text_at(listed, "role"));
        CTL_TRY(note_address(r, o->n_arguments > 2 ? o->arguments[2] : text_at(listed, "peer")));
        if (o->n_arguments == 2)
                note(r, "client", text_at(listed, "client"));
        if (o->n_arguments == 2 && block)
                (void)json_object_del(r->notes, "written"); /* it may have a host name */
        address_print(&old.address, address, sizeof(address));
        (void)json_object_update_new(
                r->notes,
                json_pack("{s:b, s:b}", "has_accounts",
                          bool_at(listed, "joined") && is_at(r->notes, "address", address),
                          "is_replaced",
                          !bool_at(listed, "joined") &&
                                  is_at(r->notes, "peer", text_at(listed, "peer"))));
        CTL_TRY(examine(r));
        return need_death(r);
}

static enum step_state admit_replacement(struct run *r)
{
        enum step_state state = removal_find(r);
        enum ctl_exit exit_status = state == STEP_READY ? examine_replacement(r) : CTL_YES;

        return exit_status == CTL_YES ? state : run_end_told(r, exit_status);
}

/* A repetition only prints the line again. */
static bool has_predecessor(const struct run *r)
{
        return !bool_at(r->notes, "is_replaced");
}

static void assess_replacement(struct run *r, struct plan *p)
{
        if (has_predecessor(r))
                words_print(p->risk, sizeof(p->risk),
                            "%s is removed for good, and cannot come back with its present log",
                            name_of(r));
}

static bool is_predecessor_gone(const struct run *r, const json_t *record)
{
        bool is_known;
        const json_t *listed = find_listed(r, &is_known);

        (void)record;
        return is_known && !listed;
}

/* --- The steps */

static bool changes_files(const struct run *r)
{
        return has_text(r->notes, "written");
}

/* The @usual value removes the option. */
static void put_edit(const struct run *r, json_t *edits, const char *key, const char *value,
                     const char *usual)
{
        (void)json_object_set_new(edits, host_print(host_of(r), "member.%s.%s", name_of(r), key),
                                  streq(value, usual) ? json_null() : json_string(value));
}

static enum ctl_exit write_block(struct run *r)
{
        json_auto_t *edits = json_object();

        put_edit(r, edits, "address", text_at(r->notes, "written"), "");
        put_edit(r, edits, "host_name", "", "");
        put_edit(r, edits, "role", text_at(r->notes, "role"), "member");
        put_edit(r, edits, "raft_port", strrchr(text_at(r->notes, "peer"), ':') + 1, "7001");
        put_edit(r, edits, "api_port", strrchr(text_at(r->notes, "client"), ':') + 1, "4001");
        /* A node that was away may still have the block of an earlier member of this name. */
        if (!conf_member_by_name(r->c->conf, name_of(r))) {
                put_edit(r, edits, "site", "", "");
                put_edit(r, edits, "gossip_port", "", "");
        }
        return cluster_config_apply(r->c, edits);
}

/* The accounts and the welcome go by the list that this node has noted. */
static enum step_state look_listed(struct run *r)
{
        struct conf_place places[MEMBERS_MAX];
        size_t n = member_list_read(r->c->conf, places);
        bool is_known;
        const json_t *listed = find_listed(r, &is_known);

        if (is_known && !listed && !r->has_acted)
                return STEP_READY;
        for (size_t i = 0; listed && !bool_at(listed, "joined") && i < n; i++)
                if (streq(places[i].name, name_of(r)))
                        return STEP_DONE;
        return run_wait(r, "this node has yet to hear of the change");
}

static enum ctl_exit send_addition(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        json_auto_t *body = json_pack("{s:s, s:s, s:[s+], s:[s+]}", "name", name_of(r), "role",
                                      text_at(r->notes, "role"), "peerURLs", "http://",
                                      text_at(r->notes, "peer"), "clientURLs", "http://",
                                      text_at(r->notes, "client"));
        _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT);

        ctl_ask(r->c,
                &(struct ctl_question){ .method = CTL_POST, .path = "/v2/members", .json = text },
                &a);
        return a.status / 100 == 2 ? CTL_YES : ctl_complain(r->c, &a);
}

static enum ctl_exit make_accounts(struct run *r)
{
        return setup_admit(host_of(r));
}

static enum ctl_exit print_line(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        struct setup_guest guest = guest_of(r);
        bool is_known;
        const char *id = text_at(find_listed(r, &is_known), "id");

        ctl_ask(r->c,
                &(struct ctl_question){
                        .path = host_print(host_of(r), "/v1/members/%s/token", id) },
                &a);
        if (!has_text(a.body, "token"))
                return ctl_complain(r->c, &a);
        guest.membership = text_at(a.body, "token");
        /* The files have the member by now. */
        conf_free(TAKE_PTR(r->c->conf));
        CTL_TRY(ctl_find_endpoints(r->c));
        return setup_welcome(host_of(r), &guest);
}

/* A replacement has all rows, and an invitation those from INVITING on. */
/* clang-format off */
static const struct step steps[] = {
        { "remove",   "remove the dead member {member}", .applies = has_predecessor, .act = removal_send,
          .binds = "the old member is removed" },
        { "revoke",   "revoke its certificate", .applies = has_predecessor, .look = removal_look_revoked, .interval = USEC_PER_SEC },
        { "files",    "write the block of {member} into each node's configuration", .applies = changes_files, .act = write_block },
        { "add",      "add {member}, without a vote until it has caught up", .look = look_listed, .act = send_addition, .limit = LISTING_MAX },
        { "accounts", "create its database accounts, where failoverd may not", .applies = needs_accounts, .act = make_accounts },
        { "line",     "print the line for its machine", .act = print_line },
};
/* clang-format on */

enum { N_STEPS = sizeof(steps) / sizeof(steps[0]), INVITING = 2 };

const struct procedure replace_member = { .name = "member-replace",
                                          .command = "member replace {member}",
                                          STEPS(steps),
                                          .record = RECORD_IN_OWN_FILE,
                                          .admit = admit_replacement,
                                          .assess = assess_replacement,
                                          .stands = is_predecessor_gone,
                                          .tell_end = run_tell_failure };

static enum step_state admit_invitation(struct run *r)
{
        enum ctl_exit exit_status = examine_invitation(r);

        return exit_status == CTL_YES ? STEP_READY : run_end_told(r, exit_status);
}

/* Each step looks whether it is needed, so a repetition begins anew. */
static bool never_stands(const struct run *r, const json_t *record)
{
        (void)r, (void)record;
        return false;
}

const struct procedure invite_member = { .name = "member-invite",
                                         .command = "member invite {member} ADDRESS",
                                         .steps = steps + INVITING,
                                         .n_steps = N_STEPS - INVITING,
                                         .record = RECORD_IN_OWN_FILE,
                                         .admit = admit_invitation,
                                         .stands = never_stands,
                                         .tell_end = run_tell_failure };

static enum ctl_exit run(struct ctl *c, const struct procedure *p)
{
        _cleanup_(host_done) struct host host = { .c = c, .error = "" };
        const struct ctl_options *o = &c->options;
        struct procedure own = *p;

        if (!name_is_valid(o->arguments[1]))
                return ctl_fail(
                        c, CTL_USAGE,
                        "the name of a member has letters, digits, '.', '_' and '-', unlike \"%.80s\"",
                        o->arguments[1]);
        CTL_TRY(setup_may_welcome(&host, &(struct setup_guest){ .name = "", .role = "" }));
        /* An unfinished run is continued only by a command with the same address. */
        own.command = "member";
        for (size_t i = 0; i < o->n_arguments; i++)
                own.command = host_print(&host, "%s %s", own.command, o->arguments[i]);
        return procedure_run(c, &own, &host);
}

enum ctl_exit ctl_invite_member(struct ctl *c)
{
        const struct ctl_options *o = &c->options;

        if (o->n_arguments < 3 || (o->n_arguments > 3 && !streq(o->arguments[3], "witness") &&
                                   !streq(o->arguments[3], "observer")))
                return ctl_fail(c, CTL_USAGE,
                                "usage: failoverctl member invite NAME ADDRESS [witness|observer]");
        return run(c, &invite_member);
}

enum ctl_exit ctl_replace_member(struct ctl *c)
{
        if (c->options.n_arguments < 2 || c->options.n_arguments > 3)
                return ctl_fail(c, CTL_USAGE, "usage: failoverctl member replace NAME [ADDRESS]");
        return run(c, &replace_member);
}
