/*
 * The checks of one service on this node: looks at their intervals, and says what they come to. A
 * part of the engine, without privileges; the executor is asked to run plugins. What follows from a
 * colour is decided in election/failover/health.c.
 */
#pragma once

#include <event2/event.h>
#include <jansson.h>

#include "conf/conf.h"
#include "election/failover/failover.h"
#include "system/link.h"

struct checks;

struct checks_config {
        struct event_base *base;
        struct link *executor;
        const struct conf *conf;
        size_t service;
        /* Called from the loop, never from inside a function of this room. */
        void (*changed)(size_t service, const struct failover_findings *findings, void *userdata);
        /* Likewise: a check has turned red, or green after red. */
        void (*turned)(const char *service, const char *text, void *userdata);
        /* When the master last reported that it is well; INSTANT_NEVER if it now says otherwise. */
        struct instant (*master_seen)(size_t service, void *userdata);
        void *userdata;
};

struct checks *checks_new(const struct checks_config *config);
void checks_free(struct checks *all);

/*
 * After a reload, while the blocks of before are still in memory. A check that looks at the same as
 * before keeps its colour.
 */
void checks_configure(struct checks *all);

/* What the node does about the service has changed. */
void checks_moved(struct checks *all, enum failover_state state);

/* A "checked" message of the executor; ignored if it is about another service. */
void checks_answered(struct checks *all, const json_t *message);

/* The same for "retrying": a hook that keeps failing is a problem of the node, without a vote. */
void checks_retrying(struct checks *all, const json_t *message);

/*
 * A hook has ended, and will not be retried. @failure is a problem of the node until that hook next
 * ends with NULL, or until checks_forget_hooks(). @hook is its place in the service's configuration.
 */
void checks_hook_ended(struct checks *all, size_t hook, const char *failure);
void checks_forget_hooks(struct checks *all);

/* Each check with its colour and last result, for the status. */
json_t *checks_json(const struct checks *all);
