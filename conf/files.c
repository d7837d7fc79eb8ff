/* The main file and the directory beside it. */
#include "conf/internal.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "system/io.h"

#define DROPIN_DIR "conf.d"
#define DROPIN_SUFFIX ".conf"

void conf_files_done(struct conf_files *files)
{
        for (size_t i = 0; i < files->n; i++)
                free(files->paths[i]);
        free(files->paths);
        for (size_t i = 0; i < files->n_skipped; i++)
                free(files->skipped[i]);
        free(files->skipped);
        *files = (struct conf_files){ 0 };
}

static char *join(const char *dir, size_t n_dir, const char *name)
{
        size_t n = strlen(name);
        char *path = must_alloc(n_dir + n + 2, 1);

        memcpy(path, dir, n_dir);
        if (n_dir > 0 && dir[n_dir - 1] != '/')
                path[n_dir++] = '/';
        memcpy(path + n_dir, name, n);
        return path;
}

static void add(struct conf_files *files, const char *dir, size_t n_dir, const char *name)
{
        MUST_GROW(files->paths, files->n, files->n_max);
        files->paths[files->n++] = join(dir, n_dir, name);
}

/* Hidden files are those of editors and package managers. */
static bool is_dropin(const char *name)
{
        size_t n = strlen(name), suffix = strlen(DROPIN_SUFFIX);

        return name[0] != '.' && n > suffix && strcmp(name + n - suffix, DROPIN_SUFFIX) == 0;
}

/* Copies that editors and package managers leave, what was put aside by its name, and notes for people. */
static bool is_put_aside(const struct dirent *entry)
{
        static const char *const endings[] = {
                "~",         ".bak",       ".backup",  ".old",      ".orig",
                ".save",     ".swp",       ".tmp",     ".disabled", ".disable",
                ".off",      ".sample",    ".example", ".dist",     ".rpmnew",
                ".rpmsave",  ".rpmorig",   ".new",     ".md",       ".dpkg-old",
                ".dpkg-new", ".dpkg-dist", ".ucf-old", ".ucf-new",  ".ucf-dist",
        };
        const char *name = entry->d_name;
        size_t n = strlen(name);

        if (entry->d_type == DT_DIR || strchr(".#", name[0]) || strncmp(name, "README", 6) == 0)
                return true;
        for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]); i++) {
                size_t suffix = strlen(endings[i]);

                if (n > suffix && strcmp(name + n - suffix, endings[i]) == 0)
                        return true;
        }
        return false;
}

static int compare(const void *a, const void *b)
{
        return strcmp(*(char *const *)a, *(char *const *)b);
}

static int add_dropins(const char *path, struct conf_files *files, struct conf_complaint *complaint)
{
        _cleanup_(closedirp)
        DIR *dir = opendir(path);
        const struct dirent *entry;

        if (!dir && errno == ENOENT)
                return 0;
        while (dir) {
                errno = 0;
                entry = readdir(dir);
                if (!entry)
                        break;
                if (!is_dropin(entry->d_name)) {
                        if (is_put_aside(entry) || files->n_skipped == CONF_FILES_MAX)
                                continue;
                        MUST_GROW(files->skipped, files->n_skipped, files->n_skipped_max);
                        files->skipped[files->n_skipped++] = join(path, strlen(path),
                                                                  entry->d_name);
                        continue;
                }
                if (files->n == CONF_FILES_MAX) {
                        (void)complain(complaint, path, 0, "more than %d files", CONF_FILES_MAX);
                        return -E2BIG;
                }
                add(files, path, strlen(path), entry->d_name);
        }
        if (errno != 0) {
                int error = errno;

                (void)complain(complaint, path, 0, "cannot read the directory: %s",
                               strerror(error));
                return -error;
        }
        qsort(files->paths + 1, files->n - 1, sizeof(*files->paths), compare);
        if (files->n_skipped > 0)
                qsort(files->skipped, files->n_skipped, sizeof(*files->skipped), compare);
        return 0;
}

int conf_files_find(const char *path, struct conf_files *ret, struct conf_complaint *ret_complaint)
{
        const char *slash = strrchr(path, '/');
        size_t n_dir = slash ? (size_t)(slash + 1 - path) : 0;
        struct conf_files dropins = { 0 };
        int r;

        add(ret, "", 0, path);
        add(&dropins, path, n_dir, DROPIN_DIR);
        r = add_dropins(dropins.paths[0], ret, ret_complaint);
        conf_files_done(&dropins);
        return r;
}

/* Whether @path is in @sub of the directory of @main_file. The directory need not exist yet. */
static bool is_beside(const char *path, const char *main_file, const char *sub)
{
        _cleanup_(freep) char *a = join(path, (size_t)(basename(path) - path), ".");
        _cleanup_(freep) char *b = join(main_file, (size_t)(basename(main_file) - main_file), sub);
        _cleanup_(freep) char *real_a = realpath(a, NULL);
        _cleanup_(freep) char *real_b = realpath(b, NULL);

        return real_a && real_b ? strcmp(real_a, real_b) == 0 : strcmp(a, b) == 0;
}

int conf_files_place(struct conf_files *files, const struct conf_candidate *candidate,
                     struct conf_complaint *ret_complaint)
{
        const char *place = candidate->place, *name = basename(place), *main_file = files->paths[0];
        size_t i = 0;

        if (is_dropin(name) && is_beside(place, main_file, DROPIN_DIR "/.")) {
                for (i = 1; i < files->n && strcmp(basename(files->paths[i]), name) < 0;)
                        i++;
        } else if (strcmp(name, basename(main_file)) != 0 || !is_beside(place, main_file, ".")) {
                return complain(ret_complaint, place, 0,
                                "this file would not be read; name %s, or a file *" DROPIN_SUFFIX " in " DROPIN_DIR " beside it",
                                main_file);
        }
        if (i < files->n && strcmp(basename(files->paths[i]), name) == 0) {
                free(files->paths[i]);
        } else if (files->n == CONF_FILES_MAX) {
                return complain(ret_complaint, place, 0, "more than %d files", CONF_FILES_MAX);
        } else {
                MUST_GROW(files->paths, files->n, files->n_max);
                memmove(files->paths + i + 1, files->paths + i, (files->n++ - i) * sizeof(*files->paths));
        }
        files->paths[i] = join("", 0, candidate->file);
        return 0;
}
