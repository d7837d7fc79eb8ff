/*
 * The phase "conclude": ends an upgrade on this node, forward or back.
 *
 * The marker's phase UPGRADE_CONCLUDE is the local point of no return. Before it, only what has LAYOUT_SUFFIX has
 * changed, and going back removes that. After it, go_forward() is run until it has succeeded once, and each of its acts
 * sees from the files whether it is still due. Nothing else is ever deleted here: the old version is only renamed.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/agent/report/mastership.h"
#include "actions/agent/report/unflushed.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/slots/slots.h"
#include "actions/postgres/jobs/upgrade/conversion.h"
#include "actions/postgres/jobs/upgrade/prepare.h"
#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "system/distribution.h"
#include "system/files.h"

static const char *path_in(const char *dir, const char *name)
{
        return work_text("%s/%s", dir, name);
}

/* Also true of a dangling link. */
static bool is_there(const char *path)
{
        struct stat st;

        return lstat(path, &st) == 0;
}

static int move(struct work *w, const char *from, const char *to)
{
        int r = rename(from, to) < 0 ? -errno : file_sync_parent(to);

        if (r == 0)
                r = file_sync_parent(from);
        return r < 0 ? work_fail_errno(w, r, "cannot rename %s to %s", from, to) : 0;
}

/* layout_check() has found @to free, but that may be long ago. */
static int move_directory(struct work *w, const char *from, const char *to)
{
        const char *aside = work_text("%s.was-in-the-way", to);

        if (is_there(to) && rmdir(to) < 0) {
                work_log("warning", "moving %s to %s", to, aside);
                TRY(move(w, to, aside));
        }
        return move(w, from, to);
}

/* --- Back */

static int go_back(struct work *w, const struct marker *m)
{
        const struct layout *l = &m->layout;
        const char *control = path_in(l->real, CONTROL_FILE);

        TRY(upgrade_end_servers(w, l));
        for (const char *const *dir = layout_spaces(l->real, l->new.version); *dir; dir++) {
                int r = dir_remove(*dir);

                if (r < 0)
                        return work_fail_errno(w, r, "cannot remove %s", *dir);
        }
        TRY(layout_clear(w, l));
        if (file_exists(l->real) && !is_there(path_in(l->real, "standby.signal")) &&
            !w->order.details->running)
                TRY(work_mark_standby(w, l->real));
        if (!file_exists(control) && file_exists(path_in(l->real, CONTROL_FILE_AWAY)))
                TRY(move(w, path_in(l->real, CONTROL_FILE_AWAY), control));
        return marker_lift_bar(w, l->real);
}

/* --- Forward */

static bool has_old_data(const struct layout *l, const char *dir)
{
        return installation_version_of(dir) == l->old.version;
}

/* As pg_upgrade does. A server that has read the file just before is found afterwards. */
static int disable_old(struct work *w, const struct layout *l)
{
        const char *control = path_in(l->real, CONTROL_FILE);

        if (!has_old_data(l, l->real))
                return 0;
        if (file_exists(control))
                TRY(move(w, control, path_in(l->real, CONTROL_FILE_AWAY)));
        w->settings = layout_settings(w, &l->old);
        return work_finds_server(w) ? work_fail(w, "a server still runs in %s", l->real) : 0;
}

/* Nobody looks into @l->built, so the link may be missing for a moment. */
static int place_wal(struct work *w, const struct layout *l)
{
        const char *link = path_in(l->built, "pg_wal");
        int r;

        if (l->wal[0] == '\0' || !file_exists(l->built))
                return 0;
        if (file_exists(l->built_wal))
                TRY(move_directory(w, l->built_wal, l->wal));
        r = (unlink(link) < 0 && errno != ENOENT) || symlink(l->wal, link) < 0
                    ? -errno
                    : file_sync_parent(link);
        return r < 0 ? work_fail_errno(w, r, "cannot create %s", link) : 0;
}

static int place_data(struct work *w, const struct layout *l)
{
        int r = layout_make_parents(l->home);

        if (r < 0)
                return work_fail_errno(w, r, "cannot create %s", l->home);
        if (strcmp(l->kept, l->real) != 0 && has_old_data(l, l->real))
                TRY(move_directory(w, l->real, l->kept));
        return file_exists(l->built) ? move_directory(w, l->built, l->home) : 0;
}

