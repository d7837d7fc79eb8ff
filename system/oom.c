/* Scores by /proc/self/oom_score_adj, see proc(5). */
#include "system/oom.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

enum {
        SCORE_SPARED = -900, /* as Debian starts PostgreSQL: behind all others, but not for ever */
        SCORE_OFFERED = 1000,
        SCORE_STEP = 100,
};

static bool set_score(int score)
{
        int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
        bool is_set = fd >= 0 && dprintf(fd, "%d", score) > 0;

        if (fd >= 0)
                close(fd);
        return is_set;
}

void oom_spare(void)
{
        int score = SCORE_SPARED;

        /* The lowest that is allowed is not to be read anywhere. */
        while (score < 0 && !set_score(score))
                score += SCORE_STEP;
}

void oom_expose(void)
{
        (void)set_score(0); /* raising is always allowed; without /proc there is no favour either */
}

void oom_offer(void)
{
        (void)set_score(SCORE_OFFERED); /* likewise */
}
