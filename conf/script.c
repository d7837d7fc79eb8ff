/* Scripts that the configuration names, and why the kernel would not start one of them. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "conf/conf.h"

enum { HEAD_SIZE = 256 }; /* bytes that the kernel reads of a script, BINPRM_BUF_SIZE */

/* The first bytes of a regular file, with a NUL behind them; -1 if it cannot be read. */
static ssize_t read_head(const char *path, char ret[static HEAD_SIZE + 1])
{
        int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        struct stat st;
        ssize_t n;

        if (fd < 0)
                return -1;
        n = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? read(fd, ret, HEAD_SIZE) : -1;
        (void)close(fd); /* only read from */
        if (n >= 0)
                ret[n] = '\0';
        return n;
}

/* How it was saved, for a script only: a program may have any bytes. */
static const char *flaw_of_head(const char *head, size_t n)
{
        size_t line = strcspn(head, "\n");

        if (n >= 4 && (memcmp(head, "\xff\xfe#\0", 4) == 0 || memcmp(head, "\xfe\xff\0#", 4) == 0))
                return "is in UTF-16; convert it with iconv -f UTF-16 -t UTF-8";
        if (n >= 5 && memcmp(head, "\xef\xbb\xbf#!", 5) == 0)
                return "begins with a byte-order mark; run: sed -i '1s/^\\xef\\xbb\\xbf//; "
                       "s/\\r$//'";
        if (memcmp(head, "#!", 2) == 0 && line > 0 && head[line - 1] == '\r')
                return "has Windows line endings; run: sed -i 's/\\r$//'";
        return NULL;
}

/* What a file is to a command. */
enum part {
        PART_OTHER, /* it may come to be later */
        PART_PROGRAM,
        PART_SCRIPT, /* what an interpreter reads */
};

static bool is_on_noexec(const char *path)
{
        struct statvfs fs;

        return statvfs(path, &fs) == 0 && (fs.f_flag & ST_NOEXEC);
}

static bool has_flaw(const char *path, enum part part, const char *user, char *ret, size_t size)
{
        char head[HEAD_SIZE + 1] = "", interpreter[HEAD_SIZE + 1] = "", closed[CONF_PATH_SIZE];
        ssize_t n = read_head(path, head);
        const char *flaw = n > 0 ? flaw_of_head(head, (size_t)n) : NULL;
        bool runs = part == PART_PROGRAM;
        struct stat st = { 0 };

        (void)sscanf(head, "#! %256s", interpreter); /* a program has none */
        if (part != PART_OTHER && stat(path, &st) < 0 && errno == ENOENT)
                /* may be cut, as all of these */
                (void)snprintf(ret, size, "%s does not exist", path);
        else if (flaw)
                (void)snprintf(ret, size, "%s %s %s", path, flaw, path);
        else if (runs && S_ISREG(st.st_mode) && (st.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH)) == 0)
                (void)snprintf(ret, size, "%s is not executable; run: chmod +x %s", path, path);
        else if (runs && interpreter[0] == '/' && access(interpreter, F_OK) < 0 && errno == ENOENT)
                (void)snprintf(ret, size, "%s needs %s, which does not exist", path, interpreter);
        else if (runs && (is_on_noexec(path) || is_on_noexec(interpreter)))
                (void)snprintf(
                        ret, size,
                        "%s is on a noexec file system; move it, for example to /usr/local/bin",
                        is_on_noexec(path) ? path : interpreter);
        else if (part != PART_OTHER &&
                 conf_file_is_closed(path, runs ? S_IXOTH : S_IROTH, user, closed))
                (void)snprintf(ret, size, "user %s cannot %s %s; run: chmod o+%s %s", user,
                               runs ? "run" : "read", path,
                               runs || strcmp(closed, path) != 0 ? "x" : "r", closed);
        else
                return false;
        return true;
}

/* Whether the program @path runs the file that is named behind it. */
static bool is_interpreter(const char *path)
{
        static const char *const names[] = { "sh",     "bash", "dash", "ksh",  "zsh",
                                             "python", "perl", "ruby", "node", "php" };
        const char *name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
        size_t n = strcspn(name, "0123456789."); /* without its version */

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
                if (strlen(names[i]) == n && strncmp(name, names[i], n) == 0)
                        return true;
        return false;
}

/* What comes behind a word that was @part. */
static enum part part_behind(enum part part, const char *word)
{
        if (part == PART_PROGRAM)
                return is_interpreter(word) ? PART_SCRIPT : PART_OTHER;
        /* an interpreter's options come first */
        return part == PART_SCRIPT && word[0] == '-' ? PART_SCRIPT : PART_OTHER;
}

/* Whether the shell makes another path of the @n characters at @s. */
static bool is_expanded(const char *s, size_t n)
{
        size_t plain = strcspn(s, "*?[\\$`");

        return plain <= n && s[plain] != '\0';
}

bool conf_command_has_flaw(const char *command, const char *user, char *ret, size_t size)
{
        static const char blanks[] = " \t", between[] = " \t;&|()<>\"'`$";
        const char *s = command + strspn(command, blanks);
        enum part part = PART_PROGRAM;
        char word[CONF_PATH_SIZE];

        while (*s) {
                size_t n = strcspn(s, between), gap = strspn(s + n, between);

                (void)snprintf(word, sizeof(word), "%.*s", (int)n, s);
                if (s[n] == '"' || s[n] == '\'')
                        part = PART_OTHER; /* the word goes on in quotes */
                if (*s == '/' && n < sizeof(word) && !is_expanded(s, n) &&
                    has_flaw(word, part, user, ret, size))
                        return true;
                /* Behind anything but blanks it is the shell who knows. */
                part = strspn(s + n, blanks) == gap ? part_behind(part, word) : PART_OTHER;
                s += n + gap;
        }
        return false;
}
