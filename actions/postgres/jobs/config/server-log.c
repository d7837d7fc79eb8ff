/* Finds, reads and rotates the server's log. */
#include "actions/postgres/jobs/config/server-log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"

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

/* What stands behind @from, but at most the last SERVER_LOG_SIZE_MAX bytes; NULL if it cannot be read. */
static char *read_end(const char *path, off_t from)
{
        FILE *log = fopen(path, "re");
        char *text = NULL;
        struct stat st;

        if (!log)
                return NULL;
        if (fstat(fileno(log), &st) == 0 && from <= st.st_size) {
                size_t n = (size_t)MIN(st.st_size - from, SERVER_LOG_SIZE_MAX);

                text = must_alloc(n + 1, 1);
                if (fseeko(log, st.st_size - (off_t)n, SEEK_SET) == 0)
                        text[fread(text, 1, n, log)] = '\0';
        }
        (void)fclose(log); /* read only */
        return text;
}

/* What the server tells to clients that come too early is no reason. */
static const char *reason_in(const char *line)
{
        const char *words = strstr(line, "FATAL:");

        if (!words)
                words = strstr(line, "PANIC:");
        return words && strstr(words, "the database system is ") ? NULL : words;
}

void server_log_reason(const char *path, off_t from, char ret[static TEXT_SIZE])
{
        _cleanup_(freep) char *text = read_end(path, from);
        char *line, *rest = text;

        snprintf(ret, TEXT_SIZE, "see %.180s and the server's own log", path);
        while ((line = strsep(&rest, "\n"))) {
                const char *words = reason_in(line);

                if (words)
                        snprintf(ret, TEXT_SIZE, "%.200s", words);
        }
}

/* Every process of the server has the file open, so it is copied and truncated, not renamed. */
int server_log_rotate(struct work *w)
{
        _cleanup_(freep) char *end = NULL;
        char path[PATH_SIZE], old[PATH_SIZE];

        work_state_path(w, SERVER_LOG_OWN, path);
        work_state_path(w, SERVER_LOG_OWN ".old", old);
        end = read_end(path, 0);
        if (truncate(path, 0) < 0)
                return work_fail_errno(w, -errno, "cannot truncate %s", path);
        return end ? file_write(old, end, 0600) : 0;
}
