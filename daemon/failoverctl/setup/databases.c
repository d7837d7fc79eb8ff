/* Testing and moving this machine's database, as far as that is the same for all kinds. */
#include <errno.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/failoverctl/setup/internal.h"
#include "system/files.h"

/* The agent's program is asked, with a configuration that exists only here. */
static enum ctl_exit ask_agent(struct setup *s, const char *config_file, json_t *findings)
{
        struct database db = *s->own.database;
        struct setup trial = *s;
        struct ctl quiet = { .options = { .config = s->c->options.config,
                                          .json = true,
                                          .arguments = { s->plan.service },
                                          .n_arguments = 1 } };

        enum ctl_exit exit_status;

        if (config_file)
                db.config_file = config_file;
        trial.own.database = &db;
        exit_status = setup_try(&trial, &quiet, SETUP_TRIAL);
        if (exit_status == CTL_YES)
                exit_status = ctl_run_agent_job(&quiet, "preflight", false, findings);
        ctl_client_done(&quiet);
        conf_free(quiet.conf);
        return exit_status;
}

enum ctl_exit setup_preflight(struct setup *s, const char *config_file, bool *ret_restart)
{
        json_auto_t *findings = json_array();
        enum ctl_exit exit_status = CTL_YES;
        const json_t *f;
        size_t i;

        CTL_TRY(ask_agent(s, config_file, findings));
        json_array_foreach(findings, i, f) {
                /* The set-up creates the accounts itself. */
                if (!is_at(f, "verdict", "missing") ||
                    fnmatch("failoverctl grants *", text_at(f, "run"), 0) == 0)
                        continue;
                if (setup_object(s, "%s%s%s", text_at(f, "text"),
                                 has_text(f, "run") ? "; run: " : "", text_at(f, "run")) != CTL_YES)
                        exit_status = CTL_REFUSED;
        }
        *ret_restart = find_by(findings, "adoption", "restart");
        return exit_status;
}

const char *setup_aside(const struct setup *s)
{
        return host_print(s->host, "%s.before-failoverd", s->own.database->data_dir);
}

enum ctl_exit setup_move_data(struct setup *s)
{
        const char *dir = s->own.database->data_dir;
        const char *aside = setup_aside(s);
        struct stat st;

        if ((!file_exists(aside) && rename(dir, aside) < 0) || stat(aside, &st) < 0 ||
            (mkdir(dir, 0700) < 0 && errno != EEXIST) || lchown(dir, st.st_uid, st.st_gid) < 0 ||
            file_sync_parent(dir) < 0)
                return ctl_fail(s->c, CTL_NO, "cannot move %s to %s: %s", dir, aside,
                                strerror(errno));
        return CTL_YES;
}
