/* The files of a binary log or a relay log, mapped into memory. */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/io.h"

void log_file_close(struct log_file *f)
{
        if (f->n > 0)
                (void)munmap((void *)(uintptr_t)f->bytes, f->n); /* was mapped */
        f->n = 0;
}

int log_file_open(const char *path, struct log_file *ret)
{
        _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
        struct stat st;
        void *bytes;

        *ret = (struct log_file){ 0 };
        if (fd < 0 || fstat(fd, &st) < 0)
                return -errno;
        snprintf(ret->path, sizeof(ret->path), "%s", path);
        if (st.st_size <= LOG_MAGIC_SIZE)
                return 0;
        bytes = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_SHARED, fd, 0);
        if (bytes == MAP_FAILED)
                return -errno;
        ret->bytes = bytes;
        ret->n = (size_t)st.st_size;
        return 0;
}

void log_files_done(struct log_files *files)
{
        free(files->text);
        free(files->names);
        *files = (struct log_files){ 0 };
}

int log_files_list(const struct log_place *log, struct log_files *ret)
{
        struct log_files files = { .data_dir = log->data_dir };
        size_t n_max = 0;

        TRY(file_read(log->index, &files.text));
        for (char *rest = files.text, *line; (line = strsep(&rest, "\n"));) {
                if (*line == '\0')
                        continue;
                MUST_GROW(files.names, files.n, n_max);
                files.names[files.n++] = line;
        }
        *ret = files;
        return 0;
}

int log_files_open(const struct log_files *files, size_t i, struct log_file *ret)
{
        const char *name = files->names[i];
        char path[PATH_SIZE];

        if (name[0] == '/')
                return log_file_open(name, ret);
        snprintf(path, sizeof(path), "%.*s/%.100s", PATH_MAX_GIVEN, files->data_dir, name);
        return log_file_open(path, ret);
}
