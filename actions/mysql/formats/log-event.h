/*
 * What the events of a binary log say of transactions. MariaDB's are described under "Replication protocol" in its
 * documentation, MySQL's in libs/mysql/binlog/event and sql/rpl_gtid_set.cc of its sources.
 */
#pragma once

#include "election/base/buffer.h"
#include "election/base/gtid.h"

enum log_event_kind {
        LOG_EVENT_OTHER,
        LOG_EVENT_TRANSACTION, /* the beginning of one */
        LOG_EVENT_BEFORE, /* all transactions of the files before this one */
        LOG_EVENT_ENCRYPTION, /* nobody but the server can read what follows */
};

struct log_event {
        uint8_t type;
        uint32_t server;
        struct reader body;
};

enum log_event_kind log_event_kind(const struct log_event *e);

/* MariaDB's or MySQL's; for those that say something of transactions. */
enum gtid_kind log_event_family(const struct log_event *e);

/* The name of the transaction that begins. Returns false if it cannot be read. */
bool log_event_get_gtid(struct log_event *e, struct gtid_range *ret);

/* Adds the transactions of the files before. Returns false if they cannot be read. */
bool log_event_add_before(struct log_event *e, struct gtid_set *set);
