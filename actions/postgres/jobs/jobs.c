/* What the jobs of PostgreSQL's agent have in common. */
#include "actions/postgres/jobs/jobs.h"

#include <stdio.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"

#define OOM_FILE "PG_OOM_ADJUST_FILE=/proc/self/oom_score_adj"
#define OOM_VALUE "PG_OOM_ADJUST_VALUE=0"

const char *const jobs_server_oom[] = { OOM_FILE, OOM_VALUE, NULL };

/* One of the programs may be the start command. */
const char *const jobs_environment[] = {
        OOM_FILE, OOM_VALUE, "PGOPTIONS=-c statement_timeout=0", "PGCONNECT_TIMEOUT=5", NULL,
};

void jobs_prepare(struct work *w, struct settings *s)
{
        static const struct details none;

        if (!w->order.details)
                w->order.details = &none;
        snprintf(s->own->primary_dbname, sizeof(s->own->primary_dbname), "postgres");
        outside_find(s);
        passfile_prepare(s);
}
