/* Questions for the two threads, and their answers, which are remembered. */
#include "daemon/access/logins.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/base/worker.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/clock.h"

#define LOCAL_USER_AGE_MAX (5 * USEC_PER_SEC) /* then a change of the group counts */

enum {
        REMEMBERED_MAX = 4096, /* entries of each table; the oldest makes room */
        ENTRY_SIZE = 256 * 1024, /* bytes of a user or a group with all its members */
        GROUPS_MAX = 4096, /* of one user */
};

struct logins {
        struct worker *hasher, *resolver;
        json_t *busy; /* addresses and uids that have a job */
        json_t *right,
                *other; /* hashes by the digest of their question; guesses push out no right one */
        json_t *users; /* by uid: name, whether it is trusted, until when that holds */
        char salt[SECRET_SIZE]; /* of those digests */
        void (*progress)(void *userdata);
        void *userdata;
};

struct hashing {
        struct job job;
        char from[ADDRESS_SIZE];
        char question[SECRET_HASH_SIZE];
        char password[SECRET_SIZE];
        char like[SECRET_HASH_SIZE];
        char hash[SECRET_HASH_SIZE]; /* empty: it has failed */
};

struct lookup {
        struct job job;
        uid_t uid;
        char key[NAME_SIZE];
        struct caller found;
};

static void remember(json_t *table, const char *key, json_t *value)
{
        if (json_object_size(table) >= REMEMBERED_MAX)
                (void)json_object_del(table, json_object_iter_key(json_object_iter(table)));
        (void)json_object_set_new(table, key, value);
}

/* Begins a copy of @job, of @size bytes, unless @owner has one already. */
static enum login begin(struct logins *l, struct worker *w, const char *owner, const void *job,
                        size_t size)
{
        if (json_object_get(l->busy, owner))
                return LOGIN_WAIT;
        if (!worker_add(w, must_copy(job, size)))
                return LOGIN_BUSY;
        remember(l->busy, owner, json_true());
        return LOGIN_WAIT;
}

static void end(struct logins *l, const char *owner)
{
        (void)json_object_del(l->busy, owner);
        l->progress(l->userdata);
}

/* Passwords. */

static void hash(struct job *job)
{
        struct hashing *h = (struct hashing *)job;

        (void)secret_hash_password(h->password, h->like, h->hash); /* or it stays empty */
        explicit_bzero(h->password, sizeof(h->password));
}

static void hashed(struct job *job, void *userdata)
{
        struct hashing *h = (struct hashing *)job;
        struct logins *l = userdata;

        remember(secret_equal(h->hash, h->like) ? l->right : l->other, h->question,
                 json_string(h->hash));
        end(l, h->from);
}

/* The address is part of it: else a quick answer would confirm a guess that was never hashed. */
static void digest_question(const struct logins *l, const struct password *p, struct hashing *h)
{
        char text[4 * SECRET_SIZE];

        (void)snprintf(text, sizeof(text), "%s %s %s %.64s:%s", l->salt, h->from, h->like, p->user,
                       h->password);
        secret_digest(text, h->question);
}

enum login logins_hash(struct logins *l, const struct password *p,
                       char ret[static SECRET_HASH_SIZE])
{
        struct hashing h = { .job = { hash, hashed } };
        const json_t *known;

        if (!l->salt[0])
                secret_make_token("salt", l->salt);
        address_print(&p->from, h.from, sizeof(h.from));
        (void)snprintf(h.password, sizeof(h.password), "%s", p->text);
        (void)snprintf(h.like, sizeof(h.like), "%s", p->like[0] ? p->like : "none");
        digest_question(l, p, &h);
        known = json_object_get(l->right, h.question);
        if (!known)
                known = json_object_get(l->other, h.question);
        if (!known)
                return begin(l, l->hasher, h.from, &h, sizeof(h));
        if (json_string_length(known) == 0) {
                (void)json_object_del(l->other, h.question);
                return LOGIN_BUSY;
        }
        (void)snprintf(ret, SECRET_HASH_SIZE, "%s", json_string_value(known));
        return LOGIN_DONE;
}

/* Users of this machine. */

static bool is_in_group(const struct passwd *user)
{
        _cleanup_(freep) char *room = must_malloc(ENTRY_SIZE);
        struct group entry, *group = NULL;
        gid_t groups[GROUPS_MAX];
        int n = GROUPS_MAX;

        if (getgrnam_r(LOGINS_GROUP, &entry, room, ENTRY_SIZE, &group) != 0 || !group ||
            getgrouplist(user->pw_name, user->pw_gid, groups, &n) < 0)
                return false;
        for (int i = 0; i < n; i++) {
                if (groups[i] == group->gr_gid)
                        return true;
        }
        return false;
}

static void look_up(struct job *job)
{
        struct lookup *u = (struct lookup *)job;
        _cleanup_(freep) char *room = must_malloc(ENTRY_SIZE);
        struct passwd entry, *user = NULL;

        (void)getpwuid_r(u->uid, &entry, room, ENTRY_SIZE, &user); /* or it has only a number */
        (void)snprintf(u->found.name, sizeof(u->found.name), "%s", user ? user->pw_name : u->key);
        u->found.is_trusted = u->uid == geteuid() || (user && is_in_group(user));
}

static void looked_up(struct job *job, void *userdata)
{
        struct lookup *u = (struct lookup *)job;
        struct logins *l = userdata;
        struct instant until = instant_after(clock_now(), LOCAL_USER_AGE_MAX);

        remember(l->users, u->key,
                 json_pack("[o, b, I]", json_string_nocheck(u->found.name), u->found.is_trusted,
                           (json_int_t)until.usec));
        end(l, u->key);
}

enum login logins_local(struct logins *l, uid_t uid, struct caller *ret)
{
        struct lookup u = { .job = { look_up, looked_up }, .uid = uid };
        const char *name;
        json_int_t until;
        int is_trusted;

        if (uid == 0) { /* needs nothing that could be broken */
                *ret = (struct caller){ .kind = CALLER_LOCAL, .name = "root", .is_trusted = true };
                return LOGIN_DONE;
        }
        (void)snprintf(u.key, sizeof(u.key), "%u", uid);
        if (json_unpack(json_object_get(l->users, u.key), "[s, b, I]", &name, &is_trusted, &until) <
                    0 ||
            instant_reached((struct instant){ (uint64_t)until }, clock_now()))
                return begin(l, l->resolver, u.key, &u, sizeof(u));
        *ret = (struct caller){ .kind = CALLER_LOCAL, .is_trusted = is_trusted };
        (void)snprintf(ret->name, sizeof(ret->name), "%s", name);
        return LOGIN_DONE;
}

struct logins *logins_new(struct event_base *base, void (*progress)(void *userdata), void *userdata)
{
        struct logins *l = must_alloc(1, sizeof(*l));

        *l = (struct logins){ .hasher = worker_new(base, l),
                              .resolver = worker_new(base, l),
                              .busy = json_object(),
                              .right = json_object(),
                              .other = json_object(),
                              .users = json_object(),
                              .progress = progress,
                              .userdata = userdata };
        return l;
}

void logins_free(struct logins *l)
{
        worker_free(l->hasher);
        worker_free(l->resolver);
        json_decref(l->busy);
        json_decref(l->right);
        json_decref(l->other);
        json_decref(l->users);
        free(l);
}
