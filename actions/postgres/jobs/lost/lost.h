/*
 * Turns lost transactions into SQL. WAL has each new row, but names an old one only by its page and slot. So
 * changes.c follows those pages through the WAL, layouts.c asks a server what the tables look like, script.c writes
 * the statements, and values.c has a scratch server print the values in them.
 */
#pragma once

#include <stdio.h>

#include "actions/postgres/formats/heap.h"
#include "actions/postgres/jobs/base/base.h"

/* --- tables.c: The names of the tables that WAL knows by number only. */

struct catalog {
        bool is_asked; /* for a connection to @database */
        uint32_t database;
        PGconn *conn; /* NULL if there is none to be had */
};

struct tables {
        struct work *work;
        /* the server that has written the WAL can be asked, and not only order.primary */
        bool runs_here;
        uint32_t first_own_oid,
                n_own_oids; /* OIDs assigned after the fork, which mean other tables on the primary */
        bool has_unknown; /* some have no name */
        struct catalog here, primary;
        void *names; /* for tsearch() */
};

void tables_done(struct tables *t);

/* Whether the server that has written the WAL runs, and answers now. */
bool tables_answer_here(const struct tables *t);

/* As the tablespace of a relation: that of its database. No real one has this OID. */
enum { TABLES_DEFAULT_SPACE = 1 };

/* The OID of the relation in a query of tables_ask(). */
#define TABLES_OID_SQL                                                                             \
        "CASE $1 WHEN 0 THEN $3 ELSE pg_filenode_relation(coalesce(nullif($1, 1), 0), $3)::oid END"

/* The numbers of @relation are $1 to $3. */
PGresult *tables_ask(PGconn *conn, const char *sql, const struct wal_relation *relation);

/* A connection to the database that knows @relation, or NULL. It is valid until @t is used again. */
PGconn *tables_find_server(struct tables *t, const struct wal_relation *relation);

/*
 * "database.schema.table", "database.pg_catalog" for all system catalogs, or the numbers if nobody knows it. Empty for
 * what is nobody's data: statistics, indexes, the pieces of long values. Valid as long as @t.
 */
const char *tables_name(struct tables *t, const struct wal_relation *relation);

/* --- storage.c: Reads WAL records and pages from this server's files. work_look() comes first. */

struct storage {
        struct work *work;
        /* The timeline of the file that has @lsn. */
        uint32_t (*timeline_at)(uint64_t lsn, void *userdata);
        void *userdata;
        FILE *file; /* of WAL */
        uint64_t file_begin, at;
        struct buffer record;
};

void storage_done(struct storage *s);

/* @ret is valid until the next call. */
bool storage_read_record(struct storage *s, uint64_t lsn, struct xlog_record *ret);
bool storage_read_page(const struct storage *s, const struct heap_page_id *id,
                       uint8_t ret[static HEAP_PAGE_SIZE]);
/* Returns false if @b has no image, or it cannot be unpacked. */
bool storage_unpack_image(const struct xlog_block *b, uint8_t ret[static HEAP_PAGE_SIZE]);

/* --- changes.c: The rows before and after each change of the lost transactions. */

#define CHANGES_BYTES_MAX (UINT64_C(1) << 30) /* they are held in memory */

struct change {
        enum { CHANGE_INSERT, CHANGE_UPDATE, CHANGE_DELETE, CHANGE_UNDONE } kind;
        const struct commit *commit;
        size_t number; /* in the order of the WAL */
        struct heap_page_id page;
        unsigned slot;
        struct heap_row *before, *after; /* NULL if there is none, or it was not found */
};

struct changes {
        struct storage storage;
        struct commits *commits;
        bool reads_tables; /* an old row that is not in the WAL is looked for in the table's file */
        struct change *list;
        size_t n, n_max;
        size_t n_missing; /* changes that lack a row */
        uint64_t n_bytes;
        const char *failure;
        void *pages; /* whose old rows are needed; for tsearch() */
};

void changes_done(struct changes *c);

