/* The value of listen_addresses, for a node whose configuration has no option listen. */
#include <string.h>

#include "actions/agent/jobs/listen.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "system/files.h"

#define SETTING "listen_addresses"
/*
 * In the state directory: the list, if the administrator's files do not have it. It is "*" for a database that failoverd
 * has created, or that 1.2 has managed.
 */
#define NOTE "listen"

static const char *find_in(const char *text)
{
        _cleanup_(freep) char *value = text ? text_setting_value(text, SETTING) : NULL;

        return value ? work_text("%s", value) : NULL;
}

static const char *find_in_file(const char *dir, const char *name)
{
        _cleanup_(freep) char *text = NULL;

        return file_read(work_text("%s/%s", dir, name), &text) == 0 ? find_in(text) : NULL;
}

static bool is_everywhere(const char *list)
{
        return list && strcmp(list, "*") == 0;
}

const char *work_listen_find(const struct work *w, const char *dir, const char *theirs)
{
        const char *list = find_in_file(dir, "postgresql.auto.conf");
        _cleanup_(freep) char *text = NULL;

        if (w->settings->own->listen[0] != '\0')
                return w->settings->own->listen;
        if (is_everywhere(find_in_file(dir, WORK_REPLICATION_CONF)))
                return "*";
        if (file_read(work_state_file(w, NOTE), &text) == 0)
                return listen_complete(w, text, false);
        if (!list)
                list = find_in(theirs);
        /* In our file, it would outlast the administrator's next choice. */
        if (is_everywhere(list))
                return NULL;
        /* A freeze comes here too, and must not wait for a name server. */
        return listen_complete(w, list ? list : "localhost", false);
}

int work_listen_note(struct work *w, const char *list)
{
        const char *path = work_state_file(w, NOTE);
        _cleanup_(freep) char *before = NULL;

        if (!list)
                return work_remove(w, path);
        return file_read(path, &before) == 0 && strcmp(before, list) == 0
                       ? 0
                       : work_write(w, path, list);
}

int work_listen_keep(struct work *w, const char *dir)
{
        const char *altered = find_in_file(dir, "postgresql.auto.conf");
        const char *path = work_text("%s/postgresql.auto.conf", dir);
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *rest = NULL;

        if (w->settings->own->listen[0] != '\0')
                return 0;
        if (is_everywhere(find_in_file(dir, WORK_REPLICATION_CONF)))
                return work_listen_note(w, "*");
        if (!altered || listen_find_lacking(w, altered, false)[0] == '\0')
                return 0;
        TRY(work_read(w, path, &text));
        rest = text_without_settings(text, (const char *const[]){ SETTING, NULL });
        text_setting_put(&b, SETTING, listen_complete(w, altered, false));
        return work_write(w, path, work_text("%.*s%s", (int)b.n, (const char *)b.bytes, rest));
}

int work_listen_allow(struct work *w)
{
        const char *dir = w->settings->data_dir;
        const char *list = find_in_file(dir, "postgresql.auto.conf");

        if (!list)
                list = find_in_file(dir, WORK_REPLICATION_CONF);
        return list ? listen_allow(w, list) : 0;
}
