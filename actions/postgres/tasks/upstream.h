/* What the leader of a standby cluster knows of its upstream. */
#pragma once

#include "actions/agent/agent.h"

struct upstream {
        char trouble[TEXT_SIZE]; /* what the last check has found, or empty */
        char rival[TEXT_SIZE]; /* after the promotion: that it has been a primary too, or empty */
        bool may_have_changed; /* in our settings, since the server was pointed there */
};

/* Stands for it wherever a member is to be followed. */
extern const struct member upstream_member;

extern const struct task_kind upstream_task, depose_task;

/* Why a leader does not follow it, or what a promoted one has against it; or empty. */
const char *upstream_trouble(const struct agent *a);
