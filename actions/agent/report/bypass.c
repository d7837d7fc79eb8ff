/* Each note is a file with one sentence. The time of a bypass is that of its file. */
#include "actions/agent/report/bypass.h"

#include <string.h>
#include <sys/stat.h>

#include "election/base/cleanup.h"
#include "system/files.h"

#define LAST_BYPASS "escaped"
#define UNWATCHED "unwatched"

static const char *recall(const char *path)
{
        _cleanup_(freep) char *text = NULL;

        return file_read(path, &text) == 0 ? work_text("%s", text) : NULL;
}

void bypass_note(const struct work *w, const char *text)
{
        if (file_write(work_state_file(w, LAST_BYPASS), text, 0600) < 0)
                work_log("warning", "%s", text);
}

const char *bypass_recall(const struct work *w, uint64_t wall)
{
        const char *path = work_state_file(w, LAST_BYPASS);
        struct stat st;

        /* A file's time can lag behind the clock by a tick, or by a second on some file systems. */
        if (stat(path, &st) < 0 || (uint64_t)st.st_mtime + 1 < wall / USEC_PER_SEC)
                return NULL;
        return recall(path);
}

void bypass_note_unwatched(const struct work *w, const char *why)
{
        const char *path = work_state_file(w, UNWATCHED), *kept = recall(path);

        if (!why && kept)
                (void)file_remove(path); /* if it stays, a comparison doubts too much */
        else if (why && (!kept || strcmp(kept, why) != 0))
                (void)file_write(path, why, 0600); /* the next look tries again */
}

const char *bypass_recall_unwatched(const struct work *w)
{
        return recall(work_state_file(w, UNWATCHED));
}
