/* What the jobs of PostgreSQL's agent have in common. */
#include "actions/postgres/jobs/jobs.h"

#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"

const char *const jobs_environment[] = {
        "PGOPTIONS=-c statement_timeout=0",
        "PGCONNECT_TIMEOUT=5",
        NULL,
};

void jobs_add_variables(const struct work *w, struct environment *e)
{
        const struct own_settings *own = w->settings->own;

        /* The postmaster is spared when memory runs out, and its children are not. */
        environment_set(e, "PG_OOM_ADJUST_FILE", "/proc/self/oom_score_adj");
        environment_set(e, "PG_OOM_ADJUST_VALUE", "0");
        if (own->config_file[0] != '\0') {
                char path[PATH_SIZE + 16];
                int n = (int)(strrchr(own->config_file, '/') - own->config_file);

                snprintf(path, sizeof(path), "%.*s/environment", n, own->config_file);
                environment_add_file(e, path);
        }
        /* pgBackRest refuses to archive from another directory than its configuration has. */
        if (own->has_moved)
                environment_set(e, "PGBACKREST_PG1_PATH", w->settings->data_dir);
        environment_set(e, "PGDATA", w->settings->data_dir);
}

void jobs_prepare(struct work *w, struct settings *s)
{
        static const struct details none;

        if (!w->order.details)
                w->order.details = &none;
        snprintf(s->own->primary_dbname, sizeof(s->own->primary_dbname), "postgres");
        outside_find(s);
        passfile_prepare(s);
}
