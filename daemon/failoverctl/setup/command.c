/* failoverctl setup: begins a machine's set-up or goes on with it, and says what comes next. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/executor/member-list.h"
#include "daemon/failoverctl/base/login.h"
#include "daemon/failoverctl/machine/manager.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/setup/internal.h"
#include "daemon/tls/authority.h"
#include "daemon/tls/certificate.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/files.h"

/* --- Inviting the others */

static int publish(const struct conf *conf, void *plan, char problem[static TLS_PROBLEM_SIZE])
{
        _cleanup_(freep) char *path = setup_print("%s/" TLS_PLAN_FILE,
                                                  conf_tls_path(conf, CONF_TLS_DIR).s);
        _cleanup_(freep) char *text = json_dumps(plan, 0);
        int r = text ? file_write(path, text, 0600) : -ENOMEM;

        return r < 0 ? problem_set(problem, r, "cannot write %s: %s", path, strerror(-r)) : 0;
}

/* CAs may have been added to the file since the plan was made. */
static enum ctl_exit publish_plan(struct setup *s)
{
        if (s->kind)
                SETUP_TRY(setup_add_authorities(
                        s,
                        setup_tls_path(s->kind, text_at(s->plan, "service"), SETUP_AUTHORITIES).s));
        return setup_as_engine(s->c, publish, s->plan);
}

/* A line that was printed before stays good. A member that has been here needs none. */
static enum ctl_exit invite(struct setup *s, const char *name, const json_t *printed,
                            json_t *tokens)
{
        const char *earlier = json_string_value(json_object_get(printed, name));
        char token[SETUP_TOKEN_SIZE], serial[TLS_SERIAL_SIZE];
        struct tls_invitation i;

        if (is_at(s->own, "node", name) || tls_last_serial(s->c->conf, name, serial))
                return CTL_YES;
        if (earlier && setup_token_parse(earlier, &i) && tls_invitation_is_open(s->c->conf, &i)) {
                setup_set_text(tokens, name, earlier);
                return CTL_YES;
        }
        SETUP_TRY(setup_invite(s->c, name, token));
        setup_set_text(tokens, name, token);
        return CTL_YES;
}

/* Witnesses come first, so that all votes are there when the database begins to depend on them. */
static enum ctl_exit invite_all(struct setup *s, json_t *tokens)
{
        const struct conf_path path = setup_path(s->c, SETUP_TOKENS);
        json_auto_t *printed = json_load_file(path.s, 0, NULL);
        _cleanup_(freep) char *text = NULL;
        const json_t *m;
        size_t i;

        SETUP_TRY(publish_plan(s));
        for (int wants_witnesses = 1; wants_witnesses >= 0; wants_witnesses--)
                json_array_foreach(value_at(s->plan, "members"), i, m)
                        if (bool_at(m, "witness") == wants_witnesses &&
                            conf_member_by_name(s->c->conf, text_at(m, "name")))
                                SETUP_TRY(invite(s, text_at(m, "name"), printed, tokens));
        text = json_dumps(tokens, 0);
        if (!text)
                memory_end(0);
        return setup_write_file(s->c, &(struct setup_file){ path.s, text, NULL, 0600 });
}

static enum ctl_exit start_background(struct setup *s)
{
        _cleanup_(freep) char *self = realpath("/proc/self/exe", NULL);

