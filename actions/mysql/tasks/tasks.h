/* What the agent's loop does by itself, between steps. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/agent/report/replay.h"
#include "actions/mysql/base/base.h"
#include "actions/mysql/base/session.h"
#include "election/base/gtid.h"

/*
 * --- admin-port.c: MariaDB's extra_port and MySQL's admin_port: a server whose connections are all
 * in use is asked there.
 */

/* Leads the session of the health check there, if the server has had no connection for it. */
extern const struct task_kind admin_port_task;

/*
 * --- copies.c: Copies of this server for other members. Their requests stand in a table; one is
 * served at a time.
 */

/* Sends the next one, if this is the primary and somebody has asked. */
extern const struct task_kind copies_task;

/*
 * --- delayed.c: The delay of a standby, and whether an operator has stopped it, are noted in the
 * state directory: a server that is down cannot tell the first, and one that has restarted has
 * forgotten the second.
 */

/* Reads what an earlier agent has noted. */
void delayed_begin(struct agent *a);
extern const struct task_kind delayed_task;

/*
 * --- errant.c: Errant transactions of a standby whose GTID set has too many UUIDs for a report.
 * The daemon cannot compare such sets (election/failover/errant.c), so the agent asks the master
 * itself.
 */

/* The result is kept when the master is gone, since that is when it matters. */
struct errant {
        uint64_t n;
        char text[TEXT_SIZE]; /* empty if there are none */
};

extern const struct task_kind errant_task;

/*
 * --- filtered.c: A standby that has replicated through a filter counts transactions that it lacks,
 * also after the filter is gone. A mark in the state directory remembers that until a clone
 * replaces the data.
 */

#define FILTERED_MARK "filtered"

struct filtered {
        bool has_gaps; /* it may lack rows of transactions that it counts */
        bool is_marked;
};

/* Reads what an earlier agent has found. */
void filtered_begin(struct agent *a);
/* After each answer of the server. */
void filtered_look(struct agent *a);
extern const struct task_kind filtered_task;

/* --- blocked-commits.c: Commits that wait for a standby must not keep that standby from coming. */

struct blocked_commits {
        unsigned n_rounds;
        unsigned long max_connections; /* the administrator's, while it is raised; else 0 */
};

/* Makes room for the standby's connections and for its copy, as long as commits wait. */
extern const struct task_kind blocked_commits_task;

/*
 * --- links.c: Samples the master's replication connections for acks.c. The process list can block,
 * so a job reads it, and not the health check.
 */

struct links {
        struct acks acks;
        struct instant sampled; /* when the job with the last sample began, or INSTANT_NEVER */
        unsigned long n_standbys; /* as the health check last counted them */
};

/* Takes the number of connected standbys; 0 while commits do not wait. */
void links_count(struct agent *a, unsigned long n);
extern const struct task_kind links_task;

/*
 * --- log-filter.c: Whether the running server keeps changes out of its binary log, so that
 * standbys lack them.
 */

struct log_filter {
        bool is_known;
        char warning[TEXT_SIZE]; /* empty if there is none */
};

extern const struct task_kind log_filter_task;

/* --- kills.c: Commits whose wait for a standby a client has killed. */

extern const struct task_kind kills_task;

/* --- log.c: Keeps the server's log in the state directory small, and follows logrotate. */

extern const struct task_kind log_task, log_reopen_task;

/*
 * --- login.c: A connection keeps the account and the rights that it began with. So the one that
 * watches the server does not tell whether a new one would be let in, and gains nothing by a GRANT.
 */

struct login {
        struct session *session; /* see lending.h */
        bool is_offline; /* MySQL lets in only administrators */
        bool is_full; /* we may have taken the connection that is reserved for them */
        char refusal[TEXT_SIZE]; /* why the server does not let us work; empty if it does */
};

void login_init(struct agent *a);
void login_done(struct agent *a);

/* Logs in anew if it is time, as clients and a promotion have to. */
extern const struct task_kind login_task;
int login_lend(struct agent *a, struct loan *ret);
void login_take_back(struct agent *a, bool is_usable);

/* Whether the server accepts no new client, whoever it is, and has no excuse; and then why. */
bool login_has_failed(struct agent *a, char ret_why[static TEXT_SIZE]);

/* A standby that refuses us cannot take over: says so in @status. */
void login_describe(const struct agent *a, struct status *status);

/* Closes the watching connection if it was last refused for want of a right; tells if it has. */
bool login_drop_outdated(struct agent *a);

/*
 * --- probe.c: Whether the master commits: a small write now and then, on a connection of its own.
 */

struct probe {
        struct session *session;
        unsigned statement; /* that is under way */
        struct instant begun; /* the last write */
        struct instant
                excused; /* the master was last known to commit, or to wait for a good reason */
        uint64_t lsn; /* how far it was then */
        struct instant advanced; /* a client last committed */
        char error[TEXT_SIZE]; /* why the last write has failed */
        unsigned long prepared_id; /* the connection that has our settings */
        bool is_calm; /* the last write has committed, so the next can wait longer */
        bool has_committed; /* since probe_prove() last looked */
        struct instant written; /* start of the last write that committed or lacked a privilege */
        unsigned refusal; /* of the last write, even for a good reason; or 0 */
        char refusal_text[TEXT_SIZE];
};

