/*
 * The columns in a file never change, except that more are added: all else gives the table a new file. So either
 * server can describe a file that it has. The changes of pg_class lead from a file that is gone to its successor.
 */
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/lost/lost.h"
#include "election/base/memory.h"

/* Large objects are rows of two catalogs. */
static const char relation_sql[] =
        "SELECT CASE WHEN relkind = 't' THEN 1 WHEN relkind NOT IN ('r', 'p') OR relpersistence <> 'p'"
        " OR oid IN ('pg_statistic'::regclass, 'pg_statistic_ext_data'::regclass) THEN 3"
        " WHEN relnamespace = 'pg_catalog'::regnamespace AND relname !~ '^pg_largeobject' THEN 2 ELSE 0 END,"
        " oid, format('%s.%I', relnamespace::regnamespace, relname),"
        " CASE WHEN relispartition THEN (SELECT format('PARTITION OF %s %s', inhparent::regclass,"
        "   pg_get_expr(relpartbound, c.oid)) FROM pg_inherits WHERE inhrelid = c.oid)"
        "  ELSE (SELECT format('(%s)', string_agg(format('%I %s', attname, format_type(atttypid, atttypmod))"
        "   || coalesce((SELECT format(' GENERATED ALWAYS AS (%s) STORED', pg_get_expr(adbin, adrelid))"
        "    FROM pg_attrdef WHERE (adrelid, adnum) = (attrelid, attnum) AND attgenerated <> ''), ''),"
        "   ', ' ORDER BY attnum)) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)"
        " END || coalesce(' PARTITION BY ' || pg_get_partkeydef(oid), ''),"
        " current_database(), getdatabaseencoding()"
        " FROM pg_class c WHERE oid = " TABLES_OID_SQL;

static const char columns_sql[] =
        "SELECT quote_ident(attname), format_type(atttypid, atttypmod), atttypid, attlen,"
        " CASE attalign WHEN 'c' THEN 1 WHEN 's' THEN 2 WHEN 'i' THEN 4 ELSE 8 END,"
        " NOT attisdropped AND attgenerated = '',"
        " attnum = ANY ((SELECT indkey[0:indnkeyatts - 1] FROM pg_index WHERE indrelid = $1 AND indisunique"
        "  AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL AND NOT EXISTS ("
        "   SELECT FROM pg_attribute k WHERE k.attrelid = $1 AND k.attnum = ANY (indkey[0:indnkeyatts - 1])"
        "   AND (NOT k.attnotnull OR k.attgenerated <> '' OR k.atthasmissing))"
        "  ORDER BY indisprimary DESC, indexrelid LIMIT 1)::int2[]),"
        " typcategory = 'N' AND t.oid < 10000,"
        " typtype = 'e' OR t.oid IN ('uuid'::regtype, 'bytea'::regtype)"
        "  OR typcategory IN ('B', 'D', 'I', 'N', 'S') AND t.oid < 10000,"
        " attidentity = 'a'"
        " FROM pg_attribute LEFT JOIN pg_type t ON t.oid = atttypid WHERE attrelid = $1 AND attnum > 0 ORDER BY attnum";

/*
 * Statements that copy into the scratch server's catalogs what the output functions of a table's types look up. Each
 * new row is a built-in one with some columns replaced, which fits the catalogs of every version.
 */
