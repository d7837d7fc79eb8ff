/*
 * The statements are first written to a draft, with a gap for each value. When the scratch server has printed the
 * values, the draft is copied, and the gaps are filled in the same order.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/lost/lost.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/files.h"

enum { COLUMNS_MAX = 1600 };

static const char head[] =
        "-- For psql, as a superuser. Read it first: it overwrites what the master has in the same rows.\n"
        "-- Triggers and foreign keys are off, because their effects are among these rows. Sequences are not set.\n"
        "\\set ON_ERROR_STOP on\n";

static const char session[] =
        "SET session_replication_role = replica; SET search_path = pg_catalog;\n"
        "SET standard_conforming_strings = on; SET lc_monetary = 'C'; SET intervalstyle = postgres;\n";

/* Follows a NUL in the draft. */
struct gap {
        struct values *values;
        uintptr_t is_number;
};

/* Of a long value. */
struct piece {
        uint32_t database, table, id, number;
        struct reader bytes;
};

struct script {
        struct work *work;
        const char *dir; /* of the scratch server */
        FILE *draft;
        int error; /* the first one in writing */
        struct layouts layouts;
        struct piece *pieces;
        size_t n_pieces, n_pieces_max;
        const struct commit *commit; /* that is being written */
        const struct values *database; /* to which the script is connected */
        bool is_open; /* BEGIN is written */
        bool changes_schema; /* the commit does */
        bool has_changed_schema; /* any has */
        uint64_t n_missing;
        const struct layout *table; /* of the row that is being written */
        struct heap_value before[COLUMNS_MAX], after[COLUMNS_MAX];
};

static void script_freep(struct script **s)
{
        if ((*s)->draft)
                (void)fclose((*s)->draft); /* of no use any more */
        layouts_done(&(*s)->layouts);
        (void)dir_remove((*s)->dir); /* the next script tries again */
        free((*s)->pieces);
        free(*s);
}

/* --- Long values */

static int compare_pieces(const void *a, const void *b)
{
        return memcmp(a, b, offsetof(struct piece, bytes));
}

static void add_piece(struct script *s, const struct change *c, uint32_t table)
{
        static const struct heap_column columns[] = { { 4, 4 }, { 4, 4 }, { -1, 4 } };
        const struct heap_row *row = c->after ? c->after : c->before;
        struct piece p = { .database = c->page.relation.database, .table = table };
        struct heap_value v[3];

        if (!row || !heap_row_split(row, columns, 3, v) || v[2].bytes.n == 0)
                return;
        p.id = reader_get_u32(&v[0].bytes);
        p.number = reader_get_u32(&v[1].bytes);
        p.bytes = v[2].bytes;
        (void)xlog_take(&p.bytes, p.bytes.bytes[0] & 1 ? 1 : 4); /* its header */
        MUST_GROW(s->pieces, s->n_pieces, s->n_pieces_max);
        s->pieces[s->n_pieces++] = p;
}

static void collect_pieces(struct script *s, const struct changes *changes)
{
        for (const struct change *c = changes->list; c < changes->list + changes->n; c++) {
                uint32_t table = layouts_find_toast(&s->layouts, &c->page.relation);

                if (table != 0)
                        add_piece(s, c, table);
        }
        if (s->n_pieces > 0)
                qsort(s->pieces, s->n_pieces, sizeof(*s->pieces), compare_pieces);
}

/*
 * Puts the value of column @i into @ret in one piece. Returns false for a long value that the lost transactions have
 * neither written nor deleted.
 */
static bool fetch(const struct script *s, size_t i, const struct heap_value *v, struct buffer *ret)
{
        enum { HEAD_SIZE = 4, COMPRESSED = 2 };
        struct piece wanted = { .database = s->table->values->database };
        struct heap_toast toast;

        if (s->table->storage[i].size > 0 || !heap_value_is_toast(v->bytes, &toast)) {
                buffer_put(ret, v->bytes.bytes, v->bytes.n);
                return true;
        }
        buffer_put_u32(ret, (toast.size + HEAD_SIZE) << 2 | (toast.is_compressed ? COMPRESSED : 0));
        wanted.table = toast.table;
        wanted.id = toast.id;
        for (; s->n_pieces > 0 && ret->n < toast.size + HEAD_SIZE; wanted.number++) {
                const struct piece *p = bsearch(&wanted, s->pieces, s->n_pieces, sizeof(*p),
                                                compare_pieces);

                if (!p)
                        return false;
                buffer_put(ret, p->bytes.bytes, p->bytes.n);
        }
        return ret->n == toast.size + HEAD_SIZE;
}

