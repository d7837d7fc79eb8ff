/* What this server wrote as a primary, kept in the agent's state directory. */
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

#define OWN_TIMELINE "own-timeline"

uint32_t work_newest_timeline(const struct work *w)
{
        uint32_t newest = w->found->control.timeline, timeline;
        struct dirent **entries = NULL;
        char wal[PATH_SIZE], digits[9];
        int n;

        work_path(w, "pg_wal", wal);
        n = scandir(wal, &entries, NULL, NULL);
        for (int i = 0; i < n; i++) {
                snprintf(digits, sizeof(digits), "%.8s", entries[i]->d_name);
                if (strspn(digits, "0123456789ABCDEF") == 8) {
                        timeline = (uint32_t)strtoul(digits, NULL, 16);
                        newest = timeline > newest ? timeline : newest;
                }
                free(entries[i]);
        }
        free(entries);
        return newest;
}

/* The control file begins with it. Returns 0 if that cannot be read. */
static uint64_t read_system_id(const struct work *w)
{
        _cleanup_(closep) int fd = open(work_file(w, "global/pg_control"), O_RDONLY | O_CLOEXEC);
        uint64_t id;

        return fd >= 0 && read(fd, &id, sizeof(id)) == sizeof(id) ? id : 0;
}

int work_note_own_timeline(struct work *w)
{
        char path[PATH_SIZE], text[64];
        int r;

        work_state_path(w, OWN_TIMELINE, path);
        snprintf(text, sizeof(text), "%" PRIu32 " %" PRIu64 "\n", work_newest_timeline(w),
                 read_system_id(w));
        r = file_write(path, text, 0600);
        if (r < 0)
                return work_fail_errno(w, r, "cannot keep this server's timeline in %s", path);
        return 0;
}

static const char *name_checkpoint(const struct controldata *c)
{
        return work_text("%s %" PRIu64 "\n", c->system_id, c->checkpoint);
}

int work_note_linked(struct work *w)
{
        TRY(work_look(w, w->settings->data_dir));
        return work_write(w, work_state_file(w, WORK_LINKED_MARK), name_checkpoint(&w->found->control));
}

bool work_is_just_linked(const struct work *w)
{
        _cleanup_(freep) char *text = NULL;

        return w->found->control.state == CONTROL_SHUT_DOWN &&
               file_read(work_state_file(w, WORK_LINKED_MARK), &text) == 0 &&
               strcmp(text, name_checkpoint(&w->found->control)) == 0;
}

int work_keep_own_timeline(struct work *w)
{
        char path[PATH_SIZE];

        /* A copy, or a rewound directory, has the control file of another primary and a label. */
        work_path(w, "backup_label", path);
        if (!controldata_was_primary(&w->found->control) || file_exists(path) || work_is_just_linked(w))
                return 0;
        return work_note_own_timeline(w);
}

bool work_wrote_timeline(const struct work *w, uint32_t timeline)
{
        _cleanup_(freep)
        char *text = NULL;
        char path[PATH_SIZE];
        uint32_t own;

        work_state_path(w, OWN_TIMELINE, path);
        return file_read(path, &text) == 0 && sscanf(text, "%" SCNu32, &own) == 1 &&
               own == timeline;
}

bool work_wrote_other_database(const struct work *w)
{
        _cleanup_(freep) char *text = NULL;
        uint64_t id;

        if (file_read(work_state_file(w, OWN_TIMELINE), &text) < 0)
                return false;
        id = strtoull(text + strcspn(text, " "), NULL, 10);
        return id != 0 && id != read_system_id(w);
}

int work_forget_own_timeline(struct work *w)
{
        char path[PATH_SIZE];
        int r;

        work_state_path(w, OWN_TIMELINE, path);
        r = file_remove(path);
        if (r < 0)
                return work_fail_errno(w, r, "cannot remove %s", path);
        return 0;
}
