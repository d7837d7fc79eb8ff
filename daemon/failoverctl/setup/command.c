/* failoverctl setup, and add: begins a machine's set-up or goes on with it, and says what comes next. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/base/login.h"
#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/authority.h"
#include "daemon/tls/certificate.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/files.h"

/* --- Inviting the others */

static int publish(const struct conf *conf, void *userdata, char problem[static TLS_PROBLEM_SIZE])
{
        const struct setup *s = userdata;
        json_auto_t *plan = fields_write(setup_plan_fields, &s->plan);
        const char *path = host_print(s->host, "%s/" TLS_PLAN_FILE,
                                      conf_tls_path(conf, CONF_TLS_DIR).s);
        _cleanup_(freep) char *text = json_dumps(plan, 0);
        int r = text ? file_write(path, text, 0600) : -ENOMEM;

        return r < 0 ? problem_set(problem, r, "cannot write %s: %s", path, strerror(-r)) : 0;
}

/* CAs may have been added to the file since the plan was made. */
static enum ctl_exit refresh_plan(struct setup *s)
{
        if (!s->kind || !setup_certifies(s))
                return CTL_YES;
        return setup_add_authorities(s,
                                     setup_tls_path(s->kind, s->plan.service, SETUP_AUTHORITIES).s);
}

/* A line that was printed before stays good. A member that has been here needs none. */
static enum ctl_exit invite(struct setup *s, const char *name, const json_t *printed,
                            json_t *tokens)
{
        const char *earlier = json_string_value(json_object_get(printed, name));
        char token[SETUP_TOKEN_SIZE], serial[TLS_SERIAL_SIZE];
        struct tls_invitation i;

        if (streq(s->own.node, name) || tls_last_serial(s->c->conf, name, serial))
                return CTL_YES;
        if (earlier && setup_token_parse(earlier, &i) && tls_invitation_is_open(s->c->conf, &i))
                words_print(token, sizeof(token), "%s", earlier);
        else
                CTL_TRY(setup_invite(s->c, name, token));
        (void)json_object_set_new(tokens, name, json_string(token)); /* it is ASCII */
        return CTL_YES;
}

/* Witnesses come first, so that all votes are there when the database begins to depend on them. */
static enum ctl_exit invite_all(struct setup *s, json_t *tokens)
{
        const struct conf_path path = setup_path(s->c, SETUP_TOKENS);
        json_auto_t *printed = json_load_file(path.s, 0, NULL);

        CTL_TRY(setup_as_engine(s->c, publish, s));
        for (int wants_witnesses = 1; wants_witnesses >= 0; wants_witnesses--)
                for (const struct config_member *m = s->plan.members; m; m = m->next)
                        if (m->witness == wants_witnesses &&
                            conf_member_by_name(s->c->conf, m->name))
                                CTL_TRY(invite(s, m->name, printed, tokens));
        return host_write_json(s->c, path.s, json_incref(tokens));
}

static enum ctl_exit start_background(struct setup *s)
{
        _cleanup_(freep) char *self = realpath("/proc/self/exe", NULL);

        if (s->own.failure[0]) {
                setup_note(s, false, "the last attempt has failed, and is repeated now: %s",
                           s->own.failure);
                s->own.failure = "";
                setup_tell_others(s);
        }
        CTL_TRY(setup_mark(s, &s->own.has_invited));
        if (!HOST_RUN(s->host, NULL, "systemd-run", "--quiet", "--collect", "--unit", SETUP_UNIT,
                      "--description", "The rest of failoverd's set-up", "--property",
                      "Restart=on-abnormal", "--property", "RestartSec=3s", self,
                      s->added ? "add" : "setup", "--in-background", s->added))
                return ctl_fail(s->c, CTL_NO, "cannot start " SETUP_UNIT ": %s", s->host->error);
        return CTL_YES;
}

/* --- Last words */

static json_t *what_is_left(const struct setup *s)
{
        json_t *left = json_array();
        const struct {
                bool applies;
                const char *text;
        } items[] = {
                { s->kind, "Backups: failoverd takes none." },
                { !s->added,
                  "Fencing, or a watchdog: without one, a master whose machine hangs can serve again when it recovers." },
                { !s->added, "Monitoring: the token is in /etc/failoverd/" SETUP_MONITORING_TOKEN
                             " on the first machine, once it has a quorum." },
                { s->kind && !s->plan.vip[0],
                  "How clients find the master, since there is no virtual IP." },
                { setup_is_postgres(s) && !s->plan.clients[0] && !s->plan.database->has_data,
                  "Who may log in: pg_hba.conf has no new rule for clients." },
                { s->kind && setup_certifies(s) && !streq(s->plan.sslmode, "verify-full"),
                  "Certificates that name the database nodes, so that replication can have sslmode = verify-full." },
                { !s->kind, "A check, so that the address stays where your program works." },
        };

        for (size_t i = 0; i < sizeof(items) / sizeof(items[0]); i++)
                if (items[i].applies)
                        (void)json_array_append_new(
                                left, json_string(items[i].text)); /* fails only without memory */
        return left;
}

