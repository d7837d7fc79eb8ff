/* The WAL in this server's pg_wal, as jobs read it and keep it as evidence. work_look() comes first. */
#pragma once

#include "actions/postgres/formats/waldump.h"
#include "actions/postgres/jobs/jobs.h"

#define WAL_END UINT64_MAX /* wherever the last record is */

enum { WAL_EVIDENCE_SIZE = PATH_SIZE + 64 };

struct wal_span {
        uint32_t timeline;
        uint64_t begin, end;
};

struct wal_reader {
        const char *manager; /* only the records of this resource manager; or NULL */
        void (*take)(const struct wal_record *record, void *userdata);
        void *userdata;
        struct instant deadline;
};

/* Whether the file is there in which @span begins. */
bool wal_has_begin(const struct work *w, const struct wal_span *span);

/* Gives the records of @span to @reader. Returns whether those were all of them. */
bool wal_read(struct work *w, const struct wal_span *span, const struct wal_reader *reader);

/* The directory for evidence of this epoch. */
void wal_evidence_path(const struct work *w, uint32_t timeline, char ret[static WAL_EVIDENCE_SIZE]);

/* Copies the files from the beginning of @span on into @dir, up to a limit. Returns whether there are any. */
bool wal_keep(struct work *w, const struct wal_span *span, const char *dir);

/* Removes the files of timelines behind @timeline. */
void wal_remove_later(const struct work *w, uint32_t timeline);
