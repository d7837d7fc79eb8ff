/*
 * How far the data of a database are, as a value: compared, printed, sent and recorded here, so that nobody else
 * need know what it is made of. PostgreSQL's is a byte of the WAL, on a timeline, of a system. Where transactions have
 * names, the set of those that are there says more than their number: then that decides, and the timeline only says which
 * one of two histories is the later one. A set that is partial decides nothing, and the numbers do.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/buffer.h"
#include "election/base/gtid.h"

enum {
        POSITION_BYTES = 24, /* of its numbers, as they are sent and recorded */
        POSITION_TEXT_SIZE = 40, /* as it is printed, with the final NUL */
};

struct failover_position {
        uint64_t system_id; /* 0: unknown */
        uint64_t timeline;
        uint64_t lsn; /* flushed, in bytes, or the number of transactions; 0: unknown */
        /* those transactions; none if they have no names, or nobody has said it */
        struct gtid_set gtids;
};

enum position_relation {
        POSITION_SAME,
        POSITION_BEHIND, /* it lacks what the other one has */
        POSITION_AHEAD, /* it has all that the other one has, and more */
        /*
         * On another timeline. Which part of it both have, only the databases can say; but one of the two is
         * the service's later history, see position_order().
         */
        POSITION_DIVERGED,
        POSITION_OTHER_SYSTEM, /* the two have nothing in common */
};

/*
 * How @a stands to @b; @ret_distance, unless NULL, is by how much it is behind or ahead, in bytes or transactions, or
 * else 0. Of two on one timeline that both have transactions of their own, each is behind.
 */
enum position_relation position_compare(const struct failover_position *a,
                                        const struct failover_position *b, uint64_t *ret_distance);

/* Whether neither has diverged from the other. */
bool position_is_on_line(const struct failover_position *a, const struct failover_position *b);

/*
 * For a choice among databases of one system: above 0 if @a is the better one to go on with, below 0 if @b is. A
 * later timeline goes before more bytes.
 */
int position_order(const struct failover_position *a, const struct failover_position *b);

/*
 * How many bytes, or transactions, of @master a standby at @standby lacks that follows it. It has its master's history,
 * also while it still names the timeline before.
 */
uint64_t position_missing(const struct failover_position *standby,
                          const struct failover_position *master);

/* Whether distances from @p are transactions, and no bytes. */
bool position_counts_transactions(const struct failover_position *p);

/* A distance from @p for people: "1 transaction", "300 bytes". */
void position_print_distance(const struct failover_position *p, uint64_t distance,
                             char ret[static POSITION_TEXT_SIZE]);

/* Whether it says how far the data are. Whose they are, position_missing() need not know. */
bool position_says_how_far(const struct failover_position *p);

/* Whether enough is known of it to be compared. */
bool position_is_known(const struct failover_position *p);

/* What a step has reported of @p: the rest is as it was. Returns whether it named a position. */
bool position_update(struct failover_position *p, const struct failover_position *reported);

/* As PostgreSQL writes it, "1/2A000060", or the number of transactions; empty if it is unknown. */
void position_print(const struct failover_position *p, char ret[static POSITION_TEXT_SIZE]);

/* Why data at @p cannot go on from the last master's @last, on another timeline or of another system: for people. */
void position_explain(const struct failover_position *p, const struct failover_position *last,
                      char *ret, size_t size);

/* Its numbers, without the set. */
void position_encode(const struct failover_position *p, uint8_t ret[static POSITION_BYTES]);
/* Fails the reader if there is too little. */
void position_get(struct reader *r, struct failover_position *ret);

/* All of it in at most @max bytes, which are more than POSITION_BYTES; of a larger set, a part. Returns how many. */
size_t position_record(const struct failover_position *p, uint8_t *ret, size_t max);
/* Reads what position_record() wrote. Returns false if it is none. */
bool position_recall(const uint8_t *bytes, size_t n, struct failover_position *ret);
