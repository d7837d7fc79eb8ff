/* What the new version gets from the old one, apart from the data. w->settings must be those of the old version. */
#pragma once

#include "actions/postgres/jobs/upgrade/upgrade.h"

/* --- configure.c: The new version's configuration is a copy of this node's own, with corrected paths. */

/*
 * Puts this node's settings, certificates and logs into @dir, a data directory of the new version, over what is there.
 * A configuration directory outside of the data waits in @l->scratch. Can be repeated, and syncs what it writes.
 */
int upgrade_configure(struct work *w, const struct layout *l, const char *dir);

const char *upgrade_staged_conf_dir(const struct layout *l);

/* The text of all its settings and rules, as includes_read() returns it. It lasts until the job ends. */
const char *upgrade_read_files(const struct work *w);
/* The names of the operator's directories in the data directory that get no copy, with NULL at the end; free() the list. */
const char **upgrade_list_left_behind(const struct work *w);
/* Lines for the new version's settings that take over a limit from one of the old version. */
const char *upgrade_split_settings(const struct work *w, const struct layout *l);

/* After the commit: copies that directory to layout_conf_dir(), unless there is none or it is there already. */
int upgrade_place_configuration(struct work *w, const struct layout *l);

/* @text with the new version's paths in place of the old one's. It lasts until the job ends. */
const char *upgrade_correct_paths(const struct layout *l, const char *text);

/* Whether upgrade_configure() copies and corrects the configuration file at @path. */
bool upgrade_copies_file(const struct layout *l, const char *path);

/* --- prepare.c */

/*
 * The prepared cluster is the empty one in @l->built, which pg_upgrade fills. It has plain settings until
 * upgrade_configure(): the node's own would archive its WAL, or keep pg_upgrade from logging in.
 */

/* Creates it like the cluster of the server at @conn, with @libraries to preload. work_look() comes first. */
int upgrade_prepare(struct work *w, const struct layout *l, PGconn *conn, const char *libraries);

/* Gives the cluster in @dir those plain settings, which are taken from @conn, and @libraries to preload. */
int upgrade_write_plain_settings(struct work *w, const struct layout *l, PGconn *conn,
                                 const char *dir, const char *libraries);

/* Syncs it, and only then lets upgrade_find_prepared() find it. */
int upgrade_keep_prepared(struct work *w, const struct layout *l, const char *superuser);

/* Fails the job unless it is there. @ret_superuser is the one for pg_upgrade, which both clusters were created with. */
int upgrade_find_prepared(struct work *w, const struct layout *l,
                          char ret_superuser[static DBNAME_SIZE]);