        if (has_text(s->own, "failure"))
                setup_note(s, false, "the last attempt has failed, and is repeated now: %s",
                           text_at(s->own, "failure"));
        if (json_object_del(s->own, "failure") == 0)
                setup_tell_others(s);
        SETUP_TRY(setup_mark(s, "has_invited"));
        return setup_do(s->c, "start " SETUP_UNIT,
                        &(struct setup_command){
                                .argv = SETUP_ARGV(
                                        "systemd-run", "--quiet", "--collect", "--unit", SETUP_UNIT,
                                        "--description", "The rest of failoverd's set-up",
                                        "--property", "Restart=on-abnormal", "--property",
                                        "RestartSec=3s", self, "setup", "--in-background") });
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
                { true,
                  "Fencing, or a watchdog: without one, a master whose machine hangs can serve again when it recovers." },
                { true, "Monitoring: the token is in /etc/failoverd/" SETUP_MONITORING_TOKEN
                        " on the first machine, once it has a quorum." },
                { s->kind && !has_text(s->plan, "vip"),
                  "How clients find the master, since there is no virtual IP." },
                { setup_is_postgres(s) && !has_text(s->plan, "clients") &&
                          !bool_at(s->plan, "database.has_data"),
                  "Who may log in: pg_hba.conf has no new rule for clients." },
                { s->kind && !is_at(s->plan, "sslmode", "verify-full"),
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
                (void)json_object_set_new(lines, name, /* fails only without memory */
                                          json_sprintf("failoverctl setup%s --join %s",
                                                       s->c->options.yes ? " --yes" : "",
                                                       json_string_value(token)));
        return lines;
}

static void print_state(const struct setup *s, json_t *lines)
{
        const char *node = text_at(s->own, "node"), *name;
        json_t *line;

        if (json_object_size(lines) > 0) {
                printf("\nRun each line as root on its machine. It works once, within %d hours.\n",
                       TLS_INVITATION_HOURS);
                json_object_foreach(lines, name, line)
                        printf("\non %s:\n    %s\n", name, json_string_value(line));
        } else if (setup_is_first(s) && !bool_at(s->own, "is_finished")) {
                printf("\nThe rest goes on in the background; see \"journalctl -u " SETUP_UNIT
                       "\".\n");
        } else if (has_text(s->own, "missing")) {
                printf("\n%s has joined. There is no failover until the printed line has been run on %s.\n",
                       node, text_at(s->own, "missing"));
        } else if (bool_at(s->own, "is_protected")) {
                printf("\n%s has joined, and the cluster is complete: %s can fail over.\n", node,
                       text_at(s->plan, "service"));
        } else {
                printf("\n%s is set up; \"failoverctl status\" shows how the cluster is.\n", node);
        }
}

static enum ctl_exit conclude(const struct setup *s, json_t *tokens)
{
        json_auto_t *lines = lines_for_others(s, tokens), *left = what_is_left(s);
        json_auto_t *answer = json_pack("{s:b, s:s, s:O, s:O}", "ok", true, "node",
                                        text_at(s->own, "node"), "lines", lines, "left", left);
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
        return setup_is_first(s) ? &setup_first : &setup_joining;
}

/* The command prints its own object. */
static enum ctl_exit tell_end_as_json(struct run *r, enum ctl_exit exit_status, const char *text)
{
        return exit_status == CTL_YES ? CTL_YES : ctl_fail(r->c, exit_status, "%s", text);
}

/* Procedures, and the agents' jobs, take the service from the first argument. */
static enum ctl_exit run(struct setup *s)
{
        struct procedure p = *procedure_of(s);

        p.tell_end = s->c->options.json ? tell_end_as_json : NULL;
        s->c->options.arguments[0] = text_at(s->plan, "service");
        s->c->options.n_arguments = 1;
        return procedure_run(s->c, &p, s);
}

static enum ctl_exit run_in_background(struct setup *s)
{
        enum ctl_exit exit_status = run(s);

        if (exit_status == CTL_YES)
                return setup_mark(s, "is_finished");
        if (!has_text(s->own, "failure"))
                setup_set_text(s->own, "failure", "see \"journalctl -u " SETUP_UNIT "\"");
        (void)setup_save(s); /* it complains */
        setup_tell_others(s);
        return exit_status;
}

/* The result is of this moment, and the token is used up. */
static enum ctl_exit finish_joining(struct setup *s)
{
        json_auto_t *result = json_deep_copy(s->own);

        (void)json_object_del(s->own, "missing"); /* these may be absent */
        (void)json_object_del(s->own, "is_protected");
        (void)json_object_del(s->own, "token");
        SETUP_TRY(setup_mark(s, "is_finished"));
        return conclude(&(struct setup){ s->c, s->plan, result, s->kind }, NULL);
}

/* While the unit runs, only it saves the state. */
static enum ctl_exit go_on(struct setup *s)
{
        json_auto_t *tokens = json_object();

