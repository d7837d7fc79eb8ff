/*
 * The slow part of finding out who asks: hashing passwords, and asking the system, which may ask a directory
 * server, about its users. Each has a thread. Who is told to wait asks again after the next call of @progress.
 */
#pragma once

#include <sys/types.h>

#include "daemon/access/policy.h"
#include "election/base/endpoint.h"

#define LOGINS_GROUP "failoverd" /* its members administer the cluster from their machine */

struct event_base;
struct logins;

enum login {
        LOGIN_DONE,
        LOGIN_WAIT,
        LOGIN_BUSY, /* it cannot be done now */
};

struct logins *logins_new(struct event_base *base, void (*progress)(void *userdata),
                          void *userdata);
void logins_free(struct logins *l);

struct password {
        struct address from;
        const char *user;
        const char *text;
        const char *like; /* the hash whose salt is used; anything else for a new salt */
};

/* Each address has one password hashed at a time, so that who guesses holds up nobody elsewhere for long. */
enum login logins_hash(struct logins *l, const struct password *p,
                       char ret[static SECRET_HASH_SIZE]);

/* Root, our own user and the members of LOGINS_GROUP are trusted. */
enum login logins_local(struct logins *l, uid_t uid, struct caller *ret);
