/*
 * The PostgreSQL server, as its agent knows it. struct server puts the parts together, and hangs in struct agent.
 */
#pragma once

#include <event2/event.h>
#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/agent.h"
#include "actions/agent/report/replay.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/jobs.h"
#include "actions/postgres/own-settings.h"
#include "actions/postgres/session.h"
#include "actions/postgres/tasks/tasks.h"
#include "election/base/buffer.h"
#include "election/base/cleanup.h"

/* --- probe.c */

/*
 * Whether the server answers a new connection at all, as the first layer of the health check sees
 * it: a startup packet on the unix socket and the first message that comes back. A kept
 * connection is served by its own process and says nothing about the postmaster.
 */

enum probe_answer {
        PROBE_ACCEPTS, /* it gets as far as authentication, or is out of slots */
        PROBE_SHUT, /* it fails before it looks at who we are, so it fails for everybody */
        PROBE_STARVED, /* the same for lack of memory or files */
        PROBE_BUSY, /* alive, but starting, closing or recovering (SQLSTATE 57P03) */
        PROBE_REFUSED, /* nobody listens, the backlog is full, or the postmaster cannot fork */
        PROBE_SILENT, /* no answer in time */
};

struct probe;

/* @s must outlive the probe. */
struct probe *probe_new(struct event_base *base, const struct settings *s,
                        void (*on_answer)(enum probe_answer answer, void *userdata),
                        void *userdata);

void probe_free(struct probe *p);

/* Asks, unless a question is under way. The callback comes later, within health_timeout. */
void probe_ask(struct probe *p);

/* Whether the postmaster waits for clients at its socket, as far as that shows without a connection. */
bool probe_is_needless(const struct probe *p, pid_t postmaster);
/* Whether it does that or is running: then it is not the one that hangs. */
bool probe_finds_awake(const struct probe *p, pid_t postmaster);

/* Forgets a question under way. */
void probe_reset(struct probe *p);

/* --- view.c: What the server says of itself, and how it answers. */

struct view {
        bool known;
        bool in_recovery;
        uint32_t timeline;
        uint64_t lsn;
        uint64_t replayed;
        uint64_t replayed_time; /* of a standby's last commit, in microseconds since 1970 */
        bool receiver; /* a WAL receiver runs */
        bool streaming;
        uint32_t streamer; /* process of the receiver that says that it streams, or 0 */
        struct instant streams_since;
        bool pings_sender; /* the receiver asks for a keepalive when nothing arrives */
        bool sender_is_silent; /* for longer than such a ping takes */
        bool is_set_by_others; /* somebody else has chosen its source, so it needs a rejoin */
        bool deposed; /* see work-depose.c */
        bool leads; /* it is set to follow the upstream of a standby cluster */
        bool has_archive; /* WAL may come from there, too */
        bool has_target; /* it is a restored backup that recovers to a point in time, and no standby */
        bool frozen;
        bool paused; /* replay is paused, by hand or because a limit is too low */
        usec_t delay; /* of replay, on purpose */
        /* replay waits for @delay; no receiver starts until it runs out of WAL */
        bool awaits_delay;
        /* there may be more WAL on disk than @lsn: replay has not reached its end since the start */
        bool has_more;
        char system_id[24];
        char upstream[ADDRESS_SIZE];
        uint16_t upstream_port;
        unsigned version;
        struct instant asked; /* when the question was sent to which this is the answer */
        struct instant taken; /* when the answer came */
};

struct pulse {
        unsigned ticks;
        char news
                [80]; /* changes with each reload, the roles' settings, and the streaming standbys */
        bool probe_bad; /* the last new connection got no answer */
        bool probe_shut; /* see PROBE_SHUT */
        bool probe_starved; /* see PROBE_STARVED */
        bool probe_busy; /* it was told to come back later */
        bool is_recovering; /* from the crash of a child, under the same postmaster */
        bool late; /* the last question took too long */
        bool hurry; /* asks again as soon as the session is free */
};

void view_init(struct agent *a);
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
/* A kept connection has ended, which may be the first sign of a crash. */
void view_doubt(struct agent *a);
/* Asks at once, not at the next tick. */
void view_hurry(struct agent *a);
/* The server is gone or a new one: forget what was known. */
void view_forget(struct agent *a);