static bool is_known(const struct script *s, size_t i, const struct heap_value *v)
{
        _cleanup_(buffer_done) struct buffer bytes = { 0 };

        return v->state == HEAP_NULL || (v->state == HEAP_PRESENT && fetch(s, i, v, &bytes));
}

/* --- Parts of statements */

/* @v is known. */
static void put_value(struct script *s, size_t i, const struct heap_value *v)
{
        const struct column *column = &s->table->columns[i];
        const struct gap gap = { s->table->values, column->is_number };
        _cleanup_(buffer_done) struct buffer bytes = { 0 };

        if (v->state == HEAP_NULL || !fetch(s, i, v, &bytes)) {
                fputs("NULL", s->draft);
                return;
        }
        if (s->error == 0)
                s->error = values_add(gap.values, s->dir, column->type,
                                      reader_of(bytes.bytes, bytes.n));
        fputc('\0', s->draft);
        (void)fwrite(&gap, sizeof(gap), 1, s->draft); /* ferror() tells in the end */
}

/* A line break in a name would end the comment, and the rest of the name would be run. */
static void put_in_comment(struct script *s, const char *name)
{
        for (; *name; name++)
                fputc((unsigned char)*name < ' ' ? '?' : *name, s->draft);
}

/* Whether the statement gives column @i a value. */
static bool is_set(const struct script *s, size_t i)
{
        const struct heap_value *old = &s->before[i], *new = &s->after[i];

        return s->table->columns[i].is_stated && new->state != HEAP_ABSENT &&
               (old->state != new->state || old->bytes.n != new->bytes.n ||
                (new->bytes.n > 0 &&
                 memcmp(old->bytes.bytes, new->bytes.bytes, new->bytes.n) != 0));
}

static bool can_use_key(struct script *s)
{
        for (size_t i = 0; i < s->table->n_columns; i++)
                if (s->table->columns[i].is_key && !is_known(s, i, &s->before[i]))
                        return false;
        return s->table->has_key && !layouts_has_new_index(&s->layouts, s->table);
}

static void put_comparison(struct script *s, size_t i)
{
        const struct column *column = &s->table->columns[i];

        if (s->before[i].state == HEAP_NULL) {
                /* IS NULL is also true of a composite value that has only NULLs. */
                fprintf(s->draft, column->has_equality ? "%s IS NULL" : "%s::text IS NULL",
                        column->name);
                return;
        }
        fprintf(s->draft, column->has_equality ? "%s = " : "%s::text = ", column->name);
        put_value(s, i, &s->before[i]);
        if (!column->has_equality)
                fprintf(s->draft, "::%s::text", column->type_name);
}

/* Without a key, it chooses one of the rows that have the same values. */
static void put_condition(struct script *s, bool by_key)
{
        const char *separator = " WHERE ";

        if (!by_key)
                fprintf(s->draft, " WHERE ctid = (SELECT ctid FROM ONLY %s", s->table->name);
        for (size_t i = 0; i < s->table->n_columns; i++) {
                const struct column *column = &s->table->columns[i];

                if (!(by_key ? column->is_key : column->is_stated) ||
                    !is_known(s, i, &s->before[i]))
                        continue;
                fputs(separator, s->draft);
                put_comparison(s, i);
                separator = " AND ";
        }
        fputs(by_key ? ";" : " LIMIT 1);", s->draft);
}

/* For the reader, who has to decide whether the master's row has changed since. */
static void put_old_values(struct script *s, bool of_all)
{
        const char *separator = " -- was: ";

        for (size_t i = 0; i < s->table->n_columns; i++) {
                const struct column *column = &s->table->columns[i];

                if (!(of_all ? column->is_stated : is_set(s, i)) || column->is_key ||
                    !is_known(s, i, &s->before[i]))
                        continue;
                fputs(separator, s->draft);
                put_in_comment(s, column->name);
                fputs(" = ", s->draft);
                put_value(s, i, &s->before[i]);
                separator = ", ";
        }
}

