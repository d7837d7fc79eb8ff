/* Everything here may hang, so what the executor needs most comes first. */
#include "daemon/executor/reading/reader.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "daemon/base/message-bytes.h"
#include "daemon/executor/fence/fence-call.h"
#include "daemon/executor/member-list.h"
#include "daemon/executor/reading/users.h"
#include "election/base/words.h"
#include "system/fork.h"

/* Takes @fact. */
static void tell(const struct reading *r, json_t *fact)
{
        _cleanup_(freep) char *text = json_dumps(fact, JSON_COMPACT);

        if (!text || dprintf(r->facts_fd, "%s\n", text) < 0)
                _exit(EXIT_FAILURE);
        json_decref(fact);
}

static void tell_bytes(const struct reading *r, const char *key, const void *bytes, size_t n)
{
        json_t *fact = json_object();

        (void)message_set_bytes(fact, key, n > 0 ? bytes : "", n); /* fails only without memory */
        tell(r, fact);
}

static void object(const struct reading *r, const char *why, const char *subject)
{
        struct conf_complaint c = { 0 };

        words_print(c.file, sizeof(c.file), "%s", r->order.path);
        words_print(c.text, sizeof(c.text), "%s \"%s\"", why, subject);
        tell_bytes(r, "complaint", &c, sizeof(c));
}

/* Watching a directory twice is harmless. One that does not exist yet is watched later. */
static void watch_beside(const struct reading *r, const char *path, const char *name)
{
        const char *slash = strrchr(path, '/');
        char dir[PATH_MAX];

        words_print(dir, sizeof(dir), "%.*s%s", slash ? (int)(slash + 1 - path) : 0, path, name);
        (void)inotify_add_watch(r->order.inotify_fd, dir,
                                IN_CLOSE_WRITE | IN_MOVE | IN_CREATE | IN_DELETE | IN_ATTRIB);
}

static void need_new_file(const struct reading *r, const char *path, const char *before)
{
        if (path[0] && strcmp(path, before) != 0 && access(path, F_OK) < 0 && errno == ENOENT)
                object(r, "there is no file", path);
}

/* Valid files can still have a mistake that would keep this node out of its cluster. */
static void compare(const struct reading *r, const struct conf *conf, const struct conf *running)
{
        char log[PATH_MAX];

        words_print(log, sizeof(log), "%s/raft/meta", conf->node.data_dir);
        if (conf_is_renamed(running, conf) && access(log, F_OK) == 0)
                object(r, "neither node nor cluster can be renamed; the data belong to node",
                       running->node.name);
        if (conf->tls.enabled != CONF_TLS_OFF) {
                need_new_file(r, conf->tls.ca_file, running->tls.ca_file);
                need_new_file(r, conf->tls.cert_file, running->tls.cert_file);
                need_new_file(r, conf->tls.key_file, running->tls.key_file);
                need_new_file(r, conf->tls.crl_file, running->tls.crl_file);
        }
        need_new_file(r, conf->etcd.ca_file, running->etcd.ca_file);
        need_new_file(r, conf->etcd.cert_file, running->etcd.cert_file);
        need_new_file(r, conf->etcd.key_file, running->etcd.key_file);
        need_new_file(r, conf->etcd.passfile, running->etcd.passfile);
}

static void read_fence(const struct reading *r, const struct conf_fence *f)
{
        _cleanup_(buffer_done) struct buffer input = { 0 };
        char why[FENCE_TEXT_SIZE];
        json_t *o = json_object();

        if (fence_call_input(f, &input, why))
                (void)message_set_bytes(o, "input", input.bytes, input.n); /* as above */
        else
                (void)json_object_set_new(o, "error", json_string(why));
        tell(r, json_pack("{s:{s:o}}", "fences", f->name, o));
}

static void add_user(const char *name, void *users)
{
        users_add(users, name);
}

