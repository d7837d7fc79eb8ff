/*
 * The processes of the server. It is found by a file of its own, confirmed by /proc, and held by a pidfd, so that its
 * end is seen at once.
 */
#pragma once

#include <event2/event.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "actions/agent/settings.h"
#include "actions/agent/work.h"
#include "election/base/time.h"
#include "system/loop.h"
#include "system/proc.h"

enum watch_state {
        WATCH_NONE, /* no process of the cluster is left */
        WATCH_ALIVE, /* a server is known */
        WATCH_REAPING, /* the main process is gone, and its children are being killed */
};

/* The ways to end a server, from the gentlest on. */
enum close_mode {
        CLOSE_FAST, /* clients are sent away, and nothing is left to recover */
        CLOSE_IMMEDIATE, /* as a crash, but by the server itself */
        CLOSE_KILL,
};

/* What a server's pid file says, or whatever else tells that there is one. */
struct sighting {
        pid_t pid; /* if it is dead, the server has crashed */
        bool is_single_user; /* it serves only the program that has started it */
        bool is_stopping;
        int phase; /* the stage of its startup, as a database-specific value */
        uint16_t port; /* on which it listens; 0: unknown */
};

struct watch {
        void (*on_gone)(struct agent *a, bool crashed);
        enum watch_state state;
        char data_dir[PATH_SIZE]; /* real path */
        pid_t pid;
        pid_t pid_noted; /* the last server whose environment was looked at */
        uint64_t start;
        int pidfd;
        struct event *ended;
        struct loop_timer reaper;
        int phase; /* of the sighting */
        uint16_t port; /* of the sighting */
        bool is_stopping;
        bool foreign;
        bool stopped; /* by a signal */
        bool crashed; /* the last server ended without removing its pid file */
        /* All its processes were killed, but hang in disk I/O. They can never run their program again. */
        bool stuck;
        struct instant doomed; /* since when they look stuck; NEVER: they do not */
        struct {
                pid_t pid;
                uint64_t start;
        } lingering; /* see watch_leave_behind() */
        /* a job has looked at the data directory, and the database knows what it has found */
        bool inspected;
        char trouble[TEXT_SIZE]; /* why the inspection has failed, or empty */
        struct process *inspector;
};

/* @on_gone is called when all of a server is gone. @crashed: without having been closed. */
void watch_init(struct agent *a, void (*on_gone)(struct agent *a, bool crashed));
/* Looks at the pid file and the process; finds a new server, and notices what has changed. */
void watch_look(struct agent *a);
/* Looks at the data directory of a stopped server again. */
void watch_inspect(struct agent *a);
/* What a job has found there. Returns whether the last server was closed in good order. */
bool watch_note(struct agent *a, const struct work_result *result);
/* Sends @signal to the server, if there is one. */
void watch_signal(struct agent *a, int signal);
/* One round of SIGKILL for everything of the cluster; stops the server first. */
void watch_kill(struct agent *a);
/* Kills the server's remaining processes until none is left, and then calls on_gone(). */
void watch_reap(struct agent *a);
/*
 * Takes the server for gone, although its last process lingers. The caller knows that it has closed the data for good.
 * No other step than a demotion begins until that process has exited.
 */
void watch_leave_behind(struct agent *a);

static inline bool watch_has_lingering(const struct watch *w)
{
        return w->lingering.pid != 0 && proc_start(w->lingering.pid) == w->lingering.start;
}

/* Whether the server listens on a port other than the configured one, so that we cannot ask it. */
bool watch_sees_other_port(const struct agent *a);
