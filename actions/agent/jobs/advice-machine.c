/* What any database needs of the machine under it. */
#include <errno.h>
#include <fts.h>
#include <glob.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actions/agent/jobs/advice.h"
#include "election/base/units.h"
#include "system/files.h"

enum {
        UNIT_PATH_SIZE = 256,
};

#define ROOM_MIN (UINT64_C(1) << 30) /* the log may grow by this much while a standby is away */

/* The disk space that @dir uses, without other file systems below it. */
static uint64_t size_of(const char *dir)
{
        char *const paths[] = { (char *)(uintptr_t)dir, NULL };
        FTS *files = fts_open(paths, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_XDEV | FTS_NOCHDIR, NULL);
        uint64_t size = 0;
        FTSENT *entry;

        while (files && (entry = fts_read(files)))
                if (entry->fts_info == FTS_F)
                        size += (uint64_t)entry->fts_statp->st_blocks * 512;
        if (files)
                (void)fts_close(files); /* read only */
        return size;
}

void advice_look_at_room(const struct work *w)
{
        const char *dir = w->settings->data_dir;
        char existing[PATH_SIZE], size_text[32], room_text[32];
        uint64_t room, size = size_of(dir);
        struct statvfs fs;

        dir_find_existing(dir, existing);
        if (statvfs(existing, &fs) < 0) {
                advice_find(VERDICT_WARNING, NULL, "cannot inspect %s: %s", dir, strerror(errno));
                return;
        }
        room = (uint64_t)fs.f_bavail * fs.f_frsize;
        size_print_rounded(size, size_text, sizeof(size_text));
        size_print_rounded(room, room_text, sizeof(room_text));
        if (room < ROOM_MIN)
                advice_find(VERDICT_WARNING, NULL, "only %s are free for %s", room_text, dir);
        else if (room < size)
                advice_find(
                        VERDICT_WARNING, NULL,
                        "%s are free for %s, which holds %s: a clone needs that much extra space until it replicates",
                        room_text, dir, size_text);
        else
                advice_find(VERDICT_OK, NULL, "%s are free for %s, which holds %s", room_text, dir,
                            size_text);
}

void advice_look_at_data_dir(const struct work *w)
{
        const char *dir = w->settings->data_dir, *user = w->settings->user;
        char existing[PATH_SIZE], command[3 * PATH_SIZE];

        dir_find_existing(dir, existing);
        if (access(existing, R_OK | W_OK | X_OK) == 0) {
                advice_find(VERDICT_OK, NULL, "%s may write in %s", user, existing);
                return;
        }
        snprintf(command, sizeof(command), "install -d -o %s -g %s %s", user, user, dir);
        advice_find(VERDICT_MISSING, command, "%s cannot write in %s: %s", user, existing,
                    strerror(errno));
}

/* The executor creates the socket's folder, but not its parents, and leaves an existing one as it is. */
void advice_look_at_socket_dir(const struct work *w, const char *dir)
{
        const struct settings *s = w->settings;
        char parent[PATH_SIZE];

        snprintf(parent, sizeof(parent), "%s", dir);
        if (s->start_command.n > 0 || strcmp(dir, s->data_dir) == 0 ||
            access(dir, W_OK | X_OK) == 0)
                return;
        if (errno == ENOENT && file_exists(dirname(parent)))
                advice_find(
                        VERDICT_WARNING, NULL,
                        "the folder of the server's socket, %s, is missing: failoverd creates it when it starts",
                        dir);
        else
                advice_find(VERDICT_MISSING,
                            work_text("install -d -o %s -g %s %s", s->user, s->user, dir),
                            "%s cannot create the server's socket in %s", s->user, dir);
}

bool advice_unit_is_enabled(const char *name)
{
        char pattern[UNIT_PATH_SIZE];
        glob_t found = { 0 };
        bool is_enabled;

        snprintf(pattern, sizeof(pattern), "/etc/systemd/system/*.wants/%s", name);
        is_enabled = glob(pattern, 0, NULL, &found) == 0;
        globfree(&found);
        return is_enabled;
}
