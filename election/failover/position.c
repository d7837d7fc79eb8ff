/* Positions of databases: the one file that computes with their parts. */
#include "election/failover/position.h"

#include <inttypes.h>
#include <stdio.h>

bool position_says_how_far(const struct failover_position *p)
{
        return p->lsn != 0;
}

bool position_is_known(const struct failover_position *p)
{
        return p->system_id != 0 && position_says_how_far(p);
}

static bool have_sets(const struct failover_position *a, const struct failover_position *b)
{
        return a->gtids.kind != GTID_NONE && b->gtids.kind != GTID_NONE;
}

/* Whether the sets say all about how the two stand to each other. */
static bool sets_decide(const struct failover_position *a, const struct failover_position *b)
{
        return have_sets(a, b) && !a->gtids.partial && !b->gtids.partial;
}

uint64_t position_missing(const struct failover_position *standby,
                          const struct failover_position *master)
{
        uint64_t fewer = standby->lsn < master->lsn ? master->lsn - standby->lsn : 0, named;

        /* What a partial set does not name may be there. */
        if (!have_sets(standby, master) || standby->gtids.partial)
                return fewer;
        named = gtid_subtract(&master->gtids, &standby->gtids, NULL);
        return master->gtids.partial && fewer > named ? fewer : named;
}

enum position_relation position_compare(const struct failover_position *a,
                                        const struct failover_position *b, uint64_t *ret_distance)
{
        uint64_t missing = position_missing(a, b), more = position_missing(b, a);

        if (ret_distance)
                *ret_distance = 0;
        if (a->system_id != b->system_id)
                return POSITION_OTHER_SYSTEM;
        if (a->timeline != b->timeline && (!sets_decide(a, b) || (missing > 0 && more > 0)))
                return POSITION_DIVERGED;
        if (ret_distance)
                *ret_distance = missing > 0 ? missing : more;
        if (missing > 0)
                return POSITION_BEHIND;
        return more > 0 ? POSITION_AHEAD : POSITION_SAME;
}

bool position_is_on_line(const struct failover_position *a, const struct failover_position *b)
{
        enum position_relation relation = position_compare(a, b, NULL);

        return relation != POSITION_DIVERGED && relation != POSITION_OTHER_SYSTEM;
}

int position_order(const struct failover_position *a, const struct failover_position *b)
{
        if (a->timeline != b->timeline)
                return a->timeline < b->timeline ? -1 : 1;
        return (a->lsn > b->lsn) - (a->lsn < b->lsn);
}

bool position_counts_transactions(const struct failover_position *p)
{
        return p->gtids.kind != GTID_NONE;
}

void position_print_distance(const struct failover_position *p, uint64_t distance,
                             char ret[static POSITION_TEXT_SIZE])
{
        const char *unit = position_counts_transactions(p) ? "transaction" : "byte";

        (void)snprintf(ret, POSITION_TEXT_SIZE, "%" PRIu64 " %s%s", distance, unit,
                       distance == 1 ? "" : "s");
}

bool position_update(struct failover_position *p, const struct failover_position *reported)
{
        if (!position_says_how_far(reported))
                return false;
        p->lsn = reported->lsn;
        p->gtids = reported->gtids;
        if (reported->timeline != 0)
                p->timeline = reported->timeline;
        return true;
}

void position_print(const struct failover_position *p, char ret[static POSITION_TEXT_SIZE])
{
        ret[0] = '\0';
        if (p->lsn != 0 && position_counts_transactions(p))
                (void)snprintf(ret, POSITION_TEXT_SIZE, "%" PRIu64, p->lsn);
        else if (p->lsn != 0)
                (void)snprintf(ret, POSITION_TEXT_SIZE, "%" PRIX64 "/%" PRIX64, p->lsn >> 32,
                               p->lsn & UINT32_MAX);
}

/* The two have sets. */
static void explain_sets(const struct failover_position *p, const struct failover_position *last,
                         char *ret, size_t size)
{
        char lacks[POSITION_TEXT_SIZE], has[POSITION_TEXT_SIZE];

        position_print_distance(p, position_missing(p, last), lacks);
        position_print_distance(p, position_missing(last, p), has);
        (void)snprintf(ret, size,
                       "lacks %s of the last master, and has %s that the last master did not have",
                       lacks, has);
}

void position_explain(const struct failover_position *p, const struct failover_position *last,
                      char *ret, size_t size)
{
        if (p->system_id != last->system_id)
                (void)snprintf(ret, size,
                               "a different database: its system id is %" PRIu64
                               ", the service's is %" PRIu64,
                               p->system_id, last->system_id);
        else if (sets_decide(p, last))
                explain_sets(p, last, ret, size);
        else
                (void)snprintf(ret, size,
                               "timeline %" PRIu64 " is older than the last master's, %" PRIu64,
                               p->timeline, last->timeline);
}

void position_encode(const struct failover_position *p, uint8_t ret[static POSITION_BYTES])
{
        const uint64_t parts[] = { p->system_id, p->timeline, p->lsn };

        for (size_t i = 0; i < POSITION_BYTES; i++)
                ret[i] = (uint8_t)(parts[i / 8] >> (8 * (i % 8)));
}

void position_get(struct reader *r, struct failover_position *ret)
{
        ret->gtids = (struct gtid_set){ 0 };
        ret->system_id = reader_get_u64(r);
        ret->timeline = reader_get_u64(r);
        ret->lsn = reader_get_u64(r);
}

size_t position_record(const struct failover_position *p, uint8_t *ret, size_t max)
{
        position_encode(p, ret);
        if (p->gtids.kind == GTID_NONE)
                return POSITION_BYTES;
        return POSITION_BYTES + gtid_encode(&p->gtids, ret + POSITION_BYTES, max - POSITION_BYTES);
}

bool position_recall(const uint8_t *bytes, size_t n, struct failover_position *ret)
{
        struct reader r = reader_of(bytes, n);
        struct failover_position p;

        position_get(&r, &p);
        if (r.failed || (r.n > 0 && !gtid_decode(r.bytes, r.n, &p.gtids)))
                return false;
        *ret = p;
        return true;
}
