/*
 * The steps of a change of master, with their durations. The old and the new master each record
 * their own, as one event of the kind STEPS_KIND. Its details are a format:
 *
 *      { "released": EPOCH, "steps": [ { "name", "at_ms", "took_ms", "ok" } ] }
 *
 * The new master writes "acquired" in place of "released", after its first commit, with "outage_ms" if
 * it knows that. Version 1.0 wrote it just after it had recorded the change, without an outage.
 */
#pragma once

#include <jansson.h>

#include "election/node.h"

#define STEPS_KIND "steps"

enum { STEPS_MAX = 24 }; /* of one node in one change; the oldest are dropped */

/* What this node has done for a service since the service was last at rest. All zero at first. */
struct steps {
        struct step {
                const char *name;
                uint64_t began; /* microseconds since 1970 */
                usec_t took;
                bool ok;
        } list[STEPS_MAX];
        size_t n;
        uint64_t releasing; /* the epoch that this node is giving up; 0: none */
        uint64_t acquired; /* the epoch of the last change to this node */
        struct instant moved; /* when its state last changed */
};

struct steps_moment {
        struct instant now;
        uint64_t wall;
        usec_t ttl; /* of the service's lease */
};

/* Returns the details of a new event if @note ends this node's part in a change, otherwise NULL. */
json_t *steps_note(struct steps *s, const struct node_note *note, struct steps_moment at);

/* The text of the event with these @details, which members of earlier versions show. To be freed. */
char *steps_describe(const json_t *details);

/* Whether the change that was stored at @index has its event. @ret is changed only if that has the outage. */
bool steps_find_outage(struct store *store, const char *service, uint64_t index, usec_t *ret);

/* Adds the keys "steps" and "outage_ms" to those of the @changes, oldest first, that one of the @events is about. */
void steps_attach(json_t *changes, const json_t *events);
