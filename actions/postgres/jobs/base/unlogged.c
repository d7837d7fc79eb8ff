/* Unlogged tables. Any recovery empties them, even that of a standby which has nothing to replay. */
#include <glob.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"

static bool has_match(const struct work *w, const char *pattern)
{
        glob_t found = { 0 };
        bool has = glob(work_file(w, pattern), GLOB_NOSORT, NULL, &found) == 0;

        globfree(&found);
        return has;
}

/* Each has an "init fork", the empty state to which a recovery resets it. */
bool work_has_unlogged_tables(const struct work *w)
{
        return has_match(w, "base/*/*_init") || has_match(w, "pg_tblspc/*/*/*/*_init");
}

bool work_may_start_in_place(const struct work *w)
{
        return w->found->has_control && w->found->control.state == CONTROL_SHUT_DOWN &&
               !work_has_file(w, "recovery.signal") && !work_has_file(w, "backup_label");
}
