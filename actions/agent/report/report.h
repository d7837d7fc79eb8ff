/* What the agent observes, and reports to failoverd. */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "actions/agent/settings.h"
#include "actions/agent/task.h"
#include "election/base/endpoint.h"
#include "election/base/gtid.h"
#include "election/base/status/facts.h"
#include "election/base/time.h"
#include "system/cadence.h"
#include "system/loop.h"

/* --- status.c: What the agent tells of the server, when it changes and from time to time. */

enum { STATUS_LISTENERS_MAX = 8 };

/* See docs/design/agent-protocol.md. */
struct status {
        const char *state;
        const char *role;
        bool writable, healthy, streaming, frozen;
        struct database_facts facts;
        const char *disk;
        char reason[TEXT_SIZE];
        pid_t postmaster;
        uint64_t postmaster_start;
        char system_id[24];
        uint32_t timeline;
        uint64_t lsn, replayed, epoch;
        /* of databases that have them: all transactions, as the server prints them */
        char gtid[GTID_TEXT_SIZE];
        char upstream[ADDRESS_SIZE];
        unsigned version;
        struct endpoint listeners[STATUS_LISTENERS_MAX];
        size_t n_listeners;
};

/* Sends the status if it differs from the last one, or if @always. */
void status_send(struct agent *a, bool always);
/* At each tick: sends the status. An idle master skips every other one, since its acks show that it lives. */
void status_repeat(struct agent *a);

/* --- reason.c: The findings in a status, and which of them is its reason. An empty @text is no finding. */

/* Lists a finding. The first one becomes the reason. */
void status_find(struct status *s, const char *code, const char *text);
/* Lists a finding. If @is_reason, it goes first and replaces the reason; otherwise the reason is untouched. */
void status_find_as(struct status *s, const char *code, bool is_reason, const char *text);
json_t *status_findings_json(const struct status *s);

/* --- crash-report.c: That the master's database has crashed. */

struct crash_report {
        bool has_run; /* since the last crash; a start that fails is not another one */
        usec_t wall; /* of a crash that the database has not got over; or 0 */
        uint64_t epoch;
};

/* The server, or one of its processes, has died without a shutdown. */
void crash_report_note(struct agent *a);

/* --- health.c */

/*
 * Whether the server is well. The database's module looks at it; `fall` bad looks in a row make it ill, and `rise`
 * good ones well again.
 */

enum look {
        LOOK_GOOD,
        LOOK_BAD,
        /* the server does not answer; after `fall` bad looks, this counts as a hang */
        LOOK_SILENT,
};

struct health {
        struct cadence tick;
        uint64_t n_ticks;
        unsigned good;
        unsigned bad;
        bool has_left_out; /* the last tick has sent no status */
        bool has_counted; /* a bad look since the last check began */
        bool has_result; /* any look since then */
        bool is_between_checks;
        bool healthy;
        bool ill; /* if neither is set, there are too few looks for a verdict */
        bool hung;
        uint64_t work; /* of all its processes, at the last silent look; or 0 */
        struct instant measured; /* when that was */
        struct instant busy_until; /* a server that does not answer is working rather than stuck */
        char reason[TEXT_SIZE];
};

/* The agent ticks at least once a second, to read positions and run tasks. Not every tick is a health check. */
uint64_t health_ticks_per_check(const struct agent *a);
void health_tick(struct agent *a);
/* What a look has found; @reason is what is wrong. */
void health_note(struct agent *a, enum look look, const char *reason);
/* A server that starts or stops is not well, but not ill either. */
void health_wait(struct agent *a, const char *reason);
/* The server is gone or a new one. */
void health_forget(struct agent *a);

/* --- commits.c: When a primary has last committed, and when a new one does so first. */

struct test_commits {
        bool is_awaited; /* a new primary has not completed its first test commit */
        struct instant opened;
        struct loop_timer timer;
        struct instant last; /* the last known commit */
        struct instant answered; /* a look at the primary was last good; NEVER: it is a standby */
        uint64_t lsn; /* at the last look */
};

void commits_init(struct agent *a);
/* A step begins that makes the server writable. */
void commits_expect(struct agent *a);
/* That step has ended: begins the test commits. */
void commits_try(struct agent *a);
/* After each good look at the server. */
void commits_look(struct agent *a);

/* --- stall.c: For how long commits have waited for standbys in vain. */

struct stall {
        struct instant measures_since, measures_until;
        struct loop_timer timer;
        struct instant seen; /* the last look, and what it found: */
        bool clients_wait;
        uint64_t acknowledged;
        usec_t length; /* 0 while nothing is measured */
};

