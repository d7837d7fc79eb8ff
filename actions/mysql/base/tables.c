/* The statements that create failoverd's own tables. */
#include "actions/mysql/base/base.h"

#include <stddef.h>

const char *const tables_sql[] = {
        "CREATE DATABASE IF NOT EXISTS " SCHEMA,
        "CREATE TABLE IF NOT EXISTS " TABLE_SERVICE
        " (id TINYINT PRIMARY KEY, system_id BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB",
        "CREATE TABLE IF NOT EXISTS " TABLE_MASTERSHIPS
        " (epoch BIGINT UNSIGNED PRIMARY KEY, node VARCHAR(64) NOT NULL,"
        " since TIMESTAMP(6) NOT NULL DEFAULT current_timestamp(6)) ENGINE=InnoDB",
        "CREATE TABLE IF NOT EXISTS " TABLE_COPIES
        " (member VARCHAR(64) PRIMARY KEY, port SMALLINT UNSIGNED NOT NULL, secret CHAR(64) NOT NULL,"
        " error VARCHAR(255) NOT NULL DEFAULT '', since TIMESTAMP(6) NOT NULL DEFAULT current_timestamp(6)) ENGINE=InnoDB",
        "CREATE TABLE IF NOT EXISTS " TABLE_EVENTS
        " (db VARCHAR(64), name VARCHAR(64), PRIMARY KEY (db, name)) ENGINE=InnoDB",
        NULL,
};
