/* The last refusal is remembered in the directory that the service manager keeps for us from start to start. */
#include "daemon/refusal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/base/systemd.h"

enum {
        LOOKS = 10, /* at the configuration, one a second */
        REFUSAL_SIZE = CONF_PATH_SIZE + CONF_TEXT_SIZE + 16,
};

static void describe(const struct conf_complaint *c, char ret[static REFUSAL_SIZE])
{
        (void)snprintf(ret, REFUSAL_SIZE, "%s:%u: %s", c->file, c->line, c->text); /* fits */
}

/* False where no service manager keeps a directory for us. */
static bool note_path(char ret[static CONF_PATH_SIZE])
{
        const char *directory = getenv("RUNTIME_DIRECTORY");

        return directory && snprintf(ret, CONF_PATH_SIZE, "%s/refused", directory) < CONF_PATH_SIZE;
}

/* Whether the start before this one has ended with the same words; notes these for the next one. */
static bool is_repeated(const char *note, const char *words)
{
        char last[REFUSAL_SIZE] = "";
        size_t n = strlen(words);
        bool same;
        int fd;

        fd = open(note, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
        if (fd < 0)
                return true; /* better slow than without a pause */
        same = read(fd, last, sizeof(last) - 1) == (ssize_t)n && strcmp(last, words) == 0;
        if (!same && (ftruncate(fd, 0) < 0 || pwrite(fd, words, n, 0) != (ssize_t)n))
                same = true;
        (void)close(fd); /* the next start finds what is there */
        return same;
}

int refusal_wait(const char *path, const struct conf_complaint *complaint)
{
        char note[CONF_PATH_SIZE], words[REFUSAL_SIZE], status[REFUSAL_SIZE + 64],
                now[REFUSAL_SIZE];
        struct conf_complaint c;

        describe(complaint, words);
        if (!note_path(note) || !is_repeated(note, words))
                return -EINVAL;
        (void)snprintf(status, sizeof(status),
                       "STATUS=waiting for the configuration to be corrected: %s",
                       words); /* fits */
        systemd_notify(status);
        for (unsigned i = 0; i < LOOKS; i++) {
                _cleanup_(freep) char *real = realpath(path, NULL);
                _cleanup_(conf_freep) struct conf *conf = NULL;

                (void)sleep(1); /* a signal ends us */
                if (conf_read(real ? real : path, &conf, &c) == 0)
                        return 0;
                describe(&c, now);
                if (strcmp(now, words) != 0)
                        break; /* whoever works on it hears the next complaint soon */
        }
        return -EINVAL;
}

void refusal_forget(void)
{
        char note[CONF_PATH_SIZE];

        if (note_path(note))
                (void)unlink(note); /* mostly there is none */
}

void refusal_pause(void)
{
        char note[CONF_PATH_SIZE];

        if (note_path(note))
                (void)sleep(1); /* a signal ends us */
}
