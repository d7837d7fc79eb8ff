/*
 * The two tables: that of the first machine, and that of each other one. They serve a new cluster, and a further service.
 *
 * The first machine has no quorum until others have joined, and nobody should need two terminals. So its command ends
 * once it has invited them, and a unit carries out the rest of the same table. Its database is touched only after a
 * second database node has passed its tests. From then until it can be cloned, a key tells the others to wait, or why
 * they wait in vain.
 */
#include "daemon/failoverctl/config/config.h"
#include "daemon/failoverctl/machine/disown.h"
#include "daemon/failoverctl/setup/internal.h"
#include "daemon/problems/problems.h"
#include "daemon/tls/invitation.h"
#include "election/base/words.h"
#include "system/files.h"

#define KEY_URL "/v2/keys/_failoverd-setup"
#define STAGE_WORKING "working"
#define STAGE_OPEN "open" /* there is a master, and the key is gone */

#define MINUTES(n) (60 * USEC_PER_SEC * (n))
#define HOURS(n) (MINUTES(60) * (n))
#define JOINING_MAX HOURS(TLS_INVITATION_HOURS + 1)
#define CLONING_MAX (HOURS(24) * 7)
#define IDLE .interval = (300 * USEC_PER_MSEC) /* for waits that can take hours */
#define PROTECTION_TIMEOUT MINUTES(1)
#define REPORTS_MAX (4 * USEC_PER_SEC)

/*
 * A row has its name in the record, its line for the operator, to whom it applies, what it waits for, and what it does:
 * see struct step. The functions follow the tables. An act is repeated if the command is killed.
 *
 * A step for all machines needs a row in both tables. The unit begins first_steps again from the top, so a row above
 * "invite" runs twice unless its "applies" prevents that. A test that changes nothing belongs in examine.c.
 */
typedef bool step_applies(const struct run *r);
typedef enum step_state step_look(struct run *r);
typedef enum ctl_exit step_act(struct run *r);

static step_applies lacks_configuration, lacks_certificate, prepares_database, needs_accounts,
        is_in_front, has_database, adopts, restarts, creates, needs_completion, wants_strict,
        is_unreleased, moves_data, clones, founds, adds, writes_secrets;
static step_look look_at_front, look_for_quorum, look_for_second_database, look_for_master,
        look_for_standbys, look_for_cluster, look_at_first, look_for_copy, look_for_stream,
        look_for_protection;
static step_act write_configuration, found, write_secrets, make_accounts, start, add_token,
        bind_service, ask_others_to_wait, bootstrap, complete, let_others_clone, become_strict,
        enrol, release, move_data, clone, survey;

static const char *ask_stage(struct run *r, const char *node);

#define RESTART "restart failoverd, which the running services do not notice"
#define TAKEN_OVER "failoverd has taken the database over"

/* clang-format off */
static const struct step first_steps[] = {
        { "configure", "write the configuration", .applies = lacks_configuration, .act = write_configuration },
        { "found",     "create the cluster's CA, and this member's certificate", .applies = lacks_certificate, .act = found },
        { "secrets",   "write the password and the certificates for replication", .applies = writes_secrets, .act = write_secrets },
        { "accounts",  "create failoverd's accounts in the database, if it lacks them", .applies = needs_accounts, .act = make_accounts },
        { "start",     "start failoverd, which leaves the database alone for now", .applies = founds, .act = start },
        { "reopen",    RESTART, .applies = adds, .look = setup_look_at_restart, .act = start, .limit = MINUTES(5) },
        { "invite",    "print a line for each other machine, and do the rest in the background", .applies = is_in_front, .look = look_at_front },
        { "quorum",    "wait for a quorum", .look = look_for_quorum, .limit = JOINING_MAX, IDLE },
        { "auth",      "add a token for monitoring", .applies = founds, .act = add_token },
        { "second",    "wait for a second node that can be the master", .look = look_for_second_database, .limit = JOINING_MAX, IDLE },
        { "bind",      NULL, .act = bind_service, .binds = "other machines rely on it" },
        { "announce",  NULL, .applies = has_database, .act = ask_others_to_wait },
        { "adopt",     "make the database the master, without a restart", .applies = adopts,
          .look = look_for_master, .act = bootstrap, .limit = MINUTES(60) },
        { "restart",   "restart the database once, as the master", .applies = restarts,
          .look = look_for_master, .act = bootstrap, .limit = MINUTES(60) },
        { "create",    "create the database, as the master", .applies = creates,
          .look = look_for_master, .act = bootstrap, .limit = MINUTES(60) },
        { "complete",  "turn TLS on in the database", .applies = needs_completion, .act = complete },
        { "open",      NULL, .applies = has_database, .act = let_others_clone },
        { "strict",    "change replication from sync to strict, once two standbys stream", .applies = wants_strict,
          .look = look_for_standbys, .act = become_strict, .limit = CLONING_MAX, IDLE },
};