static void need_user(const struct reading *r, const json_t *users, const char *name)
{
        if (!json_is_object(json_object_get(users, name)))
                object(r, "cannot look up the user", name);
}

static void read_users(const struct reading *r, const struct conf *conf)
{
        json_t *users = json_object();

        users_add(users, USERS_SELF);
        conf_each_user(conf, add_user, users);
        for (size_t i = 0; i < conf->n_services; i++) {
                const struct conf_service *s = conf->services[i];
                const struct conf_database *d = s->observer ? s->observer : s->database;

                if (!conf_service_has_member(s, conf->self))
                        continue;
                if (d)
                        need_user(r, users, d->user);
                for (size_t k = 0; k < s->n_elastic_ips; k++)
                        need_user(r, users, s->elastic_ips[k]->user);
        }
        tell(r, json_pack("{s:o}", "users", users));
}

/* The first start would create a log under the wrong name, which no correction of the file undoes. */
static bool would_found_as_another(const struct conf *conf, struct conf_complaint *ret)
{
        char log[PATH_MAX];

        words_print(log, sizeof(log), "%s/raft/meta", conf->node.data_dir);
        return access(log, F_OK) < 0 && member_is_mistaken(conf, ret);
}

static int read_all_of(const struct reading *r, const char *path)
{
        _cleanup_(conf_freep) struct conf *conf = NULL;
        _cleanup_(conf_freep) struct conf *examined = NULL;
        struct conf_complaint complaint = { 0 };
        FILE *dump;
        int error;

        words_print(complaint.file, sizeof(complaint.file), "%s", path);
        if (conf_read(path, &conf, &complaint) < 0 ||
            member_names_resolve(conf, NAMES_FOR_DAEMON, r->order.running, &complaint) < 0 ||
            would_found_as_another(conf, &complaint)) {
                tell_bytes(r, "complaint", &complaint, sizeof(complaint));
                tell_bytes(r, "warnings", NULL, 0);
                return EXIT_SUCCESS;
        }
        if (r->order.running)
                compare(r, conf, r->order.running);
        dump = fdopen(r->conf_fd, "w");
        if (!dump)
                return EXIT_FAILURE;
        error = conf_save(conf, dump);
        if (fclose(dump) != 0 || error < 0)
                return EXIT_FAILURE;
        tell(r, json_pack("{s:b}", "conf", true));
        for (size_t i = 0; i < conf->n_fences; i++)
                read_fence(r, conf->fences[i]);
        read_users(r, conf);
        if (conf_load(path, &examined, &complaint) < 0) /* the files have just changed */
                examined = TAKE_PTR(conf);
        tell_bytes(r, "warnings", examined->warnings, examined->n_warnings * sizeof(complaint));
        return EXIT_SUCCESS;
}

/* A child that hangs must not keep the executor's lock or its watchdog. */
static void close_others(const struct reading *r)
{
        int last = MAX(r->order.inotify_fd, MAX(r->conf_fd, r->facts_fd));

        for (int fd = STDERR_FILENO + 1; fd < last; fd++)
                if (fd != r->order.inotify_fd && fd != r->conf_fd && fd != r->facts_fd)
                        (void)close(fd);
        (void)close_range((unsigned)last + 1, ~0U, 0);
}

_Noreturn void reader_run(const struct reading *r, pid_t parent)
{
        char real[PATH_MAX];
        const char *path;

        (void)prctl(PR_SET_NAME, "failoverd-read");
        fork_reset_signals();
        (void)signal(SIGHUP, SIG_IGN); /* "pkill -HUP failoverd" reaches us too */
        close_others(r);
        if (fork_die_with(parent, SIGKILL) < 0)
                _exit(EXIT_FAILURE);
        path = realpath(r->order.path, real) ? real : r->order.path;
        watch_beside(r, r->order.path, ".");
        watch_beside(r, path, ".");
        watch_beside(r, path, "conf.d");
        _exit(read_all_of(r, path));
}