static json_t *lines_for_others(const struct setup *s, json_t *tokens)
{
        json_t *lines = json_object(), *token;
        const char *name;

        json_object_foreach(tokens, name, token)
                (void)json_object_set_new(
                        lines, name, /* fails only without memory */
                        json_sprintf("failoverctl %s%s --join %s", setup_command(s),
                                     s->c->options.yes ? " --yes" : "", json_string_value(token)));
        return lines;
}

static void print_state(const struct setup *s, json_t *lines)
{
        const char *node = s->own.node, *name;
        json_t *line;

        if (json_object_size(lines) > 0) {
                if (s->added)
                        puts("\nRun each line as root on its machine, unless you have done so.");
                else
                        printf("\nRun each line as root on its machine. It works once, within %d hours.\n",
                               TLS_INVITATION_HOURS);
                json_object_foreach(lines, name, line)
                        printf("\non %s:\n    %s\n", name, json_string_value(line));
        } else if (setup_is_first(s) && !s->own.is_finished) {
                printf("\nThe rest goes on in the background; see \"journalctl -u " SETUP_UNIT
                       "\".\n");
        } else if (s->missing[0]) {
                printf("\n%s has joined. The printed line has yet to be run on %s.\n", node,
                       s->missing);
        } else if (s->is_protected && s->added) {
                printf("\n%s has joined, and %s can fail over.\n", node, s->added);
        } else if (s->is_protected) {
                printf("\n%s has joined, and the cluster is complete: %s can fail over.\n", node,
                       s->plan.service);
        } else {
                printf("\n%s is set up; \"failoverctl status\" shows how the cluster is.\n", node);
        }
}

static enum ctl_exit conclude(const struct setup *s, json_t *tokens)
{
        json_auto_t *lines = lines_for_others(s, tokens), *left = what_is_left(s);
        json_auto_t *answer = json_pack("{s:b, s:s, s:O, s:O}", "ok", true, "node", s->own.node,
                                        "lines", lines, "left", left);
        const json_t *item;
        size_t i;

        if (s->c->options.json) {
                ctl_print_json(answer);
                return CTL_YES;
        }
        puts("\nLeft for you to decide (see /usr/share/doc/failoverd/start/production.md):");
        json_array_foreach(left, i, item)
                printf("  - %s\n", json_string_value(item));
        print_state(s, lines);
        return CTL_YES;
}

/* --- Carrying it out */

static const struct procedure *procedure_of(const struct setup *s)
{
        if (s->added)
                return setup_is_first(s) ? &addition_first : &addition_joining;
        return setup_is_first(s) ? &setup_first : &setup_joining;
}

static enum ctl_exit run(struct setup *s)
{
        return setup_run_procedure(s->c, procedure_of(s), s->plan.service, s);
}

static enum ctl_exit run_in_background(struct setup *s)
{
        enum ctl_exit exit_status = run(s);

        if (exit_status == CTL_YES)
                return setup_mark(s, &s->own.is_finished);
        if (!s->own.failure[0])
                s->own.failure = "see \"journalctl -u " SETUP_UNIT "\"";
        (void)setup_save(s); /* it complains */
        setup_tell_others(s);
        return exit_status;
}

static enum ctl_exit finish_joining(struct setup *s)
{
        s->own.token = ""; /* it is used up */
        CTL_TRY(setup_mark(s, &s->own.is_finished));
        return conclude(s, NULL);
}

/* While the unit runs, only it saves the state. */
static enum ctl_exit go_on(struct setup *s)
{
        json_auto_t *tokens = json_object();

        if (!s->own.is_finished && !s->own.has_invited)
                CTL_TRY(run(s));
        else if (s->c->options.dry_run)
                return conclude(s, NULL);
        if (s->c->options.dry_run)
                return CTL_YES;
        if (!setup_is_first(s))
                return finish_joining(s);
        CTL_TRY(refresh_plan(s));
        CTL_TRY(s->added ? setup_publish_addition(s, tokens) : invite_all(s, tokens));
        if (!unit_is_loaded(SETUP_UNIT) && setup_load(s) && !s->own.is_finished)
                CTL_TRY(start_background(s));
        return conclude(s, tokens);
}

