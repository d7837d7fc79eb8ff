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

typedef void put_function(struct buffer *b, const char *path, unsigned depth);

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

static void put_dir(struct buffer *b, const char *dir, unsigned depth, put_function *put)
{
        struct dirent **entries = NULL;
        int n = scandir(dir, &entries, is_conf, alphasort);
        char path[PATH_MAX];

        put_path(b, dir);
        for (int i = 0; i < n; i++) {
                words_print(path, sizeof(path), "%s/%s", dir, entries[i]->d_name);
                put(b, path, depth);
                free(entries[i]);
        }
        free((void *)entries);
}

/* A relative @name starts from the directory of the file @from. */
static void resolve(const char *from, const char *name, char ret[static PATH_MAX])
{
        const char *slash = name[0] == '/' ? NULL : strrchr(from, '/');

        while (slash && (strncmp(name, "./", 2) == 0 || strncmp(name, "../", 3) == 0)) {
                const char *above = memrchr(from, '/', (size_t)(slash - from));

                if (above && strncmp(name, "../", 3) == 0)
                        slash = above;
                name = strchr(name, '/') + 1;
        }
        words_print(ret, PATH_MAX, "%.*s%s", slash ? (int)(slash + 1 - from) : 0, from, name);
}

/* Whether @line of the file @from has @directive. */
static bool find_path(const char *line, const char *directive, const char *from,
                      char ret[static PATH_MAX])
{
        _cleanup_(freep) char *name = text_setting_value(line, directive);

        if (!name)
                return false;
        resolve(from, name, ret);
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
                        put_dir(b, included, depth + 1, put_file);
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

/* --- pg_hba.conf and pg_ident.conf */

/* Takes the next word of a line from @rest, without its quotes. False at the end of the line. */
static bool take_word(const char **rest, char ret[static PATH_MAX])
{
        const char *at = *rest + strspn(*rest, " \t\r,");
        bool is_quoted = false;
        size_t n = 0;

        if (strchr("#\n", *at))
                return false;
        for (; !strchr(is_quoted ? "\n" : " \t\r,#\n", *at); at++) {
                if (*at == '"')
                        is_quoted = !is_quoted;
                else if (n < PATH_MAX - 1)
                        ret[n++] = *at;
        }
        ret[n] = '\0';
        *rest = at;
        return true;
}

static void put_rules(struct buffer *b, const char *path, unsigned depth)
{
        _cleanup_(freep) char *text = NULL;

        if (depth > DEPTH_MAX || file_read(path, &text) < 0)
                return;
        put_path(b, path);
        buffer_put_text(b, text);
        buffer_put_text(b, "\n");
        for (const char *line = text; *line; line = text_next_line(line)) {
                char first[PATH_MAX], word[PATH_MAX], included[PATH_MAX];
                const char *rest = line;

                for (bool has_first = false; take_word(&rest, word); has_first = true) {
                        bool is_list = word[0] == '@';

                        if (!has_first)
                                memcpy(first, word, strlen(word) + 1);
                        resolve(path, word + is_list, included);
                        if (has_first && strcmp(first, "include_dir") == 0)
                                put_dir(b, included, depth + 1, put_rules);
                        else if (is_list || (has_first && fnmatch("include?(_if_exists)", first,
                                                                  FNM_EXTMATCH) == 0))
                                put_rules(b, included, depth + 1);
                }
        }
}

char *includes_read_rules(const char *path)
{
        struct buffer b = { 0 };

        put_rules(&b, path, 0);
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}
