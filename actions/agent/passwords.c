/* Which password is in force, and the task that moves from one to the next. */
#include "actions/agent/passwords.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "actions/agent/agent.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"
#include "system/files.h"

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
        char earlier[3][PATH_SIZE];
        size_t n = 0;
        int r;

        snprintf(ret, PATH_SIZE, "%s", w->passfile ? w->passfile : w->settings->passfile);
        if (w->passfile)
                return 0;
        if (w->settings->has_automatic_password && m->is_upstream) {
                ret[0] = '\0'; /* it is no stranger's business */
                return 0;
        }
        n += differs(w, TERMS_ACCEPTED, earlier[n]);
        n += differs(w, TERMS_PREVIOUS, earlier[n]);
        if (w->settings->has_automatic_password && !terms_demand_password(w->settings))
                earlier[n++][0] = '\0'; /* the account may have none yet */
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

/* cracklib calls a password systematic if it has a few pairs like "ab" or "43". These characters form none. */
int passwords_invent(char *ret, size_t size)
{
        static const char alphabet[] = "bdfhjlnprtvxzBDFHJLNPRTVXZ02468";
        char *end = stpcpy(ret, "AMZamz059+-.");
        size_t n = size - 1 - (size_t)(end - ret);

        if (getrandom(end, n, 0) != (ssize_t)n)
                return -EIO;
        for (; n > 0; n--, end++)
                *end = alphabet[(unsigned char)*end % strlen(alphabet)];
        *end = '\0';
        return 0;
}

/* RFC 5802, section 3, in the format of RFC 5803. */
bool passwords_match_scram(const char *password, const char *verifier)
{
        unsigned char salt[96], salted[SHA256_DIGEST_LENGTH], key[SHA256_DIGEST_LENGTH];
        char rounds[8], salt_text[129], stored[45], expected[45];
        int n_salt;

        if (sscanf(verifier, "SCRAM-SHA-256$%7[0-9]:%128[^$]$%44[^:]", rounds, salt_text, stored) !=
            3)
                return false;
        n_salt = EVP_DecodeBlock(salt, (const unsigned char *)salt_text, (int)strlen(salt_text));
        n_salt -= (int)(strlen(salt_text) - strcspn(salt_text, "="));
        if (n_salt <= 0 ||
            !PKCS5_PBKDF2_HMAC(password, -1, salt, n_salt, (int)strtol(rounds, NULL, 10),
                               EVP_sha256(), sizeof(salted), salted) ||
            !HMAC(EVP_sha256(), salted, sizeof(salted), (const unsigned char *)"Client Key",
                  strlen("Client Key"), key, NULL) ||
            !SHA256(key, sizeof(key), salted))
                return false;
        EVP_EncodeBlock((unsigned char *)expected, salted, sizeof(salted));
        return strcmp(stored, expected) == 0;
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

        if (!differs(w, TERMS_ACCEPTED, accepted))
                return 0;
        TRY(copy(w, accepted, TERMS_PREVIOUS));
        return copy(w, w->settings->passfile, TERMS_ACCEPTED);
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
                return work_remove(w, work_state_file(w, TERMS_PREVIOUS));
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
        bool is_new = differs(w, TERMS_ACCEPTED, accepted);

        if (w->settings->has_automatic_password)
                return 0;
        if (!file_exists(accepted))
                return copy(w, w->settings->passfile, TERMS_ACCEPTED);
        return w->order.has_primary && (is_new || differs(w, TERMS_PREVIOUS, previous))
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
