/* The account of lost transactions, made from what mariadb-binlog or mysqlbinlog has printed of them. */
#pragma once

#include "actions/agent/report/loss.h"

/* Tells those in the evidence at @path, EPOCH_NAME.sql, once. By their GTIDs they are @n_expected. */
void lost_list_tell(struct work *w, const char *path, uint64_t n_expected);

/* Adds those that are committed to @loss. Returns how many have begun. */
uint64_t lost_list_read(FILE *evidence, struct loss *loss);

/* The table of the row that begins with @line; NULL for another line. */
const char *lost_list_table_of(const char *line);
