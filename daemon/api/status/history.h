/* The history as JSON. Wherever @service is NULL, it stands for the cluster. */
#pragma once

#include "daemon/api/internal.h"

/* Which events of a service are wanted. */
struct events_choice {
        const char *service;
        bool with_cluster; /* those of the cluster, too */
        bool only_steps; /* otherwise all kinds except STEPS_KIND */
        const char *kind; /* NULL: any */
        uint64_t since; /* the index in the store from which on they were recorded */
        uint64_t before; /* likewise, their end; 0: none */
};

/* Oldest first; NULL if there are none. */
json_t *api_events(struct api *a, struct events_choice choice);

/* Appends to @indexes when each of these events was recorded, as uint64_t. */
void api_events_indexes(struct api *a, struct events_choice choice, struct buffer *indexes);

/* Brings @recent up to date with the history of @service. */
void api_update_recent_history(struct api *a, const char *service, struct recent_history *recent);

/* Records the steps of a change of master when @note ends them, and a note that is an event. */
void api_record_steps(struct api *a, const struct node_note *note);
/* Records that this node, which a failover has replaced as the master, has become a standby. */
void api_record_rejoin(struct api *a, const struct node_note *note);
