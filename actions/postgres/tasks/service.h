/* The settings of the whole service: tries each version that failoverd tells, and keeps the current one applied. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/postgres/formats/service-files.h"

struct service_version {
        uint64_t revision; /* 0: there is none */
        struct service_files files;
        bool has_passed; /* its trial */
        bool is_judged; /* there is something to tell */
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

extern const struct task_kind service_trial_task, service_apply_task;
