/* What the server says of itself, and how it answers. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/postgres/session.h"

struct view {
        bool known;
        bool in_recovery;
        uint32_t timeline;
        uint64_t lsn;
        uint64_t replayed;
        bool receiver; /* a WAL receiver runs */
        bool streaming;
        uint32_t streamer; /* process of the receiver that says that it streams, or 0 */
        struct instant streams_since;
        bool pings_sender; /* the receiver does, when nothing arrives */
        bool sender_is_silent; /* for longer than such a ping takes */
        bool is_set_by_others; /* whom it follows; it has yet to be rejoined, whether or not it streams */
        bool deposed; /* see work-depose.c */
        bool leads; /* it is set to follow the upstream of a standby cluster */
        bool has_archive; /* WAL may come from there, too */
        bool has_target; /* it is a restored backup that recovers to a point in time, and no standby */
        bool frozen;
        bool paused; /* replay is, by hand or because a setting is too low */
        usec_t delay; /* of replay, on purpose */
        bool awaits_delay; /* replay does; a receiver starts only when replay runs out of WAL */
        /* WAL on its disk, perhaps: replay has not come to the end of that since the start */
        bool has_more;
        char system_id[24];
        char upstream[ADDRESS_SIZE];
        uint16_t upstream_port;
        unsigned version;
        struct instant asked; /* when the question was sent to which this is the answer */
        struct instant taken; /* when the answer came */
};

struct pulse {
        struct event *retry; /* the next try to connect to a server that starts */
        unsigned ticks;
        bool probe_bad; /* the last new connection got no answer */
        bool probe_busy; /* it was told to come back later */
        bool late; /* the last question took too long */
        bool hurry; /* asks again as soon as the session is free */
};

int view_init(struct agent *a);
void view_done(struct agent *a);
/* Asks the server how it is. */
void view_look(struct agent *a);
/*
 * Reads the columns of view_sql into the view, unless that has a later answer than this one, whose question
 * was sent at @asked. Returns whether the answer was one.
 */
bool view_take(struct agent *a, const PGresult *result, struct instant asked);
/* The query whose columns view_take() reads. */
extern const char view_sql[];
/* Asks at once, not at the next tick. */
void view_hurry(struct agent *a);
/* The server is gone or a new one: forget what was known. */
void view_forget(struct agent *a);