static const struct step joining_steps[] = {
        { "configure", "write the configuration", .applies = lacks_configuration, .act = write_configuration },
        { "enrol",     "get this member's certificate, which uses the token up", .applies = lacks_certificate, .act = enrol },
        { "secrets",   "write the password and the certificates for replication", .applies = writes_secrets, .act = write_secrets },
        { "release",   "take the database server over from its unit", .applies = is_unreleased, .act = release, .binds = TAKEN_OVER },
        { "move",      "move its data away", .applies = moves_data, .act = move_data },
        { "start",     "start failoverd", .applies = founds, .act = start },
        { "reopen",    RESTART, .applies = adds, .look = setup_look_at_restart, .act = start, .limit = MINUTES(5) },
        { "cluster",   "join the cluster", .applies = founds, .look = look_for_cluster, .limit = MINUTES(30), IDLE },
        { "first",     "wait until the first machine has taken its database over", .applies = has_database,
          .look = look_at_first, .limit = MINUTES(60) },
        { "clone",     "replace the database here with a clone of the master's", .applies = clones,
          .look = look_for_copy, .act = clone, .limit = CLONING_MAX },
        { "stream",    "wait until the database here is a standby", .applies = has_database, .look = look_for_stream, .limit = MINUTES(10) },
        { "complete",  "turn TLS on in the database", .applies = needs_completion, .act = complete },
        { "survey",    NULL, .applies = adds, .act = survey },
        { "protect",   NULL, .look = look_for_protection, .limit = 2 * PROTECTION_TIMEOUT },
};
/* clang-format on */

const struct procedure setup_first = {
        .name = "setup", .command = "setup", STEPS(first_steps), .record = RECORD_IN_FILE
};
const struct procedure setup_joining = { .name = "setup-join",
                                         .command = "setup",
                                         STEPS(joining_steps),
                                         .record = RECORD_IN_FILE,
                                         .ask_stage = ask_stage };
const struct procedure addition_first = {
        .name = "add", .command = "add {service}", STEPS(first_steps), .record = RECORD_IN_FILE
};
const struct procedure addition_joining = { .name = "add-join",
                                            .command = "add {service}",
                                            STEPS(joining_steps),
                                            .record = RECORD_IN_FILE,
                                            .ask_stage = ask_stage };

/* Procedures, and the agents' jobs, take the service from the first argument. */
enum ctl_exit setup_run_procedure(struct ctl *c, const struct procedure *p, const char *service,
                                  void *userdata)
{
        struct procedure own = *p;

        own.tell_end = c->options.json ? run_tell_failure
                                       : NULL; /* the command prints its own object */
        c->options.arguments[0] = service;
        c->options.n_arguments = 1;
        return procedure_run(c, &own, userdata);
}

void setup_show_steps(struct ctl *c, const struct procedure *p, void *userdata)
{
        const struct run r = { .c = c, .userdata = userdata };
        unsigned n = 0;

        for (const struct step *step = p->steps; step < p->steps + p->n_steps; step++)
                if (step->text && (!step->applies || step->applies(&r)))
                        printf("%u. %s\n", ++n, step->text);
        putchar('\n');
}

