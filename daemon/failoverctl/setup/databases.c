/* Finding and testing this machine's database, as far as that is the same for all kinds. */
#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/failoverctl/setup/internal.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"
#include "system/proc.h"

/* The name may go on with " (deleted)". */
static bool runs(pid_t pid, const char *pattern)
{
        char program[PATH_MAX];

        proc_read_link(pid, "exe", program, sizeof(program));
        *strchrnul(basename(program), ' ') = '\0';
        return fnmatch(pattern, basename(program), FNM_EXTMATCH) == 0;
}

/* In a container, the same path names another directory. */
static bool works_in(pid_t pid, const char *dir)
{
        char link[sizeof("/proc//cwd") + 12];
        struct stat theirs, ours;

        words_print(link, sizeof(link), "/proc/%d/cwd", (int)pid);
        return stat(link, &theirs) == 0 && stat(dir, &ours) == 0 && theirs.st_dev == ours.st_dev &&
               theirs.st_ino == ours.st_ino;
}

void setup_each_server(const char *pattern,
                       void (*found)(pid_t pid, const char *dir, void *userdata), void *userdata)
{
        _cleanup_(closedirp) DIR *proc = opendir("/proc");
        char dir[PATH_MAX];

        for (pid_t pid; proc && (pid = proc_next(proc)) > 0;) {
                if (!runs(pid, pattern) || runs(proc_parent(pid), pattern))
                        continue;
                proc_read_link(pid, "cwd", dir, sizeof(dir));
                if (works_in(pid, dir))
                        found(pid, dir, userdata);
        }
}

void setup_argument_of(pid_t pid, const char *prefix, char ret[static PATH_MAX])
{
        char line[4 * PATH_MAX];
        ssize_t n = proc_read(pid, "cmdline", line, sizeof(line));

        ret[0] = '\0';
        for (const char *word = line; n > 0 && word < line + n; word += strlen(word) + 1)
                if (strncmp(word, prefix, strlen(prefix)) == 0)
                        words_print(ret, PATH_MAX, "%s", word + strlen(prefix));
}

void setup_set_path(json_t *database, const char *key, const char *path)
{
        bool is_relative = path[0] && path[0] != '/';
        _cleanup_(freep) char *whole = setup_print("%s%s%s",
                                                   is_relative ? text_at(database, "data_dir") : "",
                                                   is_relative ? "/" : "", path);

        setup_set_text(database, key, whole);
}

/* The agent's program is asked, with a configuration that exists only here. */
static enum ctl_exit ask_agent(struct setup *s, const char *config_file, json_t *findings)
{
        json_auto_t *own = json_deep_copy(s->own);
        struct ctl quiet = { .options = { .config = s->c->options.config,
                                          .json = true,
                                          .arguments = { text_at(s->plan, "service") },
                                          .n_arguments = 1 } };
        _cleanup_(freep) char *text = NULL;
        enum ctl_exit exit_status;

        if (config_file)
                setup_set_text(value_at(own, "database"), "config_file", config_file);
        text = setup_configuration(&(struct setup){ s->c, s->plan, own, s->kind }, SETUP_TRIAL);
        exit_status = setup_config_try(&quiet, text);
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

        SETUP_TRY(ask_agent(s, config_file, findings));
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

char *setup_aside(const struct setup *s)
{
        return setup_print("%s.before-failoverd", text_at(s->own, "database.data_dir"));
}

enum ctl_exit setup_move_data(struct setup *s)
{
        const char *dir = text_at(s->own, "database.data_dir");
        _cleanup_(freep) char *aside = setup_aside(s);
        struct stat st;

        if ((!file_exists(aside) && rename(dir, aside) < 0) || stat(aside, &st) < 0 ||
            (mkdir(dir, 0700) < 0 && errno != EEXIST) || lchown(dir, st.st_uid, st.st_gid) < 0 ||
            file_sync_parent(dir) < 0)
                return ctl_fail(s->c, CTL_NO, "cannot move %s to %s: %s", dir, aside,
                                strerror(errno));
        return CTL_YES;
}
