/*
 * Service managers that would start the database by themselves. What they get is a server without writes, thanks to
 * the guard; but at a boot it is in the way of ours, and comes up with nobody to follow.
 */
#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/jobs/advice.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "system/files.h"

/* Replaces the file, so it must be ours: its owner would be another one then. */
static int write_as_owner(const char *path, const char *text)
{
        struct stat st;

        if (stat(path, &st) == 0 && st.st_uid != geteuid())
                return -EACCES;
        return file_write(path, text, 0644);
}

/* @dir has the configuration of a cluster that Debian's tools know. */
static void make_manual(struct work *w, const char *dir)
{
        char path[PATH_SIZE + 16];
        _cleanup_(freep) char *real = NULL;
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *changed = NULL;
        int r;

        (void)w;
        snprintf(path, sizeof(path), "%s/start.conf", dir);
        real = realpath(path, NULL);
        r = file_read(path, &text);
        if (r == 0 || r == -ENOENT) {
                changed = startconf_manual(text ? text : "");
                if (!changed)
                        return;
                r = write_as_owner(real ? real : path, changed);
        }
        if (r < 0)
                work_log("warning",
                         "the system also starts this database at each boot, "
                         "and %s cannot be changed: %s. As root, run: echo manual >%s",
                         path, strerror(-r), path);
        else
                work_log("info",
                         "%s is now set to \"manual\": "
                         "failoverd starts the database, and the system no longer does at boot",
                         path);
}

/* Calls @on_found with the directory of each configuration below /etc/postgresql that is for this data directory. */
static void find_clusters(struct work *w, void (*on_found)(struct work *w, const char *dir))
{
        char pattern[64];
        glob_t found = { 0 };

        snprintf(pattern, sizeof(pattern), "/etc/postgresql/%u/*/postgresql.conf",
                 w->settings->own->facts->major);
        if (glob(pattern, 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++)
                if (outside_is_for(found.gl_pathv[i], w->settings))
                        on_found(w, dirname(found.gl_pathv[i]));
        globfree(&found);
}

/* Elsewhere than on Debian each server has a unit, which only root can disable. */
static void look_at_units(const struct work *w)
{
        glob_t found = { 0 };

        if (glob("/etc/systemd/system/*.wants/*.service", 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const char *name = strrchr(found.gl_pathv[i], '/') + 1;
                _cleanup_(freep) char *text = NULL;

                if (file_read(found.gl_pathv[i], &text) == 0 &&
                    startconf_unit_starts(text, w->settings->data_dir))
                        work_log(
                                "warning",
                                "%s also starts this database at each boot. As root, run: systemctl disable %s",
                                name, name);
        }
        globfree(&found);
}

static bool is_ours(const struct work *w)
{
        return work_has_file(w, WORK_REPLICATION_CONF);
}

static void name_unit(struct work *w, const char *dir)
{
        const char *name = strrchr(dir, '/') + 1;

        snprintf(w->found->unit, sizeof(w->found->unit), "%u-%.50s", w->settings->own->facts->major,
                 name);
}

int work_find_unit(struct work *w)
{
        if (!is_ours(w))
                return -ENOENT;
        find_clusters(w, name_unit);
        return 0;
}

int work_starters(struct work *w)
{
        if (!is_ours(w))
                return 0; /* somebody else's database, as yet */
        find_clusters(w, make_manual);
        look_at_units(w);
        return 0;
}

static void make_automatic(struct work *w, const char *dir)
{
        const char *path = work_text("%s/start.conf", dir);
        _cleanup_(freep) char *real = realpath(path, NULL);

        if (write_as_owner(real ? real : path, "auto\n") < 0)
                advice_find(VERDICT_WARNING, work_text("echo auto >%s", path),
                            "the database does not start at boot");
        name_unit(w, dir);
        advice_name_unit(w->found->unit);
        /* The agent removes it too, but only when the server has ended. */
        (void)unlink(
                work_text("%s/%s" WORK_UNIT_MARK, w->settings->own->socket_dir, w->found->unit));
}

int work_return_to_starters(struct work *w)
{
        find_clusters(w, make_automatic);
        return 0;
}
