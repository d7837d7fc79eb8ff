/* The names of the tables that WAL knows by number only. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/formats/waldump.h"
#include "actions/postgres/jobs/jobs.h"

struct catalog {
        bool is_asked; /* for a connection to @database */
        uint32_t database;
        PGconn *conn; /* NULL if there is none to be had */
};

struct tables {
        struct work *work;
        /* the server that has written the WAL can be asked, and not only order.primary */
        bool runs_here;
        uint32_t first_own_oid,
                n_own_oids; /* given out behind the fork: on the primary they are other tables */
        bool has_unknown; /* some have no name */
        struct catalog here, primary;
        void *names; /* for tsearch() */
};

void tables_done(struct tables *t);

/*
 * "database.schema.table", "database.pg_catalog" for all system catalogs, or the numbers if nobody knows it. Empty for
 * what is nobody's data: statistics, indexes, the pieces of long values. Valid as long as @t.
 */
const char *tables_name(struct tables *t, const struct wal_relation *relation);
