/*
 * The record of a procedure that runs while no member does: a file beside the configuration, for root alone. It has
 * the fields of a member's record, and is a format. The lock is that of its directory, which ends with the process.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "daemon/failoverctl/procedure/internal.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"

static char *path_of(const struct ctl *c, char ret[static PATH_MAX])
{
        words_print(ret, PATH_MAX, "%s.procedure",
                    c->options.config ? c->options.config : CTL_CONFIG_DEFAULT);
        return ret;
}

/* Returns a descriptor that holds the lock, or a negative errno. */
static int lock(const struct ctl *c)
{
        char path[PATH_MAX];
        int fd = open(dirname(path_of(c, path)), O_RDONLY | O_DIRECTORY | O_CLOEXEC), error;

        if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0)
                return fd;
        error = errno;
        if (fd >= 0)
                (void)close(fd);
        return -error;
}

/* A new record, or NULL. @holds: this process has the lock. */
static json_t *load(const struct ctl *c, bool holds)
{
        char path[PATH_MAX];
        json_t *record = json_load_file(path_of(c, path), 0, NULL);
        int fd = record && !holds ? lock(c) : -EBADF;

        if (fd >= 0)
                (void)close(fd);
        (void)json_object_update_new(
                record, json_pack("{s:b, s:s}", "attended", fd == -EWOULDBLOCK, "state",
                                  fd == -EWOULDBLOCK ? "running" : "unfinished"));
        return record;
}

static const char *name_of(const json_t *record, char ret[static PROBLEM_TEXT_SIZE])
{
        return problems_name_procedure(NULL, record, ret);
}

/* An ended record is removed, so a follower cannot tell how it has ended. */
static void refresh(struct run *r)
{
        json_auto_t *stored = r->lock_fd < 0 ? load(r->c, false) : NULL;

        if (is_at(stored, "command", r->command))
                run_adopt(r, json_incref(stored));
        else if (r->lock_fd < 0 && has_value(r->record, "began_ms"))
                (void)json_object_set_new(
                        r->record, "end",
                        json_pack(
                                "{s:i, s:s}", "exit", CTL_UNKNOWN, "text",
                                "the other command has ended; repeat this one to see its result"));
}

static bool finds_conflict(struct run *r, char ret[static PROBLEM_TEXT_SIZE])
{
        json_auto_t *stored = load(r->c, false);
        const char *undone = r->procedure->undoes;
        char name[PROBLEM_TEXT_SIZE];

        if (!stored || (!bool_at(stored, "attended") && undone && is_at(stored, "name", undone)))
                return false;
        words_print(ret, PROBLEM_TEXT_SIZE, "%s, is %s", name_of(stored, name),
                    bool_at(stored, "attended")
                            ? "running"
                            : "unfinished; repeat it, or run \"failoverctl cancel\"");
        return true;
}

static void stamp(struct run *r)
{
        const char *user = getenv("SUDO_USER");

        (void)json_object_update_new(
                r->record, json_pack("{s:s, s:s, s:I}", "node", "this machine", "ordered_by",
                                     user && name_is_valid(user) ? user : "root", "began_ms",
                                     (json_int_t)(clock_wall() / USEC_PER_MSEC)));
}

static enum saving save(struct run *r)
{
        _cleanup_(freep) char *text = NULL;
        char path[PATH_MAX];
        int e = r->lock_fd < 0 ? lock(r->c) : r->lock_fd;

        if (e == -EWOULDBLOCK)
                return SAVING_AGAIN;
        r->lock_fd = e;
        if (!has_value(r->record, "began_ms"))
                stamp(r);
        text = json_dumps(r->record, JSON_INDENT(2));
        (void)path_of(r->c, path);
        if (e >= 0)
                e = has_value(r->record, "end") ? file_remove(path) : file_write(path, text, 0600);
        if (e >= 0)
                return SAVING_DONE;
        r->exit_status = ctl_fail(r->c, CTL_NO, "cannot write %s: %s", path, strerror(-e));
        return SAVING_REFUSED;
}

static void leave(struct run *r)
{
        if (r->lock_fd >= 0)
                (void)close(r->lock_fd);
}

const struct keeper keeper_in_file = { refresh, finds_conflict, save, leave };

/* --- For other commands */

void procedure_add_local_problem(const struct ctl *c, json_t *problems)
{
        json_auto_t *service = json_pack("{s:[o*]}", "procedures", load(c, false));
        const json_t *record = value_at(service, "procedures.0");
        json_t *problem;
        size_t i;

        /* The usual advice is a bootstrap, which is that command's business. */
        json_array_foreach(problems, i, problem)
                if (record && problem_is(problem, PROBLEM_NO_MASTER))
                        (void)json_object_set_new(
                                problem, "advice",
                                json_sprintf(
                                        "let \"failoverctl %s\" finish; until then, failoverd leaves the database as it is",
                                        text_at(record, "command"))); /* or it stays */
        problems_of_procedures(problems, NULL, service);
}

bool procedure_cancel_local(struct ctl *c, enum ctl_exit *ret)
{
        json_auto_t *record = load(c, false);
        char name[PROBLEM_TEXT_SIZE], path[PATH_MAX];

        if (!record)
                return false;
        (void)name_of(record, name);
        if (bool_at(record, "attended"))
                *ret = ctl_fail(c, CTL_REFUSED, "%s, is running; interrupt that command first",
                                name);
        else if (has_text(record, "binds") && !c->options.force)
                *ret = ctl_fail(
                        c, CTL_REFUSED,
                        "%s, cannot be undone: %s; repeat that command to finish it, or add --force to leave it as it is",
                        name, text_at(record, "binds"));
        else if (file_remove(path_of(c, path)) < 0)
                *ret = ctl_fail(c, CTL_NO, "cannot remove %s", path);
        else
                *ret = waiting_end(&(struct waiting){ .c = c, .began = ctl_now() }, CTL_YES,
                                   "cancelled; what its finished steps have done stays");
        return true;
}