static const char types_sql[] =
        "WITH RECURSIVE used (oid) AS (SELECT atttypid FROM pg_attribute WHERE attrelid = $1 UNION"
        " SELECT part FROM used JOIN pg_type t USING (oid), LATERAL (VALUES (typelem), (typbasetype)"
        "  UNION SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid"
        "  UNION SELECT unnest(ARRAY[rngtypid, rngsubtype]) FROM pg_range r"
        "   WHERE t.oid IN (rngtypid, (to_jsonb(r) ->> 'rngmultitypid')::oid)) parts (part)),"
        " own AS (SELECT t.* FROM used JOIN pg_type t USING (oid) WHERE oid >= 16384),"
        " copied (catalog, model, key, fields) AS ("
        " SELECT 'pg_type', 'oid = 25', format('oid = %s', oid), to_jsonb(own) - '{typnamespace, typowner,"
        "  typinput, typreceive, typsend, typmodin, typmodout, typanalyze, typsubscript, typcollation,"
        "  typdefaultbin, typdefault, typacl}'::text[]"
        "  || jsonb_build_object('typname', 'type' || oid, 'typoutput', typoutput::oid) FROM own"
        " UNION ALL SELECT 'pg_proc', 'oid = 47', format('oid = %s', oid), jsonb_build_object('oid', oid,"
        "  'proname', 'function' || oid, 'prolang', prolang, 'prosrc', prosrc, 'probin', probin)"
        "  FROM pg_proc WHERE oid >= 16384 AND oid IN (SELECT typoutput FROM own)"
        " UNION ALL SELECT 'pg_enum', NULL, format('oid = %s', oid), to_jsonb(e)"
        "  FROM pg_enum e WHERE enumtypid IN (SELECT oid FROM own)"
        " UNION ALL SELECT 'pg_range', 'rngtypid = 3904', format('rngtypid = %s', rngtypid),"
        "  to_jsonb(r) - 'rngsubopc' || '{\"rngcanonical\": 0, \"rngsubdiff\": 0}' || CASE WHEN rngsubopc < 16384"
        "  THEN jsonb_build_object('rngsubopc', rngsubopc) ELSE '{}' END"
        "  FROM pg_range r WHERE rngtypid IN (SELECT oid FROM own)"
        " UNION ALL SELECT 'pg_class', 'relname = ''pg_roles''', format('oid = %s', oid), jsonb_build_object("
        "  'oid', oid, 'relname', 'row' || oid, 'relkind', 'c', 'relhasrules', false, 'reltype', reltype,"
        "  'relnatts', relnatts) FROM pg_class WHERE oid IN (SELECT typrelid FROM own)"
        " UNION ALL SELECT 'pg_attribute', 'attrelid = 1259 AND attnum = 1',"
        "  format('attrelid = %s AND attnum = %s', attrelid, attnum), to_jsonb(a) - '{atthasdef, atthasmissing,"
        "  attmissingval, attgenerated, attidentity, attacl, attoptions, attfdwoptions}'::text[]"
        "  || '{\"attnotnull\": false}' FROM pg_attribute a WHERE attnum > 0"
        "  AND attrelid IN (SELECT typrelid FROM own))"
        " SELECT format(E'INSERT INTO %1$s SELECT n.* FROM jsonb_populate_record((SELECT m FROM %1$s m WHERE %2$s),"
        " %4$L) n WHERE NOT EXISTS (SELECT FROM %1$s WHERE %3$s)\\n', catalog, coalesce(model, 'false'), key, fields)"
        " FROM copied";

struct known {
        struct wal_relation relation;
        struct layout *layout; /* or NULL */
};

/* Something that the lost transactions have done to a table. */
struct mark {
        uint32_t database, oid;
        enum { MARK_CREATED, MARK_INDEXED } kind;
};

/* The beginning of a row of pg_class, which is the same in all versions. */
struct class_row {
        uint32_t oid;
        char name[64];
        uint32_t schema, type, of_type, owner, method, file, tablespace;
};

static void free_known(void *item)
{
        struct known *k = item;

        if (k->layout) {
                PQclear(k->layout->relation_answer);
                PQclear(k->layout->columns_answer);
                free(k->layout->columns);
                free(k->layout->storage);
        }
        free(k->layout);
        free(k);
}

void layouts_done(struct layouts *l)
{
        tdestroy(l->known, free_known);
        tdestroy(l->files, free);
        tdestroy(l->marks, free);
        for (size_t i = 0; i < l->n_databases; i++) {
                values_done(l->databases[i]);
                free(l->databases[i]);
        }
        free(l->databases);
}

/* The keys of struct known and struct mark. */
static int compare_three(const void *a, const void *b)
{
        return memcmp(a, b, 3 * sizeof(uint32_t));
}

static int compare_files(const void *a, const void *b)
{
        return memcmp(a, b, 2 * sizeof(uint32_t));
}

