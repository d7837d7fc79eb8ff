/*
 * The keys below STORE_SYSTEM_DIRECTORY in which a service's orders and history are, and what stands in them. Members
 * of all versions read them, and so does whoever looks at the store: this is a format.
 *
 *      order/SERVICE           TYPE EPOCH TARGET [MARKS]       switchover or failover; a target of 0 is the best node
 *      result/SERVICE          EPOCH ok|failed TEXT            how the last order ended; see base/status/outcome.h
 *      schedule/SERVICE        EPOCH TARGET WALL [MARKS]       a switchover from that mastership at that time
 *      restart/SERVICE         NODE STAGE TEXT                 asked, running, ok or failed: a restart ordered elsewhere
 *      paused/SERVICE          1|keep|alone                    only while the service is paused
 *      follows/SERVICE         1                               only while the service is a standby cluster
 *      stale/SERVICE           EPOCH NODES                     these must be cloned from a later master; a bit for each
 *      kept/SERVICE            EPOCH INCARNATION [STAMP]       this master may go on without a quorum; a respite has a TTL
 *      removed/SERVICE         MASTER EPOCH                    until a grant after that epoch, unless it is 0
 *      bystanders/SERVICE      EPOCH INCARNATION NODES         with etcd: these expire no lease of the service
 *      sync/SERVICE            EPOCH MASTER MEMBERS COPIES FLOOR STANDBYS NUMBER SINCE
 *                                                              struct sync_record; sets have a bit for each node
 *      fencing/SERVICE         EPOCH NODE END SUCCESSOR_EPOCH TURN FAILURES
 *                                                              struct fencing_record
 *      upgrade/SERVICE         ID STAGE EPOCH MASTER FROM TO FORCE STANDBYS LAST ENDED WALL PAUSE LINEAGE; TEXT
 *                                                              struct upgrade_record; see below
 *      history/SERVICE/NUMBER  EPOCH NODE WALL TOOK TEXT       a change of master; times in microseconds
 *      last-master/SERVICE     NODE                            the last one in the history, once that has been empty
 *      maintenance/NODE        1                               that member takes no service
 *      restarting/NODE         1|STAMP                         with a TTL: failoverd restarts there; STAMP asks for a respite
 *      restarting/NODE         return                          with a TTL: its maintenance has just ended
 *
 * The MARKS are "force", "accept-loss", and in an order "from=NODE" for the master when it was given. The TEXT of a
 * restart that is asked for is "force" or empty.
 *
 * The LINEAGE of an upgrade is ID LINKED STRAGGLERS ORIGIN VERSIONS. LAST and ORIGIN are SYSTEM_ID TIMELINE LSN, and
 * VERSIONS are separated by commas. Later versions may add fields before the semicolon.
 *
 * The TEXT of a change begins with "[CAUSE] ", unless it is one of the sentences that imply their cause. Earlier
 * versions write only those sentences, and show the prefix as part of the text. They do the same with its account:
 *
 *      TEXT [from=NODE trigger=NAME certainty=NAME behind=NUMBER bytes|transactions unseen=TIME crashed doubt=WHY] DETAIL
 *
 * The word "crashed" is there only after a crash of the database, and "doubt" only if there is one. It can be
 * followed by "emptied" for unlogged tables, and "stranded" for logical slots.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "election/base/names.h"
#include "election/base/time.h"
#include "election/events/events.h"
#include "election/failover/failover.h"

enum {
        SERVICE_KEY_PATH_SIZE = 128, /* with the final NUL, as all of these */
        SERVICE_KEY_VALUE_SIZE = FAILOVER_REASON_SIZE + 2 * ACCOUNT_DETAIL_SIZE + 384,
};

#define SERVICE_RESTART_FORCED "force"
#define SERVICE_RESTARTING_RETURN "return"
#define SERVICE_PAUSE_PLAIN "1"
#define SERVICE_PAUSE_KEEPS "keep"
#define SERVICE_PAUSE_ALONE "alone"

