/* Removes old evidence. Names begin with the epoch in a fixed width, so they sort by age. */
#include "actions/agent/jobs/evidence.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>

#include "system/files.h"

enum { EVIDENCE_MAX = 3 };

void evidence_keep_newest(const struct work *w, const char *name, int n_kept)
{
        struct dirent **entries = NULL;
        const char *dir = work_state_file(w, name);
        char path[PATH_SIZE * 2];
        int n, n_left = 0;

        n = scandir(dir, &entries, NULL, alphasort);
        for (int i = 0; i < n; i++)
                n_left += entries[i]->d_name[0] != '.';
        for (int i = 0; i < n; i++) {
                if (entries[i]->d_name[0] != '.' && n_left > n_kept) {
                        snprintf(path, sizeof(path), "%s/%s", dir, entries[i]->d_name);
                        (void)dir_remove(path); /* what is left is tried again next time */
                        n_left--;
                }
                free(entries[i]);
        }
        free(entries);
}

void evidence_forget_old(const struct work *w)
{
        evidence_keep_newest(w, EVIDENCE_DIR, EVIDENCE_MAX);
}
