/* Carries recovery_min_apply_delay over a rewind or clone. */
#include "actions/postgres/jobs/rejoin/delay.h"

#include <errno.h>
#include <string.h>

#include "actions/postgres/jobs/work-files.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

#define SETTING "recovery_min_apply_delay"
#define NOTE "apply-delay"
#define AUTO_CONF "postgresql.auto.conf"

enum {
        AUTO_PATH_SIZE = PATH_SIZE + 96,
};

/* NULL if the files of the database in @dir set none. */
static char *find_delay(const struct work *w, const char *dir)
{
        _cleanup_(freep) char *automatic = NULL;
        _cleanup_(freep) char *conf = work_read_conf(w, dir);
        char path[AUTO_PATH_SIZE], *delay = NULL;

        words_print(path, sizeof(path), "%s/" AUTO_CONF, dir);
        if (file_read(path, &automatic) == 0)
                delay = text_setting_value(automatic, SETTING);
        return delay ? delay : text_setting_value(conf, SETTING);
}

int delay_note(struct work *w)
{
        _cleanup_(freep) char *delay = find_delay(w, w->settings->data_dir);
        char path[PATH_SIZE];
        int r;

        work_state_path(w, WORK_REWIND_MARK, path);
        if (file_exists(path))
                return 0; /* the files may be the primary's by now */
        work_state_path(w, NOTE, path);
        r = delay ? file_write(path, delay, 0600) : file_remove(path);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

int delay_restore(struct work *w, const char *dir)
{
        static const char *const names[] = { SETTING, NULL };
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *found = find_delay(w, dir);
        _cleanup_(freep) char *delay = NULL;
        _cleanup_(freep) char *automatic = NULL;
        _cleanup_(freep) char *rest = NULL;
        char path[AUTO_PATH_SIZE];
        int r;

        work_state_path(w, NOTE, path);
        r = file_read(path, &delay);
        if (r == -ENOENT || (r == 0 && found && strcmp(found, delay) == 0))
                return 0;
        if (r == 0) {
                words_print(path, sizeof(path), "%s/" AUTO_CONF, dir);
                r = file_read(path, &automatic);
        }
        if (r < 0 && r != -ENOENT)
                return work_fail_errno(w, r, "cannot read %s", path);
        rest = text_without_settings(automatic ? automatic : "", names);
        buffer_put_text(&b, rest);
        if (b.n > 0 && b.bytes[b.n - 1] != '\n')
                buffer_put_text(&b, "\n");
        text_setting_put(&b, SETTING, delay);
        buffer_put_u8(&b, '\0');
        work_log("info", "keeping this node's " SETTING " = '%s' in " AUTO_CONF, delay);
        r = file_write(path, (const char *)b.bytes, 0600);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}