enum service_key {
        SERVICE_KEY_ORDER,
        SERVICE_KEY_RESULT,
        SERVICE_KEY_SCHEDULE,
        SERVICE_KEY_RESTART,
        SERVICE_KEY_PAUSED,
        SERVICE_KEY_FOLLOWS,
        SERVICE_KEY_STALE,
        SERVICE_KEY_DEPOSED,
        SERVICE_KEY_KEPT,
        SERVICE_KEY_REMOVED,
        SERVICE_KEY_BYSTANDERS,
        SERVICE_KEY_SYNC,
        SERVICE_KEY_FENCING,
        SERVICE_KEY_UPGRADE,
        SERVICE_KEY_HISTORY, /* a directory */
        SERVICE_KEY_LAST_MASTER,
        SERVICE_KEY_MAINTENANCE, /* these two are named after a member */
        SERVICE_KEY_RESTARTING,
};

void service_key_path(enum service_key key, const char *service,
                      char ret[static SERVICE_KEY_PATH_SIZE]);

/* Texts that were read point into the value. */

struct service_result {
        uint64_t epoch; /* of the mastership that the order was for */
        bool ok;
        const char *text;
};

struct service_schedule {
        uint64_t epoch;
        node_id target;
        uint64_t wall; /* since 1970 */
        bool is_forced, accepts_loss;
};

enum service_restart_stage {
        SERVICE_RESTART_ASKED,
        SERVICE_RESTART_RUNNING,
        SERVICE_RESTART_OK,
        SERVICE_RESTART_FAILED,
        SERVICE_RESTART_STAGES,
};

extern const char *const service_restart_stage_names[SERVICE_RESTART_STAGES];

struct service_restart {
        node_id node;
        enum service_restart_stage stage;
        const char *text;
};

struct service_change {
        uint64_t epoch;
        char node[NAME_SIZE]; /* the new master */
        uint64_t wall; /* since 1970 */
        usec_t took;
        enum failover_cause cause;
        char text[FAILOVER_REASON_SIZE];
        struct failover_account account;
};

/* @from may be nobody. */
void service_order_print(const struct failover_order *order, node_id from,
                         char ret[static SERVICE_KEY_VALUE_SIZE]);
void service_result_print(const struct service_result *result,
                          char ret[static SERVICE_KEY_VALUE_SIZE]);
void service_change_print(const struct service_change *change,
                          char ret[static SERVICE_KEY_VALUE_SIZE]);
void service_schedule_print(const struct service_schedule *schedule,
                            char ret[static SERVICE_KEY_VALUE_SIZE]);
void service_restart_print(const struct service_restart *restart,
                           char ret[static SERVICE_KEY_VALUE_SIZE]);
void service_sync_print(const struct sync_record *record, char ret[static SERVICE_KEY_VALUE_SIZE]);
void service_fencing_print(const struct fencing_record *record,
                           char ret[static SERVICE_KEY_VALUE_SIZE]);
void service_upgrade_print(const struct upgrade_record *record,
                           char ret[static SERVICE_KEY_VALUE_SIZE]);

/* False if @value, which may be NULL, is none. An order's id is not part of it. */
bool service_order_parse(const char *value, struct failover_order *ret);
/* Nobody, if the order does not say. */
node_id service_order_parse_from(const char *value);
bool service_result_parse(const char *value, struct service_result *ret);
bool service_change_parse(const char *value, struct service_change *ret);
bool service_schedule_parse(const char *value, struct service_schedule *ret);
bool service_restart_parse(const char *value, struct service_restart *ret);
bool service_sync_parse(const char *value, struct sync_record *ret);
bool service_fencing_parse(const char *value, struct fencing_record *ret);
bool service_upgrade_parse(const char *value, struct upgrade_record *ret);

/* What an order to pause writes into paused/SERVICE. */
const char *service_pause_value(enum node_order_type type);
/* Whether the pause @stored, which may be NULL, promises all that @wanted does. */
bool service_pause_includes(const char *stored, const char *wanted);