static void *enter(void *item, void **tree, int (*compare)(const void *, const void *))
{
        if (!tsearch(item, tree, compare))
                memory_end(0);
        return item;
}

/* --- Asking */

static long number_at(const PGresult *answer, int row, int column)
{
        return strtol(PQgetvalue(answer, row, column), NULL, 10);
}

static bool is_true(const PGresult *answer, int row, int column)
{
        return PQgetvalue(answer, row, column)[0] == 't';
}

/* psql takes a name with "=" for a connection string, so an unusual name is given as one. */
static char *print_connect(const char *name, const char *encoding)
{
        struct buffer b = { 0 };

        buffer_put_text(&b, "\\connect ");
        if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")] == '\0') {
                buffer_put_text(&b, name);
        } else {
                buffer_put_text(&b, "-reuse-previous=on postgresql:///");
                for (const char *s = name; *s; s++)
                        buffer_put_text(&b, work_text("%%%02X", (unsigned char)*s));
        }
        buffer_put_text(&b, work_text("\nSET client_encoding = '%s';\n", encoding));
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

static struct values *values_of(struct layouts *l, uint32_t database, const PGresult *relation)
{
        struct values *v;

        for (size_t i = 0; i < l->n_databases; i++)
                if (l->databases[i]->database == database)
                        return l->databases[i];
        v = must_alloc(1, sizeof(*v));
        v->database = database;
        v->connect = print_connect(PQgetvalue(relation, 0, 4), PQgetvalue(relation, 0, 5));
        l->databases = must_resize(l->databases, l->n_databases + 1, sizeof(struct values *));
        return l->databases[l->n_databases++] = v;
}

static void read_columns(struct layout *t)
{
        const PGresult *a = t->columns_answer;

        t->n_columns = (size_t)PQntuples(a);
        t->columns = must_alloc(t->n_columns + 1, sizeof(*t->columns));
        t->storage = must_alloc(t->n_columns + 1, sizeof(*t->storage));
        for (int i = 0; i < PQntuples(a); i++) {
                t->columns[i] = (struct column){ .name = PQgetvalue(a, i, 0),
                                                 .type_name = PQgetvalue(a, i, 1),
                                                 .type = (uint32_t)number_at(a, i, 2),
                                                 .is_stated = is_true(a, i, 5),
                                                 .is_key = is_true(a, i, 6),
                                                 .is_number = is_true(a, i, 7),
                                                 .has_equality = is_true(a, i, 8) };
                t->storage[i] = (struct heap_column){ (int)number_at(a, i, 3),
                                                      (unsigned)number_at(a, i, 4) };
                t->has_key = t->has_key || t->columns[i].is_key;
                t->has_identity = t->has_identity || is_true(a, i, 9);
        }
}

static bool ask_columns(PGconn *conn, struct layout *t)
{
        const char *oid = PQgetvalue(t->relation_answer, 0, 1);
        _cleanup_(PQclearp)
        PGresult *types = PQexecParams(conn, types_sql, 1, NULL, &oid, NULL, NULL, 0);

        t->columns_answer = PQexecParams(conn, columns_sql, 1, NULL, &oid, NULL, NULL, 0);
        if (PQresultStatus(types) != PGRES_TUPLES_OK ||
            PQresultStatus(t->columns_answer) != PGRES_TUPLES_OK) {
                work_log("warning", "cannot read the definition of table %s: %s", oid,
                         PQresultErrorMessage(PQresultStatus(types) != PGRES_TUPLES_OK
                                                      ? types
                                                      : t->columns_answer));
                return false;
        }
        for (int i = 0; i < PQntuples(types); i++)
                buffer_put_text(&t->values->types, PQgetvalue(types, i, 0));
        read_columns(t);
        return true;
}

static struct layout *ask_relation(struct layouts *l, PGconn *conn, const struct wal_relation *r)
{
        struct layout t = { .relation_answer = tables_ask(conn, relation_sql, r) };

