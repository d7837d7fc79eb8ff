/* What both the event loop and the jobs use. */
#pragma once

#include <mysql.h>
#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/cluster.h"
#include "actions/agent/settings.h"
#include "election/base/gtid.h"
#include "election/base/time.h"

/*
 * --- acks.c: Whether the semi-synchronous standbys are known to acknowledge. Only a logged commit
 * asks them to, and the agent makes none. So a client's acknowledged commit counts for as long as
 * the same replication connections live and semi-synchronous replication stays on. Pure.
 */

struct acks_sample {
        /* Identifies the replication connections. 0: there are none, or commits do not wait. */
        uint64_t links;
        uint64_t n_acknowledged; /* commits; can start again from zero */
};

struct acks {
        struct acks_sample last;
        bool is_proved;
};

/* @a starts zeroed. */
void acks_note(struct acks *a, const struct acks_sample *sample);

/* --- binlog.c: What the files of a binary log tell while no server runs. */

/*
 * Whether the last server has left its binary log open, as a crash does. It reads only a few bytes, so the
 * event loop may call it. @index lists the log's files; relative names are in @data_dir.
 */
bool binlog_is_open(const char *data_dir, const char *index);
/* Marks the log as open, as a crash leaves it. Returns 0, -EALREADY or another negative errno. */
int binlog_reopen(const char *data_dir, const char *index);

/*
 * Removes a torn transaction from the end of MariaDB's log, unless it may have changed the data. Returns 1 if it
 * has, 0, or a negative errno.
 */
int binlog_trim(const char *data_dir, const char *index, bool *ret_hides_change);
/* The same for a torn event at the end of either server's relay log. */
int binlog_trim_relay_log(const char *data_dir, const char *index);

/* All transactions of a log that was closed. @base is its path without a number. Returns 0 or a negative errno. */
int binlog_read_end(const char *base, struct gtid_set *ret);

/*
 * --- heartbeat.c: Whether a standby still hears from its master. An idle master sends heartbeats,
 * so a receiver that is connected and gets nothing has a dead link. Pure: the caller brings the
 * time.
 */

/* On a channel that failoverd has set up. */
enum {
        HEARTBEAT_PERIOD_SECONDS = 1,
        HEARTBEAT_TIMEOUT_SECONDS = 4, /* of silence, after which the receiver connects again */
};

/* What the server says of its receiver. Both counters can start again from zero. */
struct heartbeat_sample {
        uint64_t count; /* of heartbeats */
        uint64_t place; /* in the master's log file; a busy master sends no heartbeats */
        usec_t period; /* 0: there are none */
};

struct heartbeat {
        bool has_sample;
        struct heartbeat_sample last;
        struct instant heard; /* when a counter last changed, or was first read */
};

enum heartbeat_verdict {
        HEARTBEAT_HEARD, /* something has arrived since the previous sample */
        HEARTBEAT_AWAITED, /* too soon to tell */
        HEARTBEAT_RARE, /* the silence is long, but the period allows it */
        HEARTBEAT_LOST,
};

/* @h starts zeroed. */
enum heartbeat_verdict heartbeat_judge(struct heartbeat *h, const struct heartbeat_sample *sample,
                                       struct instant now);

/*
 * --- locks.c: How a server's process is recognized: by its name, and by the locks that it holds on
 * the data.
 */

extern const struct cluster_signs mysql_signs;

/* --- own-settings.c: What only MariaDB's agent reads from its hello. */

enum tls_mode { TLS_DISABLE, TLS_PREFER, TLS_REQUIRE, TLS_VERIFY };

/* For connections to other members. A path may be empty. */
struct tls_files {
        enum tls_mode mode;
        char rootcert[PATH_SIZE], cert[PATH_SIZE], key[PATH_SIZE];
};

struct own_settings {
        struct tls_files tls;
        char server[PATH_SIZE]; /* the program; empty: none was found */
        char socket[PATH_SIZE];
        char config_file[PATH_SIZE]; /* read instead of the usual option files; or empty */
        bool syncs_relay_log; /* while this standby acknowledges commits */
        uint16_t copy_port; /* where this member takes a copy of the primary, and offers its tail */
};

extern const struct settings_kind mysql_settings;

/* --- client.c */

/* Like mysql_init(NULL), for a handle that is to log in. */
MYSQL *client_new(void);
/* As mysql_error(), in other words where those mislead. */
const char *client_error(MYSQL *m);

/* --- tls.c: TLS in the client library. */

/* Before @m connects. Returns false without memory. */
bool tls_apply(MYSQL *m, const struct tls_files *files, enum tls_mode mode);

/* Whether a login has failed with @error because of TLS, or for the lack of it. */
bool tls_is_error(unsigned error);

