/*
 * Saves a node's own logs, certificates and settings from a rewind or clone, which would replace them with
 * the primary's.
 */
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "actions/agent/jobs/tree.h"
#include "actions/postgres/jobs/rejoin/rejoin.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "system/io.h"

/* These belong to the database or to failoverd, whatever a setting names. */
static const char not_own[] =
        "@(.|..|base|global|pg_!(*log|*logs|*.*)|PG_VERSION|postmaster.@(pid|opts)|backup_@(label|manifest)*|"
        "tablespace_map*|*.signal|promote|current_logfiles|pgsql_tmp*|*failoverd*)";

/* Appends "NAME/" for the entry of the data directory that @path leads into. */
static void put_entry(const struct work *w, struct buffer *b, const char *path)
{
        size_t n = strlen(w->settings->data_dir);

        if (strncmp(path, w->settings->data_dir, n) == 0 && path[n] == '/')
                path += n + 1;
        while (strncmp(path, "./", 2) == 0)
                path += 2;
        buffer_put(b, path, strcspn(path, "/"));
        buffer_put_text(b, "/");
}

char *own_files_read_rules(const struct work *w)
{
        static const char *const files[][2] = { { "hba_file", "pg_hba.conf" },
                                                { "ident_file", "pg_ident.conf" } };
        struct buffer b = { 0 };

        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
                _cleanup_(freep) char *named = carried_find(w, w->settings->data_dir, files[i][0]);
                const char *path = named ? named : files[i][1];
                _cleanup_(freep) char *text = includes_read_rules(
                        path[0] == '/' ? path : work_file(w, path));

                buffer_put_text(&b, text);
        }
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}

/* The entries that the configuration names, or that it has by default, between slashes. */
static void list_named(const struct work *w, bool with_settings, struct buffer *ret)
{
        static const char *const settings[] = {
                "log_directory", "ssl_cert_file", "ssl_key_file",       "ssl_ca_file",
                "ssl_crl_file",  "ssl_crl_dir",   "ssl_dh_params_file", "krb_server_keyfile",
                "hba_file",      "ident_file",    "hosts_file"
        };
        _cleanup_(freep) char *conf = work_read_conf(w, w->settings->data_dir);
        _cleanup_(freep) char *rules = own_files_read_rules(w);
        const char *text = work_text("%s%s", conf, rules);

        buffer_put_text(ret, "/log/server.crt/server.key/");
        put_entry(w, ret, w->settings->passfile);
        put_entry(w, ret, w->settings->own->tls.rootcert);
        put_entry(w, ret, w->settings->own->tls.cert);
        put_entry(w, ret, w->settings->own->tls.key);
        for (size_t i = 0; with_settings && i < sizeof(settings) / sizeof(settings[0]); i++) {
                _cleanup_(freep) char *path = carried_find(w, w->settings->data_dir, settings[i]);

                if (path)
                        put_entry(w, ret, path);
        }
        for (const char *line = text; with_settings && *line; line = text_next_line(line))
                if (strncmp(line, INCLUDES_PATH, strlen(INCLUDES_PATH)) == 0)
                        put_entry(w, ret,
                                  work_text("%.*s", (int)strcspn(line, "\n"), line) +
                                          strlen(INCLUDES_PATH));
        buffer_put_u8(ret, '\0');
}

enum choice { OWN_WITHOUT_SETTINGS, OWN, OTHERS };

/* A directory that no setting names may have the data of an extension. */
static const char **list_entries(const struct work *w, enum choice choice)
{
        _cleanup_(buffer_done) struct buffer named = { 0 };
        _cleanup_(closedirp) DIR *d = opendir(w->settings->data_dir);
        const char **list = must_alloc(1, sizeof(*list));
        const struct dirent *e;
        bool with_settings = choice != OWN_WITHOUT_SETTINGS;
        size_t n = 0;

        list_named(w, with_settings, &named);
        while (d && (e = readdir(d))) {
                const char *path = work_text("%s/%s", w->settings->data_dir, e->d_name);
                struct stat st;
                bool is_file = stat(path, &st) == 0 && S_ISREG(st.st_mode);
                bool is_named = strstr((const char *)named.bytes, work_text("/%s/", e->d_name));

                if (fnmatch(not_own, e->d_name, FNM_EXTMATCH) == 0 ||
                    (is_named || (with_settings && is_file)) == (choice == OTHERS))
                        continue;
                list = (const char **)must_resize((void *)list, n + 2, sizeof(*list));
                list[n++] = work_text("%s", e->d_name);
                list[n] = NULL;
        }
        return list;
}

