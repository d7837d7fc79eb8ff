/* Reads and writes the list of this node's installations, and applies it to a configuration. */
#include "system/installations.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/distribution.h"
#include "system/files.h"
#include "system/json.h"

enum { VERSION_MIN = 13, VERSION_MAX = 1000 };

struct path {
        char s[INSTALLATION_PATH_SIZE + 32];
};

static struct path path_in(const char *dir, const char *name)
{
        struct path path;

        words_print(path.s, sizeof(path.s), "%s/%s", dir, name);
        return path;
}

json_t *installation_to_json(const struct installation *i)
{
        return json_pack("{s:i, s:s, s:s, s:s, s:s*}", "version", (int)i->version, "data_dir",
                         i->data_dir, "bin_dir", i->bin_dir, "config_file", i->config_file, "kept",
                         i->kept[0] ? i->kept : NULL);
}

static bool take_path(const json_t *object, const char *key,
                      char ret[static INSTALLATION_PATH_SIZE])
{
        const char *path = text_at(object, key);

        if (strlen(path) >= INSTALLATION_PATH_SIZE || (path[0] != '\0' && path[0] != '/'))
                return false;
        memcpy(ret, path, strlen(path) + 1);
        return true;
}

int installation_from_json(const json_t *object, struct installation *ret)
{
        int64_t version = integer_at(object, "version");
        struct installation i = { .version = (unsigned)version };

        if (version < VERSION_MIN || version > VERSION_MAX ||
            !take_path(object, "data_dir", i.data_dir) ||
            !take_path(object, "bin_dir", i.bin_dir) ||
            !take_path(object, "config_file", i.config_file) ||
            !take_path(object, "kept", i.kept) || i.data_dir[0] == '\0')
                return -EBADMSG;
        *ret = i;
        return 0;
}

unsigned installation_version_of(const char *data_dir)
{
        _cleanup_(freep) char *text = NULL;

        return file_read(path_in(data_dir, "PG_VERSION").s, &text) < 0
                       ? 0
                       : (unsigned)strtoul(text, NULL, 10);
}

/* --- The file */

static int read_list(const char *state_dir, struct installations *all)
{
        _cleanup_(freep) char *text = NULL;
        int r = file_read(path_in(state_dir, INSTALLATIONS_FILE).s, &text);
        json_t *list;

        all->n = 0;
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        list = json_loads(text, 0, NULL);
        r = json_is_array(list) && json_array_size(list) <= INSTALLATIONS_MAX ? 0 : -EBADMSG;
        for (size_t i = 0; r == 0 && i < json_array_size(list); i++)
                r = installation_from_json(json_array_get(list, i), &all->list[i]);
        if (r == 0)
                all->n = json_array_size(list);
        json_decref(list);
        return r;
}

static int write_list(const char *state_dir, const struct installations *all)
{
        _cleanup_(freep) char *text = NULL;
        json_t *list = json_array();
        int r = 0;

        for (size_t i = 0; i < all->n; i++)
                r |= json_array_append_new(list, installation_to_json(&all->list[i]));
        text = r == 0 ? json_dumps(list, JSON_INDENT(1)) : NULL;
        json_decref(list);
        return text ? file_write(path_in(state_dir, INSTALLATIONS_FILE).s, text, 0600) : -EILSEQ;
}

static bool can_start(const struct installation *i)
{
        return installation_version_of(i->data_dir) == i->version &&
               file_exists(path_in(i->data_dir, "global/pg_control").s);
}

int installations_load(const char *state_dir, struct installations *ret)
{
        TRY(read_list(state_dir, ret));
        for (size_t n = ret->n; n > 0; n--) {
                if (!can_start(&ret->list[n - 1]))
                        continue;
                ret->n = n;
                break;
        }
        return 0;
}

static size_t count_before(const struct installations *all, unsigned version)
{
        size_t n = 0;

        while (n < all->n && all->list[n].version < version)
                n++;
        return n;
}

int installations_add(const char *state_dir, const struct installation *old,
                      const struct installation *new)
{
        struct installations all;

        TRY(read_list(state_dir, &all));
        all.n = count_before(&all, old->version);
        for (; all.n > INSTALLATIONS_MAX - 2; all.n--)
                memmove(&all.list[1], &all.list[2], (all.n - 2) * sizeof(*all.list));
        all.list[all.n++] = *old;
        all.list[all.n++] = *new;
        return write_list(state_dir, &all);
}

int installations_end_with(const char *state_dir, unsigned version)
{
        struct installations all;

        TRY(read_list(state_dir, &all));
        if (count_before(&all, version + 1) == all.n)
                return 0;
        all.n = count_before(&all, version + 1);
        return write_list(state_dir, &all);
}

/* --- Applying it */

static bool is_same_path(const char *configured, const char *noted)
{
        size_t n = strlen(noted);

        return n > 0 && strncmp(configured, noted, n) == 0 &&
               configured[n + strspn(configured + n, "/")] == '\0';
}

/* The configuration fills that in for a version, and the answer changes when the package is removed. */
static bool is_usual_bin_dir(const char *bin_dir, unsigned version)
{
        char usual[INSTALLATION_PATH_SIZE];

        distribution_find_postgres("", version, usual, sizeof(usual));
        return is_same_path(bin_dir, usual);
}

bool installations_apply(const struct installations *all, struct installation *i)
{
        const struct installation *now;
        bool is_known = false;
        unsigned version;

        if (all->n < 2)
                return false;
        now = &all->list[all->n - 1];
        for (const struct installation *any = all->list; any <= now; any++)
                is_known |= is_same_path(i->data_dir, any->data_dir);
        if (is_known)
                memcpy(i->data_dir, now->data_dir, sizeof(i->data_dir));
        version = installation_version_of(i->data_dir);
        if ((version == 0 ? !is_known : version != now->version) || i->version > now->version)
                return false;
        i->version = now->version;
        for (const struct installation *former = all->list; former < now; former++) {
                if (i->bin_dir[0] == '\0' || is_same_path(i->bin_dir, former->bin_dir) ||
                    is_usual_bin_dir(i->bin_dir, former->version))
                        memcpy(i->bin_dir, now->bin_dir, sizeof(i->bin_dir));
                if (is_same_path(i->config_file, former->config_file))
                        memcpy(i->config_file, now->config_file, sizeof(i->config_file));
        }
        return true;
}
