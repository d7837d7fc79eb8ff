/*
 * The engine, which decides: a process without privileges that is started, told, and replaced when it dies or hangs.
 * What it says, and what a new one must know, is for others.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "daemon/executor/supervisor.h"

/* One that does not become ready, with a damaged log for example, needs a person, who has to know. */
#define ENGINE_FAILURES_TOLD 5

struct executor;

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
