/* The words of each family of servers. REPLICA is understood by both where older ones said SLAVE. */
#include "actions/mysql/base/dialect.h"

#include <stdio.h>
#include <string.h>

#include "actions/agent/jobs/swap.h"
#include "actions/mysql/base/base.h"
#include "election/base/words.h"
#include "system/distribution.h"

#define OWNED "if(@@global.read_only, '', concat(@@global.server_uuid, ' ', @@global.gtid_owned))"

/* clang-format off */
#define STATUS(table, written) \
        .status_table = (table), \
        .digest_sql = "SELECT concat_ws(' ', @@read_only, " written ", system_id, (SELECT max(epoch) FROM " TABLE_MASTERSHIPS ")," \
                      " (SELECT sum(error = '') FROM " TABLE_COPIES "), (SELECT group_concat(variable_value) FROM " table \
                      " WHERE variable_name LIKE 'Rpl_semi%' OR variable_name = 'Slave_connections')) FROM " TABLE_SERVICE

static const struct dialect dialects[] = {
        {
                .family = FAMILY_MARIADB,
                .name = "MariaDB",
                .oldest = 100501,
                .newest_tested = 110899,
                .password_max = 96,

                .state_sql = "SELECT @@global.read_only, '', @@global.gtid_binlog_state, @@global.log_bin_index, version()",
                STATUS("information_schema.global_status", "@@gtid_binlog_state"),
                .written_sql = "SELECT @@global.gtid_binlog_state",
                .goal_sql = "SELECT @@global.gtid_binlog_pos",
                .applied_sql = "SELECT concat(@@global.gtid_binlog_state, ',', @@global.gtid_slave_pos)",
                .origin_sql = "SELECT concat('0-', @@global.server_id, '-1')",
                .log_status_sql = "SHOW MASTER STATUS",
                .log_seconds_sql = "SELECT round(@@global.expire_logs_days * 86400)",
                .refuses_repeats_sql = "SELECT @@global.gtid_strict_mode",
                .is_fit_sql = "SELECT @@global.log_bin AND @@global.log_slave_updates",
                .sources_sql = "SHOW ALL SLAVES STATUS",
                .channel = "Connection_name",
                .host = "Master_Host",
                .port = "Master_Port",
                .user = "Master_User",
                .uses_tls = "Master_SSL_Allowed",
                .receiver = "Slave_IO_Running",
                .receiver_state = "Slave_IO_State",
                .applier = "Slave_SQL_Running",
                .received = "Gtid_IO_Pos",
                .receiver_error = "Last_IO_Error",
                .applier_error = "Last_SQL_Error",
                .purged = { "Could not find GTID state requested by slave in any binlog files",
                            "which is not in the master's binlog" },
                .applier_state = "Slave_SQL_Running_State",
                .all_applied = "Slave has read all relay log",
                .relay_file = "Relay_Log_File",
                .relay_place = "Relay_Log_Pos",
                .applied_file = "Relay_Master_Log_File",
                .applied_place = "Exec_Master_Log_Pos",
                .source_file = "Master_Log_File",
                .source_place = "Read_Master_Log_Pos",
                .heartbeats = "Slave_received_heartbeats",
                .heartbeat_period = "Slave_heartbeat_period",
                .all_sent = "Master has sent all binlog to slave",

                .close = "SET GLOBAL read_only = ON",
                .kill_softly = "KILL SOFT CONNECTION",
                .our_channel = "",
                .stop_channels = "STOP ALL SLAVES",
                /* A fresh clone has an empty binary log, so its gtid_slave_pos must stay. */
                .take_position = "SET GLOBAL gtid_slave_pos ="
                                 " if(@@global.gtid_binlog_pos = '', @@global.gtid_slave_pos, @@global.gtid_binlog_pos)",
                /* Replicating by GTIDs, a server throws its relay log away when both of its threads were stopped. */
                .keep_received = "CHANGE MASTER TO master_use_gtid = no, relay_log_file = %s, relay_log_pos = %llu",
                .end_delay = "CHANGE MASTER TO master_use_gtid = no, relay_log_file = %s, relay_log_pos = %llu,"
                             " master_delay = 0",
                .wait = "MASTER_GTID_WAIT",
                .change_source = "CHANGE MASTER",
                .source = "master",
                .source_options = "master_use_gtid = slave_pos",
                .options_beside_others = "master_use_gtid = current_pos",
                .network_timeout = "slave_net_timeout",

                /* A semi-synchronous receiver that stops first connects to its source, which may be dead. */
                .end_quickly = "SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1",
                .keep_acknowledged = "SET GLOBAL sync_relay_log = 1, GLOBAL sync_relay_log_info = 1",

                /* Directories in a data directory are databases; these hold a copy, or what it has replaced. */
                .start_args = { "--ignore-db-dirs=" SWAP_MADE, "--ignore-db-dirs=" SWAP_REPLACED,
                                "--ignore-db-dirs=" SWAP_KEPT, "--read-only=ON",
                                "--skip-slave-start=ON", "--relay-log-recovery=OFF", "--event-scheduler=OFF",
                                "--rpl-semi-sync-master-enabled=OFF" },
                .needed = { { "read-only", "read_only = ON" },
                            { "log-bin", "log_bin" },
                            { "log-slave-updates", "log_slave_updates = ON" } },
                .advised = { { "binlog-format", "ROW", "binlog_format = ROW", "statements can produce other rows on a standby" },
                             { "sync-binlog", "1", "sync_binlog = 1", "commits can be lost in a power failure" },
                             { "innodb-flush-log-at-trx-commit", "1", "innodb_flush_log_at_trx_commit = 1",
                               "commits can be lost in a power failure" },
                             { "gtid-strict-mode", "TRUE", "gtid_strict_mode = ON",
                               "writes made directly on a standby can go unnoticed" },
                             { "skip-slave-start", "TRUE", "skip_slave_start = ON",
                               "a server started outside failoverd replicates from its previous master" } },
                .copy_programs = { "mariadb-backup", "mbstream" },
                .admin_port = "extra-port",
                .admin_line = "extra_port = 33062",
                .example = "mariadb.cnf",
                .log_program = "mariadb-binlog",

                .rights = &rights_mariadb,
        },
        {
                .family = FAMILY_MYSQL,
                .name = "MySQL",
                .oldest = 80026,
                .newest_tested = 90799,
                .password_max = 32,

                .state_sql = "SELECT @@global.read_only, " OWNED ", @@global.gtid_executed, @@global.log_bin_index, version()",
                STATUS("performance_schema.global_status", "@@global.gtid_owned, @@global.gtid_executed"),
                .owned_sql = "SELECT " OWNED,
                .written_sql = "SELECT @@global.gtid_executed",
                .goal_sql = "SELECT @@global.gtid_executed",
                .applied_sql = "SELECT @@global.gtid_executed",
                .origin_sql = "SELECT concat(@@global.server_uuid, ':1')",
                .log_status_sql = "SHOW BINARY LOGS", /* SHOW MASTER STATUS was renamed in 8.2 */
                .log_seconds_sql = "SELECT @@global.binlog_expire_logs_seconds",
                .unfinished_sql = "SELECT id FROM information_schema.processlist WHERE user = 'system user'"
                                  " AND @@global.gtid_owned RLIKE concat('#', id, '([^0-9]|$)')",
                .refuses_repeats_sql = "SELECT 1",
                .is_fit_sql = "SELECT @@global.log_bin AND @@global.log_replica_updates AND @@global.gtid_mode = 'ON'"
                              " AND @@global.enforce_gtid_consistency = 'ON'",
                .sources_sql = "SHOW REPLICA STATUS",
                .channel = "Channel_Name",
                .host = "Source_Host",
                .port = "Source_Port",
                .user = "Source_User",
                .uses_tls = "Source_SSL_Allowed",
                .receiver = "Replica_IO_Running",
                .receiver_state = "Replica_IO_State",
                .applier = "Replica_SQL_Running",
                .received = "Retrieved_Gtid_Set",
                .receiver_error = "Last_IO_Error",
                .applier_error = "Last_SQL_Error",
                .purged = { "purged required binary logs", "has more GTIDs than the" },
                .applier_state = "Replica_SQL_Running_State",
                .all_applied = "Replica has read all relay log",
                .relay_file = "Relay_Log_File",
                .relay_place = "Relay_Log_Pos",
                .applied_file = "Relay_Source_Log_File",
                .applied_place = "Exec_Source_Log_Pos",
                .source_file = "Source_Log_File",
                .source_place = "Read_Source_Log_Pos",
                .heartbeats = "heartbeats",
                .heartbeat_period = "period",
                .heartbeat_sql = "SELECT count_received_heartbeats AS heartbeats, heartbeat_interval AS period"
                                 " FROM performance_schema.replication_connection_status"
                                 " JOIN performance_schema.replication_connection_configuration USING (channel_name)"
                                 " WHERE channel_name = ''",
                .all_sent = "Source has sent all binlog to replica",

                .close = "SET GLOBAL super_read_only = ON",
                .kill_softly = "KILL CONNECTION",
                .our_channel = " FOR CHANNEL ''",
                .stop_channels = "STOP REPLICA",
                .open_for_us = "SET GLOBAL super_read_only = OFF",
                /* Its shutdown waits two seconds for an idle client, and eight for a standby. */
                .turn_away = "SET GLOBAL offline_mode = ON",
                .end_delay = "CHANGE REPLICATION SOURCE TO source_auto_position = 0, relay_log_file = %s,"
                             " relay_log_pos = %llu, source_delay = 0",
                .wait = "WAIT_FOR_EXECUTED_GTID_SET",
                .change_source = "CHANGE REPLICATION SOURCE",
                .source = "source",
                /*
                 * Without TLS, caching_sha2_password needs the source's public key whenever its cache lacks
                 * the account.
                 */
                .source_options = "source_auto_position = 1, source_retry_count = 0, get_source_public_key = 1",
                .network_timeout = "replica_net_timeout",

                .has_semi_sync_plugins = true,
                .counts_standbys = true,
                .keep_acknowledged = "SET GLOBAL sync_relay_log = 1",

                /* relay-log-recovery would discard the relay log, which may have the only copy of a commit. */
                .start_args = { "--super-read-only=ON", "--skip-replica-start=ON", "--event-scheduler=OFF",
                                "--relay-log-recovery=OFF",
                                "--loose-rpl-semi-sync-source-enabled=OFF", "--loose-rpl-semi-sync-master-enabled=OFF" },
                .validate = "--validate-config",
                .needed = { { "super-read-only", "super_read_only = ON" },
                            { "log-bin", "log_bin" },
                            { "log-replica-updates", "log_replica_updates = ON" },
                            { "gtid-mode", "gtid_mode = ON" },
                            { "enforce-gtid-consistency", "enforce_gtid_consistency = ON" } },
                .advised = { { "binlog-format", "ROW", "binlog_format = ROW", "statements can produce other rows on a standby" },
                             { "sync-binlog", "1", "sync_binlog = 1", "commits can be lost in a power failure" },
                             { "innodb-flush-log-at-trx-commit", "1", "innodb_flush_log_at_trx_commit = 1",
                               "commits can be lost in a power failure" },
                             { "replica-preserve-commit-order", "TRUE", "replica_preserve_commit_order = ON",
                               "a standby may show states that the master never had" },
                             { "skip-replica-start", "TRUE", "skip_replica_start = ON",
                               "a server started outside failoverd replicates from its previous master" } },
                .admin_port = "admin-port",
                .admin_address = "admin-address",
                .admin_line = "admin_address = 127.0.0.1",
                .example = "mysql.cnf",
                .clones_only_innodb = true,
                .clones_across_patches = 80037,
                .log_program = "mysqlbinlog",

                .rights = &rights_mysql,
        },
};
/* clang-format on */

const struct dialect *dialect_of(const char *version)
{
        const struct dialect *d = &dialects[version && strstr(version, "MariaDB") ? 0 : 1];

        return version && dialect_version_number(version) >= d->oldest ? d : NULL;
}

const struct dialect *dialect_of_program(const char *output)
{
        const char *version = strstr(output, WORDS_OF(mysqld, "  Ver "));
        char word[64];

        return version && sscanf(version, " Ver %63s", word) == 1 ? dialect_of(word) : NULL;
}

const char *dialect_log_filters_sql(const char *version)
{
        return strstr(version, "MariaDB") || dialect_version_number(version) < 80200
                       ? "SHOW MASTER STATUS"
                       : "SHOW BINARY LOG STATUS";
}

unsigned dialect_version_number(const char *version)
{
        unsigned major = 0, minor = 0, patch = 0;

        return sscanf(version, "%4u.%2u.%2u", &major, &minor, &patch) >= 2
                       ? major * 10000 + minor * 100 + patch
                       : 0;
}

const char *dialect_options_folder(const struct dialect *d)
{
        const struct distribution *here = distribution_find("");

        return d->family == FAMILY_MYSQL ? here->mysql_options : here->mariadb_options;
}
