/* How a stopped server has left its binary log. The last file has a flag that is set while a server writes to it. */
#include "actions/mysql/base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "actions/mysql/formats/formats.h"
#include "election/base/cleanup.h"
#include "election/base/try.h"
#include "system/files.h"
#include "system/io.h"

enum {
        FLAGS_OFFSET = 21, /* behind the magic number, in the header of the first event */
        FLAG_IN_USE = 1,
        TAIL_SIZE = PATH_MAX,
};

/* The last line of the index. */
static int find_last(const char *data_dir, const char *index, char ret[static PATH_MAX])
{
        _cleanup_(closep) int fd = open(index, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        char tail[TAIL_SIZE + 1], *name;
        off_t size = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);
        ssize_t n;

        if (size < 0)
                return -errno;
        n = pread(fd, tail, TAIL_SIZE, size > TAIL_SIZE ? size - TAIL_SIZE : 0);
        if (n <= 0)
                return -ENODATA;
        while (n > 0 && tail[n - 1] == '\n')
                n--;
        tail[n] = '\0';
        name = strrchr(tail, '\n');
        name = name ? name + 1 : tail;
        n = name[0] == '/' ? snprintf(ret, PATH_MAX, "%s", name)
                           : snprintf(ret, PATH_MAX, "%s/%s", data_dir, name);
        return n < PATH_MAX ? 0 : -ENAMETOOLONG;
}

bool binlog_is_open(const char *data_dir, const char *index)
{
        char path[PATH_MAX];
        _cleanup_(closep) int fd = -1;
        uint8_t flags = 0;

        if (index[0] == '\0' || find_last(data_dir, index, path) < 0)
                return false;
        fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        return fd >= 0 && pread(fd, &flags, 1, FLAGS_OFFSET) == 1 && (flags & FLAG_IN_USE) != 0;
}

int binlog_reopen(const char *data_dir, const char *index)
{
        char path[PATH_MAX];
        _cleanup_(closep) int fd = -1;
        uint8_t flags = 0;

        TRY(find_last(data_dir, index, path));
        fd = open(path, O_RDWR | O_CLOEXEC | O_NONBLOCK);
        if (fd < 0 || pread(fd, &flags, 1, FLAGS_OFFSET) != 1)
                return -EIO;
        if (flags & FLAG_IN_USE)
                return -EALREADY;
        flags |= FLAG_IN_USE;
        return pwrite(fd, &flags, 1, FLAGS_OFFSET) == 1 && fsync(fd) == 0 ? 0 : -EIO;
}

/* Without @ret_hides_change, it is a relay log. */
static int trim(const char *data_dir, const char *index, bool *ret_hides_change)
{
        char path[PATH_MAX];
        _cleanup_(closep) int fd = -1;
        off_t size, whole;
        void *bytes;

        TRY(find_last(data_dir, index, path));
        fd = open(path, O_RDWR | O_CLOEXEC | O_NONBLOCK);
        size = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);
        if (size < 0)
                return -errno;
        bytes = mmap(NULL, (size_t)size, PROT_READ, MAP_SHARED, fd, 0);
        if (bytes == MAP_FAILED)
                return -errno;
        whole = (off_t)(ret_hides_change ? log_tail_judge(bytes, (size_t)size, ret_hides_change)
                                         : log_tail_find_torn_event(bytes, (size_t)size));
        (void)munmap(bytes, (size_t)size); /* was mapped */
        if (whole == size)
                return 0;
        return ftruncate(fd, whole) == 0 && fsync(fd) == 0 ? 1 : -errno;
}

int binlog_trim(const char *data_dir, const char *index, bool *ret_hides_change)
{
        return trim(data_dir, index, ret_hides_change);
}

int binlog_trim_relay_log(const char *data_dir, const char *index)
{
        return trim(data_dir, index, NULL);
}

/* At a clean shutdown, MariaDB writes its GTIDs into a .state file, one on each line. */
int binlog_read_end(const char *base, struct gtid_set *ret)
{
        _cleanup_(freep) char *text = NULL;
        char path[PATH_MAX], why[GTID_ERROR_SIZE];
        int r;

        if (snprintf(path, sizeof(path), "%s.state", base) >= (int)sizeof(path))
                return -ENAMETOOLONG;
        r = file_read(path, &text);
        if (r < 0)
                return r;
        for (size_t n = strlen(text); n > 0 && text[n - 1] == '\n'; n--)
                text[n - 1] = '\0';
        for (char *s = text; *s; s++)
                if (*s == '\n')
                        *s = ',';
        return gtid_parse(text, ret, why);
}
