/* Finds, reads and rotates the server's log. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/config/config.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"

/* As pg_ctlcluster finds it. The distribution's logrotate rotates it. */
static bool find_debians(const char *config_file, char ret[static PATH_SIZE])
{
        char name[NAME_SIZE];
        unsigned version;

        if (sscanf(config_file, "/etc/postgresql/%u/%63[^/]/postgresql.conf", &version, name) != 2)
                return false;
        snprintf(ret, PATH_SIZE, "/etc/postgresql/%u/%s/log", version, name);
        if (access(ret, W_OK) == 0)
                return true;
        snprintf(ret, PATH_SIZE, "/var/log/postgresql/postgresql-%u-%s.log", version, name);
        return access(ret, W_OK) == 0;
}

void server_log_path(const struct work *w, char ret[static PATH_SIZE])
{
        if (!find_debians(w->settings->own->config_file, ret))
                work_state_path(w, SERVER_LOG_OWN, ret);
}

/* The reason for an exit in @line, or NULL. A FATAL that only turns an early client away is none. */
static const char *reason_in(const char *line)
{
        const char *words = strstr(line, "FATAL:");

        if (!words)
                words = strstr(line, "PANIC:");
        return words && strstr(words, WORDS_OF(postgres, "the database system is ")) ? NULL : words;
}

void server_log_reason(const char *path, off_t from, char ret[static TEXT_SIZE])
{
        _cleanup_(freep) char *text = own_log_read_end(path, from);
        char *line, *rest = text;

        snprintf(ret, TEXT_SIZE, "see %.180s and the server's own log", path);
        while ((line = strsep(&rest, "\n"))) {
                const char *words = reason_in(line);

                if (words)
                        snprintf(ret, TEXT_SIZE, "%.200s", words);
        }
}

int server_log_rotate(struct work *w)
{
        return own_log_rotate(w, SERVER_LOG_OWN);
}
