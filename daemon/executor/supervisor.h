/*
 * Supervises a child process that speaks JSON lines: the engine, or an agent. It starts the child, kills it when
 * the conversation ends, and times its restart. The owner decides what the child is told and how long it may be silent.
 */
#pragma once

#include "daemon/executor/child.h"
#include "system/link.h"
#include "system/loop.h"

struct supervisor_events {
        void (*due)(void *owner); /* it is time to call supervisor_start() */
        void (*said)(void *owner, const char *type, json_t *message);
        /* The conversation has ended, with an error if @r is negative. The child is killed next. May be NULL. */
        void (*closed)(void *owner, int r);
        void (*ended)(void *owner, const char *how);
};

struct supervisor {
        struct child child;
        struct link *link; /* NULL if the child cannot be told anything */
        struct loop_timer restart;
        const struct supervisor_events *events;
        void *owner;
};

void supervisor_init(struct supervisor *s, struct event_base *base,
                     const struct supervisor_events *events, void *owner);
/* Does not end the child. */
void supervisor_done(struct supervisor *s);

/* Sets the descriptor of @command itself. Returns 0 or a negative errno. */
int supervisor_start(struct supervisor *s, struct child_command command);
/* As link_send(), but a child that is gone or exiting is no error: its end is reported anyway. */
int supervisor_send(struct supervisor *s, json_t *message);
/* Has the loop call @events->due after @pause. */
void supervisor_start_later(struct supervisor *s, usec_t pause);
/* The same, but calls it at once if @pause is 0. */
void supervisor_restart(struct supervisor *s, usec_t pause);