        if (PQntuples(t.relation_answer) == 1) {
                t.kind = (unsigned)number_at(t.relation_answer, 0, 0);
                t.oid = (uint32_t)number_at(t.relation_answer, 0, 1);
                t.name = PQgetvalue(t.relation_answer, 0, 2);
                t.definition = PQgetvalue(t.relation_answer, 0, 3);
                t.values = t.kind == LAYOUT_TABLE ? values_of(l, r->database, t.relation_answer)
                                                  : NULL;
                if (t.kind != LAYOUT_TABLE || ask_columns(conn, &t))
                        return must_copy(&t, sizeof(t));
        }
        PQclear(t.relation_answer);
        PQclear(t.columns_answer);
        return NULL;
}

static const struct layout *look_up(struct layouts *l, const struct wal_relation *relation)
{
        struct known *const *found = tfind(relation, &l->known, compare_three);
        struct known k = { .relation = *relation };
        PGconn *conn;

        if (found)
                return (*found)->layout;
        conn = tables_find_server(l->tables, relation);
        if (conn) {
                /* Names must be in the encoding of the values. */
                PQclear(PQexec(conn, "SET client_encoding = SQL_ASCII"));
                k.layout = ask_relation(l, conn, relation);
                PQclear(PQexec(conn, "SET client_encoding = UTF8"));
        }
        (void)enter(must_copy(&k, sizeof(k)), &l->known,
                    compare_three); /* also if nobody knows it */
        return k.layout;
}

/* --- What the lost transactions have done to files */

static struct file_story *story_of(const struct layouts *l, uint32_t database, uint32_t number)
{
        struct file_story *const *found = tfind((uint32_t[]){ database, number }, &l->files,
                                                compare_files);

        return found ? *found : NULL;
}

static struct file_story *begin_story(struct layouts *l, uint32_t database,
                                      const struct class_row *row)
{
        struct file_story *known = story_of(l, database, row->file);
        const struct file_story story = { database, row->file, row->oid,
                                          .is_toast = row->schema == OID_PG_TOAST };

        return known ? known : enter(must_copy(&story, sizeof(story)), &l->files, compare_files);
}

static bool has_mark(const struct layouts *l, const struct mark *m)
{
        return tfind(m, &l->marks, compare_three) != NULL;
}

static void set_mark(struct layouts *l, const struct mark *m)
{
        if (!has_mark(l, m))
                (void)enter(must_copy(m, sizeof(*m)), &l->marks,
                            compare_three); /* the tree owns it */
}

static bool read_beginning(const struct heap_row *row, void *ret, size_t size)
{
        if (!row || heap_row_data(row).n < size)
                return false;
        memcpy(ret, heap_row_data(row).bytes, size);
        return true;
}

static void learn_new_file(struct layouts *l, const struct change *c, const struct class_row *old,
                           const struct class_row *new)
{
        uint32_t database = c->page.relation.database;
        struct file_story *from = begin_story(l, database, old),
                          *to = begin_story(l, database, new);

        /* A rewrite ends with an exchange: the helper table gets the old file, and is dropped with it. */
        if (from->is_for_rewrite && from->oid == old->oid)
                return;
        from->successor = (struct wal_relation){ new->tablespace ? new->tablespace
                                                                 : TABLES_DEFAULT_SPACE,
                                                 database, new->file };
        if (to->is_for_rewrite) {
                to->rewritten_at = c->number;
                to->table = new->oid;
        }
}

static void learn_class(struct layouts *l, const struct change *c)
{
        uint32_t database = c->page.relation.database;
        struct class_row old, new;
        bool has_old = read_beginning(c->before, &old, sizeof(old));
        bool has_new = read_beginning(c->after, &new, sizeof(new));

        if (c->kind == CHANGE_INSERT && has_new) {
                set_mark(l, &(struct mark){ database, new.oid, MARK_CREATED });
                begin_story(l, database, &new)->is_for_rewrite = strncmp(new.name, "pg_temp_", 8) ==
                                                                 0;
        } else if (c->kind == CHANGE_DELETE && has_old) {
                begin_story(l, database, &old)->is_dropped = true;
        } else if (has_old && has_new && old.file != new.file) {
                learn_new_file(l, c, &old, &new);
        }
}

