/* The settings without which nobody can replicate from a server. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"

enum {
        SENDERS_SPARE = 4, /* for clones and people, beside one for each member */
        SENDERS_MIN = 10,
};

size_t work_senders_wanted(const struct work *w)
{
        size_t n = w->settings->n_members + SENDERS_SPARE;

        return n < SENDERS_MIN ? SENDERS_MIN : n;
}

/* What an existing cluster must have; `value` goes into our file where it has not. */
struct demand {
        const char *name;
        const char *value; /* NULL: the number of senders */
        bool (*is_met)(const struct work *w, const char *value);
};

static bool is_on(const struct work *w, const char *value)
{
        (void)w;
        return strcmp(value, "on") == 0;
}

static bool is_not_minimal(const struct work *w, const char *value)
{
        (void)w;
        return strcmp(value, "minimal") != 0;
}

static bool is_on_or_checksums(const struct work *w, const char *value)
{
        return w->found->control.checksums || is_on(w, value);
}

static bool is_enough(const struct work *w, const char *value)
{
        return strtoul(value, NULL, 10) >= w->settings->n_members + 1;
}

static const struct demand demands[] = {
        { "wal_level", "replica", is_not_minimal }, { "wal_log_hints", "on", is_on_or_checksums },
        { "full_page_writes", "on", is_on },        { "hot_standby", "on", is_on },
        { "max_wal_senders", NULL, is_enough },     { "max_replication_slots", NULL, is_enough },
};

static int put_missing(struct work *w, PGconn *conn, const struct demand *d, struct buffer *b,
                       char ret_missing[static TEXT_SIZE])
{
        size_t n = strlen(ret_missing);
        _cleanup_(freep) char *value = NULL;
        char number[24];

        TRY(work_get_setting(w, conn, d->name, &value));
        if (d->is_met(w, value))
                return 0;
        snprintf(number, sizeof(number), "%zu", work_senders_wanted(w));
        text_setting_put(b, d->name, d->value ? d->value : number);
        snprintf(ret_missing + n, TEXT_SIZE - n, "%s%s is %s", n > 0 ? ", " : "", d->name, value);
        return 0;
}

int work_put_missing_settings(struct work *w, PGconn *conn, struct buffer *b,
                              char missing[static TEXT_SIZE])
{
        for (size_t i = 0; i < sizeof(demands) / sizeof(demands[0]); i++)
                TRY(put_missing(w, conn, &demands[i], b, missing));
        return 0;
}

int work_list_missing_settings(struct work *w, PGconn *conn, char ret[static TEXT_SIZE])
{
        _cleanup_(buffer_done) struct buffer unused = { 0 };

        ret[0] = '\0';
        return work_put_missing_settings(w, conn, &unused, ret);
}