/* Begins a reading of the WAL. Only from the second one on is it known which pages to follow. */
void changes_restart(struct changes *c);

/* For struct wal_reader. */
void changes_take(const struct wal_record *record, void *changes);

bool change_is_whole(const struct change *c);

/* --- values.c: Only the server can print a value of any type, and only a writable one can be given the bytes. */

/* Those of one database. */
struct values {
        uint32_t database;
        char *connect; /* the lines of a script that lead there */
        struct buffer types; /* statements that enter the users' types in the scratch server */
        FILE *file; /* the values, and later their texts */
        uint64_t n;
};

void values_done(struct values *v);

/* Creates the scratch server's directory, which the caller removes. Returns 0, or fails the job. */
int values_prepare(struct work *w, const char *dir);

/* @bytes are a value as a row has it. Returns 0 or a negative errno. */
int values_add(struct values *v, const char *dir, uint32_t type, struct reader bytes);

/* Returns 0, or fails the job. */
int values_print(struct work *w, const char *dir, struct values *v);

/* Writes the next text as a literal; with @is_number, digits get no quotes. False if there is none. */
bool values_put_next(struct values *v, bool is_number, FILE *to);

/* --- layouts.c: What the relations look like, and what the lost transactions have done to whole tables. */

enum { OID_PG_TOAST = 99, OID_PG_CLASS = 1259, OID_PG_INDEX = 2610 };

struct column {
        const char *name, *type_name; /* quoted */
        uint32_t type;
        bool is_stated; /* neither dropped nor generated */
        bool is_key, is_number;
        bool has_equality; /* in pg_catalog */
};

struct layout {
        enum { LAYOUT_TABLE, LAYOUT_TOAST, LAYOUT_CATALOG, LAYOUT_DERIVED } kind;
        uint32_t oid;
        const char *name; /* quoted */
        const char *definition; /* what follows the name in CREATE TABLE */
        bool has_key, has_identity;
        struct values *values;
        struct column *columns;
        struct heap_column *storage;
        size_t n_columns;
        PGresult *relation_answer, *columns_answer; /* own the texts */
};

/* What pg_class says of a relation's file during the lost transactions. */
struct file_story {
        uint32_t database, number;
        uint32_t oid; /* of the first relation that had it */
        bool is_toast, is_dropped;
        bool is_for_rewrite; /* a table is copied into it, as by ALTER TABLE or VACUUM FULL */
        bool is_converted; /* and row by row, so the columns may differ from those before */
        uint32_t table; /* that one */
        size_t rewritten_at; /* the number of the change that gave it to that table */
        struct wal_relation successor; /* number 0: none */
};

struct layouts {
        struct tables *tables;
        void *known, *files, *marks; /* for tsearch() */
        struct values **databases;
        size_t n_databases;
};

void layouts_done(struct layouts *l);

/* Reads the changes of the catalogs. They must be in the order of the WAL. */
void layouts_learn(struct layouts *l, const struct changes *changes);

/* Of the relation that had @file; NULL if neither server knows it. */
const struct layout *layouts_find(struct layouts *l, const struct wal_relation *file);

/* The OID of the TOAST table that had @file, or 0. */
uint32_t layouts_find_toast(struct layouts *l, const struct wal_relation *file);

/* Whether @c only copies a row that the master has, or is of a table that was dropped or filled anew afterwards. */
bool layouts_is_void(struct layouts *l, const struct change *c);

/* Whether the lost transactions have made an index on the table, whose key may not have been unique before. */
bool layouts_has_new_index(struct layouts *l, const struct layout *table);

enum table_event { TABLE_NOTHING, TABLE_CREATED, TABLE_TRUNCATED, TABLE_DROPPED };

/* What @c, a change of pg_class, means for the table @ret_table. */
enum table_event layouts_read_event(struct layouts *l, const struct change *c,
                                    const struct layout **ret_table);

/* --- script.c */

/* Writes @changes as a script for psql. If rows are missing, it writes the others, and fails the job. */
int script_write(struct changes *changes, struct tables *tables, FILE *to);
