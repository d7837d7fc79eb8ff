/* A route or a routing rule, in the words of ip-route(8) and ip-rule(8). */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/endpoint.h"

enum {
        ROUTING_INTERFACE_SIZE = 16, /* IFNAMSIZ */
        ROUTING_TABLE_MAIN = 254,
        ROUTING_RULE_PRIORITY = 32000, /* by default: shortly before the main table is consulted */
};

enum routing_kind {
        ROUTING_ROUTE,
        ROUTING_BLACKHOLE, /* a route that drops its packets */
        ROUTING_RULE,
};

/* An address that is not given has the family 0. */
struct routing {
        enum routing_kind kind;
        int family; /* of all its addresses; 0: it has none */
        struct address to;
        unsigned to_length; /* 0: everywhere */
        struct address from; /* of a route, the preferred source */
        unsigned from_length; /* of a rule; 0: anywhere */
        struct address via;
        bool is_onlink;
        char interface[ROUTING_INTERFACE_SIZE]; /* dev of a route, iif of a rule; or empty */
        uint32_t mark; /* of a rule; 0: any */
        uint32_t table;
        uint32_t priority; /* the metric of a route */
};

/* Reads a rule if @is_rule, and otherwise a route. Returns 0, or -EINVAL. */
int routing_parse(const char *text, bool is_rule, struct routing *ret);

/* The word in @text at which routing_parse() fails. NULL if no single word is to blame. */
const char *routing_find_fault(const char *text, bool is_rule);

bool routing_equal(const struct routing *a, const struct routing *b);