void layouts_learn(struct layouts *l, const struct changes *changes)
{
        for (const struct change *c = changes->list; c < changes->list + changes->n; c++) {
                const struct wal_relation *file = &c->page.relation;
                struct file_story *story = story_of(l, file->database, file->number);
                const struct layout *catalog = look_up(l, file);
                uint32_t index_and_table[2];

                if (story && story->is_for_rewrite && story->rewritten_at == 0)
                        story->is_converted = true;
                if (catalog && catalog->oid == OID_PG_CLASS)
                        learn_class(l, c);
                if (catalog && catalog->oid == OID_PG_INDEX &&
                    read_beginning(c->after, index_and_table, sizeof(index_and_table)))
                        set_mark(l, &(struct mark){ file->database, index_and_table[1],
                                                    MARK_INDEXED });
        }
}

/* --- Answers */

/* Whether all rows of the table are in the file of @story once more, and are printed from there. */
static bool is_filled_anew(const struct layouts *l, const struct file_story *story)
{
        return story->is_converted &&
               has_mark(l, &(struct mark){ story->database, story->table, MARK_CREATED });
}

/* Follows @file to one that a server knows. @ret_is_void: the way ends where its rows no longer matter. */
static const struct layout *follow(struct layouts *l, const struct wal_relation *file,
                                   bool *ret_is_void)
{
        enum { STEPS_MAX = 100000 }; /* against a circle of reused numbers */

        *ret_is_void = false;
        for (unsigned i = 0; i < STEPS_MAX; i++) {
                const struct layout *layout = look_up(l, file);
                const struct file_story *story = story_of(l, file->database, file->number), *next;

                if (layout || !story)
                        return layout;
                file = &story->successor;
                next = file->number ? story_of(l, file->database, file->number) : NULL;
                if (!next || next->is_converted) {
                        *ret_is_void = next ? is_filled_anew(l, next) : story->is_dropped;
                        break;
                }
        }
        return NULL;
}

const struct layout *layouts_find(struct layouts *l, const struct wal_relation *file)
{
        bool is_void;

        return follow(l, file, &is_void);
}

uint32_t layouts_find_toast(struct layouts *l, const struct wal_relation *file)
{
        const struct file_story *story = story_of(l, file->database, file->number);
        const struct layout *layout = look_up(l, file);

        if (layout)
                return layout->kind == LAYOUT_TOAST ? layout->oid : 0;
        return story && story->is_toast ? story->oid : 0;
}

bool layouts_is_void(struct layouts *l, const struct change *c)
{
        const struct wal_relation *file = &c->page.relation;
        const struct file_story *story = story_of(l, file->database, file->number);
        bool is_void;

        if (story && c->number < story->rewritten_at && !is_filled_anew(l, story))
                return true;
        return !follow(l, file, &is_void) && is_void;
}

bool layouts_has_new_index(struct layouts *l, const struct layout *table)
{
        uint32_t database = table->values->database;

        return has_mark(l, &(struct mark){ database, table->oid, MARK_INDEXED }) &&
               !has_mark(l, &(struct mark){ database, table->oid, MARK_CREATED });
}

enum table_event layouts_read_event(struct layouts *l, const struct change *c,
                                    const struct layout **ret_table)
{
        uint32_t database = c->page.relation.database;
        enum table_event event = c->before ? TABLE_DROPPED : TABLE_CREATED;
        struct class_row row, new;

        if (!read_beginning(c->before ? c->before : c->after, &row, sizeof(row)))
                return TABLE_NOTHING;
        if (c->kind == CHANGE_UPDATE) {
                const struct file_story *to;

                if (!read_beginning(c->after, &new, sizeof(new)) || new.file == row.file)
                        return TABLE_NOTHING;
                to = story_of(l, database, new.file);
                if (to->is_for_rewrite || new.tablespace != row.tablespace)
                        return TABLE_NOTHING;
                event = TABLE_TRUNCATED;
        }
        *ret_table = look_up(l, &(struct wal_relation){ 0, database, row.oid });
        return *ret_table && (*ret_table)->kind == LAYOUT_TABLE ? event : TABLE_NOTHING;
}