/* --- Beginning */

static enum ctl_exit take_token(struct setup *s, struct tls_invitation *ret)
{
        const char *token = s->c->options.join;

        if (!setup_token_parse(token, ret))
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "that is not a whole token; copy the line that \"failoverctl setup\" prints on the first machine");
        if (s->own.node[0] && !streq(s->own.node, ret->name))
                return ctl_fail(s->c, CTL_REFUSED,
                                "this line is for %s, but this machine is set up as %s", ret->name,
                                s->own.node);
        s->own.token = host_text(s->host, token);
        s->own.node = host_text(s->host, ret->name);
        return CTL_YES;
}

static enum ctl_exit check_machine(struct setup *s)
{
        struct conf_complaint mistake;

        CTL_TRY(setup_try(s, s->c, SETUP_TRIAL));
        if (member_is_mistaken(s->c->conf, &mistake))
                return ctl_fail(s->c, CTL_REFUSED,
                                "this line is for %s, but this machine is another member",
                                s->own.node);
        return CTL_YES;
}

static enum ctl_exit fetch_plan(struct setup *s)
{
        struct tls_invitation invitation;
        struct setup_preview preview;

        CTL_TRY(take_token(s, &invitation));
        CTL_TRY(setup_preview(
                s->host, &invitation,
                "\"failoverctl setup\" on the first machine prints the lines that are good now",
                &preview));
        fields_read(s->host, setup_plan_fields, preview.plan, &s->plan);
        if (!setup_plan_is_valid(&s->plan, invitation.name) || !setup_take_kind(s))
                return ctl_fail(
                        s->c, CTL_NO,
                        "cannot use the first machine's plan; install the same version of failoverd on both");
        CTL_TRY(check_machine(s));
        return setup_examine_clock(s, &preview);
}

static enum ctl_exit follow_plan(struct setup *s)
{
        CTL_TRY(s->added ? setup_fetch_addition(s, s->c->options.join) : fetch_plan(s));
        if (!s->kind || config_find_member(s->plan.members, s->own.node)->witness)
                return CTL_YES;
        return s->kind->match(s, setup_find_free_databases(s));
}

static enum ctl_exit begin(struct setup *s)
{
        const struct ctl_options *o = &s->c->options;
        const char *path = setup_configuration(s, SETUP_TRIAL).path;
        struct stat st;

        if (s->added && conf_service_by_name(s->c->conf, s->added))
                return ctl_fail(s->c, CTL_REFUSED, "this node has a service %s already", s->added);
        if (lstat(path, &st) == 0)
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "%s exists, and is never replaced; move it away first, or go on by hand",
                        path);
        if (o->database_ca)
                CTL_TRY(setup_add_authorities(s, o->database_ca));
        CTL_TRY(o->join ? follow_plan(s) : setup_ask(s));
        CTL_TRY(setup_examine(s));
        if (!o->json)
                printf("\n%s will be:\n\n%s\n", path, setup_configuration(s, SETUP_REAL).text);
        if (o->dry_run)
                return run(s);
        if (!o->json)
                setup_show_steps(s->c, procedure_of(s), s);
        if (!ctl_is_confirmed(s->c, s->added ? "Add the service here?" : "Set this machine up?",
                              "nothing was changed"))
                return CTL_REFUSED;
        return go_on(s);
}

/* --- Going on */

static bool has_member(const struct setup *s, const char *word)
{
        _cleanup_(freep) char *copy = must_copy(word, strlen(word));

        for (char *rest = copy, *one; (one = strsep(&rest, " ,\t"));)
                if (one[0] && strcmp(one, "none") != 0 &&
                    !setup_has_address(&s->plan, strchr(one, '=') ? strchr(one, '=') + 1 : one))
                        return false;
        return true;
}

static bool differs(const char *planned, const char *given)
{
        return given && !streq(planned, given) && (!streq(given, "none") || planned[0]);
}

/* Other answers must not be ignored in silence. */
static bool has_other_answers(const struct setup *s)
{
        const struct ctl_options *o = &s->c->options;

        for (size_t i = 0; i < o->members.n + o->witnesses.n; i++)
                if (!has_member(s, i < o->members.n ? o->members.list[i]
                                                    : o->witnesses.list[i - o->members.n]))
                        return true;
        return differs(s->plan.cluster, o->cluster) || differs(s->plan.service, o->service) ||
               differs(s->plan.vip, o->vip) || differs(s->plan.clients, o->clients) ||
               differs(s->plan.database ? s->plan.database->data_dir : "", o->database);
}

