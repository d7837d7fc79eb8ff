/* The jobs of a major upgrade; see docs/design/upgrade.md. */
#pragma once

#include "actions/postgres/jobs/base/base.h"
#include "system/installations.h"

/* From this old version on, pg_upgrade keeps logical slots, and the state of subscriptions. */
enum { UPGRADE_KEEPS_LOGICAL = 17 };

/* --- layout.c */

/*
 * Where both versions are on this node. All that an upgrade builds has LAYOUT_SUFFIX in its path until the commit, so
 * it is provably ours, and nobody starts it by habit. The only exception is PG_<version>_* in tablespaces, which is
 * ours because layout_check() has found none before.
 */

#define LAYOUT_SUFFIX ".failoverd-upgrade"

struct layout {
        struct installation old,
                new; /* as the configuration has them, and will be read; bin_dir is never empty */
        char real[PATH_SIZE]; /* old.data_dir without symbolic links */
        /* After the commit. If new.data_dir is old.data_dir, then @home is @real, and @kept is beside it. */
        char home[PATH_SIZE]; /* the new data */
        char kept[PATH_SIZE]; /* the old data */

        /* Before the commit. Beside @real, so that hard links work. It may hold anything else, too. */
        char scratch[PATH_SIZE];
        char built[PATH_SIZE]; /* in it: the new data directory */

        /* All empty unless pg_wal is a link. */
        char old_wal[PATH_SIZE];
        char built_wal[PATH_SIZE]; /* the target of pg_wal in @built, */
        char wal[PATH_SIZE]; /* and its name after the commit */
};

/* Works out the layout of an upgrade to version @to. Changes nothing. Fails the job only if a path is too long. */
int layout_find(struct work *w, unsigned to, struct layout *ret);

/*
 * Calls @tell with each reason why @l is impossible here, and its remedy. Returns how many there are. What has
 * LAYOUT_SUFFIX is never in the way. Whether the new programs work is not tested.
 */
typedef void layout_tell(const char *text, const char *remedy, void *userdata);
unsigned layout_check(const struct work *w, const struct layout *l, layout_tell *tell,
                      void *userdata);

/*
 * The directory of the new version's configuration: @l->home, or a new one outside. NULL if config_file is outside and has
 * no version in its path, so that both versions read the same files.
 */
const char *layout_conf_dir(const struct layout *l);

/* Creates the directories above @path. Returns 0 or a negative errno. */
int layout_make_parents(const char *path);

/* Creates @l->scratch, if it is missing. */
int layout_make_scratch(struct work *w, const struct layout *l);
/* The same for @l->built_wal, which must not be empty. Its parent may have the new version's number, and be missing too. */
int layout_make_wal(struct work *w, const struct layout *l);

/* Removes @l->scratch and @l->built_wal. No server may run there. */
int layout_clear(struct work *w, const struct layout *l);

/*
 * Settings for the helpers of other jobs: of the installation @i, or of the new programs with the data in @dir, which
 * has its own postgresql.conf. Assign them to w->settings, and put the former ones back afterwards. They last until
 * the job ends.
 */
const struct settings *layout_settings(const struct work *w, const struct installation *i);
const struct settings *layout_settings_in(const struct work *w, const struct layout *l,
                                          const char *dir);

/* The directories PG_@version_* in the tablespaces of the data directory @dir, without links; NULL at the end. */
const char *const *layout_spaces(const char *dir, unsigned version);

/* --- marker.c */

/*
 * The marker says that an upgrade has touched this node, and that its outcome is not known here yet. It has the layout,
 * which cannot be worked out again once directories have been renamed. step-upgrade.c writes it before the phases
 * "stop" and "settle", and after each phase.
 */

#define MARKER_FILE WORK_UPGRADE_MARK

struct marker {
        uint64_t id;
        enum upgrade_phase phase; /* the last one that has succeeded, or UPGRADE_NONE */
        bool is_unlinked; /* written by the phase "conclude" on a node that has no new data */
        struct layout layout;
};

const char *upgrade_phase_name(enum upgrade_phase phase);

/* Returns 0, -ENOENT, or another negative errno if it is there and cannot be read. The event loop may call it. */
int marker_load(const struct settings *s, struct marker *ret);
/* The same in a phase. Fails the job unless the marker is of the upgrade that is ordered. */
int marker_read(struct work *w, struct marker *ret);
int marker_write(struct work *w, const struct marker *m);
int marker_remove(struct work *w);

work_job
        work_marker_begin; /* writes it, unless this upgrade has done so; fails if the layout is impossible */
work_job work_marker_advance; /* notes that the ordered phase has succeeded */

/*
 * Keeps others from starting a server in the data directory, although it has no standby.signal. Call it before that file
 * is removed. pg_upgrade can still start one, as can anybody who sets unix_socket_directories on the command line. It
 * lasts until work_write_replication_conf().
 */
int marker_bar_starts(struct work *w);
/* Undoes that in the data directory @dir. */
int marker_lift_bar(struct work *w, const char *dir);

/* --- work-conclude.c */

#define CONTROL_FILE "global/pg_control"
#define CONTROL_FILE_AWAY CONTROL_FILE ".old" /* pg_upgrade's name for that of a disabled cluster */
#define WAL_LINK_AWAY                                                                              \
        "pg_wal.old" /* the old pg_wal, if the new WAL is in a directory below its target */
/*
 * In the old pg_wal: the name of the last file with users' WAL that the archive lacked at the upgrade. Later files wait
 * for the archive too, but have only the checkpoints of pg_upgrade.
 */
#define LAST_UNARCHIVED "archive_status/failoverd-last"

/* Whether this node's data, or without any its settings, are of an older version. The event loop may call it. */
bool conclude_is_behind(const struct settings *s, unsigned in_force);
/* No server may run if it is behind. Afterwards, own_settings_resolve() is due, also after a failure. */
work_job work_conclude;

/* --- work-statistics.c, work-pgbackrest.c: The master's work after an upgrade. */

/* In the state directory, until the job has succeeded on this node. */
#define AFTERMATH_STATISTICS "statistics-due"
#define AFTERMATH_STANZA "stanza-due"

work_job work_statistics;
work_job work_upgrade_stanza;

/* Whether archive_command calls a pgBackRest that is too old for the stopped cluster in @dir. */
bool pgbackrest_rejects(struct work *w, const char *dir);

/* A configuration file of pgBackRest that has the data directory of one of @all and not today's; or NULL. */
const char *pgbackrest_find_stale_file(const struct work *w, const struct installations *all);

/* --- remains.c: The files of former versions. */

/*
 * Sets "paths" in @answer, and the "bytes" that removing them frees; then @removes them. Fails the job instead if
 * today's database uses any of it. @ret_unarchived is a pg_wal among them that has what the archive lacks, or NULL.
 * If there is one, only a forced request removes anything.
 */
int upgrade_old_files(struct work *w, bool removes, json_t *answer, const char **ret_unarchived);

/* Before a clone: removes as much of them as it needs room, if the master has all that they have. */
work_job work_make_room;

/* Puts the last version that has left files into found->version, and what pgBackRest still needs into found->doubt. */
work_job work_find_remains;