void probe_init(struct agent *a);
void probe_done(struct agent *a);

/* Begins the next write if it is time. */
extern const struct task_kind test_write_task;
/* See database.try_commit. It goes by the last view. */
bool probe_try(struct agent *a);

/* Gives PROOF_COMMIT. Call it after each look at the server, before probe_has_failed(). */
void probe_prove(struct agent *a);

/*
 * Call it after each look. Returns whether nothing has committed for disk_timeout, neither our write nor a
 * client's.
 */
bool probe_has_failed(struct agent *a, char ret_why[static TEXT_SIZE]);

/*
 * --- proofs.c: The probes of a MariaDB or MySQL server; see actions/agent/report/report.h. Commits
 * are in probe.c.
 */

extern const struct task_kind server_probe;

/* Warns of the settings that work_try_login() has found to differ from the upstream's. */
void drift_take(struct agent *a, struct task *t, const struct work_result *result);

/* Judges a standby's applier by the answer that has just come. */
void replay_look(struct agent *a);

/* The same for its receiver. */
void receiver_look(struct agent *a);

/*
 * --- settle.c: Keeps the members' accounts and the scheduled events in order on a master, while it
 * serves.
 */

extern const struct task_kind settle_task;

/* --- privileged.c: Keeps MariaDB's accounts from writing to a standby. */

extern const struct task_kind privileged_task;

/*
 * --- silence.c: To find a standby's place, MariaDB reads a file of its binary log from the start,
 * and sends nothing meanwhile. A receiver that gives up sooner only makes it begin again. So one
 * that gets a connection and hears nothing on it is given a longer timeout, until it hears
 * something.
 */

struct silence {
        bool is_found;
        bool is_timeout_long;
};

extern const struct task_kind silence_task;

/*
 * --- veto.c: A master that fails our checks is not dead while its standbys receive new
 * transactions from it. Heartbeats do not count: a server that commits nothing any more still sends
 * them.
 */

struct veto {
        struct gtid_set known; /* the master had these when a standby was last heard */
        uint64_t n_known; /* the same as a number, for sets that are partial */
        struct instant until;
};

/* For each look at a master that has failed: whether it is overruled. Asks the standbys anew. */
bool veto_holds(struct agent *a);
extern const struct task_kind veto_task;

/* --- view.c: What the server says of itself, and how it answers. */

#define VIEW_SETTLING (2 * USEC_PER_SEC) /* after a change, for its rows to become visible */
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
        /* the relay log may have more than the server has reported since its start */
        bool has_more;
        /* the source has purged, never had, or cannot read the log that this server needs */
        bool is_purged;
        char system_id[24]; /* of the service, from our own table; or empty */
        uint32_t timeline; /* the epoch of the last mastership that has come here */
        struct gtid_set gtids; /* all that it has, applied or only received */
        uint64_t lsn; /* how many these are */
        uint64_t applied;
        /* the relay log was emptied with commits that may have been acknowledged; @gtids still includes them */
        bool has_discarded;
        char upstream[ADDRESS_SIZE];
        uint16_t upstream_port;
        char receiver_error[TEXT_SIZE];
        unsigned long receiver_errno;
        char applier_error[TEXT_SIZE];
        struct heartbeat_sample heartbeat;
        char heartbeat_refusal[TEXT_SIZE]; /* why the server does not tell its count; or empty */
        char log_index[PATH_SIZE];
        /* a commit waits for an acknowledgement; false while other commits complete */
        bool waits_for_standby;
        uint64_t n_waiting; /* for one at this moment, however briefly */
        bool has_counted; /* @n_standbys is valid; only while nothing is committed */
        unsigned long n_standbys; /* semi-synchronous ones */
        bool is_semi_sync; /* commits need an acknowledgement; valid if @has_counted */
        uint32_t semi_sync_sum; /* changes with the replicas, and if a commit does not wait */
        bool wants_copy; /* another member has asked for a clone of this server */
        const char *filter; /* the name of a replication filter that is set; or NULL */
        unsigned version;
        struct instant asked;
};

struct pulse {
        struct view next; /* the answers so far of the look under way */
        char *written; /* the GTIDs among them, as the server prints them; or NULL */
        struct heartbeat heartbeat;
        struct replay replay;
        struct replay_speed speed;
        struct instant stirred; /* a look last differed from the one before */
        uint32_t stamp; /* of changes_probe, at the last look */
        char *digest; /* the answer to digest_sql before the last whole look; or NULL */
        char excuse[TEXT_SIZE]; /* what is wrong with a master that counts as well all the same */
        bool late; /* the last question took too long */
        bool hurry; /* looks again as soon as the session is free */
};

void view_init(struct agent *a);
void view_done(struct agent *a);
/* Asks the server how it is. */
void view_look(struct agent *a);
/* Asks at once, not at the next tick. */
void view_hurry(struct agent *a);
/* The server is gone or a new one: forget what was known. */
void view_forget(struct agent *a);

/* --- table.c: When each task may run. */

extern const struct task_rule mysql_tasks[];

/* --- service.c */

extern const struct service_ways mysql_service;
