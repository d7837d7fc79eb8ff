/* What the files of a binary log tell while no server runs. */
#pragma once

#include <stdbool.h>

#include "election/base/gtid.h"

/*
 * Whether the server that wrote last has not closed its log: a few bytes of two files, which the loop may read. @index
 * lists the files, those of @data_dir without a directory.
 */
bool binlog_is_open(const char *data_dir, const char *index);

/* All transactions of a log that was closed. @base is its path without a number. Returns 0 or a negative errno. */
int binlog_read_end(const char *base, struct gtid_set *ret);
