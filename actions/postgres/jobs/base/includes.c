/* Follows include, include_if_exists and include_dir as the server does. */
#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

enum {
        DEPTH_MAX = 10, /* the server's limit */
};

static void put_file(struct buffer *b, const char *path, unsigned depth);

static void put_path(struct buffer *b, const char *path)
{
        buffer_put_text(b, INCLUDES_PATH);
        buffer_put_text(b, path);
        buffer_put_text(b, "\n");
}

static int is_conf(const struct dirent *entry)
{
        return fnmatch("*.conf", entry->d_name, FNM_PERIOD) == 0;
}

static void put_dir(struct buffer *b, const char *dir, unsigned depth)
{
        struct dirent **entries = NULL;
        int n = scandir(dir, &entries, is_conf, alphasort);
        char path[PATH_MAX];

        put_path(b, dir);
        for (int i = 0; i < n; i++) {
                words_print(path, sizeof(path), "%s/%s", dir, entries[i]->d_name);
                put_file(b, path, depth);
                free(entries[i]);
        }
        free((void *)entries);
}

/* Whether @line of the file @from has @directive. A relative name starts from that file's directory. */
static bool find_path(const char *line, const char *directive, const char *from,
                      char ret[static PATH_MAX])
{
        _cleanup_(freep) char *name = text_setting_value(line, directive);
        const char *slash = strrchr(from, '/');

        if (!name)
                return false;
        words_print(ret, PATH_MAX, "%.*s%s", name[0] == '/' || !slash ? 0 : (int)(slash + 1 - from),
                    from, name);
        return true;
}

static void put_file(struct buffer *b, const char *path, unsigned depth)
{
        _cleanup_(freep) char *text = NULL;
        char included[PATH_MAX], *line, *rest;

        if (depth > DEPTH_MAX || strstr(path, "/" WORK_REPLICATION_CONF) ||
            file_read(path, &text) < 0)
                return;
        put_path(b, path);
        rest = text;
        while ((line = strsep(&rest, "\n"))) {
                if (find_path(line, "include", path, included) ||
                    find_path(line, "include_if_exists", path, included)) {
                        put_file(b, included, depth + 1);
                } else if (find_path(line, "include_dir", path, included)) {
                        put_dir(b, included, depth + 1);
                } else {
                        buffer_put_text(b, line);
                        buffer_put_text(b, "\n");
                }
        }
}

char *includes_read(const char *path)
{
        struct buffer b = { 0 };

        put_file(&b, path, 0);
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}