        if (!bool_at(s->own, "is_finished") && !bool_at(s->own, "has_invited"))
                SETUP_TRY(run(s));
        else if (s->c->options.dry_run)
                return conclude(s, NULL);
        if (s->c->options.dry_run)
                return CTL_YES;
        if (!setup_is_first(s))
                return finish_joining(s);
        SETUP_TRY(invite_all(s, tokens));
        if (!manager_is_loaded(SETUP_UNIT) && setup_load(s) && !bool_at(s->own, "is_finished"))
                SETUP_TRY(start_background(s));
        return conclude(s, tokens);
}

/* --- Beginning */

static enum ctl_exit take_token(struct setup *s, struct tls_invitation *ret)
{
        const char *token = s->c->options.join;
        char line[CTL_SECRET_SIZE];

        if (strcmp(token, "-") == 0 && !ctl_read_secret("-", line))
                return CTL_USAGE;
        if (strcmp(token, "-") == 0)
                token = line;
        if (!setup_token_parse(token, ret))
                return ctl_fail(
                        s->c, CTL_USAGE,
                        "that is not a whole token; copy the line that \"failoverctl setup\" prints on the first machine");
        if (has_text(s->own, "node") && !is_at(s->own, "node", ret->name))
                return ctl_fail(s->c, CTL_REFUSED,
                                "this line is for %s, but this machine is set up as %s", ret->name,
                                text_at(s->own, "node"));
        setup_set_text(s->own, "token", token);
        setup_set_text(s->own, "node", ret->name);
        return CTL_YES;
}

/* The other machine has read its clock at some time between our two readings. */
static int64_t clock_offset(int64_t before_ms, int64_t theirs_ms)
{
        int64_t after_ms = (int64_t)(clock_wall() / USEC_PER_MSEC);

        return theirs_ms < before_ms  ? before_ms - theirs_ms
               : theirs_ms > after_ms ? after_ms - theirs_ms
                                      : 0;
}

static enum ctl_exit check_machine(struct setup *s)
{
        _cleanup_(freep) char *text = setup_configuration(s, SETUP_TRIAL);
        struct conf_complaint mistake;

        SETUP_TRY(setup_config_try(s->c, text));
        if (member_is_mistaken(s->c->conf, &mistake))
                return ctl_fail(s->c, CTL_REFUSED,
                                "this line is for %s, but this machine is another member",
                                text_at(s->own, "node"));
        return CTL_YES;
}

static enum ctl_exit fetch_plan(struct setup *s)
{
        json_auto_t *answer = NULL, *found = NULL;
        char problem[TLS_PROBLEM_SIZE];
        struct tls_invitation invitation;
        int64_t before_ms;

        SETUP_TRY(take_token(s, &invitation));
        before_ms = (int64_t)(clock_wall() / USEC_PER_MSEC);
        if (tls_preview(&invitation, &answer, problem) < 0)
                return ctl_fail(
                        s->c, CTL_NO,
                        "%s. \"failoverctl setup\" on the first machine prints the lines that are good now",
                        problem);
        if (!setup_plan_is_valid(value_at(answer, "plan"), invitation.name) ||
            json_object_update(s->plan, value_at(answer, "plan")) < 0 || !setup_take_kind(s))
                return ctl_fail(
                        s->c, CTL_NO,
                        "cannot use the first machine's plan; install the same version of failoverd on both");
        SETUP_TRY(check_machine(s));
        SETUP_TRY(setup_examine_clock(s, clock_offset(before_ms, integer_at(answer, "time_ms"))));
        if (!s->kind ||
            bool_at(find_by(value_at(s->plan, "members"), "name", invitation.name), "witness"))
                return CTL_YES;
        found = setup_find_databases();
        return s->kind->match(s, found);
}

static void show_configuration(const struct setup *s)
{
        _cleanup_(freep) char *text = setup_configuration(s, SETUP_REAL);

        printf("\n%s will be:\n\n%s\n", s->c->options.config, text);
}

static void show_steps(struct setup *s)
{
        const struct procedure *p = procedure_of(s);
        const struct run r = { .c = s->c, .userdata = s };
        unsigned n = 0;

        for (const struct step *step = p->steps; step < p->steps + p->n_steps; step++)
                if (step->text && (!step->applies || step->applies(&r)))
                        printf("%u. %s\n", ++n, step->text);
        putchar('\n');
}

static enum ctl_exit begin(struct setup *s)
{
        const struct ctl_options *o = &s->c->options;
        struct stat st;

