/*
 * grants, preflight and verify: what the program of the database's agent has to say on this machine (actions/agent/jobs/advice.h).
 * It is asked directly, as the database's user, so that the answer comes before failoverd has ever run, too.
 */
#include <assert.h>
#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "daemon/executor/agent/agent-hello.h"
#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/fence/fence-call.h"
#include "daemon/executor/member-list.h"
#include "daemon/executor/privileges.h"
#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/machine/machine.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/fork.h"
#include "system/program.h"

#define ADVICE_TIMEOUT (180 * USEC_PER_SEC) /* members that do not answer take some seconds each */
#define SILENCE_MAX USEC_PER_SEC /* of a member that is asked for the master */

struct question {
        struct ctl *c;
        const char *word;
        const struct conf_service *service;
        /* whose agent is asked; NULL: that of the database */
        const struct conf_elastic_ip *elastic;
        bool is_long; /* it has no time limit of its own, and its findings are printed as they come */
        json_t *lines; /* what the program has said */
        const char *primary; /* its name, or "" for none; NULL: the cluster is asked */
};

/* --- What the program is told */

/* The address by which the members know the one that @hello is to call the primary; nobody may know who that is. */
static void name_master(struct ctl *c, const char *service, json_t *hello)
{
        const struct ctl_question q = { .path = "/v1/status", .silence_max = SILENCE_MAX };
        const json_t *o, *member;
        struct ctl_answer a;
        size_t i, k;

        ctl_ask(c, &q, &a);
        json_array_foreach(json_object_get(a.body, "services"), i, o) {
                if (!is_at(o, "name", service))
                        continue;
                (void)json_object_set_new(hello, "is_master", /* or unknown */
                                          json_boolean(is_at(o, "holder", c->conf->node.name)));
                json_array_foreach(json_object_get(hello, "members"), k, member) {
                        if (is_at(o, "holder", text_at(member, "name")))
                                (void)json_object_set(hello, "primary",
                                                      (json_t *)(uintptr_t)member); /* or unknown */
                }
        }
        ctl_answer_done(&a);
}

/* A new string, or NULL. */
static char *make_hello(const struct question *q)
{
        struct conf_place places[MEMBERS_MAX];
        json_t *hello = q->elastic ? agent_hello_elastic(q->c->conf, q->service, q->elastic)
                                   : agent_hello_make(&(struct hello){
                                             .conf = q->c->conf,
                                             .service = q->service,
                                             .database = q->service->database,
                                             .places = places,
                                             .n_places = member_list_read(q->c->conf, places) });
        char *text;

        if (hello && q->primary)
                (void)json_object_set_new(
                        hello, "primary", /* or there is none */
                        json_deep_copy(find_by(value_at(hello, "members"), "name", q->primary)));
        else if (hello)
                name_master(q->c, q->service->name, hello);
        text = json_dumps(hello, 0);
        json_decref(hello);
        return text;
}

/* --- Running it */

struct call {
        const struct question *question;
        const struct user *user;
        pid_t parent;
        struct buffer line; /* the output since the last newline */
};

static int prepare(const struct program *p)
{
        const struct call *call = p->userdata;
        usec_t timeout = call->question->c->options.timeout;

        if (timeout == 0 && !call->question->is_long)
                timeout = ADVICE_TIMEOUT;
        TRY(user_become(call->user));
        fork_reset_signals();
        /* This ends it, with all that it runs. */
        (void)alarm((unsigned)((timeout + USEC_PER_SEC - 1) / USEC_PER_SEC));
        return fork_die_with(call->parent, SIGALRM); /* or a repeated command would run beside it */
}

static void complain_of_start(const struct program *p, int r)
{
        const struct call *call = p->userdata;

        (void)dprintf(STDERR_FILENO, "failoverctl: cannot run %s as %s: %s%s\n", p->path,
                      call->user->name, strerror(-r),
                      r == -EPERM && geteuid() != call->user->uid ? "; run this as root" : "");
}

static void print_finding(const struct ctl *c, const json_t *line)
{
        const char *verdict = text_at(line, "verdict"), *command = text_at(line, "run");
        enum ctl_color color = strcmp(verdict, "ok") == 0     ? CTL_GREEN
                               : strcmp(verdict, "warn") == 0 ? CTL_YELLOW
                                                              : CTL_RED;

        ctl_print_colored(c, stdout, color, "%-7s", verdict);
        printf("  %s%s%s\n", text_at(line, "text"), *command ? "; run: " : "", command);
        (void)fflush(stdout); /* the next one may take long */
}

