/* What the files of the executor share, with a section for each. Subfolders have their own headers. */
#pragma once

#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "conf/conf.h"
#include "daemon/executor/executor.h"
#include "daemon/executor/gate/gates.h"
#include "daemon/executor/privileges.h"
#include "daemon/executor/reading/users.h"
#include "daemon/executor/scripts/plugins.h"
#include "daemon/executor/service.h"
#include "daemon/executor/sharing/sharing.h"
#include "daemon/executor/supervisor.h"
#include "netlink/netlink.h"
#include "system/clock.h"
#include "system/loop.h"

/* Of events: a deadline is served before everything else. */
enum {
        PRIORITY_DEADLINE = 0,
        PRIORITY_ORDINARY = 1,
        PRIORITY_HANDLERS = 2, /* what only people have asked for, behind all else */
        PRIORITIES,
};

struct control;
struct runner;
struct executor;

/*
 * conf-watch.c: tells the engine what is wrong with the configuration files as they are now, reloaded or not. The
 * engine may be unable to read them.
 */

/* Starts zeroed. */
struct conf_watch {
        struct event *changed; /* owns the inotify descriptor; NULL without inotify */
        struct loop_timer settled;
        struct reading *reading; /* or NULL */
        json_t *report; /* NULL: the files have not been read since the start */
};

void conf_watch_begin(struct executor *x, const struct reading *first);
void conf_watch_done(struct conf_watch *w);

/* Begins a reading for the caller, and ends the watch's own. @on_read gets @x. */
struct reading *conf_watch_read(struct executor *x, void (*on_read)(void *userdata));
/* Tells the result of @r. */
void conf_watch_take(struct executor *x, const struct reading *r);
/* Tells the last result again. */
void conf_watch_tell(struct executor *x);
/* Compares the files with the new member list. */
void conf_watch_members_changed(struct executor *x);

/*
 * engine-child.c: the engine, which decides: a process without privileges that is started, told, and replaced when it dies or hangs.
 * What it says, and what a new one must know, is for others.
 */

/* One that does not become ready, with a damaged log for example, needs a person, who has to know. */
#define ENGINE_FAILURES_TOLD 5

struct engine_events {
        void (*begun)(struct executor *x); /* it was started, and has been told nothing yet */
        void (*said)(struct executor *x, const char *type, json_t *message);
        /* another one is started, unless the executor is stopping */
        void (*ended)(struct executor *x);
};

struct engine_child {
        const struct engine_events *events;
        struct supervisor supervisor;
        bool is_ready;
        unsigned n_failed_starts; /* in a row: it has ended before it was ready */
        struct instant last_alive; /* when it said so; NEVER: it is not ready yet */
};

void engine_child_new(struct executor *x, const struct engine_events *events);
void engine_child_done(struct executor *x);

void engine_child_start(struct executor *x);

/* Sends @message to the engine if it runs; takes it over. What the engine cannot take ends it. */
void executor_tell_engine(struct executor *x, json_t *message);

/* It says that its loop runs. */
void engine_child_alive(struct executor *x);

/* Replaces one that has not said so for too long. */
void engine_child_check(struct executor *x, struct instant now);

/* So much of its silence does not count. */
void engine_child_forgive_silence(struct executor *x, usec_t length);

/* reload.c: the configuration is read again while everything runs. */

/* The configuration is read again, by all processes one after the other. */
struct reload {
        bool is_wanted; /* somebody has asked since it was read last */
        struct reading *reading; /* the files are being read; or NULL */
        bool is_under_way; /* the engine has not taken it yet, */
        bool is_told; /* and was told to; the next one begins with it */
        struct conf_changes changes; /* by the one that is under way */
        struct conf *replaced; /* handlers that may still run are in it; NULL: none */
};

/* Reads the configuration again, or once more if that is under way. */
void reload_ask(struct executor *x);
/* The engine goes by what was read; @error: it does not, or NULL. */
void reload_taken(struct executor *x, const char *error);
/* The next engine begins with it. */
void reload_engine_ended(struct executor *x);
void reload_done(struct executor *x);

/* The executor as a whole. */

