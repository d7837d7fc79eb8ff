/* Password files, by libpq's own reading. */
#include <errno.h>
#include <libpq-fe.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "system/files.h"

#define PASSFILE_COPY "passfile" /* in the state directory */

/* Removes leading blanks. Trailing ones may belong to the password. */
static void trim_lines(char *text)
{
        char *to = text;

        for (const char *s = text; *s; s++) {
                bool begins = to == text || to[-1] == '\n';

                if (!begins || !strchr(" \t", *s))
                        *to++ = *s;
        }
        *to = '\0';
}

static int renew_copy(const char *text, const char *to)
{
        _cleanup_(freep) char *before = NULL;

        if (file_read(to, &before) == 0 && strcmp(before, text) == 0)
                return 0;
        return file_write(to, text, 0600);
}

void passfile_prepare(struct settings *s)
{
        _cleanup_(freep) char *written = NULL;
        _cleanup_(freep) char *plain = NULL;
        char copy[PATH_SIZE];
        struct stat st;

        if (s->passfile[0] == '\0' || stat(s->passfile, &st) < 0 || (st.st_mode & S_IRWXO) != 0 ||
            file_read(s->passfile, &written) < 0 || file_read_plain(s->passfile, &plain) < 0)
                return;
        trim_lines(plain);
        if ((st.st_mode & S_IRWXG) == 0 && strcmp(written, plain) == 0)
                return;
        snprintf(copy, sizeof(copy), "%.*s/" PASSFILE_COPY, PATH_MAX_GIVEN, s->state_dir);
        if (renew_copy(plain, copy) == 0)
                snprintf(s->passfile, sizeof(s->passfile), "%s", copy);
}

void passfile_describe_flaw(const struct settings *s, char ret[static TEXT_SIZE])
{
        _cleanup_(freep) char *text = NULL;
        struct stat st;

        ret[0] = '\0';
        if (s->passfile[0] == '\0')
                return;
        if (stat(s->passfile, &st) < 0 || access(s->passfile, R_OK) < 0)
                snprintf(ret, TEXT_SIZE, "cannot read %.150s: %.80s", s->passfile, strerror(errno));
        else if (file_read_plain(s->passfile, &text) == -EILSEQ)
                snprintf(ret, TEXT_SIZE, "cannot read %.150s: %.80s", s->passfile,
                         file_strerror(-EILSEQ));
        else if ((st.st_mode & S_IRWXO) != 0)
                snprintf(ret, TEXT_SIZE,
                         "other users can read the password file; run: chmod o= %.190s",
                         s->passfile);
}

const char *passfile_host(const struct settings *s, const struct member *m)
{
        for (size_t i = 0; i < s->n_members && strcmp(s->own->tls.mode, "verify-full") == 0; i++)
                if (strcmp(s->members[i].name, m->name) == 0 && s->members[i].host_name[0])
                        return s->members[i].host_name;
        return m->address;
}

char *passfile_password(const struct settings *s, const struct member *m, const char *dbname)
{
        char port[8];
        /*
         * libpq looks up the password for `host` when a connection begins. hostaddr keeps that attempt on
         * this machine.
         */
        const char *const keywords[] = { "host", "hostaddr", "port", "dbname",
                                         "user", "passfile", NULL };
        const char *const values[] = { passfile_host(s, m), "127.0.0.1", port, dbname,
                                       s->replication_user, s->passfile, NULL };
        PGconn *conn;
        char *password = NULL;

        snprintf(port, sizeof(port), "%u", m->port);
        conn = PQconnectStartParams(keywords, values, 0);
        if (conn && PQpass(conn)[0] != '\0')
                password = must_copy(PQpass(conn), strlen(PQpass(conn)));
        PQfinish(conn);
        return password;
}