/* --- readers.c: Readers for whom a promotion waits. */

enum { READERS_AWAITED_MAX = 16 };

struct readers {
        bool in_the_way;
        bool is_asking;
        unsigned max; /* how many sessions the next batch terminates */
        usec_t pause;
        struct instant at; /* they are looked at again */
        pid_t ending[READERS_AWAITED_MAX]; /* were told to end, and may still be there */
        unsigned n_ending;
        struct instant ending_by; /* they are not waited for any longer */
        pid_t recovery; /* the process that waits for them */
        uint64_t naps; /* how often it had slept when we woke it; 0: not known */
};

void readers_begin_promotion(struct agent *a);
/* Ends those that are in the way, if the promotion has not come to its end by itself. */
void readers_end(struct agent *a);

/* --- receivers.c: Who receives WAL from this primary, and who of them a close does not wait for. */

enum {
        RECEIVERS_MAX = 64, /* any further ones are judged by their account */
};

struct receiver {
        pid_t pid; /* of the server's process that sends to it */
        char name[NAME_SIZE];
        bool may_take_over; /* the target; or any member, if there is none */
        bool is_sent_away;
};

/* How far a fast shutdown has come, in this order. */
enum shutdown_stage {
        SHUTDOWN_ENDS_CLIENTS,
        SHUTDOWN_DRAINS_SENDERS, /* they must have sent all that there is before the checkpoint */
        SHUTDOWN_WRITES_CHECKPOINT,
        SHUTDOWN_SENDS_CHECKPOINT,
};

struct receivers {
        bool is_planned; /* otherwise nobody is sent away */
        bool is_restart; /* so nobody is to take over */
        bool is_upgrade; /* so whoever misses WAL now will never get it */
        bool is_asked;
        unsigned n;
        struct receiver list[RECEIVERS_MAX];
        struct receiver unlisted; /* the last one that was found without being in the list */
        enum shutdown_stage stage;
        struct instant stage_since;
        struct instant awaited_at; /* when the shutdown last waited for one that may take over */
};

/* Lists the receivers for the shutdown of step @s. Gives up long before its deadline. */
void receivers_ask(struct agent *a, const struct step *s);
void receivers_forget(struct agent *a);
/* In each round of a fast shutdown, with its processes: sends those away that hold it up. */
void receivers_hurry(struct agent *a, const pid_t *pids, int n, enum shutdown_stage stage);

/* --- senders.c */

/*
 * Who acknowledges the commits of this primary. PostgreSQL goes by a name that any client can give
 * itself, but only a member's running standby is a copy that can take over.
 */

/*
 * The WAL senders whose replies count, newest first: a line for each, with tabs, which no name can
 * contain. It is part of each health check, so it calls functions: the views would lock catalogs.
 */
#define SENDERS_SQL                                                                                \
        "SELECT string_agg(concat_ws(chr(9), s.pid, a.application_name,"                           \
        " coalesce(host(a.client_addr), ''), coalesce(r.slot_name, ''),"                           \
        " s.replay_lsn IS NOT NULL AND a.datid IS NULL, coalesce(s.reply_time::text, '')),"        \
        " chr(10) ORDER BY a.backend_start DESC) FROM pg_stat_get_wal_senders() s"                 \
        " JOIN pg_stat_get_activity(NULL) a ON a.pid = s.pid"                                      \
        " LEFT JOIN pg_get_replication_slots() r ON r.active_pid = s.pid WHERE s.sync_priority > 0"

/* What earlier looks have shown of the senders with one member's name. */
struct senders_of_member {
        char name[NAME_SIZE];
        char address
                [ADDRESS_SIZE]; /* of the last holder of its slot; behind NAT not the member's */
        char stale_pid[16]; /* a sender that a newer one has replaced, or empty */
        char stale_reply[48]; /* the time of the last reply to that */
};

enum { SENDERS_ACCEPTED_MAX = 2 * MEMBERS_MAX };

struct senders {
        struct senders_of_member members[MEMBERS_MAX];
        /* The pids of those that the last look has accepted, and then zeros. */
        long accepted[SENDERS_ACCEPTED_MAX];
};

