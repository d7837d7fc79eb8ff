/* Tries this node's settings and pg_hba.conf with the new version. Findings name the operator's files, not copies. */
#include <string.h>

#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/preview/preview.h"
#include "system/files.h"

enum { ARGUMENTS_MAX = 16 };

static const char lines_sql[] = "SELECT name, setting, sourcefile, sourceline FROM pg_file_settings"
                                " WHERE name IS NOT NULL ORDER BY seqno";

/* A relative path starts at the real data directory. A passphrase command may ask a person. */
static const char own_paths_sql[] =
        "SELECT name, CASE WHEN setting LIKE '/%' THEN setting"
        " ELSE current_setting('data_directory') || '/' || setting END FROM pg_settings"
        " WHERE name ~ '^(ssl_(cert|key|ca|crl|dh_params)_file|ssl_crl_dir|hba_file|ident_file)$' AND setting <> ''"
        " UNION ALL SELECT 'ssl', 'off' WHERE current_setting('ssl_passphrase_command') <> ''";

static bool has_name(const char *path, const char *name)
{
        const char *slash = strrchr(path, '/');

        return slash && strcmp(slash + 1, name) == 0;
}

/* A file that both versions read cannot be corrected, and the service's settings are the same on all nodes. */
int check_shared_files(struct preview *p)
{
        _cleanup_(PQclearp) PGresult *lines = NULL;

        TRY(preview_query(p, p->old, lines_sql, &lines));
        for (int i = 0; i < PQntuples(lines); i++) {
                const char *name = PQgetvalue(lines, i, 0), *value = PQgetvalue(lines, i, 1);
                const char *file = PQgetvalue(lines, i, 2);
                bool is_service = has_name(file, WORK_SHARED_CONF);

                if (strcmp(upgrade_correct_paths(&p->layout, value), value) == 0 ||
                    (upgrade_copies_file(&p->layout, file) && !is_service))
                        continue;
                preview_report(
                        p, strcmp(name, "data_directory") == 0 ? PREVIEW_REFUSAL : PREVIEW_WARNING,
                        "move that line into this node's postgresql.conf",
                        "%s has a path of the old version, which is not corrected in %s", name,
                        is_service ? "the service's settings" : file);
        }
        return 0;
}

/* One after the other, because a library may need those before it. */
int check_preloaded(struct preview *p)
{
        _cleanup_(freep) char *conf = work_read_conf(p->work, p->work->settings->data_dir);
        _cleanup_(freep) char *altered = includes_read(work_file(p->work, AUTO_CONF));
        _cleanup_(freep) char *list = text_setting_value(work_text("%s%s", conf, altered),
                                                         "shared_preload_libraries");
        char *rest = list, *name;

        while ((name = strsep(&rest, ","))) {
                const char *with = work_text("%s%s%s", p->preloaded, *p->preloaded ? "," : "",
                                             upgrade_correct_paths(&p->layout, name));
                const char *complaint = scratch_try_setting(p, "shared_preload_libraries", with);

                if (!complaint) {
                        p->preloaded = with;
                        continue;
                }
                p->lacks_library = true;
                preview_report(
                        p, PREVIEW_REFUSAL,
                        work_text(
                                "install it for version %u, or remove it from shared_preload_libraries",
                                p->layout.new.version),
                        "the new version cannot preload %s: %s", name + strspn(name, " "),
                        complaint);
        }
        return 0;
}

/* --- The files */

static void refuse_line(struct preview *p, const PGresult *lines, int i, const char *complaint)
{
        const char *name = PQgetvalue(lines, i, 0), *file = PQgetvalue(lines, i, 2);

        if (has_name(file, AUTO_CONF))
                preview_report(p, PREVIEW_REFUSAL,
                               work_text("on this node: ALTER SYSTEM RESET %s", name),
                               "the new version rejects what ALTER SYSTEM has set: %s", complaint);
        else if (has_name(file, WORK_SHARED_CONF))
                preview_report(p, PREVIEW_REFUSAL,
                               work_text("change or remove %s with failoverctl settings", name),
                               "the new version rejects one of the service's settings: %s",
                               complaint);
        else
                preview_report(p, PREVIEW_REFUSAL, "change or remove that line",
                               "the new version rejects line %s of %s: %s", PQgetvalue(lines, i, 3),
                               file, complaint);
}

