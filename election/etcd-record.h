/*
 * What a cluster keeps in etcd, below its prefix (format 1):
 *
 *      head         one line of text that names the end of the log; each write compares and swaps it
 *      checkpoint   a snapshot (snapshot.h)
 *      log/INDEX    a batch of entries that ends at INDEX, which has 20 digits
 *
 * A batch has the index and the term of the entry before it and its own term, each as u64; then the
 * type (u8) and the bytes (blob) of each entry; then a CRC-32C of all that.
 */
#pragma once

#include "election/base/etcd-head.h"
#include "election/base/etcd.h"
#include "election/raft/raft.h"

#define ETCD_KEY_CHECKPOINT "checkpoint"

void etcd_log_key(uint64_t index, char ret[static ETCD_KEY_SIZE]);

/* The last entry of a log, or the one before a batch. */
struct etcd_mark {
        uint64_t index;
        uint64_t term;
};

/*
 * A term for the entries that @writer appends after @term. Members that continue the same log
 * independently get different terms, so index and term identify a whole log, as they do in Raft.
 */
uint64_t etcd_term_after(uint64_t term, node_id writer, uint64_t salt);
/* Whether etcd_term_after() has made @term, and no election. */
bool etcd_term_is_ours(uint64_t term);
/*
 * Whether the log that ends at @a wins against the one that ends at @b. Between two logs from etcd,
 * the longer one does (rule E5). Otherwise Raft's rule applies.
 */
bool etcd_mark_wins(struct etcd_mark a, struct etcd_mark b);

/* Appends an entry to a list of entries, as a batch has it. */
void etcd_entry_put(struct buffer *list, enum raft_entry_type type, const uint8_t *bytes, size_t n);
/* Makes a batch of such a list. Returns the index of its last entry. */
uint64_t etcd_batch_encode(struct etcd_mark before, uint64_t term, struct reader list,
                           struct buffer *b);

typedef void etcd_entry_taker(const struct raft_entry *entry, void *userdata);

/*
 * If the batch in @bytes continues the log that ends at @end, passes its new entries to @take and
 * moves @end. Returns false, and does nothing, if it does not fit or is damaged.
 */
bool etcd_batch_continue(const uint8_t *bytes, size_t n, struct etcd_mark *end,
                         etcd_entry_taker *take, void *userdata);
/* The same for all batches in @answer. Returns whether the log then ends where @head says. */
bool etcd_log_continue(const struct etcd_answer *answer, const struct etcd_head *head,
                       struct etcd_mark *end, etcd_entry_taker *take, void *userdata);

/* NULL if @answer lacks the key. */
const struct etcd_pair *etcd_answer_find(const struct etcd_answer *answer, const char *key);

/* Makes a snapshot at the end of the log in @answer. Returns false if a part is missing or damaged. */
bool etcd_log_replay(const struct etcd_answer *answer, const struct etcd_head *head,
                     struct buffer *ret);
