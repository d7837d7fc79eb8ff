/* A thread for what the event loop must not wait for: one job after the other, in the order of their coming. */
#pragma once

#include <stdbool.h>

struct event_base;
struct worker;

/* The first member of a block from malloc(). */
struct job {
        void (*run)(struct job *job); /* on the thread */
        void (*done)(struct job *job, void *userdata); /* on the loop; then the block is released */
};

enum { WORKER_JOBS_MAX = 64 };

/* The thread begins with the first job. */
struct worker *worker_new(struct event_base *base, void *userdata);
/* Waits for the job that runs. No done() is called any more. */
void worker_free(struct worker *w);

/* Takes @job, on failure, too: when there are too many, or no thread is to be had. */
bool worker_add(struct worker *w, struct job *job);