static enum ctl_exit load_configuration(struct setup *s)
{
        const char *path = setup_configuration(s, SETUP_REAL).path;
        bool exists = file_exists(path);

        if (!exists && (s->own.is_bound || s->own.is_finished))
                return ctl_fail(s->c, CTL_REFUSED,
                                "this machine was set up before; to begin anew, remove %s",
                                setup_state_path(s));
        if (!exists)
                CTL_TRY(setup_try(s, s->c, SETUP_REAL));
        else if (!s->added)
                CTL_TRY(ctl_find_endpoints(s->c));
        if (!setup_service(s) || !streq(s->own.node, s->c->conf->node.name) ||
            (s->own.database && !setup_service(s)->database))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "%s is no longer the one that the set-up has written; go on by hand", path);
        return CTL_YES;
}

static enum ctl_exit resume(struct setup *s)
{
        const struct ctl_options *o = &s->c->options;
        struct tls_invitation invitation;

        CTL_TRY(load_configuration(s));
        if (o->discard)
                return setup_discard(s);
        if (o->in_background)
                return run_in_background(s);
        if (has_other_answers(s))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "a set-up with other answers has begun here; repeat it without them, or take it back with --discard");
        if (o->join && !s->added)
                CTL_TRY(take_token(s, &invitation));
        if (o->database_ca && s->own.database && setup_certifies(s) && !o->dry_run) {
                CTL_TRY(setup_add_authorities(s, o->database_ca));
                CTL_TRY(setup_write_certificate(s));
        }
        return go_on(s);
}

static bool has_answers(const struct ctl_options *o)
{
        return o->members.n + o->witnesses.n > 0 || o->cluster || o->service || o->vip ||
               o->clients || o->database;
}

static enum ctl_exit check_usage(struct ctl *c)
{
        const struct ctl_options *o = &c->options;

        if (geteuid() != 0)
                return ctl_fail(c, CTL_REFUSED, "run this as root");
        if (o->endpoint || (!o->dry_run && strcmp(o->config, CTL_CONFIG_DEFAULT) != 0))
                return ctl_fail(
                        c, CTL_USAGE,
                        "this sets up the unit of this machine, which reads " CTL_CONFIG_DEFAULT);
        if (o->join && has_answers(o))
                return ctl_fail(c, CTL_USAGE,
                                "with --join, the answers come from the first machine");
        (void)umask(022); /* the engine and the database read what is written here */
        return CTL_YES;
}

static enum ctl_exit read_token(struct host *h)
{
        struct ctl_options *o = &h->c->options;
        char line[CTL_SECRET_SIZE];

        if (!o->join || !streq(o->join, "-"))
                return CTL_YES;
        if (!ctl_read_secret("-", line))
                return CTL_USAGE;
        o->join = host_print(h, "%s", line);
        return CTL_YES;
}

static enum ctl_exit begin_or_resume(struct setup *s)
{
        const struct ctl_options *o = &s->c->options;

        if (setup_load(s) && setup_take_kind(s))
                return resume(s);
        if (o->discard || o->in_background)
                return ctl_fail(s->c, CTL_NO, "no set-up has begun on this machine");
        return begin(s);
}

enum ctl_exit ctl_setup(struct ctl *c)
{
        _cleanup_(host_done) struct host host = { .c = c, .error = "" };
        struct setup s = setup_empty(&host);

        CTL_TRY(check_usage(c));
        CTL_TRY(read_token(&host));
        if (!has_answers(&c->options) && setup_is_invited(c, c->options.join))
                return setup_arrive(&host, c->options.join);
        return begin_or_resume(&s);
}

enum ctl_exit ctl_add_service(struct ctl *c)
{
        _cleanup_(host_done) struct host host = { .c = c, .error = "" };
        struct setup s = setup_empty(&host), earlier;

        s.added = c->options.arguments[0];
        if (!name_is_valid(s.added))
                return ctl_fail(
                        c, CTL_USAGE,
                        "the name of a service has letters, digits, '.', '_' and '-', unlike \"%s\"",
                        s.added);
        CTL_TRY(check_usage(c));
        CTL_TRY(read_token(&host));
        CTL_TRY(ctl_find_endpoints(c));
        if (c->is_config_refused)
                return CTL_USAGE;
        /* A service of this name was added once, and has been removed since. */
        earlier = s;
        if (setup_load(&earlier) && earlier.own.is_finished &&
            !conf_service_by_name(c->conf, s.added) && !c->options.discard)
                return begin(&s);
        return begin_or_resume(&s);
}
