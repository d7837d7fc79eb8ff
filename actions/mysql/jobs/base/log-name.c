/*
 * Detects that the binary log is about to get a new name, with which MariaDB would forget its GTIDs. The
 * present log is in the data directory, or where a log_bin that is now overridden has put it.
 */
#include "actions/mysql/jobs/base/base.h"

#include <fnmatch.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

static bool is_relay_index(const struct options *o, const char *name)
{
        const char *own = basename(o->relay_index);

        return strstr(name, "relay") || (own[0] && strncmp(name, own, strcspn(own, ".")) == 0);
}

static bool find_inside(const struct work *w, const struct options *o, char ret[static PATH_SIZE])
{
        _cleanup_(closedirp) DIR *d = opendir(w->settings->data_dir);

        for (const struct dirent *entry; d && (entry = readdir(d));) {
                const char *name = entry->d_name;

                if (fnmatch("*.index", name, 0) != 0 || is_relay_index(o, name))
                        continue;
                words_print(ret, PATH_SIZE, "%.*s", (int)(strlen(name) - strlen(".index")), name);
                return true;
        }
        return false;
}

/* The server cuts the extension off a name. */
static bool find_outside(struct work *w, char ret[static PATH_SIZE])
{
        _cleanup_(freep) char *arguments = NULL;
        char index[PATH_SIZE + 8];

        if (options_list(w, &arguments) < 0)
                return false;
        for (char *rest = arguments, *word; (word = strsep(&rest, " \n"));) {
                if (fnmatch("--log[-_]bin=/*", word, 0) != 0)
                        continue;
                words_print(ret, PATH_SIZE, "%s", strchr(word, '/'));
                *strchrnul(strrchr(ret, '/'), '.') = '\0';
                words_print(index, sizeof(index), "%s.index", ret);
                if (file_exists(index))
                        return true;
        }
        return false;
}

/* A clone has no log yet, but its GTIDs wait under the new name. */
static bool is_begun(const struct options *o)
{
        char state[PATH_SIZE + 8];

        words_print(state, sizeof(state), "%s.state", o->log_base);
        return file_exists(o->log_index) || file_exists(state);
}

int log_name_check(struct work *w, const struct options *o)
{
        char name[PATH_SIZE];

        if (!o->dialect || !o->dialect->take_position || !o->has_log || is_begun(o) ||
            !(find_inside(w, o, name) || find_outside(w, name))) {
                w->error[0] = '\0'; /* other checks report what is wrong with the options */
                return 0;
        }
        return work_fail(w,
                         "change log_bin = %s to log_bin = %s in the option files, or the server "
                         "loses its GTIDs; if that log is not in use, delete its .index file",
                         basename(o->log_base), name);
}
