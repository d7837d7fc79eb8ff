/* Reading what the server answers. */
#pragma once

#include <mysql.h>
#include <stdbool.h>

#include "election/base/gtid.h"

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
