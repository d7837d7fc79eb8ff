/* Finds the programs that run on this machine, through /proc. */
#include <fnmatch.h>
#include <limits.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/failoverctl/host/host.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/io.h"
#include "system/proc.h"

enum { WORDS_SIZE = 256 * 1024 }; /* of a command line or an environment */

/* clang-format off */
const struct field host_process_fields[] = {
        FIELD(struct host_process, pid),       FIELD(struct host_process, user),       FIELD(struct host_process, cwd),
        FIELD(struct host_process, unit),      FIELD(struct host_process, is_enabled), FIELD(struct host_process, program),
        FIELD(struct host_process, arguments), FIELD(struct host_process, variables),  FIELD(struct host_process, file),
        { 0 },
};
/* clang-format on */

/* --- By their command lines */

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

static struct host_process *describe(struct host *h, pid_t pid, json_t *command,
                                     const char *variables)
{
        struct host_process p = { .pid = pid,
                                  .file = "",
                                  .unit = unit_of_process(h, pid),
                                  .program = host_text(h, text_at(command, "0")) };
        const struct passwd *user;
        char cwd[PATH_MAX];
        struct stat st;

        user = stat(host_print(h, "/proc/%d", pid), &st) == 0 ? getpwuid(st.st_uid) : NULL;
        p.user = user ? host_text(h, user->pw_name) : "nobody";
        proc_read_link(pid, "cwd", cwd, sizeof(cwd));
        p.cwd = host_text(h, cwd);
        p.is_enabled = p.unit[0] && unit_is_enabled(p.unit);
        json_array_remove(command, 0);
        p.arguments = host_keep(h, json_incref(command));
        p.variables = host_keep(h, read_words(pid, "environ", variables));
        return HOST_COPY(h, struct host_process, &p);
}

struct host_process *host_find_processes(struct host *h, const char *pattern, const char *variables)
{
        _cleanup_(closedirp) DIR *proc = opendir("/proc");
        struct host_process *found = NULL, **end = &found;

        for (pid_t pid; proc && (pid = proc_next(proc)) > 0;) {
                json_auto_t *command = is_beside_us(pid) ? find_command(pid, pattern) : NULL;
                json_auto_t *parent = command ? find_command(proc_parent(pid), pattern) : NULL;

                if (command && !parent) {
                        *end = describe(h, pid, command, variables);
                        end = &(*end)->next;
                }
        }
        return found;
}

const char *host_argument_of(struct host *h, pid_t pid, const char *prefix)
{
        char line[4 * PATH_MAX];
        ssize_t n = proc_read(pid, "cmdline", line, sizeof(line));
        const char *value = "";

        for (const char *word = line; n > 0 && word < line + n; word += strlen(word) + 1)
                if (strncmp(word, prefix, strlen(prefix)) == 0)
                        value = word + strlen(prefix);
        return host_print(h, "%s", value);
}

/* --- By their executables, because servers rewrite their command lines */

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

void host_each_server(struct host *h, const char *pattern,
                      void (*found)(struct host *h, pid_t pid, const char *dir, void *userdata),
                      void *userdata)
{
        _cleanup_(closedirp) DIR *proc = opendir("/proc");
        char dir[PATH_MAX];

        for (pid_t pid; proc && (pid = proc_next(proc)) > 0;) {
                if (!runs(pid, pattern) || runs(proc_parent(pid), pattern))
                        continue;
                proc_read_link(pid, "cwd", dir, sizeof(dir));
                if (works_in(pid, dir))
                        found(h, pid, dir, userdata);
        }
}

const char *host_bin_dir_of(struct host *h, pid_t pid)
{
        char program[PATH_MAX], *slash;

        proc_read_link(pid, "exe", program, sizeof(program));
        slash = strrchr(program, '/');
        return slash ? host_print(h, "%.*s", (int)(slash - program), program) : "";
}