/* Lists the columns that are set: their names, their values, or both. */
static void put_list(struct script *s, bool with_names, bool with_values)
{
        const char *separator = "";

        for (size_t i = 0; i < s->table->n_columns; i++) {
                if (!is_set(s, i))
                        continue;
                fprintf(s->draft, "%s%s%s", separator, with_names ? s->table->columns[i].name : "",
                        with_names && with_values ? " = " : "");
                if (with_values)
                        put_value(s, i, &s->after[i]);
                separator = ", ";
        }
}

/* --- Transactions */

static void put_title(struct script *s)
{
        char time[WALL_TEXT_SIZE];

        fprintf(s->draft, "\n-- Transaction %" PRIu32 ", committed %s\n", s->commit->xid,
                clock_print_wall(s->commit->wall, time));
}

/* Before each statement. @database is NULL for a comment. */
static void begin(struct script *s, const struct values *database)
{
        if (database && database != s->database) {
                fprintf(s->draft, "%s\n%s%s", s->is_open ? "COMMIT;\n" : "", database->connect,
                        session);
                s->database = database;
                s->is_open = false;
        }
        if (s->is_open)
                return;
        put_title(s);
        fputs("BEGIN;\n", s->draft);
        s->is_open = true;
}

static void end(struct script *s)
{
        if (s->changes_schema && !s->is_open)
                put_title(s);
        if (s->changes_schema)
                fputs("-- It changed the schema. Only new, emptied and dropped tables are shown, without keys or defaults.\n",
                      s->draft);
        if (s->is_open)
                fputs("COMMIT;\n", s->draft);
        s->has_changed_schema = s->has_changed_schema || s->changes_schema;
        s->is_open = s->changes_schema = false;
}

static void put_missing(struct script *s, const struct change *c, const struct layout *table)
{
        const struct wal_relation *r = &c->page.relation;

        s->n_missing++;
        begin(s, table ? table->values : NULL);
        fputs("-- MISSING: a change of a row in ", s->draft);
        if (table)
                put_in_comment(s, table->name);
        else
                fprintf(s->draft, "file %" PRIu32 "/%" PRIu32 "/%" PRIu32, r->tablespace,
                        r->database, r->number);
        fputc('\n', s->draft);
}

/* A row that is not there has no columns. */
static bool split(const struct layout *table, const struct heap_row *row, struct heap_value *ret)
{
        if (table->n_columns > COLUMNS_MAX)
                return false;
        memset(ret, 0, table->n_columns * sizeof(*ret));
        return !row || heap_row_split(row, table->storage, table->n_columns, ret);
}

static void put_insert(struct script *s, size_t n_set)
{
        fprintf(s->draft, "INSERT INTO %s %s", s->table->name, n_set > 0 ? "(" : "DEFAULT VALUES;");
        if (n_set == 0)
                return;
        put_list(s, true, false);
        fputs(s->table->has_identity ? ") OVERRIDING SYSTEM VALUE VALUES (" : ") VALUES (",
              s->draft);
        put_list(s, false, true);
        fputs(");", s->draft);
}

static void put_update_or_delete(struct script *s, bool is_delete)
{
        bool by_key = can_use_key(s);

        fprintf(s->draft, is_delete ? "DELETE FROM ONLY %s" : "UPDATE ONLY %s SET ",
                s->table->name);
        put_list(s, true, true);
        put_condition(s, by_key);
        if (by_key)
                put_old_values(s, is_delete);
}

/* Returns false if something of it is not known. */
static bool put_row(struct script *s, const struct change *c, const struct layout *table)
{
        size_t n_set = 0;

        s->table = table;
        if (!split(table, c->before, s->before) || !split(table, c->after, s->after))
                return false;
        for (size_t i = 0; i < table->n_columns; i++) {
                if (is_set(s, i) && !is_known(s, i, &s->after[i]))
                        return false;
                n_set += is_set(s, i);
        }
        if (c->kind == CHANGE_UPDATE && n_set == 0)
                return true;
        begin(s, table->values);
        if (c->kind == CHANGE_INSERT)
                put_insert(s, n_set);
        else
                put_update_or_delete(s, c->kind == CHANGE_DELETE);
        fputc('\n', s->draft);
        return true;
}

