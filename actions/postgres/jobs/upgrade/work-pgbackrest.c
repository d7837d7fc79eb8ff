/*
 * pgBackRest archives only for the version and the data directory that it knows. jobs_add_variables() tells it the
 * directory, and this the version. Backups run without our variables, so its own file remains for the operator.
 */
#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <string.h>

#include "actions/postgres/jobs/config/config.h"
#include "actions/postgres/jobs/upgrade/upgrade.h"
#include "system/files.h"

#define BLANKS " \t"

/* The next word of a shell command, with its quotes; NULL at the end of the command. */
static const char *next_word(const char **rest)
{
        const char *begin = *rest + strspn(*rest, BLANKS), *end = begin;

        while (*end && !strchr(BLANKS ";&|<>()", *end)) {
                const char *closing = strchr("'\"", *end) ? strchr(end + 1, *end) : NULL;

                end = (closing ? closing : end) + 1;
        }
        *rest = end;
        return end > begin ? work_text("%.*s", (int)(end - begin), begin) : NULL;
}

struct call {
        const char *command; /* the program, and the options that say which repository is meant */
        const char *program;
        const char *config; /* its file, or NULL for the usual ones */
};

/* False if archive_command does not call the program itself. */
static bool find_call(const struct work *w, struct call *ret)
{
        _cleanup_(freep) char *command = carried_find(w, w->settings->data_dir, "archive_command");
        const char *rest = command ? command : "", *word, *prefix = "";
        struct call c = { 0 };

        while (*rest && !c.command) {
                word = next_word(&rest);
                if (!word) {
                        rest += *rest != '\0';
                        prefix = "";
                } else if (fnmatch("PGBACKREST_*=*", word, 0) == 0) {
                        prefix = work_text("%s%s ", prefix, word);
                } else if (fnmatch("?(*/)pgbackrest?([\"'])", word, FNM_EXTMATCH) == 0) {
                        c.command = work_text("%s%s", prefix, word);
                        c.program = word;
                }
        }
        while (c.command && (word = next_word(&rest))) {
                if (fnmatch("--@(stanza|config|repo[0-9]|pg[0-9]|log-|lock-)*", word,
                            FNM_EXTMATCH) != 0)
                        continue;
                if (fnmatch("--@(stanza|config|*-path)", word, FNM_EXTMATCH) == 0) {
                        const char *value = next_word(&rest);

                        word = work_text("%s=%s", word, value ? value : "");
                }
                if (strncmp(word, "--config=", strlen("--config=")) == 0)
                        c.config = word + strlen("--config=");
                c.command = work_text("%s %s", c.command, word);
        }
        *ret = c;
        return c.command;
}

int work_upgrade_stanza(struct work *w)
{
        _cleanup_(PQfinishp) PGconn *conn = NULL;
        char answer[TEXT_SIZE];
        struct call c;

        TRY(work_connect_locally(w, NULL, NULL, &conn));
        TRY(work_ask(
                w, conn,
                "SELECT 1 FROM pg_stat_archiver WHERE current_setting('archive_mode') <> 'off'",
                answer));
        if (answer[0] != '\0' && find_call(w, &c)) {
                const char *const args[] = { "-c", work_text("%s stanza-upgrade", c.command),
                                             NULL };

                if (work_run_command(w, "/bin/sh", args, NULL) < 0)
                        return work_fail(w, "pgbackrest stanza-upgrade%s",
                                         work_text("%s", w->error + strcspn(w->error, " ")));
                work_log(
                        "info",
                        "pgBackRest's stanza is for PostgreSQL %u; it needs a full backup of that version",
                        w->settings->own->major);
                /* This wakes the archiver, which pauses for a minute after three failures. */
                TRY(work_ask(w, conn, "SELECT pg_reload_conf()", answer));
        }
        return work_remove(w, work_state_file(w, AFTERMATH_STANZA));
}

/* Without its configuration and variables, it cannot reach a real repository. 46 is its code for an unknown version. */
bool pgbackrest_rejects(struct work *w, const char *dir)
{
        _cleanup_(freep) char *command = carried_find(w, w->settings->data_dir, "archive_command");
        const char *program = "pgbackrest", *script;
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *output = NULL;
        const char *rest = command ? command : "", *first = next_word(&rest);
        struct call c;

        if (find_call(w, &c))
                program = c.program;
        else if (!command || !first ||
                 (!strstr(command, program) &&
                  (file_read(first, &text) < 0 || !strstr(text, program))))
                return false;
        script = work_text(
                "env -i PATH=\"$PATH\" %s --no-config --stanza=trial --pg1-path=\"$0\" --repo1-path=\"$0.repository\""
                " --lock-path=\"$0.repository\" --log-level-file=off --no-online stanza-create; echo \"status=$?\";"
                " rm -rf \"$0.repository\"",
                program);
        return work_run_command(w, "/bin/sh", (const char *const[]){ "-c", script, dir, NULL },
                                &output) == 0 &&
               strstr(output, "status=46\n");
}

static bool names_directory(const char *file, const char *dir)
{
        _cleanup_(freep) char *text = NULL;
        char *rest, *line;

        if (file_read(file, &text) < 0)
                return false;
        for (rest = text; (line = strsep(&rest, "\n"));) {
                const char *value = strchr(line, '=');

                if (!value || fnmatch("*([ \t])@(pg|db)*([0-9])-path*", line, FNM_EXTMATCH) != 0)
                        continue;
                value += 1 + strspn(value + 1, BLANKS);
                if (strncmp(value, dir, strlen(dir)) == 0 &&
                    value[strlen(dir) + strspn(value + strlen(dir), "/\r" BLANKS)] == '\0')
                        return true;
        }
        return false;
}

const char *pgbackrest_find_stale_file(const struct work *w, const struct installations *all)
{
        const char *ret = NULL;
        glob_t found = { 0 };
        struct call c;

        if (!find_call(w, &c) ||
            glob(c.config ? c.config : "/etc/pgbackrest{.conf,/pgbackrest.conf,/conf.d/*.conf}",
                 GLOB_BRACE, NULL, &found) != 0)
                return NULL;
        for (size_t i = 0; i < found.gl_pathc; i++)
                for (size_t j = 0; j < all->n; j++)
                        if (strcmp(all->list[j].data_dir, w->settings->data_dir) != 0 &&
                            names_directory(found.gl_pathv[i], all->list[j].data_dir))
                                ret = work_text("%s", found.gl_pathv[i]);
        globfree(&found);
        return ret;
}
