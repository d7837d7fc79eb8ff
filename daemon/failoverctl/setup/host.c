/* What root does on this machine: it writes files, runs programs, and starts the unit. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "daemon/failoverctl/machine/manager.h"
#include "daemon/failoverctl/setup/internal.h"
#include "election/base/memory.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/fork.h"
#include "system/io.h"
#include "system/program.h"

#define RUN_TIMEOUT (120 * USEC_PER_SEC)

void setup_act_as(const struct user *user)
{
        if (user ? setegid(user->gid) < 0 || seteuid(user->uid) < 0
                 : seteuid(getuid()) < 0 || setegid(getgid()) < 0)
                abort(); /* root may always do this, and must not go on as the wrong user */
}

enum ctl_exit setup_start_daemon(struct ctl *c)
{
        if ((manager_is_enabled(SETUP_DAEMON_UNIT) || manager_enable(SETUP_DAEMON_UNIT)) &&
            manager_start(SETUP_DAEMON_UNIT))
                return CTL_YES;
        return ctl_fail(c, CTL_NO, "failoverd does not start; see \"journalctl -u failoverd\"");
}

/* The directory may belong to the database's user, so no link in it is followed. */
static int write_beside(const struct setup_file *file, const struct user *owner, char *temporary)
{
        _cleanup_(closep) int fd = mkostemp(temporary, O_CLOEXEC);

        if (fd < 0)
                return -errno;
        TRY(write_all(fd, file->text, strlen(file->text)));
        if (fchown(fd, owner->uid, owner->gid) < 0 || fchmod(fd, file->mode) < 0 || fsync(fd) < 0 ||
            rename(temporary, file->path) < 0)
                return -errno;
        return file_sync_parent(file->path);
}

int setup_make_parent(const char *path)
{
        char copy[PATH_MAX];
        const char *dir;

        words_print(copy, sizeof(copy), "%s", path);
        dir = dirname(copy);
        if (file_exists(dir))
                return 0;
        TRY(setup_make_parent(dir));
        TRY(dir_make(dir, 0755));
        return chmod(dir, 0755) < 0 ? -errno : 0; /* whatever the umask is */
}

enum ctl_exit setup_write_file(struct ctl *c, const struct setup_file *file)
{
        char temporary[PATH_MAX];
        struct user owner = { .uid = geteuid(), .gid = getegid() };
        int r = file->owner ? user_lookup(file->owner, &owner) : 0;

        if (r < 0)
                return ctl_fail(c, CTL_NO, "there is no user %s", file->owner);
        words_print(temporary, sizeof(temporary), "%s.XXXXXX", file->path);
        r = setup_make_parent(file->path);
        if (r == 0)
                r = write_beside(file, &owner, temporary);
        if (r == 0)
                return CTL_YES;
        (void)unlink(temporary); /* it may not have been made */
        return ctl_fail(c, CTL_NO, "cannot write %s: %s", file->path, strerror(-r));
}

struct child {
        const struct user *user;
        pid_t parent;
};

/* One that outlived a killed command would get in the way of its repetition, or undo a later step. */
static int become(const struct program *p)
{
        const struct child *child = p->userdata;

        if (chdir("/") < 0)
                return -errno;
        TRY(user_become(child->user));
        return fork_die_with(child->parent, SIGKILL);
}

static void complain_of_start(const struct program *p, int r)
{
        (void)dprintf(STDERR_FILENO, "cannot run %s: %s\n", p->argv[1], strerror(-r));
}

static char *text_of(const struct buffer *b)
{
        const char *text = b->bytes ? (const char *)b->bytes : "";
        size_t n = strlen(text);

        return must_copy(text, n > 0 && text[n - 1] == '\n' ? n - 1 : n);
}