static void end_line(struct call *call)
{
        const struct question *q = call->question;
        json_t *o = json_loadb((const char *)call->line.bytes, call->line.n, 0, NULL);

        if (q->is_long && !q->c->options.json && has_value(o, "verdict"))
                print_finding(q->c, o);
        if (o)
                (void)json_array_append_new(q->lines, o); /* fails for want of memory */
        call->line.n = 0;
}

static void on_output(void *userdata, const char *bytes, size_t n)
{
        struct call *call = userdata;

        for (size_t i = 0; i < n; i++) {
                if (bytes[i] == '\n')
                        end_line(call);
                else
                        buffer_put(&call->line, &bytes[i], 1);
        }
}

/* Returns the status of the program, as of waitpid(), or a negative errno. */
static int run(const struct question *q, const struct agent_program *program,
               const struct user *user)
{
        const char *argv[] = { program->argv[0], q->word, NULL };
        char home[USER_HOME_SIZE + 8];
        const char *environment[] = { PROGRAM_SEARCH_PATH, "LC_ALL=C", home, NULL };
        struct call call = { .question = q, .user = user, .parent = getpid() };
        const struct program p = { program->path,     argv, environment, prepare,
                                   complain_of_start, &call };
        _cleanup_(freep) char *hello = make_hello(q);
        int status;

        if (!hello)
                return -EINVAL;
        (void)snprintf(home, sizeof(home), "HOME=%s", user->home); /* fits */
        status = program_run(&p, &(struct program_io){ .input = hello,
                                                       .n_input = strlen(hello),
                                                       .on_output = on_output,
                                                       .userdata = &call });
        end_line(&call);
        buffer_done(&call.line);
        return status;
}

/* --- What came of it */

static const char *error_of(const struct question *q)
{
        const json_t *line;
        size_t i;

        json_array_foreach(q->lines, i, line) {
                if (has_value(line, "error"))
                        return text_at(line, "error");
        }
        return NULL;
}

static enum ctl_exit complain(const struct question *q, enum ctl_exit exit_status, const char *why)
{
        fprintf(stderr, "failoverctl: %s of %s: %s\n", q->word, q->service->name, why);
        return exit_status;
}

/* Asks on a machine that has the database. */
static enum ctl_exit ask(const struct question *q)
{
        const struct conf_database *database = q->service->database;
        struct agent_program program;
        struct user user;
        int r;

        assert(q->elastic || database);
        r = user_lookup(q->elastic ? q->elastic->user : database->user, &user);
        if (r < 0 && q->elastic) {
                fprintf(stderr,
                        "failoverctl: the user \"%s\" of elastic IP %s does not exist here: run systemd-sysusers\n",
                        q->elastic->user, q->elastic->address);
                return CTL_NO;
        }
        if (r < 0) {
                fprintf(stderr,
                        "failoverctl: the database's user \"%s\" does not exist here: install the database first\n",
                        database->user);
                return CTL_NO;
        }
        r = q->elastic ? agent_program_find_own(&q->c->conf->node, "cloud", &program)
                       : agent_program_find(&q->c->conf->node, database, &program);
        if (r == 0)
                r = run(q, &program, &user);
        if (r < 0)
                return complain(q, CTL_NO, strerror(-r));
        if (WIFSIGNALED(r))
                return complain(q, WTERMSIG(r) == SIGALRM ? CTL_TIMED_OUT : CTL_NO,
                                WTERMSIG(r) == SIGALRM ? "timed out" : strsignal(WTERMSIG(r)));
        if (error_of(q))
                return complain(q, CTL_NO, error_of(q));
        return WEXITSTATUS(r) == 0 ? CTL_YES : CTL_NO; /* it has said why */
}

/* The lines that have @key. */
static json_t *lines_with(const struct question *q, const char *key)
{
        json_t *list = json_array(), *line;
        size_t i;

        json_array_foreach(q->lines, i, line) {
                if (has_value(line, key))
                        (void)json_array_append(list, line); /* fails for want of memory */
        }
        return list;
}

static bool is_here(const struct question *q)
{
        return conf_service_has_member(q->service, q->c->conf->self);
}

static enum ctl_exit begin(struct ctl *c, const char *word, struct question *ret)
{
        *ret = (struct question){ .c = c, .word = word };
        if (!c->conf) {
                fprintf(stderr,
                        "failoverctl: %s examines this machine, so it needs the local "
                        "configuration and does not take --endpoint\n",
                        word);
                return CTL_USAGE;
        }
        ret->service = conf_service_by_name(c->conf, c->options.arguments[0]);
        if (!ret->service) {
                fprintf(stderr, "failoverctl: unknown service \"%s\"\n", c->options.arguments[0]);
                return CTL_USAGE;
        }
        ret->lines = json_array();
        return CTL_YES;
}

