/*
 * grants, preflight and verify: what the program of the database's agent has to say on this machine (actions/agent/jobs/advice.h).
 * It is asked directly, as the database's user, so that the answer comes before failoverd has ever run, too.
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/executor/agent/agent-hello.h"
#include "daemon/executor/agent/agent-program.h"
#include "daemon/executor/fence/fence-call.h"
#include "daemon/executor/member-list.h"
#include "daemon/executor/privileges.h"
#include "daemon/failoverctl/ctl.h"
#include "system/fork.h"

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
                if (strcmp(ctl_string(o, "name"), service) != 0)
                        continue;
                (void)json_object_set_new(
                        hello, "is_master", /* or unknown */
                        json_boolean(strcmp(ctl_string(o, "holder"), c->conf->node.name) == 0));
                json_array_foreach(json_object_get(hello, "members"), k, member) {
                        if (strcmp(ctl_string(o, "holder"), ctl_string(member, "name")) == 0)
                                (void)json_object_set(hello, "primary",
                                                      (json_t *)(uintptr_t)member); /* or unknown */
                }
        }
        ctl_answer_done(&a);
}

/* As a file without a name, to be read from its beginning; or a negative errno. */
static int write_hello(const struct question *q)
{
        struct conf_place places[MEMBERS_MAX];
        json_t *hello = q->elastic ? agent_hello_elastic(q->c->conf, q->service, q->elastic)
                                   : agent_hello_make(&(struct hello){
                                             .conf = q->c->conf,
                                             .service = q->service,
                                             .database = q->service->database,
                                             .places = places,
                                             .n_places = member_list_read(q->c->conf, places) });
        int fd = memfd_create("hello", MFD_CLOEXEC), r = 0;

        if (hello)
                name_master(q->c, q->service->name, hello);
        if (!hello || fd < 0 || json_dumpfd(hello, fd, 0) < 0 || lseek(fd, 0, SEEK_SET) < 0)
                r = errno ? -errno : -ENOMEM;
        json_decref(hello);
        if (r < 0 && fd >= 0)
                (void)close(fd); /* nobody has it */
        return r < 0 ? r : fd;
}

/* --- Running it */

static _Noreturn void execute(const struct question *q, const struct agent_program *program,
                              const struct user *user, const int fds[static 2])
{
        const usec_t timeout = q->c->options.timeout ? q->c->options.timeout
                               : q->is_long          ? 0
                                                     : ADVICE_TIMEOUT;
        const char *argv[] = { program->argv[0], q->word, NULL };
        char home[USER_HOME_SIZE + 8];
        const char *environment[] = {
                "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C",
                home, NULL
        };
        int r = user_become(user);

        (void)snprintf(home, sizeof(home), "HOME=%s", user->home); /* fits */
        if (r == 0 && (dup2(fds[0], STDIN_FILENO) < 0 || dup2(fds[1], STDOUT_FILENO) < 0))
                r = -errno;
        fork_reset_signals();
        (void)alarm((unsigned)((timeout + USEC_PER_SEC - 1) /
                               USEC_PER_SEC)); /* ends it, with all that it runs */
        if (r == 0)
                (void)execve(program->path, (char *const *)(uintptr_t)argv,
                             (char *const *)(uintptr_t)environment);
        (void)dprintf(STDERR_FILENO, "failoverctl: cannot run %s as %s: %s%s\n", program->path,
                      user->name, strerror(r < 0 ? -r : errno),
                      r == -EPERM ? "; run this as root" : "");
        _exit(127);
}

static void print_finding(const struct ctl *c, const json_t *line)
{
        const char *verdict = ctl_string(line, "verdict"), *command = ctl_string(line, "run");
        enum ctl_color color = strcmp(verdict, "ok") == 0     ? CTL_GREEN
                               : strcmp(verdict, "warn") == 0 ? CTL_YELLOW
                                                              : CTL_RED;

        ctl_print_colored(c, stdout, color, "%-7s", verdict);
        printf("  %s%s%s\n", ctl_string(line, "text"), *command ? "; run: " : "", command);
        (void)fflush(stdout); /* the next one may take long */
}

static void read_lines(const struct question *q, int fd)
{
        FILE *file = fdopen(fd, "r");
        size_t n_max = 0;
        char *line = NULL;

        while (file && getline(&line, &n_max, file) > 0) {
                json_t *o = json_loads(line, 0, NULL);

                if (q->is_long && !q->c->options.json && ctl_has(o, "verdict"))
                        print_finding(q->c, o);
                if (o)
                        (void)json_array_append_new(q->lines, o); /* fails for want of memory */
        }
        free(line);
        if (file)
                (void)fclose(file); /* read only */
}

/* Returns the status of the program, as of waitpid(), or a negative errno. */
static int run(const struct question *q, const struct agent_program *program,
               const struct user *user)
{
        int fds[2], fd_hello = write_hello(q), status = 0, r;
        pid_t pid;

        if (fd_hello < 0)
                return fd_hello;
        if (pipe2(fds, O_CLOEXEC) < 0) {
                r = -errno;
                (void)close(fd_hello); /* nobody has it */
                return r;
        }
        pid = fork();
        if (pid == 0)
                execute(q, program, user, (const int[]){ fd_hello, fds[1] });
        r = pid < 0 ? -errno : 0;
        (void)close(fd_hello); /* the program has both, or nobody */
        (void)close(fds[1]);
        read_lines(q, fds[0]);
        while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
                ;
        return r < 0 ? r : status;
}

/* --- What came of it */

static const char *error_of(const struct question *q)
{
        const json_t *line;
        size_t i;

        json_array_foreach(q->lines, i, line) {
                if (ctl_has(line, "error"))
                        return ctl_string(line, "error");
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
                if (ctl_has(line, key))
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
        const char *name = c->options.arguments[0];

        *ret = (struct question){ .c = c, .word = word };
        if (!c->conf) {
                fprintf(stderr,
                        "failoverctl: %s examines this machine, so it needs the local "
                        "configuration and does not take --endpoint\n",
                        word);
                return CTL_USAGE;
        }
        ret->service = conf_service_by_name(c->conf, name);
        if (!ret->service) {
                fprintf(stderr, "failoverctl: unknown service \"%s\"\n", name);
                return CTL_USAGE;
        }
        ret->lines = json_array();
        return CTL_YES;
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
                        puts(ctl_string(line, "statement"));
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
                const char *verdict = ctl_string(line, "verdict");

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

enum ctl_exit ctl_preflight(struct ctl *c)
{
        enum ctl_exit exit_status;
        struct question q;

        exit_status = begin(c, "preflight", &q);
        if (exit_status != CTL_YES)
                return exit_status;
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
        if (conf_uses_etcd(c->conf))
                ctl_check_etcd(c->conf, q.lines);
        if (exit_status == CTL_YES)
                exit_status = print_findings(&q, true);
        json_decref(q.lines);
        return exit_status;
}

/* --- verify */

static void advise_on_differences(const struct question *q)
{
        const char *name = q->service->name;
        const json_t *line;
        size_t i;

        json_array_foreach(q->lines, i, line) {
                if (strcmp(ctl_string(line, "verdict"), "differs") != 0)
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
