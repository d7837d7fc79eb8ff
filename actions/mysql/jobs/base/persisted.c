/*
 * Edits what SET PERSIST has saved, so that MySQL cannot start writable. The file is JSON, and its groups
 * have different names in each series.
 */
#include "actions/mysql/jobs/base/base.h"

#include <errno.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "system/files.h"

#define FILE_NAME "mysqld-auto.cnf"

static bool is_harmful(const char *name, const json_t *setting)
{
        static const struct {
                const char *name;
                bool must_be_on;
        } settings[] = {
                { "read_only", true },           { "super_read_only", true },
                { "skip_replica_start", true },  { "skip_slave_start", true },
                { "relay_log_recovery", false },
        };
        const char *value = json_string_value(json_object_get(setting, "Value"));

        for (size_t i = 0; value && i < sizeof(settings) / sizeof(settings[0]); i++)
                if (strcmp(name, settings[i].name) == 0)
                        return settings[i].must_be_on ==
                               (strcmp(value, "OFF") == 0 || strcmp(value, "0") == 0);
        return false;
}

/* Settings are objects in groups, and a group may be in another one. */
static unsigned remove_from(json_t *group)
{
        const char *name;
        json_t *member;
        unsigned n = 0;
        void *next;

        json_object_foreach_safe(group, next, name, member)
        {
                if (is_harmful(name, member)) {
                        work_log(
                                "warning",
                                "removed the persisted setting %s, which would override how failoverd starts the server",
                                name);
                        (void)json_object_del(group, name); /* it is there */
                        n++;
                } else if (json_is_object(member)) {
                        n += remove_from(member);
                }
        }
        return n;
}

int persisted_close(struct work *w)
{
        const char *path = work_file(w, FILE_NAME);
        _cleanup_(freep) char *text = NULL;
        json_t *root;
        int r;

        r = file_read(path, &text);
        if (r == -ENOENT)
                return 0;
        if (r < 0)
                return work_fail_errno(w, r, "cannot read %s", path);
        root = json_loads(text, 0, NULL);
        if (!root)
                return 0; /* the server does not use it either, and says so */
        if (remove_from(root) > 0) {
                free(text);
                text = json_dumps(root, JSON_COMPACT);
                r = text ? file_write(path, text, 0640) : -ENOMEM;
        }
        json_decref(root);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

static const char *find_in(json_t *group, const char *name)
{
        const char *value = json_string_value(
                json_object_get(json_object_get(group, name), "Value"));

        for (void *i = json_object_iter(group); i && !value; i = json_object_iter_next(group, i))
                value = find_in(json_object_iter_value(i), name);
        return value;
}

const char *persisted_find(const struct work *w, const char *name)
{
        json_t *root = json_load_file(work_file(w, FILE_NAME), 0, NULL);
        const char *value = find_in(root, name);

        value = value ? work_text("%s", value) : NULL;
        json_decref(root);
        return value;
}
