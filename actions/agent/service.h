/*
 * The settings that all nodes of the service share. A bad line could keep every server from starting, so each
 * version must first pass a trial on this node, whatever other members have found. The current one is then
 * kept applied.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/task.h"
#include "actions/agent/work.h"

/* What a database does with them. A version is an object with a text for each of the database's files. */
struct service_ways {
        work_job *try; /* whether a server would work with order.on_trial */
        work_job *apply; /* puts w->service_settings in force in the running server */
        bool (*can_try)(const struct agent *a);
        bool (*can_apply)(const struct agent *a);
        /* Takes what apply has found. Returns false if it could not log in. */
        bool (*on_applied)(struct agent *a, const struct work_result *result);
        const char *(*pending_restart)(const struct agent *a); /* names, with commas */
};

struct service_version {
        uint64_t revision; /* 0: there is none */
        json_t *texts;
        bool has_passed; /* its trial */
        bool is_judged; /* @error is a verdict that can be reported */
        char error[TEXT_SIZE]; /* of its trial, or of applying it */
        struct instant again; /* of the next trial */
};

struct service {
        struct service_version current, proposed;
        uint64_t on_trial; /* a revision */
};

/* A "settings" message. */
void service_take(struct agent *a, const json_t *message);
void service_done(struct agent *a);
/* Something has changed, so a trial that has failed is repeated at once. */
void service_try_again(struct agent *a);

/* The text for @file in a version; never NULL. */
const char *service_text(const json_t *version, const char *file);
/* Fails the job because @what, such as the name of a setting, is beyond service_settings = safe. */
int service_refuse_unsafe(struct work *w, const char *what);

extern const struct task_kind service_trial_task, service_apply_task;
