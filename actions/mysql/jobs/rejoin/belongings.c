/* A server takes its GTIDs from whatever log it finds, so an old one would claim rows that a clone lacks. */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

static bool is_own(const char *name)
{
        return strcmp(name, "mysqld-auto.cnf") == 0 || fnmatch("*.pem", name, 0) == 0 ||
               strcmp(name, REPLICA_DELAY_NOTE) == 0;
}

static int note_delay(struct work *w, const struct place *p)
{
        char path[PATH_SIZE + 128], seconds[24];

        snprintf(path, sizeof(path), "%s/" REPLICA_DELAY_NOTE, p->made);
        snprintf(seconds, sizeof(seconds), "%" PRIu64, w->order.details->delay / USEC_PER_SEC);
        return work_write(w, path, seconds);
}

int belongings_carry_over(struct work *w, const struct place *p)
{
        _cleanup_(closedirp) DIR *d = opendir(p->data);
        char from[PATH_SIZE + 256], to[PATH_SIZE + 384];

        for (const struct dirent *entry; d && (entry = readdir(d));) {
                struct stat st;
                int r;

                snprintf(from, sizeof(from), "%s/%s", p->data, entry->d_name);
                snprintf(to, sizeof(to), "%s/%s", p->made, entry->d_name);
                if (!is_own(entry->d_name) || access(from, R_OK) < 0 || stat(from, &st) < 0)
                        continue;
                r = file_copy(from, to);
                if (r == 0)
                        r = chmod(to, st.st_mode & 0777) < 0 ? -errno : file_sync_parent(to);
                if (r < 0)
                        return work_fail_errno(w, r, "cannot copy %s into the clone", from);
        }
        return w->order.details->delay > 0 ? note_delay(w, p) : 0;
}

/* A log in the data directory has left with it. The index goes last, since it names the rest. */
static int remove_log(struct work *w, const char *index)
{
        _cleanup_(freep) char *text = NULL;
        int r;

        if (index[0] == '\0' || options_is_in_data(w, index) || !file_exists(index))
                return 0;
        r = file_read(index, &text);
        for (char *rest = text, *file; r == 0 && (file = strsep(&rest, "\n"));)
                if (file[0] == '/')
                        r = file_remove(file);
        if (r == 0)
                r = file_remove(index);
        return r < 0 ? work_fail_errno(w, r, "cannot remove the old logs that %s lists", index) : 0;
}

int belongings_replace_logs(struct work *w, const struct place *p)
{
        struct options o;

        (void)p;
        TRY(options_read(w, &o));
        TRY(remove_log(w, o.log_index));
        TRY(remove_log(w, o.relay_index));
        return position_install(w, o.log_base);
}