static struct setup *setup_of(const struct run *r)
{
        return r->userdata;
}

/* --- To whom a step applies */

static bool lacks_configuration(const struct run *r)
{
        return !file_exists(setup_configuration(setup_of(r), SETUP_REAL).path);
}

static bool adds(const struct run *r)
{
        return setup_of(r)->added;
}

static bool founds(const struct run *r)
{
        return !adds(r);
}

static bool has_database(const struct run *r)
{
        return setup_of(r)->own.database;
}

static bool is_in_front(const struct run *r)
{
        return !r->c->options.in_background;
}

static bool prepares_database(const struct run *r)
{
        return is_in_front(r) && has_database(r);
}

static bool needs_accounts(const struct run *r)
{
        return prepares_database(r) && setup_of(r)->kind->prepare;
}

static bool adopts(const struct run *r)
{
        return has_database(r) && !creates(r) && !restarts(r);
}

static bool restarts(const struct run *r)
{
        return setup_of(r)->own.restarts;
}

static bool creates(const struct run *r)
{
        return has_database(r) && !setup_of(r)->own.database->exists;
}

static bool needs_completion(const struct run *r)
{
        return has_database(r) && setup_of(r)->kind->complete;
}

static bool wants_strict(const struct run *r)
{
        return setup_wants_strict(&setup_of(r)->plan);
}

static bool lacks_certificate(const struct run *r)
{
        return founds(r) && !setup_has_certificate(r->c->conf);
}

/* Once failoverd has started here, the server and the data directory are the service's. */
static bool is_unreleased(const struct run *r)
{
        return has_database(r) && !setup_of(r)->own.is_released;
}

static bool writes_secrets(const struct run *r)
{
        return setup_certifies(setup_of(r)) &&
               (setup_is_first(setup_of(r)) ? prepares_database(r) : is_unreleased(r));
}

static bool moves_data(const struct run *r)
{
        return is_unreleased(r) && setup_of(r)->own.moves_data;
}

static bool clones(const struct run *r)
{
        return has_database(r) && setup_clones(setup_of(r));
}

/* --- Preparing a machine */

/* The first change. Once the state is saved, a repeated command goes on without questions and tests. */
static enum ctl_exit write_configuration(struct run *r)
{
        const struct config_file file = setup_configuration(setup_of(r), SETUP_REAL);

        CTL_TRY(setup_save(setup_of(r)));
        return config_install_file(r->c, &file);
}

static enum ctl_exit found(struct run *r)
{
        return setup_found(r->c);
}

static enum ctl_exit enrol(struct run *r)
{
        struct tls_invitation invitation;

        if (!setup_token_parse(setup_of(r)->own.token, &invitation))
                return ctl_fail(r->c, CTL_USAGE,
                                "this needs the line that the first machine has printed");
        return setup_enrol(r->c, &invitation);
}

static enum ctl_exit write_secrets(struct run *r)
{
        CTL_TRY(setup_write_password(r->c, setup_service(setup_of(r))));
        return setup_write_certificate(setup_of(r));
}

static enum ctl_exit make_accounts(struct run *r)
{
        return setup_of(r)->kind->prepare(setup_of(r));
}

static enum ctl_exit release(struct run *r)
{
        struct setup *s = setup_of(r);

        CTL_TRY(setup_mark(s, &s->own.is_bound));
        return s->kind->release(s);
}

static enum ctl_exit move_data(struct run *r)
{
        return setup_move_data(setup_of(r));
}

static enum ctl_exit start(struct run *r)
{
        if (!setup_is_first(setup_of(r)))
                CTL_TRY(setup_mark(setup_of(r), &setup_of(r)->own.is_released));
        return adds(r) ? setup_restart(r) : unit_start_daemon(r->c);
}

static enum ctl_exit complete(struct run *r)
{
        return setup_of(r)->kind->complete(setup_of(r));
}

/* --- The cluster */

