/*
 * Finds service managers that would start the database by themselves. The guard keeps such a server
 * read-only, but at boot it collides with our start, and follows nobody.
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
#include "actions/agent/jobs/environment.h"
#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"

/* Refuses a file of another user: replacing it would change its owner. */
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
                 w->settings->own->major);
        if (glob(pattern, 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++)
                if (outside_is_for(found.gl_pathv[i], w->settings))
                        on_found(w, dirname(found.gl_pathv[i]));
        globfree(&found);
}

static void name_debians_unit(struct work *w, const char *dir)
{
        words_print(w->found->unit, sizeof(w->found->unit), "postgresql@%u-%.50s",
                    w->settings->own->major, strrchr(dir, '/') + 1);
}

static bool is_data_dir(const struct work *w, const char *path)
{
        _cleanup_(freep) char *ours = realpath(w->settings->data_dir, NULL);
        _cleanup_(freep) char *other = realpath(path, NULL);

        return ours && other && strcmp(ours, other) == 0;
}

/* 1 if @unit is for this database, else 0 or an error. Only systemd knows all of its drop-ins. */
static int ask_unit(struct work *w, const char *unit)
{
        _cleanup_(environment_done) struct environment e = { 0 };
        _cleanup_(freep) char *command = NULL;
        size_t at;

        TRY(work_show_unit(w, unit, "ExecStart", &command));
        if (!strstr(command, "PGDATA"))
                return startconf_unit_starts(command, w->settings->data_dir);
        TRY(environment_ask_unit(&e, w, unit));
        at = environment_find(&e, "PGDATA");
        return at < e.n && is_data_dir(w, e.list[at] + strlen("PGDATA="));
}

/* PGDG's unit, Red Hat's, or an instance of Red Hat's template, which has PGDATA in a drop-in. */
static int find_rpm_unit(struct work *w)
{
        const char *pattern = work_text(
                "/{etc,usr/lib}/systemd/system/postgresql{-%u.service,.service,@?*.service.d}",
                w->settings->own->major);
        glob_t found = { 0 };
        int r = 0;

        if (!work_can_show_units() || glob(pattern, GLOB_BRACE, NULL, &found) != 0)
                return 0;
        for (size_t i = 0; r == 0 && i < found.gl_pathc; i++) {
                const char *file = strrchr(found.gl_pathv[i], '/') + 1;
                const char *name = work_text("%.*s", (int)(strstr(file, ".service") - file), file);

                r = ask_unit(w, name);
                if (r > 0)
                        words_print(w->found->unit, sizeof(w->found->unit), "%s", name);
        }
        globfree(&found);
        return r < 0 ? r : 0;
}

int work_find_any_unit(struct work *w)
{
        find_clusters(w, name_debians_unit);
        return w->found->unit[0] ? 0 : find_rpm_unit(w);
}

const char *jobs_unit_of_cluster(struct work *w)
{
        return work_find_any_unit(w) == 0 && w->found->unit[0] ? w->found->unit : NULL;
}

/* Calls @on_found for each enabled unit that starts this database. Only root can disable one. */
static void find_enabled(struct work *w, void (*on_found)(const char *unit))
{
        glob_t found = { 0 };

        if (work_find_any_unit(w) < 0)
                w->error[0] = '\0'; /* the files may still tell */
        if (glob("/etc/systemd/system/*.wants/*.service", 0, NULL, &found) != 0)
                return;
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const char *name = strrchr(found.gl_pathv[i], '/') + 1;
                _cleanup_(freep) char *text = NULL;

                if (strcmp(name, work_text("%s.service", w->found->unit)) == 0 ||
                    (file_read(found.gl_pathv[i], &text) == 0 &&
                     startconf_unit_starts(text, w->settings->data_dir)))
                        on_found(name);
        }
        globfree(&found);
}

static bool is_ours(const struct work *w)
{
        return work_has_file(w, WORK_REPLICATION_CONF);
}

int work_find_unit(struct work *w)
{
        return is_ours(w) ? work_find_any_unit(w) : -ENOENT;
}

int work_name_unit(struct work *w)
{
        if (is_ours(w))
                TRY(work_find_any_unit(w));
        if (w->found->unit[0])
                advice_name_unit(w->found->unit, w->found->unit);
        return 0;
}

void work_unit_mark(const struct settings *s, const char *unit, char *ret, size_t size)
{
        const char *at = strchr(unit, '@');

        words_print(ret, size, "%s/%s.use-failoverctl-restart", s->own->socket_dir,
                    at ? at + 1 : unit);
}

static void log_enabled(const char *unit)
{
        work_log("warning",
                 "%s also starts this database at each boot. As root, run: systemctl disable %s",
                 unit, unit);
}

int work_starters(struct work *w)
{
        if (!is_ours(w))
                return 0; /* somebody else's database, as yet */
        find_clusters(w, make_manual);
        find_enabled(w, log_enabled);
        return 0;
}

static void advise_on_enabled(const char *unit)
{
        advice_find(VERDICT_WARNING, work_text("systemctl disable %s", unit),
                    "%s also starts this database at each boot", unit);
}

void work_preflight_starters(struct work *w)
{
        if (is_ours(w))
                find_enabled(w, advise_on_enabled);
}

static void make_automatic(struct work *w, const char *dir)
{
        const char *path = work_text("%s/start.conf", dir);
        _cleanup_(freep) char *real = realpath(path, NULL);

        if (write_as_owner(real ? real : path, "auto\n") < 0)
                advice_find(VERDICT_WARNING, work_text("echo auto >%s", path),
                            "the database does not start at boot");
        name_debians_unit(w, dir);
}

int work_return_to_starters(struct work *w)
{
        const char *unit = w->found->unit;
        char mark[2 * PATH_SIZE];
        bool is_debians;

        find_clusters(w, make_automatic);
        is_debians = unit[0] != '\0';
        if (!is_debians)
                TRY(find_rpm_unit(w));
        if (unit[0] == '\0')
                return 0;
        advice_name_unit(unit, is_debians ? "postgresql" : unit);
        work_unit_mark(w->settings, unit, mark, sizeof(mark));
        (void)unlink(mark); /* the agent removes it too, but only when the server has ended */
        return 0;
}
