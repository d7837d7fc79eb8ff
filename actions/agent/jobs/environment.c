/* Puts the server's environment together. */
#include "actions/agent/jobs/environment.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "election/base/memory.h"
#include "system/files.h"

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* Variables that belong to one run of a service or to one login, or that would translate the server's log. */
/* clang-format off */
static const char *const left_out[] = {
        "NOTIFY_SOCKET", "LISTEN_*", "WATCHDOG_*", "MAINPID", "FDSTORE", "JOURNAL_STREAM", "PIDFILE",
        "INVOCATION_ID", "SYSTEMD_*", "MEMORY_PRESSURE_*", "PG_GRANDPARENT_PID", "MYSQLD_PARENT_PID",
        "_", "PWD", "OLDPWD", "SHLVL", "TERM", "LS_COLORS", "SUDO_*", "XDG_SESSION_*",
        "LC_ALL", "LANGUAGE",
};
/* clang-format on */

/* --- The list */

size_t environment_find(const struct environment *e, const char *text)
{
        size_t n = strcspn(text, "="), i = 0;

        while (i < e->n && (strncmp(e->list[i], text, n) != 0 || e->list[i][n] != '='))
                i++;
        return i;
}

void environment_set(struct environment *e, const char *name, const char *value)
{
        size_t at = environment_find(e, name), size = strlen(name) + strlen(value) + 2;

        for (size_t i = 0; i < sizeof(left_out) / sizeof(left_out[0]); i++)
                if (fnmatch(left_out[i], name, 0) == 0)
                        return;
        if (at == e->n) {
                e->list = (char **)must_resize((void *)e->list, e->n + 2, sizeof(*e->list));
                e->list[++e->n] = NULL;
        } else {
                free(e->list[at]);
        }
        e->list[at] = must_alloc(1, size);
        snprintf(e->list[at], size, "%s=%s", name, value);
}

void environment_add(struct environment *e, const char *assignment)
{
        size_t n = strspn(assignment, NAME_CHARACTERS);
        _cleanup_(freep) char *name = must_copy(assignment, n);

        if (n > 0 && assignment[n] == '=')
                environment_set(e, name, assignment + n + 1);
}

void environment_done(struct environment *e)
{
        for (size_t i = 0; i < e->n; i++)
                free(e->list[i]);
        free((void *)e->list);
}

/* --- Texts */

/* Appends the quoted text at @s, or what comes before the end of the line or a comment. Returns the rest. */
static const char *read_value(const char *s, struct buffer *b)
{
        char quote = *s;

        if (quote != '\'' && quote != '"') {
                for (; *s && *s != '\n'; s++) {
                        size_t blanks = strspn(s, " \t\r");

                        if (blanks > 0 && strchr("#\n", s[blanks]))
                                break;
                        buffer_put(b, s, 1);
                }
                return s;
        }
        for (s++; *s && (*s != quote || s[1] == quote); s++) {
                s += (*s == '\\' || *s == quote) && s[1];
                buffer_put(b, s, 1);
        }
        return s + (*s == quote);
}

void environment_add_file(struct environment *e, const char *path)
{
        _cleanup_(freep) char *text = NULL;

        if (file_read(path, &text) < 0)
                return;
        for (const char *s = text; *s; s += strcspn(s, "\n")) {
                _cleanup_(buffer_done) struct buffer b = { 0 };
                size_t n;

                s += strspn(s, " \t\r\n");
                n = strspn(s, NAME_CHARACTERS);
                if (n == 0)
                        continue;
                buffer_put(&b, s, n);
                buffer_put_u8(&b, '=');
                s += n + strspn(s + n, " \t");
                s += *s == '=';
                s = read_value(s + strspn(s, " \t"), &b);
                buffer_put_u8(&b, '\0');
                environment_add(e, (const char *)b.bytes);
        }
}

/* --- The server's */

void environment_compose(struct environment *e, const struct work *w, const char *noted)
{
        *e = (struct environment){ 0 };
        for (char **variable = environ; *variable; variable++)
                if (strcmp(*variable, "SSL_CERT_FILE=/dev/null") != 0) /* see MySQL's tls_apply() */
                        environment_add(e, *variable);
        if (noted)
                environment_add_file(e, noted);
        if (w->database->add_variables)
                w->database->add_variables(w, e);
        environment_set(e, "LC_MESSAGES", "C");
        environment_set(e, ENVIRONMENT_OURS, w->settings->service);
}

void environment_init(struct environment *e, const struct work *w)
{
        char noted[PATH_SIZE];

        work_state_path(w, ENVIRONMENT_NOTED, noted);
        environment_compose(e, w, noted);
}
