/* What the lines of pg_waldump say of transactions. It is run with TZ=UTC; versions 13 to 18 are understood. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum wal_record_type {
        WAL_OTHER,
        WAL_COMMIT, /* of @xid and @subxids, at @wall */
        /* by @xid, of @n_rows in @relation; of none if it is locked to be altered, emptied or
         * dropped */
        WAL_CHANGE,
        WAL_TEST_COMMIT, /* @xid is the agent's own, and changes nothing */
        WAL_NEXT_XID, /* no transaction from @next on has written yet */
        WAL_NEXT_OID, /* the WAL_OIDS_AT_ONCE numbers below @next are given out from here on */
};

enum { WAL_OIDS_AT_ONCE = 8192 }; /* VAR_OID_PREFETCH in the server's varsup.c */

struct wal_relation {
        uint32_t tablespace; /* 0: @number is the OID of the relation, not that of its file */
        uint32_t database; /* 0: all share it */
        uint32_t number;
};

struct wal_record {
        enum wal_record_type type;
        uint64_t lsn;
        uint32_t xid;
        const char *subxids; /* in the line, for waldump_next_xid() */
        uint64_t wall; /* microseconds since 1970 */
        struct wal_relation relation;
        uint32_t n_rows;
        uint32_t next;
};

/* Returns 0, -ENOMSG for a line that is no record, or -EBADMSG for one that matters and is not understood. */
int waldump_parse(const char *line, struct wal_record *ret);

/* Takes the first one off @subxids; false at their end. */
bool waldump_next_xid(const char **subxids, uint32_t *ret);

/* Whether @line is the complaint about what follows the last good record, which is at @ret. */
bool waldump_parse_end(const char *line, uint64_t *ret);