/* A server names only the first kind of mistake that it finds. Returns how many lines are refused. */
static int try_each_line(struct preview *p)
{
        static const char elsewhere[] =
                ",data_directory,config_file,hba_file,ident_file,shared_preload_libraries,";
        _cleanup_(PQclearp) PGresult *lines = NULL;
        int n = 0;

        TRY(preview_query(p, p->old, lines_sql, &lines));
        for (int i = 0; i < PQntuples(lines); i++) {
                const char *name = PQgetvalue(lines, i, 0), *complaint;

                if (strcasestr(elsewhere, work_text(",%s,", name)))
                        continue;
                complaint = scratch_try_setting(p, name, PQgetvalue(lines, i, 1));
                if (!complaint)
                        continue;
                refuse_line(p, lines, i, complaint);
                n++;
        }
        return n;
}

/* What follows @label in the line at @line, or NULL. */
static const char *behind(const char *line, const char *label)
{
        size_t n = strcspn(line, "\n");
        const char *found = memmem(line, n, label, strlen(label));

        return found ? work_text("%.*s", (int)(line + n - found - (ptrdiff_t)strlen(label)),
                                 found + strlen(label))
                     : NULL;
}

/* Each bad line of pg_hba.conf has a message with a context. Returns how many there are. */
static int refuse_hba_lines(struct preview *p, const char *log)
{
        const char *cause = "";
        int n = 0;

        if (!strstr(log, WORDS_OF(postgres, "FATAL:  could not load ")))
                return 0;
        for (const char *line = log; *line; line = text_next_line(line)) {
                const char *message = behind(line, "LOG:  "), *place = behind(line, "CONTEXT:  ");

                if (message)
                        cause = message;
                if (!place || strstr(cause, WORDS_OF(postgres, "cannot match")))
                        continue;
                preview_report(p, PREVIEW_REFUSAL, "change or remove that line",
                               "the new version rejects %s: %s", place, cause);
                n++;
        }
        return n;
}

/* Returns 0 with the log of a server that does not start with these @arguments, or with NULL. */
static int try_start(struct preview *p, const char *const *arguments, const char **ret_log)
{
        *ret_log = NULL;
        TRY(scratch_start(p, arguments, ret_log));
        scratch_stop(p);
        return 0;
}

/* The server reads postgresql.auto.conf only in its own data directory. */
static int try_own_files(struct preview *p, const PGresult *paths, const char **ret_log)
{
        const char *file = p->layout.old.config_file;
        const char *arguments[ARGUMENTS_MAX + 1] = {
                work_text("--config_file=%s", *file ? file : work_file(p->work, "postgresql.conf")),
                work_text("--shared_preload_libraries=%s", p->preloaded),
        };
        const char *altered = work_text("%s/" AUTO_CONF, trial_dir(&p->layout));
        _cleanup_(freep) char *libraries = NULL;
        _cleanup_(freep) char *text = NULL;
        size_t n = 2;
        int r;

        TRY(work_get_setting(p->work, p->old, "dynamic_library_path", &libraries));
        arguments[n++] = work_text("--dynamic_library_path=%s",
                                   upgrade_correct_paths(&p->layout, libraries));
        for (int i = 0; i < PQntuples(paths); i++)
                arguments[n++] = work_text("--%s=%s", PQgetvalue(paths, i, 0),
                                           PQgetvalue(paths, i, 1));
        TRY(work_read_or_empty(p->work, work_file(p->work, AUTO_CONF), &text));
        TRY(work_write(p->work, altered, text));
        r = try_start(p, arguments, ret_log);
        TRY(work_remove(p->work, altered));
        return r;
}

