/* A child process of the executor: its start as another user, and its end, seen by a pidfd. */
#pragma once

#include <event2/event.h>
#include <stdbool.h>
#include <sys/types.h>

#include "daemon/executor/privileges.h"
#include "election/base/time.h"

struct child {
        pid_t pid; /* 0: not running */
        int pid_fd;
        struct event *ended;
        struct instant started;
        unsigned n_quick_deaths; /* in a row */
        int priority; /* of its end in the loop; 0 is served first */
        /*
         * When it has ended, child_reap() follows: until then its number stays taken, so that what
         * it has left in its process group can be signalled.
         */
        bool leads_group;
        void (*on_ended)(struct child *c, int status, void *userdata); /* as waitpid() says it */
        void *userdata;
};

/* What a command gets that is run for its output. */
struct child_script {
        int input; /* its standard input */
        int output; /* its standard output, */
        int errors; /* and error */
        bool is_urgent; /* it does not stand behind the databases */
        const char *const *environment; /* NAME=VALUE, beside the usual; ends with NULL */
};

struct child_command {
        const char *path;
        const char *const *argv;
        const struct user *user;
        int fd; /* its end of a conversation; stays the caller's */
        bool fd_is_stdio; /* @fd is its standard input and output; else named by the environment */
        bool is_engine; /* ends when we do, never gets a privilege; else it outlives us */
        const struct child_script *script; /* instead of a conversation; never gets a privilege */
};

/*
 * Starts @command as a session of its own. It has our standard error and no other descriptor of
 * ours. @c->on_ended is called when it has ended. Returns 0 or a negative errno.
 */
int child_start(struct event_base *base, const struct child_command *command, struct child *c);

/*
 * Runs @function in a child that is a copy of this process, as @user and without privileges; what
 * it returns (0 to 255) is the exit code. No descriptor of ours but the standard ones is open.
 */
int child_run(struct event_base *base, const struct user *user, int (*function)(const void *arg),
              const void *arg, struct child *c);

bool child_is_running(const struct child *c);

/* Sends a signal if it runs. */
void child_signal(struct child *c, int signo);

/* Sends a signal to all of its process group, if it is the leader and not reaped. */
void child_signal_group(const struct child *c, int signo);

/* Forgets a leader that has ended; its group is on its own from now on. */
void child_reap(struct child *c);

/* Forgets it without ending it. */
void child_abandon(struct child *c);

/* How long to wait before the next start: not at all, unless it dies again and again at once. */
usec_t child_backoff(const struct child *c);

/* Words for a status of waitpid(), into @ret of @size bytes. */
void child_describe_end(int status, char *ret, size_t size);

/* The same for a program of ours, which has a status of its own for want of memory. */
void child_describe_own_end(int status, char *ret, size_t size);
