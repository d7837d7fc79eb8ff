/* Carries recovery_min_apply_delay and the archive settings over the loss of a data directory. */
#include <errno.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"

static const char *const settings[] = { DELAY_SETTING, "archive_mode", "archive_command",
                                        "archive_library", NULL };
static const char *const *const archive_settings = settings + 1;

static const char *note_path(const struct work *w, const char *setting)
{
        return work_state_file(w, strcmp(setting, DELAY_SETTING) == 0 ? "apply-delay" : setting);
}

char *carried_without_pause(const char *text)
{
        return text_without_lines(text, (const char *const[]){ PAUSE_DELAY, NULL });
}

/* NULL if the file @name in @dir does not have @setting. */
static char *find_in(const char *dir, const char *name, const char *setting)
{
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *plain = NULL;
        const char *path = work_text("%s/%s", dir, name);

        if (file_read(path, &text) < 0)
                return NULL;
        plain = carried_without_pause(text);
        return text_setting_value(plain, setting);
}

char *carried_find(const struct work *w, const char *dir, const char *setting)
{
        _cleanup_(freep) char *conf = work_read_conf(w, dir);
        char *value = find_in(dir, AUTO_CONF, setting);

        return value ? value : text_setting_value(conf, setting);
}

static bool is_same(const char *a, const char *b)
{
        return a && b && strcmp(a, b) == 0;
}

static int note(struct work *w, const char *setting)
{
        const char *dir = w->settings->data_dir;
        _cleanup_(freep) char *value = carried_find(w, dir, setting);
        _cleanup_(freep) char *shared = find_in(dir, WORK_SHARED_CONF, setting);
        _cleanup_(freep) char *before = NULL;
        const char *path = note_path(w, setting);
        int r;

        /* The service's settings come with every copy, and may be withdrawn. */
        if (!value || is_same(value, shared))
                r = file_exists(path) ? file_remove(path) : 0;
        else if (file_read(path, &before) == 0 && is_same(value, before))
                r = 0;
        else
                r = file_write(path, value, 0600);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

int carried_note(struct work *w)
{
        if (file_exists(work_state_file(w, WORK_REWIND_MARK)) || !work_has_file(w, "PG_VERSION"))
                return 0; /* an unfinished rewind or clone has replaced our files: keep what was saved */
        for (const char *const *setting = settings; *setting; setting++)
                TRY(note(w, *setting));
        return 0;
}

/* The @lines replace those with @names in the file @name. They come first, before failoverd's includes. */
static int replace(struct work *w, const char *dir, const char *name, const char *const *names,
                   const char *lines)
{
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *before = NULL;
        _cleanup_(freep) char *rest = NULL;
        const char *path = work_text("%s/%s", dir, name);

        TRY(work_read_or_empty(w, path, &text));
        before = text_settings(text, names);
        if (strcmp(before, lines) == 0)
                return 0;
        rest = text_without_settings(text, names);
        buffer_put_text(&b, lines);
        if (b.n > 0 && b.bytes[b.n - 1] != '\n')
                buffer_put_text(&b, "\n");
        buffer_put_text(&b, rest);
        buffer_put_u8(&b, '\0');
        return work_write(w, path, (const char *)b.bytes);
}

int carried_set(struct work *w, const char *dir, const char *setting, const char *value)
{
        _cleanup_(buffer_done) struct buffer line = { 0 };
        _cleanup_(freep) char *found = carried_find(w, dir, setting);

        if (is_same(found, value))
                return 0;
        text_setting_put(&line, setting, value);
        buffer_put_u8(&line, '\0');
        return replace(w, dir, AUTO_CONF, (const char *const[]){ setting, NULL },
                       (const char *)line.bytes);
}

static int restore(struct work *w, const char *dir, const char *setting)
{
        _cleanup_(freep) char *found = carried_find(w, dir, setting);
        _cleanup_(freep) char *value = NULL;
        const char *path = note_path(w, setting);
        int r;

        r = file_read(path, &value);
        if (r == -ENOENT || is_same(found, value))
                return 0;
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        if (strcmp(setting, "archive_command") == 0) /* it may hold a password */
                work_log("info", "keeping this node's %s in " AUTO_CONF, setting);
        else
                work_log("info", "keeping this node's %s = '%s' in " AUTO_CONF, setting, value);
        return carried_set(w, dir, setting, value);
}

int carried_restore(struct work *w, const char *dir)
{
        _cleanup_(freep) char *command = carried_find(w, dir, "archive_command");
        _cleanup_(freep) char *library = carried_find(w, dir, "archive_library");

        /* ALTER SYSTEM on the primary was meant for that node. */
        TRY(replace(w, dir, AUTO_CONF, (const char *const[]){ DELAY_SETTING, NULL }, ""));
        TRY(restore(w, dir, DELAY_SETTING));
        if (command || library)
                return 0;
        for (const char *const *setting = archive_settings; *setting; setting++)
                TRY(restore(w, dir, *setting));
        return 0;
}

static int take_file(struct work *w, const char *dir, const char *name)
{
        _cleanup_(PQclearp) PGresult *result = NULL;
        _cleanup_(freep) char *command = find_in(dir, name, "archive_command");
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *lines = NULL;
        const char *sql = work_text(
                "SELECT pg_catalog.pg_read_binary_file('%s', 0, 16777216, true)", name);
        const char *path = work_text("%s/%s", dir, name);
        unsigned char *bytes;
        size_t n;
        int r;

        r = source_ask(w, sql, 1, &result);
        if (r < 0 && is_same(command, "false"))
                return work_fail(w, "clone_command has set archive_command to false");
        w->error[0] = '\0';
        /* A replication user that may not rewind may not read files. */
        if (r < 0 || PQgetisnull(result, 0, 0) || !file_exists(path))
                return 0;
        bytes = PQunescapeBytea((const unsigned char *)PQgetvalue(result, 0, 0), &n);
        if (!bytes)
                memory_end(0);
        text = must_copy((const char *)bytes, n);
        PQfreemem(bytes);
        lines = text_settings(text, settings);
        return replace(w, dir, name, settings, lines);
}

int carried_take_from_primary(struct work *w, const char *dir)
{
        TRY(take_file(w, dir, "postgresql.conf"));
        return take_file(w, dir, AUTO_CONF);
}
