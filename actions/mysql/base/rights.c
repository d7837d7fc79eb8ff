/* The privileges of our accounts, each with the statements that need it. */
#include "actions/mysql/base/base.h"

#include <stddef.h>

// clang-format off
static const struct right mariadb_agent[] = {
        { .names = "READ_ONLY ADMIN",          .on = "*.*" }, /* opens and closes the server, and writes into a closed one */
        { .names = "REPLICATION SLAVE ADMIN",  .on = "*.*" }, /* CHANGE MASTER, START and STOP SLAVE, gtid_slave_pos, slave_net_timeout */
        { .names = "REPLICATION MASTER ADMIN", .on = "*.*" }, /* server_id */
        { .names = "SLAVE MONITOR",            .on = "*.*", .since = 100509 }, /* SHOW ALL SLAVES STATUS */
        { .names = "BINLOG MONITOR",           .on = "*.*" }, /* copies */
        { .names = "BINLOG ADMIN",             .on = "*.*" }, /* sql_log_bin, and gtid_binlog_state of a copy */
        { .names = "CONNECTION ADMIN",         .on = "*.*" }, /* ends clients before a switchover, and connects where there is no room */
        { .names = "PROCESS",                  .on = "*.*" }, /* whom the server still sends to; copies */
        { .names = "RELOAD",                   .on = "*.*" }, /* RESET MASTER, RESET SLAVE; copies */
        { .names = "LOCK TABLES",              .on = "*.*" }, /* copies */
        { .names = "EVENT",                    .on = "*.*" }, /* events run on the master alone */
        { .names = "SET USER",                 .on = "*.*" }, /* and keep their definers */
        { .names = "CREATE, SELECT, INSERT, UPDATE, DELETE", .on = SCHEMA ".*" },
        { .names = "SELECT (User, Host)",      .on = "mysql.user" }, /* whether the members have their accounts */
        { .names = NULL },
};

static const struct right mariadb_members[] = {
        { .names = "REPLICATION SLAVE",        .on = "*.*" },
        { .names = "BINLOG MONITOR",           .on = "*.*" },
        { .names = "SELECT",                   .on = SCHEMA ".*" }, /* whose data these are */
        { .names = "INSERT, DELETE",           .on = TABLE_COPIES }, /* asks for a copy */
        { .names = NULL },
};

static const struct right mariadb_monitor[] = {
        { .names = "SLAVE MONITOR",            .on = "*.*", .since = 100509 },
        { .names = NULL },
};

static const struct right mariadb_flashback[] = {
        { .names = "BINLOG REPLAY",            .on = "*.*" },
        { .names = "INSERT, UPDATE, DELETE",   .on = "*.*" }, /* also show the tables and their foreign keys */
        { .names = NULL },
};

static const struct right mariadb_revocation[] = {
        { .names = "GRANT OPTION",             .on = "*.*" }, /* REVOKE READ_ONLY ADMIN */
        { .names = "SELECT",                   .on = "mysql.global_priv" }, /* who has that */
        { .names = "SELECT",                   .on = "mysql.roles_mapping" }, /* whose sessions may have it by a role */
        { .names = NULL },
};

/* What dialect.heartbeat_sql reads. */
#define MYSQL_HEARTBEATS \
        { .names = "SELECT (channel_name, count_received_heartbeats)", .on = "performance_schema.replication_connection_status" }, \
        { .names = "SELECT (channel_name, heartbeat_interval)",        .on = "performance_schema.replication_connection_configuration" }

static const struct right mysql_agent[] = {
        { .names = "SYSTEM_VARIABLES_ADMIN",   .on = "*.*" }, /* opens and closes the server */
        { .names = "CONNECTION_ADMIN",         .on = "*.*" }, /* writes into a closed one, and ends clients before a switchover */
        { .names = "REPLICATION_SLAVE_ADMIN",  .on = "*.*" },
        { .names = "REPLICATION CLIENT",       .on = "*.*" }, /* SHOW REPLICA STATUS */
        { .names = "SYSTEM_USER",              .on = "*.*" }, /* also those of administrators */
        { .names = "PROCESS",                  .on = "*.*" }, /* whom the server still sends to */
        { .names = "RELOAD",                   .on = "*.*" }, /* RESET REPLICA */
        { .names = "EVENT",                    .on = "*.*" }, /* events run on the master alone */
        { .names = "SET_USER_ID",              .on = "*.*", .until = 80200 }, /* and keep their definers */
        { .names = "SET_ANY_DEFINER, ALLOW_NONEXISTENT_DEFINER", .on = "*.*", .since = 80200 },
        { .names = "CREATE, SELECT, INSERT, UPDATE, DELETE", .on = SCHEMA ".*" },
        { .names = "SELECT (User, Host)",      .on = "mysql.user" }, /* whether the members have their accounts */
        { .names = "SELECT (object_type, lock_type, lock_status)", .on = "performance_schema.metadata_locks" }, /* backups and LOCK TABLES, which a switchover waits for */
        MYSQL_HEARTBEATS,
        { .names = NULL },
};

static const struct right mysql_members[] = {
        { .names = "REPLICATION SLAVE",        .on = "*.*" },
        { .names = "REPLICATION CLIENT",       .on = "*.*" },
        { .names = "BACKUP_ADMIN",             .on = "*.*" }, /* copies */
        { .names = "SELECT",                   .on = SCHEMA ".*" },
        { .names = NULL },
};

static const struct right mysql_monitor[] = {
        { .names = "SERVICE_CONNECTION_ADMIN", .on = "*.*" }, /* admin_port */
        { .names = "REFERENCES",               .on = "*.*" }, /* shows the tables and their engines, but no rows */
        MYSQL_HEARTBEATS,
        { .names = NULL },
};

/* An error would end the client, so a plugin that is there is not installed again. */
#define INSTALL(plugin, file)                                                                                          \
        "SET @install = (SELECT if(count(*) = 0, \"INSTALL PLUGIN " plugin " SONAME '" file "'\", 'DO 0')"             \
        " FROM information_schema.plugins WHERE plugin_name = '" plugin "')",                                          \
                "PREPARE install FROM @install", "EXECUTE install"

static const char *const mysql_preparation[] = {
        INSTALL("auth_socket", "auth_socket.so"),
        INSTALL("clone", "mysql_clone.so"),
        NULL,
};
// clang-format on

const struct rights rights_mariadb = {
        .client = "mariadb",
        .by_socket = "VIA unix_socket",
        .password_options = "PASSWORD EXPIRE NEVER",
        .agent = mariadb_agent,
        .scheduler = "SUPER",
        .members = mariadb_members,
        .monitor = mariadb_monitor,
        .flashback = mariadb_flashback,
        .revocation = mariadb_revocation,
};

const struct rights rights_mysql = {
        .client = "mysql",
        .preparation = mysql_preparation,
        .by_socket = "WITH auth_socket",
        .password_options =
                "PASSWORD EXPIRE NEVER PASSWORD HISTORY 0 PASSWORD REUSE INTERVAL 0 DAY",
        .agent = mysql_agent,
        .members = mysql_members,
        .monitor = mysql_monitor,
};

const struct right *right_for(const struct right *right, unsigned version)
{
        while (right->names &&
               (version < right->since || (right->until != 0 && version >= right->until)))
                right++;
        return right->names ? right : NULL;
}
