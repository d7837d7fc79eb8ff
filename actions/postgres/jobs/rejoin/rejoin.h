/* The parts of a rewind or clone, and of the report of lost transactions. */
#pragma once

#include <libpq-fe.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/jobs.h"

/* --- own-files.c: A node's logs, certificates and settings, where they are in the data directory. */

/* Their names, with NULL at the end; free() the list. Without @with_settings, only logs and certificates. */
const char **own_files_list(const struct work *w, bool with_settings);

/* The same for the entries that are neither among them nor the database's. */
const char **own_files_list_others(const struct work *w);

/* This node's pg_hba.conf and pg_ident.conf, as includes_read_rules() returns them. */
char *own_files_read_rules(const struct work *w);

/* Moves them out of the reach of pg_rewind. @ret_conninfo logs in at the primary meanwhile. */
int own_files_shelter(struct work *w, const char **ret_conninfo);

/* Moves back whatever is sheltered, also after an interruption of either function. */
int own_files_return(struct work *w);

/* Puts them into @dir, a clone of @s. Settings are not taken from another database. */
int own_files_copy(struct work *w, const struct source *s, const char *dir);

/* --- work-backup.c: A clone from the administrator's backups, by clone_command. */

/*
 * Restores a backup of @source's database into @p->made, if there is a command and it is worth a try. Returns whether
 * it has; otherwise nothing is left there, and the journal says why.
 */
bool backup_restore(struct work *w, const struct source *source, const struct place *p,
                    const struct parts *parts);

/* --- work-lost.c */

/*
 * The transactions that this server has committed and its primary never got, told before a rewind or a copy destroys
 * them. Each loss is told once, and its rows are kept as SQL. work_look() comes first.
 */

/* Of a server that is stopped. Fails the job if the rows are not kept. */
int lost_keep(struct work *w, const struct source *s);

/* The same, but if the primary does not know all their tables, it fails before anything is told. */
int lost_keep_if_named(struct work *w, const struct source *s);

/* --- work-ready.c: What a copy of the primary needs, looked at before anything is closed or written. */

/*
 * Fails the job with what is missing, and what helps. -ENOSPC: room. On success @ret_source is open. @tell: the operator
 * hears what was found.
 */
int work_ready_to_clone(struct work *w, bool tell, struct source *ret_source,
                        struct outside *ret_outside, struct parts *ret_parts);

/* --- work-wal.c */

/* The WAL in this server's pg_wal, as jobs read it and keep it as evidence. work_look() comes first. */

#define WAL_END UINT64_MAX /* wherever the last record is */

enum { WAL_EVIDENCE_SIZE = PATH_SIZE + 64 };

struct wal_span {
        uint32_t timeline;
        uint64_t begin, end;
};

struct wal_reader {
        const char *manager; /* only the records of this resource manager; or NULL */
        void (*take)(const struct wal_record *record, void *userdata);
        void *userdata;
        struct instant deadline;
};

/* Whether the file is there in which @span begins. */
bool wal_has_begin(const struct work *w, const struct wal_span *span);

/*
 * The last two arguments of pg_waldump, if the files of @span exist. Without them it takes the size
 * of segments from any file, and gives up if that is a new one, all zeros.
 */
void wal_name_files(const struct work *w, const struct wal_span *span, const char *ret[static 2]);

/* Gives the records of @span to @reader. Returns whether those were all of them. */
bool wal_read(struct work *w, const struct wal_span *span, const struct wal_reader *reader);

/* The directory for evidence of this epoch. */
void wal_evidence_path(const struct work *w, uint32_t timeline, char ret[static WAL_EVIDENCE_SIZE]);

/* Copies the files from the beginning of @span on into @dir, up to a limit. Returns whether there are any. */
bool wal_keep(struct work *w, const struct wal_span *span, const char *dir);

/* Removes the files of timelines behind @timeline. */
void wal_remove_later(const struct work *w, uint32_t timeline);

/* --- wal-hold.c: The WAL that a rewound server begins with, which pg_rewind may remove. */

struct wal_hold {
        struct held_file {
                char name[32];
                int fd;
        } *files;
        size_t n;
};

/* Before the rewind. Holds the files that are part of @history, the primary's. work_look() comes first. */
void wal_hold(struct work *w, const struct history *history, struct wal_hold *ret);

/*
 * After the rewind: closes all files. If it @has_succeeded, first restores those that are needed and were
 * removed.
 */
void wal_put_back(struct work *w, struct wal_hold *h, bool has_succeeded);
