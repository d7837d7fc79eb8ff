/* The processes, units and files of the programs that failoverd replaces. */
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <systemd/sd-login.h>
#include <unistd.h>

#include "daemon/failoverctl/machine/manager.h"
#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/proc.h"

enum { WORDS_SIZE = 256 * 1024 }; /* of a command line or an environment */

const char *host_run(struct handover *h, const struct setup_command *command)
{
        _cleanup_(freep) char *said = NULL;

        if (setup_run(command, &said))
                return handover_print(h, "%s", said);
        h->error = handover_print(h, "%s", said[0] ? said : "a program has failed");
        return NULL;
}

/* --- Processes */

/* Those words of a file in /proc that match @pattern. */
static json_t *read_words(pid_t pid, const char *file, const char *pattern)
{
        _cleanup_(freep) char *text = must_alloc(WORDS_SIZE, 1);
        ssize_t n = proc_read(pid, file, text, WORDS_SIZE - 1);
        json_t *words = json_array();

        for (const char *word = text; word < text + n; word += strlen(word) + 1)
                if (word[0] && fnmatch(pattern, word, FNM_EXTMATCH) == 0)
                        json_array_append_new(words, json_string(word));
        return words;
}

static bool is_named(const char *path, const char *pattern)
{
        const char *slash = strrchr(path, '/');

        return fnmatch(pattern, slash ? slash + 1 : path, FNM_EXTMATCH) == 0;
}

/* The command line from @program on, which Python may run; or NULL. */
static json_t *find_command(pid_t pid, const char *program)
{
        json_auto_t *words = read_words(pid, "cmdline", "*");

        if (is_named(text_at(words, "0"), "*python*")) {
                do
                        json_array_remove(words, 0);
                while (text_at(words, "0")[0] == '-');
        }
        return is_named(text_at(words, "0"), program) ? TAKE_PTR(words) : NULL;
}

static bool is_beside_us(pid_t pid)
{
        char ours[64], theirs[64];

        proc_read_link(getpid(), "ns/net", ours, sizeof(ours));
        proc_read_link(pid, "ns/net", theirs, sizeof(theirs));
        return strcmp(ours, theirs) == 0;
}

/* A program that was started by hand is in the unit of something else, such as sshd. */
static const char *unit_of(struct handover *h, pid_t pid)
{
        _cleanup_(freep) char *unit = NULL;
        const char *main_pid;

        if (sd_booted() <= 0 || sd_pid_get_unit(pid, &unit) < 0)
                return "";
        main_pid = HOST_SYSTEMCTL(h, "show", "--value", "--property=MainPID", unit);
        return main_pid && strtol(main_pid, NULL, 10) == pid ? handover_print(h, "%s", unit) : "";
}

static json_t *describe(struct handover *h, pid_t pid, json_t *command)
{
        const char *unit = unit_of(h, pid),
                   *program = handover_print(h, "%s", text_at(command, "0"));
        const struct passwd *user;
        char cwd[PATH_MAX];
        struct stat st;

        user = stat(handover_print(h, "/proc/%d", pid), &st) == 0 ? getpwuid(st.st_uid) : NULL;
        proc_read_link(pid, "cwd", cwd, sizeof(cwd));
        json_array_remove(command, 0);
        return json_pack("{s:i, s:s, s:s, s:s, s:b, s:s, s:O, s:o}", "pid", pid, "user",
                         user ? user->pw_name : "nobody", "cwd", cwd, "unit", unit, "is_enabled",
                         unit[0] && manager_is_enabled(unit), "program", program, "arguments",
                         command, "variables",
                         read_words(pid, "environ", "@(PATRONI_|VIP_|PYTHON|PATH=|SSL_CERT_)*"));
}

json_t *host_find_processes(struct handover *h, const char *program)
{
        DIR *proc = opendir("/proc");
        json_t *found = json_array();

        for (pid_t pid; proc && (pid = proc_next(proc)) > 0;) {
                json_auto_t *command = is_beside_us(pid) ? find_command(pid, program) : NULL;
                json_auto_t *parent = command ? find_command(proc_parent(pid), program) : NULL;

                if (command && !parent)
                        json_array_append_new(found, describe(h, pid, command));
        }
        if (proc)
                (void)closedir(proc); /* it was only read */
        return found;
}

/* --- Units */

static const char *drop_in_of(struct handover *h, const char *unit)
{
        return handover_print(h, "/etc/systemd/system/%s.d/zz-failoverd.conf", unit);
}

enum ctl_exit host_retire_unit(struct handover *h, const char *unit, bool is_abrupt)
{
        const char *path = drop_in_of(h, unit);
        const char *text = handover_print(
                h,
                "# failoverd has taken this unit's place. To undo that, run: failoverctl to-patroni\n"
                "[Unit]\nAssertPathExists=!%s\n\n"
                "# The database and its address outlive it.\n"
                "[Service]\nExecStop=\nExecStopPost=\nRestart=no\nRuntimeDirectoryPreserve=yes\n%s",
                path,
                is_abrupt ? "KillMode=control-group\nKillSignal=SIGKILL\n" : "KillMode=process\n");

        SETUP_TRY(setup_write_file(h->c, &(struct setup_file){ path, text, NULL, 0644 }));
        SETUP_TRY(handover_check(h, HOST_SYSTEMCTL(h, "disable", "--no-reload", unit) &&
                                            HOST_SYSTEMCTL(h, "daemon-reload")));
        /* Or keepalived's child would notice its parent's death, and remove the address. It may have ended already. */
        if (is_abrupt)
                (void)HOST_SYSTEMCTL(h, "kill", "--signal=STOP", unit);
        SETUP_TRY(handover_check(h, HOST_SYSTEMCTL(h, "stop", unit)));
        manager_forget_failure(unit);
        return CTL_YES;
}

enum ctl_exit host_restore_unit(struct handover *h, const json_t *process)
{
        const char *unit = text_at(process, "unit");
        int r = file_remove(drop_in_of(h, unit));

        if (r < 0)
                return ctl_fail(h->c, CTL_NO, "cannot remove %s: %s", drop_in_of(h, unit),
                                strerror(-r));
        (void)rmdir(handover_print(h, "/etc/systemd/system/%s.d", unit)); /* if it is empty */
        if (bool_at(process, "is_enabled"))
                SETUP_TRY(handover_check(h, HOST_SYSTEMCTL(h, "enable", "--no-reload", unit)));
        return handover_check(h, HOST_SYSTEMCTL(h, "daemon-reload") &&
                                         HOST_SYSTEMCTL(h, "start", unit));
}

enum ctl_exit host_reload(struct handover *h)
{
        return handover_check(h, HOST_SYSTEMCTL(h, "reload-or-restart", SETUP_DAEMON_UNIT));
}

/* --- Files */

const char *host_read_theirs(struct handover *h, const char *path)
{
        const char *const argv[] = { "env", "-C", handover_fact(h, "process.cwd"), "cat", "--",
                                     path,  NULL };
        const char *text = host_run(
                h, &(struct setup_command){ argv, handover_fact(h, "server.user"), NULL });

        return text ? handover_print(h, "%s\n", text) : NULL;
}

enum ctl_exit host_write_theirs(struct handover *h, const struct source *file)
{
        struct user user;
        int r = user_lookup(handover_fact(h, "server.user"), &user);

        if (r == 0) {
                setup_act_as(&user);
                r = file_write(file->name, file->text, 0600);
                setup_act_as(NULL);
        }
        return r < 0 ? ctl_fail(h->c, CTL_NO, "cannot write %s: %s", file->name, strerror(-r))
                     : CTL_YES;
}
