/* failoverd: reads the configuration and becomes the executor, or with --engine the engine. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sysexits.h>
#include <syslog.h>
#include <unistd.h>

#include "conf/conf.h"
#include "daemon/api/api.h"
#include "daemon/arguments.h"
#include "daemon/base/journal.h"
#include "daemon/base/spool.h"
#include "daemon/certifying.h"
#include "daemon/engine/engine.h"
#include "daemon/executor/executor.h"
#include "daemon/executor/gate/gates.h"
#include "daemon/executor/member-list.h"
#include "daemon/executor/privileges.h"
#include "daemon/executor/scripts/child-guard.h"
#include "daemon/founding.h"
#include "daemon/refusal.h"
#include "election/base/memory.h"
#include "system/io.h"
#include "system/loop.h"

#define ENGINE_NAME "failoverd: engine"

/* Without any memory, so not by the journal's protocol: the executor says the same there when the engine ends. */
void memory_end(size_t size)
{
        char wanted[64] = "";

        if (size > 0)
                (void)snprintf(wanted, sizeof(wanted), ": %zu bytes were refused", size); /* fits */
        (void)dprintf(STDERR_FILENO, "%s: out of memory%s\n", program_invocation_short_name, wanted);
        _exit(MEMORY_EXIT_STATUS);
}

static void log_complaint(const struct conf_complaint *c, int priority)
{
        const struct log_fields fields = { .priority = priority };

        if (c->line)
                log_event(&fields, "%s:%u: %s", c->file, c->line, c->text);
        else
                log_event(&fields, "%s: %s", c->file, c->text);
}

static void log_unreadable(const char *path, int error)
{
        char closed[CONF_PATH_SIZE];

        if (error == EACCES && conf_way_is_closed(path, geteuid(), getegid(), closed))
                (void)log_error(-error, "cannot open %s as user %d; chmod o+x %s", path, (int)geteuid(), closed);
        else
                (void)log_error(-error, "cannot open %s", path);
}

static int run_engine(struct conf *conf)
{
        int r;

        /* Both are done before the start of this program as well; root gets all back by it. */
        r = privileges_drop_all();
        if (r < 0) {
                (void)log_error(r, "cannot drop privileges");
                return EXIT_FAILURE;
        }
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0) {
                (void)log_error(-errno, "cannot tie the engine to the executor");
                return EXIT_FAILURE;
        }
        /* Code that has run once must never be read from a disk again. The store is not locked. */
        if (mlockall(MCL_CURRENT | MCL_ONFAULT) < 0)
                log_debug("cannot lock the memory of the engine");
        /* The kernel would call it "exe". With this name, "pkill -HUP failoverd" reaches it too. */
        (void)signal(SIGHUP, SIG_IGN);
        (void)prctl(PR_SET_NAME, "failoverd-engine");
        spool_start();
        return engine_main(conf, &api_calls);
}

/* Returns the exit status after a reading without a configuration, or -1 if the files are corrected. */
static int refuse(const char *path, const struct conf_complaint *complaint)
{
        if (access(path, F_OK) < 0) {
                log_unreadable(path, errno);
                return EX_NOINPUT;
        }
        log_complaint(complaint, LOG_ERR);
        return refusal_wait(path, complaint) < 0 ? EX_CONFIG : -1;
}

static void log_reading(const struct reading *r)
{
        if (r->replaced) {
                log_complaint(&r->complaint, LOG_ERR);
                (void)log_error(0, "restarting with the previous configuration; correct the files");
                return;
        }
        for (size_t i = 0; i < r->conf->n_warnings; i++)
                log_complaint(&r->conf->warnings[i], LOG_WARNING);
}

static int run_executor(const char *path)
{
        const char *const argv[] = { ENGINE_NAME, "--engine", "--config", NULL };
        struct reading *r;

        while (!(r = reading_at_start(path))->conf) {
                int status = refuse(path, &r->complaint);

                closep(&r->order.inotify_fd);
                reading_free(r, NULL);
                if (status >= 0)
                        return status;
        }
        log_level_set(LOG_ERR + (int)r->conf->node.log_level);
        log_reading(r);
        refusal_forget();
        if (executor_run(&(struct executor_config){
                    .reading = r,
                    .path = path,
                    .engine_path = "/proc/self/exe", /* even if another program has been installed meanwhile */
                    .engine_argv = argv,
            }) == 0)
                return EXIT_SUCCESS;
        refusal_pause();
        return EXIT_FAILURE;
}

/* Whether this process is one that the service manager keeps running. */
static bool is_service(const struct arguments *a)
{
        return !a->is_engine && arguments_count_tasks(a) == 0;
}

/* The engine normally reads the executor's copy, which has the addresses. A token brings them too. */
static int resolve(struct conf *conf, const struct arguments *a)
{
        struct conf_complaint complaint;
        int r = 0;

        if (a->is_engine)
                r = member_names_resolve(conf, NAMES_FOR_CLIENT, NULL, &complaint);
        else if (a->restore || a->inits_ca || a->replaces_ca)
                r = member_names_resolve(conf, NAMES_FOR_SELF, NULL, &complaint);
        if (r < 0)
                (void)log_error(0, "%s", complaint.text);
        return r;
}

int main(int argc, char **argv)
{
        _cleanup_(conf_freep)
        struct conf *conf = NULL;
        struct conf_complaint complaint;
        _cleanup_(freep)
        char *path = NULL;
        struct arguments arguments;
        int status;

        loop_set_allocators();
        child_guard_main(argc, argv);
        status = arguments_parse(argc, argv, &arguments);
        if (status >= 0)
                return status;
        if (arguments.removes_gates)
                return gates_remove_all();
        if (arguments.finds_gates)
                return gates_exist() ? EXIT_SUCCESS : EXIT_FAILURE;
        if (is_service(&arguments) && arguments.config[0] == '/')
                return run_executor(arguments.config);
        path = realpath(arguments.config, NULL); /* the engine starts in another directory */
        if (!path) {
                log_unreadable(arguments.config, errno);
                return EX_NOINPUT;
        }
        if (is_service(&arguments))
                return run_executor(path);
        if (conf_read(path, &conf, &complaint) < 0) {
                log_complaint(&complaint, LOG_ERR);
                return EX_CONFIG;
        }
        log_level_set(LOG_ERR + (int)conf->node.log_level);
        if (resolve(conf, &arguments) < 0)
                return EX_CONFIG;
        conf_recall_stage(conf);
        if (arguments.is_engine)
                return run_engine(conf);
        if (arguments.join)
                return founding_join(conf, &arguments);
        if (arguments.restore)
                return founding_restore(conf, arguments.restore);
        if (arguments.inits_ca || arguments.replaces_ca)
                return certifying_init(conf, &arguments);
        return certifying_issue(conf, &(struct certifying_client){ arguments.issue, arguments.days });
}
