/* What failoverd keeps in the database itself, so that every standby and every copy has it. */
#pragma once

#define SCHEMA "failoverd"
#define TABLE_SERVICE SCHEMA ".service" /* one row: system_id, a number that only these data have */
#define TABLE_COPIES SCHEMA ".copies" /* one row for each that a member wants from the primary */
#define TABLE_MASTERSHIPS SCHEMA ".masterships" /* one row for each: epoch, node, since */
/* One row for each scheduled event that is on at the master: db, name. One without names: its scheduler is on. */
#define TABLE_EVENTS SCHEMA ".events"
/* One row for each standby that verify has found to differ: standby, master. See differences.h. */
#define TABLE_DIFFERENCES SCHEMA ".differences"

extern const char *const tables_sql[]; /* makes those that are missing; NULL at the end */
