/* Transactions that a binary log has and another server does not: which ones, and where they stand in its files. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "actions/agent/settings.h"
#include "actions/mysql/formats/log-event.h"
#include "election/base/gtid.h"

/* Where a binary log is: @index lists its files, those of @data_dir without a directory. */
struct log_place {
        const char *data_dir;
        const char *index;
};

/* Lost transactions that stand one behind the other in the file @path. */
struct lost_run {
        char path[PATH_SIZE];
        size_t begin, end; /* bytes */
        bool is_torn; /* what follows in the file is no event, as after a full disk */
};

/* All transactions of the log, to its last whole event. Errors as below. */
int lost_read_log(const struct log_place *log, struct gtid_set *ret);

/*
 * What of the log is not in @theirs goes to @ret, and how many transactions that are to @ret_n. Returns 0, -EACCES if the
 * log is encrypted, or another negative errno.
 */
int lost_find(const struct log_place *log, const struct gtid_set *theirs, struct gtid_set *ret,
              uint64_t *ret_n);

/* Calls @take for each run of transactions that are in @lost. Returns 0, or a negative errno, also that of @take. */
int lost_each(const struct log_place *log, const struct gtid_set *lost,
              int (*take)(const struct lost_run *run, void *userdata), void *userdata);

/* All transactions of the log before @run. Errors as above. */
int lost_read_before(const struct lost_run *run, struct gtid_set *ret);

/* Calls @take for each event of @run. Returns 0, or a negative errno, also that of @take. */
int lost_each_event(const struct lost_run *run, int (*take)(struct log_event *e, void *userdata),
                    void *userdata);
