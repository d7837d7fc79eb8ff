/*
 * What is wrong with a cluster, judged from one member's status. These are the only such rules:
 * failoverctl, the monitoring plugin and the metrics select from the list and print it.
 *
 * Pure: JSON in, JSON out. Any key of the status may be missing.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>

#include "election/base/status/conditions.h"

/* The names are an interface. */
enum problem_code {
        PROBLEM_REMOVED,
        PROBLEM_FORMER_MEMBER,
        PROBLEM_NO_QUORUM,
        PROBLEM_NOT_CURRENT,
        PROBLEM_NOT_VOTING,
        PROBLEM_MEMBER_UNREACHABLE,
        PROBLEM_MEMBER_SILENT,
        PROBLEM_MEMBER_DUPLICATED,
        PROBLEM_MAINTENANCE,
        PROBLEM_LINK,
        PROBLEM_PACKET_LOSS,
        PROBLEM_GOSSIP_PORT,
        PROBLEM_MEMBERS_DIFFER,
        PROBLEM_HOST_NAME,
        PROBLEM_CONFIG_INVALID,
        PROBLEM_CONFIG_BEHIND,
        PROBLEM_CERTIFICATE,
        PROBLEM_LOG_DISK,
        PROBLEM_DISK_LOW,
        PROBLEM_CLOCK_OFFSET,
        PROBLEM_FENCE_DEVICE,
        PROBLEM_WATCHDOG,
        PROBLEM_NOT_CLOSED,
        PROBLEM_ETCD,

        PROBLEM_TWO_MASTERS,
        PROBLEM_FENCED,
        PROBLEM_FENCE_FAILED,
        PROBLEM_DEPOSED,
        PROBLEM_NO_MASTER,
        PROBLEM_MASTER_NOT_SERVING,
        PROBLEM_HANDOVER_PENDING,
        PROBLEM_PAUSED,
        PROBLEM_CANNOT_FAIL_OVER,
        PROBLEM_NODE_SILENT,
        PROBLEM_REPEATED_CRASHES,
        PROBLEM_PROCEDURE_RUNNING,
        PROBLEM_PROCEDURE_UNFINISHED,

        PROBLEM_DATABASE_ABSENT,
        PROBLEM_DATABASE_DOWN,
        PROBLEM_DATABASE_UNHEALTHY,
        PROBLEM_DATABASE_WARNING,
        PROBLEM_DATABASE_NOTE,
        PROBLEM_DATABASE_OUTDATED,
        PROBLEM_DATABASE_DISK,
        PROBLEM_NOT_WRITABLE,
        PROBLEM_REJOINING,
        PROBLEM_NOT_STREAMING,
        PROBLEM_REJOIN_FAILS,
        PROBLEM_STANDBY_LAGS,
        PROBLEM_DIVERGED,
        PROBLEM_LOCAL_SLOTS,
        PROBLEM_STRANDED_SLOTS,

        PROBLEM_COMMITS_BLOCKED,
        PROBLEM_UNPROTECTED,
        PROBLEM_TOO_FEW_STANDBYS,
        PROBLEM_ONE_SITE,
        PROBLEM_SYNC_BYPASSED,
        PROBLEM_REPLICATION_DIFFERS,
        PROBLEM_OPTIONS_DIFFER,

        PROBLEM_ADDRESS,
        PROBLEM_MASTER_UNREACHABLE,
        PROBLEM_ADDRESS_STRAY,
        PROBLEM_ADDRESS_CONFLICT,
        PROBLEM_ADDRESSES_DIFFER,
        PROBLEM_GATE,
        PROBLEM_ELASTIC_IP,
        PROBLEM_CHECK_FAILING,
        PROBLEM_CHECK_WARNING,
        PROBLEM_CHECK_IGNORED,
        PROBLEM_HOOK_FAILED,
        PROBLEM_HOOK_UNUSABLE,
        PROBLEM_COMMIT_FAILS,
        PROBLEM_SETTINGS_INVALID,
        PROBLEM_SETTINGS_NOT_APPLIED,
        PROBLEM_CREDENTIALS_FAIL,
        PROBLEM_REPLAY_STALLED,
        PROBLEM_CANNOT_PROMOTE,
        PROBLEM_STANDBY_STALLED,
        PROBLEM_STANDBY_CLOSED,
        PROBLEM_REPLAY_DELAYED,
        PROBLEM_CONNECTIONS_FULL,
        PROBLEM_EVIDENCE_PENDING,
        PROBLEM_EVIDENCE_MISSING,
        PROBLEM_EVIDENCE_UNPROVED,
        PROBLEM_CODES,
};

