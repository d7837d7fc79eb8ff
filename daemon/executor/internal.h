/*
 * The executor as a whole: what its parts share. Each part has a header of its own, and includes this one only to look
 * into it.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "conf/conf.h"
#include "daemon/executor/conf-watch.h"
#include "daemon/executor/engine-child.h"
#include "daemon/executor/executor.h"
#include "daemon/executor/gate/gates.h"
#include "daemon/executor/privileges.h"
#include "daemon/executor/reload.h"
#include "daemon/executor/scripts/plugins.h"
#include "daemon/executor/service.h"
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

struct executor {
        const struct executor_config *config;
        struct conf *conf;
        char conf_path[CONF_PATH_SIZE * 4]; /* what is in force, for the engine to read */
        struct reload reload;
        struct conf_watch conf_watch;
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
        struct gates gates;
        struct user engine_user;
        struct engine_child engine;
        struct runner *runner; /* of the handlers */
        struct plugins plugins;
        struct fences fences;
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
