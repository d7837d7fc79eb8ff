/* See proc_meminfo(5) and cgroups(7). */
#include "system/ram.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "election/base/cleanup.h"
#include "election/base/words.h"
#include "system/files.h"

/* A version of control groups. */
struct hierarchy {
        const char *controllers; /* a pattern for that field of /proc/self/cgroup */
        const char *mount, *limit, *usage;
        const char *cache[2]; /* in memory.stat */
};

/* clang-format off */
static const struct hierarchy hierarchies[] = {
        { "",                  "/sys/fs/cgroup",        "memory.max",            "memory.current",
          { "\nactive_file ", "\ninactive_file " } },
        { "?(*,)memory?(,*)", "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes",
          { "\ntotal_active_file ", "\ntotal_inactive_file " } },
};
/* clang-format on */

/* NULL if it cannot be read; free() it. */
static char *read_in(const char *dir, const char *name)
{
        char path[PATH_MAX], *text;

        words_print(path, sizeof(path), "%s/%s", dir, name);
        return file_read(path, &text) == 0 ? text : NULL;
}

static uint64_t number_behind(const char *text, const char *label, uint64_t otherwise)
{
        const char *at = text ? strstr(text, label) : NULL;
        char *end = NULL;
        uint64_t n = at ? strtoull(at + strlen(label), &end, 10) : 0;

        return at && end != at + strlen(label) ? n : otherwise;
}

static void limit_by_group(const struct hierarchy *h, const char *dir, struct ram *ram)
{
        _cleanup_(freep) char *limit_text = read_in(dir, h->limit);
        _cleanup_(freep) char *usage = NULL;
        _cleanup_(freep) char *stat = NULL;
        uint64_t limit = number_behind(limit_text, "", UINT64_MAX), used;

        if (limit >= INT64_MAX / 2) /* how version 1 says that there is none */
                return;
        usage = read_in(dir, h->usage);
        stat = read_in(dir, "memory.stat");
        used = number_behind(usage, "", 0);
        used -= MIN(used,
                    number_behind(stat, h->cache[0], 0) + number_behind(stat, h->cache[1], 0));
        ram->total = MIN(ram->total, limit);
        ram->available = MIN(ram->available, limit - MIN(used, limit));
}

/* A limit of any group above @path counts too. */
static void limit_by_groups(const char *root, const struct hierarchy *h, const char *path,
                            struct ram *ram)
{
        size_t n_top = strlen(root) + strlen(h->mount);
        char dir[PATH_MAX], *slash;

        words_print(dir, sizeof(dir), "%s%s%s/", root, h->mount, path);
        while ((slash = strrchr(dir, '/')) && (size_t)(slash - dir) >= n_top) {
                *slash = '\0';
                limit_by_group(h, dir, ram);
        }
}

static uint64_t kilobytes_behind(const char *text, const char *label)
{
        uint64_t n = number_behind(text, label, UINT64_MAX);

        return n == UINT64_MAX ? n : n << 10;
}

struct ram ram_measure(const char *root)
{
        _cleanup_(freep) char *machine = read_in(root, "proc/meminfo");
        _cleanup_(freep) char *groups = read_in(root, "proc/self/cgroup");
        struct ram ram = { kilobytes_behind(machine, "MemTotal:"),
                           kilobytes_behind(machine, "MemAvailable:") };

        for (char *rest = groups, *line; (line = strsep(&rest, "\n"));) {
                const char *controllers;

                (void)strsep(&line, ":"); /* the hierarchy's number */
                controllers = strsep(&line, ":");
                for (size_t i = 0; line && i < sizeof(hierarchies) / sizeof(hierarchies[0]); i++)
                        if (fnmatch(hierarchies[i].controllers, controllers, FNM_EXTMATCH) == 0)
                                limit_by_groups(root, &hierarchies[i], line, &ram);
        }
        return ram;
}