enum problem_severity {
        PROBLEM_NOTICE, /* passes within seconds, or is no fault; no reason for an alarm */
        PROBLEM_WARNING,
        PROBLEM_CRITICAL,
        PROBLEM_SEVERITIES,
};

/* "make docs" writes docs/reference/problems.md from these. */
struct problem_kind {
        const char *name;
        enum problem_severity severity, severity_on_master;
        const char *advice, *meaning;
};

extern const struct problem_kind problem_kinds[PROBLEM_CODES];

/*
 * Returns a new array of { code, severity, service, node, text, advice }. Service and node can be
 * null.
 */
json_t *problems_find(const json_t *status);

/*
 * What the verdict rests on, as a new array of { kind, service, node, state, age_ms, text }. It
 * judges nothing by itself: @problems are those of @status.
 */
json_t *problems_evidence(const json_t *status, const json_t *problems);

#define PROBLEM_ETCD_CERTIFICATE_ADVICE "renew cert_file of the etcd block; that needs no restart"
#define PROBLEM_COMPACTION_ADVICE "start etcd with --auto-compaction-retention=1h"

/* Only those of etcd's space, from an object with "size", "quota" and "compacted". */
json_t *problems_of_etcd_space(const json_t *etcd);

/* Only those of synchronous replication, from any object with the key "replication". */
json_t *problems_find_in_replication(const json_t *object, const char *service);

/* A new array of phrases that say in what the cluster is open. */
json_t *problems_open_parts(const json_t *status);

/* Appends that the configuration of @node does not load, because of an error at @place. */
void problems_add_invalid_config(json_t *list, const char *node, const char *place);

/*
 * For people: a new array in which a member's absence is one problem, with its consequences as
 * "effects", and as severe as the worst of them. Unless @service is NULL, other services are left out.
 * So is a service's running procedure, which is among its activities.
 */
json_t *problems_by_cause(const json_t *list, const char *service);
/* The advice of @problem if it was made for this case, and is not just that of its code; or NULL. */
const char *problem_special_advice(const json_t *problem);

/* For people: if @status has several services, each text in @list is made to name its own. */
void problems_name_services(json_t *list, const json_t *status);

const char *problem_code_name(enum problem_code code);
const char *problem_severity_name(enum problem_severity severity);

bool problem_is(const json_t *problem, enum problem_code code);
/* Whether it is a notice only because planned work causes it. */
bool problem_is_planned(const json_t *problem);
/* A severity of a later version counts as a warning. */
enum problem_severity problem_severity(const json_t *problem);

/*
 * Sets "headline" in @status and in each of its services: { state, level, severity, title, text, loss,
 * verdict }. The state is "served", "not_served" or "unknown". The level is "ok", "warning" or, if
 * clients are not served, "critical". The severity, which chooses a color, is also "critical" with
 * a critical problem. The others are sentences, and text and loss can be empty.
 * Also sets "unreachable" in each node whose last report no longer proves anything.
 * Each service gets "activities": see problems_activities().
 * Each service with a history gets "unacknowledged", which counts the losses that its headline tells.
 */
void problems_add_headlines(json_t *status, const json_t *problems);

/* The details of such an event are a format: { "losses": [ the time_ms of each loss or doubt ], "by": WHO }. */
#define PROBLEMS_ACKNOWLEDGED_KIND "acknowledged"
/* A former master has found nothing that its successor lacks: { "mastership": EPOCH }. */
#define PROBLEMS_COMPARED_KIND "compared"
/* The master's database has crashed: { "epoch": EPOCH }. */
#define PROBLEMS_CRASH_KIND "crash"

/*
 * Adds to the entries of both lists what follows from the others: "summary", "label", "ordered_by",
 * "unprotected_ms", "loss", and "folded" if another entry tells the same. Call it once. The
 * @changes are oldest first, and so are the @events of each kind.
 */
void problems_explain_history(const json_t *changes, const json_t *events, bool has_database);
/* What a display says of an entry, also of one from a member that explains nothing. */
const char *problems_summary(const json_t *entry);
const char *problems_label(const json_t *entry);

