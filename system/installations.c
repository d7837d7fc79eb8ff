/* Reads and writes the list of this node's installations, and applies it to a configuration. */
#include "system/installations.h"

#include <errno.h>
#include <string.h>

#include "system/json.h"

enum { VERSION_MAX = 1000 };

json_t *installation_to_json(const struct installation *i)
{
        return json_pack("{s:i, s:s, s:s, s:s}", "version", (int)i->version, "data_dir",
                         i->data_dir, "bin_dir", i->bin_dir, "config_file", i->config_file);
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

        if (version <= 0 || version > VERSION_MAX || !take_path(object, "data_dir", i.data_dir) ||
            !take_path(object, "bin_dir", i.bin_dir) ||
            !take_path(object, "config_file", i.config_file) || i.data_dir[0] == '\0')
                return -EBADMSG;
        *ret = i;
        return 0;
}