static bool has_quorum(struct run *r)
{
        return setup_has_quorum(r) && r->service;
}

/* A node of a running cluster counts once it reports on the new service. */
static bool is_up(const struct run *r, const char *name)
{
        const json_t *node = ctl_node_in(r->service, name);

        return bool_at(find_by(value_at(r->status, "members"), "name", name), "up") &&
               (founds(r) || !node || bool_at(node, "known"));
}

/* Returns how many other members are up, and names the rest in @ret_missing. */
static size_t count_up(const struct run *r, bool with_witnesses,
                       char ret_missing[static PROBLEM_TEXT_SIZE])
{
        const struct setup *s = setup_of(r);
        size_t n = 0;

        ret_missing[0] = '\0';
        for (const struct config_member *m = s->plan.members; m; m = m->next) {
                size_t at = strlen(ret_missing);

                if (streq(s->own.node, m->name))
                        continue;
                if (is_up(r, m->name))
                        n += with_witnesses || !m->witness;
                else
                        words_print(ret_missing + at, PROBLEM_TEXT_SIZE - at, "%s%s",
                                    at ? ", " : "", m->name);
        }
        return n;
}

static enum step_state await_others(struct run *r, bool with_witnesses)
{
        char missing[PROBLEM_TEXT_SIZE];
        bool is_quorate = has_quorum(r);

        if (count_up(r, with_witnesses, missing) > 0 && is_quorate)
                return STEP_DONE;
        return missing[0] ? run_wait(r, "the printed line has yet to be run on %s", missing)
                          : run_wait(r, "there is no quorum yet");
}

static enum step_state look_for_quorum(struct run *r)
{
        return await_others(r, true);
}

static enum step_state look_for_second_database(struct run *r)
{
        return await_others(r, false);
}

/* A token is shown only once, so one that was not saved is replaced. */
static enum ctl_exit add_token(struct run *r)
{
        const struct conf_path path = setup_path(r->c, SETUP_MONITORING_TOKEN);
        _cleanup_(ctl_answer_done) struct ctl_answer removed = { 0 }, added = { 0 };
        const char *url = "/v1/auth/tokens/monitoring", *line;

        if (file_exists(path.s))
                return CTL_YES;
        ctl_ask(r->c, &(struct ctl_question){ .method = CTL_DELETE, .path = url }, &removed);
        ctl_ask(r->c,
                &(struct ctl_question){
                        .method = CTL_PUT, .path = url, .json = "{\"roles\":[\"read\"]}" },
                &added);
        if (!has_text(added.body, "secret"))
                return ctl_complain(r->c, &added);
        line = host_print(setup_of(r)->host, "%s\n", text_at(added.body, "secret"));
        return host_write_file(r->c, &(struct host_file){ path.s, line, NULL, 0600 });
}

/* --- The first machine */

static enum step_state look_at_front(struct run *r)
{
        return run_end(r, CTL_YES, "this machine is ready for the others");
}

static enum ctl_exit bind_service(struct run *r)
{
        return setup_mark(setup_of(r), &setup_of(r)->own.is_bound);
}

static const char *key_url(const struct setup *s)
{
        return s->added ? host_print(s->host, KEY_URL "-%s", s->added) : KEY_URL;
}

/* NULL removes the key. */
static enum ctl_exit tell_others(const struct setup *s, const char *text)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        struct ctl *c = s->c;
        char url[CTL_URL_SIZE];

        words_print(url, sizeof(url), "%s", key_url(s));
        if (text)
                ctl_url_add(url, "value", text);
        ctl_ask(c, &(struct ctl_question){ .method = text ? CTL_PUT : CTL_DELETE, .path = url },
                &a);
        return ctl_is_good(&a) || (!text && a.status == 404) ? CTL_YES : ctl_complain(c, &a);
}

void setup_tell_others(struct setup *s)
{
        const char *text = host_print(s->host, STAGE_FAILED "%s", s->own.failure);

        if (s->own.database && !s->own.is_open)
                (void)tell_others(s, s->own.failure[0]
                                             ? text
                                             : STAGE_WORKING); /* or they wait until their limit */
}

