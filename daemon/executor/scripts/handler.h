/*
 * Handlers: the commands of the configuration that are run when something happens. The engine says
 * which one and what for; what is run, as whom and for how long is ours to know. Whatever such a
 * command does, reading nothing, writing without end, staying for ever, it costs only itself.
 *
 * Runs of one handler follow one another in the order in which they were asked for.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>

#include "conf/conf.h"
#include "daemon/executor/scripts/child-output.h"
#include "election/base/cleanup.h"

enum {
        HANDLER_WAITING_MAX = 64, /* runs of one handler that wait */
        HANDLERS_WAITING_BYTES_MAX = 4 * 1024 * 1024, /* of all messages that wait */
        HANDLERS_RUNNING_MAX = 8, /* handlers that run at a time */
};

/* Between asking all processes of a handler to end and killing them. */
#define HANDLER_END_WAIT USEC_PER_SEC

struct runner;

struct runner_events {
        /* Takes over @message: how a run has ended. */
        void (*answer)(json_t *message, void *userdata);
        /* Whether answers are being read; nothing is started meanwhile if they are not. */
        bool (*is_heard)(void *userdata);
};

/*
 * @conf, @users and @events must live as long as it. Its events come last in @base, with @priority.
 * A handler whose user does not exist is answered with that.
 */
struct runner *runner_new(struct event_base *base, int priority, const struct conf_gossip *conf,
                          const json_t *users, const struct runner_events *events, void *userdata);

/*
 * Goes by the handlers of @conf from now on, which must live as long as those before. One that has kept its name
 * goes on, with what runs and waits. Of one that is gone, what runs may end, and what waits is answered with
 * that.
 */
void runner_configure(struct runner *r, const struct conf_gossip *conf);

/* Asks what runs to end, and does not wait for it. Accepts NULL. */
void runner_free(struct runner *r);

/* A "handler" message. Each one with an id is answered once. */
void runner_take(struct runner *r, json_t *message);

/* Nobody waits for answers to what was asked until now; it is run all the same. */
void runner_forget_ids(struct runner *r);
