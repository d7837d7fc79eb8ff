/* Words in a tree, and at the end of a file. */
#include "daemon/tls/roll.h"

#include <errno.h>
#include <fcntl.h>
#include <search.h>
#include <stdio.h>
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/tls/certificate.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/io.h"

static int compare(const void *a, const void *b)
{
        return strcmp(a, b);
}

bool roll_has(const struct roll *roll, const char *word)
{
        return tfind(word, &roll->words, compare) != NULL;
}

static bool insert(struct roll *roll, const char *word)
{
        if (!word[0] || roll_has(roll, word))
                return false;
        must_succeed(tsearch(must_copy(word, strlen(word)), &roll->words, compare));
        return true;
}

void roll_init(struct roll *roll, const char *dir, const char *name)
{
        _cleanup_(freep) char *text = NULL;
        int r;

        roll->words = NULL;
        (void)snprintf(roll->path, sizeof(roll->path), "%s/%s", dir, name); /* fits */
        r = file_read(roll->path, &text);
        if (r < 0 && r != -ENOENT)
                (void)log_warning(r, "cannot read %s", roll->path);
        for (char *rest = text; rest;)
                (void)insert(roll, strsep(&rest, "\r\n")); /* twice does no harm */
}

void roll_done(struct roll *roll)
{
        tdestroy(roll->words, free);
}

bool roll_add(struct roll *roll, const char *word)
{
        _cleanup_(closep) int fd = -1;

        if (!insert(roll, word))
                return false;
        fd = open(roll->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
        /* The line end comes first: a torn line does not spoil the next one. */
        if (fd < 0 || dprintf(fd, "\n%s", word) < 0)
                (void)log_warning(-errno, "cannot write %s", roll->path);
        return true;
}
