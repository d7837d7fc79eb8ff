/* Reading the command lines of PostgreSQL's processes. */
#include "actions/postgres/titles.h"

#include <stdio.h>
#include <string.h>

#include "election/base/words.h"
#include "system/proc.h"

enum {
        TITLE_SIZE = 512, /* bytes of a command line that are looked at */
};

bool title_is(pid_t pid, const char *name)
{
        char title[TITLE_SIZE];

        proc_title(pid, title, sizeof(title));
        return strncmp(title, WORDS_OF(postgres, "postgres: "), 10) == 0 && strstr(title, name);
}

bool title_is_of_child(pid_t pid)
{
        return title_is(pid, "");
}

/* The log collector, which version 19 has renamed. */
static bool is_logger(pid_t pid)
{
        char title[TITLE_SIZE];
        const char *last;

        proc_title(pid, title, sizeof(title));
        last = strrchr(title, ' ');
        return strncmp(title, WORDS_OF(postgres, "postgres: "), 10) == 0 && last &&
               (strcmp(last, " logger") == 0 || strcmp(last, " syslogger") == 0);
}

void title_recovery(pid_t pid, char *ret, size_t size)
{
        char title[TITLE_SIZE];
        const char *words;

        proc_title(pid, title, sizeof(title));
        words = strstr(title, WORDS_OF(postgres, "startup "));
        snprintf(ret, size, "%s", words ? words + strlen("startup ") : "");
}

static const char *const programs[] = { "postgres", "postmaster", NULL };

const struct cluster_signs postgres_signs = {
        .programs = programs,
        .is_child = title_is_of_child,
        .is_harmless = is_logger,
};