int check_files(struct preview *p)
{
        _cleanup_(PQclearp) PGresult *paths = NULL;
        _cleanup_(freep) char *complaint = NULL;
        _cleanup_(freep) char *hba = NULL;
        const char *log;
        int n;

        TRY(preview_query(p, p->old, own_paths_sql, &paths));
        TRY(try_own_files(p, paths, &log));
        p->has_bad_files = log;
        if (!log || refuse_hba_lines(p, log) > 0)
                return 0;
        n = try_each_line(p);
        if (n < 0)
                return n;
        complaint = service_files_complaint(log, "");
        if (n == 0)
                preview_report(p, PREVIEW_REFUSAL, "correct the server's settings on this node",
                               "the new version does not start with this node's files: %s",
                               complaint);
        /* That start has not come as far as pg_hba.conf. */
        TRY(work_get_setting(p->work, p->old, "hba_file", &hba));
        TRY(try_start(p, (const char *const[]){ work_text("--hba_file=%s", hba), NULL }, &log));
        if (log)
                (void)refuse_hba_lines(p, log); /* any other cause has been reported */
        return 0;
}

/* --- Their copies */

/*
 * The scratch server is one level below the real one. That matters for a path in a file that is not corrected, unless
 * the real one moves too.
 */
static const char climbing_sql[] =
        "SELECT format('--%s=%s/%s', name, current_setting('data_directory'), setting) FROM pg_settings"
        " WHERE name ~ '^ssl_.*_(file|dir)$' AND setting LIKE '../%'";

/* From 16 on, these are patterns and keywords. */
static const char hba_patterns_sql[] =
        "SELECT format('the new version takes %s in line %s of pg_hba.conf for a regular expression', name, line_number),"
        " 'change or remove that line' FROM pg_hba_file_rules, unnest(database || user_name) name WHERE name ~ '^/'";
static const char ident_patterns_sql[] =
        "SELECT format('the new version takes %s in line %s of pg_ident.conf for more than one role', pg_username,"
        " line_number), 'change or remove that line' FROM pg_ident_file_mappings WHERE pg_username ~ '^([/+]|all$)'"
        " AND " HAS_IDENT_FILE_SQL;

/* Our own options are known by their names. */
static const char command_line_sql[] =
        "SELECT format('%s is set only on the command line of the running server', name),"
        " format('put %s = %L into postgresql.conf', name, setting) FROM pg_settings WHERE source = 'command line'"
        " AND reset_val IS DISTINCT FROM boot_val AND lower(name) NOT IN (SELECT lower(name) FROM pg_file_settings"
        "  WHERE name IS NOT NULL) AND name !~ '^(config_file|data_directory|external_pid_file|lc_messages|recovery_.*)$'";

static int check_meanings(struct preview *p)
{
        const struct command *start = &p->work->settings->start_command;
        const struct layout *l = &p->layout;
        _cleanup_(freep) const char **left = upgrade_list_left_behind(p->work);

        for (const char **name = left; *name; name++)
                preview_report(p, PREVIEW_WARNING,
                               "if you need it, move it before you remove the old files",
                               "no setting names %s, so the new version gets no copy",
                               work_file(p->work, *name));
        if (start->n == 0 || command_names_version(start, l->old.version))
                TRY(preview_report_rows(p, PREVIEW_REFUSAL, command_line_sql));
        if (l->old.version < 16 && l->new.version >= 16)
                TRY(preview_report_rows(p, PREVIEW_REFUSAL, hba_patterns_sql));
        if (l->old.version == 15) /* earlier ones lack the view */
                TRY(preview_report_rows(p, PREVIEW_REFUSAL, ident_patterns_sql));
        return 0;
}

static int try_copies(struct preview *p)
{
        static const char remedy[] =
                "name the files that it needs by absolute paths outside of the old version's directories";
        const struct layout *l = &p->layout;
        const char *arguments[ARGUMENTS_MAX + 1] = { 0 };
        const char *lost = "", *config_file = "", *log;
        _cleanup_(PQclearp) PGresult *climbing = NULL;
        _cleanup_(freep) char *passphrase = NULL;
        _cleanup_(freep) char *complaint = NULL;
        size_t n = 0;

        TRY(trial_compare_files(p->work, l, &lost, &config_file));
        for (const char *line = lost; *line; line = text_next_line(line))
                preview_report(p, PREVIEW_REFUSAL, work_text("correct it, or %s", remedy),
                               "%s would not be the same in the new version", inventory_name(line));
        arguments[n++] = work_text("--config_file=%s", config_file);
        TRY(preview_query(p, p->old, climbing_sql, &climbing));
        for (int i = 0; strcmp(l->home, l->real) == 0 && i < PQntuples(climbing); i++)
                arguments[n++] = PQgetvalue(climbing, i, 0);
        TRY(work_get_setting(p->work, p->old, "ssl_passphrase_command", &passphrase));
        if (passphrase[0] != '\0')
                arguments[n++] = "--ssl=off";
        TRY(try_start(p, arguments, &log));
        if (!log)
                return 0;
        complaint = service_files_complaint(log, "");
        preview_report(p, PREVIEW_REFUSAL, remedy,
                       "the new version does not start with its copy of this node's files: %s",
                       complaint);
        return 0;
}

