/* pg_waldump says where the records are, but does not print their bytes. */
#include <dlfcn.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "actions/postgres/jobs/lost/lost.h"
#include "election/base/words.h"
#include "system/io.h"

enum {
        WAL_PAGE_SIZE = 8192,
        WAL_PAGE_HEAD_SIZE = 24,
        WAL_FILE_HEAD_SIZE = 40,
        RECORD_SIZE_MAX = 1 << 30,

        PAGES_PER_FILE = 131072, /* of a table */
        TABLESPACE_DEFAULT = 1663,
        TABLESPACE_GLOBAL = 1664,
};

static void close_wal(struct storage *s)
{
        if (s->file)
                (void)fclose(s->file); /* read only */
        s->file = NULL;
}

void storage_done(struct storage *s)
{
        close_wal(s);
        buffer_done(&s->record);
}

static bool seek_wal(struct storage *s, uint64_t lsn)
{
        uint32_t size = s->work->found->control.segment_size;
        uint64_t begin = lsn - lsn % size;
        char path[PATH_SIZE * 2];

        if (!s->file || s->file_begin != begin) {
                /* The file in which timelines part has the records of both under the later name. */
                uint32_t timeline = s->timeline_at(begin + size - 1, s->userdata);

                close_wal(s);
                words_print(path, sizeof(path), "%s/pg_wal/%08" PRIX32 "%08" PRIX64 "%08" PRIX64,
                            s->work->settings->data_dir, timeline, begin >> 32,
                            (begin & UINT32_MAX) / size);
                s->file = fopen(path, "re");
                s->file_begin = s->at = begin;
        }
        /* Most records follow the one before, and a seek costs a system call. */
        for (; s->file && s->at < lsn && lsn - s->at <= WAL_FILE_HEAD_SIZE; s->at++)
                (void)getc(s->file); /* the read that follows tells of an error */
        if (!s->file || (s->at != lsn && fseek(s->file, (long)(lsn - begin), SEEK_SET) < 0))
                return false;
        s->at = lsn;
        return true;
}

/* Appends @n bytes from *@lsn on to the record, without the headers of pages. */
static bool read_wal(struct storage *s, uint64_t *lsn, size_t n)
{
        uint8_t bytes[WAL_PAGE_SIZE];

        while (n > 0) {
                size_t n_here;

                if (*lsn % s->work->found->control.segment_size == 0)
                        *lsn += WAL_FILE_HEAD_SIZE;
                else if (*lsn % WAL_PAGE_SIZE == 0)
                        *lsn += WAL_PAGE_HEAD_SIZE;
                n_here = MIN(n, WAL_PAGE_SIZE - *lsn % WAL_PAGE_SIZE);
                if (!seek_wal(s, *lsn) || fread(bytes, n_here, 1, s->file) != 1) {
                        close_wal(s);
                        return false;
                }
                buffer_put(&s->record, bytes, n_here);
                s->at = *lsn += n_here;
                n -= n_here;
        }
        return true;
}

bool storage_read_record(struct storage *s, uint64_t lsn, struct xlog_record *ret)
{
        struct reader head;
        uint32_t size;

        buffer_clear(&s->record);
        if (!read_wal(s, &lsn, XLOG_HEAD_SIZE))
                return false;
        head = reader_of(s->record.bytes, s->record.n);
        size = reader_get_u32(&head);
        return size >= XLOG_HEAD_SIZE && size <= RECORD_SIZE_MAX &&
               read_wal(s, &lsn, size - XLOG_HEAD_SIZE) &&
               xlog_parse(reader_of(s->record.bytes, size), s->work->found->version, ret);
}

bool storage_read_page(const struct storage *s, const struct heap_page_id *id,
                       uint8_t ret[static HEAP_PAGE_SIZE])
{
        const struct findings *found = s->work->found;
        const struct wal_relation *r = &id->relation;
        char dir[TEXT_SIZE] = "global", suffix[16] = "", path[PATH_SIZE * 2];
        _cleanup_(closep) int fd = -1;

        if (r->tablespace == TABLESPACE_DEFAULT)
                words_print(dir, sizeof(dir), "base/%" PRIu32, r->database);
        else if (r->tablespace != TABLESPACE_GLOBAL)
                words_print(dir, sizeof(dir), "pg_tblspc/%" PRIu32 "/PG_%u_%" PRIu32 "/%" PRIu32,
                            r->tablespace, found->version, found->control.catalog_version,
                            r->database);
        if (id->block >= PAGES_PER_FILE)
                words_print(suffix, sizeof(suffix), ".%" PRIu32, id->block / PAGES_PER_FILE);
        words_print(path, sizeof(path), "%s/%s/%" PRIu32 "%s", s->work->settings->data_dir, dir,
                    r->number, suffix);
        fd = open(path, O_RDONLY | O_CLOEXEC);
        return fd >= 0 &&
               pread(fd, ret, HEAP_PAGE_SIZE,
                     (off_t)(id->block % PAGES_PER_FILE) * HEAP_PAGE_SIZE) == HEAP_PAGE_SIZE;
}

/* A server that has compressed with one of these libraries has it installed. It stays loaded until the job ends. */
static void *find_function(const char *library, const char *name)
{
        void *handle = dlopen(library, RTLD_NOW);

        return handle ? dlsym(handle, name) : NULL;
}

static bool unpack(const struct xlog_block *b, uint8_t *ret, size_t n)
{
        union {
                void *address;
                int (*lz4)(const void *from, void *to, int n_from, int n_to);
                size_t (*zstd)(void *to, size_t n_to, const void *from, size_t n_from);
        } f;

        switch (b->compression) {
        case XLOG_PGLZ:
                return xlog_unpack_pglz(b->image, ret, n);
        case XLOG_LZ4:
                f.address = find_function("liblz4.so.1", "LZ4_decompress_safe");
                return f.address && f.lz4(b->image.bytes, ret, (int)b->image.n, (int)n) == (int)n;
        case XLOG_ZSTD:
                f.address = find_function("libzstd.so.1", "ZSTD_decompress");
                return f.address && f.zstd(ret, n, b->image.bytes, b->image.n) == n;
        case XLOG_PLAIN:
                break;
        }
        memcpy(ret, b->image.bytes, b->image.n);
        return b->image.n == n;
}

bool storage_unpack_image(const struct xlog_block *b, uint8_t ret[static HEAP_PAGE_SIZE])
{
        size_t n = HEAP_PAGE_SIZE - b->hole_size;

        if (b->image.n == 0 || !unpack(b, ret, n))
                return false;
        memmove(ret + b->hole_offset + b->hole_size, ret + b->hole_offset, n - b->hole_offset);
        memset(ret + b->hole_offset, 0, b->hole_size);
        return true;
}