const char **own_files_list(const struct work *w, bool with_settings)
{
        return list_entries(w, with_settings ? OWN : OWN_WITHOUT_SETTINGS);
}

const char **own_files_list_others(const struct work *w)
{
        return list_entries(w, OTHERS);
}

/*
 * What cannot be saved holds up nothing: the service needs its standby, and a clone is also the remedy for a
 * damaged disk.
 */
static void save(struct work *w, bool with_settings, const char *to,
                 int (*bring)(const char *from, const char *to))
{
        _cleanup_(freep) const char **names = NULL;

        if (with_settings && work_admit_members_once(w) < 0)
                w->error[0] = '\0'; /* status reports members that cannot log in */
        names = own_files_list(w, with_settings);
        for (const char **name = names; *name; name++) {
                const char *path = work_text("%s/%s", w->settings->data_dir, *name);
                int r = bring(path, work_text("%s/%s", to, *name));

                if (r < 0)
                        work_log("warning", "cannot keep this node's %s: %s", path, strerror(-r));
        }
}

/* The shelter must be outside of the data directory, where pg_rewind removes all that the primary lacks. */
static const char *find_shelter(const struct work *w, const struct place *p)
{
        return p->stays ? work_state_file(w, "own-files") : work_text("%s.own-files", p->data);
}

/* Links are resolved first, because they may break on the move. Of two equal keywords, the later one counts. */
static const char *move_out(struct work *w, const char *data, const char *shelter)
{
        static const char *const keywords[] = { "passfile", "sslrootcert", "sslcert", "sslkey",
                                                "sslcrl" };
        enum { KEYWORDS = sizeof(keywords) / sizeof(keywords[0]) };
        _cleanup_(freep) char *conninfo = work_conninfo_for_program(
                w, w->settings->own->primary_dbname);
        PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
        _cleanup_(buffer_done) struct buffer b = { 0 };
        char *paths[KEYWORDS] = { 0 };

        for (const PQconninfoOption *o = options; o && o->keyword; o++)
                for (size_t i = 0; i < KEYWORDS; i++)
                        if (o->val && !paths[i] && strcmp(o->keyword, keywords[i]) == 0)
                                paths[i] = realpath(o->val, NULL);
        PQconninfoFree(options);
        save(w, true, shelter, tree_move);
        buffer_put_text(&b, conninfo);
        for (size_t i = 0; i < KEYWORDS; i++) {
                const char *path = paths[i];

                if (path && !file_exists(path) && strncmp(path, data, strlen(data)) == 0)
                        path = work_text("%s%s", shelter, path + strlen(data));
                if (path)
                        text_conninfo_put(&b, keywords[i], path);
                free(paths[i]);
        }
        return work_text("%.*s", (int)b.n, (const char *)b.bytes);
}

int own_files_shelter(struct work *w, const char **ret_conninfo)
{
        const char *shelter;
        struct place p;
        int r;

        TRY(place_find(w, &p));
        shelter = find_shelter(w, &p);
        r = mkdir(shelter, 0700) < 0 ? -errno : file_sync_parent(shelter);
        if (r < 0)
                return work_fail_errno(w, r, "cannot create %s", shelter);
        *ret_conninfo = move_out(w, p.data, shelter);
        return 0;
}

static int move_back(const char *shelter, const char *data)
{
        _cleanup_(closedirp) DIR *d = opendir(shelter);
        const struct dirent *e;

        if (!d)
                return errno == ENOENT ? 0 : -errno;
        if (mkdir(data, 0700) < 0 && errno != EEXIST)
                return -errno;
        while ((e = readdir(d)))
                if (fnmatch(not_own, e->d_name, FNM_EXTMATCH) != 0)
                        TRY(tree_move(work_text("%s/%s", shelter, e->d_name),
                                      work_text("%s/%s", data, e->d_name)));
        return dir_remove(shelter);
}

int own_files_return(struct work *w)
{
        struct place p;
        int r;

        TRY(place_find(w, &p));
        r = move_back(find_shelter(w, &p), p.data);
        return r < 0 ? work_fail_errno(w, r, "cannot move this node's files back from %s",
                                       find_shelter(w, &p))
                     : 0;
}

int own_files_copy(struct work *w, const struct source *s, const char *dir)
{
        /* Keep the restore_command that the backup tool has written. */
        _cleanup_(freep) char *command = w->found->from_backup
                                                 ? carried_find(w, dir, "restore_command")
                                                 : NULL;

        save(w, (!s->is_other && !w->found->absent) || work_has_file(w, WORK_SEED_MARK), dir,
             tree_copy);
        return command ? carried_set(w, dir, "restore_command", command) : 0;
}