enum ctl_exit ctl_run_agent_job(struct ctl *c, const char *word, bool is_primary, json_t *lines)
{
        return ask(&(struct question){
                .c = c,
                .word = word,
                .service = conf_service_by_name(c->conf, c->options.arguments[0]),
                .is_long = true,
                .lines = lines,
                .primary = is_primary ? c->conf->node.name : "" });
}

/* --- grants */

static void print_statements(const struct question *q)
{
        json_t *lines = lines_with(q, "statement"), *list = json_array(), *line, *o;
        size_t i;

        json_array_foreach(lines, i, line) {
                if (q->c->options.json)
                        (void)json_array_append(list,
                                                json_object_get(line, "statement")); /* as above */
                else
                        puts(text_at(line, "statement"));
        }
        o = json_pack("{s:s, s:o}", "service", q->service->name, "statements", list);
        if (q->c->options.json)
                ctl_print_json(o);
        json_decref(o);
        json_decref(lines);
}

enum ctl_exit ctl_grants(struct ctl *c)
{
        enum ctl_exit exit_status;
        struct question q;

        exit_status = begin(c, "grants", &q);
        if (exit_status != CTL_YES)
                return exit_status;
        if (!q.service->database || !conf_database_is_ours(q.service->database))
                exit_status = complain(&q, CTL_NO, "failoverd has no accounts in this database");
        else if (!is_here(&q))
                exit_status = complain(&q, CTL_REFUSED,
                                       "this machine has no database for the service; run this on "
                                       "a node that has one");
        else
                exit_status = ask(&q);
        if (exit_status == CTL_YES)
                print_statements(&q);
        json_decref(q.lines);
        return exit_status;
}

/* --- preflight */

static void find(const struct question *q, const char *verdict, const char *text)
{
        (void)json_array_append_new(q->lines, json_pack("{s:s, s:s, s:s}", "verdict", verdict,
                                                        "text", text, "run", ""));
}

static enum ctl_exit print_findings(const struct question *q, bool may_warn)
{
        json_t *lines = lines_with(q, "verdict"), *line, *o;
        bool is_ready = true;
        size_t i;

        json_array_foreach(lines, i, line) {
                const char *verdict = text_at(line, "verdict");

                is_ready = is_ready && (strcmp(verdict, "ok") == 0 ||
                                        (may_warn && strcmp(verdict, "warn") == 0));
                if (!q->c->options.json && !q->is_long)
                        print_finding(q->c, line);
        }
        o = json_pack("{s:s, s:b, s:o}", "service", q->service->name, "ok", is_ready, "findings",
                      lines);
        if (q->c->options.json)
                ctl_print_json(o);
        json_decref(o);
        return is_ready ? CTL_YES : CTL_NO;
}

static void check_gate(const struct question *q)
{
        char text[256];
        bool works = ctl_check_gate(q->service, text, sizeof(text));

        find(q, works ? "ok" : "warn", text);
        if (works && ctl_gate_is_audited(q->service, text, sizeof(text)))
                find(q, "warn", text);
}

static void check_rivals(const struct question *q)
{
        _cleanup_(machine_done) struct machine m = { .conf = q->c->conf };

        machine_look_for_rivals(&m, q->c, q->service);
        for (size_t i = 0; i < m.n; i++)
                find(q, "warn", m.list[i].text);
}

static void check_fence(const struct question *q, const struct conf_fence *f)
{
        char text[512];

        if (q->service->fencing != CONF_FENCING_OFF && fence_is_usable_here(q->c->conf, f))
                find(q, ctl_check_fence(q->c->conf, f, text, sizeof(text)), text);
}

static void check_watchdog(const struct question *q)
{
        char text[512];

        if (conf_watchdog_guards(q->c->conf, q->service))
                find(q, ctl_check_watchdog(q->c->conf, text, sizeof(text)), text);
}

static bool matches_a_file(const char *pattern)
{
        glob_t found = { 0 };
        int r = glob(pattern, GLOB_BRACE, NULL, &found);

        globfree(&found);
        return r == 0;
}

#define UNIT_DIRS "/{etc,lib,usr/lib,usr/local/lib}/systemd/system/"

static void check_unit(const struct question *q)
{
        if (sd_booted() > 0 && matches_a_file(UNIT_DIRS "failoverd.service") &&
            !matches_a_file(UNIT_DIRS "*.{wants,requires}/failoverd.service"))
                find(q, "warn",
                     "failoverd does not start at boot; run: systemctl enable failoverd");
}

#define SAVED_GATE "table inet failoverd-" /* as nft(8) lists it */
#define RULESETS "/etc/{nftables.conf,sysconfig/nftables.conf,nftables/*,nftables.d/*}"

