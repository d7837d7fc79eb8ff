/* Rotates a server's log. It shares its disk with the cluster's log, which must never run out of space. */
#include "actions/agent/own-log.h"

#include <errno.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"

char *own_log_read_end(const char *path, off_t from)
{
        FILE *log = fopen(path, "re");
        char *text = NULL;
        struct stat st;

        if (!log)
                return NULL;
        if (fstat(fileno(log), &st) == 0 && from <= st.st_size) {
                size_t n = (size_t)MIN(st.st_size - from, OWN_LOG_SIZE_MAX);

                text = must_alloc(n + 1, 1);
                if (fseeko(log, st.st_size - (off_t)n, SEEK_SET) == 0)
                        text[fread(text, 1, n, log)] = '\0';
        }
        (void)fclose(log); /* read only */
        return text;
}

/* A running server has the file open, so the kernel answers from its cache. */
bool own_log_is_due(const struct agent *a, const char *name)
{
        char path[PATH_SIZE + NAME_SIZE];
        struct stat st;

        snprintf(path, sizeof(path), "%s/%s", a->settings.state_dir, name);
        return stat(path, &st) == 0 && st.st_size > OWN_LOG_SIZE_MAX;
}

/* Every process of the server has the file open, so it is copied and truncated, not renamed. */
int own_log_rotate(struct work *w, const char *name)
{
        _cleanup_(freep) char *end = NULL;
        const char *path = work_state_file(w, name);
        char old[PATH_SIZE + sizeof(".old")];

        snprintf(old, sizeof(old), "%s.old", path);
        end = own_log_read_end(path, 0);
        if (truncate(path, 0) < 0)
                return work_fail_errno(w, -errno, "cannot truncate %s", path);
        return end ? file_write(old, end, 0600) : 0;
}
