/* What a client may do with the cluster, and what a request can ask for. */
#pragma once

#include <stdbool.h>

/* Each includes those before it. Keys are granted apart from these, by their paths. */
enum right {
        RIGHT_NONE,
        RIGHT_HEALTH,
        RIGHT_READ,
        RIGHT_OPERATE,
        RIGHT_ADMIN,
};

const char *right_name(enum right right);
/* @name may be NULL. */
bool right_parse(const char *name, enum right *ret);

enum demand_kind {
        DEMAND_UNKNOWN_PATH,
        DEMAND_UNKNOWN_METHOD,
        DEMAND_OPEN, /* credentials are not even looked at */
        DEMAND_MEMBERS, /* the same in an open cluster; in a closed one, any credentials will do */
        DEMAND_QUESTION,
        DEMAND_ORDER, /* it is audited */
        DEMAND_KEYS, /* the key decides */
};

struct demand {
        enum demand_kind kind;
        enum right right;
};