        if (lstat(o->config, &st) == 0)
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "%s exists, and is never replaced; move it away first, or go on by hand",
                        o->config);
        if (o->database_ca)
                SETUP_TRY(setup_add_authorities(s, o->database_ca));
        SETUP_TRY(o->join ? fetch_plan(s) : setup_ask(s));
        SETUP_TRY(setup_examine(s));
        if (!o->json)
                show_configuration(s);
        if (o->dry_run)
                return run(s);
        if (!o->json)
                show_steps(s);
        if (!ctl_is_confirmed(s->c, "Set this machine up?", "nothing was changed"))
                return CTL_REFUSED;
        return go_on(s);
}

/* --- Going on */

static bool has_member(const struct setup *s, const char *word)
{
        _cleanup_(freep) char *copy = setup_print("%s", word);

        for (char *rest = copy, *one; (one = strsep(&rest, " ,\t"));)
                if (one[0] && strcmp(one, "none") != 0 &&
                    !find_by(value_at(s->plan, "members"), "address",
                             strchr(one, '=') ? strchr(one, '=') + 1 : one))
                        return false;
        return true;
}

static bool differs(const struct setup *s, const char *key, const char *given)
{
        return given && !is_at(s->plan, key, given) &&
               (strcmp(given, "none") != 0 || has_text(s->plan, key));
}

/* Other answers must not be ignored in silence. */
static bool has_other_answers(const struct setup *s)
{
        const struct ctl_options *o = &s->c->options;

        for (size_t i = 0; i < o->members.n + o->witnesses.n; i++)
                if (!has_member(s, i < o->members.n ? o->members.list[i]
                                                    : o->witnesses.list[i - o->members.n]))
                        return true;
        return differs(s, "cluster", o->cluster) || differs(s, "service", o->service) ||
               differs(s, "vip", o->vip) || differs(s, "clients", o->clients) ||
               differs(s, "database.data_dir", o->database);
}

static enum ctl_exit load_configuration(struct setup *s)
{
        _cleanup_(freep) char *text = setup_configuration(s, SETUP_REAL);
        bool exists = file_exists(s->c->options.config);

        if (!exists && (bool_at(s->own, "is_bound") || bool_at(s->own, "is_finished")))
                return ctl_fail(s->c, CTL_REFUSED,
                                "this machine was set up before; to begin anew, remove %s",
                                setup_path(s->c, SETUP_STATE).s);
        SETUP_TRY(exists ? ctl_find_endpoints(s->c) : setup_config_try(s->c, text));
        if (!setup_service(s) || !is_at(s->own, "node", s->c->conf->node.name) ||
            (setup_database(s) && !setup_service(s)->database))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "%s is no longer the one that the set-up has written; go on by hand",
                        s->c->options.config);
        return CTL_YES;
}

static enum ctl_exit resume(struct setup *s)
{
        const struct ctl_options *o = &s->c->options;
        struct tls_invitation invitation;

        SETUP_TRY(load_configuration(s));
        if (o->discard)
                return setup_discard(s);
        if (o->in_background)
                return run_in_background(s);
        if (has_other_answers(s))
                return ctl_fail(
                        s->c, CTL_REFUSED,
                        "a set-up with other answers has begun here; repeat it without them, or take it back with --discard");
        if (o->join)
                SETUP_TRY(take_token(s, &invitation));
        if (o->database_ca && setup_database(s) && !o->dry_run) {
                SETUP_TRY(setup_add_authorities(s, o->database_ca));
                SETUP_TRY(setup_write_certificate(s));
        }
        return go_on(s);
}

static bool has_answers(const struct ctl_options *o)
{
        return o->members.n + o->witnesses.n > 0 || o->cluster || o->service || o->vip ||
               o->clients || o->database;
}

enum ctl_exit ctl_setup(struct ctl *c)
{
        json_auto_t *plan = json_object(), *own = json_object();
        struct setup s = { .c = c, .plan = plan, .own = own };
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
        if (setup_load(&s) && setup_take_kind(&s))
                return resume(&s);
        if (o->discard || o->in_background)
                return ctl_fail(c, CTL_NO, "no set-up has begun on this machine");
        return begin(&s);
}