static void put_table_event(struct script *s, const struct change *c)
{
        const struct layout *table = NULL;
        enum table_event event = layouts_read_event(&s->layouts, c, &table);

        if (event == TABLE_NOTHING)
                return;
        begin(s, table->values);
        if (event == TABLE_CREATED)
                fprintf(s->draft, "CREATE TABLE IF NOT EXISTS %s %s;\n", table->name,
                        table->definition);
        else if (event ==
                 TABLE_TRUNCATED) /* which a foreign key would refuse for one table alone */
                fprintf(s->draft, "DELETE FROM ONLY %s; -- TRUNCATE\n", table->name);
        else
                fprintf(s->draft, "DROP TABLE IF EXISTS %s;\n", table->name);
}

static void put_change(struct script *s, const struct change *c)
{
        const struct layout *table = layouts_find(&s->layouts, &c->page.relation);

        if (c->kind == CHANGE_UNDONE || layouts_find_toast(&s->layouts, &c->page.relation) != 0 ||
            layouts_is_void(&s->layouts, c) || (table && table->kind == LAYOUT_DERIVED))
                return;
        if (table && table->kind == LAYOUT_CATALOG) {
                s->changes_schema = true;
                if (table->oid == OID_PG_CLASS && change_is_whole(c))
                        put_table_event(s, c);
                else if (table->oid == OID_PG_CLASS)
                        put_missing(s, c, table);
        } else if (!table || !change_is_whole(c) || !put_row(s, c, table)) {
                put_missing(s, c, table);
        }
}

static int compare_changes(const void *a, const void *b)
{
        const struct change *x = a, *y = b;

        if (x->commit != y->commit)
                return x->commit < y->commit ? -1 : 1;
        return (x->number > y->number) - (x->number < y->number);
}

static int write_draft(struct script *s, struct changes *changes)
{
        layouts_learn(&s->layouts, changes);
        collect_pieces(s, changes);
        if (changes->n > 0)
                qsort(changes->list, changes->n, sizeof(*changes->list), compare_changes);
        fputs(head, s->draft);
        for (const struct change *c = changes->list; c < changes->list + changes->n; c++) {
                if (c->commit != s->commit)
                        end(s);
                s->commit = c->commit;
                put_change(s, c);
        }
        end(s);
        if (s->error == 0 && (fflush(s->draft) != 0 || ferror(s->draft)))
                s->error = -errno;
        return s->error < 0 ? work_fail_errno(s->work, s->error, "cannot write in %s", s->dir) : 0;
}

static bool fill_gaps(FILE *draft, FILE *to)
{
        if (fseek(draft, 0, SEEK_SET) < 0)
                return false;
        for (int c; (c = getc(draft)) != EOF;) {
                struct gap gap;

                if (c != '\0')
                        fputc(c, to);
                else if (fread(&gap, sizeof(gap), 1, draft) != 1 ||
                         !values_put_next(gap.values, gap.is_number, to))
                        return false;
        }
        return !ferror(draft);
}

int script_write(struct changes *changes, struct tables *tables, FILE *to)
{
        _cleanup_(script_freep) struct script *s = must_alloc(1, sizeof(*s));
        struct work *w = s->work = tables->work;

        s->layouts.tables = tables;
        s->dir = work_state_file(w, "lost-scratch");
        TRY(values_prepare(w, s->dir));
        s->draft = fopen(work_text("%s/draft", s->dir), "w+e");
        if (!s->draft)
                return work_fail_errno(w, -errno, "cannot write in %s", s->dir);
        TRY(write_draft(s, changes));
        /* The primary may have other columns under the same numbers. */
        if (s->has_changed_schema && !tables_answer_here(tables))
                return work_fail(w, "they change the schema, and this server does not run");
        for (size_t i = 0; i < s->layouts.n_databases; i++)
                TRY(values_print(w, s->dir, s->layouts.databases[i]));
        if (!fill_gaps(s->draft, to))
                return work_fail(w, "cannot read the values in %s", s->dir);
        if (s->n_missing > 0)
                return work_fail(w, "%" PRIu64 " changes cannot be decoded", s->n_missing);
        return 0;
}
