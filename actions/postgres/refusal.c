/* The SQLSTATE of a connection that failed. */
#include "actions/postgres/refusal.h"

#include <stdio.h>
#include <string.h>

#include "election/base/charset.h"

enum {
        CODE_SIZE = 5,
};

/* "FATAL:  3D000: database …": libpq has no other way to tell it before there is a connection. */
static const char *find_code(const char *line)
{
        const char *at = line;

        while ((at = strstr(at, ":  "))) {
                at += strlen(":  ");
                if (strspn(at, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == CODE_SIZE &&
                    strncmp(at + CODE_SIZE, ": ", 2) == 0)
                        return at;
        }
        return NULL;
}

static enum refusal refusal_of_code(const char *code)
{
        static const struct {
                const char *begin; /* of the code */
                enum refusal refusal;
        } table[] = {
                { "3D000", REFUSAL_DATABASE }, /* invalid_catalog_name */
                /* object_not_in_prerequisite_state: datallowconn is false */
                { "55000", REFUSAL_DATABASE },
                { "28", REFUSAL_ACCESS }, /* invalid_authorization_specification */
                { "53300", REFUSAL_FULL }, /* too_many_connections */
                { "57P03", REFUSAL_NONE }, /* cannot_connect_now */
        };

        for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
                if (strncmp(code, table[i].begin, strlen(table[i].begin)) == 0)
                        return table[i].refusal;
        return REFUSAL_OTHER;
}

enum refusal refusal_read(const PGconn *conn, char ret_text[static TEXT_SIZE])
{
        const char *message = conn ? PQerrorMessage(conn) : "out of memory", *code, *rest;
        char line[TEXT_SIZE * 2];

        /* The first line says what matters. */
        snprintf(line, sizeof(line), "%.*s", (int)strcspn(message, "\n"), message);
        code = find_code(line);
        rest = code ? code + CODE_SIZE + strlen(": ") : "";
        snprintf(ret_text, TEXT_SIZE, "%.*s%s", code ? (int)(code - line) : (int)strlen(line), line,
                 rest);
        charset_make_plain(ret_text);
        if (code)
                return refusal_of_code(code);
        return conn && PQconnectionNeedsPassword(conn) ? REFUSAL_ACCESS : REFUSAL_NONE;
}
