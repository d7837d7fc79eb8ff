/* Reading a password from a file that a person has written. */
#include "actions/mysql/jobs/base/base.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/agent/passwords.h"
#include "election/base/cleanup.h"
#include "system/files.h"

static char *trim(char *s)
{
        size_t n;

        s += strspn(s, " \t");
        for (n = strlen(s); n > 0 && strchr(" \t\r", s[n - 1]); n--)
                s[n - 1] = '\0';
        return s;
}

/* As in an option file: with or without quotes around it. */
static char *value_of(char *line)
{
        char *value = strchr(line, '=');
        size_t n;

        if (!value)
                return NULL;
        *value++ = '\0';
        if (strcmp(trim(line), "password") != 0)
                return NULL;
        value = trim(value);
        n = strlen(value);
        if (n < 2 || !strchr("'\"", value[0]) || value[n - 1] != value[0])
                return value;
        value[n - 1] = '\0';
        return value + 1;
}

/* An option file begins with a [group], after any comments. */
static bool is_option_file(const char *text)
{
        text += strspn(text, " \t\r\n");
        while (*text == '#' || *text == ';') {
                text += strcspn(text, "\n");
                text += strspn(text, " \t\r\n");
        }
        return *text == '[';
}

static char *find(char *text)
{
        char *line, *value;

        if (!is_option_file(text))
                return trim(strsep(&text, "\n"));
        while ((line = strsep(&text, "\n"))) {
                value = value_of(line);
                if (value)
                        return value;
        }
        return NULL;
}

int password_read(struct work *w, char ret[static PASSWORD_SIZE])
{
        const char *path = w->passfile ? w->passfile : w->settings->passfile;
        _cleanup_(freep) char *text = NULL;
        char *password;
        struct stat st;
        int r;

        ret[0] = '\0';
        if (path[0] == '\0')
                return 0;
        r = file_read_plain(path, &text);
        if (r < 0)
                return work_fail(w, "cannot read the password in %s: %s", path, file_strerror(r));
        if (stat(path, &st) == 0 && (st.st_mode & S_IRWXO) != 0)
                return work_fail(w, "other users can read the password; run: chmod o= %s", path);
        password = find(text);
        if (!password || *password == '\0' || strlen(password) >= PASSWORD_SIZE)
                return work_fail(w, "%s has no password of up to %d characters in its first line",
                                 path, PASSWORD_SIZE - 1);
        snprintf(ret, PASSWORD_SIZE, "%s", password);
        return 0;
}

int password_read_for(struct work *w, const struct dialect *d, char ret[static PASSWORD_SIZE])
{
        TRY(password_read(w, ret));
        /* CHANGE MASTER converts the password to utf8mb3. */
        if (d->family == FAMILY_MARIADB && strpbrk(ret, "\xf0\xf1\xf2\xf3\xf4"))
                return work_fail(w,
                                 "the password in %s has a four-byte character, such as an emoji, "
                                 "with which MariaDB cannot replicate: choose another one",
                                 w->settings->passfile);
        if (strlen(ret) <= d->password_max)
                return 0;
        return work_fail(
                w,
                "the password in %s has %zu bytes, but %s replicates with at most %zu: choose a shorter one",
                w->settings->passfile, strlen(ret), d->name, d->password_max);
}

int password_read_at(const struct work *w, const struct member *m,
                     char password[static PASSWORD_SIZE])
{
        char path[PATH_SIZE];
        struct work earlier = *w;
        int r = passwords_find(w, m, path);

        earlier.passfile = path;
        if (r > 0)
                TRY(password_read(&earlier, password));
        return r;
}

int password_invent(struct work *w, char ret[static PASSWORD_SIZE])
{
        enum { INVENTED_SIZE = 45 };

        return passwords_invent(ret, INVENTED_SIZE) < 0
                       ? work_fail(w, "cannot generate random numbers")
                       : 0;
}
