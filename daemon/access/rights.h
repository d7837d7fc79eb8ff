/* What a client may do with the cluster, and which path of the API asks for what. */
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
        DEMAND_QUESTION,
        DEMAND_ORDER, /* it is audited */
        DEMAND_KEYS, /* the key decides */
};

struct demand {
        enum demand_kind kind;
        enum right right;
};

/* What a request needs; @is_change: not GET, HEAD or OPTIONS. What is unknown needs RIGHT_ADMIN. */
struct demand demand_of(const char *path, bool is_change);
