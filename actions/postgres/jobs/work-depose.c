/*
 * A promoted standby cluster stops its former upstream. The two share no store, so the database carries what is
 * needed: each such promotion is counted in a role's setting, which reaches standbys and clones as any data do. Of
 * two primaries of one database, the one with the lower count is deposed. That stays true when the sites swap back.
 *
 * The message is a temporary slot, which only a replication user can create, and which leaves nothing behind. The
 * agent of that server sees it, and its cluster stores the fact.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/crc32c.h"

#define SETTING "failoverd.promotion"
#define PROMOTION_SQL                                                                              \
        "(SELECT coalesce(max(split_part(c, '=', 2) COLLATE \"C\"), '')"                           \
        " FROM pg_db_role_setting, pg_roles r, unnest(setconfig) c"                                \
        " WHERE r.oid = setrole AND rolsuper AND starts_with(c, '" SETTING "='))"

enum { SHOWN_MSEC = 10000 }; /* for the other agent to see the slot and stop the server */

struct promotion {
        unsigned long count;
        unsigned long upstream; /* a digest of that option, at the time */
};

static struct promotion promotion_of(const char *text)
{
        char *rest;
        struct promotion p = { .count = strtoul(text, &rest, 10) };

        p.upstream = strtoul(rest, NULL, 16);
        return p;
}

static uint32_t upstream_digest(const struct work *w)
{
        return crc32c(0, w->settings->own->upstream, strlen(w->settings->own->upstream));
}

static int ask_here(struct work *w, const char *sql, char ret[static TEXT_SIZE])
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        return work_ask(w, conn, sql, ret);
}

int work_count_promotion(struct work *w)
{
        char text[TEXT_SIZE], sql[256];

        TRY(ask_here(w, "SELECT " PROMOTION_SQL, text));
        (void)snprintf(sql, sizeof(sql),
                       "BEGIN READ WRITE; SET LOCAL synchronous_commit = local;"
                       " ALTER ROLE CURRENT_USER SET " SETTING " = '%09lu %08" PRIx32 "';"
                       " COMMIT; SELECT 1",
                       promotion_of(text).count + 1, upstream_digest(w));
        return ask_here(w, sql, text);
}

/* Returns whether the server has ended the connection, as it does when it is shut down. */
static bool show_slot(const struct source *s)
{
        _cleanup_(PQclearp) PGresult *result = PQexec(
                s->replication, "CREATE_REPLICATION_SLOT " WORK_DEPOSED_SLOT " TEMPORARY PHYSICAL");
        struct pollfd p = { .fd = PQsocket(s->replication), .events = POLLIN };

        return PQresultStatus(result) == PGRES_TUPLES_OK && poll(&p, 1, SHOWN_MSEC) > 0;
}

/* Returns the warning for the operator. */
static const char *try_to_stop(const struct work *w, const struct source *s, struct promotion ours)
{
        /* After a rehearsal the option is set anew, to attach this cluster again. */
        if (ours.upstream != upstream_digest(w))
                return "two masters: the upstream accepts writes too, and is left alone because "
                       "the option upstream changed after the promotion; shut one site down";
        if (!show_slot(s))
                return "two masters: the former upstream accepts writes too, and "
                       "does not stop when told; shut it down";
        return "the former upstream came back as a primary, and was stopped; "
               "attach it as a standby cluster, or remove the option upstream";
}

static int tell(struct work *w, struct promotion ours)
{
        _cleanup_(source_done) struct source s = { 0 };

        TRY(source_open_any(w, &s));
        if (s.is_other)
                return 0;
        w->found->has_rival = true;
        (void)snprintf(w->found->doubt, sizeof(w->found->doubt), "%s", try_to_stop(w, &s, ours));
        return 0;
}

int work_depose(struct work *w)
{
        _cleanup_(PQclearp) PGresult *theirs = NULL;
        struct promotion ours;
        char text[TEXT_SIZE];

        TRY(ask_here(w, "SELECT " PROMOTION_SQL, text));
        ours = promotion_of(text);
        if (ours.count == 0)
                return 0;
        TRY(source_ask(w, "SELECT pg_is_in_recovery(), " PROMOTION_SQL, 2, &theirs));
        if (strcmp(PQgetvalue(theirs, 0, 0), "f") != 0 ||
            promotion_of(PQgetvalue(theirs, 0, 1)).count >= ours.count)
                return 0;
        TRY(work_look(w, w->settings->data_dir));
        return tell(w, ours);
}
