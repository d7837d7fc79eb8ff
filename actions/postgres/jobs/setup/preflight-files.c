/* What failoverd has in the server's configuration files, or lacks there. */
#include <ctype.h>
#include <string.h>

#include "actions/agent/jobs/advice.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/setup/setup.h"

/* Appends the settings of @text and of the files that it includes. Two values may hold a password. */
static void put_settings(struct buffer *b, const char *text)
{
        for (const char *line = text; *line; line = text_next_line(line)) {
                const char *name = work_text("%.*s", (int)strcspn(line, " =\n"), line);
                const char *whole = work_text("%.*s", (int)strcspn(line, "\n"), line);
                _cleanup_(freep) char *path = text_setting_value(whole, "include_if_exists");
                _cleanup_(freep) char *included = path ? includes_read(path) : NULL;
                bool is_secret = strcmp(name, "primary_conninfo") == 0 ||
                                 strcmp(name, "restore_command") == 0;

                if (included) {
                        put_settings(b, included);
                } else if (isalpha((unsigned char)*line)) {
                        buffer_put_text(b, b->n > 0 ? ", " : "");
                        buffer_put_text(b, is_secret ? name : whole);
                }
        }
}

int preflight_overrides(struct work *w, PGconn *conn)
{
        bool is_ours = work_has_file(w, WORK_REPLICATION_CONF);
        _cleanup_(buffer_done) struct buffer list = { 0 };
        _cleanup_(freep) char *shared = NULL;
        _cleanup_(freep) char *required = NULL;
        _cleanup_(freep) char *own = NULL;
        _cleanup_(freep) char *limit = NULL;

        if (is_ours) {
                TRY(work_read_or_empty(w, work_file(w, WORK_SHARED_CONF), &shared));
                TRY(work_read(w, work_file(w, WORK_REPLICATION_CONF), &own));
        } else {
                TRY(required_plan(w, conn, &shared));
                own = work_plan_overrides(w);
        }
        required = service_files_put_conf(shared, "");
        put_settings(&list, required);
        put_settings(&list, own);
        buffer_put_u8(&list, '\0');
        advice_find(VERDICT_OK, NULL, "failoverd %s: %s%s", is_ours ? "overrides" : "will override",
                    (const char *)list.bytes,
                    is_ours ? "" : ", and synchronous_standby_names unless replication is async");
        TRY(work_get_setting(w, conn, "max_slot_wal_keep_size", &limit));
        if (is_ours && limit[0] == '-' && !required_lifts_limit(w))
                advice_find(
                        VERDICT_WARNING, NULL,
                        "the slot of a dead standby can fill the disk: set max_slot_wal_keep_size");
        return 0;
}

int preflight_hba(struct work *w, PGconn *conn)
{
        const struct settings *s = w->settings;
        _cleanup_(freep) char *path = NULL;
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *wanted = NULL;
        const char *command = "sed -i --follow-symlinks";

        if (!work_has_file(w, WORK_REPLICATION_CONF))
                return 0;
        TRY(work_get_setting(w, conn, "hba_file", &path));
        TRY(work_read(w, path, &text));
        if (strstr(text, HBA_BEGIN))
                return 0;
        wanted = work_hba_with_members(s, text);
        wanted[strlen(wanted) - strlen(text)] = '\0'; /* a new block is at the top */
        for (const char *line = wanted; *line; line = text_next_line(line))
                command = work_text("%s \\\n    -e '1i %.*s'", command, (int)strcspn(line, "\n"),
                                    line);
        command = work_text("%s '%s'", command, path);
        if (conn)
                command = work_text("%s &&\n    runuser -u %s -- '%s/pg_ctl' reload -D '%s'",
                                    command, s->user, s->bin_dir, s->data_dir);
        advice_find(
                VERDICT_WARNING, command,
                "%s lacks failoverd's block; if a template writes the file, add these lines there too",
                path);
        return 0;
}
