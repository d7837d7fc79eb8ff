/* The keys and the history of the first service on the bench of node-rig.h. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/node-rig.h"

static inline struct node_service *service_at(const struct bench *b, node_id node)
{
        return &b->machines[node].node->services->services[0];
}

/* Past all checks of its version. */
static inline void overwrite(struct bench *b, enum service_key key, const char *service,
                             const char *value)
{
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(key, service, path);
        (void)bench_write(
                b, 3,
                &(struct store_key_command){
                        .action = STORE_SET, .path = path, .value = value, .system = true });
}

/* Node @node reads b->config again. */
static inline void reload(struct bench *b, node_id node)
{
        bench_feed(b, node, (struct node_event){ .type = NODE_CONFIGURED, .config = &b->config });
}

/* The events of one kind, as node 3 has them. */
struct told {
        unsigned n;
        uint64_t wall; /* of the last one, as all that follows */
        usec_t took;
        char details[BENCH_TEXT_SIZE];
};

static inline struct told told_of(const struct bench *b, const char *kind)
{
        char kinds[HISTORY_PATH_SIZE], path[HISTORY_PATH_SIZE + NAME_SIZE], value[BENCH_TEXT_SIZE];
        const struct store_node *directory;
        struct told told = { 0 };

        history_directory(b->services[0].name, kinds);
        (void)snprintf(path, sizeof(path), "%s/%s", kinds, kind);
        if (store_get(node_store(b->machines[3].node), path, &directory) != STORE_OK)
                return told;
        for (const struct store_node *c = store_node_first(directory); c; c = store_node_next(c)) {
                struct history_event event;

                (void)snprintf(value, sizeof(value), "%s", store_node_view(c).value);
                assert_true(history_event_parse(value, &event));
                told.n++;
                if (event.wall < told.wall)
                        continue;
                told.wall = event.wall;
                told.took = event.took;
                (void)snprintf(told.details, sizeof(told.details), "%s",
                               event.details ? event.details : "");
        }
        return told;
}
