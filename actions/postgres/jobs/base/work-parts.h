/*
 * What a data directory has elsewhere, by links: tablespaces, and a pg_wal on a disk of its own. A copy makes them in the
 * same places, beside what is there, and links of its own say until when.
 */
#pragma once

#include "actions/agent/jobs/place.h"
#include "actions/postgres/jobs/jobs.h"

enum { PARTS_MAX = 64 };

struct part {
        char name[NAME_SIZE]; /* of the tablespace; "pg_wal" */
        char dir[PATH_SIZE];
        uint64_t bytes; /* that the copy needs there, as far as known */
        bool is_wal;
};

struct parts {
        struct part list[PARTS_MAX];
        size_t n;
        uint64_t bytes; /* of the rest, which is in the data directory */
};

/* Asks the primary for its tablespaces, and looks here for pg_wal. Fails the job where a copy could not write. */
int parts_find(struct work *w, struct parts *ret);

/* Removes what a copy that was never finished has left in them. Returns 0 or a negative errno. */
int parts_clear(const struct parts *parts);

/*
 * Puts what the links of the data directory lead to in the place of what was there; goes on where that was cut off. The
 * links of the directory of before follow what is theirs.
 */
int parts_settle(struct work *w, const struct place *p);

/*
 * What belongs to @replaced, which the data directory @dir has replaced, leaves the places. With @keep, tablespaces stay
 * beside their directories where that is possible; WAL does not, because its disk needs the room.
 */
void parts_put_away(struct work *w, const char *dir, const char *replaced, bool keep);
