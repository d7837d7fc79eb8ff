/* Recognizes a restored backup that waits for its recovery. */
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "system/files.h"

const char *const restore_targets[] = { "recovery_target",      "recovery_target_lsn",
                                        "recovery_target_name", "recovery_target_time",
                                        "recovery_target_xid",  NULL };

bool work_has_file(const struct work *w, const char *name)
{
        char path[PATH_SIZE];

        work_path(w, name, path);
        return file_exists(path);
}

static bool sets_target(const char *path)
{
        _cleanup_(freep) char *text = includes_read(path);

        for (const char *const *name = restore_targets; *name; name++) {
                _cleanup_(freep) char *value = text_setting_value(text, *name);

                if (value && value[0] != '\0')
                        return true;
        }
        return false;
}

bool restore_has_begun(const struct work *w)
{
        _cleanup_(freep) char *text = NULL;
        char path[PATH_SIZE];

        work_path(w, WORK_REPLICATION_CONF, path);
        return file_read(path, &text) == 0 && strstr(text, WORK_RESTORE_NOTE);
}

/* recovery.signal alone says little: a promotion leaves it behind if standby.signal was there too. */
static bool is_targeted(const struct work *w)
{
        const char *config_file = w->settings->own->config_file;
        char automatic[PATH_SIZE], inside[PATH_SIZE];

        work_path(w, "postgresql.auto.conf", automatic);
        work_path(w, "postgresql.conf", inside);
        return work_has_file(w, "recovery.signal") &&
               (restore_has_begun(w) || sets_target(automatic) ||
                (work_has_file(w, "backup_label") &&
                 sets_target(config_file[0] != '\0' ? config_file : inside)));
}

static bool is_pending(const struct work *w)
{
        return is_targeted(w) ||
               (work_has_file(w, "recovery.signal") && work_has_file(w, "backup_label"));
}

bool restore_is_pending(const struct settings *s)
{
        return is_pending(&(const struct work){ .settings = s });
}

static int refuse(struct work *w)
{
        w->found->cause = CAUSE_HERE;
        return work_fail(
                w,
                "a restored backup waits for its recovery here: run \"failoverctl restore %s\", or clone this node",
                w->settings->service);
}

int restore_refuse_pending(struct work *w)
{
        return is_pending(w) ? refuse(w) : 0;
}

int restore_refuse_targeted(struct work *w)
{
        return is_targeted(w) ? refuse(w) : 0;
}
