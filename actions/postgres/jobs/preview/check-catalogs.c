/* Compares the shared catalogs of the running server with those that the rehearsal has restored. */
#include "actions/postgres/jobs/preview/preview.h"

static int take(struct preview *p, const char **ret)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(PQclearp) PGresult *rows = NULL;

        TRY(preview_query(p, p->old, inventory_cluster_query(&p->layout, false), &rows));
        for (int i = 0; i < PQntuples(rows); i++) {
                buffer_put_text(&b, PQgetvalue(rows, i, 0));
                buffer_put_text(&b, "\n");
        }
        buffer_put_u8(&b, '\0');
        *ret = work_text("%s", (const char *)b.bytes);
        return 0;
}

int catalogs_note(struct preview *p)
{
        return take(p, &p->inventory);
}

/* What clients have changed during the restore is left to the comparison in the pause. */
int check_catalogs(struct preview *p)
{
        const struct single_user new = {
                .layout = &p->layout,
                .programs = &p->layout.new,
                .data_dir = trial_dir(&p->layout),
                .options = work_text("%s -c fsync=off", pg_upgrade_options(p->layout.new.version)),
                .query = inventory_cluster_query(&p->layout, false)
        };
        const char *now = "", *lost = "";

        /* Otherwise the restore is incomplete, and the reason has been reported. */
        if (!p->inventory || !p->is_rehearsed || json_array_size(p->findings[PREVIEW_REFUSAL]) > 0)
                return 0;
        scratch_stop(p);
        TRY(take(p, &now));
        TRY(inventory_carry(p->work, &new, inventory_select(now, INVENTORY_ALSO_IN, p->inventory),
                            &lost));
        for (const char *line = lost; *line; line = text_next_line(line))
                preview_report(p, PREVIEW_REFUSAL,
                               "remove it, and create it again after the upgrade",
                               "%s cannot be carried over", inventory_name(line));
        return 0;
}
