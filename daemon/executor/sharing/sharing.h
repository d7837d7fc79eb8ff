/*
 * Brings the cluster's changes of the configuration into this node's files, and tries a proposed one. The engine
 * only passes them on: what may be changed is decided here, by conf/edit.h. daemon/engine/config.h has the formats.
 */
#pragma once

#include <jansson.h>

#include "conf/conf.h"
#include "daemon/executor/child.h"
#include "system/link.h"
#include "system/loop.h"

struct executor;

/* In memory that the child shares with us. */
struct sharing_result {
        bool has_written; /* the files need a reload */
        bool changes_timing; /* and the engine a restart */
        enum conf_profile profile; /* as the files have them */
        usec_t heartbeat, election_timeout;
        char report[LINK_LINE_MAX - 1024]; /* JSON */
};

/* Starts zeroed. */
struct sharing {
        json_t *request; /* the engine's last "config" message; NULL: there was none */
        void (*reload)(struct executor *x);
        struct sharing_result *result;
        struct child child;
        struct loop_timer timer;
        bool is_outdated; /* something has changed since the child began */
        bool may_restart; /* a change of the cluster, and not a hand edit, calls for it */
        bool is_restart_due, is_restarting;
};

/* @reload is called when the files have changed. */
void sharing_take(struct executor *x, json_t *message, void (*reload)(struct executor *x));

/* The files or the configuration in force may have changed. */
void sharing_look(struct executor *x);

/* It is this member's turn. Only the engine uses the cluster's timing, so nothing else need restart. */
void sharing_restart_engine(struct executor *x);

void sharing_done(struct sharing *s);

/* job.c: what the child does. It may block. */
void sharing_job(const char *path, const struct conf *running, const json_t *request,
                 struct sharing_result *ret);
