/*
 * Keeps a clone from overwriting another service's data. Bootstrap puts a random id into the database, and a
 * file beside the data repeats it for when the server is down.
 */
#include "actions/mysql/jobs/base/base.h"

#include <stdio.h>
#include <string.h>

#include "actions/agent/jobs/swap.h"
#include "actions/mysql/base/base.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

int identity_note(struct work *w, MYSQL *m, const char *dir)
{
        char path[PATH_SIZE + 64], id[NAME_SIZE];
        _cleanup_(freep) char *noted = NULL;

        TRY(replica_get_system_id(w, m, id));
        snprintf(path, sizeof(path), "%s/" IDENTITY_NOTE, dir);
        if (file_read(path, &noted) == 0 && strcmp(noted, id) == 0)
                return 0;
        return work_write(w, path, id);
}

/* Asks the server for the id, or reads the file if that fails. */
static void find(struct work *w, char ret[static NAME_SIZE])
{
        _cleanup_(sql_closep) MYSQL *here = NULL;
        _cleanup_(freep) char *noted = NULL;

        ret[0] = '\0';
        if (sql_connect_here(w, &here) == 0 && replica_get_system_id(w, here, ret) == 0)
                return;
        w->error[0] = '\0';
        if (file_read(work_file(w, IDENTITY_NOTE), &noted) == 0)
                snprintf(ret, NAME_SIZE, "%s", noted);
}

/* --- What else is there */

bool identity_is_system(const char *name)
{
        static const char *const names[] = { "mysql", "performance_schema", "sys", SCHEMA };

        if (strchr(".#", name[0]) || strncmp(name, SWAP_PREFIX, strlen(SWAP_PREFIX)) == 0)
                return true;
        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
                if (strcmp(name, names[i]) == 0)
                        return true;
        return false;
}

/* Whether @dir has a table: MariaDB keeps a .frm file for each, and InnoDB an .ibd file. */
static bool has_table(const char *dir)
{
        _cleanup_(closedirp) DIR *d = opendir(dir);
        struct dirent *entry;

        while (d && (entry = readdir(d))) {
                size_t n = strlen(entry->d_name);

                if (n > 4 && (strcmp(entry->d_name + n - 4, ".frm") == 0 ||
                              strcmp(entry->d_name + n - 4, ".ibd") == 0))
                        return true;
        }
        return false;
}

/* The name of a database that somebody has made, or empty. */
static void find_database(const struct work *w, char ret[static NAME_SIZE])
{
        _cleanup_(closedirp) DIR *d = opendir(w->settings->data_dir);
        struct dirent *entry;
        char path[PATH_SIZE];

        ret[0] = '\0';
        while (d && (entry = readdir(d))) {
                work_path(w, entry->d_name, path);
                if (!identity_is_system(entry->d_name) && has_table(path))
                        snprintf(ret, NAME_SIZE, "%.60s", entry->d_name);
        }
}

int identity_check(struct work *w, MYSQL *there)
{
        char own[NAME_SIZE], theirs[NAME_SIZE], database[NAME_SIZE];

        TRY(replica_get_system_id(w, there, theirs));
        if (theirs[0] == '\0')
                return work_fail(w, "%s was never bootstrapped", w->order.primary.name);
        find(w, own);
        find_database(w, database);
        if (database[0] == '\0' || strcmp(own, theirs) == 0)
                return 0;
        return work_fail(
                w,
                "%.140s holds different data from %s, for example the database \"%s\": move the data away first",
                w->settings->data_dir, w->order.primary.name, database);
}
