/* The child that writes and flushes a few bytes where the database does. */
#include "actions/agent/jobs/disk-write.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actions/agent/agent.h"
#include "election/base/cleanup.h"
#include "system/io.h"

enum {
        WRITE_SIZE = 16 * 1024, /* two database pages: large enough to need new disk blocks */
};

/* O_TMPFILE leaves nothing behind if we are killed. Where it is unsupported, we use a name that backups skip. */
static int open_file(const char *dir, const char *name)
{
        char path[PATH_SIZE + NAME_SIZE];
        int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

        if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR && errno != EINVAL))
                return fd < 0 ? -errno : fd;
        snprintf(path, sizeof(path), "%s/%s", dir, name);
        fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (fd < 0)
                return -errno;
        return unlink(path) < 0 ? -errno : fd;
}

static int write_and_flush(const char *dir, const char *file)
{
        const char bytes[WRITE_SIZE] = { 0 };
        _cleanup_(closep) int fd = open_file(dir, file);
        ssize_t n;

        if (fd < 0)
                return fd;
        n = write(fd, bytes, sizeof(bytes));
        if (n < 0)
                return -errno;
        if (n < (ssize_t)sizeof(bytes))
                return -ENOSPC;
        return fdatasync(fd) < 0 ? -errno : 0;
}

static void look_at(const struct agent *a, const char *dir, const char *name, uint64_t segment)
{
        struct statvfs st = { 0 };
        int r;

        printf("%s begins\n", name);
        (void)fflush(stdout); /* without a reader there is nobody to tell */
        r = write_and_flush(dir, a->database->scratch_name);
        if (statvfs(dir, &st) < 0 && r == 0)
                r = -errno;
        printf("%s %d %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", name, r,
               (uint64_t)st.f_blocks * st.f_frsize, (uint64_t)st.f_bavail * st.f_frsize, segment);
        (void)fflush(stdout); /* likewise */
}

int disk_write(void *arg)
{
        const struct agent *a = arg;
        const char *data_dir = a->settings.data_dir;
        struct commit_log log = { 0 };
        struct stat on_data, on_log;

        if (stat(data_dir, &on_data) < 0 || !a->database->find_log(data_dir, &log) ||
            stat(log.dir, &on_log) < 0)
                return 0; /* no database, or one that is being made */
        if (on_log.st_dev != on_data.st_dev)
                look_at(a, log.dir, "log", log.file_size);
        look_at(a, data_dir, "data", log.file_size);
        return 0;
}

int disk_write_parse(const char *line, struct disk_report *ret)
{
        struct disk_report r = { 0 };
        char name[8];

        if (sscanf(line, "%7s %d %" SCNu64 " %" SCNu64 " %" SCNu64, name, &r.error, &r.size,
                   &r.room, &r.segment) == 5)
                r.over = true;
        else if (sscanf(line, "%7s begins", name) != 1)
                return -EINVAL;
        r.on_log = strcmp(name, "log") == 0;
        if (!r.on_log && strcmp(name, "data") != 0)
                return -EINVAL;
        *ret = r;
        return 0;
}
