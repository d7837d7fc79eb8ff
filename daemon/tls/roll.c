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
        return tfind(word, &roll->words, compare) || tfind(word, &roll->older, compare);
}

static bool insert(struct roll *roll, const char *word)
{
        if (!word[0] || tfind(word, &roll->words, compare))
                return false;
        must_succeed(tsearch(must_copy(word, strlen(word)), &roll->words, compare));
        if (++roll->n_words == roll->limit) {
                tdestroy(roll->older, free);
                roll->older = TAKE_PTR(roll->words);
                roll->n_words = 0;
        }
        return true;
}

static void print_word(const void *node, VISIT visit, void *file)
{
        if (visit == postorder || visit == leaf)
                (void)fprintf(file, "\n%s", *(const char *const *)node); /* ferror() tells */
}

/* Replaces the file by the older words, which are all that there are now. */
static int rewrite(const struct roll *roll)
{
        char aside[PATH_MAX + sizeof(".new")];
        FILE *file;
        bool has_failed;

        (void)snprintf(aside, sizeof(aside), "%s.new", roll->path); /* fits */
        file = fopen(aside, "we");
        if (!file)
                return -errno;
        twalk_r(roll->older, print_word, file);
        has_failed = ferror(file);
        if (fclose(file) != 0 || has_failed)
                return -EIO;
        return rename(aside, roll->path) < 0 ? -errno : 0;
}

void roll_init(struct roll *roll, const char *dir, const char *name, size_t limit)
{
        _cleanup_(freep) char *text = NULL;
        int r;

        *roll = (struct roll){ .limit = limit };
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
        tdestroy(roll->older, free);
}

bool roll_add(struct roll *roll, const char *word)
{
        _cleanup_(closep) int fd = -1;

        if (!insert(roll, word))
                return false;
        if (roll->n_words == 0) {
                int r = rewrite(roll);

                if (r == 0)
                        return true;
                (void)log_warning(r, "cannot shorten %s", roll->path);
        }
        fd = open(roll->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
        /* The line end comes first: a torn line does not spoil the next one. */
        if (fd < 0 || dprintf(fd, "\n%s", word) < 0)
                (void)log_warning(-errno, "cannot write %s", roll->path);
        return true;
}
