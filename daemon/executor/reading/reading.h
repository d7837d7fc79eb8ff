/*
 * One reading of the configuration files, and of the users and secrets that they name. Any of that
 * can hang on NFS or LDAP, so a child does it, and the executor takes what the child has got.
 */
#pragma once

#include <jansson.h>
#include <sys/types.h>

#include "conf/conf.h"

struct event;
struct event_base;

struct reading_order {
        const char *path;
        const struct conf *running; /* or NULL */
        int inotify_fd; /* gets watches for the directories of the files; or -1 */
};

struct reading {
        struct reading_order order;
        struct conf *conf; /* NULL: see @complaint */
        /* Beside @conf: why a restart with these files would fail. Its text is empty if all is well. */
        struct conf_complaint complaint;
        json_t *users; /* has all users of @conf; see users.h */
        json_t *fences; /* by member: "input" and "error" of fence_call_input(); some may be missing */
        bool is_complete; /* nothing hangs */

        struct reading *replaced; /* by this one, and freed with it; or NULL */
        pid_t pid;
        int pid_fd, conf_fd, facts_fd;
        struct event *ended;
        void (*on_read)(void *userdata);
        void *userdata;
};

/* Starts the child. If that fails, the reading has ended with a complaint. */
struct reading *reading_new(const struct reading_order *order);

/* Takes what the child has so far. Users that it has not looked up come from the note in run_dir. */
void reading_collect(struct reading *r);

/* Collects when the child ends or has had its time, and calls @on_read, which may free @r. */
void reading_await(struct reading *r, struct event_base *base, void (*on_read)(void *userdata),
                   void *userdata);

/* Kills the child, which @base reaps later. Both may be NULL. */
void reading_free(struct reading *r, struct event_base *base);

/* start.c */

/*
 * The reading with which an executor starts. If the files at @path are unusable at a restart, it has
 * the configuration of the last executor, and the complaint. The caller closes its inotify_fd.
 */
struct reading *reading_at_start(const char *path);
