/* Paths into JSON. */
#include "system/json.h"

#include <stdlib.h>
#include <string.h>

#include "election/base/charset.h"

enum { SHORT_KEY_SIZE = 128 };

json_t *value_of_key(const json_t *object, const char *key, size_t n)
{
        char copy[SHORT_KEY_SIZE];
        const char *name;
        json_t *value;

        if (n < sizeof(copy)) {
                memcpy(copy, key, n);
                copy[n] = '\0';
                return json_object_get(object, copy);
        }
        json_object_foreach((json_t *)(uintptr_t)object, name, value) {
                if (strlen(name) == n && memcmp(name, key, n) == 0)
                        return value;
        }
        return NULL;
}

json_t *value_at(const json_t *tree, const char *path)
{
        json_t *found = *path ? json_object_get(tree, path) : NULL;

        if (found)
                return found;
        found = (json_t *)(uintptr_t)tree;
        while (found && *path) {
                size_t n = strcspn(path, ".");

                if (json_is_array(found) && strspn(path, "0123456789") == n)
                        found = json_array_get(found, strtoul(path, NULL, 10));
                else
                        found = value_of_key(found, path, n);
                path += n + (path[n] == '.');
        }
        return found;
}

const char *text_at(const json_t *tree, const char *path)
{
        const char *text = json_string_value(value_at(tree, path));

        return text ? text : "";
}

int64_t integer_at(const json_t *tree, const char *path)
{
        return json_integer_value(value_at(tree, path));
}

bool bool_at(const json_t *tree, const char *path)
{
        const json_t *value = value_at(tree, path);

        return json_is_true(value);
}

bool has_value(const json_t *tree, const char *path)
{
        const json_t *value = value_at(tree, path);

        return value && !json_is_null(value);
}

bool has_text(const json_t *tree, const char *path)
{
        return text_at(tree, path)[0] != '\0';
}

bool is_false_at(const json_t *tree, const char *path)
{
        const json_t *value = value_at(tree, path);

        return json_is_false(value);
}

bool is_at(const json_t *tree, const char *path, const char *text)
{
        return strcmp(text_at(tree, path), text) == 0;
}

json_t *find_by(const json_t *list, const char *path, const char *text)
{
        json_t *element;
        size_t i;

        json_array_foreach(list, i, element)
                if (is_at(element, path, text))
                        return element;
        return NULL;
}

json_t *string_of_bytes(const void *bytes, size_t n)
{
        struct buffer b = { 0 };
        json_t *string;

        charset_put_text(&b, bytes, n, CHARSET_KEEP_ALL);
        string = json_stringn(b.n > 0 ? (const char *)b.bytes : "", b.n);
        buffer_done(&b);
        return string;
}
