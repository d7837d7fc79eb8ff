/*
 * Finds the indexes and partition keys that would give wrong answers, because the new version sorts, folds or stems
 * text differently. pg_upgrade rebuilds none. Nor can we before the commit: building an index writes to its table,
 * whose files the old version still owns. Both versions use this machine's libc, but each may have its own ICU.
 */
#include <string.h>

#include "actions/postgres/jobs/preview/preview.h"

#define REBUILD "drop those indexes, and create them again after the upgrade"

enum { FOLDS_BY_PROVIDER = 18 }; /* before, text search, pg_trgm and ltree always asked libc */

/*
 * "objects" are the indexes and partition keys. Their "tree" has the expressions, also those of generated columns.
 * Their "words" name the functions, operator classes and types in use, and have the source of the users' functions.
 * Such a function may call any other, so it is "opaque".
 */
static const char objects_sql[] =
        "WITH RECURSIVE keys (object, tbl, method, columns, colls, classes, tree, def) AS ("
        " SELECT indexrelid, indrelid, amname::text, (indkey::int2[])[0:indnkeyatts - 1], indcollation::oid[],"
        "  indclass::oid[], concat(indexprs, indpred), concat(pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid))"
        "  FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = relam WHERE indexrelid >= " USERS_OID
        "  AND relpersistence <> 't' AND relnamespace <> 'pg_toast'::regnamespace"
        " UNION ALL SELECT partrelid, partrelid, CASE partstrat WHEN 'r' THEN 'btree' ELSE 'hash' END, partattrs::int2[],"
        "  partcollation::oid[], partclass::oid[], concat(partexprs), concat(pg_get_expr(partexprs, partrelid))"
        "  FROM pg_partitioned_table),"
        " types (object, type, coll) AS (SELECT object, atttypid, 0::oid FROM keys"
        "  JOIN pg_attribute ON attrelid = tbl AND attnum = ANY (columns)"
        " UNION SELECT object, n.* FROM types JOIN pg_type t ON t.oid = type, LATERAL (SELECT typbasetype, 0::oid"
        "  UNION ALL SELECT typelem, 0 UNION ALL SELECT rngsubtype, rngcollation FROM pg_range WHERE rngtypid = t.oid"
        "  UNION ALL SELECT atttypid, attcollation FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0) n),"
        " typed AS (SELECT object, string_agg(typname, ' ') AS names, array_agg(coll) AS inner_colls"
        "  FROM types JOIN pg_type t ON t.oid = type GROUP BY 1),"
        " objects AS MATERIALIZED (SELECT object, tbl, method, colls, inner_colls, g.tree, g.def, is_opaque IS TRUE AS is_opaque,"
        "  concat_ws(' ', f.names, typed.names, (SELECT string_agg(opcname, ' ') FROM pg_opclass"
        "   WHERE oid = ANY (classes))) AS words FROM keys k LEFT JOIN typed USING (object),"
        "  LATERAL (SELECT concat(k.tree, string_agg(adbin::text, '')), concat(k.def, string_agg(pg_get_expr(adbin, tbl), ' '))"
        "   FROM pg_attrdef JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)"
        "   WHERE adrelid = tbl AND adnum = ANY (columns) AND attgenerated <> '') g(tree, def),"
        "  LATERAL (SELECT string_agg(CASE WHEN is_own THEN pg_get_functiondef(p.oid) ELSE proname::text END, ' '),"
        "   bool_or(is_own) FROM regexp_matches(g.tree, ':(?:op)?funcid (\\d+)', 'g') m JOIN pg_proc p ON p.oid = m[1]::oid,"
        "   LATERAL (SELECT p.oid >= " USERS_OID
        " AND prolang NOT IN (12, 13)) o(is_own)) f(names, is_opaque)),";

/*
 * Each collation in use, with an object, and whether that is stored by the collation. 100 stands for the database's,
 * which citext and the order of jsonb use too. A hash depends only on a collation that makes different strings equal.
 */
static const char used_sql[] =
        " used (coll, object, is_stored) AS (SELECT c.oid, object, true FROM objects, unnest(colls || inner_colls) coll"
        "  JOIN pg_collation c ON c.oid = coll WHERE method <> 'hash' OR NOT collisdeterministic"
        " UNION SELECT m[1]::oid, object, true FROM objects, regexp_matches(tree, ':inputcollid (\\d+)', 'g') m"
        " UNION SELECT 100, object, true FROM objects"
        "  WHERE is_opaque OR words ~ 'citext' OR (method = 'btree' AND words ~ '\\mjsonb_ops')"
        " UNION SELECT attcollation, attrelid, false FROM pg_attribute JOIN pg_class c ON c.oid = attrelid"
        "  WHERE attrelid >= " USERS_OID " AND relkind IN ('r', 'm') AND NOT attisdropped),"
        " locales (coll, provider, locale) AS (SELECT oid, collprovider::text,"
        "  coalesce(j->>'colllocale', j->>'colliculocale', j->>'collcollate') FROM pg_collation c, to_jsonb(c) j"
        "  WHERE oid <> 100 AND oid IN (SELECT coll FROM used)"
        " UNION ALL SELECT 100, coalesce(j->>'datlocprovider', 'c'), coalesce(j->>'datlocale', j->>'daticulocale')"
        "  FROM pg_database d, to_jsonb(d) j WHERE datname = current_database())";

