/* What the server says of itself, and how it answers. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/agent/report/replay.h"
#include "actions/mysql/base/heartbeat.h"
#include "actions/mysql/base/session.h"
#include "election/base/gtid.h"

#define VIEW_DISCARDED "it has discarded its relay log, with commits that it may have acknowledged"
#define VIEW_HELD                                                                                  \
        "it is a delayed standby that was stopped by hand: run START REPLICA on it to go on"

struct view {
        bool known;
        bool is_read_only;
        bool receives; /* connected to its source */
        bool is_receiver_on; /* the same, or tries to */
        bool is_greeting; /* connected, but has not asked for the log yet */
        bool applies;
        usec_t delay; /* on purpose */
        bool has_until; /* its applier was started with UNTIL */
        bool is_held; /* see look_for_hold() */
        bool has_more; /* in its relay log than it has told since its start, perhaps */
        /* the source has not kept what this server needs next, or has never had it */
        bool is_purged;
        char system_id[24]; /* of the service, from our own table; or empty */
        uint32_t timeline; /* the epoch of the last mastership that has come here */
        struct gtid_set gtids; /* all that it has, applied or only received */
        uint64_t lsn; /* how many these are */
        uint64_t applied;
        /* some of them, which it may have acknowledged; they still count above */
        bool has_discarded;
        char upstream[ADDRESS_SIZE];
        uint16_t upstream_port;
        char receiver_error[TEXT_SIZE];
        char applier_error[TEXT_SIZE];
        struct heartbeat_sample heartbeat;
        char heartbeat_refusal[TEXT_SIZE]; /* why the server does not tell its count; or empty */
        char log_index[PATH_SIZE];
        /* a commit does, to be confirmed; false while others are committed */
        bool waits_for_standby;
        bool has_counted; /* the semi-synchronous standbys; only while nothing is committed */
        unsigned long n_standbys;
        bool is_semi_sync; /* commits need an acknowledgement; only then, too */
        uint32_t semi_sync_sum; /* changes with the replicas, and if a commit does not wait */
        bool wants_copy; /* another member, of this server */
        const char *filter; /* by which it does not apply all that comes; or NULL */
        unsigned version;
        struct instant asked;
};

struct pulse {
        struct event *retry; /* the next try to connect to a server that starts */
        struct view next; /* the answers so far of the look under way */
        char *written; /* the GTIDs among them, as the server prints them; or NULL */
        struct heartbeat heartbeat;
        struct replay replay;
        char excuse[TEXT_SIZE]; /* what is wrong with a master that counts as well all the same */
        bool late; /* the last question took too long */
        bool hurry; /* looks again as soon as the session is free */
};

int view_init(struct agent *a);
void view_done(struct agent *a);
/* Asks the server how it is. */
void view_look(struct agent *a);
/* Asks at once, not at the next tick. */
void view_hurry(struct agent *a);
/* The server is gone or a new one: forget what was known. */
void view_forget(struct agent *a);