bool setup_run(const struct setup_command *command, char **ret)
{
        _cleanup_(buffer_done) struct buffer output = { 0 }, errors = { 0 };
        const char *argv[CTL_ARGUMENTS_MAX] = { "env" };
        char home[USER_HOME_SIZE + sizeof("HOME=")];
        const char *const environment[] = { PROGRAM_SEARCH_PATH, "LC_ALL=C", home, NULL };
        struct user user;
        int r = command->user ? user_lookup(command->user, &user) : user_self(&user);

        if (r < 0) {
                *ret = setup_print("there is no user %s", command->user ? command->user : "root");
                return false;
        }
        for (size_t i = 0; command->argv[i] && i + 2 < CTL_ARGUMENTS_MAX; i++)
                argv[i + 1] = command->argv[i];
        words_print(home, sizeof(home), "HOME=%s", user.home);
        r = program_run(
                &(struct program){ "/usr/bin/env", argv, environment, become, complain_of_start,
                                   &(struct child){ &user, getpid() } },
                &(struct program_io){ .input = command->input,
                                      .n_input = command->input ? strlen(command->input) : 0,
                                      .output = &output,
                                      .errors = &errors,
                                      .timeout = RUN_TIMEOUT });
        *ret = r < 0 ? setup_print("%s: %s", argv[1], strerror(-r))
                     : text_of(r == 0 ? &output : &errors);
        return r == 0;
}

char *setup_vprint(const char *format, va_list args)
{
        char *text;

        if (vasprintf(&text, format, args) < 0)
                memory_end(0);
        return text;
}

char *setup_print(const char *format, ...)
{
        va_list args;
        char *text;

        va_start(args, format);
        text = setup_vprint(format, args);
        va_end(args);
        return text;
}

enum ctl_exit setup_do(struct ctl *c, const char *what, const struct setup_command *command)
{
        _cleanup_(freep) char *said = NULL;

        return setup_run(command, &said) ? CTL_YES
                                         : ctl_fail(c, CTL_NO, "cannot %s: %s", what, said);
}

/* A text that is not UTF-8 is left out, and then missed by whoever needs it. */
void setup_set_text(json_t *object, const char *key, const char *text)
{
        (void)json_object_set_new(object, key, json_string(text));
}

void setup_set_bool(json_t *object, const char *key, bool value)
{
        (void)json_object_set_new(object, key, json_boolean(value)); /* fails only without memory */
}

struct setup_order {
        FILE *file;
        struct buffer said;
};

static void echo(void *userdata, const char *bytes, size_t n)
{
        struct setup_order *order = userdata;

        buffer_put(&order->said, bytes, n);
        (void)fwrite(bytes, 1, n, order->file); /* as with all that is printed */
        (void)fflush(order->file);
}

/* A complaint may be followed by a line of advice. */
static const char *last_lines(const char *text)
{
        const char *start = text + strlen(text);

        for (unsigned n = 0; start > text && (start[-1] != '\n' || ++n <= 2);)
                start--;
        return start;
}

enum ctl_exit setup_order(struct setup *s, const char *const *words)
{
        const char *argv[CTL_ARGUMENTS_MAX] = { "failoverctl", words[0],
                                                text_at(s->plan, "service") };
        struct setup_order order = { .file = s->c->options.json ? stderr : stdout };
        int status;

        for (size_t i = 1; words[i]; i++)
                argv[i + 2] = words[i];
        (void)fflush(stdout); /* our lines come first */
        status = program_run(
                &(struct program){
                        .path = "/proc/self/exe", .argv = argv, .complain = complain_of_start },
                &(struct program_io){
                        .on_output = echo, .userdata = &order, .merges_errors = true });
        buffer_put_u8(&order.said, '\0');
        if (status != 0)
                setup_set_text(s->own, "failure", last_lines((const char *)order.said.bytes));
        buffer_done(&order.said);
        if (status < 0 || !WIFEXITED(status))
                return ctl_fail(s->c, CTL_UNKNOWN, "\"failoverctl %s\" has not come to its end",
                                words[0]);
        return (enum ctl_exit)WEXITSTATUS(status);
}

struct conf_path setup_path(const struct ctl *c, const char *name)
{
        const char *config = c->options.config, *slash = strrchr(config, '/');
        struct conf_path path;

        words_print(path.s, sizeof(path.s), "%.*s%s", slash ? (int)(slash + 1 - config) : 0, config,
                    name);
        return path;
}