static int ask(struct preview *p, PGconn *conn, const char *sql, PGresult **ret)
{
        return preview_query(p, conn, work_text("%s%s %s", objects_sql, used_sql, sql), ret);
}

/* --- ICU */

/* The locale, its version, one object, and the number of stored ones. */
static const char icu_sql[] =
        "SELECT locale, CASE coll WHEN 100 THEN %s ELSE pg_collation_actual_version(coll) END,"
        " (array_agg(object ORDER BY is_stored DESC, object))[1]::regclass,"
        " count(DISTINCT object) FILTER (WHERE is_stored) FROM locales JOIN used USING (coll)"
        " WHERE provider = 'i' GROUP BY 1, 2";

static int compare_collation(struct preview *p, const char *dbname, const PGresult *rows, int i)
{
        const char *locale = PQgetvalue(rows, i, 0), *old = PQgetvalue(rows, i, 1);
        const char *object = PQgetvalue(rows, i, 2), *n_ordered = PQgetvalue(rows, i, 3);
        _cleanup_(freep) char *quoted = text_sql_quote(locale);
        char new[TEXT_SIZE];
        const char *change;
        int r;

        r = work_ask(p->work, p->scratch,
                     work_text("BEGIN; CREATE COLLATION probe (provider = icu, locale = %s);"
                               " SELECT pg_collation_actual_version('probe'::regcollation)",
                               quoted),
                     new);
        PQclear(PQexec(p->scratch, "ROLLBACK"));
        if (r < 0) {
                preview_report(
                        p, PREVIEW_REFUSAL, "install a build of the new version that has it",
                        "the new version lacks the ICU locale %s, which %s in database %s uses: %s",
                        locale, object, dbname, p->work->error);
                return 0;
        }
        if (strcmp(old, new) == 0)
                return 0;
        change = work_text("the ICU collation %s changes from version %s to %s", locale, old, new);
        if (strcmp(n_ordered, "0") == 0)
                preview_report(p, PREVIEW_WARNING, "check that the application can take that",
                               "%s, so %s in database %s may sort differently", change, object,
                               dbname);
        else
                preview_report(
                        p, PREVIEW_REFUSAL,
                        "install a build of the new version with the same ICU; or " REBUILD,
                        "%s, so searches could miss rows in %s of database %s (indexes and partition keys with it: %s)",
                        change, object, dbname, n_ordered);
        return 0;
}

static int compare_collations(struct preview *p, const char *dbname, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;
        const char *of_database =
                p->layout.old.version >= 15
                        ? "(SELECT pg_database_collation_actual_version(oid) FROM pg_database WHERE datname = current_database())"
                        : "NULL";

        TRY(ask(p, conn, work_text(icu_sql, of_database), &rows));
        for (int i = 0; i < PQntuples(rows); i++)
                TRY(compare_collation(p, dbname, rows, i));
        return 0;
}

/* --- Case and Unicode */

#define SEARCHES "tsvector|tsquery|trgm|similarity|ltree"

/* Each major version has a later Unicode, which its own functions and the provider "builtin" follow. */
static const char folding_sql[] =
        "SELECT why, count(*), string_agg(object::regclass::text, ', ' ORDER BY object) FROM objects, LATERAL (SELECT CASE"
        " WHEN %s AND words ~* '" SEARCHES
        "' AND (SELECT provider <> 'c' FROM locales WHERE coll = 100)"
        "  THEN 'text search folds case by the locale provider of the database, and no longer by libc'"
        " WHEN getdatabaseencoding() = 'UTF8' AND (words ~* '\\m(normalize|is_normalized|unicode_assigned)\\M'"
        "  OR ((is_opaque OR words ~* '\\m(lower|upper|initcap|casefold|substring)\\M|regex|icn?like|citext|" SEARCHES
        "')"
        "  AND object IN (SELECT object FROM used JOIN locales USING (coll) WHERE provider = 'b' AND locale <> 'C'"
        "   UNION ALL SELECT object FROM objects, locales WHERE words ~* '" SEARCHES "'"
        "   AND coll = 100 AND provider = 'b' AND locale <> 'C')))"
        "  THEN 'the new version has a later Unicode' END) r(why) WHERE why IS NOT NULL GROUP BY 1";