/*
 * pg_dropcluster deletes whatever the old cluster's data_directory and pg_wal lead to, and so does purging its package.
 * Neither may lead to the new version's files.
 */
static int detach_old(struct work *w, const struct layout *l)
{
        const char *link = path_in(l->kept, "pg_wal"), *conf_dir = layout_conf_dir(l);
        _cleanup_(buffer_done) struct buffer b = { 0 };
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *value = NULL;

        if (l->wal[0] != '\0' &&
            strncmp(l->wal, path_in(l->old_wal, ""), strlen(l->old_wal) + 1) == 0 &&
            has_old_data(l, l->kept) && is_there(link))
                TRY(move(w, link, path_in(l->kept, WAL_LINK_AWAY)));
        if (strcmp(l->kept, l->real) == 0 || !conf_dir || conf_dir == l->home ||
            file_read(l->old.config_file, &text) < 0)
                return 0;
        value = text_setting_value(text, "data_directory");
        if (!value || strcmp(value, l->kept) == 0)
                return 0;
        buffer_put_text(
                &b,
                work_text("%s\n# Added by failoverd: PostgreSQL %u has the directory above now.\n",
                          text, l->new.version));
        text_setting_put(&b, "data_directory", l->kept);
        buffer_put_u8(&b, '\0');
        if (file_write(l->old.config_file, (const char *)b.bytes, 0644) < 0)
                work_log("warning", "%s still names the data directory: do not drop that cluster",
                         l->old.config_file);
        return 0;
}

/* All this is about the old data. */
static int forget_old(struct work *w)
{
        static const char *const marks[] = { WORK_REWIND_MARK, WORK_UNCHECKED_MARK,
                                             PLACE_TAKING_MARK };

        for (size_t i = 0; i < sizeof(marks) / sizeof(marks[0]); i++)
                TRY(work_remove(w, work_state_file(w, marks[i])));
        mastership_forget(w);
        unflushed_forget(w);
        return work_forget_own_timeline(w);
}

/* A database that was never a member's is not ours to remove later. */
static int note_paths(struct work *w, const struct layout *l)
{
        struct installation old = l->old;
        int r;

        if (has_old_data(l, l->kept) && file_exists(path_in(l->kept, WORK_REPLICATION_CONF)))
                memcpy(old.kept, l->kept, sizeof(old.kept));
        r = installations_add(w->settings->state_dir, &old, &l->new);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s",
                                       work_state_file(w, INSTALLATIONS_FILE))
                     : 0;
}

static int go_forward(struct work *w, const struct layout *l)
{
        TRY(disable_old(w, l));
        if (file_exists(l->built))
                TRY(upgrade_place_configuration(w, l));
        TRY(place_wal(w, l));
        TRY(place_data(w, l));
        TRY(detach_old(w, l));
        TRY(note_paths(w, l));
        if (parts_retire(w) < 0) /* only a rewind depends on it, and tries again */
                work_log("warning", "%s", w->error);
        w->error[0] = '\0';
        TRY(forget_old(w));
        TRY(work_touch(w, work_state_file(w, AFTERMATH_STATISTICS)));
        TRY(work_touch(w, work_state_file(w, AFTERMATH_STANZA)));
        TRY(layout_clear(w, l));
        w->settings = layout_settings(w, &l->new);
        work_log("info", "this node has PostgreSQL %u now, in %s", l->new.version, l->new.data_dir);
        return 0;
}

static int commit(struct work *w, struct marker *m)
{
        m->phase = UPGRADE_CONCLUDE;
        TRY(marker_write(w, m));
        return go_forward(w, &m->layout);
}

/* --- With data that the upgrade has built */

static bool has_built(const struct upgrade_order *order, const struct marker *m)
{
        return order->is_committed && order->is_linked && m->id == order->id &&
               (m->phase == UPGRADE_CONVERT || m->phase == UPGRADE_LINK) &&
               file_exists(path_in(m->layout.built, CONTROL_FILE));
}

