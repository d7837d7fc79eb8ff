/* Finds the major version in a path. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"

/* Whether the @n bytes at @name, which come before a number in a file's name, let that be a version. */
static bool announces_version(const char *name, size_t n)
{
        static const char *const words[] = { "pg", "postgres", "psql", "data", "wal" };

        for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
                for (size_t at = 0; at + strlen(words[i]) <= n; at++)
                        if (strncasecmp(name + at, words[i], strlen(words[i])) == 0)
                                return true;
        return n == 0 || (n == 1 && name[0] == 'v');
}

bool path_find_version(const char *path, unsigned version, size_t *ret_at, size_t *ret_n)
{
        const char *name = path;
        char number[16];
        size_t n_number = (size_t)snprintf(number, sizeof(number), "%u", version);
        bool is_found = false;

        for (const char *c = path; *c; c++) {
                size_t n = strspn(c, "0123456789.");

                if (*c == '/')
                        name = c + 1;
                if (!isdigit((unsigned char)*c))
                        continue;
                while (c[n - 1] == '.')
                        n--;
                if (strncmp(c, number, n_number) == 0 && (n == n_number || c[n_number] == '.') &&
                    announces_version(name, (size_t)(c - name))) {
                        *ret_at = (size_t)(c - path);
                        *ret_n = n;
                        is_found = true;
                }
                c += n - 1;
        }
        return is_found;
}
