/* A copy takes the place of the data directory: by an exchange, by renames, or entry by entry in a mount point. */
#include "actions/agent/jobs/place.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <libgen.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "actions/agent/jobs/swap.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"

enum { ABANDON_TRIES = 100 };

/* Whether @data cannot be renamed: it is a mount point, or we may not write to its parent. */
static bool must_stay(const char *data)
{
        char parent[PATH_SIZE];

        snprintf(parent, sizeof(parent), "%s", data);
        return file_exists(data) &&
               (dir_is_mount(data) || access(dirname(parent), W_OK | X_OK) < 0);
}

int place_find(struct work *w, struct place *ret)
{
        _cleanup_(freep) char *real = realpath(w->settings->data_dir, NULL);
        const char *data = real ? real : w->settings->data_dir;

        if (strlen(data) >= PATH_MAX_GIVEN)
                return work_fail(w, "the path of the data directory is too long");
        *ret = (struct place){ .stays = must_stay(data) };
        memcpy(ret->data, data, strlen(data) + 1);
        snprintf(ret->old, sizeof(ret->old), "%s.old", data);
        if (ret->stays) {
                snprintf(ret->made, sizeof(ret->made), "%s/" SWAP_MADE, data);
                snprintf(ret->arriving, sizeof(ret->arriving), "%s/" SWAP_NEW, data);
                snprintf(ret->replaced, sizeof(ret->replaced), "%s/" SWAP_REPLACED, data);
                return 0;
        }
        snprintf(ret->made, sizeof(ret->made), "%s.new-%" PRIu64, data, w->order.epoch);
        snprintf(ret->arriving, sizeof(ret->arriving), "%s.arriving", data);
        snprintf(ret->replaced, sizeof(ret->replaced), "%s.replaced", data);
        return 0;
}

/* Only a name that ends in an epoch is ours: people keep directories such as main.new-schema there too. */
static bool is_partial_copy(const char *name, const char *data_name)
{
        size_t n = strlen(data_name);

        return strncmp(name, data_name, n) == 0 &&
               fnmatch(".new-+([0-9])", name + n, FNM_EXTMATCH) == 0;
}

int place_clear(struct work *w, const struct place *p)
{
        const char *slash = strrchr(p->data, '/');
        const char *parent = work_text("%.*s", slash ? (int)(slash - p->data) + 1 : 0, p->data);
        _cleanup_(closedirp) DIR *d = opendir(parent);
        int r = dir_remove(p->made);

        if (r < 0)
                return work_fail_errno(w, r, "cannot remove %s", p->made);
        for (const struct dirent *e; d && (e = readdir(d));) {
                const char *path = work_text("%s%s", parent, e->d_name);

                if (is_partial_copy(e->d_name, p->data + strlen(parent)) &&
                    (r = dir_remove(path)) < 0)
                        return work_fail_errno(w, r, "cannot remove %s", path);
        }
        return 0;
}

/* A killed program still completes its last system call, which may create a file. */
int place_abandon(struct work *w)
{
        struct place p;
        int r;

        TRY(place_find(w, &p));
        work_log("info", "removing the partial copy");
        r = place_clear(w, &p);
        for (unsigned i = 0; r == -ENOTEMPTY && i < ABANDON_TRIES && work_wait(w); i++)
                r = place_clear(w, &p);
        return r;
}

/*
 * Tests whether overlayfs forbids renaming @path. The rename always fails, because @p->made is not empty, but
 * EXDEV takes precedence.
 */
static bool is_pinned(const struct place *p, const char *path)
{
        return rename(path, p->made) < 0 && errno == EXDEV;
}

static bool has_pinned_entry(const struct place *p)
{
        _cleanup_(closedirp) DIR *d = opendir(p->data);
        char path[SWAP_PATH_SIZE + 256];
        struct dirent *entry;

        while (d && (entry = readdir(d))) {
                snprintf(path, sizeof(path), "%s/%s", p->data, entry->d_name);
                if (swap_moves(entry->d_name, "") && is_pinned(p, path))
                        return true;
        }
        return false;
}

