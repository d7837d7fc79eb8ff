/* The paths of the API, each with its methods, the rights that they need, and its handler. */
#pragma once

#include "daemon/api/handlers.h"

struct route {
        /* "?" is one part of a path, "+" is all that is below, and a final "/" is optional. */
        const char *pattern;
        struct {
                unsigned mask; /* a bit for each enum http_method; 0: the handler checks */
                const char *allow; /* the header of a 405 */
        } methods;
        struct demand read; /* of GET, HEAD and OPTIONS */
        struct demand change; /* of all other methods */

        /* At most one of these is set. Without any, the answer is 404. */
        plain_handler *plain;
        form_handler *form;
        member_handler *member;
        service_handler *service;
        gossip_handler *gossip;
        health_answer *check;
        const enum node_order_type *order;
        const struct auth_resource *auth;
};

/* The first row that matches counts. */
extern const struct route routes[];
extern const size_t n_routes;

struct route_match {
        const struct route *route; /* never NULL: the last row takes unknown paths */
        char name[NAME_SIZE]; /* what "?" stands for; empty if it is too long */
        const char *rest; /* what "+" stands for, without the first slash */
        bool has_extra_slash; /* such a path needs the route's right, but is not served */
};

struct route_match route_find(const char *path);
struct demand route_demand(const struct route_match *m, enum http_method method);
/* Serves a request that the gate has admitted. */
void route_serve(void *api, struct http_request *r);
