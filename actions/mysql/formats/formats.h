/* Parsers for what the server writes and answers. They do no I/O. */
#pragma once

#include <stdbool.h>

#include "actions/agent/settings.h"
#include "election/base/buffer.h"
#include "election/base/gtid.h"

/*
 * --- group.c: What a member of a Galera cluster or of Group Replication says about itself, and
 * what that means for clients.
 */

enum group_fact {
        GROUP_READ_ONLY,
        GROUP_OFFLINE_MODE,
        GROUP_WSREP_ON,
        GROUP_WSREP_REJECTS,
        GROUP_WSREP_COMPONENT,
        GROUP_WSREP_READY,
        GROUP_WSREP_STATE,
        GROUP_WSREP_NODE,
        GROUP_NAME,
        GROUP_MEMBER_STATE,
        GROUP_MEMBER_ROLE,
        GROUP_HAS_MAJORITY,
        GROUP_WSREP_HISTORY, /* from here on, they are the same on all servers of one cluster */
        GROUP_WSREP_VIEW,
        GROUP_WSREP_SIZE,
        GROUP_MEMBERS,
        GROUP_FACTS,
};

/* In the server's words; empty where it has said nothing. */
struct group_facts {
        char values[GROUP_FACTS][NAME_SIZE];
};

enum group_standing {
        GROUP_OUTSIDE, /* no part of a cluster that works */
        GROUP_READER, /* its cluster would make it a primary */
        GROUP_BYSTANDER, /* read-only, and stays so */
        GROUP_DONOR, /* accepts writes, but may be behind or hold them up: better than nobody */
        GROUP_WRITER,
};

/* The statement to send when @n_answered have given @facts; NULL if all is known. Its rows are a name and a value. */
const char *group_question(const struct group_facts *facts, unsigned n_answered);

/* Takes one such row. Either may be NULL. */
void group_note(struct group_facts *facts, const char *name, const char *value);

/* @ret_reason is what is wrong, or empty. */
enum group_standing group_judge(const struct group_facts *facts, char ret_reason[static TEXT_SIZE]);

/* A hash of the cluster's present membership, on which all of its servers agree. */
uint32_t group_id(const struct group_facts *facts);

/* --- gtid-list.c: The transactions that a standby has, however long its history. */

/* Starts zeroed. */
struct gtid_list {
        struct gtid_entry *entries;
        size_t n;
};

enum gtid_verdict { GTID_MISSING, GTID_DOUBTED, GTID_PRESENT };

void gtid_list_done(struct gtid_list *l);

/* Adds a set as a server prints it. Returns 0 or -EINVAL. */
int gtid_list_add(struct gtid_list *l, const char *text);

/* Call it in the order of the log: a transaction that is present ends the doubt about earlier ones. */
enum gtid_verdict gtid_list_judge(struct gtid_list *l, enum gtid_kind kind,
                                  const struct gtid_range *r);

/* After the last one: whether the standby has other transactions in the place of some. */
bool gtid_list_has_doubt(const struct gtid_list *l);

/*
 * --- log-event.c: What the events of a binary log say of transactions. MariaDB's are described
 * under "Replication protocol" in its documentation, MySQL's in libs/mysql/binlog/event and
 * sql/rpl_gtid_set.cc of its sources.
 */

enum {
        LOG_MAGIC_SIZE = 4, /* before the first event of a file */
        LOG_HEAD_SIZE = 19,
};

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

/* Reads the event at offset @at of a file, and moves @at past it. Returns false after the last whole one. */
bool log_event_next(const uint8_t *bytes, size_t n, size_t *at, struct log_event *ret);

enum log_event_kind log_event_kind(const struct log_event *e);

/* MariaDB's or MySQL's; for those that say something of transactions. */
enum gtid_kind log_event_family(const struct log_event *e);

/* The name of the transaction that begins. Returns false if it cannot be read. */
bool log_event_get_gtid(struct log_event *e, struct gtid_range *ret);

/* Adds the transactions of the files before. Returns false if they cannot be read. */
bool log_event_add_before(struct log_event *e, struct gtid_set *set);

/* The same, range by range. */
typedef void log_take_range(enum gtid_kind kind, const struct gtid_range *r, void *userdata);
bool log_event_each_before(struct log_event *e, log_take_range *take, void *userdata);

/* Only MySQL's: the bytes of the transaction that begins, with this event. 0 if that cannot be read. */
uint64_t log_event_get_transaction_size(struct log_event e);

/*
 * --- log-excerpt.c: The whole transactions of a binary log that a standby lacks. The errors are
 * -ENOKEY for an encrypted file, and -EBADMSG for a damaged one.
 */

struct log_excerpt {
        struct gtid_list *has; /* set by the caller, like the next one */
        size_t size_max;
        struct buffer log; /* like one file of a binary log */
        struct gtid_set gtids;
        uint64_t n_transactions;
};

struct log_source {
        const uint8_t *bytes;
        size_t n;
        size_t hint; /* the standby believes that it has applied the file up to here; or 0 */
        bool may_be_torn; /* it is the last file */
};

void log_excerpt_done(struct log_excerpt *x);

/*
 * Adds the next file. Also returns -EFBIG, or -ENOTSUP for an event that an applier could not get
 * past. @x is of no use after an error.
 */
int log_excerpt_add(struct log_excerpt *x, const struct log_source *file);

/* Returns 1 if nothing of the files before this one is missing in @has, 0, or an error. */
int log_has_all_before(const uint8_t *bytes, size_t n, struct gtid_list *has);

/* For an excerpt. In a file that a server has open, the checksum of the first event does not match. */
bool log_checksums_match(const uint8_t *bytes, size_t n);

/* Where the last event of a closed file without transactions begins. Returns -ENOENT for another file. */
int log_find_rotation(const uint8_t *bytes, size_t n, size_t *ret);

/* --- log-tail.c: A torn transaction at the end of a file of MariaDB's binary log. */

/* Where it begins, or @n if nothing can safely be removed. */
size_t log_tail_find(const uint8_t *bytes, size_t n);
/* The same, and whether it stays because it may have changed the data. */
size_t log_tail_judge(const uint8_t *bytes, size_t n, bool *ret_hides_change);
/* In a relay log of either server: where a torn last event begins, or MySQL's unfinished transaction; or @n. */
size_t log_tail_find_torn_event(const uint8_t *bytes, size_t n);

/* --- row-event.c: What an event of MariaDB's binary log means to somebody who wants to undo it. */

enum row_event_kind {
        ROW_EVENT_OTHER, /* a statement, compressed rows, or what cannot be read */
        ROW_EVENT_NOTE, /* changes no data */
        ROW_EVENT_BEGIN,
        ROW_EVENT_TABLE, /* names one that the next events change */
        ROW_EVENT_WHOLE_ROWS,
        ROW_EVENT_PARTIAL_ROWS, /* columns are left out */
        ROW_EVENT_COMMIT,
};

struct row_table {
        char database[UINT8_MAX + 1], name[UINT8_MAX + 1];
};

/* @ret_table is filled for ROW_EVENT_TABLE. */
enum row_event_kind row_event_read(struct log_event *e, struct row_table *ret_table);