/* --- rights.c: What our accounts may do in the database, and no more. */

/* Names as GRANT takes them and as information_schema shows them, separated by ", ". */
struct right {
        const char *names;
        const char *on;
        /* the server versions that have it: @since <= version < @until; 0 is no bound */
        unsigned since, until;
};

/* Of one family of servers; NULL at the end of its lists. */
struct rights {
        const char *client; /* the program that takes the statements */
        const char *const *preparation; /* statements before the accounts; or NULL */
        /* the authentication clause that admits only the system user of the same name */
        const char *by_socket;
        const char *password_options; /* exempt an account from expiry and from rules on reuse */
        const struct right *agent; /* of the user who owns the server, through its socket */
        /* what the agent needs besides to run events on the master; NULL: nothing */
        const char *scheduler;
        const struct right *members; /* of replication_user, from each member's address */
        /* replication_user's additional rights to monitor a server, even a full one */
        const struct right *monitor;
        /* the agent's additional rights for a flashback; NULL if the family has none */
        const struct right *flashback;
        /* its additional rights to keep other accounts from writing to a standby; or NULL */
        const struct right *revocation;
};

extern const struct rights rights_mariadb, rights_mysql;

/* The first entry from @right on that applies to servers of @version; NULL if there is none. */
const struct right *right_for(const struct right *right, unsigned version);

/* --- rows.c: Reading what the server answers. */

#define ROWS_UNKNOWN_READ_ONLY                                                                     \
        "the server reports read_only = '%.40s', which failoverd does not know"

/* The value of the column that is called @name; empty if there is none, or it is null. */
const char *rows_text(MYSQL_RES *result, MYSQL_ROW row, const char *name);

/* By a value of read_only: 1 if the server is closed, 0 if it is open, or -EPROTO if it is unknown. */
int rows_parse_read_only(const char *value);

/* Whether @word is in a list like "1, 22, 3". */
bool rows_list_has(const char *list, const char *word);

/* The first column of a replica's status by which it leaves out or moves changes; or NULL. */
const char *rows_find_filter(MYSQL_RES *result, MYSQL_ROW row);

/* A receiver's error without the account and the retry counts that precede a failure to connect. */
const char *rows_receiver_cause(const char *error);

/* Adds what a server prints as "0-1-5,1-2-7"; nothing if it is not that. */
void rows_add_gtids(struct gtid_set *set, const char *text);

/*
 * Which transactions of @a are not in @b. Both are as a server prints them, and may have more UUIDs
 * than fit into a set. Returns 0, or -EINVAL.
 */
int rows_subtract_gtids(const char *a, const char *b, struct gtid_set *ret, uint64_t *ret_n);

/*
 * A MySQL master sends a transaction before it counts it as executed, and may wait long in between. Returns those as a
 * set like "UUID:5:6", which the caller frees. @owned is its UUID, a blank, and gtid_owned; or empty.
 */
char *rows_find_committing(const char *owned);

/* Adds @received to @set, which was read from @written, so that no transaction counts twice. */
void rows_add_received(struct gtid_set *set, const char *written, const char *received);

/*
 * --- tables.c: What failoverd keeps in the database itself, so that every standby and every copy
 * has it.
 */

#define SCHEMA "failoverd"
#define TABLE_SERVICE SCHEMA ".service" /* one row: system_id, a number that only these data have */
#define TABLE_COPIES SCHEMA ".copies" /* one row for each that a member wants from the primary */
#define TABLE_MASTERSHIPS SCHEMA ".masterships" /* one row for each: epoch, node, since */
/* One row for each scheduled event that is on at the master: db, name. One without names: its scheduler is on. */
#define TABLE_EVENTS SCHEMA ".events"
/* One row for each standby that verify has found to differ: standby, master. See differences.c. */
#define TABLE_DIFFERENCES SCHEMA ".differences"

extern const char *const tables_sql[]; /* makes those that are missing; NULL at the end */

/* --- service-lines.c: What "failoverctl settings" has stored. */

enum { SERVICE_LINES_MAX = 100, SERVICE_VALUE_MAX = 2000 /* bytes */ };

/* A new object with each option's value under its name, which has underscores. Or NULL, and @why names the line. */
json_t *service_lines_parse(const char *text, char why[static TEXT_SIZE]);

/* The other name that the variable of @option may have, or @option. */
const char *service_lines_alias(const char *option);

/* --- service-names.c */

enum service_name {
        SERVICE_NAME_SAFE,
        SERVICE_NAME_TRUSTED, /* it needs service_settings = true */
        SERVICE_NAME_MANAGED, /* by failoverd */
        SERVICE_NAME_LOCAL, /* or unknown */
};

enum service_name service_name_judge(const char *name);
