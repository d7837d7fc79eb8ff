/* Names begin with the epoch in a fixed width, so they sort by age. */
#include "actions/agent/jobs/evidence.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "election/base/status/lost.h"
#include "system/files.h"

enum { EVIDENCE_MAX = 3, LISTS_MAX = 20 }; /* of acknowledged losses */

/* The paths that match @pattern in the state directory, sorted. Release them with globfree(). */
static glob_t find_all(const struct work *w, const char *pattern)
{
        char dir[2 * PATH_SIZE] = "";
        glob_t found = { 0 };

        for (size_t i = 0, n = 0; w->settings->state_dir[i]; i++) {
                if (strchr("*?[\\", w->settings->state_dir[i]))
                        dir[n++] = '\\';
                dir[n++] = w->settings->state_dir[i];
        }
        (void)glob(work_text("%s/%s", dir, pattern), 0, NULL, &found); /* then there are none */
        return found;
}

static const char *without_suffix(const char *list)
{
        return work_text("%.*s", (int)(strlen(list) - strlen(LOST_LIST)), list);
}

static bool are_acknowledged(const glob_t *lists)
{
        for (size_t i = 0; i < lists->gl_pathc; i++)
                if (!file_exists(
                            work_text("%s" LOST_ACKNOWLEDGED, without_suffix(lists->gl_pathv[i]))))
                        return false;
        return true;
}

/* The mark goes last: a list without it would stop all later removals. */
static void remove_loss(const char *loss)
{
        static const char *const suffixes[] = { LOST_SQL, LOST_SQL_PART, LOST_LIST,
                                                LOST_ACKNOWLEDGED };

        for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++)
                if (file_remove(work_text("%s%s", loss, suffixes[i])) < 0)
                        return;
}

void evidence_forget_old(const struct work *w)
{
        glob_t lists = find_all(w, LOST_DIR "/*" LOST_LIST), logs = find_all(w, EVIDENCE_DIR "/*");

        if (are_acknowledged(&lists)) {
                for (size_t i = 0; i + EVIDENCE_MAX < logs.gl_pathc; i++)
                        (void)dir_remove(logs.gl_pathv[i]); /* is tried again next time */
                for (size_t i = 0; i + LISTS_MAX < lists.gl_pathc; i++)
                        remove_loss(without_suffix(lists.gl_pathv[i]));
        }
        globfree(&lists);
        globfree(&logs);
}

const char *evidence_find_loss(const struct work *w, const char *name)
{
        glob_t found = find_all(w, work_text(LOST_DIR "/*_%s" LOST_LIST, name));
        const char *loss = found.gl_pathc > 0 ? without_suffix(found.gl_pathv[0]) : NULL;

        globfree(&found);
        return loss;
}

bool evidence_has_rows(const struct work *w, const char *name)
{
        const char *loss = evidence_find_loss(w, name);

        return loss && (!w->settings->keep_diverged || file_exists(work_text("%s" LOST_SQL, loss)));
}

/* A later attempt may know less than an earlier one, as when the server no longer runs. */
static bool is_better_part(FILE *file, const char *part)
{
        struct stat st;

        return ftell(file) > (stat(part, &st) == 0 ? st.st_size : 0);
}

static int give_name(FILE *file, const char *unfinished, const char *path)
{
        if (fflush(file) != 0 || fsync(fileno(file)) < 0)
                return -errno;
        if (ferror(file))
                return -EIO;
        return rename(unfinished, path) < 0 ? -errno : file_sync_parent(path);
}

int evidence_keep_rows(struct work *w, const char *name, evidence_writer *writer, void *userdata)
{
        const char *loss = evidence_find_loss(w, name), *part, *path;
        const char *unfinished = work_state_file(w, LOST_DIR "/.new-sql");
        FILE *file;
        int fd, r;

        if (!w->settings->keep_diverged || evidence_has_rows(w, name))
                return 0;
        if (!loss)
                return work_fail(w, "cannot write in %s", work_state_file(w, LOST_DIR));
        path = work_text("%s" LOST_SQL, loss);
        part = work_text("%s" LOST_SQL_PART, loss);
        fd = open(unfinished, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        file = fd < 0 ? NULL : fdopen(fd, "w");
        if (!file)
                return work_fail_errno(w, -errno, "cannot write %s", unfinished);
        r = writer(file, userdata);
        if (r < 0 && is_better_part(file, part))
                (void)give_name(file, unfinished, part); /* the first error is what matters */
        else if (r == 0 && (r = give_name(file, unfinished, path)) < 0)
                r = work_fail_errno(w, r, "cannot write %s", unfinished);
        (void)fclose(file); /* synced, or not wanted */
        (void)unlink(r < 0 ? unfinished : part); /* only takes up space */
        if (r == 0)
                work_log("info", "kept the lost rows; \"failoverctl lost %s --sql\" prints them",
                         w->settings->service);
        return r;
}

/* What to do comes first: status shows only the beginning. */
int evidence_refuse_repair(struct work *w)
{
        const char *why = work_text("%s", w->error);

        w->diverged = true;
        return work_fail(
                w,
                "its lost rows cannot be saved; fix that, or run \"failoverctl clone %s\", "
                "which keeps the old data: %s",
                w->settings->service, why);
}
