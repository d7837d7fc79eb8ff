/* Collects the findings of a preview, and asks the running server. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/preview/preview.h"
#include "election/base/charset.h"

enum {
        FINDING_SIZE = 640, /* bytes of a text or remedy */
        OVERFLOW_SIZE = 256, /* for the finding that counts those which do not fit */
};

/* A remedy with the name of a table must stay a valid command, so UTF-8 is kept. */
static json_t *make_string(const char *text)
{
        char line[FINDING_SIZE];
        json_t *string;

        words_print(line, sizeof(line), "%s", text);
        for (char *c = line; *c; c++)
                if ((unsigned char)*c < ' ' || *c == '\x7f')
                        *c = ' ';
        string = json_string(line);
        charset_make_plain(line);
        return string ? string : json_string(line);
}

static json_t *make_finding(enum preview_level level, const char *text, const char *remedy)
{
        static const char *const names[PREVIEW_LEVELS] = { "refusal", "warning", "note" };

        return json_pack("{s:s, s:o, s:o}", "level", names[level], "text", make_string(text),
                         "remedy", make_string(remedy ? remedy : ""));
}

void preview_report(struct preview *p, enum preview_level level, const char *remedy,
                    const char *format, ...)
{
        json_auto_t *finding = NULL;
        char text[FINDING_SIZE];
        va_list args;

        va_start(args, format);
        words_vprint(text, sizeof(text), format, args);
        va_end(args);
        finding = make_finding(level, text, remedy);
        for (size_t i = 0; i < json_array_size(p->findings[level]); i++)
                if (json_equal(json_array_get(p->findings[level], i), finding))
                        return;
        (void)json_array_append(p->findings[level], finding); /* memory never runs out here */
}

int preview_report_rows(struct preview *p, enum preview_level level, const char *sql)
{
        _cleanup_(PQclearp) PGresult *rows = NULL;

        TRY(preview_query(p, p->old, sql, &rows));
        for (int i = 0; i < PQntuples(rows); i++)
                preview_report(p, level, PQgetvalue(rows, i, 1), "%s", PQgetvalue(rows, i, 0));
        return 0;
}

bool preview_has_refused(const struct preview *p, const char *words)
{
        const json_t *refusals = p->findings[PREVIEW_REFUSAL];

        for (size_t i = 0; i < json_array_size(refusals); i++)
                if (strstr(json_string_value(json_object_get(json_array_get(refusals, i), "text")),
                           words))
                        return true;
        return false;
}

/* The agent passes on each line of a job that is a message. */
void preview_tell(const struct preview *p, const char *progress)
{
        json_auto_t *message = json_pack("{s:s, s:{s:I, s:b, s:o}}", "type", "upgrade", "answer",
                                         "id", (json_int_t)p->request->id, "done", false,
                                         "progress", make_string(progress));
        _cleanup_(freep) char *text = json_dumps(message, JSON_COMPACT);

        printf("%s\n", text);
        (void)fflush(stdout); /* the agent may be gone, and then nobody cares */
}

json_t *preview_list_findings(const struct preview *p, size_t size)
{
        json_t *list = json_array();
        size_t used = OVERFLOW_SIZE, n_left = 0;

        for (size_t level = 0; level < PREVIEW_LEVELS; level++) {
                for (size_t i = 0; i < json_array_size(p->findings[level]); i++) {
                        json_t *finding = json_array_get(p->findings[level], i);

                        used += json_dumpb(finding, NULL, 0, JSON_COMPACT) + 1;
                        if (used > size || json_array_append(list, finding) < 0)
                                n_left++;
                }
        }
        if (n_left > 0)
                (void)json_array_append_new(
                        list, make_finding(PREVIEW_NOTE,
                                           work_text("%zu more findings are not shown", n_left),
                                           NULL)); /* memory never runs out here */
        return list;
}

int preview_query(struct preview *p, PGconn *conn, const char *sql, PGresult **ret)
{
        _cleanup_(PQclearp) PGresult *rows = PQexec(conn, sql);

        if (PQresultStatus(rows) != PGRES_TUPLES_OK)
                return work_fail(p->work, "%s", PQerrorMessage(conn));
        *ret = TAKE_PTR(rows);
        return 0;
}

int preview_connect(struct preview *p, const char *dbname, PGconn **ret)
{
        static const char limits[] =
                "SELECT set_config(name, value, false) FROM pg_settings JOIN (VALUES ('statement_timeout', '5min'),"
                " ('lock_timeout', '30s'), ('idle_session_timeout', '0'), ('jit', 'off')) v(name, value) USING (name)";
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char ignored[TEXT_SIZE];

        TRY(work_connect_locally(p->work, dbname, NULL, &conn));
        TRY(work_ask(p->work, conn, limits, ignored));
        *ret = TAKE_PTR(conn);
        return 0;
}
