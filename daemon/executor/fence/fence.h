/*
 * The fence devices of the other members. The engine says whom to power off, under a hold. The agent,
 * its options and its secrets are ours to know. Between such steps, each device is tested.
 */
#pragma once

#include <stdint.h>

#include "daemon/executor/agent/steps.h"

struct executor;

/* Zero-initialize. */
struct fences {
        struct fence_device **list;
        size_t n, n_max;
};

/* A service's step "power_off". */
struct fence_request {
        struct fence_device *device; /* NULL: there is none */
        struct step step;
        struct instant begun;
};

/* At the start and after a reload: takes the "fences" of a reading, and tests each device. */
void fences_configure(struct executor *x, const json_t *inputs);
void fences_done(struct fences *all);

/* Tells the engine the last result of each test. */
void fences_tell(struct executor *x);

/* Powers @member off. The step is answered once. */
void fence_power_off(struct service *s, const struct step *step, const char *member);

/* Fails the step of @s, if it has one, and ends the agent unless another service waits for it. */
void fence_cancel(struct service *s);
