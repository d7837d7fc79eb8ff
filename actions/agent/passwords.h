/*
 * A change of the replication password that locks nobody out. Each member keeps its earlier
 * password file, and logs in with that where the new one is refused. A standby that has a new
 * password says so by holding a lock on the primary, whose number comes from its name and that
 * password. The master changes the account when it finds the locks of all other members.
 */
#pragma once

#include "actions/agent/task.h"

/* What the database does for it. All return 0, or fail the job. */
struct password_ways {
        /* The password for @m in the configured file; free() it. */
        int (*read)(struct work *w, const struct member *m, char **ret);
        /* With w->passfile. -EKEYREJECTED is a refusal. */
        int (*log_in)(struct work *w, const struct member *m);
        /* Holds @lock on order.primary for @seconds. */
        int (*hold)(struct work *w, uint32_t lock, unsigned seconds);
        int (*is_held)(struct work *w, uint32_t lock, bool *ret); /* on the server here */
        work_job *change; /* gives the account here the password of w->passfile */
};

/*
 * The file to log in to @m with. It tries logins only during a change. Returns 1 for an earlier
 * file. Otherwise @ret is the configured one, and the result 0 or the error of the last login.
 */
int passwords_find(const struct work *w, const struct member *m, char ret[static PATH_SIZE]);

/* Fills @ret of @size bytes, at least 33, with one that the usual policies accept. Returns 0 or a negative errno. */
int passwords_invent(char *ret, size_t size);

/* Whether PostgreSQL's @verifier is that of @password, which is ASCII. */
bool passwords_match_scram(const char *password, const char *verifier);

extern const struct task_kind passwords_task;
