/* Which password is in force, and the task that moves from one to the next. */
#include "actions/agent/passwords.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "system/files.h"

/* Copies in the state directory. */
#define ACCEPTED "passfile.accepted" /* the last one that a member has accepted */
#define PREVIOUS "passfile.previous" /* the one before, until no member needs it */

enum {
        HOLD_SECONDS = 15, /* several runs of the master's task */
        HASH_ROUNDS = 4096, /* the lock's number gets into logs: as slow to guess from as SCRAM */
};

static bool differs(const struct work *w, const char *name, char ret_path[static PATH_SIZE])
{
        _cleanup_(freep) char *configured = NULL;
        _cleanup_(freep) char *copy = NULL;

        work_state_path(w, name, ret_path);
        return file_read_plain(ret_path, &copy) == 0 &&
               file_read_plain(w->settings->passfile, &configured) == 0 &&
               strcmp(copy, configured) != 0;
}

static int log_in(const struct work *w, const struct member *m, const char *path)
{
        struct work trial = *w;

        trial.passfile = path;
        return w->database->passwords->log_in(&trial, m);
}

int passwords_find(const struct work *w, const struct member *m, char ret[static PATH_SIZE])
{
        char earlier[2][PATH_SIZE];
        size_t n = 0;
        int r;

        snprintf(ret, PATH_SIZE, "%s", w->passfile ? w->passfile : w->settings->passfile);
        if (w->passfile)
                return 0;
        n += differs(w, ACCEPTED, earlier[n]);
        n += differs(w, PREVIOUS, earlier[n]);
        r = n > 0 ? log_in(w, m, ret) : 0;
        for (size_t i = 0; i < n && r == -EKEYREJECTED; i++) {
                r = log_in(w, m, earlier[i]);
                if (r == 0) {
                        memcpy(ret, earlier[i], PATH_SIZE);
                        return 1;
                }
        }
        return r;
}

/* --- The job */

static int copy(struct work *w, const char *from, const char *name)
{
        _cleanup_(freep) char *text = NULL;

        if (file_read_plain(from, &text) < 0)
                return 0; /* each login will report the unreadable file */
        return work_write(w, work_state_file(w, name), text);
}

/* Derives the lock's number. Master and standby each hash the password that they would use for the @other. */
static int find_lock(struct work *w, const char *standby, const struct member *other, uint32_t *ret)
{
        const char *salt = work_text("failoverd %s %s", w->settings->service, standby);
        _cleanup_(freep) char *password = NULL;
        unsigned char hash[sizeof(*ret)] = { 0 };
        struct reader reader = reader_of(hash, sizeof(hash));

        TRY(w->database->passwords->read(w, other, &password));
        if (!PKCS5_PBKDF2_HMAC(password, -1, (const unsigned char *)salt, (int)strlen(salt),
                               HASH_ROUNDS, EVP_sha256(), sizeof(hash), hash))
                return work_fail(w, "cannot hash the password");
        *ret = reader_get_u32(&reader) >> 1;
        return 0;
}

static int announce(struct work *w)
{
        char path[PATH_SIZE];
        uint32_t lock = 0;

        TRY(find_lock(w, w->settings->node, &w->order.primary, &lock));
        TRY(w->database->passwords->hold(w, lock, HOLD_SECONDS));
        if (passwords_find(w, &w->order.primary, path) <= 0)
                return 0;
        return work_fail(
                w,
                "passfile has a new password; the old one stays in use until all members have the same");
}

static int change(struct work *w)
{
        const struct settings *s = w->settings;

        for (const struct member *m = s->members; m < s->members + s->n_members; m++) {
                bool has_it = false;
                uint32_t lock = 0;

                if (m == settings_self(s))
                        continue;
                TRY(find_lock(w, m->name, m, &lock));
                TRY(w->database->passwords->is_held(w, lock, &has_it));
                if (!has_it)
                        return work_fail(
                                w,
                                "the new password in passfile waits until %s replicates and has it too",
                                m->name);
        }
        w->passfile = s->passfile;
        TRY(w->database->passwords->change(w));
        work_log("info", "changed the password of %s", s->replication_user);
        return 0;
}

static int accept_new(struct work *w)
{
        char accepted[PATH_SIZE];

        if (!differs(w, ACCEPTED, accepted))
                return 0;
        TRY(copy(w, accepted, PREVIOUS));
        return copy(w, w->settings->passfile, ACCEPTED);
}

/*
 * Moves the change one step on. The old password is kept while a member is unreachable, since it may come
 * back with that one. Our own node does not count, because PostgreSQL need not admit it.
 */
static int advance(struct work *w, bool is_new)
{
        const struct settings *s = w->settings;
        bool is_old_needed = false, is_accepted = false;
        char path[PATH_SIZE];
        int at_primary = -ENOENT;

        for (const struct member *m = s->members; m < s->members + s->n_members; m++) {
                int r = passwords_find(w, m, path);

                is_accepted |= r == 0;
                is_old_needed |= r > 0 || (r < 0 && m != settings_self(s));
                if (strcmp(m->name, w->order.primary.name) == 0)
                        at_primary = r;
        }
        if (is_accepted)
                TRY(accept_new(w));
        if (!is_new && !is_old_needed)
                return work_remove(w, work_state_file(w, PREVIOUS));
        if (strcmp(w->order.primary.name, s->node) != 0)
                return at_primary > 0 ? announce(w) : 0;
        if (at_primary == 0 || (at_primary < 0 && (is_accepted || !is_new)))
                return 0;
        TRY(change(w));
        return accept_new(w);
}

static int look(struct work *w)
{
        char accepted[PATH_SIZE], previous[PATH_SIZE];
        bool is_new = differs(w, ACCEPTED, accepted);

        if (!file_exists(accepted))
                return copy(w, w->settings->passfile, ACCEPTED);
        return w->order.has_primary && (is_new || differs(w, PREVIOUS, previous))
                       ? advance(w, is_new)
                       : 0;
}

/* --- The task */

static bool is_master(const struct agent *a)
{
        return a->database->role(a) == ROLE_PRIMARY && hold_covers(a, a->epoch.highest, 0);
}

static bool is_due(const struct agent *a)
{
        return a->settings.passfile[0] != '\0' || a->password_warning[0] != '\0';
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        const struct member *self = settings_self(&a->settings);

        (void)details;
        if (!self || a->step)
                return;
        order->primary = *self;
        order->has_primary = is_master(a) || a->database->find_upstream(a, &order->primary);
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        agent_warn(a, a->password_warning, result->ok ? "" : result->error);
        if (!result->ok)
                t->again = instant_after(t->begun, 5 * USEC_PER_SEC);
}

const struct task_kind passwords_task = {
        .job = look,
        .interval = 10 * USEC_PER_SEC,
        .limit = 120 * USEC_PER_SEC,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
};
