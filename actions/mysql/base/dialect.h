/* How a server wants to be spoken to: what differs between the families stands in one table. */
#pragma once

#include <mysql.h>

#include "actions/agent/work.h"
#include "actions/mysql/base/base.h"

#define EXAMPLES "/usr/share/doc/failoverd/examples/" /* of option files */
#define DIALECTS "failoverd supports MariaDB 10.5 or later and MySQL 8.0.26 or later"

#define SQL_MODE "sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION'"

/*
 * The first statement of each connection, so that no default of the server changes what the others
 * mean, cuts their answers short, or ends a connection that is idle during a clone. MariaDB skips
 * comments that are for MySQL 8.
 */
#define SESSION_SETUP                                                                              \
        "SET NAMES utf8mb4, SESSION " SQL_MODE ", autocommit = ON, completion_type = 'NO_CHAIN',"  \
        " wait_timeout = 2147483, lc_messages = 'en_US', time_zone = '+00:00',"                    \
        " sql_safe_updates = OFF, sql_select_limit = 18446744073709551615,"                        \
        " max_join_size = 18446744073709551615, group_concat_max_len = 1048576,"                   \
        " @named = get_lock(concat('failoverd.', connection_id()), 0)"                             \
        " /*M! , max_statement_time = 0, old_passwords = OFF, idle_transaction_timeout = 0,"       \
        " idle_readonly_transaction_timeout = 0, idle_write_transaction_timeout = 0 */"            \
        " /*!80000 , max_execution_time = 0 */"

/* Before a statement with a password. Audit plugins mask it themselves, and so does MySQL's slow log. */
#define GENERAL_LOG_OFF "SET SESSION sql_log_off = ON"
#define SLOW_LOG_OFF "SET SESSION slow_query_log = OFF"

/*
 * A condition for the process list. Our sessions mark themselves with a named lock, because program_name
 * shows only in the performance schema, which is often off.
 */
#define SESSION_IS_OURS "(is_used_lock(concat('failoverd.', id)) <=> id)"

/* The columns of state_sql. */
enum state_column {
        STATE_IS_READ_ONLY,
        STATE_OWNED, /* see owned_sql; it is read first, so that no transaction slips through */
        STATE_WRITTEN, /* all transactions of the binary log, as a set of GTIDs */
        STATE_LOG_INDEX, /* the file that lists the files of the binary log */
        STATE_VERSION,
        STATE_COLUMNS,
};

/* An option that the server has to find in its files whenever it starts, whoever starts it. */
struct needed_option {
        const char *name; /* as "--verbose --help" prints it */
        const char *line; /* as a person writes it */
};

/* An option that is not required, but whose absence does harm in some failure. */
struct advised_option {
        const char *name, *value; /* as above; the value is matched as a prefix */
        const char *line;
        const char *why; /* what may happen without it */
};

enum {
        NEEDED_OPTIONS_MAX = 8,
        ADVISED_OPTIONS_MAX = 6,
        COPY_PROGRAMS_MAX = 3,
        START_ARGS_MAX = 9,
        PASSWORD_SIZE = 128, /* with the final NUL */
};

struct dialect {
        /* where the difference takes code, not just other SQL */
        enum { FAMILY_MARIADB, FAMILY_MYSQL } family;
        const char *name;
        unsigned oldest, newest_tested; /* versions, as numbers */
        size_t password_max; /* bytes that a replica accepts */

