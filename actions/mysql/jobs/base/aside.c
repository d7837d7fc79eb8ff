/* Hides clones and replaced data inside the data directory from the server, by taking their permissions away. */
#include "actions/mysql/jobs/base/base.h"

#include <sys/stat.h>

#include "actions/agent/jobs/swap.h"

static void set_mode(const struct work *w, mode_t mode)
{
        static const char *const names[] = { SWAP_MADE, SWAP_REPLACED };

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                char path[SWAP_PATH_SIZE];

                swap_path(w->settings->data_dir, names[i], path);
                (void)chmod(path, mode); /* mostly there is none */
        }
}

void aside_close(const struct work *w)
{
        set_mode(w, 0);
}

void aside_open(const struct work *w)
{
        set_mode(w, 0700);
}
