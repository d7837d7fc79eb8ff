/* The child writes into files in memory, so the executor can look at any time without waiting. */
#include "daemon/executor/reading/reading.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "daemon/base/message-bytes.h"
#include "daemon/executor/reading/reader.h"
#include "daemon/executor/reading/users.h"
#include "election/base/compat.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/files.h"
#include "system/io.h"
#include "system/loop.h"

#define READ_TIMEOUT (10 * USEC_PER_SEC)

static void refuse(struct reading *r, const char *why, const char *subject)
{
        r->complaint.line = 0;
        words_print(r->complaint.file, sizeof(r->complaint.file), "%s", r->order.path);
        words_print(r->complaint.text, sizeof(r->complaint.text), "%s%s", why, subject);
        conf_free(TAKE_PTR(r->conf));
}

struct reading *reading_new(const struct reading_order *order)
{
        struct reading *r = must_alloc(1, sizeof(*r));
        pid_t parent = getpid();

        r->order = *order;
        r->conf_fd = memfd_create("conf", MFD_CLOEXEC);
        r->facts_fd = memfd_create("facts", MFD_CLOEXEC);
        r->pid = r->conf_fd < 0 || r->facts_fd < 0 ? -1 : fork();
        if (r->pid == 0)
                reader_run(r, parent);
        r->pid_fd = r->pid < 0 ? -1 : pidfd_open(r->pid, 0);
        if (r->pid_fd < 0)
                refuse(r, "cannot start a process to read it: ", strerror(errno));
        return r;
}

/* Opening it again leaves the child's offset alone. */
static const char *path_of(int fd, char ret[static PATH_MAX])
{
        words_print(ret, PATH_MAX, "/proc/self/fd/%d", fd);
        return ret;
}

static json_t *read_facts(const struct reading *r)
{
        _cleanup_(freep) char *text = NULL;
        json_t *facts = json_pack("{s:{}}", "users");
        char path[PATH_MAX];

        (void)file_read(path_of(r->facts_fd, path), &text); /* or there are none */
        for (char *rest = text; rest;) {
                json_auto_t *fact = json_loads(strsep(&rest, "\n"), 0, NULL);

                (void)json_object_update_recursive(facts,
                                                   fact); /* the last one may be unfinished */
        }
        return facts;
}

struct completing {
        const struct reading *reading;
        const json_t *noted;
        const char *unknown; /* a name, or NULL */
};

/* A directory service that is down may deny a user. That is not believed if it would stop us. */
static void complete_user(const char *name, void *userdata)
{
        struct completing *c = userdata;
        const struct reading *r = c->reading;
        json_t *fresh = json_object_get(r->users, name), *noted = json_object_get(c->noted, name);

        if (json_is_object(fresh) ||
            (json_integer_value(fresh) == -ENOENT && !r->complaint.text[0]))
                return;
        if (json_object_set(r->users, name, noted) < 0 && !fresh)
                c->unknown = name;
}

static void complete_users(struct reading *r)
{
        const struct conf *conf = r->order.running ? r->order.running : r->conf;
        struct completing c = { .reading = r };
        json_auto_t *noted = NULL;
        char path[PATH_MAX];

        words_print(path, sizeof(path), "%s/" USERS_NOTE, conf->node.run_dir);
        noted = json_load_file(path, 0, NULL);
        c.noted = noted;
        complete_user(USERS_SELF, &c);
        conf_each_user(r->conf, complete_user, &c);
        if (c.unknown)
                refuse(r, "the user database does not answer for ", c.unknown);
}

static void forget(struct reading *r)
{
        conf_free(TAKE_PTR(r->conf));
        json_decref(TAKE_PTR(r->users));
        json_decref(TAKE_PTR(r->fences));
        r->complaint = (struct conf_complaint){ 0 };
}

void reading_collect(struct reading *r)
{
        _cleanup_(buffer_done) struct buffer complaint = { 0 };
        _cleanup_(buffer_done) struct buffer warnings = { 0 };
        json_auto_t *facts = read_facts(r);
        char path[PATH_MAX];

        if (r->pid_fd < 0)
                return;
        forget(r);
        r->users = json_incref(json_object_get(facts, "users"));
        r->fences = json_incref(json_object_get(facts, "fences"));
        r->is_complete = message_get_bytes(facts, "warnings", &warnings);
        if (message_get_bytes(facts, "complaint", &complaint) &&
            complaint.n == sizeof(r->complaint))
                memcpy(&r->complaint, complaint.bytes, complaint.n);
        if (!json_object_get(facts, "conf")) {
                if (!r->complaint.text[0])
                        refuse(r, "reading it has not finished; check for a file system that hangs",
                               "");
                return;
        }
        if (conf_read(path_of(r->conf_fd, path), &r->conf, &r->complaint) < 0)
                return;
        free(r->conf->warnings); /* they have the lines of the dump */
        r->conf->n_warnings = warnings.n / sizeof(*r->conf->warnings);
        r->conf->warnings = warnings.n > 0 ? must_copy(warnings.bytes, warnings.n) : NULL;
        complete_users(r);
}

static void on_ended(evutil_socket_t fd, short what, void *userdata)
{
        struct reading *r = userdata;

        (void)fd;
        (void)what;
        reading_collect(r);
        r->on_read(r->userdata);
}

void reading_await(struct reading *r, struct event_base *base, void (*on_read)(void *userdata),
                   void *userdata)
{
        const struct timeval timeout = timeval_of(READ_TIMEOUT);

        r->on_read = on_read;
        r->userdata = userdata;
        r->ended = event_new(base, r->pid_fd, EV_READ, on_ended, r);
        if (r->pid_fd < 0 || event_add(r->ended, &timeout) < 0)
                event_active(r->ended, EV_TIMEOUT, 0);
}

static void reap(evutil_socket_t fd, short what, void *userdata)
{
        siginfo_t info;

        (void)what;
        (void)userdata;
        (void)waitid(COMPAT_P_PIDFD, (id_t)fd, &info, WEXITED | WNOHANG); /* reaps the zombie */
        closep(&fd);
}

void reading_free(struct reading *r, struct event_base *base)
{
        if (!r)
                return;
        reading_free(r->replaced, base);
        if (r->ended)
                event_free(r->ended);
        if (r->pid > 0 && waitpid(r->pid, NULL, WNOHANG) == 0) {
                (void)kill(r->pid, SIGKILL); /* not reaped yet, so the number is ours */
                if (base && r->pid_fd >= 0 &&
                    event_base_once(base, r->pid_fd, EV_READ, reap, NULL, NULL) == 0)
                        r->pid_fd = -1;
        }
        closep(&r->pid_fd);
        closep(&r->conf_fd);
        closep(&r->facts_fd);
        forget(r);
        free(r);
}