        /* Questions. */
        const char *state_sql;
        const char *status_table; /* with the rows of SHOW GLOBAL STATUS */
        const char *digest_sql; /* one value, which stays the same while a master is idle */
        const char *written_sql;
        const char *owned_sql; /* for rows_find_committing(); NULL if written_sql has those too */
        const char *goal_sql; /* the same in the form that wait takes */
        const char *applied_sql; /* written_sql, and what the applier had no reason to log */
        const char *origin_sql; /* the first GTID that the server could have made itself */
        const char *log_status_sql; /* waits for whoever writes the binary log, as a commit does */
        const char *log_seconds_sql; /* how long that is kept; 0: for ever */
        /* appliers in the middle of a transaction, for which a stop waits a minute; or NULL */
        const char *unfinished_sql;
        const char *refuses_repeats_sql; /* 1 if no transaction can be applied twice */
        const char *is_fit_sql; /* 1 if the running server has what a master needs */
        /* All sources that the server replicates from, a row each, and the columns of those that matter here. */
        const char *sources_sql;
        const char *channel, *host, *port, *user, *receiver, *applier, *received, *receiver_error,
                *applier_error;
        /* the source's errors for a log position that it has purged or never had */
        const char *purged[2];
        /* a column, and its value when nothing is left to apply */
        const char *applier_state, *all_applied;
        const char *relay_file, *relay_place; /* where the applier is */
        const char *applied_file, *applied_place; /* the same in its source's log */
        const char *receiver_state, *uses_tls;
        const char *source_file, *source_place; /* where the receiver is, in its source's log */
        const char *heartbeats, *heartbeat_period;
        const char *heartbeat_sql; /* has those two columns; NULL: sources_sql does */
        const char *all_sent; /* the state of a connection that has sent a standby everything */

        /* Statements. */
        const char *close;
        /* with the number of a connection: ends it where that damages no table */
        const char *kill_softly;
        /* a suffix that limits a replication statement to the default channel */
        const char *our_channel;
        const char *stop_channels; /* all of them */
        const char *open_for_us; /* lets the agent write, and no client; NULL: it always may */
        /* admits only administrators from now on; NULL if a shutdown waits for no client */
        const char *turn_away;
        /* replicates on from what is in the binary log; NULL: it always does */
        const char *take_position;
        /*
         * Takes the applier's file and position, and keeps the unapplied relay log across the applier's next
         * start. NULL if the server always keeps it.
         */
        const char *keep_received;
        const char *end_delay; /* the same, and it is applied at once */
        const char *wait; /* a function of a set of GTIDs and seconds; 0: they are applied */
        /* the statement, and what the names of its options begin with */
        const char *change_source, *source;
        const char *source_options; /* that only this one has */
        /* replace source_options while named channels run, which forbid take_position */
        const char *options_beside_others;
        const char *network_timeout;

        /* Semi-synchronous replication. */
        bool has_semi_sync_plugins;
        bool counts_standbys; /* a commit can wait for more than one */
        const char *end_quickly; /* a statement for a semi-synchronous receiver; or NULL */
        const char *keep_acknowledged; /* a statement: what a standby acknowledges is on its disk */

        /* The program, and its option files. */
        const char *start_args[START_ARGS_MAX]; /* closed, and following nobody */
        const char *validate; /* makes it check its options; NULL: --help does */
        struct needed_option needed[NEEDED_OPTIONS_MAX];
        struct advised_option advised[ADVISED_OPTIONS_MAX];
        /* of bin_dir, that send and receive copies on copy_port */
        const char *copy_programs[COPY_PROGRAMS_MAX];
        /* The options for a port that has connections of its own, and a line that opens it. */
        /* without an address: where the others are */
        const char *admin_port, *admin_address, *admin_line;
        const char *example;
        bool clones_only_innodb;
        unsigned clones_across_patches; /* from this version on */
        const char *log_program; /* writes a binary log in words */

        const struct rights *rights; /* of our accounts */
};

/* By what a server calls itself when somebody connects; NULL if it is none that this agent knows. */
const struct dialect *dialect_of(const char *version);

/* By the first line that the program prints: "mysqld  Ver 9.6.0 for Linux on x86_64". */
const struct dialect *dialect_of_program(const char *output);

/* The statement whose row has the filters of the binary log. MySQL 8.2 has renamed it. */
const char *dialect_log_filters_sql(const char *version);

/* "10.11.6-MariaDB-1" is 101106. */
unsigned dialect_version_number(const char *version);

/* Where the example belongs on this machine. */
const char *dialect_options_folder(const struct dialect *d);
