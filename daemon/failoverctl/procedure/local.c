/*
 * The record of a procedure in a file beside the configuration, for root alone. It has the fields of a member's
 * record, and is a format. A lock, which ends with the process, shows that the command lives.
 *
 *      CONFIG.procedure        RECORD_IN_FILE; the lock is that of the directory, and keeps a second command out
 *      CONFIG.NAME.procedure   RECORD_IN_OWN_FILE; the lock is that of the file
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

/* The procedures with RECORD_IN_OWN_FILE. */
static const char *const own_names[] = { "secede", "member-remove", "member-invite",
                                         "member-replace" };

/* @name is "" for RECORD_IN_FILE, here and below. */
static char *path_of(const struct ctl *c, const char *name, char ret[static PATH_MAX])
{
        words_print(ret, PATH_MAX, "%s%s%s.procedure",
                    c->options.config ? c->options.config : CTL_CONFIG_DEFAULT, name[0] ? "." : "",
                    name);
        return ret;
}

/* Returns a descriptor that holds the lock, or a negative errno. */
static int lock(const struct ctl *c, const char *name)
{
        char path[PATH_MAX];
        int fd = open(name[0] ? path_of(c, name, path) : dirname(path_of(c, name, path)),
                      O_RDONLY | O_CLOEXEC),
            error;

        if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0)
                return fd;
        error = errno;
        if (fd >= 0)
                (void)close(fd);
        return -error;
}

/* A new record, or NULL. */
static json_t *load(const struct ctl *c, const char *name)
{
        char path[PATH_MAX];
        json_t *record = json_load_file(path_of(c, name, path), 0, NULL);
        int fd = record ? lock(c, name) : -EBADF;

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
        json_auto_t *stored = r->lock_fd < 0 ? load(r->c, "") : NULL;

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
        json_auto_t *stored = load(r->c, "");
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

static int write_record(struct run *r, const char *path)
{
        const char *user = getenv("SUDO_USER");
        _cleanup_(freep) char *text = NULL;

        if (!has_value(r->record, "began_ms"))
                (void)json_object_update_new(
                        r->record,
                        json_pack("{s:s, s:s, s:I}", "node", "this machine", "ordered_by",
                                  user && name_is_valid(user) ? user : "root", "began_ms",
                                  (json_int_t)(clock_wall() / USEC_PER_MSEC)));
        text = json_dumps(r->record, JSON_INDENT(2));
        return has_value(r->record, "end") ? file_remove(path) : file_write(path, text, 0600);
}

static enum saving save(struct run *r)
{
        char path[PATH_MAX];
        int e = r->lock_fd < 0 ? lock(r->c, "") : r->lock_fd;

        if (e == -EWOULDBLOCK)
                return SAVING_AGAIN;
        r->lock_fd = e;
        (void)path_of(r->c, "", path);
        if (e >= 0)
                e = write_record(r, path);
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

/* --- A file of the procedure's own, or none */

/* With --endpoint, the command may be about another cluster than this machine's. */
static bool has_own_file(const struct run *r)
{
        return r->procedure->record == RECORD_IN_OWN_FILE && !r->c->options.endpoint;
}

static void refresh_own(struct run *r)
{
        json_auto_t *stored = has_own_file(r) && !has_value(r->record, "began_ms")
                                      ? load(r->c, r->procedure->name)
                                      : NULL;

        if (!is_at(stored, "command", r->command) || !r->procedure->stands(r, stored))
                return;
        (void)json_object_del(stored, "attended"); /* what is left can be done twice at once */
        (void)json_object_set_new(stored, "done", json_pack("[s]", r->procedure->steps[0].name));
        run_adopt(r, json_incref(stored));
}

static bool warns_of_own(struct run *r, char ret[static PROBLEM_TEXT_SIZE])
{
        json_auto_t *stored = has_own_file(r) ? load(r->c, r->procedure->name) : NULL;

        if (is_at(stored, "state", "unfinished") && !is_at(stored, "command", r->command))
                fprintf(stderr, "failoverctl: warning: %s, is unfinished, and will be forgotten\n",
                        name_of(stored, ret));
        return false;
}

/* A disaster may have filled the disk, and the operator need not be root. */
static enum saving save_own(struct run *r)
{
        char path[PATH_MAX];

        if (has_own_file(r) && write_record(r, path_of(r->c, r->procedure->name, path)) >= 0) {
                leave(r);
                r->lock_fd = lock(r->c, r->procedure->name); /* each write makes a new file */
        }
        return SAVING_DONE;
}

const struct keeper keeper_in_own_file = { refresh_own, warns_of_own, save_own, leave };

/* --- For other commands */

bool procedure_runs_here(const struct ctl *c)
{
        json_auto_t *record = load(c, "");

        return bool_at(record, "attended");
}

void procedure_add_local_problem(const struct ctl *c, json_t *problems)
{
        json_auto_t *service = json_pack("{s:[o*]}", "procedures", load(c, ""));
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
        for (i = 0; !c->options.endpoint && i < sizeof(own_names) / sizeof(own_names[0]); i++)
                (void)json_array_append_new(value_at(service, "procedures"),
                                            load(c, own_names[i])); /* if there is one */
        problems_of_procedures(problems, NULL, service);
}

static bool cancel_file(struct ctl *c, const char *file_name, enum ctl_exit *ret)
{
        json_auto_t *record = load(c, file_name);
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
        else if (file_remove(path_of(c, file_name, path)) < 0)
                *ret = ctl_fail(c, CTL_NO, "cannot remove %s", path);
        else
                *ret = waiting_end(&(struct waiting){ .c = c, .began = ctl_now() }, CTL_YES,
                                   "cancelled; what its finished steps have done stays");
        return true;
}

bool procedure_cancel_local(struct ctl *c, enum record_place place, enum ctl_exit *ret)
{
        if (place == RECORD_IN_FILE)
                return cancel_file(c, "", ret);
        for (size_t i = 0; !c->options.endpoint && i < sizeof(own_names) / sizeof(own_names[0]);
             i++)
                if (cancel_file(c, own_names[i], ret))
                        return true;
        return false;
}
