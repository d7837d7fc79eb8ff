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
#include "daemon/executor/privileges.h"
#include "daemon/executor/scripts/child-guard.h"
#include "daemon/founding.h"
#include "daemon/refusal.h"
#include "election/base/memory.h"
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

/* The same program even if another one has been installed under its name meanwhile. */
static int run_executor(struct conf *conf, const char *path)
{
        const char *const argv[] = { ENGINE_NAME, "--engine", "--config", NULL };

        if (executor_run(&(struct executor_config){
                    .conf = conf,
                    .path = path,
                    .engine_path = "/proc/self/exe",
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
        path = realpath(arguments.config, NULL); /* the engine starts in another directory */
        if (!path) {
                log_unreadable(arguments.config, errno);
                return EX_NOINPUT;
        }
        if (conf_load(path, &conf, &complaint) < 0) {
                log_complaint(&complaint, LOG_ERR);
                if (!is_service(&arguments) || refusal_wait(path, &complaint, &conf) < 0)
                        return EX_CONFIG;
        }
        log_level_set(LOG_ERR + (int)conf->node.log_level);
        if (arguments.is_engine)
                return run_engine(conf);
        if (arguments.join)
                return founding_join(conf, &arguments);
        if (arguments.restore)
                return founding_restore(conf, arguments.restore);
        if (arguments.inits_ca || arguments.replaces_ca)
                return certifying_init(conf, &arguments);
        if (arguments.issue)
                return certifying_issue(conf, &(struct certifying_client){ arguments.issue, arguments.days });
        refusal_forget();
        for (size_t i = 0; i < conf->n_warnings; i++)
                log_complaint(&conf->warnings[i], LOG_WARNING);
        return run_executor(conf, arguments.config[0] == '/' ? arguments.config : path);
}