/* Judges @text, the answer to SENDERS_SQL or empty, and tells the result to sync_see_unknown_client(). */
void senders_look(struct agent *a, const char *text);

/* --- shutdown.c: What a fast shutdown still waits for. */

struct shutdown {
        struct instant begun; /* the close that this is about */
        struct instant archiver_alone_since; /* only the archiver has been left; or INSTANT_NEVER */
        bool has_sent_away; /* we have checked for clients that ignore the shutdown */
};

bool shutdown_is_rest_needless(struct agent *a);
/* If it has outlasted the immediate shutdown that it has caused. */
void shutdown_kill_archiver(struct agent *a);
/* Whether the last checkpoint is written and sent, and only the postmaster has yet to exit. */
bool shutdown_is_complete(const struct agent *a);

/* --- marked.c */

/* What the marker of a major upgrade says; see jobs/upgrade/upgrade.h. */
struct marked {
        uint64_t id; /* 0: there is none */
        enum upgrade_phase phase;
        char trouble[TEXT_SIZE]; /* why the phase "conclude" has failed; or empty */
};

void server_read_marker(struct agent *a);
/* Takes up the paths and the version that are in force now. */
void server_follow_paths(struct agent *a);

/* --- The whole */

/* What only PostgreSQL's agent knows. */
struct server {
        struct receivers receivers;
        struct senders senders;
        struct recovery recovery;
        struct readers readers;
        struct cancels cancels;
        struct crash crash;
        struct fitness fitness;
        struct logical logical;
        struct user_slots user_slots;
        struct unlogged unlogged;
        struct pause pause;
        struct replay replay;
        struct replay_speed speed; /* of a standby, or of a crash recovery */
        struct idle_mark idle;
        /* the last stamp that was announced to the standbys; see WORK_CHANGE_ROW */
        uint32_t stamp_told;
        struct guard guard;
        struct latch latch;
        struct unit unit;
        struct upstream upstream;
        struct access access;
        struct round round;
        struct previewing preview;
        struct idle_slots idle_slots;
        char archive_warning[TEXT_SIZE]; /* a warning of WAL that waits for the archive, or empty */
        char programs_warning[TEXT_SIZE]; /* likewise, of the programs that a rejoin runs */
        char pending_restart[TEXT_SIZE]; /* the settings that wait for one */
        struct archive archive;
        struct session *watching; /* of the health check */
        struct session *acting; /* of the steps */
        struct session *background; /* of checkpoints, which take their time */
        struct session *probing; /* of the round and the periodic jobs; see lending.h */
        struct probe *probe;
        struct view view;
        struct pulse pulse;
        struct loop_timer retry; /* the next try to connect to a server that starts */
        struct shutdown shutdown;
        struct marked marked;
        struct aftermath aftermath;
        struct findings directory; /* of a server that is closed */
        uint64_t adopted_at; /* see struct details; until a server runs */
        unsigned n_rewinds; /* in a row, that failed for a reason that may pass */
        bool is_unchecked; /* see WORK_UNCHECKED_MARK */
        bool checkpoint_wanted; /* after a promotion, */
        struct instant checkpoint_by; /* at the latest */
};

/* Stands for the upstream of a standby cluster wherever a member is to be followed. */
extern const struct member upstream_member;
enum role server_role(const struct agent *a);
/* The member that the standby receives from, if it is one. */
bool server_find_upstream(const struct agent *a, struct member *ret);
/* Reads WORK_UNCHECKED_MARK into is_unchecked. The operator has vouched for a copy that is the primary. */
void server_check_copy(struct agent *a);

/* For the table in postgres.c; describe.c, commit-log.c */
void server_position(const struct agent *a, struct position *ret);
const char *server_trouble(const struct agent *a);
void server_describe(const struct agent *a, struct status *ret);
void server_add_to_status(const struct agent *a, json_t *status);
bool server_find_log(const char *data_dir, struct commit_log *ret);

/* Begins the checkpoint after a promotion, if it is time and there is a connection for it. */
void step_background_look(struct agent *a);
/* Closes a standby and starts it again. */
extern const struct step_kind step_renew;
/* Makes it follow the upstream of its standby cluster. */
extern const struct step_kind step_lead;

extern const struct database postgres;
