/*
 * Carries a node's own files over to its clone, and removes its old logs. A server takes its GTIDs from
 * whatever binary log it finds, so an old one would claim rows that the clone lacks.
 */
#include "actions/mysql/jobs/rejoin/rejoin.h"

#include <errno.h>
#include <fnmatch.h>
#include <fts.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "system/files.h"
#include "system/io.h"

/* Unknown files stay behind: they may be the old server's data. */
#define OWN "@(*.@(pem|crt|key|cnf|err|log)?([.-]*)|" REPLICA_DELAY_NOTE ")"
#define DATA                                                                                       \
        "@(auto.cnf|backup-my.cnf|tc.log|ddl_*.log|undo*_trunc.log|*.[0-9][0-9][0-9][0-9][0-9][0-9]|*.@(index|idx|info|state))"
#define PATH_OPTIONS                                                                               \
        "@(?(admin_)ssl_@(ca|cert|key|crl)|*_key_path|log_error|*_log_file|log_slow_query_file|server_audit_file_path|init_file)"

/* Copies the mode and group of @like. If we may not set that group, our own group gets no access in its place. */
static int make_like(const char *path, const struct stat *like)
{
        mode_t mask = chown(path, (uid_t)-1, like->st_gid) == 0 ? 07777 : 0707;

        return chmod(path, like->st_mode & mask) < 0 ? -errno : 0;
}

/* Gives the clone the old file modes, taken from the system tables: a backup may read the data as another user. */
static int carry_modes(const struct place *p)
{
        char made[sizeof(p->made)];
        struct stat top, dir, file;
        FTS *tree;
        int r = 0;

        if (stat(p->data, &top) < 0 || stat(work_text("%s/mysql", p->data), &dir) < 0 ||
            stat(work_text("%s/ibdata1", p->data), &file) < 0)
                return 0;
        dir.st_mode |= S_IRWXU;
        file.st_mode |= S_IRUSR | S_IWUSR;
        memcpy(made, p->made, sizeof(made));
        tree = fts_open((char *const[]){ made, NULL }, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
        if (!tree)
                return -errno;
        for (const FTSENT *e; r == 0 && (e = fts_read(tree));)
                if (e->fts_info == FTS_D)
                        r = make_like(e->fts_path, e->fts_level == 0 ? &top : &dir);
                else if (e->fts_info == FTS_F && e->fts_statp->st_nlink == 1)
                        r = make_like(e->fts_path, &file);
        (void)fts_close(tree); /* only read */
        return r;
}

/* A hard link takes no room, and keeps owner and mode. The kernel refuses one to a file of root's. */
static int carry(const struct place *p, const char *name)
{
        const char *from = work_text("%s/%s", p->data, name),
                   *to = work_text("%s/%s", p->made, name);
        struct stat st;

        if (fnmatch(DATA, name, FNM_EXTMATCH) == 0 || stat(from, &st) < 0 || !S_ISREG(st.st_mode))
                return 0;
        for (const char *slash = name; (slash = strchr(slash, '/')); slash++) {
                const char *parent = work_text("%s/%.*s", p->made, (int)(slash - name), name);
                struct stat old;

                (void)dir_make(parent, 0700); /* it may be there */
                if (stat(work_text("%s/%.*s", p->data, (int)(slash - name), name), &old) < 0)
                        return -errno;
                old.st_mode |= S_IRWXU;
                TRY(make_like(parent, &old));
        }
        TRY(file_remove(to));
        if (link(from, to) < 0 && access(from, R_OK) == 0) {
                TRY(file_copy(from, to));
                TRY(make_like(to, &st));
        }
        return file_sync_parent(to);
}

/* The file at @path if that is in the data directory, and its rotated forms. */
static int carry_named(const struct work *w, const struct place *p, const char *path)
{
        const char *name = options_is_in_data(w, path) ? path + strlen(w->settings->data_dir) + 1
                                                       : path;
        glob_t found = { 0 };
        int r;

        if (name[0] == '/' || name[0] == '\0' || strstr(name, "../"))
                return 0;
        r = carry(p, name);
        (void)glob(work_text("%s/%s[.-][0-9]*", p->data, name), 0, NULL, &found); /* or none */
        for (size_t i = 0; r == 0 && i < found.gl_pathc; i++)
                r = carry(p, found.gl_pathv[i] + strlen(p->data) + 1);
        globfree(&found);
        return r;
}

static int note_delay(struct work *w, const struct place *p)
{
        char path[PATH_SIZE + 128], seconds[24];

        snprintf(path, sizeof(path), "%s/" REPLICA_DELAY_NOTE, p->made);
        snprintf(seconds, sizeof(seconds), "%" PRIu64, w->order.details->delay / USEC_PER_SEC);
        return work_write(w, path, seconds);
}

int belongings_carry_over(struct work *w, const struct place *p)
{
        _cleanup_(closedirp) DIR *d = opendir(p->data);
        const struct own_settings *own = w->settings->own;
        const char *const ours[] = { own->config_file, own->tls.rootcert, own->tls.cert,
                                     own->tls.key, w->settings->passfile };
        _cleanup_(freep) char *options = NULL;
        const char *name, *value;
        int r;

        TRY(options_list(w, &options));
        r = carry_modes(p);
        for (const struct dirent *entry; r == 0 && d && (entry = readdir(d));)
                if (fnmatch(OWN, entry->d_name, FNM_EXTMATCH) == 0)
                        r = carry(p, entry->d_name);
        for (char *rest = options; r == 0 && (name = options_next(&rest, &value));)
                if (fnmatch(PATH_OPTIONS, name, FNM_EXTMATCH) == 0)
                        r = carry_named(w, p, value);
        for (size_t i = 0; r == 0 && i < sizeof(ours) / sizeof(ours[0]); i++)
                r = carry_named(w, p, ours[i]);
        if (r < 0)
                return work_fail_errno(w, r,
                                       "cannot give the clone this node's own files and modes");
        return w->order.details->delay > 0 ? note_delay(w, p) : 0;
}

/*
 * Removes a log outside of the data directory. Its index goes last, so that an interrupted removal can be
 * repeated.
 */
static int remove_log(struct work *w, const char *index)
{
        _cleanup_(freep) char *text = NULL;
        int r;

        if (index[0] == '\0' || options_is_in_data(w, index) || !file_exists(index))
                return 0;
        r = file_read(index, &text);
        for (char *rest = text, *file; r == 0 && (file = strsep(&rest, "\n"));)
                if (file[0] == '/')
                        r = file_remove(file);
        if (r == 0)
                r = file_remove(index);
        return r < 0 ? work_fail_errno(w, r, "cannot remove the old logs that %s lists", index) : 0;
}

int belongings_replace_logs(struct work *w, const struct place *p)
{
        struct options o;

        (void)p;
        TRY(options_read(w, &o));
        TRY(remove_log(w, o.log_index));
        TRY(remove_log(w, o.relay_index));
        return position_install(w, o.log_base);
}