/* @entry is a "lost" event, or a change whose loss is not known. */
bool loss_is_acknowledged(const json_t *events, const json_t *entry);

/* A new value for a service's "recent" (see openapi.json), from its explained @history. */
json_t *problems_recent(const json_t *history);
/* The newest entry of the service's "recent.crashes", or NULL. */
const json_t *problems_last_crash(const json_t *service);

/* For a change of master in the history: a word such as "failover" or "switchover". */
const char *problems_change_kind(const json_t *change);
/* How long the service had no master before it; -1 if its steps do not tell. */
json_int_t problems_outage_msec(const json_t *change);

/* The state of a node for people, to whom "fenced" would mean the opposite. */
const char *problems_state_words(const char *state);
/* The state of its database for people. One on another port is "hung" only to its agent. */
const char *problems_database_words(const json_t *node);

/* The first problem in @list that keeps the member from judging @service, or NULL. */
const json_t *problems_blinding(const json_t *list, const json_t *service);

/*
 * Returns a new copy of the service's "can_failover" that agrees with @list. Its "code" names the
 * problem that stands in the way. Manual mode and a single node are a "no" without a code. Its
 * "notice" says what a failover would leave behind.
 */
json_t *problems_can_failover(const json_t *list, const json_t *service);

/* The problem in @list that names the slots which would stay behind on the master of @service, or NULL. */
const json_t *problems_local_slots(const json_t *list, const json_t *service);
/* Whether a crashed server is first restarted in place: by on_crash, or to keep logical slots or commits. */
bool problems_restarts_in_place(const json_t *service);

/* Why a switchover to @node is unwise by the problems in @status, although the master would try it; or NULL. */
const char *problems_switchover_hazard(const json_t *status, const char *service, const char *node);

/* The service of that @name, removed or not; or NULL. */
const json_t *problems_service_named(const json_t *status, const char *name);

/* activities.c */

/*
 * What is under way or scheduled in @service, as a new array of { kind, state, node, text, ordered_by,
 * ordered_ms, due, progress, waits_for, disturbed_by }; see openapi.json.
 */
json_t *problems_activities(const json_t *status, const json_t *service);
/* The entry of the service's "activities" that the order @verb would disturb, or NULL. */
const json_t *problems_disturbed_activity(const json_t *service, const char *verb);

/* authors.c */

struct problem_commands {
        const json_t *of_service, *of_cluster; /* explained events */
        json_int_t now_msec;
        bool master_gives_way; /* by its report */
};

/* Adds "ordered_by" and "ordered_ms" to the orders in @service, where the history has their commands. */
void problems_name_authors(json_t *service, const struct problem_commands *c);

/* resume.c */

/* Sentences, as a new string. @service has its headline, and @verdicts are those of why-not. */
json_t *problems_foresee_resume(const json_t *service, const json_t *verdicts);

/* procedures.c */

enum { PROBLEM_TEXT_SIZE = 512 };

#define PROBLEM_BOOTSTRAP_BINDS "a database that is set up halfway would not start"

/* What a command needs for itself. */
struct problem_claim {
        const char *node; /* or "" */
        bool covers_service; /* all other nodes too */
        const char *procedure; /* its name; NULL for a switchover */
        const char *runner; /* of its own record; or NULL */
};

/* Appends those of the "procedures" of @service. Without a @status, their age is not told. */
void problems_of_procedures(json_t *list, const json_t *status, const json_t *service);
/* Whether something runs that @claim would disturb. If so, @ret names it, and who has ordered it. */
bool problems_find_conflict(const json_t *status, const json_t *service,
                            const struct problem_claim *claim, char ret[static PROBLEM_TEXT_SIZE]);
/* The command of an entry of a service's "procedures", with its node, author and age. Returns @ret. */
const char *problems_name_procedure(const json_t *status, const json_t *record,
                                    char ret[static PROBLEM_TEXT_SIZE]);

/* For an entry of a service's "nodes". */
bool problems_node_has(const json_t *node, enum condition condition);
bool problems_node_is_delayed(const json_t *node);
bool problems_node_is_silent(const json_t *service, const json_t *node);
bool problems_streams_from_master(const json_t *service, const json_t *node);