static void check_rulesets(const struct question *q)
{
        glob_t found = { 0 };

        (void)glob(RULESETS, GLOB_BRACE, NULL, &found); /* or the list is empty */
        for (size_t i = 0; i < found.gl_pathc; i++) {
                _cleanup_(freep) char *rules = NULL;
                char text[512];

                if (file_read(found.gl_pathv[i], &rules) < 0 || !strstr(rules, SAVED_GATE))
                        continue;
                words_print(
                        text, sizeof(text),
                        "%s has a saved gate, which blocks clients if it is loaded while failoverd is "
                        "stopped; delete the tables failoverd-* from that file",
                        found.gl_pathv[i]);
                find(q, "warn", text);
        }
        globfree(&found);
}

enum ctl_exit ctl_preflight(struct ctl *c)
{
        enum ctl_exit exit_status;
        struct question q;

        exit_status = begin(c, "preflight", &q);
        if (exit_status != CTL_YES)
                return exit_status;
        ctl_check_kernel(is_here(&q) && q.service->n_vips > 0, q.lines);
        if (find_by(q.lines, "verdict", "missing")) { /* no agent could run */
                exit_status = print_findings(&q, true);
                json_decref(q.lines);
                return exit_status;
        }
        if (q.service->observer)
                find(&q, "warn",
                     "failoverd only monitors this database; run \"failoverctl status\" to see "
                     "its problems");
        else if (!q.service->database || !is_here(&q))
                find(&q, "ok",
                     q.service->n_elastic_ips + q.service->n_vips > 0 && is_here(&q)
                             ? "this service has no database"
                             : "this machine has no database for this service, so there is "
                               "nothing to check");
        else if (!conf_database_is_ours(q.service->database))
                find(&q, "warn",
                     "this service has a custom agent, which does not support preflight checks");
        else
                exit_status = ask(&q);
        for (size_t i = 0; exit_status == CTL_YES && is_here(&q) && i < q.service->n_elastic_ips;
             i++) {
                q.elastic = q.service->elastic_ips[i];
                exit_status = ask(&q);
        }
        if (is_here(&q) && conf_service_can_be_gated(q.service))
                check_gate(&q);
        if (is_here(&q))
                check_watchdog(&q);
        for (size_t i = 0; is_here(&q) && i < c->conf->n_fences; i++)
                check_fence(&q, c->conf->fences[i]);
        check_rivals(&q);
        check_unit(&q);
        check_rulesets(&q);
        if (conf_uses_etcd(c->conf))
                ctl_check_etcd(c->conf, q.lines);
        if (exit_status == CTL_YES)
                exit_status = print_findings(&q, true);
        json_decref(q.lines);
        return exit_status;
}

bool ctl_adoption_needs_restart(struct ctl *c)
{
        json_auto_t *lines = json_array();
        const struct question q = {
                .c = c,
                .word = "preflight",
                .service = c->conf ? conf_service_by_name(c->conf, c->options.arguments[0]) : NULL,
                .lines = lines
        };

        return geteuid() == 0 && q.service && q.service->database &&
               conf_database_is_ours(q.service->database) && is_here(&q) && ask(&q) == CTL_YES &&
               find_by(lines, "adoption", "restart");
}

/* --- verify */

static void advise_on_differences(const struct question *q)
{
        const char *name = q->service->name;
        const json_t *line;
        size_t i;

        json_array_foreach(q->lines, i, line) {
                if (!is_at(line, "verdict", "differs"))
                        continue;
                printf("\nEither copy can be the wrong one, so compare them before you replace one.\n"
                       "If the master is right, run on the standby that differs: failoverctl clone %s\n"
                       "If that standby is right: failoverctl failover %s --to STANDBY, then clone the others.\n"
                       "The standby does not take over by itself until verify finds no difference.\n",
                       name, name);
                return;
        }
}

enum ctl_exit ctl_verify(struct ctl *c)
{
        enum ctl_exit exit_status;
        struct question q;

        exit_status = begin(c, "verify", &q);
        if (exit_status != CTL_YES)
                return exit_status;
        q.is_long = true;
        if (q.service->observer || !q.service->database ||
            strcmp(q.service->database->kind, "mysql") != 0)
                exit_status = complain(&q, CTL_REFUSED,
                                       "only MariaDB and MySQL replicas can be compared");
        else if (!is_here(&q))
                exit_status = complain(
                        &q, CTL_REFUSED,
                        "this machine has no database for the service; run this on the master");
        else
                exit_status = ask(&q);
        if (exit_status == CTL_YES)
                exit_status = print_findings(&q, false);
        if (exit_status == CTL_NO && !c->options.json)
                advise_on_differences(&q);
        json_decref(q.lines);
        return exit_status;
}
