/* The comparison of the old version with the new one, in the dry run and again in the pause. */
#pragma once

#include "actions/postgres/jobs/upgrade/conversion.h"
#include "election/base/memory.h"
#include "election/base/words.h"

/* --- inventory.c */

/*
 * An inventory is a text with a line for each item that must outlast the upgrade. The line has a hash of the item's
 * value, whether --force gives it up, the statements that create it, and the name. It lasts until the job ends.
 */

#define INVENTORY_END "--end--" /* a COPY that has failed lacks this last line */

enum { INVENTORY_KEY_SIZE = 64 };

/* A server runs without that file, but its view fails. */
#define HAS_IDENT_FILE_SQL                                                                         \
        "(SELECT size FROM pg_stat_file(current_setting('ident_file'), true)) IS NOT NULL"

/* A stopped cluster, which a server in single-user mode reads. That needs no login, and takes no client. */
struct single_user {
        const struct layout *layout;
        const struct installation *programs;
        const char *data_dir;
        const char *conf_dir, *config_file; /* NULL: in @data_dir */
        const char *options; /* for a shell, each behind a blank */
        const char *query; /* of inventory_query() */
};

/* The query for the lines of @items, a query for name, unique value, statements and whether --force gives one up. */
const char *inventory_query(const char *items);
/* That for the shared catalogs and the state of replication. Unless it @is_real, only what the dry run restores. */
const char *inventory_cluster_query(const struct layout *l, bool is_real);

int inventory_take(struct work *w, const struct single_user *s, const char **ret);

/* Those of @lines that are in @other too, or those that are not. */
enum inventory_choice { INVENTORY_ALSO_IN, INVENTORY_NOT_IN };
const char *inventory_select(const char *lines, enum inventory_choice choice, const char *other);

const char *inventory_name(const char *line);
bool inventory_yields_to_force(const char *line);

/* Creates what @new lacks of the inventory @old. @ret_lost is what it still lacks afterwards. */
int inventory_carry(struct work *w, const struct single_user *new, const char *old,
                    const char **ret_lost);

/* --- trial.c: An empty cluster of the new version tries the very files that the real one will get. */

const char *trial_dir(const struct layout *l);
/* work_look() comes first. */
int trial_create(struct work *w, const struct layout *l, const char *superuser);

/*
 * Gives it those files. @ret_lost is the inventory of the settings, access rules and user maps that only the old files
 * have. @ret_config_file is the one to start it with.
 */
int trial_compare_files(struct work *w, const struct layout *l, const char **ret_lost,
                        const char **ret_config_file);

/* Notes which files are being tried. */
int trial_note_files(struct work *w, const struct layout *l);
/* If they have changed since, compares them again, and fails the job at a difference. work_look() comes first. */
int trial_repeat(struct work *w, const struct layout *l);