static enum ctl_exit ask_others_to_wait(struct run *r)
{
        return tell_others(setup_of(r), STAGE_WORKING);
}

static enum ctl_exit let_others_clone(struct run *r)
{
        CTL_TRY(tell_others(setup_of(r), NULL));
        return setup_mark(setup_of(r), &setup_of(r)->own.is_open);
}

static bool has_master(const struct run *r)
{
        return is_at(ctl_node_in(r->service, text_at(r->service, "holder")), "state", "master");
}

static enum step_state look_for_master(struct run *r)
{
        if (!has_quorum(r))
                return run_wait(r, "there is no quorum");
        if (has_master(r))
                return STEP_DONE;
        return r->has_acted || integer_at(r->service, "epoch") > 0
                       ? run_wait(r, "the service has no master")
                       : STEP_READY;
}

/* Nobody watches, so a server that was taken from its unit in vain must not stay down. */
static void give_back(struct run *r)
{
        const struct setup *s = setup_of(r);
        const struct database *db = s->own.database;
        char unit[CTL_URL_SIZE];

        if (s->kind != &setup_mysql || !db->is_running || !run_fetch(r) ||
            integer_at(r->service, "epoch") != 0)
                return;
        /* These complain. */
        if (disown_database(r->c, setup_service(s), true, unit) == CTL_YES && db->unit[0] &&
            unit_control(s->host, "enable", db->unit) == CTL_YES)
                (void)unit_control(s->host, "start", db->unit);
}

/*
 * Each other machine has found its database unused, or has moved it away. An unused one may still have written more
 * WAL than this one, for example with archiving, and "bootstrap" would ask about that.
 */
static enum ctl_exit bootstrap(struct run *r)
{
        struct setup *s = setup_of(r);
        enum ctl_exit exit_status = release(r);

        if (exit_status == CTL_YES)
                exit_status = setup_order(s, ARGV("bootstrap", "--if-needed", "--yes",
                                                  creates(r) ? "--initdb" : "--adopt",
                                                  restarts(r) ? "--restart" : NULL));
        if (exit_status != CTL_YES)
                give_back(r);
        return exit_status;
}

/* With fewer, a reboot of the only standby would stop all commits. */
static enum step_state look_for_standbys(struct run *r)
{
        const json_t *node;
        size_t i, n = 0;

        if (r->has_acted)
                return STEP_DONE;
        (void)run_fetch(r); /* or there is none */
        json_array_foreach(value_at(r->service, "nodes"), i, node)
                n += bool_at(node, "streaming") && bool_at(node, "healthy");
        if (n >= 2)
                return STEP_READY;
        return run_wait(r, "fewer than two standbys stream");
}

/* The file is the operator's by now. Only the line that says so is changed. */
static enum ctl_exit become_strict(struct run *r)
{
        struct host *h = setup_of(r)->host;

        if (!lacks_configuration(r))
                CTL_TRY(config_edit_file(h, setup_configuration(setup_of(r), SETUP_REAL).path,
                                         &(struct config_edit){ SETUP_NOT_STRICT_YET,
                                                                "replication = strict", NULL }));
        return SYSTEMCTL(h, "reload", DAEMON_UNIT)
                       ? CTL_YES
                       : ctl_fail(r->c, CTL_NO, "cannot reload failoverd: %s", h->error);
}

/* --- The others */

/* A vote that comes too early for a quorum has nothing to wait for. */
static enum step_state look_for_cluster(struct run *r)
{
        const struct setup *s = setup_of(r);
        const char *first = s->plan.first;
        char missing[PROBLEM_TEXT_SIZE];

        if (has_quorum(r))
                return STEP_DONE;
        if (!is_up(r, first))
                return run_wait(r, "there is no connection to %s", first);
        if (!has_database(r) &&
            2 * (count_up(r, true, missing) + 1) <= setup_count_members(&s->plan))
                return STEP_DONE;
        return look_for_quorum(r) == STEP_DONE ? run_wait(r, "the quorum is new") : STEP_WAITS;
}