int place_check(struct work *w, const struct place *p)
{
        char filler[PATH_SIZE + 80];
        struct statfs fs;
        bool is_stuck;
        int r;

        if (statfs(p->data, &fs) < 0 || fs.f_type != OVERLAYFS_SUPER_MAGIC ||
            dir_is_free(p->data) == 1)
                return 0;
        snprintf(filler, sizeof(filler), "%s/filler", p->made);
        if (mkdir(p->made, 0700) < 0 || mkdir(filler, 0700) < 0)
                return work_fail_errno(w, -errno, "cannot create %s", filler);
        is_stuck = p->stays ? has_pinned_entry(p) : is_pinned(p, p->data);
        r = dir_remove(p->made);
        if (r < 0)
                return work_fail_errno(w, r, "cannot remove %s", p->made);
        if (is_stuck)
                return work_fail(
                        w,
                        "a clone cannot replace %.100s, which is in a lower layer of overlayfs: "
                        "move the data directory to a volume",
                        p->data);
        return 0;
}

/* --- Taking it */

static int rename_synced(const char *from, const char *to)
{
        return rename(from, to) < 0 ? -errno : file_sync_parent(to);
}

/*
 * OpenZFS before 2.2 and FUSE cannot exchange two names, so for a moment there is no data directory.
 * place_finish() repairs an interruption there. If replaced data still exist, they are the last good ones,
 * and the directory that leaves now is a clone that never streamed.
 */
static int take_in_steps(const struct place *p)
{
        if (p->stays) {
                TRY(swap_content(p->data, ""));
                return swap_end(p->data);
        }
        if (file_exists(p->data))
                TRY(rename_synced(p->data, file_exists(p->replaced) ? p->made : p->replaced));
        TRY(rename_synced(p->arriving, p->data));
        return dir_remove(p->made);
}

/* Prefers an atomic exchange, so that the data directory exists at all times. */
static int take(const struct place *p)
{
        if (!p->stays && dir_is_free(p->data) == 1)
                return rename_synced(p->made, p->data);
        if (!p->stays && renameat2(AT_FDCWD, p->made, AT_FDCWD, p->data, RENAME_EXCHANGE) == 0) {
                TRY(file_sync_parent(p->data));
                if (file_exists(p->replaced))
                        return dir_remove(p->made);
                return rename_synced(p->made, p->replaced);
        }
        if (!p->stays && errno != EINVAL)
                return -errno;
        TRY(rename_synced(p->made, p->arriving));
        return take_in_steps(p);
}

static int end(struct work *w, const struct place *p, place_rest *rest, int error,
               const char *marker)
{
        if (error < 0)
                return work_fail_errno(w, error, "cannot replace %s with the clone", p->data);
        if (rest)
                TRY(rest(w, p));
        return work_remove(w, marker);
}

int place_take(struct work *w, const struct place *p, place_rest *rest)
{
        const char *marker = work_state_file(w, PLACE_TAKING_MARK);

        /* If we are cut off after this, only place_finish() may go on. */
        TRY(work_touch(w, marker));
        return end(w, p, rest, take(p), marker);
}

bool place_is_unfinished(const struct work *w)
{
        char marker[PATH_SIZE];

        work_state_path(w, PLACE_TAKING_MARK, marker);
        return file_exists(marker);
}

int place_finish(struct work *w, place_rest *rest)
{
        struct place p;
        int r = 0;

        if (!place_is_unfinished(w))
                return 0;
        TRY(place_find(w, &p));
        work_log("info", "finishing the interrupted replacement of %s with a clone", p.data);
        if (p.stays ? swap_is_due(p.data) : file_exists(p.arriving))
                r = take_in_steps(&p);
        return end(w, &p, rest, r, work_state_file(w, PLACE_TAKING_MARK));
}

enum place_kept place_keep(struct work *w, struct place *p)
{
        size_t n = strlen(p->old);

        if (!w->settings->keep_diverged || !file_exists(p->replaced) ||
            dir_is_free(p->replaced) == 1)
                return PLACE_UNWANTED;
        for (unsigned i = 1; file_exists(p->old); i++) {
                if (i == 1)
                        words_print(p->old + n, sizeof(p->old) - n, "-%" PRIu64, w->order.epoch);
                else if (w->order.is_repair)
                        return PLACE_UNWANTED;
                else
                        words_print(p->old + n, sizeof(p->old) - n, "-%" PRIu64 "-%u",
                                    w->order.epoch, i);
        }
        if (rename(p->replaced, p->old) < 0)
                return PLACE_NO_WAY;
        work_log("info", "the previous content of %s is kept in %s until you delete it", p->data,
                 p->old);
        return PLACE_KEPT;
}
