/*
 * Each value is wrapped as an array of one element, which names its type, and given to array_out() in a new, empty
 * database. That server runs in single-user mode, so nobody can connect to it.
 */
#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/lost/lost.h"
#include "election/base/memory.h"
#include "system/files.h"

/* Of COPY's binary format: a signature, no flags, and no extension. */
static const char copy_head[19] = "PGCOPY\n\377\r\n";

/* A line is a statement. Nothing is committed, because another database may have other types under the same OIDs. */
static const char print_sql[] =
        /* Newer minor releases stamp a composite value with the version of its type, which our copy of the type lacks. */
        "SELECT set_config(name, 'disabled', true) FROM pg_settings WHERE name = 'composite_type_mismatch'\n"
        "CREATE FUNCTION pg_temp.print(bytea) RETURNS cstring LANGUAGE internal AS 'array_out'\n"
        "CREATE TEMPORARY TABLE lost (n bigint, value bytea)\n"
        "COPY lost FROM 'values.%" PRIu32 "' (FORMAT binary)\n"
        /* The concatenation aligns the value in memory. */
        "DO $$BEGIN EXECUTE format('COPY (SELECT textin(pg_temp.print(value || %%L)) FROM lost ORDER BY n)"
        " TO %%L (FORMAT binary)', '', current_setting('data_directory') || '/values.%" PRIu32
        "'); END$$\n";

void values_done(struct values *v)
{
        if (v->file)
                (void)fclose(v->file); /* read only, or given up */
        free(v->connect);
        buffer_done(&v->types);
}

int values_prepare(struct work *w, const char *dir)
{
        /* SQL_ASCII leaves text in the encoding that it has. */
        const char *const args[] = { "--no-sync",
                                     "--no-locale",
                                     "--encoding=SQL_ASCII",
                                     "--wal-segsize=1",
                                     "--auth=reject",
                                     "--username=failoverd",
                                     "--pgdata",
                                     dir,
                                     NULL };
        int r = dir_remove(dir); /* of a job that was killed */

        if (r < 0)
                return work_fail_errno(w, r, "cannot remove %s", dir);
        return work_run(w, "initdb", args, NULL, NULL);
}

static const char *path_of(const struct values *v, const char *dir)
{
        return work_text("%s/values.%" PRIu32, dir, v->database);
}

int values_add(struct values *v, const char *dir, uint32_t type, struct reader bytes)
{
        enum { ARRAY_HEAD_SIZE = 20 };
        _cleanup_(buffer_done) struct buffer row = { 0 };

        if (!v->file) {
                v->file = fopen(path_of(v, dir), "we");
                buffer_put(&row, copy_head, sizeof(copy_head));
        }
        if (!v->file)
                return -errno;
        buffer_put_u16(&row, htobe16(2)); /* columns, each with its size */
        buffer_put_u32(&row, htobe32(sizeof(v->n)));
        buffer_put_u64(&row, htobe64(v->n++));
        buffer_put_u32(&row, htobe32((uint32_t)(ARRAY_HEAD_SIZE + bytes.n)));
        buffer_put_u32(&row, 1); /* dimensions */
        buffer_put_u32(&row, 0); /* no NULLs */
        buffer_put_u32(&row, type);
        buffer_put_u32(&row, 1); /* elements */
        buffer_put_u32(&row, 1); /* the first subscript */
        buffer_put(&row, bytes.bytes, bytes.n);
        return fwrite(row.bytes, row.n, 1, v->file) == 1 ? 0 : -errno;
}

int values_print(struct work *w, const char *dir, struct values *v)
{
        const char *const args[] = { "--single",
                                     "-D",
                                     dir,
                                     "-F",
                                     "--exit_on_error=on",
                                     "--log_min_error_statement=panic",
                                     "--log_checkpoints=off",
                                     "--timezone=UTC",
                                     "--datestyle=ISO",
                                     "--jit=off",
                                     "postgres",
                                     NULL };
        _cleanup_(buffer_done) struct buffer sql = { 0 };
        const char *path = path_of(v, dir);

        if (!v->file)
                return 0;
        if (fclose(TAKE_PTR(v->file)) != 0)
                return work_fail_errno(w, -errno, "cannot write %s", path);
        buffer_put_text(&sql, "BEGIN\n");
        if (v->types.n > 0)
                buffer_put(&sql, v->types.bytes, v->types.n);
        buffer_put_text(&sql, work_text(print_sql, v->database, v->database));
        buffer_put_u8(&sql, '\0');
        TRY(work_run(w, "postgres", args, (const char *)sql.bytes, NULL));
        v->file = fopen(path, "re");
        if (!v->file || fseek(v->file, sizeof(copy_head), SEEK_SET) < 0)
                return work_fail_errno(w, -errno, "cannot read %s", path);
        return 0;
}

/* Makes the element out of {element} or {"ele\"ment"}, in place. */
static void unwrap(char *text, size_t n)
{
        size_t margin = text[1] == '"' ? 2 : 1;
        char *to = text;

        for (size_t i = margin; i + margin < n; i++) {
                i += text[i] == '\\';
                *to++ = text[i];
        }
        *to = '\0';
}

static bool is_control(char c)
{
        return (unsigned char)c < ' ' || c == 0x7f;
}

/* It stays on one line, so that it can be part of a comment. */
static void put_literal(const char *text, FILE *to)
{
        bool has_escapes = false;

        for (const char *s = text; *s; s++)
                has_escapes = has_escapes || is_control(*s);
        fputs(has_escapes ? "E'" : "'", to);
        for (const char *s = text; *s; s++) {
                if (*s == '\n')
                        fputs("\\n", to);
                else if (is_control(*s))
                        fprintf(to, "\\%03o", (unsigned)*s);
                else if (*s == '\'' || (*s == '\\' && has_escapes))
                        fprintf(to, "%c%c", *s, *s);
                else
                        fputc(*s, to);
        }
        fputc('\'', to);
}

bool values_put_next(struct values *v, bool is_number, FILE *to)
{
        _cleanup_(freep) char *text = NULL;
        uint16_t n_columns;
        uint32_t n;

        if (fread(&n_columns, sizeof(n_columns), 1, v->file) != 1 || be16toh(n_columns) != 1 ||
            fread(&n, sizeof(n), 1, v->file) != 1)
                return false;
        n = be32toh(n);
        if (n < 2 || n > INT32_MAX)
                return false;
        text = must_alloc(n, 1);
        if (fread(text, n, 1, v->file) != 1)
                return false;
        unwrap(text, n);
        if (is_number && text[0] && text[strspn(text, "0123456789")] == '\0')
                fputs(text, to);
        else
                put_literal(text, to);
        return true;
}