static int compare_folding(struct preview *p, const char *dbname, PGconn *conn)
{
        const struct layout *l = &p->layout;
        bool changes = l->old.version < FOLDS_BY_PROVIDER && l->new.version >= FOLDS_BY_PROVIDER;
        _cleanup_(PQclearp) PGresult *rows = NULL;

        TRY(ask(p, conn, work_text(folding_sql, changes ? "true" : "false"), &rows));
        for (int i = 0; i < PQntuples(rows); i++)
                preview_report(
                        p, PREVIEW_REFUSAL,
                        REBUILD
                        "; compute stored values again; copy a partitioned table into a plain one first",
                        "%s, so searches could miss rows in %s indexes and partition keys of database %s: %s",
                        PQgetvalue(rows, i, 0), PQgetvalue(rows, i, 1), dbname,
                        PQgetvalue(rows, i, 2));
        return 0;
}

/* --- Dictionaries. Stemmers and the rules of unaccent change without notice, so both versions get the table's words. */

/* An index, the name of a dictionary that it may use, and the query for a sample of words with their lexemes. */
static const char dictionaries_sql[] =
        "SELECT object::regclass, dictname, format('SELECT array_agg(w), array_agg(ts_lexize(%s, w)::text)"
        " FROM (SELECT DISTINCT unnest(tsvector_to_array(to_tsvector(''simple'', t))) FROM (SELECT left(concat_ws('' '', %s),"
        " 1000) FROM ONLY %s LIMIT 10000) r(t) LIMIT 200000) s(w)', d.oid, texts, tbl::regclass)"
        " FROM objects JOIN pg_class c ON c.oid = tbl AND relkind IN ('r', 'm') AND relispopulated, pg_ts_dict d,"
        " LATERAL (SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute JOIN pg_type t ON t.oid = atttypid"
        "  WHERE attrelid = tbl AND typcategory = 'S' AND (def = '' OR strpos(def, attname) > 0)) a(texts)"
        " WHERE words ~* 'tsvector|unaccent' AND texts IS NOT NULL AND getdatabaseencoding() <> 'SQL_ASCII'"
        " AND (d.oid < " USERS_OID " OR dictname = 'unaccent') AND dictname <> 'simple'"
        " AND (strpos(words, dictname) > 0 OR d.oid IN (SELECT mapdict FROM pg_ts_config_map JOIN pg_ts_config f"
        "  ON f.oid = mapcfg WHERE strpos(def || words, cfgname || '''') > 0"
        "  OR (def = '' AND f.oid = get_current_ts_config())))";

static int compare_dictionary(struct preview *p, const char *dbname, PGconn *conn,
                              const char *const row[static 3])
{
        _cleanup_(PQclearp) PGresult *sample = NULL;
        _cleanup_(PQclearp) PGresult *changed = NULL;

        TRY(preview_query(p, conn, row[2], &sample));
        if (PQgetisnull(sample, 0, 0))
                return 0;
        PQclear(PQexec(p->scratch, strcmp(row[1], "unaccent") == 0
                                           ? "BEGIN; CREATE EXTENSION unaccent SCHEMA pg_catalog"
                                           : "BEGIN"));
        changed = PQexecParams(
                p->scratch,
                "SELECT w FROM unnest($2::text[], $3::text[]) u(w, lexemes)"
                " WHERE ts_lexize($1, w)::text IS DISTINCT FROM lexemes LIMIT 1",
                3, NULL,
                (const char *const[]){ row[1], PQgetvalue(sample, 0, 0), PQgetvalue(sample, 0, 1) },
                NULL, NULL, 0);
        PQclear(PQexec(p->scratch, "ROLLBACK"));
        if (PQresultStatus(changed) != PGRES_TUPLES_OK)
                return work_fail(p->work, "%s", PQresultErrorMessage(changed));
        if (PQntuples(changed) > 0)
                preview_report(
                        p, PREVIEW_REFUSAL, REBUILD "; compute stored values again",
                        "the new version's dictionary %s treats words such as \"%s\" differently, so searches could miss rows in %s of database %s",
                        row[1], PQgetvalue(changed, 0, 0), row[0], dbname);
        return 0;
}

static int compare_dictionaries(struct preview *p, const char *dbname, PGconn *conn)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;

        TRY(ask(p, conn, dictionaries_sql, &rows));
        if (PQntuples(rows) > 0 && PQsetClientEncoding(conn, "UTF8") < 0)
                return work_fail(p->work, "%s", PQerrorMessage(conn));
        for (int i = 0; i < PQntuples(rows); i++)
                TRY(compare_dictionary(p, dbname, conn,
                                       (const char *const[]){ PQgetvalue(rows, i, 0),
                                                              PQgetvalue(rows, i, 1),
                                                              PQgetvalue(rows, i, 2) }));
        return 0;
}

int indexes_compare(struct preview *p, const char *dbname, PGconn *conn)
{
        TRY(compare_collations(p, dbname, conn));
        if (!(p->has & HAS_MASTER)) /* the rest is the same on all nodes */
                return 0;
        TRY(compare_folding(p, dbname, conn));
        return compare_dictionaries(p, dbname, conn);
}