static int take_built(struct work *w, struct marker *m)
{
        const struct layout *l = &m->layout;
        const struct settings *old = w->settings;

        if (m->phase == UPGRADE_CONVERT)
                TRY(upgrade_end_servers(w, l));
        TRY(revival_note(w, l->real));
        /* Whoever starts it before we do gets a standby. */
        TRY(work_mark_standby(w, l->built));
        TRY(marker_lift_bar(w, l->built));
        if (m->phase == UPGRADE_LINK) {
                w->settings = layout_settings_in(w, l, l->built);
                TRY(work_note_linked(w));
                w->settings = old;
        }
        return commit(w, m);
}

/* --- Without: the node gets all that a clone does not bring */

static int check_programs(struct work *w, const struct installation *new)
{
        char command[DISTRIBUTION_COMMAND_SIZE];

        if (access(path_in(new->bin_dir, "postgres"), X_OK) == 0)
                return 0;
        distribution_install_postgres("", new->version, command);
        return work_fail(w,
                         "the service has PostgreSQL %u now, but %s/postgres is missing; run: %s",
                         new->version, new->bin_dir, command);
}

static int make_seed(struct work *w, const struct layout *l)
{
        int r;

        TRY(layout_make_scratch(w, l));
        if (l->built_wal[0] != '\0')
                TRY(layout_make_wal(w, l));
        r = dir_make(l->built, 0700);
        if (r < 0)
                return work_fail_errno(w, r, "cannot create the directories of PostgreSQL %u",
                                       l->new.version);
        TRY(carried_note(w));
        TRY(upgrade_configure(w, l, l->built));
        TRY(marker_lift_bar(w, l->built));
        return work_touch(w, path_in(l->built, WORK_SEED_MARK));
}

/* The marker comes first, and stays if this fails, so that we never start the old version again. */
static int catch_up(struct work *w, const struct upgrade_order *order)
{
        struct marker m = { .id = order->id, .is_unlinked = true };
        const struct layout *l = &m.layout;
        bool moves, has_data;

        TRY(layout_find(w, order->in_force, &m.layout));
        TRY(marker_write(w, &m));
        TRY(check_programs(w, &l->new));
        TRY(layout_clear(w, l));
        moves = strcmp(l->home, l->real) != 0;
        has_data = has_old_data(l, l->real);
        if (has_data && !moves &&
            (dir_is_mount(l->real) || access(path_in(l->real, ".."), W_OK) < 0))
                return work_fail(
                        w,
                        "the service has PostgreSQL %u now, and %s cannot be renamed: empty it for the clone",
                        l->new.version, l->real);
        /* A cluster that the package has created stays, and is dealt with as on any new node. */
        if (has_data && file_exists(path_in(l->real, WORK_REPLICATION_CONF)) &&
            (!moves || dir_is_free(l->home) == 1))
                TRY(make_seed(w, l));
        TRY(work_remove(w, work_state_file(w, REVIVAL_FILE)));
        /* clone_command would spend hours on a backup of the old version. */
        TRY(work_touch(w, work_state_file(w, WORK_COPY_MARK)));
        return commit(w, &m);
}

/* --- The job */

bool conclude_is_behind(const struct settings *s, unsigned in_force)
{
        unsigned version = installation_version_of(s->data_dir);

        return (version != 0 ? version : s->own->major) < in_force;
}

static int end_marked(struct work *w, struct marker *m)
{
        if (m->phase == UPGRADE_CONCLUDE)
                return go_forward(w, &m->layout);
        w->settings = layout_settings(w, &m->layout.old);
        if (has_built(&w->order.details->upgrade, m))
                return take_built(w, m);
        return m->is_unlinked ? layout_clear(w, &m->layout) : go_back(w, m);
}

int work_conclude(struct work *w)
{
        const struct upgrade_order *order = &w->order.details->upgrade;
        struct marker m = { 0 };
        int r = marker_load(w->settings, &m);

        if (r < 0 && r != -ENOENT)
                return work_fail_errno(w, r, "cannot read %s", work_state_file(w, MARKER_FILE));
        if (r == 0)
                TRY(end_marked(w, &m));
        if (conclude_is_behind(w->settings, order->in_force))
                TRY(catch_up(w, order));
        return marker_remove(w);
}
