/*
 * A rewound server replays from the redo point of the last checkpoint that both servers have. After a
 * spread checkpoint that is far back, the primary has recycled those files, and pg_rewind removes
 * what the primary lacks. An open descriptor keeps a removed file readable, on any file system, and
 * leaves nothing behind if the job dies. Whatever goes wrong here costs a clone at worst.
 */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "election/base/memory.h"
#include "system/files.h"

enum { FILES_SPARE = 64 }; /* descriptors for the rest of the job */

/* Newest first, in case descriptors run out. The file in which the timelines part is read from the new one. */
void wal_hold(struct work *w, const struct history *history, struct wal_hold *ret)
{
        const char *wal = work_file(w, "pg_wal");
        size_t n_max = file_allow_many();
        struct dirent **entries = NULL;
        int n = scandir(wal, &entries, NULL, alphasort);

        *ret = (struct wal_hold){ .files = must_alloc(n > 0 ? (size_t)n : 1, sizeof(*ret->files)) };
        while (n-- > 0) {
                struct held_file *f = &ret->files[ret->n];
                const char *name = entries[n]->d_name;

                if (ret->n + FILES_SPARE < n_max &&
                    lsn_of_segment(name, w->found->control.segment_size) != 0 &&
                    history_has_file(history, name, w->found->control.segment_size)) {
                        (void)snprintf(f->name, sizeof(f->name), "%.24s", name);
                        f->fd = open(work_text("%s/%s", wal, name), O_RDONLY | O_CLOEXEC);
                        ret->n += f->fd >= 0;
                }
                free(entries[n]);
        }
        free(entries);
}

/* Where the rewound server begins; UINT64_MAX if nothing was rewound. */
static uint64_t find_start(struct work *w)
{
        _cleanup_(freep) char *label = NULL;
        char text[LSN_SIZE];
        uint64_t lsn;

        if (file_read(work_file(w, "backup_label"), &label) < 0 ||
            sscanf(label, "START WAL LOCATION: %17[0-9A-F/]", text) != 1 ||
            lsn_parse(text, &lsn) < 0)
                return UINT64_MAX;
        return lsn;
}

void wal_put_back(struct work *w, struct wal_hold *h, bool has_succeeded)
{
        uint64_t start = has_succeeded ? find_start(w) : UINT64_MAX;
        uint32_t size = w->found->control.segment_size;

        for (const struct held_file *f = h->files; f < h->files + h->n; f++) {
                const char *path = work_text("%s/%s", work_file(w, "pg_wal"), f->name);
                int r = 0;

                if (lsn_of_segment(f->name, size) + size > start && !file_exists(path))
                        r = file_copy(work_text("/proc/self/fd/%d", f->fd), path);
                if (r < 0)
                        work_log("warning", "cannot restore %s: %s", path, strerror(-r));
                (void)close(f->fd); /* read only */
        }
        free(h->files);
}