/* The key is written before there is a master, so it is read afterwards. */
static const char *ask_stage(struct run *r, const char *node)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        bool is_served = run_fetch(r) && has_master(r);

        (void)node; /* only the first machine announces anything */
        ctl_ask(r->c,
                &(struct ctl_question){ .path = host_print(setup_of(r)->host, "%s?quorum=true",
                                                           key_url(setup_of(r))) },
                &a);
        return is_served && a.status == 404
                       ? STAGE_OPEN
                       : host_text(setup_of(r)->host, text_at(a.body, "node.value"));
}

static enum step_state look_at_first(struct run *r)
{
        const char *first = setup_of(r)->plan.first;

        return run_await(r, first, STAGE_OPEN,
                         "%s is taking its database over; \"journalctl -u " SETUP_UNIT
                         "\" there shows how",
                         first);
}

/* "clone --if-needed" cannot tell for a new MySQL, which has no account for the agent. Any clone refuses other data. */
enum step_state setup_look_for_copy(struct run *r, const json_t *service)
{
        const json_t *own = ctl_node_in(service, r->here);
        const json_t *master = ctl_node_in(service, text_at(service, "holder"));

        if (!own || !master)
                return run_wait(r, "the service has no master");
        return !is_at(own, "system_id", "0") && has_text(own, "system_id") &&
                               is_at(master, "system_id", text_at(own, "system_id"))
                       ? STEP_DONE
                       : STEP_READY;
}

static enum step_state look_for_copy(struct run *r)
{
        (void)run_fetch(r); /* or it waits */
        return r->has_acted ? STEP_DONE : setup_look_for_copy(r, r->service);
}

static enum ctl_exit clone(struct run *r)
{
        return setup_order(setup_of(r), ARGV("clone"));
}

enum step_state setup_look_for_stream(struct run *r, const json_t *service)
{
        const json_t *own = ctl_node_in(service, r->here);

        if (bool_at(own, "streaming") || is_at(own, "state", "master"))
                return STEP_DONE;
        return run_wait(r, "the database here does not stream yet%s%s",
                        has_text(own, "reason") ? ": " : "", text_at(own, "reason"));
}

static enum step_state look_for_stream(struct run *r)
{
        (void)run_fetch(r); /* or it waits */
        return setup_look_for_stream(r, r->service);
}

/* A change without edits has each member report its files. Only the last words depend on that. */
static enum ctl_exit survey(struct run *r)
{
        json_auto_t *edits = json_object();
        const bool is_json = r->c->options.json;

        r->c->options.json = false; /* the command prints its own object */
        (void)cluster_config_apply(r->c, edits); /* it complains */
        r->c->options.json = is_json;
        return CTL_YES;
}

/* The last machine sees the result. If that is not good, its last words point to "status". */
static enum step_state look_for_protection(struct run *r)
{
        struct setup *s = setup_of(r);
        char missing[PROBLEM_TEXT_SIZE + SETUP_NAMES_SIZE];

        (void)run_fetch(r); /* or nothing is well */
        /* The names are enough. */
        if (adds(r))
                (void)setup_name_lacking(r->c, s->added, missing);
        else
                (void)count_up(r, true, missing);
        s->missing = host_text(s->host, missing);
        s->is_protected = bool_at(r->service, "can_failover.possible") &&
                          (!s->kind || bool_at(r->service, "possible_loss.promised")) &&
                          (!wants_strict(r) || is_at(r->service, "replication.mode", "strict"));

        /* A member that has just restarted, like this one, has yet to report its files. */
        if (adds(r) && missing[0] && run_waited(r) < REPORTS_MAX)
                return run_wait(r, "there is no report from %s", missing);
        if (s->is_protected || missing[0] || ctl_time_until(r->deadline) < PROTECTION_TIMEOUT)
                return STEP_DONE;
        return run_wait(r, "a failover is not possible yet");
}