struct executor {
        const struct executor_config *config;
        struct conf *conf;
        char conf_path[CONF_PATH_SIZE * 4]; /* what is in force, for the engine to read */
        struct reload reload;
        struct conf_watch conf_watch;
        struct sharing sharing;
        struct control *control;
        json_t *members; /* the cluster's own list, as the engine told it last; NULL: not yet */
        json_t *received; /* when entries of the log were; for the next engine; NULL: not known */
        struct conf_place places[MEMBERS_MAX]; /* the same */
        size_t n_places;
        char boot_id[BOOT_ID_SIZE];
        struct event_base *base;
        struct event *on_sigterm;
        struct event *on_sigint;
        struct event *on_sigpwr;
        struct event *on_sighup;
        struct loop_timer check; /* of the limits of engine and agents */
        struct event *address_turn; /* for the next address_step */
        struct instant checked; /* when that was done last */
        struct instant check_due;
        bool is_preferred; /* our session has our priority */
        struct event *feed; /* the watchdog of the service manager; NULL: it has none for us */
        struct loop_timer engine_end; /* while stopping: how long the engine may take */
        struct netlink *netlink;
        struct netlink_monitor *monitor;
        struct event *monitor_readable;
        struct announcer *announcer;
        struct conflicts conflicts;
        struct gates gates;
        json_t *users; /* of every configuration since the start */
        struct user engine_user;
        struct engine_child engine;
        struct runner *runner; /* of the handlers */
        struct plugins plugins;
        struct fences fences;
        struct syn_probes *syn_probes[SERVICES_MAX]; /* as in the configuration; NULL: none yet */
        struct watchdog watchdog;
        struct service *services;
        size_t n_services;
        int run_fd; /* directory */
        int lock_fd;
        bool is_stopping;
        bool is_shutdown; /* stopping, because the machine goes down: */
        bool is_closing_all; /* this was begun */
        int result; /* of the loop: a negative errno ends the executor */
};

/* control.c: a socket in run_dir, at which root can ask for something. */

/* @on_reload: somebody wants the configuration to be read again. Before the drop of privileges. */
int control_new(struct executor *x, void (*on_reload)(struct executor *x), struct control **ret);
void control_free(struct control *c);
/* Marks those who have asked so far: control_tell() is for them. */
void control_mark(struct control *c);
/* Tells them @message, which it takes over; with the last one they have their answer. */
void control_tell(struct control *c, json_t *message, bool is_last);

/* engine-messages.c: the conversation with the engine, by docs/design/executor.md. */

/* Tells a new one all that it must know. */
void engine_greet(struct executor *x);

void engine_said(struct executor *x, const char *type, json_t *message);

/*
 * hold-file.c: run_dir/SERVICE.hold: what a successor of this boot must know to go on with a hold where an earlier executor was.
 */

enum hold_file {
        HOLD_FILE_NONE, /* no file, or one of another boot, or of no use */
        HOLD_FILE_LIVE, /* read into the service: its time is not over */
        HOLD_FILE_OVER, /* read into the service: its time is over */
};

/* Reads the hold of @s, and all that is held. */
enum hold_file hold_file_read(struct service *s);

/* Writes both, as a whole or not at all: who finds an older file lets go earlier. What fails is logged. */
void hold_file_write(struct service *s);

void hold_file_remove(struct service *s);

/* Leaves the file to a successor. */
void hold_file_close(struct service *s);

/* members.c: the member list that the cluster keeps. */

/* From the engine: the cluster's own list. */
void members_take(struct executor *x, const json_t *message);

/* patrol.c: the periodic look at the limits of the engine, the agents, the steps and the suspensions. */

void patrol_new(struct executor *x);
/* A hold for @s has woken us, so the look needs no wake-up of its own. */
void patrol_held(struct service *s);

/* shutdown.c: the machine goes down. */

/* Begins to close every database, once. Not while there is an engine: it would start them again. */
void shutdown_close(struct executor *x);

/* Whether that is still under way for @s. */
bool shutdown_is_closing(const struct service *s);

/* summary.c: what this member is, for people. */

/* The engine says what it is for @s; NULL: there is no engine. */
void summary_take(struct service *s, const char *role);

/* Tells the service manager, or that the engine does not start. */
void summary_tell(const struct executor *x);