void stall_init(struct agent *a);
/* Looks at a primary many times a second, for a short while. */
void stall_measure(struct agent *a);
/* After each look at the server. @acknowledged is any number that changes when commits are released. */
void stall_see(struct agent *a, bool clients_wait, uint64_t acknowledged);

/* --- disk.c: Whether the disks under the database take writes. */

enum disk_state {
        DISK_WELL,
        DISK_REFUSES, /* full, read-only, or failing */
        DISK_HANGS,
};

/* What is left on a disk, over time. */
struct disk_space {
        struct instant since;
        uint64_t marked; /* bytes that were left then */
        uint64_t used; /* in the window before */
        uint64_t size, room; /* bytes at the last look; 0: there was none */
};

struct disk {
        enum disk_state state;
        char reason[TEXT_SIZE]; /* also set while the disk is only slow or nearly full */
        struct process *writer;
        struct instant begun; /* when the last test write began */
        struct instant moved; /* the log reached the disk, or the write began */
        uint64_t lsn;
        bool on_log; /* the test write has reached the log's disk */
        bool was_late;
        enum disk_state found; /* the worst result of the running test */
        char found_reason[TEXT_SIZE];
        struct disk_space spaces[2]; /* of the data directory, of the log */
};

/* Begins to write if it is time, and looks at the write under way. */
void disk_look(struct agent *a);

/* --- upgrade.c: Whether the programs of the server were replaced while it runs. */

struct upgrade {
        bool is_due; /* the server needs a restart to run the new programs */
        struct instant again; /* the next test of the new program; NEVER: none is replaced */
        struct process *trial;
};

/* Looks at the program that the server runs. */
void upgrade_look(struct agent *a);
/* The server is gone. */
void upgrade_forget(struct agent *a);

/* --- proofs.c */

/*
 * The agent's proofs (election/base/status/proofs.h). Each database has its own probes, and tells their
 * results here. They go into the status, and have no effect on health or on any step.
 */

#define PROOF_COMMIT_INTERVAL (4 * USEC_PER_SEC)
#define PROOF_INTERVAL (7 * USEC_PER_SEC) /* of the other probes */
#define PROOF_CALM_INTERVAL                                                                        \
        (50 * USEC_PER_SEC) /* of their jobs, while they pass and nothing changes */
#define PROOF_QUIET_INTERVAL (32 * USEC_PER_SEC) /* longer than the memory of "ufw limit" */
#define PROOF_LIMIT (10 * USEC_PER_SEC) /* of a probe's job */
#define PROOF_SLACK (10 * USEC_PER_SEC) /* by which a result may be late */

struct proofs {
        struct proof list[PROOF_KINDS]; /* without age and ttl */
        struct instant at[PROOF_KINDS];
        struct instant failing_since[PROOF_KINDS]; /* or INSTANT_NEVER */
        struct instant
                doubted[PROOF_KINDS]; /* the first change after the result; or INSTANT_NEVER */
        uint32_t situation; /* a checksum of the server's role and upstream */
};

/*
 * Whether a node that replicates takes no new connection. A firewall that limits their rate counts
 * each further attempt, so the probe keeps quiet for a while.
 */
bool proof_is_shut_out(const struct agent *a, enum proof_kind kind);

/* A failure counts only once it has lasted a few seconds. Until then the last result stands. */
void proof_pass(struct agent *a, enum proof_kind kind, const char *text);
void proof_fail(struct agent *a, enum proof_kind kind, const char *text);
void proof_deny(struct agent *a, enum proof_kind kind, const char *text);
void proof_skip(struct agent *a, enum proof_kind kind, const char *text);
void proof_replay_is_delayed(struct agent *a, const char *text);
void proof_commit_waits(struct agent *a, enum commit_wait wait, const char *text);

/* The on_done() of a task whose job calls work_prove(). */
void proofs_take(struct agent *a, struct task *t, const struct work_result *result);

/* The rows that run the database's stamp, try_login and find_streaming. */
extern const struct task_kind changes_probe, credentials_probe, standbys_probe;

/* --- proof-list.c: Which proofs apply, and how the status lists them. */

/* Whether our server runs, in a role to which @kind applies. */
bool proof_is_relevant(const struct agent *a, enum proof_kind kind);
/* The extra time that PROOF_STANDBYS gets, because the standbys are visited in turn. */
usec_t proof_time_for_standbys(const struct agent *a);
/* Something has changed, so the results expire unless their probes soon confirm them. */
void proofs_doubt(struct agent *a);
/* The last result no longer says anything. */
void proof_forget(struct agent *a, enum proof_kind kind);
/* Forgets the proofs that do not apply to the server's present role, and returns all of them. */
json_t *proofs_json(struct agent *a);