int check_copies(struct preview *p)
{
        static const char *const names[] = { "postgresql.conf", "pg_hba.conf", "pg_ident.conf",
                                             AUTO_CONF };
        const char *dir = trial_dir(&p->layout);
        int r;

        TRY(check_meanings(p));
        if (p->has_bad_files || p->lacks_library)
                return 0;
        if (p->request->action == REQUEST_PREPARE)
                TRY(trial_note_files(p->work, &p->layout));
        r = try_copies(p);
        /* Each may be a link to the operator's file now. */
        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
                TRY(work_remove(p->work, work_text("%s/%s", dir, names[i])));
        TRY(upgrade_write_plain_settings(p->work, &p->layout, p->old, dir, ""));
        return r;
}

/* --- Defaults */

int check_defaults(struct preview *p)
{
        static const char sql[] =
                "SELECT name, boot_val, source = 'default' FROM pg_settings WHERE context <> 'internal'"
                " AND boot_val !~ '/|^$' ORDER BY name COLLATE \"C\"";
        _cleanup_(PQclearp) PGresult *old = NULL;
        _cleanup_(PQclearp) PGresult *new = NULL;
        const char *changes = "";

        TRY(preview_query(p, p->old, sql, &old));
        TRY(preview_query(p, p->scratch, sql, &new));
        for (int i = 0; i < PQntuples(old); i++)
                for (int k = 0; PQgetvalue(old, i, 2)[0] == 't' && k < PQntuples(new); k++)
                        if (strcmp(PQgetvalue(old, i, 0), PQgetvalue(new, k, 0)) == 0 &&
                            strcmp(PQgetvalue(old, i, 1), PQgetvalue(new, k, 1)) != 0)
                                changes = work_text("%s, %s %s -> %s", changes,
                                                    PQgetvalue(old, i, 0), PQgetvalue(old, i, 1),
                                                    PQgetvalue(new, k, 1));
        if (*changes)
                preview_report(p, PREVIEW_NOTE, "to keep an old value, set it",
                               "these settings follow the new version's defaults: %s",
                               changes + strlen(", "));
        return 0;
}

/* --- ALTER ROLE and ALTER DATABASE */

static const char role_settings_sql[] =
        "SELECT format('ALTER ROLE CURRENT_USER SET %I = %L', name, substr(line, length(name) + 2)),"
        " whose, format('%s RESET %s', whose, name) FROM pg_db_role_setting"
        " LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase,"
        " unnest(setconfig) line, split_part(line, '=', 1) name, LATERAL (SELECT CASE"
        " WHEN setrole = 0 AND setdatabase <> 0 THEN format('ALTER DATABASE %I', datname)"
        " ELSE concat('ALTER ROLE ', coalesce(quote_ident(rolname), 'ALL'), ' IN DATABASE ' || quote_ident(datname))"
        " END) w(whose) WHERE name NOT IN ('role', 'session_authorization')";

int check_role_settings(struct preview *p)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;

        TRY(preview_query(p, p->old, role_settings_sql, &rows));
        for (int i = 0; i < PQntuples(rows); i++) {
                const char *complaint = NULL;

                TRY(scratch_try_sql(p, PQgetvalue(rows, i, 0), &complaint));
                if (complaint)
                        preview_report(p, PREVIEW_REFUSAL, PQgetvalue(rows, i, 2),
                                       "the new version rejects what %s has set: %s",
                                       PQgetvalue(rows, i, 1), complaint);
        }
        return 0;
}
