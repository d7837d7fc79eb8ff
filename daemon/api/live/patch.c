/* Compares two JSON values. The recursion is as deep as the values, which the daemon has made. */
#include "daemon/api/live/patch.h"

#include <stdio.h>

/* Most comparisons find no change, so the object is made only when it is needed. */
static void put(json_t **patch, const char *key, json_t *change)
{
        if (!*patch)
                *patch = json_object();
        (void)json_object_set_new_nocheck(*patch, key, change);
}

static json_t *between_objects(json_t *before, json_t *after)
{
        json_t *patch = NULL, *value;
        size_t n_kept = 0;
        const char *key;

        json_object_foreach(after, key, value) {
                json_t *old = json_object_get(before, key), *change = patch_between(old, value);

                n_kept += old != NULL;
                if (change)
                        put(&patch, key, change);
        }
        if (n_kept == json_object_size(before))
                return patch;
        json_object_foreach(before, key, value)
                if (!json_object_get(after, key))
                        put(&patch, key, json_array());
        return patch;
}

static json_t *between_arrays(json_t *before, json_t *after)
{
        json_t *patch = NULL, *value;
        size_t i;

        json_array_foreach(after, i, value) {
                json_t *change = patch_between(json_array_get(before, i), value);
                char key[24];

                if (!change)
                        continue;
                (void)snprintf(key, sizeof(key), "%zu", i);
                put(&patch, key, change);
        }
        return patch;
}

json_t *patch_between(json_t *before, json_t *after)
{
        if (before == after)
                return NULL;
        if (json_is_object(before) && json_is_object(after))
                return between_objects(before, after);
        if (json_is_array(before) && json_is_array(after) &&
            json_array_size(before) == json_array_size(after))
                return between_arrays(before, after);
        return json_equal(before, after) ? NULL : json_pack("[O]", after);
}
